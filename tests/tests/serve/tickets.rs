//! Ids, tickets, and the confirmation of further nodes.

use std::fs;

use serde_json::json;
use souverain_tests::{federation::wait_until, loopback};

use super::{Host, column, text};

#[test]
fn id_belongs_to_one_tenant_and_stays_after_its_first_delivery() {
    let host = Host::delivering("");
    host.cli("tenant add acme --id 2 --to home/recipients.txt");
    host.run("tenant add birch --id 02")
        .failed(1, "the id belongs to the tenant acme");
    host.run("tenant add birch --id=")
        .failed(1, "the id is invalid");
    assert!(!host.sandbox.path("tenants/birch").exists());
    host.cli("tenant set acme --id 1");
    host.cli("tenant add birch --id 2");
    host.run("tenant set birch --id 1")
        .failed(1, "the id belongs to the tenant acme");
    host.run("tenant set default --id 3")
        .failed(1, "gets no deliveries");
    host.cli("run nightly");
    host.run("tenant set acme --id 3")
        .failed(1, "has deliveries");
    let listed = host.run("--json tenant list").succeeded().objects();
    assert_eq!(column(&listed, "id"), json!(["1", "2", null]));
    assert_eq!(column(&listed, "has_key"), json!([true, false, true]));
    assert!(
        host.cli("tenant list")
            .contains("birch  active  no key yet")
    );
}

#[test]
fn invitation_changes_nothing_without_an_id_and_an_address() {
    let host = Host::delivering("");
    let port = loopback::closed_multiaddr();
    for (arguments, code, reason) in [
        ("--id 1", 1, "no server has run yet"),
        ("--address PORT", 2, "a new one needs an id"),
        ("--id 1 --address ftp://127.0.0.1", 2, "is invalid"),
        ("--id 1 --address /ip4/0.0.0.0/tcp/1", 2, "is invalid"),
        ("--id 1 --address PORT --expires-in soon", 2, "lifetime"),
    ] {
        let arguments = arguments.replace("PORT", &port);
        host.run(&format!("tenant invite acme {arguments}"))
            .failed(code, reason);
        assert!(!host.sandbox.path("tenants/acme").exists());
    }
    let invite = format!("--json tenant invite acme --address {port} --id 1");
    let ticket = &host.run(&invite).succeeded().objects()[0];
    assert!(text(&ticket["addresses"][0]).starts_with(&format!("{port}/p2p/12D3")));
    host.run(&format!("tenant invite acme --address {port} --id 2"))
        .failed(1, "another id");
}

#[test]
fn expired_revoked_and_truncated_tickets_add_no_key() {
    let mut host = Host::delivering("");
    host.restart();
    let revoked = host.invite("acme --id 1");
    assert!(
        host.cli("tenant revoke acme --dry-run")
            .contains("tickets: 1")
    );
    assert_eq!(host.call("GET tenants/acme").ok()["open_tickets"], 1);
    host.cli("tenant revoke acme");
    host.subscribe("node", &revoked).failed(1, "revoked");

    let expired = host.invite("acme --expires-in 1s");
    host.until("tenants/acme", "/open_tickets", 0);
    host.subscribe("node", &expired).failed(1, "expired");

    let ticket = host.invite("acme");
    let cut = host.subscribe("node", &ticket[..ticket.len() - 9]);
    assert!(cut.code != Some(0) && cut.stderr.contains("cut off"));
    assert_eq!(host.call("GET tenants/acme").ok()["has_key"], false);
    host.subscribe("node", &ticket).succeeded();
    assert_eq!(host.call("GET tenants/acme").ok()["has_key"], true);
}

#[test]
fn stolen_ticket_raises_an_alert_and_the_thief_loses_its_key() {
    let mut host =
        Host::delivering("alerts.file = { type = 'command', run = ['tee', '-a', 'alerts'] }");
    host.restart();
    let ticket = host.invite("acme --id 1");
    host.subscribe("thief", &ticket).succeeded();
    host.subscribe("node", &ticket).failed(1, "already used");
    let thief = host.fingerprints("acme", "active").concat();
    let hint = text(&host.incident("acme", "ticket_reused")["failure"]["hint"]);
    assert!(hint.contains(&format!("`souverain tenant revoke acme {thief}`")));
    wait_until("the alert", || {
        let alerts = fs::read_to_string(host.path("alerts")).ok()?;
        alerts
            .contains("acme: a ticket was used again")
            .then_some(())
    });

    host.run(&format!("tenant revoke acme {thief}"))
        .exited(0, "has no key now");
    host.wait_for_end_of("acme", "ticket_reused");
    host.subscribe("thief", &ticket).failed(1, "revoked");
    host.subscribe("node", &host.invite("acme")).succeeded();
    host.cli("run nightly");
    host.run("--home thief sync").failed(1, "does not know");
    host.cli("--home node sync");
    assert_eq!(host.orders("node", "latest"), "anvil");
    let list = |key| {
        host.run(&format!(
            "--home tenants/acme ls latest -i {key}/identity.txt"
        ))
    };
    list("node").succeeded();
    assert_ne!(list("thief").code, Some(0));
}

#[test]
fn second_node_gets_nothing_until_the_operator_confirms_its_fingerprint() {
    let mut host = Host::delivering("");
    host.restart();
    host.subscribe("first", &host.invite("acme --id 1"))
        .succeeded();
    // This node has only the listener.
    let ticket = host.invite(&format!("acme --address {}", host.url("")));
    let asked = host.subscribe("second", &ticket);
    let fingerprint = host.fingerprints("acme", "pending").concat();
    assert!((asked.stdout + &asked.stderr).contains(&fingerprint) && fingerprint.len() == 19);
    assert!(
        host.cli("tenant list")
            .contains(&format!("pending: {fingerprint}"))
    );
    host.run("--home second sync").failed(1, "not confirmed");
    assert_eq!(
        host.sandbox
            .read("tenants/acme/recipients.txt")
            .lines()
            .count(),
        1
    );

    host.run("tenant confirm acme aaaa-aaaa-aaaa-aaaa")
        .failed(1, "no request or subscriber");
    let confirm = format!("POST tenants/acme/subscribers/{fingerprint}/confirm");
    host.call_as(&host.token("acme", "admin"), &confirm)
        .refused(403, "operator");
    host.cli(&format!("tenant confirm acme {fingerprint}"));
    assert_eq!(host.call(&confirm).ok()["state"], "active");
    host.cli("run nightly");
    for node in ["first", "second"] {
        host.cli(&format!("--home {node} sync"));
        assert_eq!(host.orders(node, "latest"), "anvil");
    }
    host.call(&format!("DELETE tenants/acme/subscribers/{fingerprint}"))
        .ok();
    host.run("--home second sync").failed(1, "does not know");
}

#[test]
fn listener_takes_only_small_requests_for_deliveries_without_a_token() {
    let host = Host::new(&[], "");
    let post = |size: usize, body: &str| {
        host.send(&format!(
            "POST /deliveries HTTP/1.0\r\nHost: proxy.invalid\r\nContent-Length: {size}\r\n\r\n{body}"
        ))
    };
    let answer = post(4, "junk");
    assert!(
        answer.status == 200 && answer.body.contains("malformed"),
        "{answer:?}"
    );
    post(1 << 20, "").refused(413, "64 KiB");
    host.call("GET /deliveries")
        .refused(404, "no such operation");
}
