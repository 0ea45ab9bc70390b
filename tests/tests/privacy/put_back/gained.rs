//! Rows that have become the tenant's since the snapshot.

use super::{BARE, Shop};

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
    let delivery = shop.export(BARE);
    shop.sql("UPDATE payments SET user_id = 1");
    shop.assert_refuses(&delivery, "", "belong to no tenant:\n  a row of receipts");
    shop.sql("DELETE FROM receipts");
    shop.put_back(&delivery, "").succeeded();
    assert_eq!(shop.sql("SELECT * FROM payments"), "1||real");
}

#[test]
fn keys_that_the_database_calls_equal_name_the_same_row() {
    for shop in Shop::both() {
        let types = if shop.is_sqlite() {
            [
                ("text COLLATE NOCASE", "'b'", "'B'"),
                ("text COLLATE RTRIM", "'é'", "'é '"),
                ("", "1", "1.0"),
            ]
        } else {
            shop.sql("CREATE EXTENSION citext");
            [
                ("citext", "'b'", "'B'"),
                ("numeric", "1.0", "1.00"),
                ("interval", "'1 day'", "'24 hours'"),
            ]
        };
        let (mut change, mut select) = (String::new(), String::new());
        for (at, (kind, then, now)) in types.into_iter().enumerate() {
            shop.sql(&format!(
                "CREATE TABLE t{at} (code {kind}, n integer, tenant_id integer REFERENCES tenants, PRIMARY KEY (code, n));
                 INSERT INTO t{at} VALUES ({then}, 1, 1), ({then}, 2, 2), ({then}, 3, NULL)"
            ));
            change += &format!(
                "UPDATE t{at} SET code = {now}, tenant_id = 1 WHERE n <> 2; INSERT INTO t{at} (code, n, tenant_id) VALUES ({now}, 10, 1);"
            );
            select += &format!("SELECT * FROM t{at} ORDER BY n;");
        }
        let snapshot = shop.export("");
        shop.sql("ALTER TABLE t0 ADD later text; UPDATE t0 SET later = 'stays'");
        let wanted = shop.sql(&select);
        shop.sql(&change);
        let changed = shop.sql(&select);
        let import = shop.put_back(&snapshot, "").incomplete();
        assert_eq!(shop.sql(&select), wanted);
        shop.undo(&import);
        assert_eq!(shop.sql(&select), changed);

        shop.sql("UPDATE t0 SET code = 'B', tenant_id = 1");
        shop.assert_refuses(&snapshot, "", "in rows that are not:\n  t0 code=b,n=2");
    }
}

#[test]
fn collation_that_only_the_key_declares_counts_too() {
    let shop = Shop::sqlite();
    shop.sql(
        "CREATE TABLE codes (id text, tenant_id integer REFERENCES tenants, PRIMARY KEY (id COLLATE NOCASE));
         INSERT INTO codes VALUES ('b', NULL)",
    );
    let snapshot = shop.export("");
    shop.sql("UPDATE codes SET id = 'B', tenant_id = 1");
    shop.put_back(&snapshot, "").succeeded();
    assert_eq!(shop.sql("SELECT * FROM codes"), "b|");
}
