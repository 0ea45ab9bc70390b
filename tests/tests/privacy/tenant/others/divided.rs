//! Exports of all tenants at once, from the schemas that can tell a tenant most about the others.

use std::fs;

use souverain_tests::{
    child,
    program::{CommandOutput, tree},
};

use super::{Service, service};

/// Returns the SQL in the newest snapshot of a home.
fn newest_sql(service: &Service, home: &str) -> String {
    service.ok(&format!("--home {home} get latest folder"));
    let folder = service.sandbox.path("folder");
    let recovered = child::command("sh")
        .args(["recover.sh", "../reader/identity.txt", "out"])
        .current_dir(&folder)
        .output();
    CommandOutput::of(recovered.expect("runs")).succeeded();
    let out = folder.join("out");
    let files = tree(&out).into_keys();
    let files = files.filter(|path| path.extension().is_some_and(|ending| ending == "sql"));
    let sql: String =
        (files.map(|path| fs::read_to_string(out.join(path)).expect("reads"))).collect();
    fs::remove_dir_all(folder).expect("removes");
    assert!(sql.contains("CREATE TABLE"), "{sql}");
    sql
}

/// Asserts that each delivery has the same SQL as the export that `one` selects with the id. Returns the first one.
fn assert_equals_single_exports(service: &Service, each: &str, one: &str, ids: &[&str]) -> String {
    let printed = service.ok("--home reader init");
    let mut words = printed.split_whitespace();
    let recipient = words.find(|word| word.starts_with("age1")).expect("a key");
    for id in ids {
        service.ok(&format!(
            "tenant add t{id} --id {id} --to {recipient} --tenants tenants"
        ));
    }
    service.ok(&format!("export DB --each-tenant {each} --tenants tenants"));
    let mut delivered = Vec::new();
    for id in ids {
        service.ok(&format!("--home reader export DB {one}{id}"));
        let sql = newest_sql(service, &format!("tenants/t{id}"));
        assert_eq!(sql, newest_sql(service, "reader"), "tenant {id}");
        delivered.push(sql);
    }
    delivered.swap_remove(0)
}

#[test]
fn deliveries_have_no_partitions_of_others() {
    let service = service(include_str!("partitions.sql"));
    let (each, one) = (
        "tenants.id --exclude-table logs",
        "--exclude-table logs --tenant tenants.id=",
    );
    let sql = assert_equals_single_exports(&service, each, one, &["1", "2"]);
    assert!(
        sql.contains("events_own") && !sql.contains("rival"),
        "{sql}"
    );
}

#[test]
fn deliveries_have_only_their_own_large_objects() {
    let service = Service::new();
    let (each, one) = (
        "tenant_id --map map.toml",
        "--map map.toml --tenant tenant_id=",
    );
    let sql = assert_equals_single_exports(&service, each, one, &["2", "3"]);
    assert_eq!(sql.matches("lo_create").count(), 3, "{sql}");
}

#[test]
fn column_with_the_names_of_schemas_selects_these_schemas() {
    let service = service(include_str!("schemas.sql"));
    let (each, one) = ("customers.schema_name", "--tenant-schema ");
    let sql = assert_equals_single_exports(&service, each, one, &["bluefin"]);
    assert!(
        sql.contains("bluefin.orders") && !sql.contains("rival"),
        "{sql}"
    );
    service.ok("plan add nightly DB --each-tenant schema --tenants tenants");
    let register = service.ok("tenant register --format json");
    assert!(register.contains("*.orders"), "{register}");
    for name in ["bluefin", "rival", "third"] {
        assert!(!register.contains(name), "{register}");
    }
}
