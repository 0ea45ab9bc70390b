//! The last delivery of a tenant, its statement, and its retrieval period.

use serde_json::json;
use souverain_tests::running::RunningAgent;

use super::{Host, text};

fn with_subscriber() -> Host {
    let mut host = Host::delivering("");
    host.restart();
    host.subscribe("node", &host.invite("acme --id 1"))
        .succeeded();
    host.cli("tenant add birch --id 2 --to home/recipients.txt");
    host
}

fn count_snapshots(host: &Host) -> [usize; 2] {
    ["acme", "birch"].map(|name| host.in_home(name, "list").len())
}

#[test]
fn tenant_leaves_with_one_last_delivery_and_stays_for_its_retrieval_period() {
    let host = with_subscriber();
    assert!(host.cli("tenant leave acme --dry-run").ends_with("nightly"));
    host.run("tenant leave acme --keep soon")
        .failed(2, "retrieval period");
    assert_eq!(host.call("GET tenants/acme").ok()["leaving"], json!(null));

    host.run("tenant leave acme --keep 10d --wait 0")
        .failed(1, "no receipt");
    assert_eq!(count_snapshots(&host), [1, 0]);
    let agent = RunningAgent::run(&mut host.sandbox.command(&["--home", "node", "agent", "run"]));
    let statement = host.cli("tenant leave acme");
    agent.stop();
    assert!(statement.starts_with("souverain departure 1\n") && statement.contains(" received "));
    assert_eq!(host.cli("tenant leave acme"), statement);
    assert_eq!(host.orders("node", "latest"), "anvil");

    host.cli("run nightly");
    assert_eq!(count_snapshots(&host), [1, 1]);
    let orders = host
        .sandbox
        .sqlite("shop.db", "SELECT count(*) FROM orders");
    assert_eq!(orders.trim(), "2");
    let remove = ["tenant", "remove", "acme", "--dry-run"];
    host.sandbox
        .run_at("+9d", &remove)
        .failed(1, "retrieval period");
    host.sandbox.run_at("+11d", &remove).succeeded();
    host.call("DELETE tenants/acme")
        .refused(409, "retrieval period");
}

#[test]
fn statement_says_if_nobody_has_confirmed_the_last_delivery() {
    let host = Host::delivering("");
    host.cli("tenant add acme --id 1");
    host.run("tenant leave acme").failed(1, "has no key");
    host.cli("tenant add birch --id 2 --to home/recipients.txt");
    host.run("tenant leave birch")
        .failed(1, "no node that could confirm");
    assert!(
        host.cli("tenant leave birch --without-receipt")
            .contains(" unconfirmed\n")
    );
    assert_eq!(count_snapshots(&host), [0, 1]);
}

#[test]
fn api_queues_the_last_delivery_and_the_server_signs_after_the_receipt() {
    let host = with_subscriber();
    let begun = host.call("POST tenants/acme/leave {'keep':'60d'}").ok();
    let job = host.ends(&text(&begun["jobs"][0]), "done");
    assert_eq!(
        job["task"],
        json!(null),
        "the run must not count for all tenants"
    );
    let waiting = host.call("POST tenants/acme/leave {}").ok();
    assert_eq!(
        (&waiting["jobs"], &waiting["leaving"]["statement"]),
        (&json!([]), &json!(null))
    );
    assert_eq!(count_snapshots(&host), [1, 0]);

    host.cli("--home node sync");
    let last = text(&host.in_home("acme", "list")[0]["cid"]);
    let left = host.until("tenants/acme", "/leaving/snapshots/0", last);
    assert!(text(&left["leaving"]["statement"]).contains(" received "));
}
