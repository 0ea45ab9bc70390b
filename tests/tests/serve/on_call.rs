//! Tests that each cause raises exactly one alert, and that following its hint resolves it.
//!
//! These tests are slow, because they wait for the monitor, which runs every 3 seconds.

use std::fs;

use serde_json::{Value, json};
use souverain_tests::{
    child, disk::SmallDisk, federation::wait_until, program::CommandOutput, running::RunningAgent,
};

use super::{Host, column, succeed, text};

const PAGE: &str = include_str!("../../../docs/on-call.md");
const CHANNEL: &str = "alerts.all = { type = 'command', run = ['tee', '-a', 'all.json'] }";

impl Host {
    /// Returns a stopped server whose two tenants have had a delivery. `acme` has a channel of its own.
    fn on_call() -> Self {
        let own =
            "alerts.acme = { type = 'command', run = ['tee', '-a', 'acme.json'], tenant = 'acme' }";
        let host = Self::delivering(&format!("{CHANNEL}\n{own}"));
        host.cli("tenant add acme --id 1 --to home/recipients.txt");
        host.cli("tenant add birch --id 2 --to home/recipients.txt");
        host.cli("run nightly");
        host
    }

    fn scrape(&self) -> String {
        self.call_as(&self.cli("token create --scope metrics"), "GET /metrics")
            .body
    }

    fn start_at(&mut self, time: &str) {
        self.server = None;
        self.server = Some(RunningAgent::run(
            &mut self.sandbox.command_at(time, &["serve"]),
        ));
    }

    /// Waits until a channel has `count` alerts, and returns their incidents. Fails if it has more.
    #[track_caller]
    fn alerts(&self, channel: &str, count: usize) -> Vec<Value> {
        let alerts = wait_until(&format!("{count} alerts"), || {
            let bytes = fs::read(self.path(&format!("{channel}.json"))).ok()?;
            let alerts = serde_json::Deserializer::from_slice(&bytes).into_iter::<Value>();
            let alerts = Vec::from_iter(alerts.map_while(|alert| Some(alert.ok()?["data"].take())));
            (alerts.len() >= count).then_some(alerts)
        });
        assert_eq!(alerts.len(), count, "{alerts:#?}");
        alerts
    }

    /// Waits for two alerts per incident: its start and its end. Asserts that the incidents have these kinds,
    /// newest first, and have all ended.
    #[track_caller]
    fn assert_resolved(&self, kinds: &[&str]) {
        self.alerts("all", 2 * kinds.len());
        let list = self.call("GET incidents").ok();
        let items = list["items"].as_array().expect("a list");
        assert_eq!(column(items, "kind"), json!(kinds), "{list:#}");
        assert!(items.iter().all(|one| one["ended"].is_string()), "{list:#}");
    }

    /// Runs the first `souverain VERB …` command in the hint of an incident, with the clock set to `time`.
    fn follow_hint(&self, incident: &Value, verb: &str, time: &str) {
        let hint = text(&incident["failure"]["hint"]);
        let mut commands = hint
            .split('`')
            .filter_map(|part| part.strip_prefix("souverain "));
        let command = commands.find(|one| one.starts_with(verb)).expect(&hint);
        succeed(
            &mut self
                .sandbox
                .command_at(time, &Vec::from_iter(command.split(' '))),
        );
    }
}

#[test]
fn page_names_each_kind_of_alert_and_each_rule() {
    let host = Host::new(&[], "");
    let description = host.call("GET openapi.json").ok();
    let kinds = description["components"]["schemas"]["IncidentKind"]["enum"].as_array();
    for kind in kinds.expect("a list") {
        assert!(PAGE.contains(&format!("\n| `{}` |", text(kind))), "{kind}");
    }
    for rule in host.cli("serve print rules").split("- alert: ").skip(1) {
        let name = rule.lines().next().expect("a name");
        assert!(PAGE.contains(&format!("`{name}`")), "{name}");
    }
}

#[test]
fn missed_night_is_one_alert_and_a_tenant_learns_only_of_itself() {
    let mut host = Host::on_call();
    host.start_at("+30h");
    let alert = &host.alerts("all", 1)[0];
    let token = host.token("acme", "read metrics");
    for seen in [
        host.alerts("acme", 1)[0].to_string(),
        host.call_as(&token, "GET incidents").body,
        host.call_as(&token, "GET /metrics").body,
    ] {
        assert!(seen.contains("delivery_missed"), "{seen}");
        assert!(
            !seen.contains("birch") && !seen.contains("tenants"),
            "{seen}"
        );
    }
    let metrics = host.scrape();
    for sample in [
        r#"souverain_delivery_tenants{state="overdue"} 2"#,
        r#"souverain_open_alerts{kind="delivery_missed"} 1"#,
        r#"souverain_deliveries_total{tenant="birch",plan="nightly"} 1"#,
        r#"souverain_disk_free_bytes{disk="tenants"} "#,
    ] {
        assert!(metrics.contains(sample), "{sample}: {metrics}");
    }
    host.follow_hint(alert, "run", "+30h");
    host.assert_resolved(&["delivery_missed"]);
    host.alerts("acme", 2);
}

#[test]
fn downtime_is_one_alert_for_all_plans_and_promises() {
    let mut host = Host::on_call();
    host.cli("plan set nightly schedule=@daily");
    host.write("files/a", "text");
    for tenant in ["acme", "birch"] {
        host.in_home(tenant, "plan add own files --schedule @daily");
    }
    host.restart();
    host.start_at("+3d");
    host.assert_resolved(&["run_missed"]);
}

#[test]
fn failed_plan_and_the_promises_that_it_breaks_are_one_alert() {
    let mut host = Host::on_call();
    host.shell("mv shop.db away.db");
    host.run("run nightly").failed(1, "shop.db");
    host.restart();
    let alert = &host.alerts("all", 1)[0];
    host.until("channels", "/items/1/pending", 0);
    host.start_at("+3d");
    assert!(!host.alerts("acme", 1)[0].to_string().contains("shop.db"));
    host.shell("mv away.db shop.db");
    host.follow_hint(alert, "run", "+3d");
    host.assert_resolved(&["run_failed"]);
}

#[test]
fn vanished_disk_is_one_alert_and_the_metrics_show_it() {
    let mut host = Host::on_call();
    host.restart();
    host.shell("mv tenants unmounted");
    host.run("run nightly").failed(1, "acme");
    host.alerts("all", 1);
    let metrics = host.scrape();
    assert!(
        metrics.contains(r#"souverain_delivery_tenants{state="failed"} 2"#),
        "{metrics}"
    );
    host.shell("mv -T unmounted tenants");
    host.cli("run nightly");
    host.assert_resolved(&["invalid_settings"]);
}

#[test]
fn full_disk_of_the_tenants_is_one_alert_that_becomes_an_error() {
    let pager = "alerts.pager = { type = 'command', run = ['tee', '-a', '~/pager.json'], severity = 'error' }";
    let channels = format!("{}\n{pager}", CHANNEL.replace("all.json", "~/all.json"));
    let mut host = Host::delivering(&format!("min-free-space = '8M'\n{channels}"));
    // Commands on the disk have another working directory.
    let config = host.sandbox.read("home/serve.toml");
    host.write("home/serve.toml", &config.replace("~/", &host.path("")));
    let Some(disk) = SmallDisk::mount(&host.sandbox.path("tenants"), 128) else {
        return;
    };
    let on_disk = |line: &str| disk.on(&host.sandbox.command(&Vec::from_iter(line.split(' '))));
    let key = host.path("home/recipients.txt");
    for id in 1..=2 {
        succeed(&mut on_disk(&format!(
            "tenant add t{id} --id {id} --to {key}"
        )));
    }
    succeed(&mut on_disk("run nightly"));
    let filler = disk.fill();
    host.server = Some(RunningAgent::run(&mut on_disk("serve")));
    assert_eq!(host.alerts("all", 1)[0]["severity"], "warning");
    assert!(
        !on_disk("run nightly")
            .output()
            .expect("runs")
            .status
            .success()
    );
    assert_eq!(host.alerts("pager", 1)[0]["kind"], "low_disk_space");
    fs::remove_file(filler).expect("removes");
    succeed(&mut on_disk("run nightly"));
    host.assert_resolved(&["low_disk_space"]);
    host.alerts("pager", 2);
}

#[test]
fn failing_shared_holder_is_one_alert() {
    let mut host = Host::on_call();
    host.cli("copy add vault ./vault");
    host.cli("plan set nightly copy.to=vault");
    host.cli("run nightly");
    host.shell("mv vault unmounted; touch vault");
    let printed = host.run("run nightly").failed(1, "vault").stdout;
    let summary = "delivered to 2 of 2 tenants, 2 failed after the delivery";
    assert!(printed.contains(summary), "{printed}");
    host.restart();
    let alert = &host.alerts("all", 1)[0];
    let token = host.token("acme", "read");
    for seen in [
        host.alerts("acme", 1)[0].to_string(),
        host.call_as(&token, "GET incidents").body,
        host.call_as(&token, "GET tenants/acme/holders").body,
    ] {
        assert!(seen.contains("a holder of the operator"), "{seen}");
        assert!(!seen.contains(&host.path("vault")), "{seen}");
    }
    host.shell("rm vault; mv unmounted vault");
    host.follow_hint(alert, "run", "+0");
    host.assert_resolved(&["copy_failed"]);
}

#[test]
fn restore_is_one_alert() {
    let mut host = Host::on_call();
    host.shell("mv tenants old; cp -a old tenants");
    assert_ne!(host.run("run nightly").code, Some(0));
    host.restart();
    let hint = text(&host.alerts("all", 1)[0]["failure"]["hint"]);
    assert!(
        hint.contains("`souverain tenant confirm-restore`"),
        "{hint}"
    );
    let command = host.sandbox.command(&["tenant", "confirm-restore"]);
    let shown = CommandOutput::of(child::answer(&command, "y\n"))
        .succeeded()
        .stdout;
    let (list, _) = shown.split_once("Continue?").expect("a question");
    assert_eq!(list.matches("key: age1").count(), 2, "{shown}");
    host.assert_resolved(&["delivery_stopped"]);
}

#[test]
fn stopped_tenant_does_not_hide_the_next_one() {
    let mut host = Host::on_call();
    for (id, name) in [(1, "acme"), (2, "birch")] {
        let delete = format!(
            "DELETE FROM orders WHERE tenant_id = {id}; DELETE FROM tenants WHERE id = {id}"
        );
        host.sandbox.sqlite("shop.db", &delete);
        host.run("run nightly").failed(1, name);
        host.restart();
        let alert = &host.alerts("all", id)[id - 1];
        assert_eq!(alert["kind"], "delivery_stopped");
        assert!(text(&alert["failure"]["hint"]).contains(name), "{alert}");
        host.until("channels", "/items/1/pending", 0);
    }
}

#[test]
fn usage_counts_each_delivery_once_and_a_healthy_service_raises_no_alert() {
    let mut host = Host::on_call();
    host.cli("tenant add keyless --id 3");
    host.sandbox.sqlite("shop.db", "INSERT INTO tenants VALUES (3, 'keyless'); UPDATE orders SET item = hex(randomblob(40000)) WHERE id = 1");
    host.restart();
    host.until("usage?tenant=acme", "/items/0/total/rows", 2);
    let job = host.call("POST tenants/default/jobs {'command':'run','plan':'nightly'}");
    host.ends(&text(&job.ok()["id"]), "done");
    let usage = &host.call("GET usage?tenant=acme").ok()["items"][0];
    assert_eq!(usage["total"]["rows"], 4, "{usage}");
    let today = usage["days"].as_array().and_then(|days| days.last());
    assert!(today.expect("a day")["work"]["written"].as_u64() > Some(40_000));
    assert_eq!(host.call("GET incidents").ok()["items"], json!([]));
}

#[test]
fn agent_of_a_tenant_sends_alerts() {
    let mut host = Host::delivering("");
    host.restart();
    host.subscribe("node", &host.invite("acme --id 1"))
        .succeeded();
    host.cli("run nightly");
    host.cli("--home node sync");
    let start = |time| {
        RunningAgent::run(
            &mut host
                .sandbox
                .command_at(time, &["--home", "node", "agent", "run"]),
        )
    };
    host.write("node/serve.toml", "alerts.all = { type = 'pigeon' }");
    let agent = start("+0");
    wait_until("the warning", || {
        agent.stderr().contains("sends no alerts").then_some(())
    });
    drop(agent);
    host.write(
        "node/serve.toml",
        &format!("min-free-space = '1K'\n{CHANNEL}"),
    );
    let _agent = start("+3d");
    assert_eq!(host.alerts("all", 1)[0]["kind"], "delivery_missed");
}

#[test]
fn agent_of_a_tenant_reports_lost_data_until_it_is_accepted() {
    let mut host = Host::delivering("");
    host.restart();
    host.subscribe("node", &host.invite("acme --id 1"))
        .succeeded();
    for change in [
        "WITH RECURSIVE n(i) AS (SELECT 3 UNION ALL SELECT i + 1 FROM n WHERE i < 200) INSERT INTO orders SELECT i, 1, 'axe' FROM n",
        "DELETE FROM orders WHERE tenant_id = 1",
    ] {
        host.sandbox.sqlite("shop.db", change);
        host.run("run nightly").succeeded();
        host.run("--home node sync")
            .complete_unless(&["delivery-smaller"]);
    }
    host.write(
        "node/serve.toml",
        &format!("min-free-space = '1K'\n{CHANNEL}"),
    );
    let _agent = RunningAgent::run(&mut host.sandbox.command(&["--home", "node", "agent", "run"]));
    let error = text(&host.alerts("all", 1)[0]["failure"]["error"]);
    assert!(
        error.contains("orders has shrunk from 199 rows to 0"),
        "{error}"
    );
    assert_eq!(host.alerts("all", 1)[0]["kind"], "delivery_smaller");
    host.run("--home node status").failed(1, "has shrunk");
    host.run("--home node sync --accept-smaller").succeeded();
    assert!(host.alerts("all", 2)[1]["ended"].is_string());
}

#[test]
fn failure_of_the_database_resolves_no_quota() {
    let mut host = Host::on_call();
    host.cli("tenant set acme --max-bytes 1KiB");
    host.run("run nightly").failed(1, "quota");
    host.restart();
    host.alerts("all", 1);
    let own = host.alerts("acme", 1)[0].to_string();
    assert!(own.contains("quota") && !own.contains("birch"), "{own}");
    host.shell("mv shop.db away.db");
    host.run("run nightly").failed(1, "shop.db");
    host.alerts("all", 2);
    let list = host.call("GET incidents").ok();
    let items = list["items"].as_array().expect("a list");
    assert_eq!(column(items, "ended"), json!([null, null]));
    host.until("channels", "/items/0/pending", 0);
    host.alerts("acme", 1);
    host.shell("mv away.db shop.db");
    host.cli("tenant set acme --max-bytes unlimited");
    host.cli("run nightly");
    host.assert_resolved(&["run_failed"; 2]);
    assert!(host.alerts("acme", 2)[1]["ended"].is_string());
}

#[test]
fn run_that_fails_just_before_the_repair_is_no_second_alert() {
    let mut host = Host::on_call();
    fs::rename(host.path("tenants/acme"), host.path("away")).expect("moves");
    host.restart();
    let kind = text(&host.alerts("all", 1)[0]["kind"]);
    host.until("channels", "/items/1/pending", 0);
    host.server.take().expect("it runs").stop();
    host.run("run nightly").failed(1, "acme");
    fs::rename(host.path("away"), host.path("tenants/acme")).expect("moves");
    host.cli("run nightly --only acme");
    host.restart();
    host.assert_resolved(&[&kind]);
}
