//! The consent that a second key needs.

use std::thread;

use serde_json::json;

use super::{Portal, orders, start, text};

#[test]
fn second_key_waits_for_a_known_key_or_the_operator_and_can_be_revoked() {
    let host = start("");
    let portal = Portal::open(&host, 1);
    let first = portal.add_key("first").ok();
    assert_eq!(first["state"], "active");
    assert_eq!(portal.add_key("first").ok()["state"], "known");
    let [second, third] = ["second", "third"].map(|file| portal.add_key(file).ok());
    let [first, second, third] = [first, second, third].map(|key| text(&key["fingerprint"]));
    assert_eq!(host.fingerprints("tenant-1", "pending").len(), 2);
    portal.solve(&second, "second").refused(422, "is wrong");
    portal
        .call(&format!("DELETE requests/{first}"))
        .refused(409, "no request");
    let opening = |car: &str| {
        host.cli("run nightly");
        portal.save_newest(car);
        ["first", "second", "third"].map(|key| orders(&host, car, key).is_some())
    };
    assert_eq!(opening("1.car"), [true, false, false]);

    portal.solve(&second, "first").ok();
    host.cli(&format!("tenant confirm tenant-1 {third}"));
    assert_eq!(opening("2.car"), [true, true, true]);
    assert_eq!(
        portal.overview()["periods"][1]["closed_to"],
        json!([second, third])
    );

    host.cli(&format!("tenant revoke tenant-1 {first}"));
    assert_eq!(opening("3.car"), [false, true, true]);
    assert!(host.cli("tenant list").contains(&format!("key: {second}")));
    portal.save("log", "log.car");
    let key = text(&portal.overview()["log_key"]);
    let report = host.run(&format!(
        "--home nowhere log deliveries log.car --vkey {key}"
    ));
    let report = report.succeeded().stderr;
    assert!(
        report.contains(&format!("{first}, {second}, {third}")),
        "{report}"
    );
}

#[test]
fn only_one_of_two_simultaneous_keys_is_the_first() {
    let host = start("");
    let sessions = [("a", Portal::open(&host, 1)), ("b", Portal::open(&host, 1))];
    let mut states = thread::scope(|scope| {
        let added = (sessions.each_ref()).map(|(file, one)| scope.spawn(|| one.add_key(file).ok()));
        added.map(|key| text(&key.join().expect("succeeds")["state"]))
    });
    states.sort();
    assert_eq!(states, ["active", "pending"]);
    assert_eq!(
        host.sandbox
            .read("tenants/tenant-1/recipients.txt")
            .matches("age1")
            .count(),
        1
    );
}

#[test]
fn ticket_from_the_portal_needs_the_same_consent() {
    let host = start("");
    let portal = Portal::open(&host, 1);
    portal.add_key("first").ok();
    let ticket = || text(&portal.call("POST tickets").ok()["ticket"]);
    let subscribe = |node: &str, ticket: &str| {
        host.subscribe(node, ticket).succeeded();
        host.fingerprints("tenant-1", "pending").concat()
    };
    let used = ticket();
    let refused = subscribe("stranger", &used);
    host.subscribe("thief", &used).failed(1, "already used");
    portal.call(&format!("DELETE requests/{refused}")).ok();
    let node = subscribe("node", &ticket());
    let account = host.sandbox.read("tenants/tenant-1/delivery/account.json");
    assert!(
        account.contains("\"misuse\": 1"),
        "only the operator ends the incident: {account}"
    );

    portal
        .solve(&node, "node/identity.txt")
        .refused(422, "is wrong");
    portal.solve(&node, "first").ok();
    let second = text(&portal.add_key("second").ok()["fingerprint"]);
    host.cli(&format!("--home node subscribe --confirm {second}"));
    host.write("ticket", &ticket());
    host.cli("--home heir subscribe ticket --identity first");
    assert_eq!(host.fingerprints("tenant-1", "active").len(), 4);
    host.cli("run nightly");
    host.cli("--home node sync");
    assert_eq!(host.orders("node", "latest"), "anvil");
}

#[test]
fn refuses_what_is_no_public_key_and_changes_nothing_while_suspended() {
    let host = start("");
    let portal = Portal::open(&host, 1);
    let secret = host.shell("age-keygen | tail -n 1");
    for (key, reason) in [
        (secret.trim(), "contains a secret key"),
        ("~/home/recipients.txt", "no public key"),
        ("age1mistyped", "no public key"),
        ("", "no public key"),
    ] {
        (portal.call(&format!("POST keys {{'recipient':'{key}'}}"))).refused(422, reason);
    }
    portal.call("POST orders").refused(409, "no key");
    portal.add_key("first").ok();
    host.cli("run nightly");
    host.cli("tenant suspend tenant-1");
    portal.add_key("second").refused(409, "suspended");
    portal.call("POST tickets").refused(409, "suspended");
    portal.call("POST orders").refused(409, "suspended");
    portal.save_newest("kept.car");
    assert_eq!(orders(&host, "kept.car", "first").as_deref(), Some("anvil"));
}
