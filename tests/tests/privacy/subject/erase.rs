//! Erasures from live databases.

use super::{Engine, Shop, has_canary};

#[test]
fn erases_own_rows_and_deletes_none_of_others() {
    for engine in [Engine::Postgres, Engine::Sqlite] {
        let shop = Shop::new(engine);
        let before = shop.rows();
        let plan = shop.ok("subject erase canary@example.org --dry-run");
        for line in [
            "keep      1 row of invoices until 3009-01-01: tax law",
            "leave     1 row of companies",
            "overwrite 1 row of users",
        ] {
            assert!(plan.contains(line), "{plan}");
        }
        assert!(
            plan.find("of order_items") < plan.find("of orders")
                && plan.find("of orders") < plan.find("of users")
        );
        assert_eq!(
            shop.run("subject erase canary@example.org")
                .failed(1, "nothing was erased")
                .stdout
                .trim_end(),
            plan
        );
        assert_eq!(shop.rows(), before);

        shop.ok("subject erase canary@example.org --yes");
        let after = shop.rows();
        assert!(!has_canary(after.concat()), "{after:#?}");
        for word in ["other", "kept", "received"] {
            let count = |rows: &[String]| rows.concat().matches(word).count();
            assert_eq!(count(&after), count(&before), "{word}");
        }
        assert_eq!(
            shop.sql("SELECT id FROM users WHERE invited_by = 7 OR id = 7 ORDER BY id"),
            "7\n8\n"
        );
        assert_eq!(
            shop.ok("subject erase canary@example.org --dry-run"),
            shop.ok("subject erase users.id=7 --dry-run")
        );
        let again = shop
            .run("subject erase users.id=7 --dry-run --json")
            .succeeded()
            .objects();
        let left: Vec<String> = again
            .iter()
            .filter(|step| step["action"] != "leave")
            .map(|step| format!("{} {}", step["action"], step["table"]).replace('"', ""))
            .collect();
        assert_eq!(left.len(), 3, "{left:?}");
        for step in [
            "keep invoices",
            "keep_overwritten posts",
            "keep_overwritten users",
        ] {
            assert!(left.iter().any(|found| found == step), "{left:?}");
        }
    }
}

#[test]
fn overwrites_only_the_named_columns() {
    let shop = Shop::new(Engine::Sqlite);
    shop.add_rule(
        "orders",
        "erase = \"overwrite\"\noverwrite = [\"note\"]\nreplacements.note = \"gone\"",
    );
    shop.ok("subject erase carol@example.org --yes");
    assert_eq!(
        shop.sql("SELECT * FROM orders WHERE id = 4; SELECT count(*) FROM users WHERE id = 9"),
        "4|||gone\n0\n"
    );
    // Somebody else lives at the same address.
    assert_eq!(
        shop.sql("SELECT street FROM addresses WHERE id = 2"),
        "other street\n"
    );
}

#[test]
fn address_of_two_persons_does_not_link_them() {
    let shop = Shop::new(Engine::Sqlite);
    shop.sql("INSERT INTO users (id, email, name) VALUES (10, 'CAROL@example.org', 'brother')");
    let warned = shop
        .run("subject erase carol@example.org --dry-run")
        .succeeded()
        .stderr;
    assert!(
        warned.contains("2 rows of users have this identifier"),
        "{warned}"
    );
    shop.ok("subject erase users.id=9 --yes");
    assert_eq!(shop.sql("SELECT name FROM users WHERE id > 8"), "brother\n");
}

#[test]
fn address_of_clearly_different_persons_stops_a_request() {
    let shop = Shop::with_map(
        Engine::Sqlite,
        "CREATE TABLE members (id integer PRIMARY KEY, email text, first_name text, name text, birth_date text);
         INSERT INTO members VALUES (1, 'a@x.test', 'Alice', NULL, NULL), (2, 'a@x.test', 'Bob', NULL, NULL),
           (3, 'b@x.test', 'Kim', NULL, '1980-01-02'), (4, 'b@x.test', 'Kim', NULL, '2008-01-02'),
           (5, 'c@x.test', NULL, 'Ann Lee', NULL), (6, 'c@x.test', NULL, 'Tom Lee', NULL),
           (7, 'd@x.test', 'Zoé', 'Zoé Roy', '1980-01-02'), (8, 'd@x.test', 'ZOE', 'Dr Zoe Kay', '2/1/80'), (9, 'd@x.test', 'Z.', '', '')",
        "personal.members.identifiers = ['email']",
    );
    for (who, column) in [("a", "first_name"), ("b", "birth_date"), ("c", "name")] {
        for command in ["export", "erase --yes"] {
            shop.run(&format!("subject {command} {who}@x.test"))
                .failed(1, &format!("members.{column} differs"));
        }
    }
    assert_eq!(shop.ok("subject requests"), "");
    for who in ["members.id=1", "d@x.test"] {
        shop.ok(&format!("subject erase {who} --yes"));
    }
    assert_eq!(shop.sql("SELECT id FROM members"), "2\n3\n4\n5\n6\n");
}

#[test]
fn different_names_in_different_tenants_ask_for_the_tenant() {
    let shop = Shop::with_map(
        Engine::Sqlite,
        "CREATE TABLE stores (id integer PRIMARY KEY); INSERT INTO stores VALUES (1), (2);
         CREATE TABLE members (id integer PRIMARY KEY, store_id integer REFERENCES stores, email text, first_name text);
         INSERT INTO members VALUES (1, 1, 'a@x.test', 'Bob'), (2, 2, 'a@x.test', 'Robert')",
        "tenant = 'stores.id'\nnot-personal = ['stores']\npersonal.members.identifiers = ['email']",
    );
    shop.run("subject export a@x.test")
        .failed(1, "`tenant = \"\"`");
    let data = shop.export("a@x.test --all-tenants");
    assert!(data.contains("Bob") && data.contains("Robert"), "{data}");
}

#[test]
fn follows_cycles_partitions_and_triggers_of_postgres() {
    let shop = Shop::new(Engine::Postgres);
    shop.sql(
        "ALTER TABLE users ADD last_order integer REFERENCES orders ON DELETE RESTRICT; UPDATE users SET last_order = 4 WHERE id = 9;
         CREATE TABLE logins (user_id integer NOT NULL REFERENCES users, day integer) PARTITION BY RANGE (day);
         CREATE TABLE logins_1 PARTITION OF logins FOR VALUES FROM (0) TO (10);
         CREATE TABLE logins_2 PARTITION OF logins FOR VALUES FROM (10) TO (20);
         INSERT INTO logins VALUES (9, 1), (8, 2), (9, 11);
         CREATE TABLE history (email text);
         CREATE FUNCTION remember() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO history VALUES (OLD.email); RETURN NULL; END';
         CREATE TRIGGER remember AFTER DELETE ON users FOR EACH ROW EXECUTE FUNCTION remember()",
    );
    shop.ok("subject map DB");
    shop.ok("subject erase users.id=9 --yes");
    assert_eq!(
        shop.sql("SELECT * FROM logins; SELECT * FROM history"),
        "8|2\n"
    );
    assert!(!shop.rows().concat().contains("carol"));
}

#[test]
fn failure_in_one_database_changes_none() {
    let shop = Shop::new(Engine::Postgres);
    let other = format!("sqlite:{}", shop.sandbox.path("a.sqlite").display());
    shop.sql_in(&other, "CREATE TABLE leads (email text PRIMARY KEY, note text) WITHOUT ROWID; INSERT INTO leads VALUES ('canary@example.org', 'x'), ('b', 'y')");
    shop.ok(&format!("subject map {other}"));
    let before = shop.rows();
    shop.sql("ALTER TABLE users ADD CONSTRAINT named CHECK (name <> 'erased')");
    let refused = shop
        .run("subject erase users.id=7 --yes")
        .failed(1, "violates check constraint");
    assert!(!has_canary(refused.stderr));
    shop.sql(
        "ALTER TABLE users DROP CONSTRAINT named; CREATE FUNCTION skip() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
         CREATE TRIGGER skip BEFORE DELETE ON visits FOR EACH ROW EXECUTE FUNCTION skip()",
    );
    shop.run("subject erase users.id=7 --yes").failed(
        1,
        "a second search still finds data of the person in the table visits",
    );
    assert_eq!(
        (
            shop.rows(),
            shop.sql_in(&other, "SELECT count(*) FROM leads")
        ),
        (before, "2\n".to_owned())
    );
    assert_eq!(shop.ok("subject erasures"), "erasures: 0");
    shop.sql("DROP TRIGGER skip ON visits");
    shop.ok("subject erase users.id=7 --yes");
    assert_eq!(shop.sql_in(&other, "SELECT * FROM leads"), "b|y\n");
}
