//! A credential that was revoked or replaced after the snapshot stays so.

use super::Shop;

const ACCOUNTS: &str = r#"
    CREATE TABLE logins (id int PRIMARY KEY, tenant_id int NOT NULL REFERENCES tenants, name text, password_hash text NOT NULL);
    CREATE TABLE api_tokens (id int PRIMARY KEY, tenant_id int NOT NULL REFERENCES tenants, token text NOT NULL, revoked_at text);
    CREATE TABLE ssh_keys (id int PRIMARY KEY, tenant_id int NOT NULL REFERENCES tenants, fingerprint text);
    CREATE TABLE settings (id int PRIMARY KEY, tenant_id int NOT NULL REFERENCES tenants, name text, value text);
    CREATE TABLE boxes (tenant_id int NOT NULL REFERENCES tenants, place text, pin_code text);
    INSERT INTO logins VALUES (1, 1, 'ann', 'stolen-1'), (2, 1, 'bob', 'stolen-2');
    INSERT INTO api_tokens VALUES (1, 1, 'stolen-3', NULL), (2, 1, 'flagged', NULL), (3, 1, 'valid', NULL);
    INSERT INTO ssh_keys VALUES (1, 1, 'stolen-4');
    INSERT INTO settings VALUES (1, 1, 'smtp_password', 'stolen-5'), (2, 1, 'theme', 'dark'), (3, 1, 'hook', '{"secret":"stolen-6","url":"u"}');
    INSERT INTO boxes VALUES (1, 'door', 'stolen-7')"#;
const CHANGES: &str = "
    UPDATE logins SET name = 'wrong', password_hash = 'new' WHERE id = 1; DELETE FROM logins WHERE id = 2;
    DELETE FROM api_tokens WHERE id = 1; UPDATE api_tokens SET revoked_at = 'today' WHERE id = 2;
    DELETE FROM ssh_keys;
    UPDATE settings SET value = 'changed'; DELETE FROM settings WHERE id = 3;
    UPDATE boxes SET pin_code = 'new'";

fn accounts(shop: &Shop) -> String {
    let tables = ["logins", "api_tokens", "ssh_keys", "settings", "boxes"];
    let select = |table| format!("SELECT * FROM {table} ORDER BY 1;");
    shop.sql(&tables.map(select).concat())
}

#[test]
fn credentials_return_only_with_the_option_or_an_undo() {
    for shop in Shop::both() {
        shop.sql(ACCOUNTS);
        let snapshot = shop.export("");
        let original = accounts(&shop);
        shop.sql(CHANGES);
        let changed = accounts(&shop);

        let import = shop.put_back(&snapshot, "").succeeded();
        import.assert_stderr_has(
            "without `--with-credentials`: api_tokens.revoked_at, boxes.pin_code",
        );
        let expected = r#"1|1|ann|new 2|1|bob| 2|1|flagged|today 3|1|valid|
            1|1|smtp_password|changed 2|1|theme|dark 3|1|hook|{"url":"u"} 1|door|new"#;
        let found = accounts(&shop);
        assert!(found.lines().eq(expected.split_whitespace()), "{found}");
        shop.undo(&import);
        assert_eq!(accounts(&shop), changed);

        let import = shop.put_back(&snapshot, "--with-credentials").succeeded();
        assert_eq!(accounts(&shop), original);
        shop.undo(&import);
        assert_eq!(accounts(&shop), changed);
    }
}

#[test]
fn option_also_restores_the_credentials_that_the_map_withholds() {
    let shop = Shop::sqlite();
    shop.sql(ACCOUNTS);
    let map = shop
        .run("export DB --tenant tenants.id=1 --draft")
        .succeeded();
    assert!(map.stdout.contains(r#""api_tokens.token""#), "{map:#?}");
    shop.sandbox.write("map.toml", map.stdout);
    let snapshot = shop.export("");
    shop.sql("UPDATE api_tokens SET token = 'new' WHERE id = 1");

    let put_back =
        format!("import {snapshot} --into DB --tenant tenants.id=1 --map map.toml --put-back");
    for (option, token) in [("", "new"), (" --with-credentials", "stolen-3")] {
        shop.run(&format!("{put_back}{option}")).succeeded();
        assert_eq!(shop.sql("SELECT token FROM api_tokens WHERE id = 1"), token);
    }
}
