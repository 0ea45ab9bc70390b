//! A tenant is bound to its row, also before its first delivery and after a move.

use super::*;

#[test]
fn tenant_is_bound_as_soon_as_it_has_an_id_and_a_plan() {
    let service = Service::without_tenants();
    service.change_shop(&format!(
        "{SHOP}; DELETE FROM orders; INSERT INTO tenants VALUES (3, 'c'), (4, 'd')"
    ));
    service.sandbox.sqlite(
        "trial.db",
        &format!("{SHOP}; INSERT INTO tenants VALUES (9, 'd')"),
    );
    service.add("acme", "a");
    service.add("dora", "d");
    service
        .typed("plan add nightly sqlite:trial.db --each-tenant tenants.slug --tenants tenants")
        .succeeded();
    service
        .typed("plan set nightly sources=sqlite:shop.db")
        .succeeded();
    service.add("bolt", "b");
    service.add("cora", "wrong");
    service
        .run(&["--only", "cora", "--dry-run"])
        .assert_says("`souverain tenant suspend cora ");
    service.typed("tenant set cora --id c").succeeded();
    service.change_shop("UPDATE tenants SET id = id + 10 WHERE id < 4");
    service
        .run(&[])
        .ended(1, &["failed", "failed", "failed", "delivered"])
        .assert_says("another row");
}

#[test]
fn reuse_of_an_undated_row_is_seen_before_the_first_run() {
    let service = Service::without_tenants();
    service.change_shop(&format!("{SHOP}; ALTER TABLE tenants ADD created_at"));
    service.add("acme", "1");
    service.add("bolt", "2");
    service
        .typed("plan add nightly sqlite:shop.db --each-tenant tenants.id --tenants tenants")
        .succeeded();
    service.change_shop("UPDATE tenants SET created_at = iif(id = 1, '2020-01-01', datetime())");
    service
        .run(&[])
        .ended(1, &["delivered", "failed"])
        .assert_says("another row");
}

#[test]
fn snapshot_of_the_operator_does_not_overwrite_a_successor() {
    let service = Service::bound("sqlite:shop.db", "tenants.slug", ["a", "b"]);
    let put_back = |tag: &str, id: &str| {
        service.typed(&format!(
            "import {tag} --into sqlite:shop.db --put-back --tenant tenants.slug={id}"
        ))
    };
    service.typed("export sqlite:shop.db --tag old").succeeded();
    service.change_shop("DELETE FROM orders; UPDATE tenants SET id = 3 WHERE id = 2");
    service.typed("export sqlite:shop.db --tag new").succeeded();
    put_back("old", "b").exited(1, "belongs to another row");
    put_back("old", "a").succeeded();
    service.run(&["--only", "bolt"]).ended(1, &["failed"]);
    put_back("old", "b").exited(1, "belongs to another row");
    service
        .typed("tenant leave bolt --without-receipt")
        .succeeded();
    service.add("cora", "b");
    put_back("old", "b").exited(1, "belongs to another row");
    put_back("new", "b").succeeded();
}

#[test]
fn successor_without_facts_is_spared_after_a_release_and_a_removal() {
    for release in ["leave bolt --without-receipt", "remove bolt --yes"] {
        let service = Service::bound("sqlite:shop.db", "tenants.id", ["1", "2"]);
        let put_back = |tag: &str, tenant: &str| {
            service.typed(&format!(
                "import {tag} --into sqlite:shop.db --put-back --tenant tenants.{tenant}"
            ))
        };
        service.typed("export sqlite:shop.db --tag old").succeeded();
        service.change_shop("DELETE FROM orders WHERE id = 2; DELETE FROM tenants WHERE id = 2");
        service.run(&["--only", "bolt"]).ended(1, &["failed"]);
        service.typed(&format!("tenant {release}")).succeeded();
        service.change_shop("INSERT INTO tenants VALUES (2, 'b')");
        service.add("cora", "2");
        service.run(&["--only", "cora"]).ended(0, &["delivered"]);
        for tenant in ["id=2", "slug=b"] {
            put_back("old", tenant).exited(1, "belongs to another row");
        }
        put_back("old", "id=1").succeeded();
        service.typed("export sqlite:shop.db --tag new").succeeded();
        put_back("new", "id=2").succeeded();
    }
}

#[test]
fn retrieval_period_outlasts_a_lost_account() {
    let service = Service::bound("sqlite:shop.db", "tenants.id", ["1", "2"]);
    service
        .typed("tenant leave acme --without-receipt")
        .succeeded();
    let account = "tenants/acme/delivery/account.json";
    let remove = || service.typed("tenant remove acme --yes");
    service.sandbox.write(account, "{");
    remove().exited(1, "retrieval period");
    fs::remove_file(service.sandbox.path(account)).expect("removes");
    remove().exited(1, "retrieval period");
}

#[test]
fn row_that_is_much_younger_than_its_unbound_tenant_stops_it() {
    let service = Service::without_tenants();
    service.add("acme", "1");
    service.add("bolt", "2");
    // The first row follows its tenant at once, in the easternmost time zone.
    service.change_shop(&format!(
        "{SHOP}; ALTER TABLE tenants ADD created_at;
        UPDATE tenants SET created_at = datetime('now', iif(id = 1, '+14 hours', '+2 days'))"
    ));
    service
        .typed("plan add nightly sqlite:shop.db --each-tenant tenants.id --tenants tenants")
        .succeeded();
    service
        .run(&[])
        .ended(1, &["delivered", "failed"])
        .assert_says("created after the tenant");
    service.typed("tenant resume bolt --accept-row").succeeded();
    service.run(&[]).ended(0, &["delivered"; 2]);
}

#[test]
fn row_that_is_younger_than_the_first_delivery_is_seen_without_a_binding() {
    let service = Service::bound("sqlite:shop.db", "tenants.id", ["1", "2"]);
    service.change_shop(
        "ALTER TABLE tenants ADD created_at;
        UPDATE tenants SET created_at = iif(id = 1, '2020-01-01', strftime('%Y-%m-%d %H:%M:%f'))",
    );
    service.typed("plan accept nightly --yes").succeeded();
    service.run(&[]).ended(0, &["delivered"; 2]);
    // Earlier versions had neither a roster nor bindings.
    fs::remove_dir_all(service.sandbox.path("home/delivery")).expect("removes the roster");
    for file in [
        "tenants/acme/delivery/row.json",
        "tenants/bolt/delivery/row.json",
    ] {
        fs::remove_file(service.sandbox.path(file)).expect("removes");
    }
    service
        .typed("--home tenants/bolt export sqlite:shop.db --tenant tenants.id=2")
        .exited(1, "no longer leads to its row");
    service.run(&[]).ended(1, &["delivered", "failed"]);
}

#[test]
fn moved_database_is_recognised_for_an_id_that_returns_later() {
    let service = Service::bound("sqlite:shop.db", "tenants.slug", ["a", "b"]);
    let sql = format!("{SHOP}; DELETE FROM orders; DELETE FROM tenants WHERE id = 2");
    service.sandbox.sqlite("new.db", &sql);
    service
        .typed("plan add new sqlite:new.db --each-tenant tenants.slug")
        .succeeded();
    let run = || Ran::of(service.typed("run new --json"));
    run().ended(1, &["delivered", "failed"]);
    service
        .sandbox
        .sqlite("new.db", "INSERT INTO tenants VALUES (7, 'b')");
    run()
        .ended(1, &["delivered", "failed"])
        .assert_says("another row");
}

#[test]
fn erasure_skips_a_reused_id_without_a_binding_and_at_a_new_address() {
    for is_moved in [false, true] {
        let service = Service::bound("sqlite:shop.db", "tenants.slug", ["a", "b"]);
        let path = |name: &str| service.sandbox.path(name);
        service.change_shop(
            "DELETE FROM orders; UPDATE tenants SET id = 3 WHERE id = 2;
            CREATE TABLE users (id INTEGER PRIMARY KEY, tenant_id INT REFERENCES tenants, email TEXT);
            INSERT INTO users SELECT id, id, 'ann@example.org' FROM tenants",
        );
        if is_moved {
            fs::create_dir(path("new")).expect("creates");
            fs::rename(path("shop.db"), path("new/shop.db")).expect("moves");
            service.typed("subject map sqlite:new/shop.db").succeeded();
        } else {
            service.change_shop(
                "ALTER TABLE tenants ADD created_at;
                UPDATE tenants SET created_at = iif(id = 1, '2020-01-01', datetime('now', '+2 days'))",
            );
            fs::remove_dir_all(path("home/delivery")).expect("removes the roster");
            fs::remove_file(path("tenants/acme/delivery/row.json")).expect("removes");
            fs::remove_file(path("tenants/bolt/delivery/row.json")).expect("removes");
            service.typed("subject map sqlite:shop.db").succeeded();
        }
        let output = service
            .typed("subject erase ann@example.org --all-tenants --yes --json")
            .incomplete();
        let erased = of_type(&output.objects(), "subject_erased");
        assert_eq!(erased[0]["tenants"], serde_json::json!(["acme"]));
        Ran::of(output).assert_says("the tenant bolt: its id no longer leads to its row");
        assert!(path("tenants/acme/subjects").exists());
        assert!(!path("tenants/bolt/subjects").exists());
    }
}

#[test]
fn id_of_a_departed_tenant_is_free_as_soon_as_it_has_a_new_row() {
    let service = Service::bound("sqlite:shop.db", "tenants.slug", ["a", "b"]);
    service
        .typed("tenant leave bolt --without-receipt")
        .succeeded();
    let add = format!("tenant add cora --id b --to {}", service.recipient);
    service.typed(&add).exited(1, "belongs to the tenant bolt");
    service.change_shop("DELETE FROM orders; UPDATE tenants SET id = 3 WHERE id = 2");
    service.typed(&add).succeeded();
}

#[test]
fn export_of_a_replica_inherits_the_bindings() {
    let service = Service::bound("sqlite:shop.db", "tenants.slug", ["a", "b"]);
    service.change_shop(
        "DELETE FROM orders WHERE id = 2; DELETE FROM tenants WHERE id = 2;
         INSERT INTO tenants VALUES (3, 'b'); INSERT INTO orders VALUES (3, 3, 'cora-item')",
    );
    let path = |name| service.sandbox.path(name);
    fs::copy(path("shop.db"), path("replica.db")).expect("copies");
    service
        .typed("export sqlite:replica.db --each-tenant tenants.slug --tenants tenants")
        .exited(1, "belongs to another row");
    assert!(service.orders("bolt").contains("bolt-item"));
}

#[test]
fn one_other_row_does_not_make_a_database_unrelated() {
    let service = Service::without_tenants();
    service.change_shop(SHOP);
    service.add("bolt", "b");
    let add = |plan: &str| {
        let line = format!("plan add {plan} --each-tenant tenants.slug --tenants tenants");
        service.typed(&line).succeeded();
    };
    add("nightly sqlite:shop.db");
    service.run(&[]).ended(0, &["delivered"]);
    service.sandbox.sqlite("moved.db", &SHOP.replace('2', "3"));
    add("moved sqlite:moved.db");
    service
        .typed("run moved")
        .exited(1, "belongs to another row");
    service.typed("tenant resume bolt --accept-row").succeeded();
    service.typed("run moved").succeeded();
    service.run(&[]).ended(0, &["delivered"]);
}
