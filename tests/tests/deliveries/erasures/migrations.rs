//! Entries apply to the deliveries that have other names for the database, a table or a key.

use super::{
    Sandbox, Service,
    former::{CONFIRM, NEW_ADDRESS, RENAME, assert_erases, history, keep_delivery, restored},
    fs,
};

fn run(service: &Service, lines: &[&str]) {
    for line in lines {
        service.ok(&Vec::from_iter(line.split(' ')));
    }
}

/// Delivers a table `zq`, which only the map shows to be personal. Then changes the schema, and maps `identifier`.
fn migrated(map: &str, change: &str, identifier: &str) -> Service {
    let server = Sandbox::new();
    server.sqlite("shop.sqlite", "
        CREATE TABLE tenants (id INTEGER PRIMARY KEY);
        CREATE TABLE zq (id INTEGER PRIMARY KEY AUTOINCREMENT, tenant_id INT NOT NULL REFERENCES tenants, reach TEXT, note TEXT);
        INSERT INTO tenants VALUES (1), (2), (3);
        INSERT INTO zq VALUES (2, 3, 'alice@example.org', 'a'), (3, 3, 'bob@example.org', 'b')");
    server.write(
        "owners.toml",
        format!(
            "tenant = 'tenants.id'
        owners.tenants.column = 'id'
        owners.zq.column = 'tenant_id'
        personal.zq.identifiers = ['reach']
        {map}"
        ),
    );
    let service = Service::without_deliveries(server, ["1", "2", "3"]);
    run(
        &service,
        &[
            "plan add nightly sqlite:shop.sqlite --each-tenant tenant_id --map owners.toml",
            "run nightly --only initech",
            "export sqlite:shop.sqlite",
        ],
    );
    keep_delivery(&service, "first.car");
    service.server.sqlite("shop.sqlite", change);
    service.ok(&[
        "subject",
        "map",
        "sqlite:shop.sqlite",
        "--identifier",
        identifier,
    ]);
    service
}

#[track_caller]
fn assert_own_snapshot_warns(service: &Service, table: &str) {
    let dump = service.ok(&["dump", "latest", table]);
    assert!(
        dump.stderr.contains("the erasure does not describe: 1"),
        "{dump:?}"
    );
}

#[test]
fn entry_has_the_earlier_names_of_a_table_and_of_its_key() {
    let withheld = "withhold = ['zq.reach']";
    let table = "ALTER TABLE zq RENAME TO zr";
    let key = "ALTER TABLE zq RENAME id TO number";
    for (map, change, identifier) in [
        ("", table, "zr.reach"),
        (withheld, key, "zq.reach"),
        (withheld, &format!("{key}; {table}"), "zr.reach"),
    ] {
        let service = migrated(map, change, identifier);
        assert_erases(&service, &[], &["initech"], None);
        assert_eq!(restored(&service, "first.car", "zq"), "3", "{change}");
        if change == table {
            assert_own_snapshot_warns(&service, "zq");
        }
    }
}

#[test]
fn deliveries_from_a_database_with_another_name_are_in_doubt() {
    let service = history(NEW_ADDRESS, &[]);
    let server = &service.server;
    run(&service, &["export sqlite:shop.sqlite"]);
    server.sqlite(
        "shop.sqlite",
        &format!("{RENAME} ALTER TABLE orders RENAME TO purchases"),
    );
    fs::rename(server.path("shop.sqlite"), server.path("store.sqlite")).expect("renames");
    fs::remove_file(server.home().join("subjects/shop.toml")).expect("removes");
    run(&service, &["subject map sqlite:store.sqlite"]);
    assert_erases(&service, &[], &[], Some("initech"));
    assert_own_snapshot_warns(&service, "customers");
    assert_erases(&service, &CONFIRM, &["initech"], None);
    assert_eq!(restored(&service, "first.car", "customers"), "3 4");
}
