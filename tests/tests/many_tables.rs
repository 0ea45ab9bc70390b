//! Databases with many small tables: no table may cost a whole buffer or a whole segment.

use std::{fs, process::Command, sync::atomic::Ordering};

use protocol::{
    chunker::Chunker,
    content::ContentKey,
    manifest::{StreamKind, TableKeys},
};
use snapshot::{
    diff::{RowDiff, Table, diff_rows},
    export::ExportReport,
    progress::Progress,
    reading::{Item, read_streams},
    writing::{Body, SnapshotWriter, StreamDecl},
};
use souverain_tests::{
    node::{HEAD, Node, Rows, TAIL, rows},
    program::{CommandOutput, Sandbox},
};
use store::Store;

const TABLES: u64 = 300;

/// Returns tables with `count` rows each. A higher count only adds rows.
fn small_tables(count: u64) -> Rows {
    let table = |number| (format!("t{number}"), rows(number, count));
    Rows {
        tables: (0..TABLES).map(table).collect(),
        ..Rows::new(&[])
    }
}

/// Reads all tables, compares them with `expected`, and returns the number of encrypted bytes that this needed.
fn read_all(node: &Node, store: &Store, report: &ExportReport, expected: &Rows) -> u64 {
    let progress = Progress::default();
    let snapshot = node.open(store, report);
    let streams: Vec<_> = snapshot.manifest.streams.iter().collect();
    let (identities, all) = (&snapshot.identities, &|_: &_, _| true);
    read_streams(store, identities, &streams, all, &progress, |items| {
        for (name, rows) in &expected.tables {
            let mut content = Vec::new();
            while let Some(Item::Data { bytes, .. }) = items.next_item().expect("reads") {
                content.extend(bytes);
            }
            assert!(content == [HEAD, rows, TAIL].concat(), "{name}");
        }
    });
    progress.bytes_read.load(Ordering::Relaxed)
}

#[test]
fn a_small_table_keeps_no_large_buffer() {
    for count in [1, 100, 3000] {
        let (sender, messages) = crossbeam_channel::bounded(2);
        let (chunker, key) = (Chunker::new(&[0; 32]), ContentKey::new([0; 32]));
        let output = SnapshotWriter::new(chunker, key, sender, Box::new(|_, _| None));
        let mut stream = output.stream(StreamDecl {
            source: 0,
            position: 0,
            kind: StreamKind::Table,
            name: "t".into(),
            file: "0-t.sql".into(),
            columns: Vec::new(),
            keys: TableKeys::default(),
        });
        let rows = rows(1, count);
        stream.write(&rows).expect("writes");
        stream.finish(b"").expect("finishes");
        let Body::Chunk(chunk) = messages.recv().expect("a message").body else {
            panic!("the first message is no chunk");
        };
        assert!(chunk.bytes == rows);
        let buffer = chunk.bytes.try_into_mut().expect("the stream has ended");
        let capacity = buffer.capacity();
        assert!(capacity <= 2 * rows.len() + 4096, "{count}: {capacity}");
    }
}

#[test]
fn tables_that_share_a_segment_decrypt_it_once() {
    let node = Node::new();
    let store = node.store();
    let report = node.export(&store, small_tables(60));
    let read = read_all(&node, &store, &report, &small_tables(60));
    assert!(read < report.bytes_written, "{read} bytes for {report:?}");
}

#[test]
fn tables_are_complete_if_their_segments_do_not_fit_into_memory() {
    let node = Node::new();
    let store = node.store();
    let _ = node.export(&store, small_tables(1500));
    let report = node.export(&store, small_tables(1510));
    assert!(report.bytes > 28 << 20, "{report:?}");
    read_all(&node, &store, &report, &small_tables(1510));
}

#[test]
fn each_changed_table_reuses_its_old_rows() {
    let node = Node::new();
    let store = node.store();
    let first = node.export(&store, small_tables(200));
    let second = node.export(&store, small_tables(201));
    assert!(second.bytes_written * 3 < first.bytes_written, "{second:?}");
    read_all(&node, &store, &second, &small_tables(201));
}

#[test]
fn comparing_one_table_after_the_other_decrypts_each_segment_once() {
    let node = Node::new();
    let store = node.store();
    let progress = Progress::default();
    let reports = [60, 62].map(|count| node.export(&store, small_tables(count)));
    let snapshots = reports.each_ref().map(|report| node.open(&store, report));
    for number in 0..TABLES as usize {
        let tables = snapshots.each_ref().map(|snapshot| Table {
            snapshot,
            stream: &snapshot.manifest.streams[number],
        });
        let diff = diff_rows(&store, tables, &progress).expect("compares");
        let (added, removed) = (2, 0);
        assert_eq!(diff, RowDiff { added, removed });
    }
    let read = progress.bytes_read.load(Ordering::Relaxed);
    let written: u64 = reports.iter().map(|report| report.bytes_written).sum();
    // Each comparison reads its lists twice.
    assert!(read < 2 * written, "{read} bytes for {written}");
}

/// Runs a script with `sqlite3`, and returns its output.
fn sqlite(sandbox: &Sandbox, file: &str, sql: &str) -> String {
    let script = sandbox.path("script.sql");
    fs::write(&script, sql).expect("writes");
    let output = Command::new("sqlite3")
        .arg("-bail")
        .arg(sandbox.path(file))
        .stdin(fs::File::open(script).expect("opens"))
        .output();
    CommandOutput::of(output.expect("sqlite3 is installed"))
        .succeeded()
        .stdout
}

fn run(sandbox: &Sandbox, command: &str) -> CommandOutput {
    sandbox.run(&command.split_whitespace().collect::<Vec<_>>())
}

/// Returns SQL for tables of which each refers to the one before it. Only the first one names the tenant.
fn chain() -> String {
    let mut sql = "BEGIN; CREATE TABLE t0 (id INTEGER PRIMARY KEY AUTOINCREMENT, tenant_id INT);
        INSERT INTO t0 VALUES (1, 1), (2, 2);"
        .to_owned();
    for n in 1..TABLES {
        let parent = n - 1;
        sql += &format!(
            "CREATE TABLE t{n} (id INTEGER PRIMARY KEY, parent INT REFERENCES T{parent}, email TEXT UNIQUE);
            INSERT INTO t{n} VALUES (1, 1, 'ann{n}@corp.test'), (2, 2, 'bob{n}@corp.test');
            CREATE INDEX i{n} ON T{n} (parent);
            CREATE VIEW v{n} AS SELECT id FROM t{n};
            CREATE TRIGGER g{n} INSTEAD OF DELETE ON v{n} BEGIN DELETE FROM t{n}; END;"
        );
    }
    sql + "COMMIT;"
}

const SCHEMA: &str = "PRAGMA integrity_check;
    SELECT type, name, tbl_name, sql FROM sqlite_master ORDER BY name;";

#[test]
fn sqlite_gets_all_objects_of_a_large_schema_back() {
    for settings in ["", "PRAGMA encoding='UTF-16le'; PRAGMA auto_vacuum=FULL;"] {
        let sandbox = Sandbox::new();
        let search = "CREATE VIRTUAL TABLE f USING fts5(x); INSERT INTO f VALUES ('a'); ANALYZE;";
        sqlite(&sandbox, "a.db", &[settings, &chain(), search].concat());
        let cid = run(&sandbox, "export sqlite:a.db").succeeded().stdout;
        run(&sandbox, &format!("import {cid} --into sqlite:b.db")).succeeded();
        let query = format!("{SCHEMA} SELECT * FROM t299, f('a'), sqlite_sequence;");
        let [original, copy] = ["a.db", "b.db"].map(|file| sqlite(&sandbox, file, &query));
        assert!(original.starts_with("ok\n") && copy == original, "{copy}");
    }
}

#[test]
fn an_index_that_sqlite_cannot_create_costs_no_other_object() {
    let sandbox = Sandbox::new();
    sqlite(&sandbox, "a.db", &chain());
    let expected = sqlite(&sandbox, "a.db", SCHEMA);
    let unknown = "PRAGMA writable_schema=ON;
        UPDATE sqlite_master SET sql = 'CREATE INDEX i150 ON T150 (klingon(parent))' WHERE name = 'i150';";
    sqlite(&sandbox, "a.db", unknown);
    let export = run(&sandbox, "export sqlite:a.db");
    export.assert_stderr_has("index i150 needs a function");
    let cid = export.stdout;
    let import = run(&sandbox, &format!("import {cid} --into sqlite:b.db"));
    import.assert_stderr_has("index i150: no such function");
    let again = format!("CREATE INDEX i150 ON T150 (parent); {SCHEMA}");
    assert!(sqlite(&sandbox, "b.db", &again) == expected);
}

#[test]
fn masks_one_tenant_of_a_long_chain_of_tables_with_large_rules() {
    let sandbox = Sandbox::new();
    sqlite(&sandbox, "a.db", &chain());
    let cid = run(&sandbox, "export sqlite:a.db").succeeded().stdout;
    let draft = run(&sandbox, &format!("anonymize {cid} --draft")).succeeded();
    // A draft for 5,000 tables of 20 columns has about this size.
    let comments = "# A rule and its reason.\n".repeat(280_000);
    sandbox.write("rules.toml", comments + &draft.stdout);
    let anonymize = format!("anonymize {cid} --rules rules.toml --tenant tenant_id=2");
    let masked = run(&sandbox, &anonymize).succeeded().stdout;
    run(&sandbox, &format!("import {masked} --into sqlite:b.db")).succeeded();
    let query = "PRAGMA foreign_key_check; SELECT id, parent, email LIKE '%@example.%' FROM t299;";
    assert_eq!(sqlite(&sandbox, "b.db", query), "2|2|1\n");
}
