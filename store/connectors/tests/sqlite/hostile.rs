//! Malicious streams are refused, and leave no files behind.

use std::path::Path;

use protocol::manifest::StreamKind;
use snapshot::target::{Existing, ImportOptions, TargetError};

use crate::flow::{Exported, database, export, import};

fn sample(directory: &Path) -> Exported {
    let path = directory.join("source.db");
    drop(database(
        &path,
        "CREATE TABLE t(a, b TEXT); INSERT INTO t VALUES(1, 'x'), (2, 'it''s');
         CREATE INDEX i ON t(a); CREATE VIRTUAL TABLE f USING fts5(x);",
    ));
    export(&path)
}

fn refused(exported: &Exported, directory: &Path, what: &str) {
    let path = directory.join("target.db");
    let error = import(exported, &path, ImportOptions::default()).expect_err(what);
    assert!(
        matches!(error, TargetError::Hostile { .. }),
        "{what}: {error}"
    );
    let mut left = std::fs::read_dir(directory).expect("a directory");
    let only = left
        .next()
        .expect("the source")
        .expect("readable")
        .file_name();
    assert_eq!(only, "source.db");
    assert!(left.next().is_none(), "{what} left a file");
}

#[test]
fn statements_that_do_not_make_a_schema() {
    let directory = tempfile::tempdir().expect("a directory");
    let good = sample(directory.path());
    for statement in [
        "ATTACH 'other.db' AS other;",
        "DETACH main;",
        "VACUUM INTO 'other.db';",
        "SELECT load_extension('x');",
        "SELECT writefile('other', 'x');",
        "SELECT 1;",
        "INSERT INTO t VALUES(9, 9);",
        "DELETE FROM t;",
        "DROP TABLE t;",
        "PRAGMA temp_store_directory='/';",
        "PRAGMA journal_mode=MEMORY;",
        "PRAGMA user_version=1 ;",
        "PRAGMA writable_schema=1;",
        "PRAGMA foreign_keys=ON;",
        "PRAGMA user_version;",
        "CREATE TEMP TABLE x(a);",
        "CREATE TEMP VIEW x AS SELECT 1;",
        "CREATE TABLE temp.x(a);",
        "CREATE TABLE x AS SELECT 1;",
        "CREATE VIRTUAL TABLE x USING fts5(a);",
        "CREATE VIRTUAL TABLE x USING dbstat(main);",
        "CREATE TEMP TRIGGER x AFTER INSERT ON t BEGIN SELECT 1; END;",
        "EXPLAIN CREATE TABLE x(a);",
        "REINDEX;",
        "ALTER TABLE t RENAME TO u;",
        ".shell touch other",
        "INSERT INTO \"sqlite_master\"(\"type\",\"name\",\"tbl_name\",\"rootpage\",\"sql\") VALUES('table','x','x',0,'CREATE TABLE x(a)');",
        "INSERT INTO \"sqlite_master\"(\"type\",\"name\",\"tbl_name\",\"rootpage\",\"sql\") VALUES('table','x','t',0,'CREATE VIRTUAL TABLE x USING fts5(a)');",
        "INSERT INTO \"sqlite_master\"(\"type\",\"name\",\"tbl_name\",\"rootpage\",\"sql\") VALUES('table','x','x',2,'CREATE VIRTUAL TABLE x USING fts5(a)');",
        "INSERT INTO \"sqlite_master\"(\"type\",\"name\",\"tbl_name\",\"rootpage\",\"sql\") VALUES('table','x','x',0,'CREATE VIRTUAL TABLE y USING fts5(a)');",
        "UPDATE sqlite_master SET sql='CREATE TABLE t(a, c TEXT)' WHERE type='table' AND name='t';",
        "UPDATE sqlite_master SET sql='' WHERE type='table' AND name='t';",
        "UPDATE sqlite_master SET sql='x' WHERE type='table' AND name='t' OR 1;",
        "",
        "CREATE TABLE unfinished(a)",
    ] {
        for kind in [StreamKind::Before, StreamKind::After] {
            let mut bad = good.clone();
            let stream = bad.streams.iter_mut().find(|s| s.meta.kind == kind);
            let bytes = format!("{statement}\n").into_bytes();
            stream.expect("there is one").chunks.push(bytes);
            refused(&bad, directory.path(), statement);
        }
    }
}

#[test]
fn functions_that_reach_outside() {
    let directory = tempfile::tempdir().expect("a directory");
    let good = sample(directory.path());
    for function in [
        "load_extension",
        "readfile",
        "writefile",
        "edit",
        "fts3_tokenizer",
    ] {
        let mut bad = good.clone();
        let last = bad.streams.last_mut().expect("there is one");
        let index = format!("CREATE INDEX x ON t({function}(a, b));\n").into_bytes();
        last.chunks.push(index);
        let path = directory.path().join(function);
        match import(&bad, &path, ImportOptions::default()) {
            // If the function does not exist, only the index is skipped.
            Ok(reports) => assert_eq!(reports.last().expect("some").skipped.len(), 1),
            Err(error) => assert!(!path.exists(), "{error}"),
        }
    }
}

#[test]
fn rows_that_are_not_literals() {
    let directory = tempfile::tempdir().expect("a directory");
    let good = sample(directory.path());
    let row =
        |values: &str| format!("INSERT INTO \"t\"(\"rowid\",\"a\",\"b\") VALUES({values});\n");
    let lines = [
        row("3,load_extension('x'),NULL"),
        row("3,(SELECT 1),NULL"),
        row("3,1"),
        row("3,1,2,3"),
        row("3,1,NULL),(4,1,NULL"),
        row("3,1,'a';DROP TABLE t"),
        row("3,1,NULL").replace(";\n", "; DROP TABLE t;\n"),
        row("3,1,NULL").replace(";\n", ";"),
        row("3,1,NULL").replace("\"t\"", "t"),
        row("3,1,NULL").replace("\"t\"", "\"f_config\""),
        row("3,1,NULL").replace("INSERT", "insert"),
        row("3,1,NULL").replace("\"a\",\"b\"", "\"b\",\"a\""),
        "ATTACH 'other.db' AS other;\n".to_owned(),
        "\n".to_owned(),
    ];
    for line in lines {
        let mut bad = good.clone();
        let table = bad.stream("t");
        table.chunks.push(line.clone().into_bytes());
        table.meta.rows = table.meta.rows.map(|rows| rows + 1);
        refused(&bad, directory.path(), &line);
    }
}

#[test]
fn streams_that_do_not_fit_the_schema() {
    let directory = tempfile::tempdir().expect("a directory");
    let good = sample(directory.path());
    let mut fewer = good.clone();
    fewer.stream("t").meta.rows = Some(3);
    refused(&fewer, directory.path(), "a row too few");
    let mut renamed = good.clone();
    renamed.stream("t").meta.columns[1].name = "z".to_owned();
    refused(&renamed, directory.path(), "another column");
    let mut elsewhere = good.clone();
    elsewhere.stream("t").meta.name = "sqlite_master".to_owned();
    refused(&elsewhere, directory.path(), "the schema as a table");
    let mut unknown = good.clone();
    unknown.stream("t").meta.name = "u".to_owned();
    refused(&unknown, directory.path(), "no such table");
    let mut tree = good;
    tree.stream("t").meta.kind = StreamKind::Tree;
    refused(&tree, directory.path(), "a tree");
}

#[test]
fn schemas_that_make_far_more_than_there_is() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("source.db");
    let rows = "WITH n(i) AS (VALUES(1) UNION ALL SELECT i + 1 FROM n WHERE i < 200)
                INSERT INTO t SELECT i, 'x' FROM n";
    drop(database(
        &path,
        &format!("CREATE TABLE t(a, b TEXT); {rows}"),
    ));
    let good = export(&path);
    let column = |expression: &str| {
        let mut bad = good.clone();
        let before = String::from_utf8(bad.streams[0].bytes()).expect("SQL");
        let table = format!("CREATE TABLE t(a, b TEXT, {expression})");
        let changed = before.replace("CREATE TABLE t(a, b TEXT)", &table);
        assert_ne!(changed, before);
        bad.streams[0].chunks = vec![changed.into_bytes()];
        bad
    };
    let index = |expression: &str| {
        let mut bad = good.clone();
        let after = bad.streams.last_mut().expect("there is one");
        let index = format!("CREATE INDEX i ON t({expression});\n").into_bytes();
        after.chunks.insert(0, index);
        bad
    };
    // Each column uses the previous one twice: the values are short, but the SQLite program has 2^22 instructions.
    let doubled: String = (0..22)
        .map(|n| format!(", c{} AS (c{n} | c{n})", n + 1))
        .collect();
    for (what, bad) in [
        ("a column", column("c AS (zeroblob(400000000)) STORED")),
        ("many columns", column("c AS (zeroblob(900000)) STORED")),
        ("an index", index("hex(zeroblob(400000000))")),
        ("entries of an index", index("a, zeroblob(900000)")),
        (
            "a chain of columns",
            column(&format!("c0 AS (a){doubled}, c AS (c22) STORED")),
        ),
    ] {
        for existing in [Existing::Refuse, Existing::Merge] {
            let target = directory.path().join("target.db");
            if existing == Existing::Merge {
                drop(database(&target, "CREATE TABLE other(x)"));
            }
            let options = ImportOptions {
                existing,
                ..ImportOptions::default()
            };
            let error = import(&bad, &target, options).expect_err(what);
            assert!(
                matches!(error, TargetError::TooLarge(_)),
                "{what}: {error:?}"
            );
            let left = std::fs::metadata(&target).map_or(0, |file| file.len());
            assert!(left < 100_000, "{what} left {left} bytes");
            let _ = std::fs::remove_file(&target);
        }
    }
    let trusted = ImportOptions {
        is_trusted: true,
        ..ImportOptions::default()
    };
    let target = directory.path().join("trusted.db");
    import(&column("c AS (zeroblob(900000)) STORED"), &target, trusted).expect("it is trusted");
}
