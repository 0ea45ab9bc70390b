//! Tests how the server runs plans with `every`.

use souverain_tests::federation::wait_until;

use super::Host;

/// Takes several seconds, because the server looks for new plans every three.
#[test]
fn rounds_are_no_jobs_and_end_with_a_killed_server() {
    let mut host = Host::stopped(&[], "");
    host.sandbox.sqlite(
        "app.db",
        "CREATE TABLE tenants (id INTEGER PRIMARY KEY); INSERT INTO tenants VALUES (1)",
    );
    host.cli("tenant add acme --id 1 --to home/recipients.txt");
    host.restart();
    let put = |more: &str| {
        host.call(&format!(
            "PUT tenants/default/plans/live {{'sources':['sqlite:~/app.db'],'export':{{'each_tenant':'tenants.id'}}{more}}}"
        ))
    };
    assert!(put(",'every':'soon'").body.contains("not a time"));
    assert_eq!(put(",'every':'1s'").ok()["interval_seconds"], 1);
    // A client of an earlier release does not know the key.
    assert_eq!(put("").ok()["settings"]["every"], "1s");
    wait_until("the tenant has a delivery", || {
        host.in_home("acme", "list").pop()
    });
    let plan = host.call("GET tenants/default/plans/live").ok();
    assert!(
        plan["job"].is_null() && plan["last_run"]["job"].is_null(),
        "{plan}"
    );
    let job = host
        .call("POST tenants/default/jobs {'command':'run','plan':'live'}")
        .ok();
    host.ends(&super::text(&job["id"]), "done");

    host.server = None;
    host.shell("flock --timeout 60 home/plans/live.continuous.lock true");
    host.cli("status");
}
