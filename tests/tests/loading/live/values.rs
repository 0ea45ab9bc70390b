//! Types, values and names in a live copy.

use super::{Engine, Pair, assert_fails};

#[test]
fn same_engine_keeps_its_types_and_runs_no_code() {
    let of_postgres = "CREATE TABLE t (n integer, a interval, b jsonb, c inet[], d char(3), e point, f real, g timestamptz(3), h json,
            twice integer GENERATED ALWAYS AS (n * 2) STORED);
        INSERT INTO t VALUES (1, '1 mon', '{\"a\": 1.0}', '{::1}', 'x', '(1,2)', 'NaN', 'infinity', '[ ]');";
    let of_mysql = "SET sql_mode = ''; CREATE TABLE t (n int unsigned, a enum('x', 'it''s'), b set('p', 'q'), c bit(9), d float, e json,
            f timestamp NULL, g date, h varchar(3) CHARACTER SET latin1, i point, j year);
        INSERT INTO t VALUES (1, 'none', 'p,q', 257, 1.0000001, '[1]', '2020-01-01', '0000-00-00', 'é', POINT(1, 2), 0);";
    let of_sqlite = "PRAGMA encoding = 'UTF-16le'; CREATE TABLE t (n INT, a, b DATETIME, c TEXT PRIMARY KEY, twice INT AS (n * 2));
        INSERT INTO t VALUES (1, x'00', 'é', NULL), (1, 1.0, 5, NULL);";
    for (engine, sql) in Engine::ALL
        .into_iter()
        .zip([of_sqlite, of_postgres, of_mysql, of_mysql])
    {
        let mut pair = Pair::new(engine, engine);
        let trigger = match engine {
            Engine::Postgres => "EXECUTE FUNCTION suppress_redundant_updates_trigger()",
            Engine::Sqlite => "BEGIN SELECT 1; END",
            Engine::Mysql | Engine::Mariadb => "SET @a = 1",
        };
        for change in [
            &format!("{sql} CREATE TRIGGER of_operator BEFORE UPDATE ON t FOR EACH ROW {trigger}"),
            "UPDATE t SET n = 2",
        ] {
            let report = pair.follow(change);
            assert!(report.starts_with("t: "), "{report}");
        }
        pair.assert_equals_import(&["--trust-snapshot"]);
        assert!(!pair.target.dump().contains("of_operator"));
    }
}

#[test]
fn types_follow_the_values_of_plain_files() {
    for engine in part::size(&[Engine::Postgres][..], &Engine::ALL) {
        let mut pair = Pair::new(Engine::Sqlite, *engine);
        for (code, member) in [("7", "\"x\""), ("007", "[1]"), ("2024-02-29", "1.5")] {
            pair.sandbox
                .write("a.csv", format!("id,\"c`\"\"'); --\"\n1,{code}\n2,\n2,\n"));
            pair.sandbox
                .write("b.jsonl", format!("{{\"n\":1}}\n{{\"m\":{member}}}\n"));
            pair.export(&["csv:a.csv", "jsonl:b.jsonl"]);
            let report = pair.run("update", &[]);
            assert!(report.starts_with("a: "), "{report}");
            pair.assert_equals_import(&[]);
        }
    }
}

#[test]
fn later_losses_are_named_and_need_permission() {
    let mut pair = Pair::new(Engine::Sqlite, Engine::Postgres);
    // Most of these rows are in no sample.
    pair.follow(
        "CREATE TABLE t (id uuid PRIMARY KEY, a text);
         INSERT INTO t SELECT printf('a%031d', value), 'x' FROM generate_series(1, 1100)",
    );
    assert_fails(
        &pair.follow("INSERT INTO t VALUES (printf('A%031d', 2), 'y')"),
        "t.id: 1 row has a key that becomes equal",
    );
    assert_eq!(pair.follow("DELETE FROM t WHERE a = 'y'"), "");
    assert_fails(
        &pair.follow("UPDATE t SET a = char(0) WHERE rowid = 5"),
        "t.a: 1 row has text with a NUL",
    );
    assert_eq!(pair.run("update", &[("allow", "t.a")]), "t: 1 row updated");
    pair.assert_equals_import(&["--allow-loss=t.a"]);
}

#[test]
fn sources_with_the_same_table_keep_their_names() {
    let mut pair = Pair::new(Engine::Sqlite, Engine::Sqlite);
    pair.sandbox.sqlite(
        "a.db",
        "CREATE TABLE t (n); CREATE TABLE souverain_live_copy (n)",
    );
    pair.sandbox.sqlite("b.db", "CREATE TABLE t (n)");
    pair.export(&["sqlite:a.db", "sqlite:b.db"]);
    assert_eq!(
        pair.run("update", &[]),
        "a.souverain_live_copy: table created; b.t: table created; t: table created"
    );
    pair.export(&["sqlite:b.db"]);
    assert_eq!(
        pair.run("update", &[]),
        "a.souverain_live_copy: table dropped; t: table dropped"
    );
}
