//! Subscriptions at mirrors: other nodes, directories, buckets, Kubo and gateways.

mod frequent;
mod gaps;
mod lies;
mod long;
mod stand_ins;
mod upkeep;

use std::{
    fs,
    path::{Path, PathBuf},
    sync::Arc,
};

use delivery::{
    Account,
    format::mirror::{Head, Item},
};
use protocol::log::entry::Action;
use serde_json::Value;
use snapshot::{
    home::Home,
    keys::{Identities, NoPrompt},
};
use souverain_tests::{
    federation::{copy, wait_until},
    loopback,
    program::{CommandOutput, Sandbox, of_type},
    running::RunningAgent,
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
        service.migrate(&format!(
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
        .incomplete();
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

    /// Returns the folder of acme's mirror in the directory `vault`.
    fn folder(&self) -> PathBuf {
        self.service
            .operator
            .path(&format!("vault/{}/mirror", self.hosted().peer_id()))
    }

    fn head(&self) -> Head {
        let identities = Identities::load(
            &[self.acme.path("home/identity.txt")],
            None,
            Arc::new(NoPrompt),
        )
        .expect("loads");
        let encrypted = fs::read(self.folder().join("head")).expect("reads");
        Head::parse(&identities.decrypt(&encrypted).expect("decrypts")).expect("a head")
    }

    fn write_head(&self, head: &Head) {
        let recipients = self.hosted().default_recipients().expect("reads");
        let encrypted = recipients.encrypt(&head.encode()).expect("encrypts");
        fs::write(self.folder().join("head"), encrypted).expect("writes");
    }

    fn stop_server(&mut self) {
        self.service.server = None;
        self.acme.ok(&[
            "subscribe",
            "--address",
            &format!("http://{}", loopback::closed()),
        ]);
    }

    /// Reads the first of [`Self::two_nights`] without a home.
    fn assert_erased_in_place(&self, from: &str) -> Sandbox {
        let bare = Sandbox::empty();
        bare.write("key", self.acme.read("home/identity.txt"));
        let dumped = run(
            &bare,
            &format!("dump latest~1 customers -i key --from {from}"),
        )
        .succeeded();
        assert!(
            dumped.stdout.contains("bob@") && !dumped.stdout.contains(ALICE),
            "{dumped:#?}"
        );
        bare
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
    let folder = world.folder();
    let good = world.head();
    let rewrite = |change: fn(&mut Head) -> &mut [u8]| {
        let mut head = good.clone();
        let bytes = change(&mut head);
        bytes[40] ^= 1;
        world.write_head(&head);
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
