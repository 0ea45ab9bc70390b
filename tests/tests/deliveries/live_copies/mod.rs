//! Databases, folders and commands that follow the deliveries of a subscription.

mod folders;

use std::fs;

use souverain_tests::{
    federation::wait_until,
    program::{Sandbox, of_type},
    running::RunningAgent,
};

use super::service::{Service, notes, run};

const NOTES: &str = "copy/nightly/app/notes.csv";
const BOTH: &str = "--into sqlite:copy.db --into copy --format csv";

/// Returns a service with only small files, and a home in which `ticket` is for acme.
fn invited() -> (Service, Sandbox) {
    let service = Service::start();
    service
        .operator
        .write("uploads/1/scan.bin", "scan".repeat(20_000));
    let acme = Sandbox::empty();
    acme.write("ticket", service.ok("tenant invite acme --id 1").stdout);
    (service, acme)
}

/// Returns a home that has subscribed with some options, and has got the first delivery.
fn following(options: &str, prepare: impl FnOnce(&Service)) -> (Service, Sandbox) {
    let (service, acme) = invited();
    prepare(&service);
    run(&acme, &format!("subscribe ticket {options}")).succeeded();
    service.deliver();
    acme.ok(&["sync"]);
    (service, acme)
}

fn column(acme: &Sandbox, name: &str, table: &str) -> String {
    let lines = acme.sqlite(
        "copy.db",
        &format!("SELECT {name} FROM {table} ORDER BY id"),
    );
    lines.trim().replace('\n', " ")
}

#[test]
fn wrong_targets_are_refused_before_the_ticket_is_used() {
    let (_service, acme) = invited();
    for (options, code, text) in [
        (
            "--into postgres://me:hunter2@/db?host=/nonexistent",
            2,
            "cannot contain a password",
        ),
        ("--after TOKEN=hunter2", 2, "cannot contain a secret"),
        ("--into ticket", 1, "not a folder"),
        ("--into sqlite:ticket", 1, "cannot keep a live copy"),
        ("--into csv:notes.csv", 2, "neither a database nor a folder"),
        ("--into copy.db", 2, "sqlite:PATH"),
        ("--into copy.xlsx", 2, "the name of a file"),
        ("--into home/copy", 2, "in the home"),
        ("--into .", 2, "in the home"),
        ("--into sqlite:copy.db --format csv", 2, "with a folder"),
    ] {
        let refused = run(&acme, &format!("subscribe ticket {options}")).failed(code, text);
        assert!(
            !refused.stderr.contains("hunter2") && !acme.home().exists(),
            "{options}"
        );
    }
    run(&acme, "subscribe ticket --into copy").succeeded();
    run(&acme, "verify --live-copies").failed(1, "lacks a whole delivery");
    run(&acme, "subscribe --not-into other").failed(1, "no such live copy");
    run(&acme, "subscribe --not-into ./copy/").exited(0, "keeps its data");
    run(&acme, "verify --live-copies").failed(1, "no live copy");
}

#[test]
fn failing_target_stops_nothing_else_and_catches_up_without_the_server() {
    let (mut service, acme) = following(&format!("{BOTH} --keep-last 1"), |_| ());
    assert_eq!(column(&acme, "text", "notes"), "anvil axe");
    acme.ok(&["subscribe", "--after", "echo $SOUVERAIN_CID >> ran"]);
    fs::rename(acme.path("copy.db"), acme.path("away.db")).expect("moves");
    acme.write("copy.db", "no database".repeat(100));
    service.add_note("awl");
    service.deliver();
    run(&acme, "sync").exited(1, "cannot update the live copy sqlite:");
    assert_eq!(notes(&acme, "latest"), "anvil axe awl");
    assert!(acme.read(NOTES).contains("awl") && !acme.path("ran").exists());
    assert_eq!(acme.snapshot_cids().len(), 2);
    let status = run(&acme, "status --json");
    let states = of_type(&status.objects(), "live_copy_status");
    assert_eq!(
        Vec::from_iter(states.iter().map(|one| one["ok"] == true)),
        [false, true, false]
    );
    assert_eq!(status.code, Some(1));

    service.server = None;
    fs::rename(acme.path("away.db"), acme.path("copy.db")).expect("moves");
    run(&acme, "sync").exited(1, "cannot get the deliveries");
    assert_eq!(column(&acme, "text", "notes"), "anvil axe awl");
    assert_eq!(acme.snapshot_cids(), [acme.read("ran").trim()]);
    acme.ok(&["status"]);
    let log = of_type(&run(&acme, "log show --json").objects(), "entry");
    // Each copy has got two deliveries, and `notes` has read one.
    assert_eq!(
        log.iter().filter(|one| one["action"] == "import").count(),
        5
    );
}

#[test]
fn erasures_apply_while_a_delivery_waits_or_is_refused() {
    let (service, acme) = following(BOTH, |service| {
        service.migrate(
            "CREATE TABLE users (id INTEGER PRIMARY KEY, tenant_id REFERENCES tenants, email TEXT);
             INSERT INTO users SELECT value, 1, value || '@example.org' FROM json_each('[1, 2, 3, 4, 5, 6, 7]')",
        );
        service.ok("subject map sqlite:app.db");
    });
    let erase = |email: &str| {
        let copies = || {
            [
                column(&acme, "email", "users"),
                acme.read("copy/nightly/app/users.csv"),
            ]
        };
        assert!(copies().iter().all(|text| text.contains(email)));
        service.ok(&format!(
            "subject erase {email} --yes --tenant tenants.id=1"
        ));
        let synced = run(&acme, "sync");
        assert!(
            copies().iter().all(|text| !text.contains(email)),
            "{synced:?}"
        );
        synced
    };
    assert!(
        !erase("1@example.org")
            .succeeded()
            .stderr
            .contains("--ignore-erasures")
    );
    // A home from a backup lacks this erasure.
    let list = acme.path("home/subjects/erasures.txt");
    fs::rename(&list, acme.path("away")).expect("moves");
    run(&acme, "sync").exited(1, "more erasures than this home");
    fs::rename(acme.path("away"), &list).expect("moves");

    // With another column, nothing shows that this is the same table.
    service.migrate("ALTER TABLE notes RENAME TO memos; ALTER TABLE memos ADD colour TEXT");
    run(&service.operator, "run nightly");
    erase("2@example.org").exited(1, "may lack data");
    run(&acme, "status").exited(1, "may lack data");
    assert_eq!(column(&acme, "text", "notes"), "anvil axe");

    acme.sqlite("copy.db", "CREATE VIEW report AS SELECT text FROM notes");
    acme.write("copy/nightly/app/memos.csv", "mine");
    run(&acme, "sync --accept-smaller").exited(1, "report");
    erase("3@example.org").exited(1, "in the way");

    acme.sqlite("copy.db", "DROP VIEW report");
    fs::remove_file(acme.path("copy/nightly/app/memos.csv")).expect("deletes");
    acme.ok(&["sync"]);
    assert_eq!(column(&acme, "text", "memos"), "anvil axe");
    assert!(
        !column(&acme, "email", "users").contains("3@example.org") && !acme.path(NOTES).exists()
    );

    acme.sqlite(
        "copy.db",
        "CREATE TABLE mine (id REFERENCES users); INSERT INTO mine VALUES (4)",
    );
    service.ok("subject erase 4@example.org --yes --tenant tenants.id=1");
    run(&acme, "sync").exited(1, "lacks the newest erasures");
}

#[test]
fn verify_finds_and_repairs_edits() {
    let (_service, acme) = following(BOTH, |_| ());
    run(&acme, "verify --live-copies").succeeded();
    let original = acme.read(NOTES);
    acme.write(NOTES, original.replace("axe", "awl"));
    acme.sqlite("copy.db", "UPDATE notes SET text = 'awl' WHERE id = 2");
    let found = run(&acme, "verify --live-copies")
        .exited(3, "was edited")
        .stdout;
    assert!(
        found.contains("app/notes.csv") && found.contains("changed: 1"),
        "{found}"
    );
    run(&acme, "status").exited(1, "--repair");
    run(&acme, "verify --live-copies --repair").succeeded();
    assert_eq!(acme.read(NOTES), original);
    assert_eq!(column(&acme, "text", "notes"), "anvil axe");
    acme.ok(&["status"]);
}

#[test]
fn command_runs_again_after_a_failure_or_a_kill_but_not_after_a_success() {
    let (_service, acme) = following("--after true", |_| ());
    acme.ok(&["subscribe", "--after", ". ./script"]);
    acme.write("script", "kill -9 $PPID");
    assert_eq!(run(&acme, "sync").code, None);
    run(&acme, "status").exited(1, "is behind");
    acme.write("script", "exit 7");
    run(&acme, "sync").exited(1, "status: 7");
    run(&acme, "status").exited(1, "status: 7");
    acme.write(
        "script",
        "echo $SOUVERAIN_SUBSCRIPTION $SOUVERAIN_PLAN $SOUVERAIN_REASON >> ran",
    );
    for command in ["sync", "sync", "status"] {
        acme.ok(&[command]);
    }
    assert_eq!(acme.read("ran"), "acme nightly delivery\n");
    acme.ok(&["subscribe", "--after", ""]);
    assert!(!acme.ok(&["status"]).contains("command"));
}

#[test]
fn another_plan_takes_the_tables_over() {
    let (service, acme) = following("--into sqlite:copy.db", |_| ());
    service.ok("plan add hourly sqlite:app.db --each-tenant tenants.id");
    service.add_note("awl");
    service.ok("run hourly");
    run(&acme, "sync").exited(1, "--plan NAME");
    run(&acme, "subscribe --into sqlite:copy.db --plan typo").succeeded();
    run(&acme, "status").exited(1, "hourly, nightly");
    run(&acme, "subscribe --into sqlite:copy.db --plan hourly").succeeded();
    acme.ok(&["sync"]);
    assert_eq!(column(&acme, "text", "notes"), "anvil axe awl");
}

#[test]
fn clash_ends_with_the_second_plan_but_not_with_the_first() {
    let (service, acme) = following("--into sqlite:copy.db --after true", |_| ());
    let clash = || {
        service.ok("plan add hourly sqlite:app.db --each-tenant tenants.id");
        service.ok("run hourly");
        run(&acme, "sync").exited(1, "--plan NAME");
    };
    clash();
    service.ok("plan remove hourly --yes");
    for command in [
        "subscribe --into sqlite:new.db",
        "sync",
        "status",
        "verify --live-copies",
    ] {
        run(&acme, command).succeeded();
    }
    clash();
    service.ok("plan remove nightly --yes");
    run(&acme, "sync").exited(1, "--plan NAME");
}

#[test]
fn agent_takes_a_new_target_and_receives_while_the_command_hangs() {
    let (service, acme) = following("--keep-last 5", |_| ());
    let agent = RunningAgent::start(&acme, &[]);
    let command = "touch began; until [ -e go ] || [ ! -e began ]; do sleep 0.1; done";
    acme.ok(&[
        "subscribe",
        "--into",
        "copy",
        "--format",
        "csv",
        "--after",
        command,
    ]);
    wait_until("the command begins", || {
        acme.path("began").exists().then_some(())
    });
    run(&acme, "verify --live-copies").succeeded();
    service.add_note("awl");
    service.deliver();
    wait_until("the delivery arrives", || {
        (acme.snapshot_cids().len() == 2).then_some(())
    });
    acme.write("go", "");
    wait_until("the copy follows", || {
        acme.read(NOTES).contains("awl").then_some(())
    });
    agent.stop();
}

#[test]
fn server_raises_one_alert_for_a_failing_copy() {
    let (_service, acme) = following("--into copy --after true", |_| ());
    fs::remove_file(acme.path("copy/nightly/.souverain/files")).expect("deletes");
    run(&acme, "sync").exited(1, "nothing shows");
    acme.write("alerts", "");
    let channel = format!(
        "alerts.file = {{ type = 'command', run = ['tee', '-a', '{}'] }}",
        acme.path("alerts").display()
    );
    acme.write("home/serve.toml", channel);
    // The server then starts no agent of its own.
    let _agent = RunningAgent::start(&acme, &[]);
    let _server = RunningAgent::run(&mut acme.command(&["serve", "--listen", "127.0.0.1:0"]));
    wait_until("an alert", || {
        acme.read("alerts")
            .contains("cannot update the live copy")
            .then_some(())
    });
    assert_eq!(acme.read("alerts").matches("delivery_missed").count(), 1);
}

#[test]
fn renamed_table_is_named_until_it_is_dropped() {
    let (service, acme) = following("--into sqlite:copy.db", |_| ());
    acme.sqlite("copy.db", "ALTER TABLE notes RENAME TO mine");
    service.deliver();
    for command in ["sync", "verify --live-copies"] {
        run(&acme, command).exited(0, "table mine is a renamed or copied live table");
    }
    assert_eq!(column(&acme, "text", "notes"), "anvil axe");
    acme.sqlite("copy.db", "DROP TABLE mine");
    let verified = run(&acme, "verify --live-copies").succeeded();
    assert!(!verified.stderr.contains("no erasures"));
}
