//! Exit code 0 means complete.

use super::App;

#[test]
fn an_erasure_that_leaves_data_gives_4_also_in_a_dry_run() {
    let app = App::new(
        "CREATE TABLE users (id INTEGER PRIMARY KEY, email TEXT); INSERT INTO users VALUES (7, 'alice@example.org')",
    );
    app.ok("subject map sqlite:app.db");
    app.sql("CREATE TABLE letters (email TEXT); INSERT INTO letters VALUES ('alice@example.org')");
    for option in ["--dry-run", "--yes"] {
        app.run(&format!("subject erase alice@example.org {option}"))
            .exited(4, "letters");
    }
}

#[test]
fn placeholders_in_a_delivery_are_no_gap_of_a_put_back() {
    let app = App::new(
        "CREATE TABLE tenants (id INTEGER PRIMARY KEY); INSERT INTO tenants VALUES (1);
        CREATE TABLE depots (id INTEGER PRIMARY KEY, town TEXT NOT NULL); INSERT INTO depots VALUES (1, 'Lyon');
        CREATE TABLE orders (id INTEGER PRIMARY KEY, tenant_id INT NOT NULL REFERENCES tenants, depot_id INT NOT NULL REFERENCES depots);
        INSERT INTO orders VALUES (1, 1, 1)",
    );
    app.0.write(
        "map.toml",
        "tenant = 'tenants.id'\n[owners]\ntenants = { column = 'id' }\norders = { column = 'tenant_id' }\ndepots = 'operator'",
    );
    let tenant = "--tenant tenants.id=1 --map map.toml";
    let root = app.ok(&format!("export sqlite:app.db {tenant}"));
    app.sql("DELETE FROM orders");
    app.ok(&format!(
        "import {root} --into sqlite:app.db {tenant} --put-back"
    ));
    assert_eq!(app.sql("SELECT count(*) FROM orders"), "1");
}

fn server(plan: &str) -> App {
    let app =
        App::new("CREATE TABLE tenants (id INTEGER PRIMARY KEY); INSERT INTO tenants VALUES (1)");
    let key = app.stranger("node");
    app.ok(&format!(
        "tenant add acme --id 1 --to {key} --tenants tenants"
    ));
    app.ok(&format!(
        "plan add nightly sqlite:app.db --each-tenant tenants.id --tenants tenants{plan}"
    ));
    app
}

#[test]
fn the_audit_of_a_service_that_has_stopped_fails() {
    let app = server("");
    app.ok("run nightly");
    for (bundle, name) in [
        ("log bundle FILE --all-tenants", "all"),
        ("--home tenants/acme log bundle FILE", "one"),
    ] {
        app.ok(&bundle.replace("FILE", &format!("{name}-old.car")));
        app.run_at("+30d", &bundle.replace("FILE", &format!("{name}.car")))
            .succeeded();
        let audit = |time, rest: &str| {
            app.run_at(time, &format!("--home nobody log deliveries {name}{rest}"))
        };
        audit("+30d", ".car").exited(1, "29 periods are missing");
        audit("+30d", ".car --since now").exited(4, "no period");
        audit("+0d", "-old.car").succeeded();
        let old = audit("+30d", "-old.car").exited(4, "--until");
        assert!(old.stdout.contains("0 missing"), "{}", old.stdout);
        let soon = jiff::Timestamp::now() + jiff::SignedDuration::from_hours(1);
        audit("+30d", &format!("-old.car --until {soon}")).succeeded();
        audit(
            "+30d",
            &format!(
                ".car --since {}",
                soon + jiff::SignedDuration::from_hours(240)
            ),
        )
        .exited(1, "20 periods are missing");
        audit("+30d", "-old.car --until now").exited(1, "29 periods are missing");
    }
}

#[test]
fn frequent_rounds_name_the_remedy_for_a_locked_database() {
    let app = server("");
    let add = |name| {
        app.run(&format!(
            "plan add {name} sqlite:app.db --each-tenant tenants.id --tenants tenants --every 1m"
        ))
    };
    add("first").exited(0, "journal_mode=WAL");
    app.ok("run first");
    assert_eq!(app.sql("PRAGMA journal_mode"), "delete");
    app.sql("PRAGMA journal_mode = WAL");
    assert!(!add("second").succeeded().stderr.contains("WAL"));
}
