//! Entries apply to the deliveries that have other names for the database, a table or a key.

use super::{
    Sandbox, Service,
    former::{
        CONFIRM, NEW_ADDRESS, RENAME, assert_erases, assert_stays_open, history, keep_delivery,
        restored,
    },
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
    let dump = service.server.run(&["dump", "latest", table]);
    dump.exited(4, "the erasure does not describe: 1");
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

/// Returns the rows of a table in the newest snapshot of the server, and the warnings.
fn own_rows(service: &Service, table: &str) -> String {
    let dump = super::dump(&service.server, table, &[]);
    dump.stdout + &dump.stderr
}

fn migrate(service: &Service, change: &str) {
    run(service, &["export sqlite:shop.sqlite"]);
    service.server.sqlite("shop.sqlite", change);
    fs::remove_file(service.server.home().join("subjects/shop.toml")).expect("removes");
    run(service, &["subject map sqlite:shop.sqlite"]);
}

#[test]
fn order_of_another_with_her_address_stays_after_its_via_was_renamed() {
    let start = format!(
        "{NEW_ADDRESS} INSERT INTO orders VALUES (5, 3, 4, 'alice@example.org'), (6, 3, 2, 'alice@example.org'), (7, 3, 2, NULL)"
    );
    for table in ["", "ALTER TABLE orders RENAME TO purchases"] {
        let service = history(&start, &[]);
        migrate(
            &service,
            &format!("ALTER TABLE orders RENAME customer_id TO client_id; {table}"),
        );
        assert_erases(&service, &[], &["initech"], None);
        assert_eq!(restored(&service, "first.car", "orders"), "5");
        let own = own_rows(&service, "orders");
        assert!(
            own.contains("5,3,4") && !own.contains("6,3") && !own.contains("alice"),
            "{own}"
        );
        assert_eq!(
            own.contains("7,3"),
            own.contains("whose they are: 2"),
            "{own}"
        );
    }
}

#[test]
fn renamed_tenant_column_keeps_the_request_open_until_the_next_delivery() {
    let service = history(NEW_ADDRESS, &[]);
    migrate(
        &service,
        "ALTER TABLE orders RENAME tenant_id TO org_id; ALTER TABLE customers RENAME tenant_id TO org_id",
    );
    let options = ["--tenant", "org_id=3"];
    let (_, ran) = service.erase(&options);
    assert!(ran.stdout.contains(r#""closed":false"#), "{ran:?}");
    run(
        &service,
        &[
            "plan add new sqlite:shop.sqlite --each-tenant org_id",
            "run new --only initech",
        ],
    );
    assert_erases(&service, &options, &["initech"], None);
    assert_eq!(restored(&service, "first.car", "customers"), "3 4");
}

#[test]
fn own_snapshot_names_an_earlier_holder_whom_the_notes_doubt() {
    let service = history(NEW_ADDRESS, &[]);
    migrate(
        &service,
        "UPDATE customers SET first_name = 'Max' WHERE id = 2",
    );
    for _ in 0..2 {
        service.erase(&[]);
        let own = own_rows(&service, "customers");
        assert!(
            !own.contains("alice") && own.contains("too little else agrees: 1 (id=2)"),
            "{own}"
        );
    }
    assert_erases(&service, &CONFIRM, &["initech"], None);
    assert!(!own_rows(&service, "customers").contains("alice"));
}

#[test]
fn earlier_address_in_another_database_keeps_the_request_open() {
    let service = history("", &[NEW_ADDRESS]);
    service.server.sqlite("news.sqlite", "CREATE TABLE users (id INTEGER PRIMARY KEY, email TEXT); INSERT INTO users VALUES (5, 'carol@example.org')");
    run(&service, &["subject map sqlite:news.sqlite"]);
    for _ in 0..2 {
        assert_stays_open(&service, ": `users.id=5`;");
    }
    run(&service, &["subject erase users.id=5 --yes"]);
    assert_erases(&service, &[], &[], None);
}

#[test]
fn kept_rows_stay_under_the_earlier_name_of_their_table() {
    let service = history(
        &format!("{NEW_ADDRESS} INSERT INTO orders VALUES (7, 3, 2, NULL)"),
        &[],
    );
    migrate(&service, "ALTER TABLE orders RENAME TO purchases");
    let path = service.server.home().join("subjects/shop.toml");
    let map = fs::read_to_string(&path).expect("reads");
    let rule = "[personal.purchases]\nerase = 'keep'\nground = 'law'\nuntil = '2999-12-31'";
    fs::write(path, map.replace("[personal.purchases]", rule)).expect("writes");
    assert_erases(&service, &[], &["initech"], None);
    assert_eq!(restored(&service, "first.car", "orders"), "7");
    assert!(own_rows(&service, "orders").contains("under an earlier name: 1"));
}

#[test]
fn snapshot_without_notes_warns_of_her_values_in_a_renamed_table() {
    let service = history("", &[]);
    migrate(&service, &format!("{NEW_ADDRESS} {RENAME}"));
    service.erase(&[]);
    assert!(own_rows(&service, "customers").contains("no longer had: 1"));
}

#[test]
fn person_who_has_swapped_keys_with_her_stays() {
    let swap = "UPDATE customers SET id = -id; UPDATE customers SET id = 6 + id";
    let service = history(NEW_ADDRESS, &[swap]);
    assert_erases(&service, &CONFIRM, &["initech"], None);
    assert_eq!(restored(&service, "first.car", "customers"), "3 4");
}

#[test]
fn her_key_alone_raises_doubt_if_a_new_table_has_taken_the_name_of_hers() {
    let persons = ", email TEXT, last_name TEXT";
    for (columns, is_delivered) in [(persons, true), (persons, false), ("", true)] {
        let change = format!(
            "{NEW_ADDRESS} UPDATE customers SET first_name = 'Al', last_name = 'Wed', phone = '9'; {RENAME}
            CREATE TABLE customers (id INTEGER PRIMARY KEY, tenant_id INT NOT NULL REFERENCES tenants{columns})"
        );
        let changes = is_delivered.then_some(change.as_str());
        let service = history("DELETE FROM customers WHERE id > 2", changes.as_slice());
        if !is_delivered {
            migrate(&service, &change);
        }
        assert_erases(&service, &[], &["initech"], Some("initech"));
        assert_eq!(restored(&service, "first.car", "customers"), "2");
        assert_erases(&service, &CONFIRM, &["initech"], None);
        assert_eq!(restored(&service, "first.car", "customers"), "");
    }
}
