//! Loses the disk of a server, and recovers it from its state at a directory, a bucket or a peer.

use std::{collections::BTreeMap, fs, path::PathBuf};

use delivery::{format::round::Part, rounds::RoundLog};
use serde_json::Value;
use snapshot::home::Home;
use souverain_tests::{
    federation::copy,
    loopback,
    program::{CommandOutput, Sandbox, noise, of_type, tree},
    running::RunningAgent,
    s3::S3,
    web::curl,
};

use super::service::{Service, notes, run, sync};

pub(super) const RECOVER: &str = "recover -i key.txt --new-home --tenants tenants --from";
const MAP: &str = "# Decided by the operator.\n";

impl Service {
    /// Returns a server whose plan copies to a holder. `holder` has the last arguments of `copy add`.
    pub(super) fn copying_to(holder: &str) -> Self {
        let service = Self::start();
        let operator = &service.operator;
        operator.write("uploads/1/scan.bin", "small");
        fs::copy(operator.path("home/identity.txt"), operator.path("key.txt")).expect("copies");
        service.ok(&format!("copy add vault {holder}"));
        service.ok("plan set nightly copy.to=vault forget.keep-last=2");
        service
    }

    pub(super) fn ok(&self, line: &str) -> CommandOutput {
        run(&self.operator, line).complete_unless(&[
            "request-stays-open",
            "a later state at the holder is unfinished",
        ])
    }

    fn object(&self, line: &str, kind: &str) -> Value {
        of_type(&self.ok(&format!("{line} --json")).objects(), kind).remove(0)
    }

    pub(super) fn rename(&self, from: &str, to: &str) {
        fs::rename(self.operator.path(from), self.operator.path(to)).expect("renames");
    }

    /// Kills the server, and moves its directories away.
    pub(super) fn lose_disk(&mut self, prefix: &str) {
        self.server = None;
        for name in ["home", "tenants"] {
            self.rename(name, &format!("{prefix}-{name}"));
        }
    }

    fn go_on(&mut self, nodes: &[&Sandbox]) {
        self.restart();
        for node in nodes {
            self.redirect(node);
            sync(node);
        }
        self.ok("tenant confirm-restore --yes");
        self.add_note("auger");
        assert_eq!(self.ok("run nightly -q").stderr, "");
        for node in nodes {
            assert_eq!(sync(node).len(), 1);
            assert_eq!(node.ok(&["log", "fork"]), "");
            node.ok(&["status"]);
        }
        self.ok("status");
    }

    /// Returns the sizes of the parts in the directory `vault`, oldest first.
    pub(super) fn parts(&self) -> BTreeMap<PathBuf, u64> {
        let peer = Home::open(&self.operator.home()).expect("a home").peer_id();
        let entries =
            fs::read_dir(self.operator.path(&format!("vault/{peer}/state"))).expect("lists");
        entries
            .flatten()
            .map(|entry| (entry.path(), entry.metadata().expect("a file").len()))
            .collect()
    }
}

#[test]
fn subscribers_go_on_and_the_old_server_stops() {
    let mut service = Service::copying_to("./vault");
    let acme = service.acme();
    service.deliver();
    // This subscription comes after the run, and the receipt after the last copy.
    let birch = Sandbox::empty();
    service.subscribe(&birch, "birch --id 2");
    sync(&acme);
    let key = service.ok("log vkey --all-tenants").stdout;
    let node = |service: &Service| service.server().tcp().rsplit('/').next().map(str::to_owned);
    let old_node = node(&service);
    service.lose_disk("old");

    run(&service.operator, "recover -i key.txt --from ./vault")
        .failed(1, "--new-home --tenants DIR");
    service
        .ok(&format!("{RECOVER} ./vault"))
        .assert_stderr_has("tenant confirm-restore");
    run(&service.operator, &format!("{RECOVER} ./vault")).failed(1, "not empty");
    let status = run(&service.operator, "status").exited(1, "confirm-restore");
    assert!(status.stdout.contains("the log of rounds waits"));
    assert!(status.stdout.contains("copied to vault"));
    service.go_on(&[&acme, &birch]);
    assert_eq!(notes(&acme, "latest"), "anvil axe auger");
    assert_eq!(node(&service), old_node);
    assert_eq!(service.ok("log vkey --all-tenants").stdout, key);
    service.ok("copy test");

    service.lose_disk("new");
    service.rename("old-home", "home");
    service.rename("old-tenants", "tenants");
    let signed = || {
        ["tenants/acme", "home/delivery/rounds"]
            .map(|home| service.operator.read(&format!("{home}/log/own/checkpoint")))
    };
    let before = (signed(), service.parts());
    for line in ["run nightly", "status", "tenant confirm-restore --yes"] {
        run(&service.operator, line).exited(1, "use its successor");
    }
    service.ok("tenant add cedar --id 3");
    assert_eq!((signed(), service.parts()), before);
}

#[test]
fn outdated_state_gets_its_rounds_and_revocations_back() {
    let mut service = Service::copying_to("./vault");
    let acme = service.acme();
    let stolen = Sandbox::empty();
    let revoked = service.subscribe(&stolen, "acme");
    service.ok(&format!("tenant confirm acme {revoked}"));
    service.deliver();
    copy(
        &service.operator.path("vault"),
        &service.operator.path("stale"),
    );
    service.ok(&format!("tenant revoke acme {revoked}"));
    service.deliver();
    sync(&acme);
    service.lose_disk("old");

    service.ok(&format!("{RECOVER} ./stale"));
    run(&service.operator, "run nightly").exited(1, "confirm-restore");
    service.go_on(&[&acme]);
    assert!(!service.ok("tenant list").stdout.contains(&revoked));
}

#[test]
fn holder_that_missed_a_change_is_confirmed_only_by_force() {
    let mut service = Service::copying_to("./vault");
    service.server = None;
    service.ok("copy add second ./second");
    service.ok("plan set nightly copy.to=vault copy.to=second");
    service.ok("tenant add acme --id 1 --to home/recipients.txt");
    service.rename("second", "away");
    service.ok("tenant suspend acme");
    service.rename("away", "second");
    // The claim of the first attempt must not hide the later state.
    for attempt in ["old", "first"] {
        service.lose_disk(attempt);
        service
            .ok(&format!("{RECOVER} ./second"))
            .assert_stderr_has("vault: it has a later state");
        run(&service.operator, "tenant confirm-restore --yes")
            .exited(1, "recover from another holder");
    }
    service.lose_disk("last");
    service.ok(&format!("{RECOVER} ./vault"));
    service.ok("tenant confirm-restore --yes");
}

#[test]
fn delivery_at_a_failing_holder_blocks_no_later_one() {
    let mut service = Service::copying_to("./vault");
    let acme = service.acme();
    service.deliver();
    service.lose_disk("old");
    service.ok(&format!("{RECOVER} ./vault"));
    service.rename("vault", "away");
    service.ok("tenant confirm-restore --force --yes");
    service.add_note("auger");
    run(&service.operator, "run nightly").exited(1, "after the delivery");
    service.restart();
    service.redirect(&acme);
    run(&acme, "sync")
        .succeeded()
        .assert_stderr_has("is skipped");
    assert_eq!(notes(&acme, "latest"), "anvil axe auger");
}

#[test]
fn force_replaces_a_log_of_rounds_whose_entries_nobody_returns() {
    let mut service = Service::copying_to("./vault");
    service.ok("tenant add acme --id 1 --to home/recipients.txt");
    service.deliver();
    copy(
        &service.operator.path("vault"),
        &service.operator.path("stale"),
    );
    // This adds a round.
    service.ok("tenant remove acme --yes");
    let checkpoint = service
        .operator
        .read("home/delivery/rounds/log/own/checkpoint");
    assert_eq!(
        service.object("drill --server", "server_drill")["tenants"],
        0
    );
    service.lose_disk("old");

    service.ok(&format!("{RECOVER} ./stale"));
    let log = RoundLog::open(&service.operator.home())
        .expect("reads")
        .expect("a log");
    let part = Part {
        origin: log.origin().to_owned(),
        checkpoint: checkpoint.into_bytes().into(),
        ..Part::default()
    };
    log.take_back(&part).expect("takes");
    service.ok("tenant confirm-restore --yes");
    run(&service.operator, "status").exited(1, "confirm-restore --force");
    service
        .ok("tenant confirm-restore --force --yes")
        .assert_stderr_has("a new log of rounds");
    service.ok("status");
}

#[test]
fn other_paths_keep_maps_and_tokens_and_blocks_come_when_needed() {
    let mut service = Service::copying_to("./vault");
    service.operator.write("map.toml", MAP);
    service.ok(&format!(
        "plan set nightly export.map={}",
        service.operator.path("map.toml").display()
    ));
    let acme = service.acme();
    service.ok("tenant add birch --id 2 --to home/recipients.txt");
    service.deliver();
    service.deliver();
    let token = service.ok("token create --scope admin").stdout;
    let cid = service.object("--home tenants/birch list", "snapshot")["cid"].clone();
    service.lose_disk("old");
    service.rename("vault", "mounted");
    service.rename("map.toml", "lost.toml");

    service.ok("--home new recover --from ./mounted -i key.txt --new-home --tenants homes");
    let operator = &service.operator;
    let remote = |name: &str| {
        delivery::state::refill::remote(&operator.path("homes").join(name))
            .expect("reads")
            .len()
    };
    let serve = ["--home", "new", "serve", "--listen", "127.0.0.1:0"];
    let server = RunningAgent::run(&mut operator.command(&serve));
    acme.ok(&["subscribe", "--address", &server.url("")]);
    assert_eq!((remote("acme"), remote("birch")), (2, 2));
    run(&acme, "sync").failed(1, "try again later");
    service.ok("--home new tenant confirm-restore --yes");
    sync(&acme);
    assert_eq!(notes(&acme, "latest"), "anvil axe");
    let path = format!(
        "/api/v1/tenants/birch/snapshots/{}/car",
        cid.as_str().expect("text")
    );
    let header = format!("Authorization: Bearer {}", token.trim());
    let answer = curl(&server.url(&path), &["-H", &header]);
    assert_eq!(answer.status, 200);
    operator.write("birch.car", answer.body);
    service.ok("--home new verify birch.car");
    assert_eq!((remote("acme"), remote("birch")), (0, 1));
    let tenants = service.object("--home new status", "tenants");
    assert_eq!(tenants["states"]["holds"], 1, "{tenants}");

    service.rename("mounted", "away");
    run(operator, "--home new verify --all").exited(1, "cannot fetch");
    service.rename("away", "mounted");
    assert_eq!(
        service.object("--home new verify --all", "tenants_verified")["snapshots"],
        4
    );
    service.ok("--home new run nightly");
    assert_eq!(sync(&acme).len(), 1);
    run(operator, "--home homes/acme dump latest notes -i key.txt").failed(1, "identit");
    assert!(operator.read("new/plans.toml").contains("new/recovered/"));
    assert!(!operator.path("tenants").exists() && !operator.home().exists());
}

#[test]
fn state_without_a_secret_needs_the_key_of_its_log() {
    let mut service = Service::copying_to("./vault");
    service.server = None;
    // Anybody who knows the operator's recipient can do this.
    for line in [
        "init --recipient-only --to home/recipients.txt",
        "copy add vault ./other",
        "plan add nightly sqlite:app.db --each-tenant tenants.id --copy-to vault",
        "tenant add acme --id 1 --with-identity --tenants hosted",
    ] {
        service.ok(&format!("--home stranger {line}"));
    }
    let [own, other] =
        ["home", "stranger"].map(|home| service.ok(&format!("--home {home} log vkey")).stdout);
    assert!(
        run(&service.operator, "--home stranger status")
            .stdout
            .contains("log vkey")
    );
    service.lose_disk("old");
    for option in [String::new(), format!(" --vkey {}", own.trim())] {
        run(&service.operator, &format!("{RECOVER} ./other{option}"))
            .failed(3, "no plan or subscriber was taken");
        assert!(!service.operator.home().exists());
    }
    service.ok(&format!("{RECOVER} ./other --vkey {}", other.trim()));
    assert!(service.ok("tenant list").stdout.contains("acme"));
    for home in ["home", "tenants/acme"] {
        assert!(!service.operator.path(home).join("identity.txt").exists());
    }
}

#[test]
fn updates_are_small_and_a_drill_finds_damage_without_signing() {
    let mut service = Service::copying_to("./vault");
    service.server = None;
    service.ok("tenant add acme --id 1 --to home/recipients.txt");
    // More than fits into one part.
    service
        .operator
        .write("tenants/acme/delivery/files/large", noise(1, 1 << 20));
    service.deliver();
    let size = || service.parts().values().sum::<u64>();
    let first = size();
    service.deliver();
    assert!(
        first > 1 << 20 && size() - first < 16 << 10,
        "{first} {}",
        size()
    );

    let untouched = || {
        [
            "vault",
            "home/log",
            "home/delivery/rounds",
            "tenants/acme/log",
        ]
        .map(|name| tree(&service.operator.path(name)))
    };
    let before = untouched();
    assert_eq!(
        service.object("drill --server -i key.txt", "server_drill")["fetched"],
        1
    );
    assert_eq!(untouched(), before);

    let (last, len) = service.parts().pop_last().expect("a part");
    fs::write(&last, vec![0; len as usize]).expect("writes");
    copy(
        &service.operator.path("vault"),
        &service.operator.path("torn"),
    );
    service
        .ok("--home new recover --from ./torn -i key.txt --new-home --tenants homes")
        .assert_stderr_has("unfinished, damaged or forged");
    run(&service.operator, "drill latest").failed(3, "copy test");
    service.ok("copy test");
    assert!(!last.exists());
    service.ok("drill --server");
}

#[test]
fn peer_returns_the_state_and_lists_only_snapshots() {
    let mut service = Service::start();
    service.server = None;
    service.operator.write("uploads/1/scan.bin", "small");
    service.ok("tenant add acme --id 1 --to home/recipients.txt");
    service.deliver();
    assert_eq!(
        service.object("status", "server_state")["holder"],
        Value::Null
    );
    let friend = Sandbox::new();
    let invite = service
        .ok(&format!(
            "peer invite --address {}",
            loopback::closed_multiaddr()
        ))
        .stdout;
    friend.ok(&["peer", "add", invite.trim(), "--hold", "1GiB"]);
    let agent = RunningAgent::run(&mut friend.command(&[
        "agent",
        "run",
        "--dht",
        "off",
        "--listen",
        "/ip4/127.0.0.1/tcp/0",
    ]));
    service.ok(&format!(
        "peer add {} --name friend",
        friend.ok(&["peer", "invite"])
    ));
    service.ok("copy add friend peer:friend");
    service.ok("tenant add birch --id 2");
    assert_eq!(service.ok("run nightly -q").stderr, "");
    assert!(service.operator.snapshot_cids().is_empty());
    service.lose_disk("old");
    service.rename("old-home/identity.txt", "key.txt");

    run(
        &service.operator,
        &format!("recover -i key.txt --from {}", agent.tcp()),
    )
    .failed(1, "found no snapshot");
    assert_eq!(
        service.object(&format!("{RECOVER} {}", agent.tcp()), "recovered_server")["tenants"],
        2
    );
    service.ok("tenant confirm-restore --yes");
    service
        .ok("run nightly")
        .assert_stderr_has("was lost with the server");
    run(&service.operator, "drill --server").exited(1, "at no holder");

    service.lose_disk("new");
    service.rename("old-home", "home");
    service.rename("old-tenants", "tenants");
    run(&service.operator, "run nightly").exited(1, "use its successor");
}

#[test]
#[ignore = "long: starts a server for S3"]
fn locked_bucket_returns_the_state() {
    let s3 = S3::start();
    s3.create_bucket("vault", true);
    let bucket = format!(
        "s3://vault/servers --endpoint {} --credentials {}",
        s3.endpoint(),
        s3.credentials().display()
    );
    let mut service = Service::copying_to(&format!("{bucket} --keep-at-least 1d"));
    let acme = service.acme();
    service.deliver();
    service.lose_disk("old");
    service.ok(&format!("{RECOVER} {bucket}"));
    service.go_on(&[&acme]);
    service.ok("drill --server");
}
