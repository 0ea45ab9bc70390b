//! Peers hold copies for each other.

mod faults;
mod hostile;
mod opening;
mod raw;
mod records;

use std::{fs, os::unix::fs::FileExt, path::Path, process::Command, sync::Arc};

use cid::Cid;
use holders::{
    copies::{Caller, CopyError, Environment},
    holding::{Account, PeerError, Recovery},
    pull::Scope,
};
use serde_json::Value;
use snapshot::{
    home::Home,
    keys::{Identities, NoPrompt},
    progress::Progress,
};
use souverain_tests::{
    federation::wait_until,
    loopback, packs,
    program::{CommandOutput, Sandbox, noise},
    running::RunningAgent,
};
use store::Store;

const AGENT: [&str; 6] = [
    "agent",
    "run",
    "--dht",
    "off",
    "--listen",
    "/ip4/127.0.0.1/tcp/0",
];
/// A UUIDv7.
const SESSION: [u8; 16] = [1, 2, 3, 4, 5, 6, 0x70, 8, 0x80, 0, 0, 0, 0, 0, 0, 0];

/// Node that holds copies for the member `owner`.
struct Friend {
    // The agent ends before its home is deleted.
    agent: RunningAgent,
    home: Sandbox,
}

impl Friend {
    /// Starts a holder, and adds it to the owner under a name. The owner needs no agent.
    fn of(owner: &Sandbox, name: &str, quota: &str) -> Self {
        let home = Sandbox::new();
        home.ok(&[
            "peer",
            "add",
            &invite(owner),
            "--name",
            "owner",
            "--hold",
            quota,
        ]);
        let agent = RunningAgent::run(&mut home.command(&AGENT));
        owner.ok(&["peer", "add", &home.ok(&["peer", "invite"]), "--name", name]);
        owner.ok(&["copy", "add", name, &format!("peer:{name}")]);
        Self { agent, home }
    }

    /// Restarts the agent with its clock some days ahead, at the same address.
    fn restart(self, days: u32) -> Self {
        let address = self
            .agent
            .tcp()
            .split("/p2p/")
            .next()
            .expect("an address")
            .to_owned();
        let _ = self.agent.stop();
        let args = [&AGENT[..5], &[&address]].concat();
        Self {
            agent: RunningAgent::run(&mut later(days, &self.home, &args)),
            home: self.home,
        }
    }

    fn account(&self) -> Account {
        let mut accounts = Account::list(&self.home.home()).expect("reads").into_iter();
        accounts
            .find(|account| account.label() == "owner")
            .expect("an account")
    }

    fn roots(&self) -> Vec<String> {
        let roots = self.account().roots().expect("reads");
        roots.iter().map(Cid::to_string).collect()
    }

    fn used(&self) -> u64 {
        self.account().used().expect("reads")
    }

    /// Connects with nothing but the identity of a home.
    fn recovery(&self, of: &Sandbox) -> Result<Recovery, CopyError> {
        let files = [of.home().join("identity.txt")];
        let identities = Identities::load(&files, None, Arc::new(NoPrompt)).expect("loads");
        let addresses = [self.agent.tcp().parse().expect("an address")];
        Recovery::open(&addresses, &identities, None, &Progress::default())
    }

    /// Asserts that the identity of the owner recovers exactly these snapshots, with all of their blocks.
    fn assert_recovers(&self, owner: &Sandbox, roots: &[&String]) {
        let recovery = self.recovery(owner).expect("is recognised");
        let snapshots = &recovery.owners[0].snapshots;
        let directory = tempfile::tempdir().expect("a directory");
        let store = Store::open(directory.path(), "test").expect("opens");
        for snapshot in snapshots {
            let fetched =
                recovery.fetch(&snapshot.root, &Scope::Whole, &store, &Progress::default());
            fetched.expect("fetches");
        }
        let listed = packs::check_listed(&store);
        assert_eq!(
            listed,
            roots.iter().map(|root| cid(root)).collect::<Vec<_>>()
        );
    }
}

fn cid(text: &str) -> Cid {
    text.parse().expect("a CID")
}

/// Returns the invite of a node that cannot be dialled.
fn invite(of: &Sandbox) -> String {
    of.ok(&["peer", "invite", "--address", &loopback::closed_multiaddr()])
}

/// Adds a file to the data of a home, and exports all of it.
fn export(home: &Sandbox, seed: u64, size: usize) -> String {
    fs::create_dir_all(home.path("data")).expect("creates");
    fs::write(home.path("data").join(seed.to_string()), noise(seed, size)).expect("writes");
    home.ok(&["export", "data"])
}

fn copy(owner: &Sandbox, root: &str, to: &str) -> Value {
    let ran = owner.run(&["copy", root, "--to", to, "--json"]);
    ran.succeeded().objects().remove(0)
}

/// Returns a command whose clock is some days ahead.
fn later(days: u32, sandbox: &Sandbox, args: &[&str]) -> Command {
    sandbox.command_at(&format!("+{days}d"), args)
}

fn run_later(days: u32, sandbox: &Sandbox, args: &[&str]) -> CommandOutput {
    CommandOutput::of(later(days, sandbox, args).output().expect("runs"))
}

/// Returns the entries of the log of a home that have an action.
fn entries(home: &Sandbox, action: &str) -> Vec<Value> {
    let mut all = home.objects(&["log", "show", "--json"]);
    all.retain(|entry| entry["action"] == action);
    all
}

/// Returns the state of the owner's copy of a snapshot, as `status` prints it.
fn state(owner: &Sandbox, root: &str) -> Value {
    let mut lines = owner.run(&["status", "--json"]).objects().into_iter();
    let line = lines.find(|line| line["cid"] == root && line["holder"].is_string());
    line.map_or(Value::Null, |line| line["state"].clone())
}

/// Changes a byte in the last stored copy of the blocks that `is_chosen` accepts.
fn damage(store: &Path, is_chosen: impl Fn(&packs::BlockLocation) -> bool) {
    let mut seen = std::collections::HashSet::new();
    for block in packs::blocks(store).iter().rev() {
        if seen.insert(block.cid) && is_chosen(block) {
            let pack = fs::File::options().read(true).write(true).open(&block.pack);
            let (pack, mut byte) = (pack.expect("opens"), [0]);
            pack.read_exact_at(&mut byte, block.offset).expect("reads");
            pack.write_all_at(&[!byte[0]], block.offset)
                .expect("writes");
        }
    }
}

fn with_caller<T>(of: &Sandbox, work: impl FnOnce(Caller<'_>) -> T) -> T {
    work(Caller {
        home: &Home::open(&of.home()).expect("opens"),
        session: SESSION,
        actor: None,
        environment: &Environment::default(),
        progress: &Progress::default(),
    })
}

#[test]
fn agent_copies_each_export_and_both_logs_record_it() {
    let owner = Sandbox::new();
    let lyon = Friend::of(&owner, "lyon", "1GiB");
    let _agent = RunningAgent::run(&mut owner.command(&AGENT));
    let roots = [(1, 3 << 20), (2, 100)].map(|(seed, size)| {
        let root = export(&owner, seed, size);
        wait_until("it is copied", || {
            (state(&owner, &root) == "copied").then_some(())
        });
        root
    });
    assert!(lyon.used() < 4 << 20, "shared blocks count once");
    let (receipts, answers) = (entries(&lyon.home, "hold"), entries(&owner, "copy"));
    for (index, root) in roots.iter().enumerate() {
        assert_eq!(receipts[index]["subject"][0], **root);
        assert_eq!(answers[index]["subject"][1], receipts[index]["cid"]);
    }

    assert_eq!(lyon.home.ok(&["list"]), "");
    assert_ne!(lyon.home.run(&["forget", &roots[0], "--yes"]).code, Some(0));
    lyon.home
        .ok(&["prune", "--leftovers", "--max-unused", "0%"]);
    assert!(lyon.home.ok(&["peer", "list"]).contains("2 snapshots held"));
    owner.ok(&["copy", "test", "--all"]);
    lyon.assert_recovers(&owner, &[&roots[0], &roots[1]]);
    assert_eq!(entries(&lyon.home, "recover").len(), 1);
}

#[test]
fn recovered_node_takes_over_the_copies() {
    let (owner, successor) = (Sandbox::new(), Sandbox::new());
    let lyon = Friend::of(&owner, "lyon", "1GiB");
    let root = export(&owner, 1, 1 << 20);
    copy(&owner, &root, "lyon");
    let refused = lyon.recovery(&successor).expect_err("another identity");
    assert!(matches!(refused, CopyError::Peer(PeerError::NoIdentity)));

    let (recovery, progress) = (lyon.recovery(&owner).expect("opens"), Progress::default());
    let log = recovery
        .log(&recovery.owners[0], 0, &progress)
        .expect("answers");
    let own = tlog::open_own(&owner.home())
        .expect("opens")
        .expect("a log");
    let (_, held) = log.expect("a copy of the log");
    assert_eq!(held, own.entries(0..held.len() as u64).expect("reads"));
    let store = Store::open(&successor.home(), "test").expect("opens");
    recovery
        .fetch(&cid(&root), &Scope::Whole, &store, &progress)
        .expect("fetches");
    drop(store);

    successor.ok(&[
        "peer",
        "add",
        &recovery.holder.to_string(),
        "--name",
        "lyon",
    ]);
    successor.ok(&["copy", "add", "lyon", "peer:lyon"]);
    successor
        .run(&["copy", &root, "--to", "lyon"])
        .failed(1, "has not added this node");
    lyon.home
        .ok(&["peer", "add", &invite(&successor), "--replaces", "owner"]);
    assert_eq!(copy(&successor, &root, "lyon")["blocks"], 0);
    lyon.assert_recovers(&owner, &[&root]);
}

#[test]
fn quota_limits_new_copies_and_deletes_none() {
    let owner = Sandbox::new();
    let lyon = Friend::of(&owner, "lyon", "3MiB");
    let first = export(&owner, 1, 2 << 20);
    copy(&owner, &first, "lyon");
    // The whole snapshot would not fit beside the first one, but its new blocks do.
    let second = export(&owner, 2, 1000);
    copy(&owner, &second, "lyon");
    let (third, used) = (export(&owner, 3, 2 << 20), lyon.used());
    for (quota, reason) in [
        ("3MiB", "quota"),
        ("1MiB", "quota"),
        ("0", "takes no copies"),
    ] {
        lyon.home
            .ok(&["peer", "add", &invite(&owner), "--hold", quota]);
        owner
            .run(&["copy", &third, "--to", "lyon"])
            .failed(1, reason);
        assert_eq!(lyon.used(), used);
    }
    assert_eq!(state(&owner, &third), "failed");
    assert!(lyon.home.ok(&["status"]).contains("for lack of quota"));
    lyon.assert_recovers(&owner, &[&first, &second]);

    lyon.home.ok(&["peer", "drop", "owner", "--dry-run"]);
    lyon.home
        .run(&["peer", "drop", "owner"])
        .failed(2, "not confirmed");
    lyon.home.ok(&["peer", "drop", "owner", &first, "--yes"]);
    lyon.assert_recovers(&owner, &[&second]);
    lyon.home.ok(&["peer", "drop", "owner", "--yes"]);
    assert_eq!(lyon.used(), 0);
    assert!(
        owner
            .run(&["copy", "test"])
            .stdout
            .contains("0 of 2 copies passed")
    );
}

#[test]
fn forgotten_copy_leaves_after_its_minimum_time_and_the_grace_period() {
    let owner = Sandbox::new();
    let lyon = Friend::of(&owner, "lyon", "1GiB");
    let old = export(&owner, 1, 2 << 20);
    fs::remove_dir_all(owner.path("data")).expect("removes");
    let new = export(&owner, 2, 1000);
    owner.ok(&["copy", &old, &new, "--to", "lyon"]);
    // The clock of the owner is far ahead. That is no attack.
    run_later(40, &owner, &["forget", &old, "--yes", "--prune"]).succeeded();
    assert_eq!(entries(&owner, "copy.release").len(), 1);
    lyon.home.ok(&["status"]);

    // The holder was away for a month.
    let lyon = lyon.restart(31);
    run_later(80, &owner, &["prune"]).succeeded();
    assert!(lyon.home.ok(&["peer", "copies"]).contains("released from"));
    let lyon = lyon.restart(37);
    run_later(80, &owner, &["copy", "test"]).succeeded();
    lyon.assert_recovers(&owner, &[&old, &new]);

    let lyon = lyon.restart(39);
    wait_until("the space is freed", || {
        (lyon.used() < 1 << 20).then_some(())
    });
    lyon.assert_recovers(&owner, &[&new]);
    assert_eq!(entries(&lyon.home, "hold.release")[0]["outcome"], "ok");
}

#[test]
fn recovery_from_a_peer_brings_no_erased_person_back() {
    let owner = Sandbox::new();
    let lyon = Friend::of(&owner, "lyon", "1GiB");
    owner.sqlite(
        "app.db",
        "CREATE TABLE users (id INTEGER PRIMARY KEY, email TEXT);
        INSERT INTO users VALUES (1, 'alice@example.org'), (8, 'bob@example.org')",
    );
    // An erasure names all tables, so that the list needs several requests.
    let tables = (0..200)
        .map(|number| format!("CREATE TABLE t{number:0>200} (user_id INT REFERENCES users);"));
    owner.sqlite("app.db", &tables.collect::<String>());
    let root = owner.ok(&["export", "sqlite:app.db"]);
    copy(&owner, &root, "lyon");
    owner.ok(&["subject", "map", "sqlite:app.db"]);
    owner.ok(&["subject", "erase", "users.id=1", "--yes"]);
    owner.ok(&["subject", "erasures", "list.txt"]);
    let list = owner.read("list.txt");
    assert!(list.len() > 32 << 10, "{}", list.len());

    let identity = owner.home().join("identity.txt").display().to_string();
    let from = ["--from", lyon.agent.tcp(), "-i", &identity];
    let reader = Sandbox::empty();
    let successor = Sandbox::empty();
    reader.ok(&[&["recover", &root, "--into", "sqlite:back.db"], &from[..]].concat());
    successor.ok(&[&["recover", "--new-home"], &from[..]].concat());
    successor.ok(&["import", &root, "--into", "sqlite:back.db"]);
    for sandbox in [reader, successor] {
        let emails = sandbox.sqlite("back.db", "SELECT email FROM users");
        assert_eq!(emails.trim(), "bob@example.org");
    }
}

#[test]
fn agent_sends_the_erasures_that_a_peer_has_missed() {
    let owner = Sandbox::new();
    let lyon = Friend::of(&owner, "lyon", "1GiB");
    owner.sqlite(
        "app.db",
        "CREATE TABLE users (id INTEGER PRIMARY KEY, email TEXT); INSERT INTO users VALUES (1, 'alice@example.org')",
    );
    copy(&owner, &owner.ok(&["export", "sqlite:app.db"]), "lyon");
    owner.ok(&["subject", "map", "sqlite:app.db"]);
    let accounts = lyon.home.home().join("held");
    fs::rename(&accounts, lyon.home.path("away")).expect("renames");
    owner
        .run(&["subject", "erase", "users.id=1", "--yes"])
        .exited(4, "copy test lyon");
    owner.run(&["status"]).exited(1, "lyon lacks erasures");

    fs::rename(lyon.home.path("away"), accounts).expect("renames");
    let _agent = RunningAgent::run(&mut owner.command(&AGENT));
    wait_until("the agent has sent the list", || {
        (owner.run(&["status"]).code == Some(0)).then_some(())
    });
    let recovery = lyon.recovery(&owner).expect("opens");
    let list = recovery.erasures(&recovery.owners[0], &Progress::default());
    assert!(list.expect("answers").is_some());
}
