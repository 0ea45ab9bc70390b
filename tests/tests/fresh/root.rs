//! Short promises in the root, as the server, a tenant and an auditor judge them.

use std::{fs, process::Command};

use delivery::{
    roster::{Current, Roster},
    rounds::{self, RoundLog, reading},
};
use serde_json::Value;
use souverain_tests::{
    federation::wait_until,
    packs,
    program::{CommandOutput, Sandbox, feed, of_type},
    running::RunningAgent,
};

const DATABASE: &str = "
CREATE TABLE tenants (id INTEGER PRIMARY KEY);
CREATE TABLE notes (id INTEGER PRIMARY KEY, tenant_id INT NOT NULL REFERENCES tenants);
INSERT INTO tenants VALUES (1), (2);
INSERT INTO notes VALUES (1, 1), (2, 2);";
const CHANGE: &str = "INSERT INTO notes (tenant_id) VALUES (1)";
const PLAN: &str =
    "plan add live sqlite:app.db --each-tenant tenants.id --every 1min --max-age 20min";
const SESSION: [u8; 16] = 0x019b_7c5e_9d08_7cc3_98c4_dc0c_0c07_398f_u128.to_be_bytes();

#[test]
fn tenant_that_is_left_behind_is_overdue_and_has_a_lapse() {
    let server = with_two_tenants();
    at(&server, 15, "run live --only acme").succeeded();
    at(&server, 16, "status").succeeded();
    at(&server, 30, "run live --only acme").succeeded();
    at(&server, 30, "status").exited(1, "birch: is current only as of");
    at(&server, 40, "run live").succeeded();
    at(&server, 40, "status").succeeded();
    assert_eq!(lapses(&server), [("birch".into(), 1), ("acme".into(), 0)]);

    at(&server, 90, "status").exited(1, "souverain run live");
    // The end of a promise excuses nothing.
    at(&server, 90, "plan remove live --yes").succeeded();
    at(&server, 200, "status").succeeded();
    assert_eq!(lapses(&server), [("birch".into(), 2), ("acme".into(), 1)]);
}

#[test]
fn idle_round_ends_a_failure_and_no_other_snapshot_counts_as_current() {
    let server = with_two_tenants();
    fs::rename(server.path("app.db"), server.path("away.db")).expect("moves");
    assert_eq!(at(&server, 0, "run live").code, Some(1));
    fs::rename(server.path("away.db"), server.path("app.db")).expect("moves");
    at(&server, 0, "run live").succeeded();
    at(&server, 0, "status").succeeded();

    let roster = Roster::open(&server.home()).expect("opens");
    let before = roster.tenants().expect("reads");
    let mut claims = all_current(&roster);
    claims[0].root = claims[1].root;
    claims[1].as_of_ms -= 3_600_000;
    roster
        .record_current("live", 1200, &claims)
        .expect("records");
    assert_eq!(roster.tenants().expect("reads"), before);
}

#[test]
fn idle_rounds_are_small_and_an_audit_verifies_each_once() {
    let server = with_two_tenants();
    for _ in 0..4 {
        server.sqlite("app.db", CHANGE);
        at(&server, 0, "run live").succeeded();
    }
    let roster = Roster::open(&server.home()).expect("opens");
    let log = RoundLog::open(&server.home())
        .expect("opens")
        .expect("exists");
    let idle_round = || {
        roster
            .record_current("live", 1200, &all_current(&roster))
            .expect("records");
        rounds::seal(&log, &roster, SESSION).expect("seals");
    };
    (0..62).for_each(|_| idle_round());
    let newest = reading::newest_round(&log.reader().expect("opens"))
        .expect("reads")
        .expect("a round");
    assert!(log.changes(&newest).expect("reads").expect("exist").len() < 160);
    assert_eq!(
        fs::read_dir(log.path().join("changes"))
            .expect("lists")
            .count(),
        1
    );
    assert_eq!(
        audit(&server)[0]["unconfirmed"],
        2,
        "the first and the last of five deliveries"
    );

    idle_round();
    let resumed = audit(&server);
    fs::remove_file(server.home().join("audit.cache")).expect("exists");
    // The spare copy returns the rest.
    let pack = log.changes_file(1);
    fs::write(&pack, &fs::read(&pack).expect("reads")[..6000]).expect("cuts");
    assert_eq!(audit(&server), resumed);

    fs::remove_file(pack).expect("removes");
    fs::remove_dir_all(server.path("tenants/.rounds")).expect("removes");
    assert_eq!(audit(&server), resumed);
    at(&server, 0, "log verify --all-tenants").exited(1, "are lost");
}

#[test]
fn node_counts_a_time_only_with_its_delivery_and_by_its_own_clock() {
    let (server, _serving, node) = with_node();
    promise(&server, 1200);
    at(&node, 0, "sync").succeeded();
    assert!(node.ok(&["status"]).contains("current as of"));
    // Between the syncs of a timer, the daily promise decides.
    assert!(!at(&node, 25, "status").stdout.contains("OVERDUE"));
    at(&node, 25, "status").succeeded();
    at(&node, 27 * 60, "status").exited(1, "was due at");
    at(&node, 25, "sync").succeeded();
    at(&node, 25, "status").exited(1, "rounds have no later state");
    promise(&server, 1200);
    at(&node, 25, "sync").succeeded();
    at(&node, 25, "status").succeeded();

    at(&node, 50, "sync").succeeded();
    let held = delivery::subscription::list(&node.home())
        .expect("reads")
        .remove(0)
        .arrivals;
    server.sqlite("app.db", CHANGE);
    at(&server, 0, "run live").succeeded();
    promise(&server, 1260);
    at(&node, 50, "sync").exited(0, "1260 seconds old, instead of 1200");
    at(&node, 50, "status").succeeded();
    // This is the state after a download that has failed.
    let mut subscription = delivery::subscription::list(&node.home())
        .expect("reads")
        .remove(0);
    subscription.arrivals = held;
    subscription.save(&node.home()).expect("saves");
    at(&node, 50, "status").exited(1, "older than the 1260 seconds");
}

#[test]
fn node_takes_the_age_of_a_round_from_the_clock_of_the_server() {
    let (server, _serving, node) = with_node();
    promise(&server, 1200);
    at(&node, 40, "sync").succeeded();
    at(&node, 40, "status").succeeded();
    at(&node, 65, "sync").succeeded();
    at(&node, 65, "status").exited(1, "rounds have no later state");
}

#[test]
fn node_with_only_a_mirror_judges_what_that_shows() {
    let server = without_tenants();
    for line in [
        "tenant add acme --id 1 --to home/recipients.txt --tenants tenants",
        "copy add vault ./vault",
        &format!("{PLAN} --copy-to vault --tenants tenants"),
        "run live",
    ] {
        at(&server, 0, line).succeeded();
    }
    let node = Sandbox::empty();
    node.write("key", server.read("home/identity.txt"));
    let vault = server.path("vault");
    at(
        &node,
        0,
        &format!("subscribe -i key --from {}", vault.display()),
    )
    .succeeded();
    at(&node, 25, "sync").succeeded();
    let status = at(&node, 25, "status").exited(0, "no mirror shows whether");
    assert!(status.stdout.contains("current as of"));

    // This round says that the first plan is behind.
    at(
        &server,
        30,
        "plan add other sqlite:app.db --each-tenant tenants.id --copy-to vault --tenants tenants",
    )
    .succeeded();
    at(&server, 30, "run other").succeeded();
    at(&node, 31, "sync").succeeded();
    at(&node, 31, "status").exited(1, "older than the 1200 seconds");
    at(&node, 55, "sync").succeeded();
    at(&node, 55, "status").exited(0, "no mirror shows whether");

    fs::remove_dir_all(vault).expect("removes");
    assert_eq!(at(&node, 56, "sync").code, Some(1));
    at(&node, 56, "status").exited(1, "older than the 1200 seconds");
}

#[test]
fn node_with_an_agent_is_strict_and_one_with_a_timer_judges_its_last_attempt() {
    let (server, serving, node) = with_node();
    promise(&server, 1200);
    let agent = RunningAgent::start(&node, &["--listen", "/ip4/127.0.0.1/tcp/0"]);
    wait_until("the agent has synced", || {
        at(&node, 0, "status --json")
            .stdout
            .contains(r#""applies":true"#)
            .then_some(())
    });
    agent.stop();
    at(&node, 0, "sync").succeeded();
    at(&node, 25, "status").exited(1, "has not synced in time");

    let next_day = 24 * 60 + 10;
    at(&node, next_day, "sync").succeeded();
    promise(&server, 1200);
    at(&node, next_day, "sync").succeeded();
    serving.stop();
    at(&node, next_day + 5, "sync").exited(1, "cannot reach");
    at(&node, next_day + 25, "status").succeeded();
    at(&node, next_day + 25, "sync").exited(1, "cannot reach");
    at(&node, next_day + 26, "status").exited(1, "older than the 1200 seconds");
}

#[test]
fn short_promise_outlives_the_roster_until_the_plan_ends_it() {
    let server = with_two_tenants();
    let lose_roster =
        || fs::remove_file(server.home().join("delivery/roster.sqlite")).expect("removes");
    lose_roster();
    at(&server, 15, "run live --only acme").succeeded();
    at(&server, 16, "status").succeeded();
    lose_roster();
    at(&server, 30, "status").exited(1, "birch: is current only as of");
    at(&server, 30, "plan set live --unset every --unset max-age").succeeded();
    lose_roster();
    at(&server, 90, "status").succeeded();
}

#[test]
fn forced_restore_keeps_the_short_promise_but_not_the_time_of_a_lost_delivery() {
    let server = with_two_tenants();
    let home = server.path("tenants/acme");
    let backup = server.path("backup");
    assert!(
        Command::new("cp")
            .arg("-a")
            .args([&home, &backup])
            .status()
            .expect("runs")
            .success()
    );
    server.sqlite("app.db", CHANGE);
    at(&server, 15, "run live").succeeded();
    fs::remove_dir_all(&home).expect("removes");
    fs::rename(backup, home).expect("moves");
    assert_eq!(at(&server, 16, "run live").code, Some(1));
    at(
        &server,
        16,
        "tenant confirm-restore acme --force --yes --tenants tenants",
    )
    .succeeded();
    let status = at(&server, 25, "status");
    assert_eq!(status.code, Some(1));
    assert!(status.stdout.contains("acme: is current only as of"));
    at(&server, 25, "run live").succeeded();
    at(&server, 26, "status").succeeded();
}

#[test]
fn idle_tenant_whose_delivery_was_forgotten_gets_a_new_one() {
    let server = with_two_tenants();
    let listed = server.objects(&["--home", "tenants/acme", "list", "--json"]);
    let cid = listed[0]["cid"].as_str().expect("has a CID");
    let forget = format!("--home tenants/acme forget {cid} --all --yes");
    at(&server, 0, &forget).succeeded();
    at(&server, 0, "status").exited(1, "plan live was forgotten");
    at(&server, 0, "run live").succeeded();
    at(&server, 0, "status").succeeded();
    let listed = server.objects(&["--home", "tenants/acme", "list", "--json"]);
    assert_eq!(listed.len(), 1);
}

#[test]
fn node_is_warned_of_a_forgotten_delivery_beside_that_of_another_plan() {
    let (server, _serving, node) = with_node();
    let listed = server.objects(&["--home", "tenants/acme", "list", "--json"]);
    let cid = listed[0]["cid"].as_str().expect("has a CID");
    for line in [
        "plan add other sqlite:app.db --each-tenant tenants.id",
        "run other",
        &format!("--home tenants/acme car export {cid} saved.car"),
        &format!("--home tenants/acme forget {cid} --all --yes"),
    ] {
        at(&server, 0, line).succeeded();
    }
    for _ in 0..2 {
        at(&node, 0, "sync").exited(0, "the newest delivery of the plan live");
    }
    let status = at(&node, 0, "status").exited(0, "lacks the newest delivery of the plan live");
    assert!(status.stdout.contains("LACKS the newest of live"));
    assert_eq!(skipped_plans(&node), serde_json::json!(["live"]));
    assert_eq!(node.snapshot_cids().len(), 1);
    at(&server, 0, "--home tenants/acme car import saved.car").succeeded();
    at(&node, 0, "sync").succeeded();
    assert!(node.snapshot_cids().iter().any(|one| one == cid));
    at(&node, 0, "status").succeeded();
    assert_eq!(skipped_plans(&node), Value::Null);
}

#[test]
fn node_asks_again_for_a_damaged_newest_delivery_and_fails_once_it_is_due() {
    let (server, _serving, node) = with_node();
    let blocks = packs::blocks(&server.path("tenants/acme"));
    let listed = server.objects(&["--home", "tenants/acme", "list", "--json"]);
    let cid = listed[0]["cid"].as_str().expect("has a CID");
    for line in [
        "plan add other sqlite:app.db --each-tenant tenants.id",
        "run other",
        &format!("--home tenants/acme car export {cid} saved.car"),
    ] {
        at(&server, 0, line).succeeded();
    }
    let root = blocks.iter().find(|block| block.cid.to_string() == cid);
    root.expect("is stored").flip_bit();
    for _ in 0..2 {
        at(&node, 0, "sync").exited(0, &format!("the delivery {cid} is skipped"));
    }
    assert_eq!(skipped_plans(&node), serde_json::json!(["live"]));
    at(&node, 2 * 24 * 60, "status").exited(1, "a delivery of the plan live for acme was due");
    at(&server, 0, "status").exited(1, "acme: the newest delivery is damaged");

    at(&server, 0, "--home tenants/acme car import saved.car").succeeded();
    at(
        &server,
        0,
        &format!("--home tenants/acme verify {cid} --keyless"),
    )
    .succeeded();
    at(&server, 0, "status").succeeded();
    at(&node, 0, "sync").succeeded();
    assert!(node.snapshot_cids().iter().any(|one| one == cid));
    assert_eq!(skipped_plans(&node), Value::Null);
}

#[test]
fn damage_that_a_hosted_home_finds_fails_the_server_until_an_idle_tenant_has_a_new_delivery() {
    let server = with_two_tenants();
    let listed = server.objects(&["--home", "tenants/acme", "list", "--json"]);
    let cid = listed[0]["cid"].as_str().expect("has a CID");
    let blocks = packs::blocks(&server.path("tenants/acme"));
    let largest = blocks.iter().max_by_key(|block| block.len);
    largest.expect("is stored").flip_bit();
    at(
        &server,
        0,
        &format!("--home tenants/acme verify {cid} --keyless"),
    )
    .exited(3, "damaged");
    at(&server, 0, "status").exited(1, "acme: the newest delivery is damaged");
    // Another plan is the first to meet the damage.
    at(
        &server,
        0,
        "plan add other sqlite:app.db --each-tenant tenants.id",
    )
    .succeeded();
    at(&server, 0, "run other").succeeded();
    at(&server, 0, "status").exited(1, "acme: the newest delivery is damaged");
    at(&server, 1, "run live").succeeded();
    assert_eq!(
        server
            .objects(&["--home", "tenants/acme", "list", "--json"])
            .len(),
        3
    );
    at(&server, 1, "status").succeeded();
}

#[test]
fn truncated_pack_fails_the_server_whoever_meets_it_and_loses_no_delivery() {
    let (server, _serving, node) = with_node();
    at(&server, 0, "run live").succeeded();
    let pack = packs::blocks(&server.path("tenants/acme")).remove(0).pack;
    let whole = fs::read(&pack).expect("reads");
    for (who, line) in [
        (&node, "sync"),
        (&server, "--home tenants/acme verify latest --keyless"),
        (&server, "verify --all"),
    ] {
        fs::write(&pack, &whole[..whole.len() / 2]).expect("writes");
        assert_ne!(at(who, 0, line).code, Some(0), "{line}");
        at(&server, 0, "status").exited(1, "acme: the newest delivery is damaged");
        fs::write(&pack, &whole).expect("writes");
        at(&server, 0, "verify --all").succeeded();
        at(&server, 0, "status").succeeded();
    }
    at(&node, 0, "sync").succeeded();
    assert_eq!(node.snapshot_cids().len(), 2);
}

#[test]
fn tenant_whose_store_is_lost_gets_deliveries_again_by_the_hint() {
    for lost in ["packs/00000000.car", "index/db"] {
        let (server, _serving, node) = with_node();
        // After a sync, the server has the index in memory for a while.
        let synced = usize::from(lost.starts_with("packs"));
        if synced > 0 {
            at(&node, 0, "sync").succeeded();
        }
        let home = server.path("tenants/acme");
        fs::write(home.join(lost), "").expect("writes");
        let hint = "move `packs`, `index` and `head` out of the tenant's home";
        at(&server, 0, "verify --all").exited(1, hint);
        for part in ["packs", "index", "head"] {
            fs::rename(home.join(part), server.path(part)).expect("moves");
        }
        at(&server, 0, "status").exited(1, "acme: the newest delivery is damaged");
        at(&server, 0, "run live").succeeded();
        at(&server, 0, "status").succeeded();
        at(&node, 0, "sync").succeeded();
        assert_eq!(node.snapshot_cids().len(), synced + 1, "{lost}");
        at(&node, 0, "verify --all").succeeded();
    }
}

#[test]
fn missing_store_fails_the_server_whoever_meets_it() {
    for line in ["sync", "verify --all"] {
        let (server, _serving, node) = with_node();
        for part in ["packs", "index", "head"] {
            fs::rename(server.path("tenants/acme").join(part), server.path(part)).expect("moves");
        }
        match line {
            "sync" => at(&node, 0, line).exited(1, "the server failed"),
            _ => at(&server, 0, line)
                .exited(1, "`souverain run live --only acme` makes a new delivery"),
        };
        at(&server, 0, "status").exited(1, "acme: the newest delivery is damaged");
        at(&server, 0, "run live").succeeded();
        at(&server, 0, "status").succeeded();
        at(&node, 0, "sync").succeeded();
        assert_eq!(node.snapshot_cids().len(), 1, "{line}");
    }
}

#[test]
fn running_server_finds_a_missing_store_that_nobody_asks_for() {
    let (server, _serving, _node) = with_node();
    for part in ["packs", "index", "head"] {
        fs::rename(server.path("tenants/acme").join(part), server.path(part)).expect("moves");
    }
    wait_until("status fails", || {
        let status = at(&server, 0, "status");
        (status.code == Some(1)).then_some(status)
    })
    .exited(1, "acme: the newest delivery is damaged");
    at(&server, 0, "run live").succeeded();
    at(&server, 0, "status").succeeded();
}

fn skipped_plans(node: &Sandbox) -> Value {
    of_type(&node.objects(&["status", "--json"]), "subscription")[0]["skipped"].clone()
}

#[test]
fn status_names_an_old_program_as_a_cause_of_a_missing_receipt() {
    let (server, _serving, node) = with_node();
    server.run(&["status"]).exited(0, "needs an upgrade");

    node.ok(&["sync"]);
    assert!(!server.run(&["status"]).stderr.contains("needs an upgrade"));
}

/// Returns a running server with one delivery, and a node that has not fetched it.
fn with_node() -> (Sandbox, RunningAgent, Sandbox) {
    let server = without_tenants();
    let serve = "serve --tenants tenants --listen 127.0.0.1:0 --p2p /ip4/127.0.0.1/tcp/0";
    let serving = RunningAgent::run(&mut server.command(&Vec::from_iter(serve.split(' '))));
    let node = Sandbox::empty();
    let ticket = server.ok(&["tenant", "invite", "acme", "--id", "1"]);
    CommandOutput::of(feed(
        &mut node.command(&["subscribe", "-"]),
        ticket.as_bytes(),
    ))
    .succeeded();
    // The server would run a plan with `every` at times of its own.
    at(
        &server,
        0,
        "plan add live sqlite:app.db --each-tenant tenants.id",
    )
    .succeeded();
    at(&server, 0, "run live").succeeded();
    (server, serving, node)
}

/// Signs a round in which all tenants are current.
fn promise(server: &Sandbox, max_age_s: u64) {
    let roster = Roster::open(&server.home()).expect("opens");
    roster
        .record_current("live", max_age_s, &all_current(&roster))
        .expect("records");
    rounds::seal_if_any(&roster, SESSION).expect("seals");
}

fn without_tenants() -> Sandbox {
    let server = Sandbox::empty();
    server.ok(&["init"]);
    server.sqlite("app.db", DATABASE);
    fs::create_dir(server.path("tenants")).expect("creates");
    server
}

fn with_two_tenants() -> Sandbox {
    let server = without_tenants();
    for line in [
        "tenant add acme --id 1 --to home/recipients.txt",
        "tenant add birch --id 2 --to home/recipients.txt",
        PLAN,
    ] {
        at(&server, 0, &format!("{line} --tenants tenants")).succeeded();
    }
    at(&server, 0, "run live").succeeded();
    server
}

/// Runs the program some minutes from now.
fn at(home: &Sandbox, minutes: u32, line: &str) -> CommandOutput {
    let args = Vec::from_iter(line.split(' '));
    if minutes == 0 {
        home.run(&args)
    } else {
        home.run_at(&format!("+{minutes}m"), &args)
    }
}

fn all_current(roster: &Roster) -> Vec<Current> {
    let as_of_ms = tlog::now_ms();
    let tenants = roster.tenants().expect("reads").into_iter();
    tenants
        .map(|one| Current {
            root: one.plans[0]
                .cid
                .as_ref()
                .expect("a delivery")
                .parse()
                .expect("a CID"),
            tenant: one.name,
            as_of_ms,
        })
        .collect()
}

fn audit(server: &Sandbox) -> Vec<Value> {
    let objects = server.objects(&["log", "deliveries", "--all-tenants", "--json"]);
    let mut reports = of_type(&objects, "deliveries");
    // An audit in the home ends at the present second.
    for report in &mut reports {
        report["until"].take();
    }
    reports
}

/// Returns the tenants, worst first, with the numbers of their proven lapses.
fn lapses(server: &Sandbox) -> Vec<(Value, usize)> {
    let count = |report: &Value| {
        let all = report["short_promises"][0]["lapses"]
            .as_array()
            .expect("a list");
        (
            report["tenant"].clone(),
            all.iter().filter(|one| one["unproven"] == false).count(),
        )
    };
    audit(server).iter().map(count).collect()
}
