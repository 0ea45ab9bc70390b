//! Checks that each cause gives one finding, which ends with it.

use serde_json::{Value, json};
use souverain_tests::{
    federation::wait_until,
    program::{Sandbox, of_type},
    running::RunningAgent,
};

use super::service::{Service, run, sync};

fn findings(home: &Sandbox) -> Vec<Value> {
    of_type(&run(home, "status --json").objects(), "finding")
}

#[test]
fn rows_without_a_tenant_are_one_finding_that_names_their_tables() {
    let service = Service::start();
    let operator = &service.operator;
    for table in ["remarks", "stars"] {
        service.migrate(&format!(
            "CREATE TABLE {table} (id INTEGER PRIMARY KEY, note_id INT NOT NULL REFERENCES notes); INSERT INTO {table} VALUES (1, 1), (2, 2)"
        ));
    }
    let _nodes = (
        service.acme(),
        service.subscribe(&Sandbox::empty(), "birch --id 2"),
    );
    operator.sqlite("app.db", "DELETE FROM notes WHERE id = 1");
    run(operator, "run nightly").exited(1, "remarks");

    let found = findings(operator);
    assert_eq!(found.len(), 1, "{found:?}");
    assert_eq!(found[0]["cause"], "unowned_rows");
    assert_eq!(found[0]["command"], json!(["run", "nightly"]));
    let status = run(operator, "status").exited(1, "remarks");
    assert!(
        status.stderr.contains("stars") && !status.stdout.contains("2 FAILED"),
        "{status:#?}"
    );

    operator.sqlite(
        "app.db",
        "DELETE FROM remarks WHERE id = 1; DELETE FROM stars WHERE id = 1",
    );
    service.deliver();
    assert!(findings(operator).is_empty());
}

#[test]
fn receipt_of_a_revoked_node_does_not_count() {
    let service = Service::start();
    let acme = Sandbox::empty();
    let fingerprint = service.subscribe(&acme, "acme --id 1");
    service.deliver();
    sync(&acme);
    let holds = || {
        run(&service.operator, "tenant list")
            .stdout
            .contains("holds the newest")
    };
    assert!(holds());

    run(
        &service.operator,
        &format!("tenant revoke acme {fingerprint}"),
    )
    .succeeded();
    assert!(!holds());
}

#[test]
fn update_is_no_finding_while_its_process_lives() {
    let service = Service::start();
    let acme = service.acme();
    acme.write(
        "script",
        "touch began; while [ -e began ]; do sleep 0.1; done",
    );
    acme.ok(&["subscribe", "--after", ". ./script"]);
    let agent = RunningAgent::start(&acme, &[]);
    service.deliver();
    wait_until("the command", || acme.path("began").exists().then_some(()));
    assert!(findings(&acme).is_empty());
    acme.run_at("+2h", &["status"]).exited(1, "is behind");

    drop(agent);
    std::fs::remove_file(acme.path("began")).expect("removes");
    assert_eq!(findings(&acme)[0]["cause"], "live_copy");
}

#[test]
fn plan_that_has_not_run_is_one_finding() {
    let service = Service::start();
    let _acme = service.acme();
    service.deliver();
    let status = service.operator.run_at("+3d", &["status", "--json"]);
    let found = of_type(&status.objects(), "finding");
    assert_eq!(found.len(), 1, "{found:?}");
    assert_eq!(found[0]["cause"], "overdue");
}

#[test]
fn audit_of_a_node_has_the_findings_of_its_status() {
    let service = Service::start();
    let acme = service.acme();
    service.deliver();
    sync(&acme);
    let audit = |offset| acme.run_at(offset, &["audit", "--json"]).stdout;
    assert!(!audit("+1h").contains("was due at"));
    acme.run_at("+3d", &["status"]).exited(1, "was due at");
    assert!(audit("+3d").contains("was due at"));
}

#[test]
fn consent_also_frees_the_rules_of_forget_and_a_repair_needs_none() {
    let service = Service::start();
    let acme = service.acme();
    let night = |rows: u32| {
        let sql = format!(
            "DELETE FROM notes; INSERT INTO notes SELECT value, 1, 'n' FROM generate_series(1, {rows})"
        );
        service.operator.sqlite("app.db", &sql);
        service.deliver();
    };
    [40, 1, 40].into_iter().for_each(night);
    run(&acme, "sync").exited(0, "a later delivery has that data again");

    night(2);
    run(&acme, "sync").exited(4, "the table notes has shrunk");
    assert_eq!(
        findings(&acme)[0]["command"],
        json!(["sync", "--accept-smaller"])
    );
    run(&acme, "sync --accept-smaller").succeeded();
    run(&acme, "forget --keep-last 1 --yes").succeeded();
    assert_eq!(acme.snapshot_cids().len(), 1);
}

#[test]
fn loss_outlasts_the_lists_of_tables_that_have_shown_it() {
    let service = Service::start();
    service.migrate("ALTER TABLE tenants ADD logo; UPDATE tenants SET logo = randomblob(50000)");
    let acme = service.acme();
    run(&acme, "subscribe --keep-last 1").succeeded();
    let night = |sql: &str| {
        service.operator.sqlite("app.db", sql);
        service.deliver();
        sync(&acme)[0]["cid"].as_str().expect("text").to_owned()
    };
    let full = night("INSERT INTO notes (tenant_id) SELECT 1 FROM generate_series(1, 40)");
    night("DELETE FROM notes");

    std::fs::remove_dir_all(acme.home().join("delivery/files")).expect("removes");
    for _ in 0..2 {
        night("INSERT INTO notes (tenant_id) VALUES (1)");
    }
    assert!(acme.snapshot_cids().contains(&full));
    assert!(!findings(&acme).is_empty());

    run(&acme, "sync --accept-smaller").succeeded();
    night("INSERT INTO notes (tenant_id) VALUES (1)");
    assert_eq!(acme.snapshot_cids().len(), 1);
}
