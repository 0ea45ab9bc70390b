//! Both sides learn what a delivery lacks, and the operator what a map has to decide.

use std::fs;

use serde_json::json;
use souverain_tests::program::Sandbox;

use super::service::{Service, notes, run, sync};

const SCHEMA: &str = "CREATE TABLE tenants (id INTEGER PRIMARY KEY);
    CREATE TABLE notes (id INTEGER PRIMARY KEY, tenant_id INT NOT NULL REFERENCES tenants, text TEXT);";
const MAP: &str = "tenant = 'tenants.id'\n[owners]\ntenants = { column = 'id' }\nnotes = { column = 'tenant_id' }\n";

fn replace_plan(operator: &Sandbox, options: &str) {
    operator.write("home/plans.toml", "");
    run(
        operator,
        &format!("plan add nightly sqlite:app.db --each-tenant tenants.id {options}"),
    )
    .succeeded();
}

#[test]
fn missing_file_is_named_to_the_tenant_alone_and_its_last_copy_stays() {
    let service = Service::start();
    let operator = &service.operator;
    // The path has the words of another kind of warning.
    let lost = "large objects";
    service.add_note(lost);
    for name in ["anvil", "axe", lost] {
        operator.write(&format!("media/{name}"), name);
    }
    replace_plan(operator, "--files media/{notes.text}");
    let acme = service.acme();
    run(&acme, "subscribe --keep-last 1").succeeded();
    service.deliver();
    sync(&acme);
    fs::remove_file(operator.path("media/large objects")).expect("removes");
    let said = run(operator, "run nightly --json").stdout;
    assert!(
        said.contains(lost) && !said.contains("source-differs"),
        "{said}"
    );

    let sentence = "missing at the operator: 1 in media";
    for command in [
        "sync",
        "import latest --into all/",
        "import latest --source media --into some/",
        "show latest",
    ] {
        let output = run(&acme, command).exited(if command == "show latest" { 0 } else { 4 }, "");
        let said = output.stdout + &output.stderr;
        assert!(said.contains(sentence), "{command}: {said}");
        assert_eq!(said.matches(lost).count(), 1, "{command}: {said}");
    }
    run(&acme, "status").exited(1, sentence);
    run(operator, "run nightly");
    assert_eq!(
        sync(&acme)[0]["omissions"],
        json!([{ "kind": "files", "name": "media", "items": [], "count": 1 }])
    );
    let has_file = |cid: &String| acme.run(&["dump", cid, lost]).stdout == lost;
    assert!(acme.snapshot_cids().iter().any(has_file));
}

#[test]
fn decision_is_noted_once_and_an_open_one_fails_only_the_operator() {
    let service = Service::start();
    let operator = &service.operator;
    operator.sqlite(
        "app.db",
        "ALTER TABLE tenants ADD score INT DEFAULT 7; CREATE TABLE jobs (x); CREATE TABLE old (x)",
    );
    let map = format!("withhold = ['tenants.score']\n{MAP}jobs = 'operator'\n");
    operator.write("map.toml", &map);
    replace_plan(operator, "--map map.toml --exclude-table old");
    let acme = service.acme();
    service.deliver();
    let said = run(&acme, "sync").succeeded().stderr;
    assert!(
        said.contains("tenants.score") && said.contains("jobs") && !said.contains("Warning"),
        "{said}"
    );
    assert!(
        operator
            .ok(&["tenant", "register"])
            .contains("Withheld columns\n\n- tenants.score")
    );

    operator.sqlite("app.db", "DROP TABLE jobs; DROP TABLE old");
    service.deliver();
    assert_eq!(run(&acme, "sync").succeeded().stderr, "");

    operator.sqlite("app.db", "CREATE TABLE coupons (code TEXT)");
    service.add_note("awl");
    run(operator, "run nightly").exited(1, "decide in the map");
    run(operator, "status").exited(1, "decide in the map");
    run(operator, "plan check").exited(1, "coupons");
    for command in ["sync", "status"] {
        run(&acme, command).exited(0, "decides whose it is: coupons");
    }
    assert_eq!(notes(&acme, "latest"), "anvil axe awl");

    operator.write("map.toml", map + "coupons = 'everybody'\n");
    service.deliver();
    run(operator, "status").succeeded();
    assert_eq!(run(&acme, "sync").succeeded().stderr, "");
}

#[test]
fn round_says_once_what_is_equal_for_its_tenants() {
    let service = Service::start();
    let operator = &service.operator;
    operator.sqlite("app.db", "CREATE TABLE users (id INTEGER PRIMARY KEY, password TEXT); INSERT INTO users VALUES (1, 'x'), (2, 'y'), (3, 'z');
        ALTER TABLE notes ADD user_id INT REFERENCES users; UPDATE notes SET user_id = id");
    service.acme();
    service.subscribe(&Sandbox::empty(), "birch --id 2");
    let said = run(operator, "run nightly").exited(1, "2 warnings").stderr;
    assert_eq!(said.matches("notes.user_id").count(), 1, "{said}");
}

#[test]
fn check_of_a_migration_needs_no_home_rows_or_sources() {
    let ci = Sandbox::empty();
    ci.sqlite("test.db", SCHEMA);
    ci.write("map.toml", format!("{MAP}dropped = 'operator'\n"));
    let check = "plan check --database sqlite:test.db --map map.toml";
    run(&ci, check).exited(0, "dropped");
    assert!(!ci.path("home").exists());

    ci.ok(&["init"]);
    let of_plans = "plan check --database sqlite:test.db";
    run(&ci, of_plans).failed(1, "no plan");
    replace_plan(&ci, "--map map.toml --files media/{id}/**");
    run(&ci, of_plans).succeeded();
    ci.sqlite("test.db", "CREATE TABLE coupons (code TEXT)");
    for command in [check, of_plans] {
        run(&ci, command).failed(1, "coupons");
    }
}

#[test]
fn first_command_without_a_map_says_in_a_few_lines_what_stays() {
    let operator = Sandbox::empty();
    operator.ok(&["init"]);
    let tables =
        Vec::from_iter((0..60).map(|number| format!("CREATE TABLE t{number} (x)"))).join(";");
    operator.sqlite(
        "app.db",
        &format!("BEGIN; {SCHEMA} INSERT INTO tenants VALUES (1); {tables}; COMMIT"),
    );
    for first in [
        "plan add nightly sqlite:app.db --each-tenant tenants.id --keep-last 2",
        "export sqlite:app.db --tenant tenants.id=1 --car one.car",
    ] {
        let said = run(&operator, first).succeeded().stderr;
        assert!(said.lines().count() <= 12, "{said}");
        assert!(said.contains("these tables stay behind: "), "{said}");
    }
    run(&operator, "plan check").succeeded();
    run(
        &operator,
        "plan add nightly sqlite:app.db --each-tenant tenants.id",
    )
    .failed(1, "already a plan");
}
