//! `recover` from peers, and the continuation of the log.

use std::fs;

use protocol::log::entry::UnverifiedEntry;

use super::{
    add_peer, assert_restored, blocks, burn, damage, export, files, listed, objects, outcomes,
    owner, recover,
    repair::{make_old, scrub},
    wait_until,
};
use crate::souverain::{RunningAgent, Sandbox, damage_block};

/// Returns a running node that holds the copies of `sandbox`, whose agent runs.
fn friend(sandbox: &Sandbox, name: &str) -> (Sandbox, RunningAgent) {
    let friend = owner(&[]);
    let agent = RunningAgent::start(&friend, &[]);
    add_peer(sandbox, &friend, name, &[]);
    add_peer(&friend, sandbox, "alice", &["--hold", "1GiB"]);
    sandbox.ok(&["copy", "add", name, &format!("peer:{name}")]);
    (friend, agent)
}

/// Returns true if a member has all entries of the log of `sandbox`.
fn has_log(member: &Sandbox, sandbox: &Sandbox) -> bool {
    let own = tlog::open_own(&sandbox.home())
        .expect("opens")
        .expect("a log");
    let genesis = UnverifiedEntry::parse(&own.entry(0).expect("reads")).expect("an entry");
    let copy = tlog::open_followed(&member.home(), &genesis.cid()).expect("opens");
    copy.is_some_and(|copy| copy.head().root == own.head().root)
}

#[test]
fn log_continues_only_when_all_members_have_confirmed_it() {
    let sandbox = owner(&[]);
    let vkey = sandbox.ok(&["log", "vkey"]);
    let agent = RunningAgent::start(&sandbox, &[]);
    let [(bob, at_bob), (carol, at_carol)] = ["bob", "carol"].map(|name| friend(&sandbox, name));
    let root = export(&sandbox, "1", &[], &["bob", "carol"]);
    // Bob misses the last entry.
    at_bob.stop();
    sandbox.ok(&["prune"]);
    wait_until("Carol has the log", || has_log(&carol, &sandbox));
    agent.stop();
    at_carol.stop();
    burn(&sandbox);
    let [at_bob, at_carol] = [&bob, &carol].map(|node| RunningAgent::start(node, &[]));

    recover(&sandbox, at_bob.tcp(), &["--into", "restored"]).succeeded();
    assert_restored(&sandbox, "restored", "1");
    let key = [
        "--new-home",
        "--name",
        "bob",
        "--recovery-key",
        "log-recovery-1.key",
    ];
    recover(&sandbox, at_bob.tcp(), &key).exited(1, "--confirm-with");
    assert_eq!(files(&sandbox.home()).len(), 0);
    let wrong = bob.home().join("log-recovery-1.key");
    let wrong = [
        "--new-home",
        "--recovery-key",
        wrong.to_str().expect("UTF-8"),
    ];
    recover(&sandbox, at_bob.tcp(), &wrong).exited(1, "belongs to this recovery key");
    let confirmed = [&key[..], &["--confirm-with", at_carol.tcp()]].concat();
    recover(&sandbox, at_bob.tcp(), &confirmed).succeeded();
    assert_eq!(listed(&sandbox), [root]);
    for action in ["export", "prune", "key.recover", "recover"] {
        assert_eq!(outcomes(&sandbox, action), ["ok"], "{action}");
    }
    sandbox.ok(&["log", "verify", "--vkey", &vkey]);

    let _agent = RunningAgent::start(&sandbox, &[]);
    add_peer(&sandbox, &carol, "carol", &[]);
    let invite = sandbox.ok(&["peer", "invite"]);
    for friend in [&bob, &carol] {
        friend.ok(&["peer", "add", &invite, "--replaces", "alice"]);
    }
    export(&sandbox, "2", &[], &["bob"]);
    for friend in [&bob, &carol] {
        wait_until("it follows", || has_log(friend, &sandbox));
        let files = files(&friend.home().join("log"));
        assert!(
            !files
                .iter()
                .any(|file| file.to_string_lossy().contains("/forks/"))
        );
    }
}

#[test]
fn owner_and_holder_repair_each_other() {
    let sandbox = owner(&[]);
    let _agent = RunningAgent::start(&sandbox, &[]);
    let (bob, at_bob) = friend(&sandbox, "bob");
    let root = export(&sandbox, "1", &[], &["bob"]);
    let [_, first, second] = blocks(&sandbox, &root);
    damage_block(&sandbox, &first);
    assert_eq!(
        objects(&sandbox, &["verify", &root, "--repair"], "repair")[0]["ok"],
        true
    );

    let account = fs::read_dir(bob.home().join("held")).expect("reads").next();
    let packs = account
        .expect("an account")
        .expect("reads")
        .path()
        .join("store/packs");
    damage(&packs, &second);
    assert_eq!(
        objects(&bob, &["verify", "--all", "--repair"], "repair")[0]["blocks"],
        1
    );

    at_bob.stop();
    damage(&packs, &first);
    make_old(&bob);
    scrub(&bob);
    assert_eq!(outcomes(&bob, "repair"), ["ok", "ok"]);
}

#[test]
fn log_with_a_witness_policy_does_not_continue() {
    let sandbox = owner(&[]);
    sandbox.write("policy.txt", "quorum none\n");
    sandbox.ok(&["log", "policy", "policy.txt"]);
    let agent = RunningAgent::start(&sandbox, &[]);
    let (bob, at_bob) = friend(&sandbox, "bob");
    let root = export(&sandbox, "1", &[], &["bob"]);
    wait_until("Bob has the log", || has_log(&bob, &sandbox));
    agent.stop();
    burn(&sandbox);
    let with_key = ["--new-home", "--recovery-key", "log-recovery-1.key"];
    recover(&sandbox, at_bob.tcp(), &with_key).exited(1, "its witnesses");
    let made = recover(&sandbox, at_bob.tcp(), &["--new-home"]).succeeded();
    made.assert_stderr_has("a new log");
    assert_eq!(listed(&sandbox), [root]);
    assert_eq!(outcomes(&sandbox, "export").len(), 0);
}
