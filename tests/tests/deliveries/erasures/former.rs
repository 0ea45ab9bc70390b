//! Erasures reach the tenants that have had the person only in earlier deliveries.

use super::{ALICE, SHOP, Sandbox, Service, dump, fs, json};

/// Returns a service in which only `initech` has had the person, as Carol Cook.
fn carol(key: &str) -> Service {
    let server = Sandbox::new();
    server.sqlite(
        "shop.sqlite",
        &SHOP
            .replace("PRIMARY KEY", key)
            .replace(ALICE, "dora@example.org"),
    );
    Service::new(server, "sqlite:shop.sqlite", "tenant_id", ["1", "2", "3"])
}

fn change_carol(service: &Service, change: &str) {
    service.server.sqlite(
        "shop.sqlite",
        &format!("UPDATE customers SET {change} WHERE id = 2"),
    );
}

/// Erases Alice. Checks who gets the erasure, and which tenant keeps the request open.
#[track_caller]
pub(super) fn assert_erases(
    service: &Service,
    options: &[&str],
    told: &[&str],
    in_doubt: Option<&str>,
) {
    let (tenants, ran) = service.erase(options);
    let output = ran.stdout + &ran.stderr;
    assert_eq!(
        tenants,
        json!((!told.is_empty()).then_some(told)),
        "{output}"
    );
    let hints = output.split("`--same-person-in ").skip(1);
    let names = Vec::from_iter(hints.filter_map(|hint| hint.split('`').next()));
    assert_eq!(names, in_doubt.as_slice(), "{output}");
    assert_eq!(output.contains(r#""closed":true"#), in_doubt.is_none());
}

#[track_caller]
fn assert_lacks_carol(service: &Service) {
    let customers = dump(service.node(2), "customers", &[]);
    assert_eq!(customers.stdout, "id,tenant_id,email,last_name\n");
}

fn notes(service: &Service, name: &str) -> Vec<u8> {
    fs::read(
        service
            .server
            .path(&format!("tenants/{name}/delivery/persons")),
    )
    .expect("reads")
}

#[test]
fn follows_a_row_through_its_versions_and_removes_their_notes() {
    let service = carol("PRIMARY KEY AUTOINCREMENT");
    let before = notes(&service, "acme");
    let records = before
        .strip_prefix(b"souverain notes 2\n")
        .expect("has a header");
    // Both have Bob.
    let other = notes(&service, "initech");
    assert!(
        !records
            .windows(8)
            .any(|part| other.windows(8).any(|same| same == part))
    );
    let torn = [&before[..], &records[..30]].concat();
    fs::write(service.server.path("tenants/acme/delivery/persons"), torn).expect("writes");
    change_carol(&service, "tenant_id = 1, last_name = 'Wed'");
    service.ok(&["run", "nightly"]);
    change_carol(&service, "email = 'alice@example.org'");
    assert_erases(&service, &[], &["acme", "initech"], None);
    assert_eq!(notes(&service, "acme"), before);
    assert!(notes(&service, "initech").len() < other.len());
    assert_eq!(service.entry(2)["person"]["identifiers"], json!([]));
    assert!(
        !dump(service.node(0), "customers", &[])
            .stdout
            .contains("Wed")
    );
}

#[test]
fn former_tenant_in_doubt_learns_nothing_until_the_operator_confirms() {
    let service = carol("PRIMARY KEY");
    change_carol(
        &service,
        "tenant_id = 1, last_name = 'Wed', email = 'alice@example.org'",
    );
    let typo = [
        "subject",
        "erase",
        ALICE,
        "--yes",
        "--same-person-in",
        "nobody",
    ];
    service
        .server
        .run_with(&super::TENANTS, &typo)
        .exited(2, "nothing was erased");
    assert_erases(&service, &[], &["acme"], Some("initech"));
    assert_eq!(service.list(2), None);
    let successor = "INSERT INTO customers VALUES (2, 2, 'eve@example.org', 'Eden')";
    service.server.sqlite("shop.sqlite", successor);
    service.ok(&["run", "nightly", "--only", "globex"]);
    assert_erases(
        &service,
        &["--same-person-in", "initech"],
        &["initech"],
        None,
    );
    assert_lacks_carol(&service);
}

#[test]
fn erasure_for_her_tenant_reaches_her_earlier_name() {
    let service = carol("PRIMARY KEY");
    let before = notes(&service, "initech");
    change_carol(&service, "last_name = 'Wed', email = 'alice@example.org'");
    let options = ["--tenant", "tenant_id=3", "--same-person-in", "initech"];
    assert_erases(&service, &options[..2], &["initech"], Some("initech"));
    assert_erases(&service, &options, &["initech"], None);
    assert_lacks_carol(&service);
    assert!(notes(&service, "initech").len() < before.len());
}

#[test]
fn tenant_of_an_earlier_holder_of_the_address_learns_nothing() {
    let service = Service::shop();
    service.server.sqlite("shop.sqlite", "UPDATE users SET email = 'archer@example.org' WHERE id = 7; DELETE FROM customers WHERE id = 1;
         INSERT INTO customers VALUES (9, 3, 'alice@example.org', 'Orr')");
    for told in [json!(["initech"]), json!(null)] {
        let (tenants, ran) = service.erase(&[]);
        assert_eq!(tenants, told);
        assert!((ran.stdout + &ran.stderr).contains("--same-person-in globex"));
    }
    assert_eq!((service.list(0), service.list(1)), (None, None));

    let mut damaged = notes(&service, "acme");
    damaged[20] ^= 1;
    fs::write(
        service.server.path("tenants/acme/delivery/persons"),
        damaged,
    )
    .expect("writes");
    let (_, ran) = service.erase(&[]);
    assert!((ran.stdout + &ran.stderr).contains("persons: it is damaged"));
}

#[test]
fn former_tenant_learns_only_what_it_had_and_an_earlier_holder_of_the_key_stays() {
    let server = Sandbox::new();
    server.sqlite(
        "shop.sqlite",
        &SHOP.replace("KEY, email", "KEY AUTOINCREMENT, email"),
    );
    let service = Service::new(server, "sqlite:shop.sqlite", "tenant_id", ["1", "2", "3"]);
    service.server.sqlite(
        "shop.sqlite",
        "DELETE FROM orders WHERE id = 1; UPDATE users SET last_name = 'Newer' WHERE id = 7;
         DELETE FROM customers WHERE id = 2; UPDATE customers SET id = 2, last_name = 'Cook'",
    );
    let marks = || fs::read(service.server.path("tenants/acme/delivery/persons")).expect("reads");
    let before = marks();
    assert_eq!(
        service.erase(&["--all-tenants"]).0,
        json!(["acme", "globex"])
    );
    assert_eq!(service.list(2), None);
    assert_ne!(marks(), before);
    let [acme, globex] = [0, 1].map(|tenant| service.entry(tenant)["person"]["rows"].clone());
    assert!(acme.get("customers").is_none(), "{acme}");
    let values = |rows: &serde_json::Value| {
        let row = rows["users"]
            .as_object()
            .and_then(|rows| rows.values().next());
        row.expect("a row")["values"]
            .as_array()
            .expect("a list")
            .clone()
    };
    assert!(
        values(&acme)
            .iter()
            .filter(|one| values(&globex).contains(one))
            .count()
            < values(&globex).len()
    );
    assert_eq!(
        dump(service.node(0), "users", &[]).stdout,
        "id,email,last_name\n8,bob@example.org,Baker\n"
    );
}

#[test]
fn person_whom_the_application_has_deleted_leaves_the_deliveries() {
    let service = Service::shop();
    service.server.sqlite("shop.sqlite", "DELETE FROM orders WHERE user_id = 7; DELETE FROM users WHERE id = 7; DELETE FROM customers WHERE id = 1");
    assert_eq!(
        service.erase(&["--all-tenants"]).0,
        json!(["acme", "globex"])
    );
    assert!(
        !dump(service.node(1), "customers", &[])
            .stdout
            .contains(ALICE)
    );
}

#[test]
fn former_tenant_gets_no_identifier_that_was_withheld() {
    let server = Sandbox::new();
    server.sqlite("shop.sqlite", SHOP);
    server.write(
        "owners.toml",
        "tenant = 'tenants.id'
         owners.tenants.column = 'id'
         owners.orders.column = 'tenant_id'
         owners.customers.column = 'tenant_id'
         owners.users = { owner = 'person', columns = ['last_name'] }",
    );
    let service = Service::without_deliveries(server, ["1", "2", "3"]);
    for line in [
        "plan add nightly sqlite:shop.sqlite --each-tenant tenant_id --map owners.toml",
        "run nightly",
        "subject map sqlite:shop.sqlite",
    ] {
        service.ok(&Vec::from_iter(line.split(' ')));
    }
    service
        .server
        .sqlite("shop.sqlite", "DELETE FROM orders WHERE id = 1");
    assert_eq!(
        service.erase(&["--all-tenants"]).0,
        json!(["acme", "globex"])
    );
    assert_eq!(service.entry(0)["person"]["identifiers"], json!([]));
    let users = dump(service.node(0), "users", &[]).stdout;
    assert!(
        !users.contains("Archer") && users.contains("Baker"),
        "{users}"
    );
}

#[test]
fn namesake_with_the_same_key_and_another_address_stays() {
    let server = Sandbox::new();
    server.sqlite("shop.sqlite", SHOP);
    server.sqlite("shop.sqlite", "ALTER TABLE customers ADD first_name TEXT; UPDATE customers SET first_name = 'Alice', last_name = 'Archer'");
    let service = Service::new(server, "sqlite:shop.sqlite", "tenant_id", ["1", "2", "3"]);
    service.server.sqlite(
        "shop.sqlite",
        "DELETE FROM customers WHERE id = 2; UPDATE customers SET id = 2",
    );
    assert_eq!(
        service.erase(&["--all-tenants"]).0,
        json!(["acme", "globex"])
    );
    assert_eq!(service.list(2), None);
}

#[test]
fn orders_of_an_earlier_holder_of_the_address_do_not_count_as_hers() {
    let server = Sandbox::new();
    server.sqlite(
        "shop.sqlite",
        &SHOP.replace("PRIMARY KEY", "PRIMARY KEY AUTOINCREMENT"),
    );
    server.sqlite("shop.sqlite", "ALTER TABLE orders ADD email TEXT; UPDATE orders SET email = 'alice@example.org' WHERE id = 1");
    let service = Service::new(server, "sqlite:shop.sqlite", "tenant_id", ["1", "2", "3"]);
    for table in ["users", "customers", "orders"] {
        let sql =
            format!("UPDATE {table} SET email = 'archer@example.org' WHERE email = '{ALICE}'");
        service.server.sqlite("shop.sqlite", &sql);
    }
    change_carol(&service, "email = 'alice@example.org'");
    assert_erases(&service, &[], &["initech"], Some("acme"));
    assert_lacks_carol(&service);
}

pub(super) const NEW_ADDRESS: &str =
    "UPDATE customers SET email = 'alice@example.org' WHERE phone = '222';";
pub(super) const RENAME: &str = "ALTER TABLE customers RENAME TO clients;";

/// Delivers Carol and two others to `initech`, whose node keeps that delivery. Then delivers after each of the `changes`.
pub(super) fn history(start: &str, changes: &[&str]) -> Service {
    let server = Sandbox::new();
    server.sqlite("shop.sqlite", &format!("
        CREATE TABLE tenants (id INTEGER PRIMARY KEY);
        CREATE TABLE customers (id INTEGER PRIMARY KEY, tenant_id INT NOT NULL REFERENCES tenants, email TEXT, first_name TEXT, last_name TEXT, phone TEXT);
        CREATE TABLE orders (id INTEGER PRIMARY KEY, tenant_id INT NOT NULL REFERENCES tenants, customer_id INT REFERENCES customers, email TEXT);
        INSERT INTO tenants VALUES (1), (2), (3);
        INSERT INTO customers VALUES (2, 3, 'carol@example.org', 'Carol', 'Cook', '222'),
            (3, 3, 'namesake@example.org', 'Carol', 'Cook', '333'), (4, 3, 'dan@example.org', 'Dan', 'Day', '444'); {start}"));
    let service = Service::new(server, "sqlite:shop.sqlite", "tenant_id", ["1", "2", "3"]);
    keep_delivery(&service, "first.car");
    fs::remove_file(service.server.home().join("subjects/shop.toml")).expect("removes");
    for change in changes {
        service.server.sqlite("shop.sqlite", change);
        if change.contains("TABLE") {
            service.ok(&["plan", "accept", "nightly", "--yes"]);
        }
        service.ok(&["run", "nightly", "--only", "initech"]);
    }
    service.ok(&["subject", "map", "sqlite:shop.sqlite"]);
    service
}

pub(super) fn keep_delivery(service: &Service, name: &str) {
    let car = service.nodes[2].path(name).display().to_string();
    service.hosted(2, &["car", "export", "latest", &car]);
}

/// Returns the keys that a restore of a delivery gives `initech`.
pub(super) fn restored(service: &Service, car: &str, table: &str) -> String {
    let node = &service.nodes[2];
    node.write("list", service.list(2).expect("a list"));
    let rows = node
        .run(&["dump", car, table, "--format", "csv", "--erasures", "list"])
        .complete_unless(&["erasure-incomplete"])
        .stdout;
    Vec::from_iter(rows.lines().skip(1).filter_map(|row| row.split(',').next())).join(" ")
}

/// Asserts that the row 2 of the first delivery does not go without a word.
#[track_caller]
fn assert_in_doubt(service: &Service) {
    let rows = restored(service, "first.car", "customers");
    let dump = ["dump", "first.car", "customers", "--erasures", "list"];
    let is_named = service.nodes[2].run(&dump).stderr.contains("1 (id=2)");
    assert_eq!(rows, if is_named { "3 4" } else { "2 3 4" });
}

pub(super) const CONFIRM: [&str; 2] = ["--same-person-in", "initech"];

#[test]
fn follows_her_through_new_keys_and_renames() {
    let columns = "ALTER TABLE customers RENAME first_name TO given_name; ALTER TABLE customers RENAME last_name TO surname;
        ALTER TABLE customers RENAME id TO number";
    for change in [
        [NEW_ADDRESS, RENAME],
        [NEW_ADDRESS, columns],
        ["UPDATE customers SET id = 9 WHERE id = 2", NEW_ADDRESS],
    ] {
        let service = history("", &change);
        assert_erases(&service, &[], &["initech"], None);
        assert_eq!(restored(&service, "first.car", "customers"), "3 4");
    }
}

#[test]
fn version_without_proof_stays_until_the_operator_confirms() {
    let at_once = format!(
        "{NEW_ADDRESS} UPDATE customers SET first_name = 'Al', last_name = 'Wed', phone = '9' WHERE id = 2; {RENAME}"
    );
    let replaced = format!("{at_once} CREATE TABLE customers (id INTEGER PRIMARY KEY, tenant_id INT NOT NULL REFERENCES tenants, email TEXT, last_name TEXT);
        INSERT INTO customers VALUES (2, 3, 'eve@example.org', 'Eden')");
    let new_key = format!("{NEW_ADDRESS} UPDATE customers SET id = 9 WHERE id = 2");
    let gone = "DELETE FROM customers WHERE id = 2";
    let namesake =
        "INSERT INTO customers VALUES (2, 3, 'alice@example.org', 'Carol', 'Cook', '999')";
    let wed = "UPDATE customers SET id = 9, last_name = 'Wed' WHERE id = 2";
    let successor = "UPDATE customers SET first_name = 'Max' WHERE id = 2";
    for (start, changes, table) in [
        ("", &[at_once.as_str()][..], "clients"),
        ("", &[replaced.as_str()], "clients"),
        ("", &[wed, NEW_ADDRESS], "customers"),
        ("", &[new_key.as_str()], "customers"),
        (NEW_ADDRESS, &[successor], "customers"),
        (NEW_ADDRESS, &[gone, namesake], "customers"),
    ] {
        let service = history(start, changes);
        keep_delivery(&service, "last.car");
        assert_erases(&service, &[], &["initech"], Some("initech"));
        assert_eq!(restored(&service, "last.car", table), "3 4");
        assert_in_doubt(&service);
        assert_erases(&service, &CONFIRM, &["initech"], None);
        assert_eq!(restored(&service, "first.car", "customers"), "3 4");
    }
}

#[track_caller]
pub(super) fn assert_stays_open(service: &Service, reason: &str) {
    let (_, ran) = service.erase(&CONFIRM);
    let output = ran.stdout + &ran.stderr;
    assert!(
        output.contains(reason) && output.contains(r#""closed":false"#),
        "{output}"
    );
}

#[test]
fn row_in_the_database_keeps_the_request_open() {
    let guest = "INSERT INTO orders VALUES (5, 3, NULL, 'carol@example.org'), (6, 3, 2, 'carol@example.org')";
    let moved = "UPDATE customers SET email = 'new@example.org' WHERE id = 2";
    for (start, change, row) in [
        (NEW_ADDRESS, moved, "customers.id=2"),
        (guest, NEW_ADDRESS, "orders.id=5"),
    ] {
        let service = history(start, &[change]);
        for _ in 0..2 {
            assert_stays_open(&service, &format!(": `{row}`;"));
        }
        service.ok(&["subject", "erase", row, "--yes"]);
        assert_erases(&service, &[], &[], None);
        assert_eq!(restored(&service, "first.car", "customers"), "3 4");
        assert_eq!(restored(&service, "first.car", "orders"), "");
    }
}

#[test]
fn next_holder_of_her_address_stays_after_a_rename() {
    let change =
        format!("{NEW_ADDRESS} UPDATE customers SET email = 'carol@example.org' WHERE id = 4");
    let service = history("", &[&change, RENAME]);
    keep_delivery(&service, "last.car");
    assert_erases(&service, &[], &["initech"], None);
    assert_eq!(restored(&service, "first.car", "customers"), "3 4");
    assert_eq!(restored(&service, "last.car", "clients"), "3 4");
}

#[test]
fn address_alone_does_not_choose_between_two_holders() {
    let next = "DELETE FROM customers WHERE id = 2; INSERT INTO customers VALUES (9, 3, 'alice@example.org', 'Max', 'Cook', '222')";
    let service = history(NEW_ADDRESS, &[next, "DELETE FROM customers WHERE id = 9"]);
    let options = ["--tenant", "tenant_id=3", "--same-person-in", "initech"];
    assert_erases(&service, &options[..2], &["initech"], Some("initech"));
    assert_in_doubt(&service);
    assert_erases(&service, &options, &["initech"], None);
    assert_eq!(restored(&service, "first.car", "customers"), "3 4");
}

#[test]
fn undelivered_order_with_her_earlier_address_keeps_the_request_open_but_a_dropped_table_does_not()
{
    let users = "CREATE TABLE users (id INTEGER PRIMARY KEY, tenant_id INT NOT NULL REFERENCES tenants, email TEXT, last_name TEXT);
        INSERT INTO users VALUES (2, 3, 'eve@example.org', 'Eden')";
    let service = history(users, &[&format!("{NEW_ADDRESS} DROP TABLE users")]);
    service.server.sqlite("shop.sqlite", "INSERT INTO orders VALUES (5, 1, NULL, 'carol@example.org'); UPDATE customers SET phone = '9' WHERE id = 2");
    for _ in 0..2 {
        assert_stays_open(&service, ": `orders.id=5`;");
    }
    service.ok(&["subject", "erase", "orders.id=5", "--yes"]);
    assert_erases(&service, &[], &[], None);
    assert_eq!(restored(&service, "first.car", "customers"), "3 4");
    assert_eq!(restored(&service, "first.car", "users"), "2");
}
