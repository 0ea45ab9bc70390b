//! Plans that deliver, as jobs of the server: their promises, their incidents, and what a tenant's token sees.

use serde_json::{Value, json};
use souverain_tests::{federation::wait_until, running::RunningAgent};

use super::{Host, text};

/// Runs the plan `nightly` as a job.
fn deliver(host: &Host) {
    let job = host.call("POST tenants/default/jobs {'command':'run','plan':'nightly'}");
    host.ends(&text(&job.ok()["id"]), "done");
}

/// Waits until the plans with a promise to a tenant are these.
fn wait_for_promises(host: &Host, tenant: &str, plans: &[&str]) {
    wait_until("the promises", || {
        let state = host
            .sandbox
            .read(&format!("tenants/{tenant}/delivery/account.json"));
        let state: Value = serde_json::from_str(&state).ok()?;
        state["promises"]
            .as_object()?
            .keys()
            .eq(plans)
            .then_some(())
    });
}

#[test]
fn api_invites_tenants_and_each_token_sees_only_its_own_deliveries() {
    let mut host = Host::delivering("");
    host.restart();
    host.call("POST tenants {'name':'acme','recipients':[]}")
        .refused(422, "recipients");
    host.call("POST tenants {'name':'acme','recipients':[],'tenant_id':'1'}")
        .ok();
    host.call("POST tenants {'name':'birch','recipients':[],'tenant_id':'1'}")
        .refused(409, "belongs to");
    host.call("POST tenants {'name':'birch','recipients':[],'tenant_id':'3'}")
        .ok();
    host.call("PUT tenants/birch/id {'id':'2'}").ok();
    assert_eq!(host.call("PUT tenants/birch {}").ok()["id"], "2");
    for name in ["acme", "birch"] {
        let issued = host.call(&format!("POST tenants/{name}/tickets {{}}")).ok();
        host.subscribe(name, &text(&issued["ticket"])).succeeded();
    }
    deliver(&host);
    host.cli("--home acme sync");
    assert_eq!(host.orders("acme", "latest"), "anvil");
    let token = host.token("acme", "admin metrics");
    let own = host.call_as(&token, "GET tenants/acme/deliveries").ok();
    let other = host.call("GET tenants/birch/deliveries").ok();
    let subscriber = host.fingerprints("acme", "active").concat();
    assert_eq!(own["items"][0]["state"], "confirmed", "{own}");
    assert_eq!(own["items"][0]["received_by"], subscriber);
    assert_eq!(other["items"][0]["state"], "unconfirmed", "{other}");
    assert!(host.call("GET tenants/default/plans/nightly").ok()["delivered"].is_string());

    for (call, is_for_operator) in [
        ("GET tenants/@/deliveries", false),
        ("GET tenants/@/subscribers", false),
        ("GET tenants/@/bucket", false),
        ("DELETE tenants/@/bucket", false),
        (
            "PUT tenants/@/bucket {'bucket':'','endpoint':'','key_id':'','secret':''}",
            false,
        ),
        ("PUT tenants/@/id {'id':'9'}", true),
        ("POST tenants/@/tickets {}", true),
        ("DELETE tenants/@/tickets", true),
        ("POST tenants/@/subscribers/#/confirm", true),
        ("DELETE tenants/@/subscribers/#", true),
        ("POST tenants/@/leave {}", true),
    ] {
        let call = |name| call.replace('@', name).replace('#', &subscriber);
        let missing = host.call(&call("nobody"));
        assert_eq!(
            (missing.status, host.call_as(&token, &call("birch"))),
            (404, missing)
        );
        if is_for_operator {
            host.call_as(&token, &call("acme")).refused(403, "operator");
        }
    }
    for list in ["tenants", "jobs", "plans", "incidents", "/metrics"] {
        let answer = host.call_as(&token, &format!("GET {list}"));
        assert!(
            answer.status == 200 && !answer.body.contains("birch"),
            "{answer:?}"
        );
    }
    let metrics = host.call_as(&token, "GET /metrics").body;
    for sample in [
        "souverain_delivery_subscribers{tenant=\"acme\",state=\"active\"} 1",
        "souverain_delivery_promised_age_seconds{tenant=\"acme\",plan=\"nightly\"} ",
    ] {
        assert!(metrics.contains(sample), "{metrics}");
    }
}

#[test]
fn only_the_operator_delivers_and_the_database_counts_as_shared() {
    let mut host = Host::delivering("");
    host.restart();
    host.write("acme/file", "");
    host.cli("tenant add acme --id 1 --to home/recipients.txt --root acme");
    host.call("PUT tenants/acme/plans/whole {'sources':['sqlite:~/shop.db']}")
        .refused(422, "the whole database");
    host.call_as(
        &host.token("acme", "admin"),
        "PUT tenants/acme/plans/p {'sources':['~/acme'],'export':{'each_tenant':'tenants.id'}}",
    )
    .refused(403, "only the operator");
    host.call_as(
        &host.cli("token create --scope run"),
        "POST tenants/default/jobs {'command':'run','plan':'nightly','only':['acme']}",
    )
    .refused(403, "only the operator");

    wait_for_promises(&host, "acme", &["nightly"]);
    let plan = "{'sources':['sqlite:~/shop.db'],'export':{'each_tenant':'tenants.id'}}";
    let added = host
        .call(&format!("PUT tenants/default/plans/hourly {plan}"))
        .ok();
    assert_eq!(
        (&added["restricted"], &added["warnings"]),
        (&json!(false), &json!([]))
    );
    host.call("DELETE tenants/default/plans/nightly").ok();
    wait_for_promises(&host, "acme", &["hourly"]);
}

#[test]
fn each_tenant_can_read_the_last_register() {
    let mut host = Host::delivering("");
    host.cli("tenant add acme --id 1");
    host.restart();
    let token = host.token("acme", "read");
    host.call_as(&token, "GET register")
        .refused(404, "no register");
    let printed = host.cli("tenant register");
    let register = host.call_as(&token, "GET register").ok();
    assert_eq!(text(&register["markdown"]).trim_end(), printed);
    assert!(printed.contains("orders") && !register.to_string().contains("acme"));
}

#[test]
fn missed_delivery_is_an_incident_until_the_next_one() {
    let mut host = Host::delivering("");
    host.cli("tenant add acme --id 1 --to home/recipients.txt");
    host.cli("run nightly");
    // No plan runs for three nights.
    host.server = Some(RunningAgent::run(
        &mut host.sandbox.command_at("+3d", &["serve"]),
    ));
    assert_eq!(
        host.incident("acme", "delivery_missed")["subject"],
        "nightly"
    );
    host.until("tenants/default/plans/nightly", "/overdue", true);
    let periods = host.call("GET tenants/acme/deliveries?limit=1").ok();
    assert_eq!(periods["items"][0]["state"], "missing", "{periods}");
    deliver(&host);
    host.wait_for_end_of("acme", "delivery_missed");
    host.until("tenants/default/plans/nightly", "/overdue", false);
}

#[test]
fn running_server_notices_when_a_promise_passes() {
    let mut host = Host::delivering("");
    host.cli("plan set nightly max-age=1h");
    host.cli("tenant add acme --id 1 --to home/recipients.txt");
    host.cli("run nightly");
    // The promise has at most eight seconds left, in which no file changes.
    let mut serve = host.sandbox.command_at("+3592", &["serve"]);
    host.server = Some(RunningAgent::run(&mut serve));
    host.incident("acme", "delivery_missed");
}

#[test]
fn server_of_a_subscriber_fetches_deliveries_and_alerts_when_they_stop() {
    // The host ends the agents of the homes in this directory, but serves none whose name begins with a dot.
    const NODE: &str = "tenants/.node";
    let mut host = Host::delivering("");
    host.restart();
    host.subscribe(NODE, &host.invite("acme --id 1"))
        .succeeded();
    host.write(
        &format!("{NODE}/serve.toml"),
        "listen = '0'\nalerts.file = { type = 'command', run = ['tee', '-a', 'alerts'], severity = 'error' }",
    );
    let serve = ["--home", NODE, "serve"];
    let subscriber = RunningAgent::run(&mut host.sandbox.command(&serve));
    deliver(&host);
    host.until("tenants/acme/deliveries", "/items/0/state", "confirmed");
    subscriber.stop();

    // Only the subscriber's clock shows that three nights have passed.
    let _subscriber = RunningAgent::run(&mut host.sandbox.command_at("+3d", &serve));
    wait_until("the alert", || {
        let alerts = std::fs::read_to_string(host.path("alerts")).ok()?;
        alerts
            .contains("default: a delivery was missed")
            .then_some(())
    });
}

#[test]
fn pattern_without_a_tenant_is_refused_unless_the_plan_has_it_already() {
    let mut host = Host::delivering("");
    host.restart();
    let put = |files: &str, age: &str| {
        host.call(&format!(
            "PUT tenants/default/plans/p {{'sources':['sqlite:~/shop.db'],'max_age':'{age}','export':{{'each_tenant':'tenants.id',{files}}}}}"
        ))
    };
    put("'files':['~/up/**']", "2d").refused(422, "names no tenant");
    put("'shared_files':['~/up/**']", "2d").ok();
    let plans = || host.sandbox.read("home/plans.toml");
    host.write("home/plans.toml", &plans().replace("shared-files", "files"));
    put("'files':['~/up/**']", "3d").ok();
    put("'files':['~/up/**','~/more/**']", "4d").refused(422, "more/**");
    assert!(plans().contains("\"3d\"") && plans().contains("up/**"));
}
