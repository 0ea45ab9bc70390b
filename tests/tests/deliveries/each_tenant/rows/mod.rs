//! A tenant is bound to its row, and a plan is tried before its first tenant.

mod bindings;

use std::fs;

use souverain_tests::program::{CommandOutput, of_type};

use super::{Ran, Service};
use crate::postgres::SERVER;

const SHOP: &str = "
    CREATE TABLE tenants (id INTEGER PRIMARY KEY, slug TEXT UNIQUE);
    CREATE TABLE orders (id INTEGER PRIMARY KEY, tenant_id INT NOT NULL REFERENCES tenants, item TEXT);
    INSERT INTO tenants VALUES (1, 'a'), (2, 'b');
    INSERT INTO orders VALUES (1, 1, 'acme-item'), (2, 2, 'bolt-item')";

impl Service {
    /// Returns a server that has delivered to acme and bolt.
    fn bound(source: &str, each: &str, ids: [&str; 2]) -> Self {
        let service = Self::without_tenants();
        service.change_shop(SHOP);
        service.add("acme", ids[0]);
        service.add("bolt", ids[1]);
        service
            .typed(&format!(
                "plan add nightly {source} --each-tenant {each} --tenants tenants"
            ))
            .succeeded();
        service.run(&[]).ended(0, &["delivered"; 2]);
        service
    }

    fn change_shop(&self, sql: &str) {
        self.sandbox.sqlite("shop.db", sql);
    }

    pub(super) fn typed(&self, line: &str) -> CommandOutput {
        let args = Vec::from_iter(line.split(' '));
        self.sandbox
            .run_with(&[("SOUVERAIN_TENANTS", "tenants")], &args)
    }

    fn orders(&self, name: &str) -> String {
        self.as_tenant(
            name,
            &["dump", "latest", "orders", "-i", "reader/identity.txt"],
        )
    }
}

#[test]
fn deleted_tenant_gets_nothing_of_its_successor_and_leaves_its_id() {
    let service = Service::bound("sqlite:shop.db", "tenant_id", ["1", "2"]);
    service
        .typed("plan check")
        .exited(0, "cannot see the reuse");
    service.change_shop("DELETE FROM orders WHERE id = 2; DELETE FROM tenants WHERE id = 2");
    service
        .run(&[])
        .ended(1, &["delivered", "failed"])
        .assert_says("tenant leave bolt");
    service
        .typed("tenant resume bolt --accept-row")
        .exited(1, "no tenant with the id");
    service.change_shop(
        "INSERT INTO tenants VALUES (2, 'c'); INSERT INTO orders VALUES (2, 2, 'cora-item')",
    );
    service
        .typed("tenant resume bolt")
        .exited(1, "--accept-row");
    service
        .typed("--home tenants/bolt export sqlite:shop.db --tenant tenants.id=2")
        .exited(1, "no longer leads to its row");
    fs::remove_dir_all(service.sandbox.path("home/delivery")).expect("removes the roster");
    service.run(&["--only", "bolt"]).ended(1, &["failed"]);
    service
        .typed("tenant leave bolt --without-receipt")
        .succeeded();
    service.add("cora", "2");
    service
        .sandbox
        .write("tenants/bolt/delivery/account.json", "{");
    let output = service.typed("status");
    let status = format!("{}{}", output.stdout, output.stderr);
    assert!(status.contains("tenant set bolt --id=2 "), "{status}");
    service.typed("tenant set bolt --id=2").succeeded();
    service
        .run(&[])
        .ended(0, &["delivered", "left", "delivered"]);
    assert!(service.orders("bolt").contains("bolt-item"));
    assert!(service.orders("cora").contains("cora-item"));

    service.change_shop("UPDATE orders SET tenant_id = 2; DELETE FROM tenants WHERE id = 1");
    let left = service
        .typed("tenant leave acme --without-receipt")
        .succeeded();
    assert_eq!(left.stdout.matches("\ndelivery ").count(), 1);
}

#[test]
fn new_name_stops_a_tenant_only_together_with_other_rows() {
    let service = Service::bound("sqlite:shop.db", "tenants.id", ["1", "2"]);
    service.change_shop("UPDATE tenants SET slug = 'renamed' WHERE id = 1; UPDATE orders SET item = 'bolt-next' WHERE id = 2");
    service.run(&[]).ended(0, &["delivered"; 2]);

    service.change_shop(
        "REPLACE INTO tenants VALUES (2, 'c'); REPLACE INTO orders VALUES (2, 2, 'cora-item')",
    );
    service
        .typed("--home tenants/bolt export sqlite:shop.db --tenant tenants.id=2")
        .exited(1, "and other data");
    for _night in 0..2 {
        service
            .run(&[])
            .ended(1, &["delivered", "failed"])
            .assert_says("tenant resume bolt --accept-row");
    }
    assert!(service.orders("bolt").contains("bolt-next"));

    service.typed("tenant resume bolt --accept-row").succeeded();
    service.run(&[]).ended(0, &["delivered"; 2]);
    assert!(service.orders("bolt").contains("cora-item"));
}

#[test]
fn whole_database_enters_a_hosted_home_only_with_consent() {
    let service = Service::bound("sqlite:shop.db", "tenants.id", ["1", "2"]);
    let in_home = |line: &str| service.typed(&format!("--home tenants/acme {line}"));

    for line in [
        "export sqlite:shop.db",
        "anonymize sqlite:shop.db --rules rules.toml",
    ] {
        in_home(line).exited(2, "`--whole-database`");
    }
    assert_eq!(service.snapshots("acme"), 1);

    in_home("export sqlite:shop.db --tenant tenants.id=1").succeeded();
    in_home("export sqlite:shop.db --whole-database").succeeded();
}

#[test]
fn tenants_with_swapped_slugs_follow_their_rows() {
    let service = Service::bound("sqlite:shop.db", "tenants.slug", ["a", "b"]);
    service.change_shop(
        "UPDATE tenants SET slug = NULL; UPDATE tenants SET slug = iif(id = 1, 'b', 'a')",
    );
    service
        .run(&[])
        .ended(1, &["failed"; 2])
        .assert_says("--follow-row");
    service
        .typed("tenant resume --all --accept-row")
        .exited(1, "another id");
    service
        .typed("tenant resume acme --id b")
        .exited(1, "belongs to the tenant bolt");
    let tried = service.typed("tenant resume --all --follow-row --dry-run");
    assert_eq!(tried.succeeded().stdout.matches("would resume").count(), 2);
    service.typed("tenant resume acme --follow-row").succeeded();
    service.run(&[]).ended(0, &["delivered"; 2]);
    for name in ["acme", "bolt"] {
        assert!(service.orders(name).contains(&format!("{name}-item")));
        assert!(service.log(name).contains("followed"));
    }
    service
        .typed("--home tenants/acme export sqlite:shop.db --tenant tenants.slug=a")
        .exited(1, "its new id");
}

#[test]
fn tenant_with_a_schema_is_bound_to_the_row_that_names_it() {
    let url = SERVER.create_database("bound_schemas");
    SERVER.psql(
        &url,
        "CREATE TABLE clients (id serial PRIMARY KEY, schema_name text UNIQUE);
        INSERT INTO clients (schema_name) VALUES ('a'), ('b');
        CREATE SCHEMA a CREATE TABLE orders (id int); CREATE SCHEMA b CREATE TABLE orders (id int)",
    );
    let service = Service::bound(&url, "schema", ["a", "b"]);
    SERVER.psql(&url, "ALTER TABLE clients ALTER id TYPE bigint; DELETE FROM clients WHERE id = 2; INSERT INTO clients (schema_name) VALUES ('b')");
    service
        .run(&[])
        .ended(1, &["delivered", "failed"])
        .assert_says("another row");
    SERVER.psql(&url, "DROP SCHEMA a CASCADE");
    service
        .typed("tenant leave acme --without-receipt")
        .succeeded();
}

#[test]
fn plan_stays_while_its_promise_cannot_be_ended() {
    let service = Service::bound("sqlite:shop.db", "tenants.id", ["1", "2"]);
    let [home, away] = ["tenants/bolt", "away"].map(|path| service.sandbox.path(path));
    fs::rename(&home, &away).expect("moves");
    service
        .typed("plan remove nightly --yes")
        .exited(1, "the promise to bolt");
    fs::rename(&away, &home).expect("moves");
    service.typed("plan remove nightly --yes").succeeded();
    assert_eq!(service.entries("bolt", "promise"), 2);
}

#[test]
fn plan_that_cannot_work_is_named_before_the_first_tenant() {
    let service = Service::without_tenants();
    service.change_shop(SHOP);
    service.sandbox.write("uploads/1/logo", "a");
    let cases = [
        ("customers.id", "customers"),
        ("tenants.id --files media/{id}/**", "media"),
        ("tenants.id --files uploads/{name}/**", "unknown name"),
        ("tenants.id --files uploads/{orders.scan}", "scan"),
        ("schema", "PostgreSQL"),
    ];
    for (number, (options, cause)) in cases.into_iter().enumerate() {
        service
            .typed(&format!(
                "plan add p{number} sqlite:shop.db --each-tenant {options}"
            ))
            .exited(0, cause);
        for line in [
            format!("plan check p{number}"),
            format!("run p{number} --dry-run"),
        ] {
            let output = service.typed(&line);
            assert_ne!(output.code, Some(0), "{options}: {line}");
            output.assert_stderr_has(cause);
        }
    }
    let added = service
        .typed("plan add good sqlite:shop.db --each-tenant tenants.id --files uploads/{id}/**");
    let said = added.succeeded().stderr;
    assert!(
        !said.contains("cannot") && !said.contains("matches no"),
        "{said}"
    );
    service.typed("run good --dry-run").succeeded();
    for (name, options) in [
        ("prefix", "tenants.id --files uploads/t-{id}/**"),
        ("ending", "tenants.id --files uploads/{id}/*.pdf"),
        ("slug", "tenants.slug --files uploads/{id}/**"),
    ] {
        for line in [
            format!("plan add {name} sqlite:shop.db --each-tenant {options}"),
            format!("plan check {name}"),
        ] {
            service.typed(&line).exited(0, "matches no file");
        }
    }
}

#[test]
fn shared_table_waits_for_a_decision_after_its_grant_is_deleted() {
    let service = Service::without_tenants();
    service.change_shop(&format!(
        "{SHOP}; CREATE TABLE layouts (id INTEGER PRIMARY KEY, name TEXT); INSERT INTO layouts VALUES (1, 'plain');
        CREATE TABLE shares (tenant_id INT NOT NULL REFERENCES tenants, item_type TEXT, item_id INT, role TEXT);
        INSERT INTO shares VALUES (1, 'Order', 1, 'reader')"
    ));
    service.add("acme", "1");
    service
        .typed("plan add nightly sqlite:shop.db --each-tenant tenants.id --shared layouts --tenants tenants")
        .succeeded();
    service.run(&[]).ended(0, &["delivered"]);

    let draft = "export sqlite:shop.db --each-tenant tenants.id --shared layouts --draft";
    let draft = service.sandbox.ok(&Vec::from_iter(draft.split(' ')));
    fs::write(service.sandbox.path("map.toml"), draft).expect("writes");

    for change in [
        "INSERT INTO layouts VALUES (2, 'of bolt'); INSERT INTO shares VALUES (2, 'Layout', 2, 'owner')",
        "DELETE FROM shares WHERE item_type = 'Layout'",
    ] {
        service.change_shop(change);
        service
            .run(&[])
            .ended(1, &["delivered"])
            .assert_says("the type Layout");
    }
    service
        .typed("plan check nightly")
        .exited(1, "the type Layout");
    service
        .typed("export sqlite:shop.db --tenant tenants.id=1 --map map.toml")
        .exited(2, "the type Layout");

    service.typed("plan accept nightly --yes").succeeded();
    service.run(&[]).ended(0, &["delivered"]);
    assert!(!service.content("tenants/acme").contains("of bolt"));
}

#[test]
fn shared_table_waits_for_a_decision_after_its_new_column_is_dropped() {
    let service = Service::without_tenants();
    service.change_shop(&format!(
        "{SHOP}; CREATE TABLE layouts (id INTEGER PRIMARY KEY, name TEXT); INSERT INTO layouts VALUES (1, 'plain')"
    ));
    service.add("acme", "1");
    service
        .typed("plan add nightly sqlite:shop.db --each-tenant tenants.id --shared layouts --tenants tenants")
        .succeeded();

    for change in [
        "ALTER TABLE layouts ADD tenant_id INT; INSERT INTO layouts VALUES (2, 'of bolt', 2)",
        "ALTER TABLE layouts DROP tenant_id",
    ] {
        service.change_shop(change);
        service
            .run(&[])
            .ended(1, &["delivered"])
            .assert_says("tenant_id");
        assert!(!service.content("tenants/acme").contains("of bolt"));
    }

    let map = service.sandbox.path("home/plans/nightly.map.toml");
    let committed = fs::read(&map).expect("reads");
    let accepted = service.typed("plan accept nightly --yes").succeeded();
    assert!(accepted.stdout.contains("stop giving each tenant all rows"));
    service.run(&[]).ended(0, &["delivered"]);

    // A deployment brings back the earlier map.
    fs::write(&map, &committed).expect("writes");
    service
        .run(&[])
        .ended(1, &["delivered"])
        .assert_says("tenant_id");

    fs::write(service.sandbox.path("map.toml"), committed).expect("writes");
    service.typed("plan remove nightly --yes").succeeded();
    service
        .typed("plan add nightly sqlite:shop.db --each-tenant tenants.id --shared layouts --map map.toml --tenants tenants")
        .succeeded();
    service
        .run(&[])
        .ended(1, &["delivered"])
        .assert_says("tenant_id");
    assert!(!service.content("tenants/acme").contains("of bolt"));
}

#[test]
fn reuse_is_seen_without_an_earlier_time_in_the_same_column() {
    let service = Service::bound("sqlite:shop.db", "tenants.id", ["1", "2"]);
    service.change_shop("ALTER TABLE tenants ADD created_at; UPDATE tenants SET created_at = '2020-01-01' WHERE id = 1");
    service.typed("plan accept nightly --yes").succeeded();
    service.run(&[]).ended(0, &["delivered"; 2]);
    service.change_shop("ALTER TABLE tenants RENAME created_at TO inserted_at; UPDATE tenants SET inserted_at = datetime() WHERE id = 2");
    service.run(&[]).ended(1, &["delivered", "failed"]);
}

#[test]
fn row_and_requests_of_a_tenant_never_go_to_another_one() {
    let service = Service::bound("sqlite:shop.db", "tenants.slug", ["a", "b"]);
    for id in ["a", "b"] {
        service
            .typed(&format!(
                "subject requests add access {id}@example.org --tenant tenants.slug={id}"
            ))
            .succeeded();
    }
    service.change_shop("DELETE FROM orders WHERE id = 2; DELETE FROM tenants WHERE id = 2; UPDATE tenants SET slug = 'b'");
    let listed = service.as_tenant("bolt", &["list"]);
    let cid = listed.split(' ').next().expect("a delivery");
    service.typed(&format!("import {cid} --into sqlite:shop.db --put-back --tenant tenants.slug=b -i reader/identity.txt")).exited(1, "belongs to another row");
    service.run(&[]).ended(1, &["failed"; 2]);
    service
        .typed("tenant resume --all --accept-row")
        .exited(1, "cannot resume");
    service
        .typed("tenant resume bolt --accept-row --dry-run")
        .exited(0, "the row of the tenant acme");
    service
        .typed("tenant leave bolt --without-receipt")
        .succeeded();
    service.typed("tenant resume acme --follow-row").succeeded();
    let requests = service
        .typed("subject requests --json")
        .succeeded()
        .objects();
    assert_eq!(requests[0]["tenant"], "tenants.slug=b");
    assert_eq!(requests[1]["tenant"], "tenants.slug=b (until bolt left)");
}

#[test]
fn new_plan_for_a_moved_database_keeps_the_rows() {
    for (ends_old_plan, renumbered, code, outcomes) in [
        (false, "id = 2", 1, ["delivered", "failed"]),
        (true, "true", 1, ["failed"; 2]),
        // This is a second database, in which only the slugs agree.
        (false, "true", 1, ["failed"; 2]),
    ] {
        let service = Service::bound("sqlite:shop.db", "tenants.slug", ["a", "b"]);
        let sql = format!(
            "{SHOP}; DELETE FROM orders; UPDATE tenants SET id = id + 5 WHERE {renumbered}"
        );
        service.sandbox.sqlite("new.db", &sql);
        if ends_old_plan {
            service.typed("plan remove nightly --yes").succeeded();
        }
        service
            .typed("plan add new sqlite:new.db --each-tenant tenants.slug")
            .succeeded();
        Ran::of(service.typed("run new --json")).ended(code, &outcomes);
    }
}
