//! Keys, defaults, checks, indexes and names in conversions between PostgreSQL and SQLite.

use rusqlite::Connection;
use souverain_tests::program::{Sandbox, of_type};

use super::{SERVER, exported, import_latest};

const COPY: &str = "copy.sqlite";
/// Function that returns the error code of a statement.
const TRY: &str = "CREATE FUNCTION try(statement text) RETURNS text LANGUAGE plpgsql AS
    'BEGIN EXECUTE statement; RETURN ''ok''; EXCEPTION WHEN OTHERS THEN RETURN SQLSTATE; END'";

/// Converts a new SQLite database. Returns the URL of the target, and the objects that the dry run does not convert.
pub(super) fn to_postgres(name: &str, sql: &str) -> (Sandbox, String, Vec<String>) {
    let (sandbox, target) = (Sandbox::new(), SERVER.create_database(name));
    sandbox.sqlite("shop.sqlite", sql);
    sandbox.ok(&["export", "sqlite:shop.sqlite"]);
    let left_out = convert(&sandbox, &target);
    SERVER.psql(&target, TRY);
    (sandbox, target, left_out)
}

pub(super) fn to_sqlite(name: &str, sql: &str) -> (Sandbox, Vec<String>) {
    let (sandbox, ..) = exported(name, sql);
    let left_out = convert(&sandbox, "sqlite:copy.sqlite");
    (sandbox, left_out)
}

pub(super) fn convert(sandbox: &Sandbox, target: &str) -> Vec<String> {
    let allow = "--allow-loss=rules";
    let dry_run = import_latest(sandbox, target, &[allow, "--dry-run", "--json"]).succeeded();
    import_latest(sandbox, target, &[allow, "--save-sql", "rest.sql"]).succeeded();
    let describe = |object: &serde_json::Value| {
        let words = ["kind", "name"].map(|name| object[name].as_str().expect("a text"));
        words.join(" ").trim_end().to_owned()
    };
    let objects = of_type(&dry_run.objects(), "would_not_convert");
    let mut left_out = Vec::from_iter(objects.iter().map(describe));
    left_out.sort();
    left_out
}

pub(super) fn postgres(url: &str, sql: &str) -> String {
    SERVER.psql(url, sql).trim_end().to_owned()
}

pub(super) fn sqlite(sandbox: &Sandbox, sql: &str) -> String {
    sandbox.sqlite(COPY, sql).trim_end().to_owned()
}

/// Runs statements in order, and asserts the error code of each.
pub(super) fn assert_postgres(url: &str, cases: &[(&str, &str)]) {
    for (sql, code) in cases {
        assert_eq!(
            postgres(url, &format!("SELECT try($${sql}$$)")),
            *code,
            "{sql}"
        );
    }
}

/// Runs statements in order, and asserts the start of the error of each.
pub(super) fn assert_sqlite(sandbox: &Sandbox, cases: &[(&str, &str)]) {
    let database = Connection::open(sandbox.path(COPY)).expect("opens");
    database
        .execute_batch("PRAGMA foreign_keys = ON")
        .expect("runs");
    for (sql, start) in cases {
        let result = database.execute_batch(sql);
        let found = result.map_or_else(|error| error.to_string(), |()| "ok".to_owned());
        assert!(found.starts_with(start), "{sql}: {found}");
    }
}

#[test]
fn rules_of_sqlite_hold_in_postgres() {
    let (sandbox, target, left_out) = to_postgres(
        "schema_rules",
        "CREATE TABLE store (id INTEGER, boss INT REFERENCES staff DEFERRABLE INITIALLY DEFERRED,
            name TEXT NOT NULL DEFAULT 'it''s' CHECK (length(name) BETWEEN 1 AND 9), open BOOL DEFAULT 1 CHECK (open IN (0, 1)),
            fee DECIMAL(5,2) DEFAULT -1.5, since DATETIME DEFAULT CURRENT_TIMESTAMP, token TEXT DEFAULT (quote(random())),
            seen DATETIME NOT NULL DEFAULT (strftime('%Y-%m-%dT%H:%M:%fZ', 'now')), PRIMARY KEY (id AUTOINCREMENT));
         CREATE TABLE staff (id INTEGER PRIMARY KEY, store INT NOT NULL REFERENCES store (id) ON DELETE CASCADE,
            mail TEXT COLLATE NOCASE UNIQUE CHECK (mail LIKE '%@%'), hours INT, minutes INT AS (hours * 60),
            CONSTRAINT typed CHECK (typeof(hours) <> 'blob'));
         CREATE TABLE pair (a INT, b TEXT, PRIMARY KEY (b, a)) WITHOUT ROWID;
         CREATE UNIQUE INDEX one_idler ON staff (store DESC) WHERE hours = 0;
         CREATE VIEW names AS SELECT name FROM store;
         CREATE TRIGGER touch AFTER DELETE ON pair BEGIN SELECT 1; END;
         INSERT INTO store (id, boss) VALUES (1, 5), (40, NULL); DELETE FROM store WHERE id = 40;
         INSERT INTO staff VALUES (5, 1, 'a@b', 2); INSERT INTO pair VALUES (1, 'x');",
    );
    let expected = [
        "check typed",
        "collation of column mail",
        "default of column token",
        "trigger touch",
        "view names",
    ];
    assert_eq!(left_out, expected);
    assert!(
        sandbox
            .read("rest.sql")
            .contains("CREATE VIEW names AS SELECT name FROM store;")
    );
    assert_postgres(
        &target,
        &[
            ("INSERT INTO store DEFAULT VALUES", "ok"),
            ("INSERT INTO staff (store, hours) VALUES (41, 0)", "ok"),
            ("INSERT INTO staff (store, hours) VALUES (41, 0)", "23505"),
            ("INSERT INTO staff (store, mail) VALUES (1, 'A@B')", "23505"),
            ("INSERT INTO staff (store, mail) VALUES (1, 'ab')", "23514"),
            ("INSERT INTO staff (store) VALUES (2)", "23503"),
            ("INSERT INTO store (name) VALUES ('')", "23514"),
            ("INSERT INTO store (name) VALUES (NULL)", "23502"),
            ("INSERT INTO pair VALUES (1, 'x')", "23505"),
            (
                "UPDATE store SET boss = 99; UPDATE store SET boss = 5",
                "ok",
            ),
        ],
    );
    let rows = "SELECT name, open, fee, since IS NULL FROM store WHERE id = 41; SELECT id, minutes FROM staff ORDER BY id";
    assert_eq!(postgres(&target, rows), "it's|t|-1.50|f\n5|120\n6|0");
    postgres(&target, "DELETE FROM store WHERE id = 41");
    assert_eq!(postgres(&target, "SELECT id FROM staff"), "5");
}

#[test]
fn rules_of_postgres_hold_in_sqlite() {
    let (sandbox, left_out) = to_sqlite(
        "schema_back",
        "CREATE TYPE mood AS ENUM ('ok', 'it''s');
         CREATE DOMAIN adult AS int NOT NULL DEFAULT 18 CHECK (VALUE >= 18);
         CREATE TABLE store (id serial PRIMARY KEY, boss int, mood mood DEFAULT 'it''s', age adult, open bool DEFAULT true,
            size varchar(2) CHECK (size IN ('s', 'xl')), code text CONSTRAINT shape CHECK (code ~ '^a'), tags text[] DEFAULT '{}',
            fee numeric(5,2) DEFAULT -1.5 CHECK (fee < 10), twice numeric(6,2) GENERATED ALWAYS AS (fee * 2) STORED,
            token uuid DEFAULT gen_random_uuid(), since timestamptz DEFAULT now(), day date NOT NULL DEFAULT 'now'::text::date);
         COMMENT ON TABLE store IS 'a'; COMMENT ON COLUMN store.id IS 'b';
         CREATE TABLE staff (id bigint GENERATED ALWAYS AS IDENTITY (START 70) PRIMARY KEY,
            store int REFERENCES store ON DELETE SET NULL, mail text CHECK (mail LIKE 'a%'), UNIQUE (store, mail));
         ALTER TABLE store ADD FOREIGN KEY (boss) REFERENCES staff;
         CREATE INDEX by_fee ON store (fee DESC, age) WHERE open; CREATE INDEX by_tag ON store USING gin (tags);
         CREATE FUNCTION one() RETURNS int LANGUAGE sql AS 'SELECT 1'; CREATE VIEW moods AS SELECT mood FROM store;
         INSERT INTO store (fee) VALUES (0.1); INSERT INTO staff (store, mail) VALUES (1, 'a'); UPDATE store SET boss = 70;
         SELECT setval('store_id_seq', 40);",
    );
    assert_eq!(
        left_out,
        [
            "check shape",
            "comments",
            "function public.one",
            "index by_tag",
            "view public.moods"
        ]
    );
    assert!(
        sandbox
            .read("rest.sql")
            .contains("CREATE FUNCTION public.one()")
    );
    assert_sqlite(
        &sandbox,
        &[
            ("INSERT INTO store DEFAULT VALUES", "ok"),
            ("INSERT INTO staff (store) VALUES (41)", "ok"),
            ("INSERT INTO store (mood) VALUES ('sad')", "CHECK"),
            ("INSERT INTO store (age) VALUES (17)", "CHECK"),
            ("INSERT INTO store (age) VALUES (NULL)", "NOT NULL"),
            ("INSERT INTO store (size) VALUES ('m')", "CHECK"),
            ("INSERT INTO store (fee) VALUES (10)", "CHECK"),
            ("INSERT INTO store (boss) VALUES (1)", "FOREIGN KEY"),
            ("INSERT INTO staff (mail) VALUES ('A')", "CHECK"),
            ("INSERT INTO staff (store, mail) VALUES (1, 'a')", "UNIQUE"),
            (
                "SELECT fee FROM store INDEXED BY by_fee WHERE open AND fee = 7",
                "ok",
            ),
        ],
    );
    let rows = "SELECT id, mood, age, open, tags, twice, length(token), length(since) > 0 FROM store ORDER BY id";
    assert_eq!(
        sqlite(&sandbox, rows),
        "1|it's|18|1|[]|0.2|36|1\n41|it's|18|1|[]|-3|36|1"
    );
    assert_sqlite(&sandbox, &[("DELETE FROM store WHERE id = 41", "ok")]);
    assert_eq!(
        sqlite(&sandbox, "SELECT id, store FROM staff ORDER BY id"),
        "70|1\n71|"
    );

    let back = SERVER.create_database("schema_back_again");
    sandbox.ok(&["export", "sqlite:copy.sqlite"]);
    convert(&sandbox, &back);
    postgres(&back, "INSERT INTO store DEFAULT VALUES");
    assert_eq!(
        postgres(
            &back,
            "SELECT max(id), count(DISTINCT token), count(since) FROM store"
        ),
        "42|2|2"
    );
}

#[test]
fn partitions_are_joined_and_schemas_become_prefixes() {
    let (sandbox, left_out) = to_sqlite(
        "schema_parts",
        "CREATE SCHEMA crm; CREATE TABLE crm.sale (id int PRIMARY KEY);
         CREATE TABLE sale (id int PRIMARY KEY, note text, origin int REFERENCES crm.sale) PARTITION BY RANGE (id);
         CREATE TABLE low PARTITION OF sale FOR VALUES FROM (0) TO (10);
         CREATE TABLE high (origin int, note text, id int NOT NULL); ALTER TABLE sale ATTACH PARTITION high DEFAULT;
         CREATE TABLE base (a int DEFAULT 3); CREATE TABLE heir (b int) INHERITS (base); CREATE TABLE empty ();
         INSERT INTO crm.sale VALUES (7); INSERT INTO sale VALUES (1, 'a', 7), (20, 'b', NULL);
         INSERT INTO heir (b) VALUES (4); INSERT INTO empty DEFAULT VALUES;",
    );
    assert_eq!(left_out, ["inheritance from public.base", "partitions"]);
    let rows = "SELECT * FROM sale ORDER BY id; SELECT * FROM \"crm.sale\"; SELECT * FROM heir; SELECT count(*) FROM empty";
    assert_eq!(sqlite(&sandbox, rows), "1|a|7\n20|b|\n7\n3|4\n1");
    assert_sqlite(&sandbox, &[("DELETE FROM \"crm.sale\"", "FOREIGN KEY")]);
}

#[test]
fn names_that_sqlite_takes_for_equal_are_numbered() {
    let (sandbox, _) = to_sqlite(
        "schema_case",
        r#"CREATE TABLE "Order" ("select" int PRIMARY KEY, "Name" text, name text CHECK (name <> ''), "a""; --" text);
           CREATE TABLE "order" (rowid int REFERENCES "Order"); CREATE TABLE sqlite_master (a int);
           INSERT INTO "Order" VALUES (1, 'upper', 'lower', 'odd'); INSERT INTO "order" VALUES (1), (1);
           INSERT INTO sqlite_master VALUES (2);"#,
    );
    let rows = r#"SELECT "select", "Name", name_2, "a""; --" FROM "Order"; SELECT * FROM order_2; SELECT * FROM _sqlite_master"#;
    assert_eq!(sqlite(&sandbox, rows), "1|upper|lower|odd\n1\n1\n2");
    assert_sqlite(
        &sandbox,
        &[
            (r#"UPDATE "Order" SET "Name" = ''"#, "ok"),
            (r#"UPDATE "Order" SET name_2 = ''"#, "CHECK"),
            ("INSERT INTO order_2 VALUES (2)", "FOREIGN KEY"),
        ],
    );
}

#[test]
fn names_that_postgres_refuses_are_changed() {
    let long = "é".repeat(40);
    let (_, target, _) = to_postgres(
        "schema_long",
        &format!(
            "CREATE TABLE {long} (id INTEGER PRIMARY KEY, {long}a INT UNIQUE, {long}b INT UNIQUE, xmin INT);
             CREATE TABLE \"User\" (\"a\"\"'\\\n;\" TEXT DEFAULT '\\''); DROP TABLE x; --', \"Group\" INTEGER PRIMARY KEY REFERENCES {long});
             INSERT INTO {long} VALUES (1, 2, 3, 4), (2, 5, 6, 7); INSERT INTO \"User\" VALUES ('a', 1);"
        ),
    );
    let (first, second) = ("é".repeat(31), "é".repeat(30) + "_2");
    let rows = format!("SELECT {first}, {second}, _xmin FROM {first} WHERE id = 1");
    assert_eq!(postgres(&target, &rows), "2|3|4");
    assert_postgres(&target, &[("INSERT INTO \"User\" DEFAULT VALUES", "ok")]);
    let added = "SELECT \"a\"\"'\\\n;\" FROM \"User\" WHERE \"Group\" = 2";
    assert_eq!(postgres(&target, added), "\\'); DROP TABLE x; --");
}

#[test]
fn texts_of_a_search_index_arrive() {
    let (sandbox, target, left_out) = to_postgres(
        "schema_virtual",
        "CREATE VIRTUAL TABLE notes USING fts5(body); INSERT INTO notes VALUES ('buy milk'); ANALYZE;",
    );
    assert_eq!(left_out, ["virtual table notes"]);
    assert!(sandbox.read("rest.sql").contains("USING fts5(body)"));
    let tables = "SELECT tablename FROM pg_tables WHERE schemaname = 'public'; TABLE notes_content";
    assert_eq!(postgres(&target, tables), "notes_content\n1|buy milk");
}

#[test]
fn a_generated_column_without_an_equivalent_is_a_loss() {
    let (sandbox, ..) = exported(
        "schema_generated",
        "CREATE TABLE t (a text, b text GENERATED ALWAYS AS (md5(a)) STORED); INSERT INTO t VALUES ('x');",
    );
    import_latest(&sandbox, "sqlite:copy.sqlite", &[]).failed(1, "--allow-loss public.t.b");
    import_latest(&sandbox, "sqlite:copy.sqlite", &["--allow-loss", "t.b"]).succeeded();
    assert_eq!(sqlite(&sandbox, "SELECT * FROM t"), "x");
    assert!(
        sandbox
            .read("copy.sqlite.not-converted.sql")
            .contains("md5(a)")
    );
}
