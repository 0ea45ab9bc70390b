use souverain_tests::child;

use super::{Shop, TENANT};

/// Accounts belong to the tenants of their members, and sessions to nobody.
const MAP: &str = r#"
shared = ["totals"]
exclude = ["sessions"]
secret = ["accounts.password"]
reference = [{ from = "accounts.id", to = "members.account_id", joint = true }]
"#;

/// Accounts that belong to the tenants of their members.
const JOINT: &str = "accounts = { part-of = 'members.account_id', joint = true }";
/// Accounts with one tenant each, which can be members of others.
const AT_HOME: &str = "accounts.column = 'tenant_id'";

impl Shop {
    /// Writes a map that delivers the credentials which are the tenant's alone, and returns the options of its export.
    fn deliver_secrets(&self, start: &str, accounts: &str) -> String {
        let owners = "tenant = 'tenants.id'
            [owners]
            countries = { owner = 'operator', columns = [] }
            tenants.column = 'id'
            users.column = 'tenant_id'
            notes.column = 'tenant_id'
            members.column = 'tenant_id'
            tags.via = 'note_id'
            tickets.via = 'user_id'";
        self.sandbox
            .write("map.toml", format!("{start}\n{owners}\n{accounts}"));
        format!("{TENANT} --map map.toml")
    }
}

#[test]
fn delivery_leaves_withheld_tables_secrets_and_unlinked_references_as_they_are() {
    for shop in Shop::both() {
        shop.sql(
            "CREATE TABLE sessions (user_id integer REFERENCES users, token text); INSERT INTO sessions VALUES (1, 'old');
             CREATE TABLE accounts (id integer PRIMARY KEY, name text, password text); INSERT INTO accounts VALUES (1, 'old', 'hash');
             CREATE TABLE members (tenant_id integer NOT NULL REFERENCES tenants, account_id integer NOT NULL REFERENCES accounts);
             INSERT INTO members VALUES (1, 1), (2, 1); UPDATE notes SET user_id = 2 WHERE id = 3",
        );
        shop.sandbox.write("map.toml", MAP);
        let key = shop.sandbox.path("one.key");
        let made = child::command("age-keygen").arg("-o").arg(&key).output();
        assert!(made.expect("runs").status.success());
        let recipient = shop.sandbox.read("one.key");
        let recipient = recipient
            .split_whitespace()
            .find(|word| word.starts_with("age1"));
        std::fs::create_dir(shop.sandbox.path("tenants")).expect("creates");
        let add = format!(
            "tenant add one --id 1 --to {} --tenants tenants",
            recipient.expect("has one")
        );
        shop.run(&add).succeeded();
        let export = "export DB --each-tenant tenants.id --tenants tenants --map map.toml --foreign-rows unlink --json";
        let delivered = shop.run(export).succeeded().objects();
        let cid = delivered
            .iter()
            .find_map(|object| object["cid"].as_str())
            .expect("a CID");

        let wanted = shop.rows();
        shop.sql(
            "UPDATE notes SET body = 'wrong' WHERE tenant_id = 1; UPDATE sessions SET token = 'new';
             UPDATE accounts SET name = 'new'; DELETE FROM members WHERE tenant_id = 2",
        );
        let import = shop
            .put_back(cid, "--map map.toml --tenants tenants -i one.key")
            .succeeded();
        assert!(!import.stderr.contains("erasures"), "{}", import.stderr);
        assert_eq!(shop.rows(), wanted);
        assert_eq!(
            shop.sql("SELECT * FROM sessions; SELECT * FROM accounts"),
            "1|new\n1|old|hash"
        );
    }
}

#[test]
fn tables_that_a_snapshot_lacks_and_their_children_stay() {
    for shop in Shop::both() {
        let snapshot = shop.export("--exclude-table tickets");
        shop.sql("UPDATE tickets SET title = 'new'; UPDATE tenants SET name = 'new'");
        shop.put_back(&snapshot, "")
            .incomplete()
            .assert_stderr_has("stay as they are: tickets");
        assert_eq!(
            shop.sql("SELECT title FROM tickets; SELECT name FROM tenants ORDER BY id"),
            "new\nnew\nOne\nnew"
        );
    }
}

#[test]
fn erased_person_does_not_come_back() {
    for shop in Shop::both() {
        shop.sql("UPDATE users SET boss_id = NULL");
        let snapshot = shop.export("");
        shop.run("subject map DB --not-personal totals --not-personal countries")
            .succeeded();
        shop.run("subject erase cy@one.test --yes").incomplete();
        let erased = shop.rows();
        assert!(!erased.contains("cy@one.test"));
        shop.sql("DELETE FROM notes WHERE id = 1");
        shop.put_back(&snapshot, "").succeeded();
        assert_eq!(shop.rows(), erased);
    }
}

#[test]
fn table_that_nothing_links_to_a_tenant_stays_and_needs_no_option() {
    for shop in Shop::both() {
        shop.sql("CREATE TABLE drafts (id integer PRIMARY KEY, author integer); INSERT INTO drafts VALUES (1, 1)");
        let snapshot = shop.export("");
        shop.sql("UPDATE totals SET notes = 9");
        let wanted = shop.rows();
        shop.sql("DELETE FROM notes WHERE id = 1");
        let command = format!("import {snapshot} --into DB --tenant tenants.id=1 --put-back");
        let import = shop.run(&command).incomplete();
        import.assert_stderr_has("stay as they are: drafts, totals");
        assert_eq!(shop.rows(), wanted);

        // The snapshot does not tell whose rows these were.
        shop.sql(
            "DROP TABLE drafts; CREATE TABLE drafts (id integer PRIMARY KEY, author integer REFERENCES users);
             INSERT INTO drafts VALUES (1, 1)",
        );
        shop.assert_refuses(
            &snapshot,
            "",
            "no owner for these tables in the snapshot:\n  drafts",
        );
    }
}

#[test]
fn json_file_serves_as_a_snapshot_and_needs_trust_after_an_edit() {
    for shop in Shop::both() {
        shop.export("--format json --output whole.json");
        shop.export(&format!("{TENANT} --format json --output one.json"));
        let wanted = shop.rows();
        for file in ["whole.json", "one.json"] {
            shop.sql("DELETE FROM notes WHERE id = 1");
            shop.put_back(&format!("--input {file}"), "").succeeded();
            assert_eq!(shop.rows(), wanted);
        }
        let edited = shop.sandbox.read("one.json").replace("@one.", "@copy.");
        shop.sandbox.write("one.json", edited);
        shop.assert_refuses("--input one.json", "--accept-edits", "--trust-snapshot");
        let add = "--new-ids --accept-edits --trust-snapshot";
        shop.run(&format!("import --input one.json --into DB {TENANT} {add}"))
            .succeeded();
        assert_eq!(
            shop.sql("SELECT email FROM users WHERE tenant_id = 3 ORDER BY 1"),
            "ann@copy.test\ncy@copy.test"
        );
    }
}

#[test]
fn blanks_that_no_map_asks_for_are_not_written() {
    for shop in Shop::both() {
        shop.sql(
            r#"CREATE TABLE accounts (id integer PRIMARY KEY, name text, password text NOT NULL, api_token text NOT NULL, settings text);
             INSERT INTO accounts VALUES (1, 'joint', 'hash', 'one', '{"api_key":"k1"}'), (2, 'own', 'hash', 'two', NULL);
             CREATE TABLE members (tenant_id integer NOT NULL REFERENCES tenants, account_id integer NOT NULL REFERENCES accounts);
             INSERT INTO members VALUES (1, 1), (2, 1), (1, 2)"#,
        );
        let secrets = "secret = ['accounts.password', 'accounts.api_token']";
        let delivery = shop.export(&shop.deliver_secrets(secrets, JOINT));
        let select = "SELECT * FROM accounts ORDER BY 1";
        let wanted = shop.sql(select);
        shop.sql(
            "DELETE FROM members WHERE tenant_id = 2 OR account_id = 2; DELETE FROM accounts WHERE id = 2;
             UPDATE accounts SET name = 'new'",
        );
        let import = shop
            .put_back(&delivery, "--map map.toml --with-credentials")
            .succeeded();
        import.assert_stderr_has("accounts.api_token, accounts.password, accounts.settings");
        assert_eq!(shop.sql(select), wanted);

        shop.sql("DELETE FROM members; DELETE FROM accounts");
        shop.assert_refuses(
            &delivery,
            "--map map.toml",
            "accounts id=1: accounts.api_token, accounts.password",
        );
        assert_eq!(shop.sql(select), "");
    }
}

#[test]
fn deleted_row_does_not_return_without_the_secrets_in_its_json() {
    for shop in Shop::both() {
        shop.sql(
            r#"CREATE TABLE accounts (id integer PRIMARY KEY, settings json);
             INSERT INTO accounts VALUES (1, '{"a":1,"api_key":"k"}'), (2, '{"api_key":"k"}'), (3, '{"a":  1}');
             CREATE TABLE members (tenant_id integer NOT NULL REFERENCES tenants, account_id integer NOT NULL REFERENCES accounts);
             INSERT INTO members VALUES (1, 1), (2, 1), (1, 2), (1, 3);
             CREATE TABLE votes (user_id integer REFERENCES users, note_id integer REFERENCES notes, body json);
             INSERT INTO votes VALUES (1, 1, '{}')"#,
        );
        let map =
            r#"reference = [{ from = "accounts.id", to = "members.account_id", joint = true }]"#;
        shop.sandbox.write("map.toml", map);
        let delivery = shop.export(&format!("{TENANT} --map map.toml"));
        let select = "SELECT * FROM accounts ORDER BY 1; SELECT * FROM votes";
        let wanted = shop.sql(select);
        shop.sql("DELETE FROM members WHERE account_id > 1; DELETE FROM accounts WHERE id > 1; DELETE FROM votes");
        shop.put_back(&delivery, "--map map.toml --with-credentials")
            .incomplete();
        assert_eq!(shop.sql(select), wanted);

        shop.sql("DELETE FROM members; DELETE FROM accounts");
        shop.assert_refuses(
            &delivery,
            "--map map.toml",
            "accounts id=1: accounts.settings",
        );
        shop.sandbox.write(
            "map.toml",
            format!("{map}\nnot-secret = ['accounts.settings']"),
        );
        shop.assert_refuses(
            &delivery,
            "--map map.toml",
            "accounts id=1: accounts.settings",
        );
    }
}

#[test]
fn new_ids_reuse_a_parent_that_differs_only_in_its_blanked_secrets() {
    for shop in Shop::both() {
        shop.sql(
            r#"CREATE TABLE accounts (id integer PRIMARY KEY, name text, password text NOT NULL, api_token text NOT NULL, settings jsonb);
             INSERT INTO accounts VALUES (1, 'same', 'hash', 'one', '{"a":1,"api_key":"k"}'), (2, 'old', 'hash', 'two', NULL),
                (3, NULL, 'hash', 'three', NULL);
             CREATE TABLE members (tenant_id integer NOT NULL REFERENCES tenants, account_id integer NOT NULL REFERENCES accounts);
             INSERT INTO members VALUES (1, 1), (2, 1), (1, 2), (1, 3)"#,
        );
        let lent = "accounts = { owner = 'operator', columns = ['name', 'password', 'api_token', 'settings'] }";
        let options = shop.deliver_secrets("", lent);
        let delivery = shop.export(&options);
        shop.sql("DELETE FROM members WHERE account_id = 3");
        let without_third = shop.export(&options);
        shop.sql("DELETE FROM members; DELETE FROM tickets; DELETE FROM tenants WHERE id = 1");
        let import = format!("import {delivery} --into DB {TENANT} --new-ids");
        let refusal = "rows of accounts: accounts.api_token, accounts.password";
        // Nothing but its number shows who the third account is.
        shop.run(&import).failed(1, refusal);

        let import = format!("import {without_third} --into DB {TENANT} --new-ids");
        shop.sql("UPDATE accounts SET name = 'stranger' WHERE id = 2");
        shop.run(&import).failed(1, refusal);
        shop.sql("UPDATE accounts SET name = 'old' WHERE id = 2");
        shop.run(&import).succeeded();
        assert_eq!(
            shop.sql("SELECT account_id FROM members ORDER BY 1; SELECT count(*) FROM accounts"),
            "1\n2\n3"
        );
    }
}

#[test]
fn only_columns_that_the_delivery_has_blanked_keep_a_row_from_returning() {
    for shop in Shop::both() {
        shop.sql(
            r#"CREATE TABLE accounts (id integer PRIMARY KEY, tenant_id integer NOT NULL REFERENCES tenants, password text, settings json, motto text);
             INSERT INTO accounts VALUES (1, 1, NULL, '{"theme":"dark"}', 'sesame');
             CREATE TABLE members (tenant_id integer NOT NULL REFERENCES tenants, account_id integer NOT NULL REFERENCES accounts);
             INSERT INTO members VALUES (1, 1)"#,
        );
        let delivery =
            shop.export(&shop.deliver_secrets("secret = ['accounts.password']", AT_HOME));
        let wanted = shop.sql("SELECT * FROM accounts");
        shop.sql("DELETE FROM members; DELETE FROM accounts");
        shop.put_back(&delivery, "").succeeded();
        assert_eq!(shop.sql("SELECT * FROM accounts"), wanted);

        // Only the export has the map.
        shop.sql("INSERT INTO members VALUES (2, 1)");
        shop.deliver_secrets("secret = ['accounts.password', 'accounts.motto']", AT_HOME);
        let delivery = shop.export(&format!("{TENANT} --map map.toml"));
        shop.export(&format!(
            "{TENANT} --map map.toml --format json --output one.json"
        ));
        shop.sql("DELETE FROM members; DELETE FROM accounts");
        for input in [&delivery, "--input one.json"] {
            shop.assert_refuses(input, "", "accounts id=1: accounts.motto");
        }
    }
}

#[test]
fn no_map_lets_a_put_back_write_blanked_settings_or_passwords() {
    let shop = Shop::sqlite();
    shop.sql(
        "CREATE TABLE accounts (id integer PRIMARY KEY, password text, api_token text); INSERT INTO accounts VALUES (1, 'hash', 'open');
         CREATE TABLE members (tenant_id integer NOT NULL REFERENCES tenants, account_id integer NOT NULL REFERENCES accounts);
         INSERT INTO members VALUES (1, 1), (2, 1);
         CREATE TABLE prefs (id integer PRIMARY KEY, account_id integer NOT NULL REFERENCES accounts, name text, value text);
         INSERT INTO prefs VALUES (1, 1, 'smtp_password', 'praline'), (2, 1, 'theme', NULL)",
    );
    let lines = format!("{JOINT}\nprefs = {{ via = 'account_id', joint = true }}");
    let start = "secret = ['accounts.password']\nnot-secret = ['accounts.api_token']";
    shop.deliver_secrets(start, &lines);
    shop.export(&format!(
        "{TENANT} --map map.toml --format json --output one.json"
    ));
    let file = shop.sandbox.read("one.json");
    assert!(!file.contains("praline"));

    shop.deliver_secrets("not-secret = ['accounts.password', 'prefs.value']", &lines);
    shop.sql("DELETE FROM members WHERE tenant_id = 2; DELETE FROM prefs WHERE id = 2");
    shop.put_back("--input one.json", "--map map.toml")
        .succeeded();
    assert_eq!(shop.sql("SELECT id, value FROM prefs"), "1|praline\n2|");
    shop.sql("DELETE FROM members; DELETE FROM prefs; DELETE FROM accounts");
    for row in [
        "accounts id=1: accounts.password",
        "prefs id=1: prefs.value",
    ] {
        shop.assert_refuses("--input one.json", "--map map.toml", row);
    }
}

#[test]
fn row_with_a_real_secret_loses_the_secrets_that_it_got_since() {
    let shop = Shop::sqlite();
    shop.sql(
        "CREATE TABLE accounts (id integer PRIMARY KEY, tenant_id integer NOT NULL REFERENCES tenants, password text, api_token text, settings text);
         INSERT INTO accounts VALUES (1, 1, 'hash', 'one', NULL), (2, 1, 'hash', NULL, NULL);
         CREATE TABLE members (tenant_id integer NOT NULL REFERENCES tenants, account_id integer NOT NULL REFERENCES accounts);
         INSERT INTO members VALUES (1, 1), (2, 1), (1, 2)",
    );
    let secrets = "secret = ['accounts.password', 'accounts.api_token']";
    let delivery = shop.export(&shop.deliver_secrets(secrets, AT_HOME));
    let select = "SELECT * FROM accounts ORDER BY 1";
    let wanted = shop.sql(select);
    shop.sql(r#"UPDATE accounts SET api_token = 'new', settings = '{"api_key":"k"}' WHERE id = 2"#);
    let import = shop.put_back(&delivery, "--with-credentials").succeeded();
    import.assert_stderr_has("stay as they are: accounts.api_token, accounts.password");
    assert_eq!(shop.sql(select), wanted);
}

#[test]
fn password_that_an_erasure_has_overwritten_is_no_real_secret() {
    for replacement in ["", "replacements.password = 'locked'"] {
        let shop = Shop::sqlite();
        shop.sql(
            "CREATE TABLE accounts (id integer PRIMARY KEY, tenant_id integer NOT NULL REFERENCES tenants, email text, password text NOT NULL, api_token text);
             INSERT INTO accounts VALUES (1, 1, 'both@one.test', 'hash', 'token');
             CREATE TABLE members (tenant_id integer NOT NULL REFERENCES tenants, account_id integer NOT NULL REFERENCES accounts);
             INSERT INTO members VALUES (1, 1), (2, 1)",
        );
        let secrets = "secret = ['accounts.password', 'accounts.api_token']";
        let delivery = shop.export(&shop.deliver_secrets(secrets, AT_HOME));
        let mapped = shop
            .run("subject map DB --not-personal totals --not-personal countries")
            .succeeded();
        let (path, table) = (mapped.stdout.trim(), "[personal.accounts]");
        let rule = format!("{table}\nerase = 'overwrite'\noverwrite = ['password']\n{replacement}");
        shop.sandbox
            .write(path, shop.sandbox.read(path).replace(table, &rule));
        shop.run("subject erase both@one.test --yes").incomplete();
        shop.sql("DELETE FROM members WHERE tenant_id = 2");
        shop.put_back(&delivery, "").succeeded();
        assert_eq!(shop.sql("SELECT api_token FROM accounts"), "token");
        shop.sql("DELETE FROM members; DELETE FROM accounts");
        shop.assert_refuses(&delivery, "", "accounts.api_token");
    }
}
