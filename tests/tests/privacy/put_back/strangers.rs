//! Rows of other customers that a snapshot does not have.

use super::{Shop, TENANT};

#[test]
fn delivery_deletes_no_row_of_another_tenant_silently() {
    let shop = Shop::sqlite();
    shop.sql(
        "CREATE TABLE files (id text PRIMARY KEY, tenant_id integer NOT NULL REFERENCES tenants, created_at text);
         INSERT INTO files VALUES ('own', 1, '2020-01-01 10:00:00'), ('moved', 2, '2021-01-01 10:00:00')",
    );
    let delivery = shop.export(TENANT);
    shop.sql("DELETE FROM files WHERE id = 'own'; INSERT INTO files VALUES ('new', 1, datetime('now', '+1 day'))");
    let import = shop.put_back(&delivery, "").succeeded();
    assert_eq!(import.stderr, "");
    assert_eq!(shop.undo(&import).stderr, "");

    shop.sql(
        "UPDATE notes SET tenant_id = 1, user_id = 1 WHERE id = 2; UPDATE files SET tenant_id = 1",
    );
    shop.assert_refuses(&delivery, "", "notes id=2, by its id");
    shop.assert_refuses(&delivery, "--dry-run", "files id=moved, by its created_at");
    shop.put_back(&delivery, "--delete-older-rows").succeeded();
    assert_eq!(shop.sql("SELECT id FROM files"), "own");

    shop.sql("UPDATE tickets SET user_id = 1 WHERE id = 2");
    shop.assert_refuses(&delivery, "", "from another tenant:\n  tickets id=2");
    shop.run(&super::undo_command(&import))
        .failed(1, "tickets id=2");
}

#[test]
fn successor_is_recognised_without_a_roster() {
    let shop = Shop::sqlite();
    shop.sql("ALTER TABLE tenants ADD created_at text DEFAULT '2020-01-01'");
    let snapshots = [shop.export(""), shop.export(TENANT)];
    shop.sql("UPDATE tenants SET name = 'Next', created_at = '2024-01-01' WHERE id = 1");
    let next = shop.rows();
    for snapshot in &snapshots {
        shop.assert_refuses(snapshot, "", "belongs to another row");
    }
    let [whole, _] = &snapshots;
    shop.run(&format!(
        "import {whole} --into DB --tenant tenant_id=1 --put-back"
    ))
    .failed(1, "belongs to another row");
    let import = shop.put_back(whole, "--accept-row").succeeded();
    assert_ne!(shop.rows(), next);
    shop.undo(&import);
    assert_eq!(shop.rows(), next);
}

#[test]
fn successor_is_recognised_by_a_column_that_the_snapshot_lacks() {
    let shop = Shop::sqlite();
    let whole = shop.export("");
    let later = "UPDATE tenants SET created_at = date('now', '+3 days')";
    shop.sql("ALTER TABLE tenants ADD created_at text DEFAULT '2020-01-01'");
    shop.sql(&format!("{later}, name = 'Next' WHERE id = 1"));
    shop.assert_refuses(&whole, "", "belongs to another row");
    // A migration gives all rows one time.
    shop.sql(later);
    shop.put_back(&whole, "").incomplete();
}

#[test]
fn successor_is_recognised_by_its_uuid() {
    let shop = Shop::sqlite();
    shop.sql("ALTER TABLE tenants ADD uuid text; CREATE UNIQUE INDEX u ON tenants (uuid)");
    let unfilled = shop.export("");
    let fill = "UPDATE tenants SET uuid = hex(randomblob(16))";
    shop.sql(fill);
    let snapshots = [shop.export(""), shop.export(TENANT)];
    shop.sql(fill);
    for snapshot in &snapshots {
        shop.assert_refuses(snapshot, "", "belongs to another row");
    }
    shop.put_back(&unfilled, "").succeeded();
}

#[test]
fn new_name_with_other_rows_is_a_successor() {
    for shop in Shop::both() {
        let default = "INSERT INTO notes (id, tenant_id, body) WITH RECURSIVE n(id) AS (SELECT 5 UNION SELECT id + 1 FROM n WHERE id < 50)
            SELECT id, 1, 'Welcome' FROM n";
        shop.sql(default);
        let whole = shop.export("");
        shop.sql(
            "UPDATE tenants SET name = 'Renamed' WHERE id = 1; DELETE FROM notes WHERE id = 3",
        );
        let import = shop.put_back(&whole, "").succeeded();
        import.assert_stderr_has("gets its former one back");
        shop.undo(&import);

        shop.sql("DELETE FROM tenants WHERE id = 1; INSERT INTO tenants VALUES (1, 'Next', 'FR')");
        shop.assert_refuses(&whole, "", "and other data");
        shop.sql("INSERT INTO users (id, tenant_id, email) VALUES (3, 1, 'di@next.test')");
        shop.sql(default);
        shop.assert_refuses(&whole, "--dry-run", "--accept-row");
        shop.put_back(&whole, "--accept-row").succeeded();
    }
}

#[test]
fn successor_with_inherited_rows_keeps_its_own() {
    let shop = Shop::sqlite();
    shop.sql("ALTER TABLE tenants ADD LastName text DEFAULT 'Old'");
    let whole = shop.export("");
    shop.sql(
        "UPDATE tenants SET name = 'Next', LastName = 'New' WHERE id = 1;
         INSERT INTO notes (id, tenant_id, body) VALUES (50, 1, 'Ours')",
    );
    shop.assert_refuses(&whole, "", "and other data");
    shop.sql("UPDATE tenants SET LastName = 'Old'");
    shop.put_back(&whole, "")
        .exited(0, "gets its former one back");
}
