//! Erasures reach the tenants that have had the person only in earlier deliveries.

use super::{ALICE, SHOP, Sandbox, Service, dump, fs, json};

#[test]
fn former_tenant_learns_only_what_it_had_and_an_earlier_holder_of_the_key_stays() {
    let service = Service::shop();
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
