//! Configuration, TLS, systemd and Prometheus.

use std::{fs, process::Stdio};

use serde_json::Value;
use souverain_tests::{
    child, federation::wait_until, litewitness::Litewitness, loopback::Trap, running::RunningAgent,
};

use super::{Background, Host, succeed, text};

#[test]
fn serves_one_home_with_tls_and_logs_json_under_systemd() {
    let host = Host::stopped(&[], "");
    let made = rcgen::generate_simple_self_signed(["localhost".to_owned()]).expect("is made");
    host.write("home/cert", &made.cert.pem());
    host.write("key", &made.key_pair.serialize_pem());
    host.write(
        "home/serve.toml",
        "listen = 'wrong'\ntls-cert = 'cert'\ntls-key = 'wrong'\nhosts = ['localhost']",
    );
    let mut command = host.sandbox.command(&["serve", "--listen", "0"]);
    let server = RunningAgent::run(command.envs([
        ("SOUVERAIN_LISTEN", "wrong"),
        ("SOUVERAIN_TLS_KEY", "key"),
        ("JOURNAL_STREAM", "8:1"),
    ]));
    let curl = format!(
        "curl -sSf --noproxy '*' --cacert home/cert --oauth2-bearer {} {}",
        host.admin,
        server.url("/api/v1")
    );
    let id = host.shell(&format!(
        r#"{curl}/tenants/default/jobs -d '{{"command":"prune"}}' | jq -j .id"#
    ));
    assert!(
        host.shell(&format!("{curl}/jobs/{id}/events"))
            .contains("event: done")
    );
    let lines: Vec<Value> = server
        .stop()
        .lines()
        .map(|line| serde_json::from_str(line).expect(line))
        .collect();
    assert!(lines.iter().any(|line| line["job"] == id), "{lines:?}");
}

#[test]
fn check_names_the_mistake() {
    let host = Host::stopped(&["a"], "");
    assert!(host.cli("serve check").starts_with("valid; tenants: 1"));
    host.write(
        "tenants/a/plans.toml",
        "[p]\nsources = '/x'\ntime-zone = 'Paris'",
    );
    host.run("serve check")
        .failed(1, "a: plans.toml, line 3: the time zone is unknown");
    let trap = Trap::start();
    let webhook = format!(
        "alerts.x = {{ type = 'webhook', url = 'http://{}', secret-file = 's' }}",
        trap.address
    );
    for (config, error) in [
        ("\nlistn = '1'", "line 2: unknown field `listn`"),
        ("tls-key = 'x'", "tls-cert"),
        (&webhook, "private"),
        ("p2p = ['4001']", "not a multiaddr"),
        ("announce = ['data.invalid']", "address for tickets"),
        ("bucket-endpoints = ['s3.invalid']", "not a URL"),
    ] {
        host.write("home/serve.toml", config);
        host.run("serve check").failed(2, error);
    }
    trap.assert_unused();
}

#[test]
fn unit_is_hardened_and_edits_are_kept() {
    let host = Host::stopped(&["a"], "");
    let install = "serve install --unit souverain.service";
    host.cli(install);
    host.cli(&format!("{install} --jobs 2 --p2p /ip4/127.0.0.1/tcp/0"));
    assert!(
        host.shell("cat souverain.service")
            .contains("--p2p=/ip4/127.0.0.1/tcp/0")
    );
    // PostgreSQL would lose its shared memory if it runs as the same user.
    assert!(!host.shell("cat souverain.service").contains("RemoveIPC"));
    // The tests can run as root, which costs points.
    host.shell("sed -i 's/^User=.*/User=1000/' souverain.service; systemd-analyze security --offline=true --threshold=19 ./souverain.service");
    host.run(install).failed(1, "was edited");
}

/// Prometheus waits five seconds before its first scrape.
#[test]
fn prometheus_accepts_the_metrics_and_answers_each_query_of_the_dashboard() {
    let (host, witness) = (
        Host::new(
            &["a", "b"],
            "alerts.x = { type = 'command', run = ['true'] }",
        ),
        Litewitness::start("witness.example/lite"),
    );
    let vkey = host.cli("--home tenants/a log vkey");
    witness.add_log(&vkey);
    witness.write_policy(&host.sandbox.path("policy"), &vkey);
    host.in_home("a", "log policy policy");
    host.cli("tenant set a --max-bytes 1G");
    host.in_home("a", "copy add disk ./disk --exports all");
    host.call("PUT tenants/b/plans/p {'sources':['~/b'],'agent':true}")
        .ok();
    for (source, state) in [("a", "done"), ("a/missing", "failed")] {
        host.call(&format!(
            "PUT tenants/a/plans/p {{'sources':['~/{source}'],'schedule':'@yearly'}}"
        ))
        .ok();
        host.job("'run','plan':'p'", state);
    }
    host.in_home("a", "log cosign");
    let rows = "CREATE TABLE tenants (id INTEGER PRIMARY KEY); INSERT INTO tenants VALUES (1)";
    host.sandbox.sqlite("shop.db", rows);
    host.cli("tenant add c --id 1 --to home/recipients.txt");
    host.cli("plan add nightly sqlite:shop.db --each-tenant tenants.id");
    host.cli("run nightly");
    let address = wait_until("an address", || {
        host.call("GET tenants/b").ok()["addresses"][0]
            .as_str()
            .map(str::to_owned)
    });
    let _peer = RunningAgent::start(&host.sandbox, &["--peer", &address]);

    let token = host.cli("token create --scope metrics");
    host.write("rules.yml", &host.cli("serve print rules"));
    let target = host.url("").replace("http://", "");
    host.write("prometheus.yml", &format!("rule_files: [rules.yml]\nscrape_configs: [{{ job_name: souverain, scrape_interval: 2s, bearer_token: {token}, static_configs: [targets: ['{target}']] }}]"));
    let log = fs::File::create(host.path("prometheus.log")).expect("creates");
    let arguments = [
        "--config.file=prometheus.yml",
        "--storage.tsdb.path=tsdb",
        "--web.listen-address=127.0.0.1:0",
    ];
    let _prometheus = Background(
        child::command("prometheus")
            .args(arguments)
            .current_dir(host.path(""))
            .stdout(Stdio::null())
            .stderr(log)
            .spawn()
            .expect("is installed"),
    );
    let url = wait_until("Prometheus", || {
        let log = fs::read_to_string(host.path("prometheus.log"))
            .ok()
            .filter(|log| log.contains("ready to receive"))?;
        Some(format!(
            "http://{}",
            log.split_once("Listening on")?
                .1
                .split_once("address=")?
                .1
                .split_once('\n')?
                .0
        ))
    });
    let dashboard: Value = serde_json::from_str(&host.cli("serve print dashboard")).expect("JSON");
    for panel in dashboard["panels"].as_array().expect("a list") {
        let query = text(&panel["targets"][0]["expr"]).replace("$tenant", ".*");
        wait_until(&query, || {
            succeed(child::command("promtool").args(["query", "instant", &url, &query]))
                .contains("=>")
                .then_some(())
        });
    }
    let metrics = host.call_as(&token, "GET /metrics").body;
    assert!(!metrics.contains(&host.path("")));
    let rules = host.cli("serve print rules");
    let names = rules
        .split(|c: char| !c.is_alphanumeric() && c != '_')
        .filter(|word| word.starts_with("souverain_"));
    names.for_each(|name| assert!(metrics.contains(&format!("\n{name}{{")), "{name}"));
    host.write("metrics", &metrics);
    host.shell("promtool check config prometheus.yml; promtool check metrics < metrics");
}

#[test]
fn own_plans_keep_running_beside_tenants() {
    let host = Host::new(&["a"], "");
    host.cli("plan add weekly a --schedule @weekly");
    assert!(
        host.until(
            "tenants/default/plans/weekly",
            "/interval_seconds",
            7 * 86_400
        )["max_age_seconds"]
            .is_null()
    );
    host.call("DELETE tenants/default")
        .refused(409, "home of the server");
    host.call("GET plans?tennant=a").refused(400, "parameter");
    assert_eq!(
        host.call("POST tenants/a/suspend").ok()["settings"]["roots"][0],
        host.path("a")
    );
    assert!(
        host.run("serve check")
            .succeeded()
            .stderr
            .contains("a: the tenant can read data of default")
    );
}
