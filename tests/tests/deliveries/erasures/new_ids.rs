//! Erasures after the ids of tenants have changed.

use serde_json::json;
use souverain_tests::program::Sandbox;

use super::{ALICE, NAMES, SHOP, Service, TENANTS, dump};

#[test]
fn erasure_skips_a_stopped_tenant_and_reaches_deliveries_under_a_former_id() {
    let server = Sandbox::new();
    server.sqlite("shop.sqlite", SHOP);
    let service = Service::new(server, "sqlite:shop.sqlite", "tenants.name", NAMES);
    let sql = "UPDATE tenants SET name = 'zeta' WHERE id = 1; UPDATE tenants SET name = 'acme' WHERE id = 2";
    service.server.sqlite("shop.sqlite", sql);
    service
        .server
        .run_with(&TENANTS, &["run", "nightly"])
        .exited(1, "stopped");
    let (tenants, ran) = service.erase(&["--tenant", "tenants.name=acme"]);
    assert_eq!(
        (tenants.as_array().map_or(0, Vec::len), service.list(0)),
        (0, None)
    );
    assert!((ran.stdout + &ran.stderr).contains("erasure-not-forwarded"));

    service.ok(&["tenant", "resume", "--all", "--follow-row"]);
    let (tenants, _) = service.erase(&["--tenant", "tenants.name=zeta"]);
    assert_eq!(tenants, json!(["acme"]));
    assert!(!dump(service.node(0), "users", &[]).stdout.contains(ALICE));
}

#[test]
fn id_that_changed_hands_after_the_last_run_gives_no_erasure() {
    let server = Sandbox::new();
    server.sqlite("shop.sqlite", SHOP);
    let service = Service::new(server, "sqlite:shop.sqlite", "tenants.name", NAMES);
    let sql = "UPDATE tenants SET name = 'zeta' WHERE id = 1; UPDATE tenants SET name = 'acme' WHERE id = 2";
    service.server.sqlite("shop.sqlite", sql);
    let (_, ran) = service.erase(&["--tenant", "tenants.name=acme"]);
    assert_eq!(service.list(0), None);
    assert!((ran.stdout + &ran.stderr).contains("erasure-not-forwarded"));
}
