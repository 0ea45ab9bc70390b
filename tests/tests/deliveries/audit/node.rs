//! The node of an auditor raises the alarm for a missed promise.

use std::{
    fs, thread,
    time::{Duration, Instant},
};

use delivery::rounds::RoundLog;
use snapshot::{clock::now_ms, home::Home};
use souverain_tests::{program::Sandbox, running::RunningAgent};

use super::{Lie, ok, operator, run, sign_round};

/// Starts the server of an operator, and returns it with a home that follows its rounds.
pub(super) fn followed(operator: &Sandbox) -> (RunningAgent, Sandbox) {
    let serve = [
        "serve",
        "--tenants",
        "tenants",
        "--listen",
        "127.0.0.1:0",
        "--p2p",
        "/ip4/127.0.0.1/tcp/0",
    ];
    let server = RunningAgent::run(&mut operator.command(&serve));
    let auditor = Sandbox::new();
    ok(
        &auditor,
        &format!(
            "log follow {} --peer {}",
            ok(operator, "log vkey --all-tenants"),
            server.tcp()
        ),
    );
    (server, auditor)
}

pub(super) fn authorise(operator: &Sandbox, verb: &str, auditor: &Sandbox) {
    let peer = Home::open(&auditor.home())
        .expect("opens")
        .peer_id()
        .to_string();
    ok(
        operator,
        &format!("log auditor {verb} {peer} --all-tenants"),
    );
}

#[test]
fn status_fails_without_a_round_and_for_an_authorised_node_without_one_delivery() {
    let operator = operator();
    operator.run_at("-30h", &["run", "nightly"]).succeeded();
    let (_server, auditor) = followed(&operator);
    let status = || {
        ok(&auditor, "sync");
        run(&auditor, "status")
    };
    run(&auditor, "status").exited(1, "the operator has missed its promise: a round was due");
    ok(&operator, "run nightly --only acme");
    assert!(
        status()
            .succeeded()
            .stdout
            .contains("single tenants are not checked")
    );
    run(&auditor, "log deliveries --all-tenants").failed(1, "lacks the leaves");
    auditor
        .run_at("+30h", &["status"])
        .exited(1, "this node is cut off, or");

    authorise(&operator, "add", &auditor);
    status().exited(1, "to 1 of 2 tenants");
    let audit = run(&auditor, "log deliveries --all-tenants").exited(1, "is missing");
    assert!(audit.stdout.trim_end().ends_with("1 late, 1 missing"));
    ok(&operator, "run nightly --only birch");
    status().succeeded();
    authorise(&operator, "remove", &auditor);
    status().exited(1, "no longer lets this node");
    authorise(&operator, "add", &auditor);

    // The next round builds on none, so it needs no removal.
    let log = RoundLog::open(&operator.home())
        .expect("opens")
        .expect("exists");
    fs::remove_file(log.changes_file(1)).expect("removes");
    fs::remove_dir_all(operator.path("tenants/.rounds")).expect("removes");
    log.forget_cache().expect("removes");
    ok(&operator, "tenant remove birch --yes --tenants tenants");
    ok(&operator, "run nightly");
    status().exited(1, "without a removal");
    sign_round(&operator.home(), "acme", now_ms(), Lie::Dropped);
    status().exited(1, "lacks a tenant");
}

#[test]
#[ignore = "long: waits for the checks of an agent"]
fn agent_alerts_on_the_promise_to_one_tenant() {
    let operator = operator();
    operator.run_at("-30h", &["run", "nightly"]).succeeded();
    ok(&operator, "run nightly --only acme");
    let (_server, auditor) = followed(&operator);
    authorise(&operator, "add", &auditor);
    let file = auditor.path("alerts");
    let channel = format!(
        "alerts.file = {{ type = 'command', run = ['tee', '-a', '{}'] }}",
        file.display()
    );
    fs::write(auditor.home().join("serve.toml"), channel).expect("writes");
    let agent = RunningAgent::start(&auditor, &[]);
    let deadline = Instant::now() + Duration::from_secs(90);
    while !fs::read_to_string(&file).is_ok_and(|text| text.contains("to 1 of 2 tenants")) {
        assert!(Instant::now() < deadline, "{}", agent.stderr());
        thread::sleep(Duration::from_millis(100));
    }
}
