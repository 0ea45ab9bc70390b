//! Names that are keywords, look like SQL, are too long, or are equal but for case.

use souverain_tests::program::Sandbox;

use super::{SERVER, convert, psql, sqlite};

#[test]
fn keywords_and_sql_stay_names_there_and_back() {
    let (table, column) = (
        r#""a""); DROP TABLE ""order""; --""#,
        "\"it's\n\\. :x $$ é?\"",
    );
    let sandbox = Sandbox::new();
    let script = format!(
        r#"CREATE TABLE "order" ("select" INTEGER PRIMARY KEY, "From" TEXT DEFAULT '''); --\', "a.b" INT CHECK ("a.b" > 0));
        CREATE TABLE {table} ({column} INTEGER REFERENCES "order");
        CREATE INDEX "group" ON {table} ({column});
        INSERT INTO "order" VALUES (1, 'x', 2); INSERT INTO {table} VALUES (1);"#
    );
    sqlite(&sandbox, "from.db", &script);
    let there = SERVER.create_database("names_keywords");
    assert!(convert(&sandbox, "sqlite:from.db", &there).is_empty());
    assert!(convert(&sandbox, &there, "sqlite:back.db").is_empty());
    let query = format!(
        r#"INSERT INTO "order" ("a.b") VALUES (3);
        SELECT o."select", o."From", o."a.b", t.{column} FROM "order" o LEFT JOIN {table} t ON t.{column} = o."select" ORDER BY 1;"#
    );
    let expected = "1|x|2|1\n2|'); --\\|3|";
    assert_eq!(
        psql(&there, &query).trim_start_matches("INSERT 0 1\n"),
        expected
    );
    assert_eq!(sqlite(&sandbox, "back.db", &query), expected);
}

#[test]
fn long_names_stay_apart_in_postgres() {
    let (sandbox, long) = (Sandbox::new(), "é".repeat(40));
    let script = format!(
        "CREATE TABLE {long}a ({long}a INTEGER PRIMARY KEY, {long}b INT, xmin INT);
        CREATE TABLE {long}b (parent INTEGER REFERENCES {long}a);
        INSERT INTO {long}a VALUES (1, 2, 3); INSERT INTO {long}b VALUES (1);"
    );
    sqlite(&sandbox, "from.db", &script);
    let target = SERVER.create_database("names_long");
    assert!(convert(&sandbox, "sqlite:from.db", &target).is_empty());
    let (first, second) = ("é".repeat(31), format!("{}_2", "é".repeat(30)));
    let query = format!(
        "SELECT a.{first}, a.{second}, a._xmin FROM {first} a JOIN {second} b ON b.parent = a.{first};
        SELECT conrelid::regclass || ' ' || confrelid::regclass FROM pg_constraint WHERE contype = 'f'"
    );
    assert_eq!(
        psql(&target, &query),
        format!("1|2|3\n\"{second}\" \"{first}\"")
    );
}

#[test]
fn names_that_are_equal_but_for_case_stay_apart_in_sqlite() {
    let (sandbox, source) = (Sandbox::new(), SERVER.create_database("names_case"));
    psql(
        &source,
        r#"CREATE TABLE "Item" ("Name" text, name text PRIMARY KEY, rowid int, _rowid_ int, oid int);
        CREATE TABLE item (parent text REFERENCES "Item");
        CREATE TABLE sqlite_master (n int);
        INSERT INTO "Item" VALUES ('upper', 'lower', 7, 8, 9); INSERT INTO item VALUES ('lower'); INSERT INTO sqlite_master VALUES (5);"#,
    );
    assert!(convert(&sandbox, &source, "sqlite:to.db").is_empty());
    let query = r#"SELECT Name, name_2, rowid, _rowid_, oid, parent, n FROM Item, item_2, _sqlite_master;
        SELECT "table", "to" FROM pragma_foreign_key_list('item_2');"#;
    assert_eq!(
        sqlite(&sandbox, "to.db", query),
        "upper|lower|7|8|9|lower|5\nItem|name_2"
    );
}
