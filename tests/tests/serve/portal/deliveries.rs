//! Deliveries to a tenant that has a key, but no node.

use serde_json::{Value, json};
use souverain_tests::federation::wait_until;

use super::{Portal, orders, start, text};

fn order(portal: &Portal<'_>) -> Value {
    portal.call("POST orders").ok();
    wait_until("the end of the order", || {
        Some(portal.overview()).filter(|overview| overview["orders"]["running"] == false)
    })
}

#[test]
fn tenant_orders_a_delivery_for_itself_alone_and_not_too_often() {
    let host = start("");
    let (portal, other) = (Portal::open(&host, 1), Portal::open(&host, 2));
    portal.add_key("first").ok();
    other.add_key("other").ok();
    let overview = order(&portal);
    assert_eq!(overview["periods"][0]["available"], true, "{overview:#}");
    assert_eq!(overview["promises"][0]["max_age_seconds"], 26 * 3600);
    assert_eq!(other.overview()["periods"], json!([]));
    portal.save_newest("first.car");
    assert_eq!(
        orders(&host, "first.car", "first").as_deref(),
        Some("anvil")
    );
    Portal::open(&host, 1)
        .call("POST orders")
        .refused(429, "each hour");
    let plan = host.call("GET tenants/default/plans/nightly").ok();
    assert_eq!(
        plan["last_run"],
        json!(null),
        "the run must not count for all tenants"
    );

    let second = text(&portal.add_key("second").ok()["fingerprint"]);
    portal.call("POST orders").refused(429, "each hour");
    portal.solve(&second, "first").ok();
    assert_eq!(order(&portal)["periods"][1]["closed_to"], json!([second]));
    portal.call("POST orders").refused(429, "each hour");
    let incidents = host.call("GET incidents?tenant=tenant-1").ok();
    assert_eq!(incidents["items"], json!([]));

    host.shell("rm shop.db");
    let failed = order(&other);
    assert_eq!(failed["orders"]["failed"], true);
    assert!(!failed.to_string().contains("shop.db"), "{failed}");
    other.call("POST orders").refused(429, "each hour");
}

#[test]
fn tenant_without_a_node_confirms_its_last_delivery_in_the_portal() {
    let host = start("");
    let portal = Portal::open(&host, 1);
    portal.add_key("first").ok();
    host.run("tenant leave tenant-1")
        .failed(1, "confirm the delivery in the portal");
    portal.add_key("second").refused(409, "is leaving");
    portal.call("POST orders").refused(409, "is leaving");
    let last = portal.save_newest("last.car");
    portal.call("POST saved {'snapshots':['another']}").ok();
    assert_eq!(portal.overview()["unconfirmed"], json!([last]));

    portal
        .call(&format!("POST saved {{'snapshots':['{last}']}}"))
        .ok();
    let statement = text(&portal.overview()["leaving"]["statement"]);
    assert!(
        statement.contains(&format!("delivery {last} saved 2")),
        "{statement}"
    );
    assert_eq!(host.cli("tenant leave tenant-1"), statement.trim_end());
    host.write("departure.txt", &statement);
    host.cli("verify departure.txt");
    assert_eq!(portal.save_newest("again.car"), last);
}
