//! Subscriptions at mirrors: other nodes, directories, buckets, Kubo and gateways.

mod upkeep;

use std::{
    fs,
    path::{Path, PathBuf},
    sync::Arc,
};

use delivery::{
    Account,
    bucket::{self, Bucket},
    format::mirror::{Head, Item},
};
use holders::copies::{Caller, Environment};
use protocol::log::{entry::Action, tile::tiles};
use serde_json::Value;
use snapshot::{
    home::Home,
    keys::{Identities, NoPrompt},
    progress::Progress,
};
use souverain_tests::{
    federation::{copy, wait_until},
    kubo::Kubo,
    loopback,
    program::{CommandOutput, Sandbox, of_type},
    running::RunningAgent,
    s3::S3,
};
use tlog::{Event, OwnLog};

use super::service::{Service, notes, run, sync};

const ALICE: &str = "alice@example.org";

/// Service whose tenant acme has a node, and a customer to erase.
struct World {
    service: Service,
    acme: Sandbox,
}

impl World {
    fn start(holder: Option<&str>) -> Self {
        let service = Service::start();
        let operator = &service.operator;
        operator.sqlite("app.db", &format!(
            "CREATE TABLE customers (id INTEGER PRIMARY KEY, tenant_id INT NOT NULL REFERENCES tenants, email TEXT, last_name TEXT);
             INSERT INTO customers VALUES (1, 1, '{ALICE}', 'Archer'), (2, 1, 'bob@example.org', 'Baker'), (3, 1, 'carol@example.org', 'Cook')"
        ));
        let mut plan = "plan add mirrored sqlite:app.db --each-tenant tenants.id".to_owned();
        if let Some(holder) = holder {
            operator.ok(&["copy", "add", "vault", holder]);
            plan += " --copy-to vault";
        }
        run(operator, "plan remove nightly --yes").succeeded();
        run(operator, &plan).succeeded();
        let acme = service.acme();
        Self { service, acme }
    }

    fn deliver(&self) {
        let ran = run(&self.service.operator, "run mirrored").succeeded();
        assert!(!ran.stderr.contains("stays behind"), "{ran:#?}");
    }

    /// Delivers before and after an erasure.
    fn two_nights(&self) {
        run(&self.service.operator, "subject map sqlite:app.db").succeeded();
        self.deliver();
        run(
            &self.service.operator,
            &format!("subject erase {ALICE} --yes"),
        )
        .succeeded();
        self.service.add_note("auger");
        self.deliver();
    }

    /// Makes the tenant's log longer than a tile.
    fn fill_log(&self) {
        let events = Vec::from_iter((0..260).map(|_| Event::success(Action::READ)));
        OwnLog::new(&self.hosted(), self.session())
            .record(tlog::now_ms(), &events)
            .expect("appends");
    }

    fn session(&self) -> [u8; 16] {
        let session = tlog::pick_newest(&self.hosted(), &Action::SUBSCRIBE, |entry| {
            Some(entry.session.0)
        });
        session.expect("reads").expect("an entry")
    }

    fn hosted(&self) -> Home {
        Home::open(&self.service.operator.path("tenants/acme")).expect("opens")
    }

    fn path(&self, name: &str) -> String {
        self.service.operator.path(name).display().to_string()
    }

    fn stop_server(&mut self) {
        self.service.server = None;
        self.acme.ok(&[
            "subscribe",
            "--address",
            &format!("http://{}", loopback::closed()),
        ]);
    }

    /// Sets up a new machine after [`Self::two_nights`], and checks all that it gets.
    fn assert_complete(&self, from: &str) -> Sandbox {
        let (new, subscribed) = join(&self.acme, from);
        subscribed.succeeded();
        let deliveries = sync(&new);
        assert_eq!(deliveries.len(), 2, "{from}");
        assert_eq!(deliveries[1]["tables"].as_array().map(Vec::len), Some(3));
        assert_eq!(notes(&new, "latest"), "anvil axe auger");
        let before = run(&new, "dump latest~1 customers --format csv")
            .succeeded()
            .stdout;
        assert!(
            before.contains("bob@") && !before.contains(ALICE),
            "{before}"
        );
        let status = &of_type(&new.objects(&["status", "--json"]), "subscription")[0];
        assert!(
            status["checked"].is_null() && status["promises"][0].is_object(),
            "{status}"
        );
        new
    }
}

/// Subscribes an empty machine with the key of a home.
fn join(key: &Sandbox, from: &str) -> (Sandbox, CommandOutput) {
    let new = Sandbox::empty();
    new.write("key", key.read("home/identity.txt"));
    let output = run(&new, &format!("subscribe -i key --from {from}"));
    (new, output)
}

fn files(directory: &Path) -> Vec<PathBuf> {
    fs::read_dir(directory)
        .expect("lists")
        .map(|entry| entry.expect("lists").path())
        .collect()
}

fn state(node: &Sandbox) -> Value {
    let file = &files(&node.path("home/delivery/subscriptions"))[0];
    serde_json::from_slice(&fs::read(file).expect("reads")).expect("JSON")
}

fn is_in_round(node: &Sandbox) -> bool {
    state(node)["standing"]["round"].is_u64()
}

#[test]
fn new_machine_needs_only_its_key_and_the_directory_of_the_plan() {
    let mut world = World::start(Some("./vault"));
    let birch = Sandbox::empty();
    world.service.subscribe(&birch, "birch --id 2");
    world.fill_log();
    world.two_nights();
    world.stop_server();
    let vault = world.path("vault");
    let folder = Path::new(&vault).join(world.hosted().peer_id().to_string());
    for file in files(&folder) {
        assert!(
            ["README.txt", "mirror", "packs", "snapshots"]
                .iter()
                .any(|name| file.ends_with(name)),
            "{}",
            file.display()
        );
    }
    for file in files(&folder.join("mirror")) {
        assert!(
            fs::read(file)
                .expect("reads")
                .starts_with(b"age-encryption.org/")
        );
    }
    let with_key_of = |node| {
        format!(
            "{vault} --vkey {}",
            state(node)["log"].as_str().expect("text")
        )
    };
    let new = world.assert_complete(&with_key_of(&world.acme));
    assert!(is_in_round(&new));
    join(&world.acme, &with_key_of(&birch))
        .1
        .failed(1, "does not have the operator's log");
    join(&birch, &vault).1.exited(0, "only the mirror says");
    let (stranger, refused) = join(&Sandbox::new(), &vault);
    refused.failed(1, "nothing that this key opens");
    assert!(!stranger.home().exists());

    let later = "+72h";
    new.run_at(later, &["sync"]).exited(0, "may be behind");
    new.run_at(later, &["status"])
        .exited(1, &format!("has not arrived from the mirror {vault}"));
    run(&new, &format!("subscribe --not-from {vault}")).failed(1, "needs its last mirror");
}

#[test]
fn second_log_for_a_key_is_never_guessed_and_a_new_key_skips_older_deliveries() {
    let world = World::start(Some("./vault"));
    let operator = &world.service.operator;
    operator.write("key", world.acme.read("home/recipients.txt"));
    run(operator, "tenant add other --id 2 --to key").succeeded();
    world.deliver();
    let vault = world.path("vault");
    join(&world.acme, &vault).1.failed(1, "several logs");
    join(&world.acme, &format!("{vault} --name acme"))
        .1
        .succeeded();

    let key = Sandbox::new();
    world
        .acme
        .write("home/recipients.txt", key.read("home/recipients.txt"));
    sync(&world.acme);
    world.deliver();
    join(&world.acme, &format!("{vault} --name acme"))
        .1
        .failed(1, "does not have the operator's log");
    // This home has another key of its own.
    let new = Sandbox::new();
    new.write("key", key.read("home/identity.txt"));
    run(&new, &format!("subscribe -i key --from {vault}")).succeeded();
    assert_eq!((sync(&new).len(), new.snapshot_cids().len()), (1, 1));
}

#[test]
fn mirrors_stand_in_for_the_server_which_gets_the_receipts_later() {
    let mut world = World::start(Some("./vault"));
    let [vault, old] = ["vault", "old"].map(|name| world.path(name));
    run(&world.acme, &format!("subscribe --from {vault}"))
        .exited(0, "nothing for this subscription yet");
    world.deliver();
    copy(vault.as_ref(), old.as_ref());
    world.service.add_note("auger");
    world.deliver();
    world.stop_server();
    let acme = &world.acme;
    acme.ok(&["subscribe", "--from", &old]);
    let synced = run(acme, "sync").exited(0, &format!("the mirror {old} is behind"));
    assert!(
        !synced.stderr.contains(&format!("{vault} is behind")),
        "{synced:#?}"
    );
    assert_eq!(notes(acme, "latest"), "anvil axe auger");
    acme.ok(&["status"]);
    acme.ok(&["subscribe", "--not-from", &vault]);
    fs::remove_dir_all(&old).expect("removes");
    run(acme, "sync").exited(1, &format!("cannot use the mirror {old}"));

    world.service.restart();
    world.service.redirect(acme);
    assert!(sync(acme).is_empty());
    let receipts = run(
        &world.service.operator,
        "--home tenants/acme log show --action deliver.receipt --json",
    );
    assert_eq!(receipts.objects().len(), 2);
}

#[test]
fn damaged_mirror_accuses_nobody_and_withholds_no_erasure() {
    let world = World::start(Some("./vault"));
    world.two_nights();
    let vault = world.path("vault");
    let hosted = world.hosted();
    let folder = Path::new(&vault)
        .join(hosted.peer_id().to_string())
        .join("mirror");
    let identities = Identities::load(
        &[world.acme.path("home/identity.txt")],
        None,
        Arc::new(NoPrompt),
    )
    .expect("loads");
    let good = identities
        .decrypt(&fs::read(folder.join("head")).expect("reads"))
        .expect("decrypts");
    let good = Head::parse(&good).expect("a head");
    let rewrite = |change: fn(&mut Head) -> &mut [u8]| {
        let mut head = good.clone();
        let bytes = change(&mut head);
        bytes[40] ^= 1;
        let encrypted = hosted
            .default_recipients()
            .expect("reads")
            .encrypt(&head.encode());
        fs::write(folder.join("head"), encrypted.expect("encrypts")).expect("writes");
    };
    let (new, _) = join(&world.acme, &vault);
    rewrite(|head| head.log.entries.last_mut().expect("an entry"));
    run(&new, "sync").failed(3, "the mirror sent a log that does not match");

    rewrite(|head| head.leaf.as_mut().expect("a proof"));
    let history = Account::new(&hosted, world.session())
        .history()
        .expect("reads");
    fs::remove_file(
        folder.join(good.blinded_name(Item::File(history.erasures.expect("a list").1))),
    )
    .expect("removes");
    run(&new, "sync").failed(1, "lacks the newest erasures");
    assert!(new.snapshot_cids().is_empty() && !is_in_round(&new));
    new.ok(&["status"]);

    world.deliver();
    assert_eq!(sync(&new).len(), 3);
    assert!(is_in_round(&new));
}

#[test]
fn node_serves_only_the_keys_and_subscribers_of_its_tenant() {
    let mut world = World::start(None);
    let second = Sandbox::empty();
    let fingerprint = world.service.subscribe(&second, "acme");
    world.acme.ok(&["subscribe", "--confirm", &fingerprint]);
    sync(&second);
    world.fill_log();
    world.two_nights();
    sync(&world.acme);
    world.stop_server();
    let agent = RunningAgent::start(&world.acme, &[]);
    assert!(is_in_round(&world.assert_complete(agent.tcp())));
    join(&Sandbox::new(), agent.tcp())
        .1
        .failed(1, "nothing that this key opens");

    second.ok(&[
        "subscribe",
        "--from",
        agent.tcp(),
        "--address",
        &format!("http://{}", loopback::closed()),
    ]);
    let _agent = RunningAgent::start(&second, &[]);
    wait_until("the agent has asked the mirror", || {
        (second.snapshot_cids().len() == 2).then_some(())
    });
}

#[test]
#[ignore = "long: starts S3, and sets up several machines"]
fn bucket_of_the_tenant_has_the_log_in_tiles_and_is_a_mirror_also_without_them() {
    let s3 = S3::start();
    s3.create_bucket("acme", false);
    let world = World::start(None);
    let home = &world.hosted();
    let caller = Caller {
        home,
        session: world.session(),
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
    let from = format!(
        "s3://acme --endpoint {} --credentials {}",
        s3.endpoint(),
        s3.credentials().display()
    );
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
    let kubo = Kubo::configured(&[
        ("Addresses.Gateway", r#""/ip4/127.0.0.1/tcp/0""#),
        ("Gateway.NoFetch", "true"),
    ]);
    let api = format!("kubo:{}", kubo.api());
    let world = World::start(Some(&api));
    world.two_nights();
    let root = kubo.ok(&["pin", "ls", "--quiet", "--name", "souverain-mirror"]);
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
    let new = world.assert_complete(&api);
    let url = format!(
        "ipfs://{}",
        state(&new)["received"]["mirrored"]["root"]
            .as_str()
            .expect("text")
    );

    let acme = &world.acme;
    let with_gateway = |gateway: &str, line: &str| {
        acme.run_with(
            &[("IPFS_GATEWAY", gateway)],
            &Vec::from_iter(line.split(' ')),
        )
    };
    let dump = format!("dump latest notes --from {url}");
    with_gateway("", &dump).failed(2, "needs a place");
    for dumped in [
        with_gateway(&gateway, &dump),
        run(acme, &format!("dump {url} notes --from {peer}")),
    ] {
        assert!(dumped.succeeded().stdout.contains("auger"));
    }
    run(
        acme,
        &format!("migrate {url} --peer {peer} --into sqlite:one.db"),
    )
    .succeeded();
    run(acme, "--home other init").succeeded();
    with_gateway(
        &gateway,
        &format!("--home other migrate {url} -i home/identity.txt --into sqlite:two.db"),
    )
    .succeeded();
}
