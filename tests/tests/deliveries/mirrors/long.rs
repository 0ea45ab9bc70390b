//! Mirrors in S3 and Kubo, and logs of several tiles.

use std::fs;

use delivery::{
    bucket::{self, Bucket},
    roster::Roster,
    rounds::{self, RoundLog},
};
use holders::copies::{Caller, Environment};
use protocol::log::tile::tiles;
use snapshot::progress::Progress;
use souverain_tests::{
    kubo::Kubo, namespace, program::Sandbox, running::RunningAgent, s3::S3, tools,
};

use super::{World, is_in_round, join, notes, run, state, sync};

impl World {
    /// Gives acme a bucket of its own, and returns the arguments of `--from` for it.
    fn add_bucket(&self, s3: &S3) -> String {
        s3.create_bucket("acme", false);
        let caller = Caller {
            home: &self.hosted(),
            session: self.session(),
            actor: None,
            environment: &Environment::new([]),
            progress: &Progress::default(),
        };
        let own = Bucket {
            address: "s3://acme".to_owned(),
            endpoint: s3.endpoint(),
            region: None,
            key_id: "full".to_owned(),
            secret: "full-s3cret".into(),
        };
        bucket::set(caller, &own).expect("adds");
        format!(
            "s3://acme --endpoint {} --credentials {}",
            s3.endpoint(),
            s3.credentials().display()
        )
    }

    /// Signs rounds until their log has this size.
    pub(super) fn fill_rounds(&self, size: u64) {
        let server = self.service.operator.home();
        let log = RoundLog::open_or_create(&server, self.session()).expect("opens");
        let roster = Roster::open(&server).expect("opens");
        for _ in log.replica().size().expect("reads")..size {
            rounds::seal(&log, &roster, self.session()).expect("signs");
        }
    }
}

fn newest_root(node: &Sandbox) -> serde_json::Value {
    let state = state(node);
    let arrivals = state["arrivals"]["mirrored"]["arrivals"].as_array();
    let newest = arrivals.and_then(|all| all.last());
    newest.map_or_else(Default::default, |one| one["root"].clone())
}

#[test]
#[ignore = "long: signs 500 rounds, and sets up several machines"]
fn old_and_new_nodes_follow_both_logs_across_full_tiles() {
    let s3 = S3::start();
    let world = World::start(Some("./vault"));
    let bucket = world.add_bucket(&s3);
    world.deliver();
    sync(&world.acme);
    let agent = RunningAgent::start(&world.acme, &[]);
    let places = [world.path("vault"), bucket, agent.tcp().to_owned()];
    let subscribe = |from: &String| {
        let (node, subscribed) = join(&world.acme, from);
        subscribed.succeeded();
        node
    };
    let old = places.each_ref().map(subscribe);
    // The last entry of a tile, the first of the next, and one in the third.
    for round in [255, 256, 514] {
        world.fill_rounds(round);
        world.fill_log();
        world.deliver();
        sync(&world.acme);
        let newest = |node: &Sandbox| newest_root(node);
        let new = places.each_ref().map(subscribe);
        for node in old.iter().chain(&new) {
            sync(node);
            assert_eq!(state(node)["standing"]["round"], round, "{}", state(node));
            assert_eq!(newest(node), newest(&world.acme));
        }
    }
}

#[test]
#[ignore = "long: starts S3, and sets up several machines"]
fn round_and_copy_test_repair_the_bucket_of_the_tenant() {
    let s3 = S3::start();
    let world = World::start(None);
    let operator = &world.service.operator;
    let from = world.add_bucket(&s3);
    world.fill_log();
    world.fill_rounds(260);
    world.two_nights();
    let damage = |parts: &[&str]| {
        let listing =
            String::from_utf8(s3.request("GET", "/acme?list-type=2", &[], b"").1).expect("text");
        for name in listing
            .split(['<', '>'])
            .filter(|name| parts.iter().any(|part| name.contains(part)))
        {
            let path = format!("/acme/{name}");
            let mut bytes = s3.request("GET", &path, &[], b"").1;
            let middle = bytes.len() / 2;
            bytes[middle] ^= 1;
            assert_eq!(s3.request("PUT", &path, &[], &bytes).0, 200);
        }
    };
    damage(&["/rounds/"]);
    let early = world.assert_complete(&from);
    assert!(!is_in_round(&early));
    run(operator, "copy test").exited(0, "such as rounds/");
    sync(&early);
    assert!(is_in_round(&early));
    for part in [
        "mirror.cbor",
        "log/tile/0/000",
        "log/tile/entries/000",
        "files/",
    ] {
        damage(&[part]);
        run(operator, "--home tenants/acme copy test").exited(3, part);
    }
    assert!(is_in_round(&world.assert_complete(&from)));

    damage(&[
        "/log",
        "/rounds/",
        "/files/",
        "/mirror.cbor",
        "/erasures.txt",
    ]);
    join(&world.acme, &from).1.exited(3, "mirror");
    world.deliver();
    let (new, _) = join(&world.acme, &from);
    assert!(!sync(&new).is_empty() && is_in_round(&new));
}

#[test]
#[ignore = "long: starts S3, and sets up several machines"]
fn bucket_of_the_tenant_has_the_log_in_tiles_and_is_a_mirror_also_without_them() {
    let s3 = S3::start();
    let world = World::start(None);
    let home = &world.hosted();
    let from = world.add_bucket(&s3);
    world.fill_log();
    world.two_nights();
    let request = |method, name: &str, body: &[u8]| {
        s3.request(
            method,
            &format!("/acme/{}/{name}", home.peer_id()),
            &[],
            body,
        )
    };
    let log = tlog::open_own(home.path()).expect("opens").expect("a log");
    assert_eq!(request("GET", "log/checkpoint", b"").1, log.head().note);
    for tile in tiles(log.head().size) {
        assert_eq!(request("GET", &format!("log/{tile}"), b"").0, 200, "{tile}");
    }
    world.assert_erased_in_place(&from);
    let bundle = request("GET", "log.car", b"").1;
    request("DELETE", "log.car", b"");
    assert!(is_in_round(&world.assert_complete(&from)));
    join(&Sandbox::new(), &from)
        .1
        .failed(1, "nothing that this key opens");

    // Leaves the files of earlier releases.
    request("PUT", "log.car", &bundle);
    let listing =
        String::from_utf8(s3.request("GET", "/acme?list-type=2", &[], b"").1).expect("text");
    for name in listing.split(['<', '>']).filter(|name| {
        ["/log/", "/files/", "/mirror.cbor"]
            .iter()
            .any(|new| name.contains(new))
    }) {
        s3.request("DELETE", &format!("/acme/{name}"), &[], b"");
    }
    assert!(!is_in_round(&world.assert_complete(&from)));
}

#[test]
#[ignore = "long: starts Kubo, and sets up several machines"]
fn kubo_is_a_mirror_by_its_api_its_gateway_and_as_a_peer() {
    namespace::isolated(|| tools::go("kubo"), use_kubo);
}

fn kubo_with_gateway() -> Kubo {
    Kubo::configured(&[
        ("Addresses.Gateway", r#""/ip4/127.0.0.1/tcp/0""#),
        ("Gateway.NoFetch", "true"),
    ])
}

fn use_kubo() {
    let kubo = kubo_with_gateway();
    let api = format!("kubo:{}", kubo.api());
    let world = World::start(Some(&api));
    world.two_nights();
    let pinned = || kubo.ok(&["pin", "ls", "--quiet", "--name", "souverain-mirror"]);
    let head = kubo.ok(&["resolve", &format!("/ipfs/{}/head", pinned())]);
    let head = head.trim_start_matches("/ipfs/").parse().expect("a CID");
    fs::write(kubo.block_file(&head), "rot").expect("writes");
    run(&world.service.operator, "copy test").exited(3, "such as head");
    let root = pinned();
    let root = root.trim();
    assert_eq!(root.lines().count(), 1);
    let gateway = kubo.gateway();
    let peer = kubo.address("/tcp/");
    let name = kubo.ok(&[
        "--offline",
        "name",
        "publish",
        "--allow-offline",
        "--quieter",
        root,
    ]);
    for from in [
        format!("{gateway}/ipfs/{root}"),
        format!("{gateway}/ipns/{}", name.trim()),
        format!("ipfs://{root} --from {peer}"),
    ] {
        let (new, subscribed) = join(&world.acme, &from);
        subscribed.succeeded();
        assert!(sync(&new).len() == 2 && is_in_round(&new), "{from}");
    }
    run(
        &world.acme,
        &format!("ls latest --from ipfs://{root} --from {gateway}"),
    )
    .failed(2, "is a mirror");
    world.assert_erased_in_place(&api);
    let new = world.assert_complete(&api);
    let url = format!("ipfs://{}", newest_root(&new).as_str().expect("text"));

    read_by_url(&world.acme, &url, &gateway, &peer);
}

/// Lets a mirror stand in for what a restore and then a lost store have taken from the server. `from` names it after that.
fn stand_in(mut world: World, from: impl Fn() -> String) {
    world.deliver();
    sync(&world.acme);
    let nightly = world.restore_after(|world| world.gain_and_lose());
    world.go_on();
    let frequent = world.frequently(World::hide_loss);
    let line = format!("subscribe --from {} --keep-last 1", from());
    run(&world.acme, &line).succeeded();
    let synced = run(&world.acme, "sync").succeeded();
    for cid in [&nightly, &frequent] {
        synced.assert_stderr_has(&format!("{cid}, so it comes from"));
    }
    assert_eq!(notes(&world.acme, &nightly), "anvil axe awl");
    run(&world.acme, "status").exited(0, "lost data of notes");
}

#[test]
#[ignore = "long: starts S3, and restores a server"]
fn bucket_of_the_tenant_stands_in_for_lost_deliveries() {
    let s3 = S3::start();
    let world = World::start(None);
    let from = world.add_bucket(&s3);
    stand_in(world, || from.clone());
}

#[test]
#[ignore = "long: starts Kubo, and restores two servers"]
fn kubo_and_its_gateway_stand_in_for_lost_deliveries() {
    namespace::isolated(|| tools::go("kubo"), stand_in_at_kubo);
}

fn stand_in_at_kubo() {
    for is_by_gateway in [false, true] {
        let kubo = kubo_with_gateway();
        let api = format!("kubo:{}", kubo.api());
        stand_in(World::start(Some(&api)), || {
            if !is_by_gateway {
                return api.clone();
            }
            let root = kubo.ok(&["pin", "ls", "--quiet", "--name", "souverain-mirror"]);
            format!("{}/ipfs/{}", kubo.gateway(), root.trim())
        });
    }
}

fn read_by_url(acme: &Sandbox, url: &str, gateway: &str, peer: &str) {
    let with_gateway = |gateway: &str, line: &str| {
        acme.run_with(
            &[("IPFS_GATEWAY", gateway)],
            &Vec::from_iter(line.split(' ')),
        )
    };
    let dump = format!("dump latest notes --from {url}");
    with_gateway("", &dump).failed(2, "needs a place");
    for dumped in [
        with_gateway(gateway, &dump),
        run(acme, &format!("dump {url} notes --from {peer}")),
        run(acme, &format!("{dump} --from {peer}")),
    ] {
        assert!(dumped.succeeded().stdout.contains("auger"));
    }
    run(
        acme,
        &format!("import {url} --from {peer} --into sqlite:direct.db"),
    )
    .succeeded();
    run(
        acme,
        &format!("migrate {url} --peer {peer} --into sqlite:one.db"),
    )
    .succeeded();
    run(acme, "--home other init").succeeded();
    with_gateway(
        gateway,
        &format!("--home other migrate {url} -i home/identity.txt --into sqlite:two.db"),
    )
    .succeeded();
    for file in ["direct.db", "one.db", "two.db"] {
        assert_eq!(
            acme.sqlite(file, "SELECT group_concat(text) FROM notes")
                .trim(),
            "anvil,axe,auger"
        );
    }
}
