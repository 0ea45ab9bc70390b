//! A conversion keeps the results of an application's queries, or names the difference.

use souverain_tests::program::{Sandbox, of_type};

use super::casts::{exported, run};
use crate::engines::{Database, Engine};

/// Migrates the latest snapshot. The dry run must report exactly these changes, and the migration must warn of their places.
fn convert(sandbox: &Sandbox, engine: Engine, expected: &[&str]) -> Database {
    let target = engine.create(sandbox, "");
    let objects = run(sandbox, &target, "import --dry-run --json")
        .succeeded()
        .objects();
    let output = run(sandbox, &target, "migrate").succeeded();
    let mut found = Vec::new();
    for change in of_type(&objects, "would_change_meaning") {
        let names = change["names"].as_array().expect("a list");
        let names = Vec::from_iter(names.iter().filter_map(|name| name.as_str())).join(", ");
        output.assert_stderr_has(&names);
        let kind = change["kind"].as_str().expect("text");
        found.push(format!("{kind} {names}").trim_end().to_owned());
    }
    assert_eq!(found, expected);
    target
}

#[test]
fn a_rowid_that_others_refer_to_arrives() {
    let sandbox = exported(
        Engine::Sqlite,
        "CREATE TABLE authors (name text); INSERT INTO authors (rowid, name) VALUES (2, 'b'), (7, 'c');
        CREATE TABLE books (id integer PRIMARY KEY, author_id integer, code text COLLATE NOCASE UNIQUE); INSERT INTO books VALUES (1, 7, 'a');
        CREATE TABLE log (line text);",
    );
    let mut changes = vec![
        "like-heeds-case",
        "added-rowid authors.rowid",
        "missing-rowid log",
        "added-index books_idx",
    ];
    let mariadb = convert(&sandbox, Engine::Mariadb, &changes);
    changes.insert(1, "locale-order");
    for target in [mariadb, convert(&sandbox, Engine::Postgres, &changes)] {
        assert_eq!(
            target.query("SELECT name FROM authors a JOIN books ON author_id = a.rowid"),
            "c"
        );
        target.execute("INSERT INTO authors (name) VALUES ('d')");
        assert_eq!(target.query("SELECT max(rowid) FROM authors"), "8");
    }
}

#[test]
fn local_defaults_and_added_indexes_of_mysql_are_named() {
    let sandbox = exported(
        Engine::Mariadb,
        "CREATE TABLE t (slug varchar(9) COLLATE utf8mb4_general_ci UNIQUE, utc_or_not datetime DEFAULT now(),
            fixed datetime DEFAULT utc_timestamp(), instant timestamp NULL DEFAULT now())",
    );
    convert(
        &sandbox,
        Engine::Postgres,
        &[
            "like-heeds-case",
            "local-default t.utc_or_not",
            "added-index t_idx",
        ],
    );
}

#[test]
fn postgres_keeps_old_counters_and_names_what_others_lack() {
    let sandbox = exported(
        Engine::Postgres,
        "CREATE SEQUENCE card START 40;
        CREATE TABLE t (id int DEFAULT nextval('card'::text) PRIMARY KEY, name text, span interval, made timestamptz DEFAULT now());
        INSERT INTO t (name) VALUES ('a');",
    );
    let span = "compared-as-text public.t.span";
    for target in [
        convert(
            &sandbox,
            Engine::Mariadb,
            &["byte-order", span, "no-time-zone public.t.made"],
        ),
        convert(
            &sandbox,
            Engine::Sqlite,
            &[
                "like-ignores-case",
                "byte-order",
                span,
                "time-spelling public.t.made",
            ],
        ),
    ] {
        target.execute("DELETE FROM t; INSERT INTO t (name) VALUES ('b')");
        assert_eq!(target.query("SELECT id FROM t"), "41");
    }
}

#[test]
fn django_finds_its_times_in_sqlite() {
    let sandbox = exported(
        Engine::Postgres,
        "CREATE TABLE django_migrations (id int); CREATE TABLE t (begins timestamptz UNIQUE, token uuid);
        INSERT INTO t VALUES ('2024-06-01 12:00+02'), ('2024-06-01 10:00:00.5Z'), ('infinity');",
    );
    let target = convert(
        &sandbox,
        Engine::Sqlite,
        &[
            "no-time-zone public.t.begins",
            "uuid-spelling public.t.token",
        ],
    );
    assert_eq!(
        target.query("SELECT begins FROM t ORDER BY 1"),
        "2024-06-01 10:00:00\n2024-06-01 10:00:00.500000\ninfinity"
    );
}

#[test]
fn the_error_value_of_an_enumeration_is_empty_in_files_and_comes_back() {
    let sandbox = exported(
        Engine::Mariadb,
        "SET sql_mode = ''; CREATE TABLE t (id int PRIMARY KEY, e enum('','0')); INSERT INTO t VALUES (1, 'maybe'), (2, ''), (3, '0')",
    );
    for format in ["csv", "jsonl", "parquet"] {
        sandbox.ok(&["import", "latest", "--format", format, "--into", format]);
        let back = Engine::Mariadb.create(&sandbox, "");
        sandbox.ok(&["import", "--input", format, "--into", &back.url]);
        assert_eq!(
            back.query("SELECT e + 0 FROM t ORDER BY id"),
            "0\n1\n2",
            "{format}"
        );
    }
    assert_eq!(
        Vec::from_iter(sandbox.read("csv/t.csv").lines().skip(1)),
        ["1,\"\"", "2,\"\"", "3,0"]
    );
}
