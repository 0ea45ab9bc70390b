//! Databases with a collation that their application registers.

use std::path::{Path, PathBuf};

use protocol::manifest::StreamKind;
use rusqlite::{Connection, types::Value};
use snapshot::target::{Existing, ImportOptions, StreamReport};
use souverain_connectors::database::open_writer;
use tables::database::{Edit, Intent};

use crate::flow::{check, export, import, load_with_stock_client};

const SCHEMA: &str = "
    CREATE TABLE people (name TEXT COLLATE backwards UNIQUE ON CONFLICT REPLACE, town,
        state COLLATE \"BACKWARDS\" CHECK (state IN ('here', 'gone')));
    CREATE TABLE labels (name TEXT COLLATE backwards, n, note, PRIMARY KEY (name DESC, n)) WITHOUT ROWID;
    CREATE UNIQUE INDEX by_note ON labels (note);
    CREATE INDEX by_town ON people (town COLLATE backwards);
    CREATE VIEW sorted AS SELECT town FROM people ORDER BY town COLLATE backwards;";
const ROWS: &str = "
    INSERT INTO people VALUES ('ab', 'Lyon', 'here'), ('Ba', 'Metz', 'GONE'), ('ca', 'Metz', 'GONE');
    INSERT INTO labels WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 2000)
        SELECT 'label ' || (i / 2), i, -i FROM n;";

/// Opens a database as its application does. The collation ignores case, and begins with the last character.
fn application(path: &Path) -> Connection {
    let connection = Connection::open(path).expect("a database");
    let key = |text: &str| Vec::from_iter(text.to_lowercase().chars().rev());
    connection
        .create_collation("backwards", move |a, b| key(a).cmp(&key(b)))
        .expect("registers");
    connection
}

fn create(directory: &Path, name: &str, sql: &str) -> PathBuf {
    let path = directory.join(name);
    application(&path).execute_batch(sql).expect("sound SQL");
    path
}

fn query(connection: &Connection, sql: &str) -> Vec<Vec<Value>> {
    let mut select = connection.prepare(sql).expect("sound SQL");
    let width = select.column_count();
    let rows = select.query_map([], |row| (0..width).map(|n| row.get(n)).collect());
    rows.and_then(Iterator::collect).expect("reads")
}

fn is_intact(connection: &Connection) -> bool {
    query(connection, "PRAGMA integrity_check") == [[Value::Text("ok".to_owned())]]
}

/// Does what the import asks for, and compares the results of queries in both databases.
#[track_caller]
fn assert_same_after_reindex(source: &Path, copy: &Path, queries: &[&str]) {
    let (source, copy) = (application(source), application(copy));
    copy.execute_batch("REINDEX; REINDEX").expect("rebuilds");
    assert!(is_intact(&copy));
    for sql in queries {
        assert_eq!(query(&copy, sql), query(&source, sql), "{sql}");
    }
}

const EVERYTHING: [&str; 4] = [
    "SELECT name, sql FROM sqlite_master ORDER BY name",
    "SELECT rowid, * FROM people ORDER BY name",
    "SELECT * FROM labels",
    "SELECT note FROM labels WHERE name = 'LABEL 77'",
];

#[track_caller]
fn assert_asks_for_reindex(reports: &[StreamReport]) {
    assert!(reports.iter().all(|r| r.skipped.is_empty()), "{reports:?}");
    let notes = Vec::from_iter(reports.iter().flat_map(|report| &report.notes));
    assert!(
        matches!(notes[..], [note] if note.contains("(backwards): run `REINDEX` twice")),
        "{notes:?}"
    );
}

#[test]
fn the_second_reindex_mends_the_indexes_of_a_table_without_rowid() {
    let directory = tempfile::tempdir().expect("a directory");
    let sql = "CREATE TABLE t (k TEXT COLLATE backwards PRIMARY KEY, v TEXT, w) WITHOUT ROWID; CREATE INDEX i ON t (v);
        INSERT INTO t VALUES ('az', 'x', 1), ('by', 'x', 1), ('cx', 'x', 1)";
    let source = create(directory.path(), "a.db", sql);
    let copy = directory.path().join("b.db");
    assert_asks_for_reindex(
        &import(&export(&source), &copy, ImportOptions::default()).expect("own streams"),
    );
    assert_same_after_reindex(
        &source,
        &copy,
        &["SELECT k FROM t INDEXED BY i WHERE v = 'x'"],
    );
}

#[test]
fn both_restores_are_equal_to_the_source_after_reindex() {
    for encoding in ["UTF-8", "UTF-16le"] {
        let directory = tempfile::tempdir().expect("a directory");
        let sql = format!("PRAGMA encoding='{encoding}'; {SCHEMA} {ROWS}");
        let source = create(directory.path(), "a.db", &sql);
        let exported = export(&source);
        assert_eq!(exported.meta.warnings, [""; 0]);
        let [ours, stock] = ["ours.db", "stock.db"].map(|name| directory.path().join(name));
        assert_asks_for_reindex(
            &import(&exported, &ours, ImportOptions::default()).expect("own streams"),
        );
        load_with_stock_client(&exported.script(), &stock);
        for copy in [&ours, &stock] {
            assert!(!is_intact(&application(copy)), "the request has a reason");
            assert_same_after_reindex(&source, copy, &EVERYTHING);
            assert_eq!(export(copy).script(), exported.script());
        }
    }
}

#[test]
fn merge_fills_the_tables_of_the_application_or_creates_them() {
    let directory = tempfile::tempdir().expect("a directory");
    let source = create(directory.path(), "a.db", &format!("{SCHEMA} {ROWS}"));
    let exported = export(&source);
    let options = ImportOptions {
        existing: Existing::Merge,
        ..ImportOptions::default()
    };
    let own = "CREATE TABLE own (a COLLATE backwards PRIMARY KEY); INSERT INTO own VALUES ('ab'), ('ba');";
    for (name, schema) in [("same.db", SCHEMA), ("other.db", "")] {
        let target = create(directory.path(), name, &format!("{own} {schema}"));
        check(&exported, &target, options).expect("fits");
        assert_asks_for_reindex(&import(&exported, &target, options).expect("own streams"));
        let own_rows = query(&application(&target), "SELECT * FROM own WHERE a = 'BA'");
        assert_eq!(own_rows.len(), 1);
        application(&target)
            .execute_batch("DROP TABLE own")
            .expect("drops");
        assert_same_after_reindex(&source, &target, &EVERYTHING);
    }
}

#[test]
fn single_table_keeps_its_collation() {
    let directory = tempfile::tempdir().expect("a directory");
    let source = create(directory.path(), "a.db", &format!("{SCHEMA} {ROWS}"));
    let mut part = export(&source);
    part.streams
        .retain(|s| s.meta.kind != StreamKind::Table || s.meta.name == "labels");
    let options = ImportOptions {
        partial: true,
        ..ImportOptions::default()
    };
    let copy = directory.path().join("copy.db");
    assert_asks_for_reindex(&import(&part, &copy, options).expect("own streams"));
    assert_same_after_reindex(&source, &copy, &EVERYTHING[2..]);
}

#[test]
fn partial_unique_index_loses_no_row() {
    let directory = tempfile::tempdir().expect("a directory");
    let index = "CREATE UNIQUE INDEX one ON people (town) WHERE state <> 'gone';";
    let source = create(
        directory.path(),
        "a.db",
        &format!("{SCHEMA} {index} {ROWS}"),
    );
    let copy = directory.path().join("copy.db");
    let reports = import(&export(&source), &copy, ImportOptions::default());
    assert_asks_for_reindex(&reports.expect("own streams"));
    assert_same_after_reindex(&source, &copy, &EVERYTHING);
}

#[test]
fn keys_that_differ_only_in_malformed_bytes_are_both_restored() {
    let directory = tempfile::tempdir().expect("a directory");
    let sql = "CREATE TABLE t (a TEXT COLLATE NOCASE PRIMARY KEY) WITHOUT ROWID;
        INSERT INTO t VALUES (CAST(X'FE' AS TEXT)), (CAST(X'FF' AS TEXT));
        PRAGMA writable_schema=ON; UPDATE sqlite_master SET sql = replace(sql, 'NOCASE', 'backwards')";
    let source = create(directory.path(), "a.db", sql);
    let copy = directory.path().join("copy.db");
    import(&export(&source), &copy, ImportOptions::default()).expect("own streams");
    let rows = query(&application(&copy), "SELECT hex(a) FROM t ORDER BY 1");
    assert_eq!(rows, ["FE", "FF"].map(|hex| [Value::Text(hex.to_owned())]));
}

#[test]
fn keys_that_differ_only_in_their_collation_stay_apart() {
    let directory = tempfile::tempdir().expect("a directory");
    let sql = "CREATE TABLE t (a, UNIQUE (a), UNIQUE (a COLLATE backwards)); INSERT INTO t VALUES ('ab'), ('ba')";
    let source = create(directory.path(), "a.db", sql);
    let exported = export(&source);
    assert!(exported.meta.warnings[0].contains("recover.sh cannot"));
    let copy = directory.path().join("copy.db");
    assert_asks_for_reindex(
        &import(&exported, &copy, ImportOptions::default()).expect("own streams"),
    );
    assert_same_after_reindex(&source, &copy, &[EVERYTHING[0], "SELECT * FROM t"]);
}

#[test]
fn only_an_index_needs_a_reindex() {
    let table = "CREATE TABLE t (a COLLATE backwards); INSERT INTO t VALUES ('ab'), ('ba');";
    for (index, notes) in [("", 0), ("CREATE INDEX i ON t (a)", 1)] {
        let directory = tempfile::tempdir().expect("a directory");
        let source = create(directory.path(), "a.db", &format!("{table} {index}"));
        let copy = directory.path().join("copy.db");
        let reports =
            import(&export(&source), &copy, ImportOptions::default()).expect("own streams");
        assert_eq!(reports.iter().flat_map(|r| &r.notes).count(), notes);
        assert_eq!(is_intact(&application(&copy)), notes == 0);
    }
}

#[test]
fn stand_in_neither_selects_nor_changes_rows_of_the_source() {
    let directory = tempfile::tempdir().expect("a directory");
    let source = create(directory.path(), "a.db", &format!("{SCHEMA} {ROWS}"));
    let url = format!("sqlite:{}", source.display());
    let mut database = souverain_connectors::open_database(url.as_ref()).expect("opens");
    let mut matches = Vec::new();
    let mut evaluate = |condition| database.evaluate(0, condition, &mut |is| matches.push(is));
    assert!(matches!(
        evaluate("state = 'gone' COLLATE NOCASE"),
        Some(Ok(()))
    ));
    let refused = evaluate("state = 'gone'")
        .expect("SQLite evaluates")
        .expect_err("unknown");
    assert!(refused.to_string().contains("(backwards)"), "{refused}");
    assert_eq!(matches[..3], [false, true, true]);
    drop(database);

    let delete = Edit {
        table: 0,
        rows: [1].into(),
        values: None,
    };
    let mut editable = open_writer(&url, Intent::Erase).expect("opens");
    editable.edit(&[delete]).expect_err("needs the collation");
    drop(editable);
    assert!(is_intact(&application(&source)));
}
