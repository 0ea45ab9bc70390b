//! Homes that were restored from a backup, and nodes that know their newer logs. These tests are separate from the
//! others, because a command waits only a few seconds for other nodes.

use souverain_tests::{
    federation::{
        copy, export, federate, origin, own_log_size, replica_size, wait_for_all, wait_for_exit,
        wait_until,
    },
    program::Sandbox,
    running::RunningAgent,
};

/// Copies the home of `a` to `backup`, runs `grow`, and waits until `b` has the new log entries. Returns the size of
/// the log in `a` and in `b`. No agent of `a` is running afterwards.
fn outgrown(a: &Sandbox, b: &Sandbox, grow: impl FnOnce()) -> (u64, u64) {
    let first = RunningAgent::start(a, &[]);
    federate(a, b);
    wait_for_all(b, a);
    first.stop();
    copy(&a.home(), &a.path("backup"));
    let again = RunningAgent::start(a, &[]);
    grow();
    wait_for_all(b, a);
    again.stop();
    (own_log_size(a), replica_size(b, &origin(a)))
}

fn put_back(home: &Sandbox, from: &str) {
    std::fs::remove_dir_all(home.home()).expect("removes");
    std::fs::rename(home.path(from), home.home()).expect("renames");
}

/// Starts a witness that follows the log of `home`, and adds it to the policy of `home`. No agent of `home` is
/// running afterwards.
fn start_witness(witness: &Sandbox, home: &Sandbox) -> RunningAgent {
    let witnessing = RunningAgent::start(witness, &["--http", "127.0.0.1:0"]);
    let agent = RunningAgent::start(home, &[]);
    federate(home, witness);
    wait_for_all(witness, home);
    agent.stop();
    let invite = witness.ok(&["peer", "invite"]);
    let key = invite
        .split(' ')
        .find(|word| word.starts_with("souverain-witness/"));
    let (key, url) = (key.expect("a key"), witnessing.url("/witness"));
    let policy = format!("witness w {key} {url}\nquorum w\n");
    home.write("policy.txt", policy);
    home.ok(&["log", "policy", "policy.txt"]);
    witnessing
}

/// Removes the federation members, so that `home` asks only the witness.
fn leave_federation(home: &Sandbox) {
    std::fs::remove_file(home.home().join("federation.txt")).expect("removes");
}

#[test]
fn restored_home_lacks_what_a_command_without_an_agent_submitted_to_the_witness() {
    let [home, witness] = [(); 2].map(|()| Sandbox::new());
    let _witness = start_witness(&witness, &home);
    leave_federation(&home);
    copy(&home.home(), &home.path("backup"));
    export(&home, "x");
    let seen = own_log_size(&home);
    put_back(&home, "backup");
    let others = format!("{seen} elsewhere");
    home.run(&["export", "data"]).failed(3, &others);
    assert_eq!(own_log_size(&home), seen - 1, "nothing was appended");
}

#[test]
fn restored_home_fetches_what_a_command_without_an_agent_sent_to_a_member() {
    let [home, member] = [(); 2].map(|()| Sandbox::new());
    let _member = RunningAgent::start(&member, &[]);
    let agent = RunningAgent::start(&home, &[]);
    federate(&home, &member);
    agent.stop();
    export(&home, "x");
    copy(&home.home(), &home.path("backup"));
    // On a slow machine, sending the entry may take longer than a command waits.
    wait_until("the member gets the latest entry", || {
        export(&home, "y");
        (replica_size(&member, &origin(&home)) == own_log_size(&home)).then_some(())
    });
    let size = own_log_size(&home);
    put_back(&home, "backup");
    // Fetching the missing entries may take longer than a command waits.
    wait_until("the home has the missing entry", || {
        (home.run(&["export", "data"]).code == Some(0)).then_some(())
    });
    assert_eq!(own_log_size(&home), size + 1);
}

#[test]
fn witness_with_a_fork_proof_is_reported_as_such() {
    let [home, witness] = [(); 2].map(|()| Sandbox::new());
    let _witness = start_witness(&witness, &home);
    home.ok(&["log", "cosign"]);
    let other = Sandbox::empty();
    copy(&home.home(), &other.home());
    for (fork, name) in [(&home, "x"), (&other, "y")] {
        // Hide members and witnesses, so that the two homes sign different entries.
        let hidden = ["federation.txt", "log/policy.txt"].map(|file| fork.home().join(file));
        for file in &hidden {
            std::fs::rename(file, file.with_extension("hidden")).expect("renames");
        }
        export(fork, name);
        for file in &hidden {
            std::fs::rename(file.with_extension("hidden"), file).expect("renames");
        }
    }
    std::fs::remove_file(home.home().join("log/policy.txt")).expect("removes");
    export(&home, "z");
    wait_until("the witness has a fork proof", || {
        let _ran = other.run(&["export", "data"]);
        let proofs = witness.run(&["log", "fork", "--json"]).succeeded();
        (!proofs.objects().is_empty()).then_some(())
    });
    // Without members, the home does not receive a fork proof.
    leave_federation(&home);
    copy(
        &other.home().join("log/policy.txt"),
        &home.home().join("log/policy.txt"),
    );
    let refuses = "it probably has a proof that the log was forked";
    let cosigned = home
        .run(&["log", "cosign"])
        .failed(3, "not enough cosignatures");
    assert!(cosigned.stdout.contains(refuses), "{cosigned:#?}");
    let exported = home.run(&["export", "data"]).succeeded();
    assert!(exported.stderr.contains(refuses), "{exported:#?}");
}

#[test]
fn original_home_signs_nothing_after_a_copy_of_it_was_used() {
    let [home, witness] = [(); 2].map(|()| Sandbox::new());
    let _witness = start_witness(&witness, &home);
    leave_federation(&home);
    export(&home, "x");
    std::fs::rename(home.home(), home.path("original")).expect("renames");
    copy(&home.path("original"), &home.home());
    export(&home, "y");
    home.ok(&["log", "cosign"]);
    let seen = own_log_size(&home);
    put_back(&home, "original");
    let others = format!("{seen} elsewhere");
    home.run(&["export", "data"]).failed(3, &others);
    // An agent asks the witness, too.
    std::fs::remove_file(home.home().join("log/own/behind")).expect("removes");
    wait_for_exit(home.spawn(&["agent", "run"])).failed(3, &others);
    assert_eq!(own_log_size(&home), seen - 1, "nothing was appended");
}

#[test]
fn restored_home_fetches_missing_log_entries() {
    let [a, b] = [(); 2].map(|()| Sandbox::new());
    let _b = RunningAgent::start(&b, &[]);
    let (_, known) = outgrown(&a, &b, || {
        for name in ["x", "y"] {
            export(&a, name);
        }
    });
    put_back(&a, "backup");
    assert!(own_log_size(&a) < known);
    let again = RunningAgent::start(&a, &[]);
    // The entry for this start follows the recovered ones.
    wait_until("it goes on", || (own_log_size(&a) > known).then_some(()));
    let root = export(&a, "z");
    wait_for_all(&b, &a);
    let vkey = a.ok(&["log", "vkey"]);
    for (home, log) in [(&a, None), (&b, Some(origin(&a)))] {
        let log: Vec<&str> = log.as_deref().into_iter().collect();
        home.ok(&[&["log", "verify", "--vkey", &vkey], &log[..]].concat());
        assert_eq!(home.run(&["log", "fork", "--json"]).objects().len(), 0);
    }
    let shown = a.ok(&["log", "show"]);
    assert!(shown.contains(&format!("export  {root}")), "{shown}");
    assert_eq!(shown.matches("export").count(), 3, "{shown}");
    again.stop();
}

#[test]
fn command_without_an_agent_fetches_missing_log_entries() {
    let [a, b] = [(); 2].map(|()| Sandbox::new());
    let other = RunningAgent::start(&b, &[]);
    let (_, known) = outgrown(&a, &b, || {
        export(&a, "x");
    });
    put_back(&a, "backup");
    // Fetching the missing entries may take longer than a command waits.
    wait_until("it has what was missing", || {
        (a.run(&["export", "data"]).code == Some(0)).then_some(())
    });
    assert_eq!(
        own_log_size(&a),
        known + 1,
        "it comes after all that was lost"
    );
    // The log was confirmed after the home was restored, so the home now also works offline, with a warning.
    other.stop();
    let again = a.run(&["export", "data"]).succeeded();
    again.assert_stderr_has("Warning: no member or witness could confirm the new log entries");
    let _agents = [&b, &a].map(|home| RunningAgent::start(home, &[]));
    // The ports of both nodes have changed.
    federate(&a, &b);
    wait_for_all(&b, &a);
    b.ok(&[
        "log",
        "verify",
        &origin(&a),
        "--vkey",
        &a.ok(&["log", "vkey"]),
    ]);
    for home in [&a, &b] {
        assert_eq!(home.run(&["log", "fork", "--json"]).objects().len(), 0);
    }
}

#[test]
fn restored_home_signs_nothing_until_a_member_answers() {
    let [a, b] = [(); 2].map(|()| Sandbox::new());
    let other = RunningAgent::start(&b, &[]);
    let (_, known) = outgrown(&a, &b, || {
        export(&a, "x");
    });
    let address = other
        .tcp()
        .split("/p2p/")
        .next()
        .expect("an address")
        .to_owned();
    other.stop();
    put_back(&a, "backup");
    let size = own_log_size(&a);
    let unconfirmed = "no member or witness has confirmed";
    a.run(&["export", "data"]).failed(3, unconfirmed);
    let again = RunningAgent::start(&a, &[]);
    a.run(&["export", "data"]).failed(3, unconfirmed);
    assert_eq!(own_log_size(&a), size, "nothing was appended");
    let _b = RunningAgent::start(&b, &["--listen", &address]);
    wait_until("it goes on", || (own_log_size(&a) > known).then_some(()));
    again.stop();
    assert_eq!(b.run(&["log", "fork", "--json"]).objects().len(), 0);
}

#[test]
fn outdated_home_signs_nothing_until_the_latest_copy_is_back() {
    let [a, b] = [(); 2].map(|()| Sandbox::new());
    let _b = RunningAgent::start(&b, &[]);
    let (size, known) = outgrown(&a, &b, || {
        export(&a, "x");
    });
    std::fs::rename(a.home(), a.path("latest")).expect("renames");
    std::fs::rename(a.path("backup"), a.home()).expect("renames");
    // The home knows that its log is outdated, but cannot get the missing entries.
    std::fs::remove_file(a.home().join("federation.txt")).expect("removes");
    let seen = b.ok(&["log", "checkpoint", "--origin", &origin(&a)]) + "\n";
    std::fs::write(a.home().join("log/own/behind"), seen).expect("writes");
    let add = [
        "log",
        "auditor",
        "add",
        "age1zvkyg2lqzraa2lnjvqej32nkuu0ues2s82hzrye869xeexvn73equnujwj",
    ];
    let others = format!("{known} elsewhere");
    a.run(&add).failed(3, &others);
    wait_for_exit(a.spawn(&["agent", "run"])).failed(3, &others);
    assert!(own_log_size(&a) < known, "nothing was appended");
    put_back(&a, "latest");
    let _a = RunningAgent::start(&a, &[]);
    let origin = origin(&a);
    wait_until("it goes on", || {
        (replica_size(&b, &origin) > size).then_some(())
    });
}

#[test]
fn restored_home_reports_a_missing_log_key() {
    let [a, b] = [(); 2].map(|()| Sandbox::new());
    let _b = RunningAgent::start(&b, &[]);
    let (_, known) = outgrown(&a, &b, || {
        a.ok(&["log", "key", "rotate"]);
    });
    copy(&a.home().join("log-2.key"), &a.path("log-2.key"));
    put_back(&a, "backup");
    let ended = wait_for_exit(a.spawn(&["agent", "run"]));
    ended.failed(1, "key number 2 of the log is missing");
    assert_eq!(
        own_log_size(&a),
        known,
        "what the member has, and nothing more"
    );
    copy(&a.path("log-2.key"), &a.home().join("log-2.key"));
    let again = RunningAgent::start(&a, &[]);
    wait_until("it goes on", || (own_log_size(&a) > known).then_some(()));
    again.stop();
    a.ok(&["log", "verify"]);
}
