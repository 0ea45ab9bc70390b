//! A second database can have other customers under the same ids.

use super::Service;

const PLAN: &str = "--each-tenant tenants.id --tenants tenants";
/// Columns of a table of tenants, and their values in the database `{db}`.
const FACTS: [(&str, &str); 4] = [
    ("email TEXT", "'n/a'"),
    (
        "created_at TEXT",
        "date('2020-01-01', unicode('{db}') || ' days')",
    ),
    ("created_at TEXT", "'2020-01-01'"),
    ("uuid TEXT NOT NULL UNIQUE", "hex(randomblob(16))"),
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
