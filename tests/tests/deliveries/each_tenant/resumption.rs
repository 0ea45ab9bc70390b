//! A run that is killed or interrupted continues with the tenants that it has not served.

use std::io::{BufRead, BufReader};

use rustix::process::{Pid, Signal, kill_process};
use store::Store;

use super::{Ran, Service, TENANTS};

/// Starts a run that cannot write to the home of `cora`, and sends it a signal after it has reported some tenants.
fn stop_run(service: &Service, reported: usize, signal: Signal) {
    let store = Store::open(&service.sandbox.path("tenants/cora"), "test").expect("opens");
    let _turn = store.keep_turn().expect("has the turn");
    let mut child = service.sandbox.spawn(&["run", "nightly", "--json"]);
    let mut lines = BufReader::new(child.stdout.take().expect("is captured")).lines();
    let is_tenant = |line: &String| line.contains("tenant_delivery");
    let tenants = lines.by_ref().map_while(Result::ok).filter(is_tenant);
    assert_eq!(tenants.take(reported).count(), reported);
    kill_process(Pid::from_child(&child), signal).expect("signals");
    assert!(!child.wait().expect("waits").success());
}

fn after_first_night() -> Service {
    let service = Service::new();
    service.plan(&[]);
    service.run(&[]).delivered_to_all();
    service
}

#[test]
fn stopped_runs_resume_and_deliver_nothing_twice() {
    let service = after_first_night();
    for (reported, signal) in [(1, Signal::KILL), (1, Signal::TERM), (2, Signal::KILL)] {
        stop_run(&service, reported, signal);
    }
    service
        .run(&[])
        .ended(0, &["delivered_before", "delivered_before", "delivered"]);
    for name in TENANTS {
        assert_eq!(service.entries(name, "deliver"), 2, "{name}");
        service.as_tenant(name, &["log", "verify"]);
    }
    service.run(&[]).delivered_to_all();
}

#[test]
fn resumed_run_fails_if_the_killed_one_has_delivered_with_a_warning() {
    let service = after_first_night();
    let change = |sql: &str| service.sandbox.sqlite("saas.sqlite", sql);
    change("UPDATE notes SET user_id = NULL WHERE id = 1");
    stop_run(&service, 2, Signal::KILL);
    change("UPDATE notes SET user_id = 'acme-user' WHERE id = 1");
    let resumed = service.sandbox.run(&["run", "nightly"]);
    resumed.exited(1, "an interrupted attempt has delivered with the warning");
    service.run(&[]).delivered_to_all();
}

#[test]
fn next_night_does_not_resume_a_killed_run() {
    let service = after_first_night();
    stop_run(&service, 2, Signal::KILL);
    service.sandbox.run(&["status"]).exited(1, "killed");
    // A run for one tenant hides neither the kill, nor the deliveries before it.
    service.run(&["--only", "acme"]).ended(0, &["delivered"]);
    let status = service.sandbox.run(&["status"]).exited(1, "killed");
    assert!(status.stdout.starts_with("nightly  delivered "));
    Ran::of(
        service
            .sandbox
            .run_at("+13h", &["run", "nightly", "--json"]),
    )
    .delivered_to_all();
}
