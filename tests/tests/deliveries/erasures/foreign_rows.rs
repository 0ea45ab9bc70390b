//! An erasure reaches each delivery that holds the person, also as a row of another tenant or of a shared table.

use serde_json::{Value, json};
use souverain_tests::program::{Sandbox, of_type};

use super::{ALICE, Service, dump};

/// Alice is a customer of the first store. The table of authors is shared.
const STORES: &str = "
    CREATE TABLE stores (id INTEGER PRIMARY KEY);
    CREATE TABLE customers (id INTEGER PRIMARY KEY, store_id INTEGER NOT NULL REFERENCES stores, email TEXT, last_name TEXT);
    CREATE TABLE authors (id INTEGER PRIMARY KEY, email TEXT, last_name TEXT);
    INSERT INTO stores VALUES (1), (2), (3);
    INSERT INTO customers VALUES (7, 1, 'alice@example.org', 'Archer'), (8, 2, 'bob@example.org', 'Baker'), (9, 3, 'carol@example.org', 'Cook');
    INSERT INTO authors VALUES (1, 'dan@example.org', 'Dyer'), (2, 'eve@example.org', 'Ellis');";
const RULES: &str = "
    tenant = 'stores.id'
    shared = ['authors']
    personal.customers.identifiers = ['email']
    personal.authors.identifiers = ['email']";
/// A rental belongs to the store of its customer, and to that of its copy.
const RENTALS: [&str; 2] = [
    "CREATE TABLE copies (id INTEGER PRIMARY KEY, store_id INTEGER NOT NULL REFERENCES stores);
     CREATE TABLE rentals (id INTEGER PRIMARY KEY, customer_id INTEGER NOT NULL REFERENCES customers, copy_id INTEGER NOT NULL REFERENCES copies);
     CREATE TABLE payments (id INTEGER PRIMARY KEY, rental_id INTEGER NOT NULL REFERENCES rentals);
     CREATE TABLE fans (id INTEGER PRIMARY KEY, store_id INTEGER NOT NULL REFERENCES stores, email TEXT);
     INSERT INTO copies VALUES (1, 1), (2, 2), (3, 3);
     INSERT INTO rentals VALUES (1, 7, 1), (2, 7, 2), (3, 8, 2), (4, 9, 3), (5, 8, 1);
     INSERT INTO payments VALUES (1, 1), (2, 2), (3, 3), (4, 4), (5, 5);
     INSERT INTO fans VALUES (1, 1, 'alice@example.org')",
    "not-personal = ['stores', 'copies']
     personal.fans.identifiers = ['email']
     personal.rentals.via = ['customer_id']
     personal.payments.via = ['rental_id']",
];
/// The second store needs Alice only through a shelf of the first, and two tables that are not personal.
const SHELVES: [&str; 2] = [
    "CREATE TABLE shelves (id INTEGER PRIMARY KEY, store_id INTEGER NOT NULL REFERENCES stores, sponsor_id INTEGER REFERENCES customers);
     CREATE TABLE loans (id INTEGER PRIMARY KEY, store_id INTEGER NOT NULL REFERENCES stores, shelf_id INTEGER REFERENCES shelves);
     INSERT INTO shelves VALUES (1, 1, 7), (2, 2, 8);
     INSERT INTO loans VALUES (1, 2, 1), (2, 2, 2), (3, 2, 2), (4, 1, 1), (5, 1, 1);
     INSERT INTO customers VALUES (10, 2, 'alice@example.org', 'Archer')",
    "not-personal = ['stores', 'shelves', 'loans']",
];
const ORDERS: [&str; 2] = [
    "CREATE TABLE orders (id INTEGER PRIMARY KEY, store_id INTEGER NOT NULL REFERENCES stores, customer_id INTEGER REFERENCES customers, last_name TEXT);
     INSERT INTO orders VALUES (1, 2, 7, 'Archer'), (2, 2, 8, 'Baker'), (3, 2, 8, 'Baker'), (4, 1, 7, 'Archer'), (5, 1, 7, 'Archer')",
    "not-personal = ['stores']
     personal.orders.via = ['customer_id']",
];

impl Service {
    fn stores([sql, rules]: [&str; 2], foreign_rows: &str) -> Self {
        let service = Self::without_deliveries(Sandbox::new(), ["1", "2", "3"]);
        let server = &service.server;
        server.sqlite("shop.sqlite", &format!("{STORES}{sql}"));
        let map = service.ok(&["subject", "map", "sqlite:shop.sqlite"]).stdout;
        let database = server.path("shop.sqlite").display().to_string();
        let text = format!("database = 'sqlite:{database}'\n{rules}{RULES}");
        std::fs::write(map.trim(), text).expect("writes");
        let export = "export sqlite:shop.sqlite --each-tenant stores.id --foreign-rows";
        service.ok(&Vec::from_iter(export.split(' ').chain([foreign_rows])));
        service
    }
}

/// Returns the keys of the rows that a restore gives, for each of some tables.
fn keys<const N: usize>(node: &Sandbox, tables: [&str; N]) -> [String; N] {
    tables.map(|table| {
        let csv = dump(node, table, &[]).stdout;
        let keys = csv.lines().skip(1).flat_map(|line| line.split(',').next());
        keys.collect::<Vec<_>>().join(" ")
    })
}

/// Returns the number of hashed rows for each table of an entry.
fn hashed_rows(entry: &Value) -> Value {
    let tables = entry["person"]["rows"].as_object().expect("tables").iter();
    let count = |rows: &Value| rows.as_object().expect("rows").len();
    tables.map(|(name, rows)| (name, count(rows))).collect()
}

#[test]
fn rows_that_two_tenants_have_leave_both_deliveries() {
    let service = Service::stores(RENTALS, "include");
    let (tenants, _) = service.erase(&["--all-tenants"]);
    assert_eq!(tenants, json!(["acme", "globex"]));
    let tables = ["customers", "rentals", "payments"];
    assert_eq!(keys(service.node(0), tables), ["8", "5", "5"]);
    assert_eq!(keys(service.node(1), tables), ["8", "3 5", "3 5"]);
    let [acme, globex] = [0, 1].map(|tenant| hashed_rows(&service.entry(tenant)));
    assert_eq!(acme, json!({"customers": 1, "fans": 1}));
    assert_eq!(globex, json!({"customers": 1}));
    assert_eq!(service.list(2), None);
}

#[test]
fn erasure_for_one_tenant_reaches_only_its_rows_in_the_deliveries_of_others() {
    let service = Service::stores(SHELVES, "include");
    let (tenants, _) = service.erase(&["--tenant", "store_id=1"]);
    assert_eq!(tenants, json!(["acme", "globex"]));
    assert_eq!(hashed_rows(&service.entry(1)), json!({"customers": 1}));
    let node = service.node(1);
    assert_eq!(keys(node, ["customers", "loans"]), ["8 10", "1 2 3"]);
    assert_eq!(
        dump(node, "shelves", &[]).stdout,
        "id,store_id,sponsor_id\n1,1,\n2,2,8\n"
    );
}

#[test]
fn tenant_that_got_no_foreign_rows_gets_no_hash_of_them() {
    let service = Service::stores(SHELVES, "unlink");
    let (tenants, _) = service.erase(&["--tenant", "store_id=1"]);
    assert_eq!((tenants, service.list(1)), (json!(["acme"]), None));

    let service = Service::stores(ORDERS, "unlink");
    let (tenants, _) = service.erase(&["--all-tenants"]);
    assert_eq!(tenants, json!(["acme", "globex"]));
    let entry = service.entry(1);
    assert_eq!(hashed_rows(&entry), json!({"orders": 1}));
    assert_eq!(entry["person"]["identifiers"], json!([]));
    assert_eq!(keys(service.node(1), ["orders"]), ["2 3"]);
}

#[test]
fn person_in_a_shared_table_leaves_all_deliveries() {
    let service = Service::stores(RENTALS, "include");
    let ran = service.ok(&["subject", "erase", "dan@example.org", "--yes", "--json"]);
    let erased = of_type(&ran.objects(), "subject_erased");
    assert_eq!(erased[0]["tenants"], json!(["acme", "globex", "initech"]));
    assert_eq!(keys(service.node(2), ["authors"]), ["2"]);
    assert!(
        dump(service.node(0), "customers", &[])
            .stdout
            .contains(ALICE)
    );
}
