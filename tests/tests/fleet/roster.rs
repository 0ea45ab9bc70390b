//! The roster in PostgreSQL.

use souverain_tests::{fleet::Fleet, postgres::Pooler};

const APPLICATION: &str = "CREATE TABLE tenants (id INTEGER PRIMARY KEY, name TEXT);
    INSERT INTO tenants VALUES (1, 'acme'), (2, 'bolt')";

fn after_first_round(fleet: &Fleet) {
    fleet.sandbox.sqlite("app.sqlite", APPLICATION);
    fleet.ok("init");
    fleet.ok("plan add nightly sqlite:app.sqlite --each-tenant tenants.id");
    let created = fleet.run_in("node", "init").succeeded().stdout;
    let key = created
        .split_whitespace()
        .find(|word| word.starts_with("age1"))
        .expect("a recipient");
    fleet.ok(&format!("tenant add acme --id 1 --to {key}"));
    fleet.ok(&format!("tenant add bolt --id 2 --to {key}"));
    fleet.ok("run nightly");
}

/// Each commit looks at all files of its home, so adding tenants would take quadratic time.
#[test]
#[ignore = "long: starts PostgreSQL and SeaweedFS"]
fn further_tenants_add_no_files_to_the_home_of_the_server() {
    let fleet = Fleet::stopped(1);
    fleet.ok("init");
    let files = "SELECT name FROM souverain.files JOIN souverain.homes ON id = home WHERE path = 'server' ORDER BY name";
    fleet.ok("tenant add first --id 1");
    fleet.ok("tenant add second --id 2");
    let before = fleet.sql(files);
    fleet.ok("tenant add third --id 3");
    assert_eq!(fleet.sql(files), before);
}

#[test]
#[ignore = "long: starts PostgreSQL and SeaweedFS"]
fn rows_that_were_changed_without_the_secret_come_back_from_the_homes() {
    let fleet = Fleet::stopped(1);
    after_first_round(&fleet);
    let clear =
        "SELECT name FROM souverain_roster.tenants JOIN souverain_roster.accounts ON tenant = name
        WHERE concat(state, bound_row) LIKE '%{%'";
    assert_eq!(fleet.sql(clear), "");
    for change in [
        "id = (3 - id::int)::text",
        "id = (3 - id::int)::text, proof = NULL",
        "(id, proof, bound_row) = (SELECT id, proof, bound_row FROM souverain_roster.tenants WHERE name <> one.name)",
        "is_suspended = TRUE",
    ] {
        fleet.ok("status");
        fleet.sql(&format!(
            "UPDATE souverain_roster.tenants AS one SET {change}"
        ));
        fleet.ok("status");
        let served =
            "SELECT name || id FROM souverain_roster.tenants WHERE NOT is_suspended ORDER BY 1";
        assert_eq!(fleet.sql(served), "acme1\nbolt2", "{change}");
    }
    fleet.ok("run nightly");
    assert_eq!(
        fleet.sql("SELECT deliveries FROM souverain_roster.plans"),
        "2\n2"
    );
}

#[test]
#[ignore = "long: starts PostgreSQL and SeaweedFS"]
fn commits_are_durable_whatever_the_default_also_behind_a_pooler() {
    let mut fleet = Fleet::stopped(1);
    fleet.sql("ALTER DATABASE state SET synchronous_commit = off");
    after_first_round(&fleet);
    for table in ["souverain_roster.plans", "souverain.files"] {
        fleet.sql(&format!(
            "ALTER TABLE {table} ADD CHECK (current_setting('synchronous_commit') = 'on'
                AND current_setting('idle_in_transaction_session_timeout') = '10s') NOT VALID"
        ));
    }
    fleet.ok("run nightly");
    let pooler = Pooler::start(&fleet.postgres, 8);
    fleet.set("STATE_URL", &pooler.url("state"));
    fleet.ok("run nightly");
    fleet.ok("run nightly --dry-run");
    assert_eq!(
        fleet.sql("SELECT deliveries FROM souverain_roster.plans"),
        "3\n3"
    );
}
