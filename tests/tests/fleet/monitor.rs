//! Schedules, alerts, lists and tokens on several servers.

use serde_json::{Value, json};
use souverain_tests::{
    federation::wait_until,
    fleet::{Fleet, call},
};

const RECIPIENT: &str = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p";

fn api(fleet: &Fleet, token: &str, request: &str, body: &Value) -> Value {
    let (method, path) = request.split_once(' ').expect("has a method");
    let (status, answer) = call(method, &fleet.url(&format!("/api/v1/{path}")), token, body);
    assert!((200..300).contains(&status), "{request}: {status} {answer}");
    answer
}

#[test]
#[ignore = "long: starts a fleet"]
fn schedule_fires_once_and_new_leader_repeats_no_alert() {
    let mut fleet = Fleet::stopped(2);
    let run = json!([
        "sh",
        "-c",
        "{ cat; echo; } >> \"$0\"",
        fleet.sandbox.path("alerts")
    ]);
    fleet.sandbox.write("alerts", "");
    fleet.sandbox.write(
        "serve.toml",
        format!("alerts.pipe = {{ type = 'command', run = {run} }}").as_str(),
    );
    fleet.ok(&format!("init --recipient-only --to {RECIPIENT}"));
    fleet.ok("home file serve.toml --from serve.toml");
    fleet.start_all();
    let token = fleet.ok("token create -q --scope admin");
    let alerts = |fleet: &Fleet| {
        fleet
            .sandbox
            .read("alerts")
            .lines()
            .filter(|line| !line.is_empty())
            .count()
    };
    let wait_for_alerts = |fleet: &Fleet, count: usize| {
        wait_until("the alerts", || {
            let is_sent = alerts(fleet) >= count
                && fleet
                    .sql("SELECT id FROM souverain_service.deliveries")
                    .is_empty();
            is_sent.then_some(())
        });
        assert_eq!(alerts(fleet), count, "{}", fleet.sandbox.read("alerts"));
    };
    api(
        &fleet,
        &token,
        "POST tenants",
        &json!({"name": "acme", "recipients": [RECIPIENT]}),
    );
    let soon =
        fleet.sql("SELECT to_char(now() AT TIME ZONE 'UTC' + '8 s', 'FMSS FMMI FMHH24 * * *')");
    let plan = json!({"sources": [fleet.sandbox.path("hidden-source")], "schedule": soon});
    api(&fleet, &token, "PUT tenants/acme/plans/p", &plan);
    wait_for_alerts(&fleet, 1);

    let leader = fleet.leader();
    fleet.servers[leader].stop();
    assert_ne!(fleet.leader(), leader);
    assert_eq!(
        fleet.sql("SELECT state FROM souverain_service.jobs"),
        "failed"
    );
    assert!(!fleet.dump_state().contains("hidden-source"));

    fleet.sandbox.write("hidden-source", "data");
    api(
        &fleet,
        &token,
        "POST tenants/acme/jobs",
        &json!({"command": "run", "plan": "p"}),
    );
    wait_for_alerts(&fleet, 2);
    let plans = api(&fleet, &token, "GET plans", &Value::Null);
    assert_eq!(plans["items"][0]["last_good"]["tags"], json!(["p"]));
}

#[test]
#[ignore = "long: starts a fleet"]
fn changed_rows_grant_nothing_and_hide_no_other_tenant() {
    let fleet = Fleet::running(1);
    let token = fleet.ok("token create -q --scope admin");
    for name in ["acme", "birch"] {
        api(
            &fleet,
            &token,
            "POST tenants",
            &json!({"name": name, "recipients": [RECIPIENT]}),
        );
    }
    let list =
        |path: &str| api(&fleet, &token, &format!("GET {path}"), &Value::Null)["items"].take();
    for path in [
        "jobs?task=%00",
        "snapshots?cursor=%00",
        "incidents?open=true",
    ] {
        assert_eq!(list(path), json!([]));
    }

    let narrow = fleet.ok("token create -q --scope read --tenant acme");
    let status = || call("GET", &fleet.url("/api/v1/tenants"), &narrow, &Value::Null).0;
    assert_eq!(status(), 200);
    fleet.sql("UPDATE souverain_service.tokens SET sealed = (SELECT sealed FROM souverain_service.tokens WHERE tenant IS NULL ORDER BY expires DESC LIMIT 1) WHERE tenant = 'acme'");
    assert_eq!(status(), 401);

    fleet.sql(
        "DELETE FROM souverain.files WHERE name = 'node.key' AND home = (SELECT id FROM souverain.homes WHERE path = 'tenants/acme');
        UPDATE souverain.state SET revision = revision + 1;
        INSERT INTO souverain.commits SELECT revision FROM souverain.state;
        UPDATE souverain.homes SET revision = (SELECT revision FROM souverain.state), version = version + 1 WHERE path = 'tenants/acme'",
    );
    wait_until("the problem", || {
        list("tenants")[0]["problem"].is_object().then_some(())
    });
    assert_eq!(list("tenants")[1]["name"], "birch");
    wait_until("the incident", || {
        list("incidents?open=true").get(0).cloned()
    });
}

#[test]
#[ignore = "long: starts a fleet with 100 tenants"]
fn failed_tenant_gets_an_incident_although_the_checks_wait_for_its_round() {
    let fleet = Fleet::running(1);
    let token = fleet.ok("token create -q --scope admin");
    for id in 1..=100 {
        let tenant = json!({"name": format!("t{id}"), "tenant_id": id.to_string(), "recipients": [RECIPIENT]});
        api(&fleet, &token, "POST tenants", &tenant);
    }
    let all_but_one = "CREATE TABLE tenants (id INTEGER PRIMARY KEY);
        WITH n (id) AS (SELECT 1 UNION SELECT id + 1 FROM n WHERE id < 100) INSERT INTO tenants SELECT id FROM n WHERE id <> 77";
    fleet.sandbox.sqlite("app.sqlite", all_but_one);
    fleet.ok("plan add p sqlite:app.sqlite --each-tenant tenants.id");
    fleet.run("run p").exited(1, "t77");
    wait_until("the incident", || {
        let incidents = api(&fleet, &token, "GET incidents", &Value::Null);
        incidents.to_string().contains("t77").then_some(())
    });
}
