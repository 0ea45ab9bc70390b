//! A second database can have other customers under the same ids.

use super::Service;

const PLAN: &str = "--each-tenant tenants.id --tenants tenants";
const UNCONFIRMED: &str = "reads the right customers for 2 tenants (acme, bolt)";
const STRANGERS: &str = "read other customers for 2 tenants (acme, bolt)";
/// Columns of a table of tenants, and their values in the database `{db}`.
const FACTS: [(&str, &str); 5] = [
    ("email TEXT", "'n/a'"),
    (
        "created_at TEXT",
        "date('2020-01-01', unicode('{db}') || ' days')",
    ),
    ("created_at TEXT", "'2020-01-01'"),
    ("uuid TEXT NOT NULL UNIQUE", "hex(randomblob(16))"),
    ("email TEXT", "'support@example.com'"),
];

/// Returns a server with two tenants of `eu.db`. They are also in `crm.db`, and other customers are in `us.db`.
fn server((column, value): (&str, &str)) -> Service {
    let service = Service::without_tenants();
    for (database, customers) in [("eu", "eu"), ("crm", "eu"), ("us", "us")] {
        let value = value.replace("{db}", database);
        let sql = format!(
            "CREATE TABLE tenants (id INTEGER PRIMARY KEY, name TEXT, {column});
            CREATE TABLE orders (id INTEGER PRIMARY KEY, tenant_id INT NOT NULL REFERENCES tenants);
            INSERT INTO tenants VALUES (1, '{customers} 1', {value}), (2, '{customers} 2', {value})"
        );
        service.sandbox.sqlite(&format!("{database}.db"), &sql);
    }
    service.add("acme", "1");
    add_plan(&service, "eu");
    service.add("bolt", "2");
    service
}

fn add_plan(service: &Service, name: &str) {
    service
        .typed(&format!("plan add {name} sqlite:{name}.db {PLAN}"))
        .succeeded();
}

fn assert_stops(service: &Service, line: &str) {
    let counts = || ["acme", "bolt"].map(|name| service.snapshots(name));
    let before = counts();
    service.typed(line).exited(1, "with another name");
    assert_eq!(counts(), before);
}

#[test]
fn new_plan_delivers_only_from_a_database_of_the_same_customers() {
    for facts in FACTS {
        let service = server(facts);
        service.typed("run eu").succeeded();
        add_plan(&service, "crm");
        // One equal name does not outweigh another time of creation or UUID.
        if [FACTS[1], FACTS[3]].contains(&facts) {
            assert_stops(&service, "run crm");
            service
                .typed("tenant resume --all --accept-row")
                .succeeded();
        }
        service.typed("run crm").succeeded();
        for _ in 0..2 {
            add_plan(&service, "us");
            assert_stops(&service, "run us");
            service.typed("plan remove us --yes").succeeded();
            service
                .typed("tenant resume --all --accept-row")
                .succeeded();
        }
        service.typed("run eu").succeeded();
    }
}

#[test]
fn operator_accepts_other_names_once() {
    let service = server(FACTS[1]);
    add_plan(&service, "us");
    assert_stops(&service, "run us");
    service
        .typed("tenant resume --all --accept-row")
        .exited(0, "other names for 2 tenants");
    for plan in ["us", "eu", "us"] {
        service.typed(&format!("run {plan}")).succeeded();
    }
}

#[test]
fn changed_plan_and_export_meet_the_same_check() {
    let service = server(FACTS[0]);
    service.typed("run eu").succeeded();
    service
        .typed("plan set eu sources=sqlite:us.db")
        .succeeded();
    assert_stops(&service, "run eu");
    service
        .typed("plan set eu sources=sqlite:eu.db")
        .succeeded();
    service
        .typed("tenant resume --all --accept-row")
        .succeeded();
    service.typed("run eu").succeeded();

    let export = format!("export sqlite:us.db {PLAN}");
    for _ in 0..2 {
        assert_stops(&service, &export);
        service.typed("run eu").succeeded();
    }
}

#[test]
fn plan_that_never_delivered_binds_nobody() {
    let service = server(FACTS[0]);
    service.typed("plan remove eu --yes").succeeded();
    add_plan(&service, "us");
    service.typed("run us").succeeded();
}

#[test]
fn consent_ends_with_a_plan_that_never_delivered() {
    let service = server(FACTS[0]);
    service.typed("run eu").succeeded();
    add_plan(&service, "us");
    assert_stops(&service, "run us");
    for line in ["tenant resume --all --accept-row", "plan remove us --yes"] {
        service.typed(line).succeeded();
    }
    assert_stops(&service, &format!("export sqlite:us.db {PLAN}"));
}

/// Creates `new.db` with two tenants in a table, and returns the command that adds its plan. `{n}` stands for the id.
fn second_database(service: &Service, table: &str, columns: &str, values: &str) -> String {
    let [first, second] = ["1", "2"].map(|id| values.replace("{n}", id));
    let sql = format!(
        "CREATE TABLE {table} (id INTEGER PRIMARY KEY, {columns});
        CREATE TABLE orders (id INTEGER PRIMARY KEY, tenant_id INT NOT NULL REFERENCES {table});
        INSERT INTO {table} VALUES (1, {first}), (2, {second})"
    );
    service.sandbox.sqlite("new.db", &sql);
    format!("plan add new sqlite:new.db --each-tenant {table}.id --tenants tenants")
}

fn assert_no_doubt(service: &Service, line: &str) {
    let stderr = service.typed(line).succeeded().stderr;
    assert!(!stderr.contains("customers for"), "{line}: {stderr}");
}

#[test]
fn rows_that_show_neither_wait_for_consent() {
    for (table, columns, values) in [
        ("accounts", "name TEXT", "'us {n}'"),
        ("tenants", "title TEXT", "'us {n}'"),
        (
            "tenants",
            "name TEXT, mail TEXT",
            "'eu {n}', 'us{n}@example.org'",
        ),
        ("tenants", "seats INT", "{n}"),
        (
            "tenants",
            "name TEXT, email TEXT",
            "'eu {n}', '{n}@example.org'",
        ),
    ] {
        let service = server(FACTS[4]);
        service.typed("run eu").succeeded();
        let add = second_database(&service, table, columns, values);
        for line in [&add, "plan check new"] {
            service.typed(line).exited(0, UNCONFIRMED);
        }
        assert_stops(&service, "run new --dry-run");
        assert_stops(&service, "run new");

        for line in ["tenant resume --all --accept-row", "run new"] {
            service.typed(line).succeeded();
        }
        assert_no_doubt(&service, "run new");
        service.typed("plan remove eu --yes").succeeded();
        assert_no_doubt(&service, "plan check new");
    }
}

#[test]
fn consent_to_a_second_database_covers_later_tenants() {
    let service = server(FACTS[0]);
    service.typed("run eu").succeeded();
    let add = second_database(&service, "tenants", "seats INT", "{n}");
    service.typed(&add).succeeded();
    assert_stops(
        &service,
        "--home tenants/acme export sqlite:new.db --tenant tenants.id=1",
    );
    assert_stops(&service, "run new");
    for line in ["tenant resume --all --accept-row", "run new"] {
        service.typed(line).succeeded();
    }

    service
        .sandbox
        .sqlite("eu.db", "INSERT INTO tenants VALUES (3, 'eu 3', NULL)");
    service
        .sandbox
        .sqlite("new.db", "INSERT INTO tenants VALUES (3, 3)");
    service.add("cora", "3");
    service.typed("run new").succeeded();
    assert_eq!(service.snapshots("cora"), 1);
}

#[test]
fn same_names_in_another_table_leave_no_doubt() {
    let service = server(FACTS[4]);
    service.typed("run eu").succeeded();
    let add = second_database(&service, "accounts", "title TEXT", "'EU {n}'");
    for line in [&add, "run new", "plan check"] {
        assert_no_doubt(&service, line);
    }
}

#[test]
fn other_time_or_uuid_in_another_column_is_no_proof() {
    for (facts, column, value) in [
        (FACTS[1], "inserted_at TEXT", "'2019-0{n}-01'"),
        (FACTS[3], "guid TEXT NOT NULL UNIQUE", FACTS[3].1),
    ] {
        let service = server(facts);
        service.typed("run eu").succeeded();
        let columns = format!("name TEXT, {column}");
        let add = second_database(
            &service,
            "tenants",
            &columns,
            &format!("'us {{n}}', {value}"),
        );
        for line in [&add, "plan check new"] {
            service.typed(line).exited(0, STRANGERS);
        }
        assert_stops(&service, "run new");
    }
}

#[test]
fn change_before_the_first_delivery_names_the_other_customers() {
    let service = server(FACTS[0]);
    service
        .typed("plan set eu sources=sqlite:us.db")
        .exited(0, STRANGERS);
    service.typed("plan check").exited(0, UNCONFIRMED);
    service.typed("plan remove eu --yes").succeeded();
    service
        .typed(&format!("plan add crm sqlite:crm.db {PLAN}"))
        .exited(0, STRANGERS);
}

#[test]
fn clear_evidence_in_another_table_stops_the_tenants() {
    for (table, columns, values) in [
        ("Tenants", "name TEXT", "'us {n}'"),
        (
            "accounts",
            "name TEXT, email TEXT",
            "'us {n}', 'us{n}@example.org'",
        ),
    ] {
        let service = server(FACTS[4]);
        service.typed("run eu").succeeded();
        service
            .typed(&second_database(&service, table, columns, values))
            .exited(0, STRANGERS);
        assert_stops(&service, "run new");
        service.typed("plan check new").exited(0, STRANGERS);
    }
}

#[test]
fn equal_name_among_other_customers_is_chance() {
    for first in ["run eu", "plan check"] {
        let service = server(FACTS[0]);
        for database in ["eu.db", "us.db"] {
            service
                .sandbox
                .sqlite(database, "INSERT INTO tenants VALUES (3, 'Demo', NULL)");
        }
        service.add("demo", "3");
        service.typed(first).succeeded();
        let before = service.snapshots("demo");
        add_plan(&service, "us");
        assert_stops(&service, "run us");
        assert_eq!(service.snapshots("demo"), before);
    }
}

#[test]
fn own_plan_of_a_tenant_needs_consent_for_another_customer() {
    let service = server(FACTS[0]);
    service.typed("run eu").succeeded();
    let own = |line: &str| format!("--home tenants/acme {line}");
    service
        .typed(&own("export sqlite:crm.db --tenant tenants.id=1"))
        .succeeded();
    service
        .typed(&own("plan add own sqlite:us.db --tenant tenants.id=1"))
        .succeeded();
    for line in [
        "export sqlite:us.db --tenant tenants.id=1",
        "plan check",
        "run own",
    ] {
        assert_stops(&service, &own(line));
    }
    for line in [
        "plan set own accept-warnings=other-customers",
        "plan check",
        "run own",
    ] {
        service.typed(&own(line)).succeeded();
    }
}

#[test]
fn check_names_an_own_plan_without_a_binding_or_with_another_id() {
    let bound = server(FACTS[1]);
    let unbound = Service::without_tenants();
    unbound.add("acme", "2");
    let database = bound.sandbox.path("eu.db");
    let add = format!(
        "--home tenants/acme plan add own sqlite:{} --tenant tenants.id=2",
        database.display()
    );
    for (service, text) in [
        (&bound, "not the id of this tenant"),
        (&unbound, "cannot see the reuse"),
    ] {
        service.typed(&add).succeeded();
        service
            .typed("--home tenants/acme plan check")
            .exited(0, text);
    }
}

#[test]
fn new_names_for_most_tenants_give_one_warning() {
    let service = server(FACTS[2]);
    service.typed("run eu").succeeded();
    service
        .sandbox
        .sqlite("eu.db", "UPDATE tenants SET name = 'new' WHERE id = 1");
    assert_no_doubt(&service, "run eu");
    service
        .sandbox
        .sqlite("eu.db", "UPDATE tenants SET name = 'us ' || id");
    for line in ["plan check", "run eu"] {
        service.typed(line).exited(0, STRANGERS);
    }
    assert_no_doubt(&service, "run eu");
}

#[test]
fn new_name_of_the_only_tenant_gives_one_warning() {
    let shards = server(FACTS[2]);
    let service = Service::without_tenants();
    let put =
        |name| std::fs::copy(shards.sandbox.path(name), service.sandbox.path("eu.db")).unwrap();
    put("eu.db");
    service.add("acme", "1");
    add_plan(&service, "eu");
    service.typed("run eu").succeeded();
    put("us.db");
    for line in ["plan check", "run eu"] {
        service.typed(line).exited(0, "read other customers for");
    }
    assert_no_doubt(&service, "run eu");
}

#[test]
fn own_plan_on_a_replica_warns_of_a_new_name_and_goes_on() {
    let service = server(FACTS[0]);
    let run = "--home tenants/acme run own";
    for line in [
        "run eu",
        "--home tenants/acme plan add own sqlite:crm.db --tenant tenants.id=1",
        run,
    ] {
        service.typed(line).succeeded();
    }
    for database in ["eu.db", "crm.db"] {
        service
            .sandbox
            .sqlite(database, "UPDATE tenants SET name = 'new' WHERE id = 1");
    }
    let before = service.snapshots("acme");
    service
        .typed(run)
        .exited(0, "another name than the server knows");
    assert_ne!(service.snapshots("acme"), before);
}
