//! Rows that have become the tenant's since the snapshot.

use super::{Shop, TENANT};

const TABLES: &str = "CREATE TABLE payments (id integer PRIMARY KEY, user_id integer REFERENCES users, api_token text);
    CREATE TABLE receipts (payment_id integer NOT NULL REFERENCES payments, body text);
    CREATE TABLE forms (id integer PRIMARY KEY, tenant_id integer REFERENCES tenants, payment_id integer REFERENCES payments);
    INSERT INTO payments VALUES (1, NULL, 'real'); INSERT INTO receipts VALUES (1, 'old');
    INSERT INTO forms VALUES (1, 1, 1), (2, NULL, NULL)";
const SELECT: &str =
    "SELECT * FROM payments; SELECT * FROM receipts ORDER BY 2; SELECT * FROM forms ORDER BY 1";

#[test]
fn rows_of_no_tenant_get_their_old_values_also_in_a_snapshot_that_is_read_by_lookups() {
    let large = Shop::sqlite();
    large.sql(
        "WITH RECURSIVE n (i) AS (SELECT 100 UNION ALL SELECT i + 1 FROM n WHERE i < 200)
         INSERT INTO notes SELECT i, 2, 2, hex(zeroblob(50000)), 'old' FROM n",
    );
    for shop in [Shop::postgres(), large] {
        shop.sql(TABLES);
        let snapshot = shop.export("");
        let wanted = shop.sql(SELECT);
        shop.sql("UPDATE payments SET user_id = 1; UPDATE forms SET tenant_id = 1; INSERT INTO receipts VALUES (1, 'new')");
        let changed = shop.sql(SELECT);
        let import = shop.put_back(&snapshot, "").succeeded();
        assert_eq!(shop.sql(SELECT), wanted);
        shop.undo(&import);
        assert_eq!(shop.sql(SELECT), changed);

        shop.sql("UPDATE tickets SET user_id = 1");
        shop.assert_refuses(&snapshot, "", "in rows that are not:\n  tickets id=2");
    }
}

#[test]
fn delivery_neither_deletes_the_children_that_it_lacks_nor_blanks_their_parent() {
    let shop = Shop::sqlite();
    shop.sql(TABLES);
    let delivery = shop.export(TENANT);
    shop.sql("UPDATE payments SET user_id = 1");
    shop.assert_refuses(&delivery, "", "belong to no tenant:\n  a row of receipts");
    shop.sql("DELETE FROM receipts");
    shop.put_back(&delivery, "").succeeded();
    assert_eq!(shop.sql("SELECT * FROM payments"), "1||real");
}
