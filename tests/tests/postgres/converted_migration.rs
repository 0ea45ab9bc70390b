//! Migrations to another engine, and the hashes of values in their statements.

use connectors::conversion::Conversion;
use protocol::content::ContentKey;
use serde_json::{Value, json};
use souverain_tests::{
    program::{Sandbox, of_type},
    running::RunningAgent,
};

use super::{SERVER, exported};

/// Returns the lines of a statement for tables.
fn tables(statement: &str) -> Vec<Value> {
    let lines = statement
        .lines()
        .filter_map(|line| line.strip_prefix("stream "));
    let streams = lines.map(|line| serde_json::from_str::<Value>(line).expect("JSON"));
    streams.filter(|stream| stream["kind"] == "table").collect()
}

/// Migrates the latest snapshot, and returns the content of each table, which must be equal in the target.
fn migrate(sandbox: &Sandbox, target: &str) -> Vec<Value> {
    let tables = tables(&sandbox.ok(&["migrate", "latest", "--into", target]));
    assert!(
        tables
            .iter()
            .all(|table| table["snapshot"] == table["restored"])
    );
    Vec::from_iter(tables.iter().map(|table| table["restored"].clone()))
}

#[test]
fn equal_values_have_one_hash_in_all_formats_and_engines() {
    let sandbox = Sandbox::new();
    sandbox.write("t.csv", "id,total,name\n7,-1.50,é\n8,,b\n");
    sandbox.write(
        "t.jsonl",
        "{\"id\":8,\"total\":null,\"name\":\"b\"}\n{\"id\":7,\"total\":-1.5,\"name\":\"é\"}\n",
    );
    sandbox.write("other.csv", "id,total,name\n7,-1.50,b\n8,,é\n");
    let target = SERVER.create_database("migrate_plain");
    sandbox.ok(&["export", "csv:t.csv"]);
    let expected = migrate(&sandbox, &target);
    let len = "T1:7T6:-15e-1T2:é".len() + "T1:8NT1:b".len();
    assert_eq!(
        (&expected[0]["rows"], &expected[0]["bytes"]),
        (&json!(2), &json!(len))
    );
    assert_eq!(migrate(&sandbox, "sqlite:csv.sqlite"), expected);
    for (source, copy) in [
        ("jsonl:t.jsonl", "sqlite:json.sqlite"),
        (&target, "sqlite:back.sqlite"),
    ] {
        sandbox.ok(&["export", source]);
        assert_eq!(migrate(&sandbox, copy), expected, "{source}");
    }
    sandbox.ok(&["export", "csv:other.csv"]);
    assert_ne!(
        migrate(&sandbox, "sqlite:other.sqlite")[0]["hash"],
        expected[0]["hash"]
    );
}

#[test]
fn the_hash_of_all_types_stays_there_and_back() {
    let (sandbox, _, back) = exported(
        "migrate_types",
        "CREATE TYPE mood AS ENUM ('ok');
         CREATE TABLE t (id serial PRIMARY KEY, a bool, b numeric(10,2), c numeric, d float8, e real, f char(3), g bytea, h date,
            i time, j timestamp, k timestamptz, l uuid, m jsonb, n int[], o interval, p mood, q int GENERATED ALWAYS AS (id + 1) STORED);
         INSERT INTO t VALUES
            (1, true, 19.90, 12345678901234567890.123456789, '-0', 0.1, 'a', '\\x00', '0044-03-15 BC', '24:00', '2024-02-29 03:04:05.5',
                '2024-01-01 01:00+02', 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11', '{\"a\": 1.10}', '{1,NULL}', '1 day', 'ok'),
            (2, false, 5, 1e-400, 'Infinity', 1e30, '', '', 'infinity', '00:00:00.01', '-infinity', NULL, NULL, '1', '{}', NULL, NULL);",
    );
    let there = migrate(&sandbox, "sqlite:copy.sqlite");
    assert_eq!(there[0]["rows"], 2);
    sandbox.ok(&["export", "sqlite:copy.sqlite"]);
    assert_eq!(migrate(&sandbox, &back), there);
}

#[test]
fn a_migration_from_a_peer_reports_losses_and_states_those_allowed() {
    let (source, sandbox) = (Sandbox::new(), Sandbox::new());
    source.sqlite(
        "shop.sqlite",
        "CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT, note TEXT); CREATE TABLE other (a); CREATE VIEW v AS SELECT 1;
         INSERT INTO t VALUES (1, 'a'), (2, char(0));",
    );
    let root = source.ok(&["export", "sqlite:shop.sqlite"]);
    source.ok(&["share", &root, "--with", "public"]);
    let (agent, target) = (
        RunningAgent::start(&source, &[]),
        SERVER.create_database("migrate_peer"),
    );
    let identity = source.home().join("identity.txt");
    let args = [
        "migrate",
        &root,
        "--peer",
        agent.tcp(),
        "-i",
        identity.to_str().unwrap(),
        "--into",
        &target,
        "--stream",
        "t",
        "--trust-snapshot",
    ];
    let run = |more: &[&str]| sandbox.run(&[&args, more].concat());

    let dry_run = run(&["--dry-run", "--json"]).exited(1, "").objects();
    assert_eq!(of_type(&dry_run, "would_lose")[0]["example"], "id=2");
    run(&["--statement", "statement"]).failed(1, "--allow-loss t.note");
    assert!(!sandbox.path("statement").exists());
    run(&["--statement", "statement", "--allow-loss", "t.note"]).exited(0, "not converted: view v");
    assert!(
        sandbox
            .read("shop.not-converted.sql")
            .contains("CREATE VIEW v")
    );
    assert_eq!(
        tables(&sandbox.read("statement"))[0]["converted"],
        json!({"engine": "postgres", "table": "public.t", "lost": ["note"]})
    );
    let verified = sandbox.ok(&["verify", "statement"]);
    assert!(
        verified.contains(
            "converted to postgres, with allowed losses in t.note; not included: shop/other"
        ),
        "{verified}"
    );
}

#[test]
fn erased_rows_are_counted_and_not_hashed() {
    let (sandbox, target) = (Sandbox::new(), SERVER.create_database("migrate_erased"));
    sandbox.sqlite(
        "shop.sqlite",
        "CREATE TABLE users (id INTEGER PRIMARY KEY, email TEXT); INSERT INTO users VALUES (7, 'alice@example.org'), (8, 'bob@example.org');",
    );
    let root = sandbox.ok(&["export", "sqlite:shop.sqlite"]);
    sandbox.ok(&["subject", "map", "sqlite:shop.sqlite"]);
    sandbox.ok(&["subject", "erase", "alice@example.org", "--yes"]);
    let users = &tables(&sandbox.ok(&["migrate", &root, "--into", &target]))[0];
    assert_eq!(
        (&users["erased"], &users["restored"]["rows"]),
        (&json!(1), &json!(1))
    );
    assert_eq!(SERVER.psql(&target, "SELECT id FROM users"), "8\n");
}

#[test]
fn each_change_in_the_target_changes_its_content() {
    let (sandbox, source, _) = exported(
        "migrate_changes",
        "CREATE TABLE t (n numeric(9,2), a text, b text); INSERT INTO t VALUES (1.5, 'x', ''), (2, NULL, 'y');",
    );
    migrate(&sandbox, "sqlite:copy.sqlite");
    let (mut source, key) = (
        connectors::open_database(source.as_ref()).unwrap(),
        ContentKey::new([7; 32]),
    );
    let conversion = Conversion::new(
        &mut *source,
        connectors::named("sqlite").unwrap(),
        &|_| true,
        false,
    )
    .unwrap();
    let expected = conversion.source_content(&mut *source, 0, &key).unwrap();
    let mut sum = key.item(b"T5:15e-1T1:xT0:");
    sum += key.item(b"T1:2NT1:y");
    assert_eq!(expected.hash, sum.to_string());
    for (change, is_same) in [
        ("UPDATE t SET rowid = 9 WHERE a = 'x'", true),
        ("UPDATE t SET n = 1.501 WHERE a = 'x'", false),
        ("UPDATE t SET a = '' WHERE a IS NULL", false),
        ("UPDATE t SET a = b, b = a WHERE a = 'x'", false),
        ("UPDATE t SET a = CAST(a AS BLOB)", false),
        ("INSERT INTO t SELECT * FROM t", false),
        ("ALTER TABLE t DROP b", false),
        ("DROP TABLE t", false),
    ] {
        std::fs::copy(sandbox.path("copy.sqlite"), sandbox.path("changed.sqlite")).unwrap();
        sandbox.sqlite("changed.sqlite", change);
        let url = format!("sqlite:{}", sandbox.path("changed.sqlite").display());
        let mut target = connectors::open_database(url.as_ref()).unwrap();
        let found = conversion.target_content(&mut *target, 0, &key).unwrap();
        assert_eq!(found == expected, is_same, "{change}");
    }
}
