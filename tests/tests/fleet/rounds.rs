//! Rounds that several servers share.

use std::{
    fs,
    process::{Child, Stdio},
};

use rustix::process::{Pid, Signal, kill_process};
use souverain_tests::{federation::wait_until, fleet::Fleet, program::CommandOutput, skip};

/// A few more than a shared round needs.
const TENANTS: usize = 36;
const COMMON: &str =
    "CREATE TABLE colours (id integer PRIMARY KEY); INSERT INTO colours VALUES (1);";
const CLAIMS: &str = "SELECT worker FROM souverain_rounds.batches";
/// Makes each upload wait while its session is in the table `held`.
const HOLD_UPLOADS: &str = "CREATE TABLE souverain.held (session bigint); GRANT SELECT ON souverain.held TO souverain;
    CREATE FUNCTION souverain.hold() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
        WHILE NEW.uploader IN (TABLE souverain.held) LOOP PERFORM pg_sleep(0.1); END LOOP;
        RETURN NEW;
    END $$;
    CREATE TRIGGER hold BEFORE INSERT ON souverain.objects FOR EACH ROW EXECUTE FUNCTION souverain.hold()";

/// Starts two servers with the plan `p`. Each note and each file of the tenant with the id `c7` has the text `<c7>`.
fn fleet(application: &str, options: &str) -> Fleet {
    let mut fleet = Fleet::stopped(2);
    let url = fleet.postgres.create_database("app");
    fleet
        .postgres
        .psql(&url, &format!("{COMMON} {application}"));
    fleet.ok("init");
    let created = fleet.run_in("node", "init").succeeded().stdout;
    let key = created
        .split_whitespace()
        .find(|word| word.starts_with("age1"))
        .expect("a recipient");
    for number in 1..=TENANTS {
        fleet.ok(&format!("tenant add t{number} --id c{number} --to {key}"));
        fs::create_dir_all(fleet.sandbox.path(&format!("uploads/c{number}"))).expect("creates");
        fleet
            .sandbox
            .write(&format!("uploads/c{number}/logo"), format!("<c{number}>"));
    }
    fleet.ok(&format!(
        "plan add p {url} --shared colours --files uploads/{{id}}/** {options}"
    ));
    fleet.start_all();
    fleet
}

fn by_column() -> Fleet {
    let application = format!(
        "CREATE TABLE tenants (id text PRIMARY KEY);
        CREATE TABLE notes (id serial PRIMARY KEY, tenant_id text REFERENCES tenants, colour_id integer REFERENCES colours, body text, path text);
        INSERT INTO tenants SELECT 'c' || n FROM generate_series(1, {TENANTS}) n;
        INSERT INTO notes (tenant_id, colour_id, body) SELECT id, 1, '<' || id || '>' FROM tenants"
    );
    fleet(
        &application,
        "--each-tenant tenants.id --files uploads/{notes.path}",
    )
}

fn wait_for(fleet: &Fleet, condition: &str) {
    wait_until(condition, || {
        (fleet.sql(&format!("SELECT {condition}")) == "t").then_some(())
    });
}

/// Starts a round, and holds up its leader until both servers have joined.
fn lead(fleet: &Fleet) -> Child {
    lead_after(fleet, || {
        wait_for(fleet, "count(*) = 2 FROM souverain_rounds.workers")
    })
}

/// Starts a round, and holds up its leader from its offer until `wait` returns.
fn lead_after(fleet: &Fleet, wait: impl FnOnce()) -> Child {
    let leader = fleet
        .command("run p")
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("starts");
    wait_for(fleet, "count(*) = 1 FROM souverain_rounds.offers");
    kill_process(Pid::from_child(&leader), Signal::STOP).expect("signals");
    wait();
    kill_process(Pid::from_child(&leader), Signal::CONT).expect("signals");
    leader
}

fn kill_leader_of_round(fleet: &Fleet, number: usize) {
    let mut leader = lead(fleet);
    wait_for(
        fleet,
        &format!("count(*) >= 12 FROM souverain_roster.plans WHERE deliveries = {number}"),
    );
    leader.kill().expect("kills");
    leader.wait().expect("ends");
    fleet.sql("DELETE FROM souverain.sessions WHERE NOT is_server");
}

/// Starts a round, and pauses the first server when its worker is about to upload a delivery. Returns when its session has expired.
fn pause_worker_in_batch(fleet: &Fleet) -> Child {
    let session = fleet.session(0).expect("it runs");
    fleet.sql(&format!("INSERT INTO souverain.held VALUES ({session})"));
    let leader = lead(fleet);
    wait_for(
        fleet,
        "count(*) > 0 FROM pg_stat_activity WHERE wait_event = 'PgSleep'",
    );
    fleet.servers[0].pause();
    assert_ne!(fleet.sql(&format!("{CLAIMS} WHERE worker = {session}")), "");
    fleet.sql("DELETE FROM souverain.held");
    wait_for(
        fleet,
        &format!("count(*) = 0 FROM souverain.sessions WHERE id = {session}"),
    );
    leader
}

fn wait_for_new_session(fleet: &mut Fleet) {
    wait_until("the server does not come back", || fleet.session(0));
    fleet.servers[0].wait_until_ready();
}

fn finish(leader: Child) -> CommandOutput {
    CommandOutput::of(leader.wait_with_output().expect("ends")).succeeded()
}

fn assert_deliveries(fleet: &Fleet, each: usize) {
    let counts = "SELECT deliveries, cause, count(*) FROM souverain_roster.plans GROUP BY 1, 2";
    assert_eq!(fleet.sql(counts), format!("{each}||{TENANTS}"));
    assert_eq!(fleet.sql("SELECT id FROM souverain_rounds.offers"), "");
}

/// Counts the deliveries in each log, and lets an auditor compare the logs with the seals of all rounds.
fn assert_one_history(fleet: &Fleet, each: usize) {
    for number in 1..=TENANTS {
        let show = format!("--home /:state/tenants/t{number} log show --json");
        let mut entries = fleet.run(&show).succeeded().objects();
        entries.retain(|entry| entry["action"] == "deliver");
        assert_eq!(entries.len(), each, "{entries:#?}");
    }
    fleet.ok("log bundle all.car --all-tenants");
    let key = fleet.ok("log vkey --all-tenants");
    fleet
        .run_in("node", &format!("log deliveries all.car --vkey {key}"))
        .succeeded();
}

fn assert_only_own_data(fleet: &Fleet) {
    for number in 1..=TENANTS {
        let folder = format!("restored-{number}");
        fleet.ok(&format!(
            "--home /:state/tenants/t{number} import latest -i node/identity.txt --into {folder}"
        ));
        let mut grep = std::process::Command::new("grep");
        let marks = CommandOutput::run(
            grep.args(["-rhoE", "<c[0-9]+>"])
                .arg(fleet.sandbox.path(&folder)),
        )
        .stdout;
        assert_eq!(marks, format!("<c{number}>\n").repeat(2));
    }
}

#[test]
#[ignore = "long: starts PostgreSQL and SeaweedFS, and makes four rounds"]
fn each_tenant_gets_its_own_rows_once_whoever_dies() {
    let mut fleet = by_column();
    finish(lead(&fleet)).assert_stderr_has("other servers have served");
    assert_deliveries(&fleet, 1);
    assert_only_own_data(&fleet);

    kill_leader_of_round(&fleet, 2);
    fleet.ok("run p");
    assert_deliveries(&fleet, 2);

    let leader = lead(&fleet);
    let worker = fleet.server_of(CLAIMS);
    let session = fleet.session(worker).expect("it runs");
    wait_for(
        &fleet,
        "count(*) >= 12 FROM souverain_roster.plans WHERE deliveries = 3",
    );
    fleet.servers[worker].kill();
    fleet.expire(session);
    finish(leader);
    assert_deliveries(&fleet, 3);

    // Only the deliveries from before the kill lack files.
    fleet.start(worker);
    let app = fleet.postgres.url("app");
    fleet
        .postgres
        .psql(&app, "UPDATE notes SET path = tenant_id || '/gone'");
    kill_leader_of_round(&fleet, 4);
    fleet.postgres.psql(&app, "UPDATE notes SET path = NULL");
    fleet.run("run p").exited(
        1,
        "an interrupted attempt has delivered with the warning missing-file",
    );
    assert_eq!(
        fleet.sql("SELECT count(*) >= 12 FROM souverain_roster.plans WHERE cause = 'incomplete'"),
        "t"
    );
}

#[test]
#[ignore = "long: starts PostgreSQL and SeaweedFS"]
fn small_snapshot_commits_with_its_export_entry() {
    let fleet = Fleet::stopped(1);
    let application = "CREATE TABLE tenants (id INTEGER PRIMARY KEY, name TEXT); INSERT INTO tenants VALUES (1, 'acme')";
    fleet.sandbox.sqlite("app.sqlite", application);
    fleet.ok("init");
    fleet.run_in("node", "init").succeeded();
    fleet.ok("plan add p sqlite:app.sqlite --each-tenant tenants.id");
    fleet.ok("tenant add acme --id 1 --to node/recipients.txt");
    let version = |files: &str| -> u64 {
        let query = format!(
            "SELECT max(files.version) FROM souverain.files JOIN souverain.homes ON id = home WHERE path = 'tenants/acme' AND name LIKE '{files}'"
        );
        fleet.sql(&query).parse().expect("a number")
    };
    fleet.ok("run p");
    let before = version("%");
    fleet
        .sandbox
        .sqlite("app.sqlite", "UPDATE tenants SET name = 'Acme'");
    fleet.ok("run p");
    assert_eq!(version("objects/%"), before + 1);
    // The entry of the export has these details.
    assert_eq!(version("clear-details.jsonl"), before + 1);
    // The index has the result of the verification.
    assert_eq!(version("catalog"), before + 1);
    // The entry of the delivery follows.
    assert_eq!(version("%"), before + 2);
    // A command has an empty cache.
    fleet.ok("--home /:state/tenants/acme import latest -i node/identity.txt --into restored");
}

#[test]
#[ignore = "long: starts PostgreSQL and SeaweedFS"]
fn workers_serve_tenants_with_schemas() {
    let schema = |number| {
        format!(
            "CREATE SCHEMA c{number}; CREATE TABLE c{number}.notes (id integer PRIMARY KEY, body text); INSERT INTO c{number}.notes VALUES (1, '<c{number}>');"
        )
    };
    let fleet = fleet(
        &String::from_iter((1..=TENANTS).map(schema)),
        "--each-tenant schema",
    );
    finish(lead(&fleet)).assert_stderr_has("other servers have served");
    assert_deliveries(&fleet, 1);
    assert_only_own_data(&fleet);
}

#[test]
#[ignore = "long: starts PostgreSQL and SeaweedFS"]
fn frequent_round_of_a_killed_leader_repeats_no_delivery() {
    let mut fleet = by_column();
    fleet.ok("plan set p every=1h");
    let leader = fleet.server_of("SELECT leader FROM souverain_rounds.offers");
    let session = fleet.session(leader).expect("it runs");
    wait_for(
        &fleet,
        "count(*) >= 12 FROM souverain_roster.plans WHERE deliveries = 1",
    );
    fleet.servers[leader].kill();
    fleet.expire(session);
    wait_for(
        &fleet,
        &format!("count(attempt_ms) = {TENANTS} FROM souverain_roster.plans"),
    );
    fleet.postgres.psql(
        &fleet.postgres.url("app"),
        "UPDATE notes SET colour_id = NULL WHERE tenant_id = 'c7'",
    );
    fleet.ok("run p");
    assert_eq!(
        fleet.sql("SELECT tenant FROM souverain_roster.plans WHERE deliveries <> 1"),
        "t7"
    );
}

#[test]
#[ignore = "long: waits for two leases"]
fn worker_that_resumes_after_its_lease_repeats_no_delivery() {
    let mut fleet = by_column();
    fleet.sql(HOLD_UPLOADS);

    // The worker resumes during the takeover.
    let leader = pause_worker_in_batch(&fleet);
    fleet.servers[0].resume();
    finish(leader);
    wait_for_new_session(&mut fleet);
    assert_deliveries(&fleet, 1);

    // The worker resumes after the seal.
    finish(pause_worker_in_batch(&fleet));
    fleet.servers[0].resume();
    wait_for_new_session(&mut fleet);
    assert_deliveries(&fleet, 2);
    assert!(fleet.has_shared_a_round());
    assert_one_history(&fleet, 2);
    assert_only_own_data(&fleet);
    fleet.ok("status");
}

#[test]
#[ignore = "long: starts PostgreSQL and SeaweedFS"]
fn worker_without_the_volume_of_the_uploads_declines() {
    let is_root = rustix::process::geteuid().is_root();
    let mut isolated = skip::unshare(if is_root { "-m" } else { "-rm" });
    let mut fleet = by_column();
    for server in &mut fleet.servers {
        server.stop();
    }
    let serve = fleet.command(&format!("serve --listen {}", fleet.servers[0].port));
    isolated
        .args([
            "sh",
            "-ec",
            r#"mkdir empty; mount --bind empty uploads; exec "$0" "$@""#,
        ])
        .arg(serve.get_program())
        .args(serve.get_args())
        .current_dir(fleet.sandbox.path(""))
        .env_clear()
        .envs(
            serve
                .get_envs()
                .filter_map(|(name, value)| Some((name, value?))),
        );
    fleet.servers[0].spawn(&mut isolated);
    fleet.servers[0].wait_until_ready();

    let cause = "is not the same directory as on the leading server";
    finish(lead_after(&fleet, || {
        wait_until("the worker does not decline", || {
            fleet.servers[0].log().contains(cause).then_some(())
        });
    }));
    assert!(!fleet.has_shared_a_round());
    assert_deliveries(&fleet, 1);
    assert_only_own_data(&fleet);
}
