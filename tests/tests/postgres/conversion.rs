//! Values and losses of conversions between PostgreSQL, SQLite, CSV and JSON.

use souverain_tests::program::{Sandbox, of_type};

use super::{SERVER, exported, import_latest};

const TABLES: &str = "SELECT count(*) FROM pg_tables WHERE schemaname !~ '^(pg_|information_)'";

/// Exports a new SQLite database, and creates an empty PostgreSQL database.
fn from_sqlite(name: &str, sql: &str) -> (Sandbox, String) {
    let sandbox = Sandbox::new();
    sandbox.sqlite("shop.sqlite", sql);
    sandbox.ok(&["export", "sqlite:shop.sqlite"]);
    (sandbox, SERVER.create_database(name))
}

fn query(url: &str, sql: &str) -> String {
    SERVER.psql(url, sql).trim_end().to_owned()
}

fn types(url: &str, table: &str) -> String {
    let types = "string_agg(format_type(atttypid, atttypmod), '|' ORDER BY attnum)";
    let columns = format!("pg_attribute WHERE attrelid = '{table}'::regclass AND attnum > 0");
    query(url, &format!("SELECT {types} FROM {columns}"))
}

/// Returns the losses of a dry run.
fn losses(sandbox: &Sandbox, target: &str) -> Vec<String> {
    let dry_run = import_latest(sandbox, target, &["--dry-run", "--json"]);
    let describe = |loss: &serde_json::Value| {
        let [table, column, kind, example] = ["table", "column", "kind", "example"]
            .map(|name| loss[name].as_str().unwrap_or_default());
        format!("{table}.{column} {kind} {} {example}", loss["count"])
    };
    let losses = of_type(&dry_run.objects(), "would_lose");
    dry_run.exited((!losses.is_empty()).into(), "");
    losses.iter().map(describe).collect()
}

#[test]
fn sqlite_columns_get_their_types_from_declaration_and_values() {
    let (sandbox, target) = from_sqlite(
        "convert_types",
        "CREATE TABLE t (id integer PRIMARY KEY AUTOINCREMENT, django bool, rails boolean, price decimal(10,2),
            fine decimal(10,2), code varchar(2), at datetime, zoned datetime, zero date, clock time, doc json, free, bytes blob);
         INSERT INTO t VALUES
            (1, 1, 't', 19.99, 1.234, '007', '2024-02-29 03:04:05.500000', '2024-01-01T01:00:00+02:00', '0000-00-00',
                '2000-01-01 10:00:00', '{\"a\": 1.10}', 1, x'00ff'),
            (2, 0, 'f', 5, 1, 'a''\\', '2024-03-01T00:00', '2024-01-01 00:00:00Z', '2024-01-01', '23:59', '[]', 0.1, x'');",
    );
    import_latest(&sandbox, &target, &[]).succeeded();
    assert_eq!(
        types(&target, "t"),
        "bigint|boolean|boolean|numeric(10,2)|numeric|text|timestamp without time zone|timestamp with time zone|text|\
         time without time zone|json|numeric|bytea"
    );
    assert_eq!(
        query(&target, "SET TimeZone = UTC; SELECT * FROM t ORDER BY id")
            .trim_start_matches("SET\n"),
        "1|t|t|19.99|1.234|007|2024-02-29 03:04:05.5|2023-12-31 23:00:00+00|0000-00-00|10:00:00|{\"a\": 1.10}|1|\\x00ff\n\
         2|f|f|5.00|1|a'\\|2024-03-01 00:00:00|2024-01-01 00:00:00+00|2024-01-01|23:59:00|[]|0.1|\\x"
    );
}

#[test]
fn postgres_values_arrive_in_sqlite_and_come_back() {
    let (sandbox, source, back) = exported(
        "convert_back",
        "CREATE TABLE t (id int PRIMARY KEY, yes boolean, price numeric(10,2), short numeric, long numeric, ratio float8,
            note text, bytes bytea, day date, at timestamp, zoned timestamptz, token uuid, doc json);
         INSERT INTO t VALUES
            (1, true, 19.90, 1e18, 12345678901234567890.123456789, 'Infinity', E'a\\n''\\\\', '\\x00', '0044-03-15 BC',
                '2024-02-29 03:04:05.5', '2024-01-01 01:00+02', 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11', '1.10'),
            (2, false, 5, 0.1, 1e-400, 5e-324, '', '', 'infinity', '-infinity', '0044-03-15 00:00+00 BC', NULL, '{}');
         CREATE TABLE lists (a int[], b text[]);
         INSERT INTO lists VALUES ('{{1,NULL},{3,4}}', '{\"a,\\\"\",NULL,\"NULL\"}'), ('[0:0]={1}', '{}');",
    );
    import_latest(&sandbox, "sqlite:copy.sqlite", &[]).succeeded();
    let cells = "SELECT quote(yes), quote(price), quote(short), quote(long), at, zoned, quote(doc) FROM t WHERE id = 1;
        SELECT * FROM lists";
    assert_eq!(
        sandbox.sqlite("copy.sqlite", cells).trim_end(),
        "1|19.9|1000000000000000000|'12345678901234567890.123456789'|2024-02-29 03:04:05.500000|2023-12-31 23:00:00+00:00|'1.10'\n\
         [[1,null],[3,4]]|[\"a,\\\"\",null,\"NULL\"]\n\"[0:0]={1}\"|[]"
    );
    sandbox.ok(&["export", "sqlite:copy.sqlite"]);
    import_latest(&sandbox, &back, &[]).succeeded();
    let rows = "SELECT * FROM t ORDER BY id";
    assert_eq!(query(&back, rows), query(&source, rows));
}

#[test]
fn losses_are_reported_and_refused_until_each_is_allowed() {
    let (sandbox, target) = from_sqlite(
        "convert_losses",
        "PRAGMA ignore_check_constraints = ON;
         CREATE TABLE a (id integer PRIMARY KEY, n integer, nul text, bad text, at datetime UNIQUE, age int CHECK (age > 0));
         INSERT INTO a VALUES (5, 1, 'x', 'x', '2024-01-01 10:00:00', 1), (7, 'n/a', 'a' || char(0), 'y', '2024-01-01T10:00', -1),
            (9, 3, char(0), CAST(x'61ff' AS TEXT), NULL, NULL);
         CREATE TABLE b (code text PRIMARY KEY, a integer REFERENCES a);
         INSERT INTO b VALUES ('x', 5), ('y', 6), (NULL, NULL);",
    );
    let expected = [
        "a.n mixed-types 1 id=7",
        "a.nul nul-character 2 id=7",
        "a.bad malformed-text 1 id=9",
        "a.at duplicate-key 1 id=7",
        "a.age failed-check 1 id=7",
        "b.code missing-value 1 row 3",
        "b.a missing-parent 1 code=y",
    ];
    assert_eq!(losses(&sandbox, &target), expected);
    let options = expected.map(|loss| format!("--allow-loss={}", loss.split(' ').next().unwrap()));
    let options = options.each_ref().map(String::as_str);
    import_latest(&sandbox, &target, &[]).failed(1, "--allow-loss a.n --allow-loss a.nul");
    import_latest(&sandbox, &target, &options[1..]).failed(1, "would lose something in a.n\n");
    import_latest(&sandbox, &target, &["--allow-loss", "a.typo"]).failed(2, "names no column");
    assert_eq!(query(&target, TABLES), "0");

    import_latest(&sandbox, &target, &options).exited(0, "the foreign key is left out");
    assert_eq!(
        query(
            &target,
            "SELECT n, nul, bad FROM a ORDER BY id; SELECT count(*) FROM b"
        ),
        "1|x|x\nn/a|a\u{fffd}|y\n3|\u{fffd}|a\u{fffd}\n3"
    );
    assert!(
        sandbox
            .read("shop.not-converted.sql")
            .contains("REFERENCES")
    );
}

#[test]
fn a_loss_that_shows_while_writing_leaves_the_target_as_it_was() {
    let (sandbox, target) = from_sqlite(
        "convert_late",
        "CREATE TABLE a (id integer PRIMARY KEY); CREATE TABLE b (id integer PRIMARY KEY, a integer REFERENCES a);
         INSERT INTO b VALUES (4, 1);",
    );
    SERVER.psql(&target, "CREATE TABLE old AS SELECT 1");
    import_latest(&sandbox, &target, &["--replace", "--yes"]).failed(1, "does not exist (id=4)");
    assert_eq!(query(&target, "TABLE old"), "1");

    let rows = "SELECT n AS id, CASE n WHEN 50000 THEN 'NaN'::float8 END AS x FROM generate_series(1, 60000) n";
    let sql = format!("CREATE TABLE t AS {rows}; ALTER TABLE t ADD PRIMARY KEY (id)");
    let (sandbox, ..) = exported("convert_nan", &sql);
    import_latest(&sandbox, "sqlite:copy.sqlite", &[])
        .failed(1, "NaN, which the target does not have (id=50000)");
    assert!(!sandbox.path("copy.sqlite").exists());
    import_latest(&sandbox, "sqlite:copy.sqlite", &["--allow-loss", "t.x"]).succeeded();
    let found = sandbox.sqlite("copy.sqlite", "SELECT count(*), max(x) FROM t");
    assert_eq!(found.trim_end(), "60000|NaN");
}

#[test]
fn many_rows_of_any_length_arrive_in_sqlite_in_their_order() {
    let (sandbox, source, _) = exported(
        "convert_many",
        "CREATE TABLE t AS SELECT n, n * 0.01 AS price, repeat('x', CASE WHEN n % 700 = 0 THEN 5000 ELSE n % 7 END) AS note
         FROM generate_series(1, 3001) n",
    );
    import_latest(&sandbox, "sqlite:copy.sqlite", &[]).succeeded();
    let rows = "SELECT rowid, n, printf('%.2f', price), note FROM t ORDER BY rowid";
    let expected = query(&source, "SELECT n, n, price, note FROM t ORDER BY 1");
    assert_eq!(sandbox.sqlite("copy.sqlite", rows).trim_end(), expected);
}

#[test]
fn plain_files_become_tables() {
    let sandbox = Sandbox::new();
    sandbox.write(
        "c.csv",
        "id,code,exp,total,ok,day,at\n1,007,1e5,12.50,true,2024-02-29,2024-01-01T00:00:00Z\n2,8,2,3,false,,\n",
    );
    sandbox.write(
        "j.jsonl",
        "{\"n\":123456789012345678901234567890.5,\"s\":\"12\",\"any\":\"a\"}\n{\"n\":1,\"any\":[1e400],\"b\":true}\n",
    );
    for (source, table, expected_types, rows) in [
        (
            "csv:c.csv",
            "c",
            "bigint|text|text|numeric|boolean|date|timestamp with time zone",
            ("code, exp, total", "007|1e5|12.50\n8|2|3"),
        ),
        (
            "jsonl:j.jsonl",
            "j",
            "numeric|text|json|boolean",
            (
                "*",
                "123456789012345678901234567890.5|12|\"a\"|\n1||[1e400]|t",
            ),
        ),
    ] {
        let target = SERVER.create_database(&format!("convert_plain_{table}"));
        sandbox.ok(&["export", source]);
        import_latest(&sandbox, &target, &[]).succeeded();
        assert_eq!(types(&target, table), expected_types);
        assert_eq!(
            query(&target, &format!("SELECT {} FROM {table}", rows.0)),
            rows.1
        );
    }
}

#[test]
fn selects_merges_and_replaces_as_a_restore_does() {
    let (sandbox, target) = from_sqlite(
        "convert_options",
        "CREATE TABLE child (id integer PRIMARY KEY, parent text REFERENCES parent); CREATE TABLE parent (id integer PRIMARY KEY);
         INSERT INTO parent VALUES (1); INSERT INTO child VALUES (2, '1');",
    );
    import_latest(&sandbox, &target, &["--stream", "child"])
        .exited(0, "not converted: foreign key");
    assert_eq!(query(&target, TABLES), "1");
    import_latest(&sandbox, &target, &[]).failed(1, "is not empty");
    import_latest(&sandbox, &target, &["--replace", "--yes"]).succeeded();
    import_latest(&sandbox, &target, &["--merge"]).failed(1, "is not empty");
    SERVER.psql(&target, "TRUNCATE child, parent");
    import_latest(&sandbox, &target, &["--merge"]).succeeded();
    let joined = "SELECT c.id FROM child c JOIN parent p ON p.id = c.parent";
    assert_eq!(query(&target, joined), "2");

    sandbox.ok(&["export", &target]);
    import_latest(&sandbox, "sqlite:copy.sqlite", &[]).succeeded();
    import_latest(&sandbox, "sqlite:copy.sqlite", &["--merge"]).failed(1, "is not empty");
    sandbox.sqlite("copy.sqlite", "DELETE FROM child; DELETE FROM parent");
    import_latest(&sandbox, "sqlite:copy.sqlite", &["--merge"]).succeeded();
    assert_eq!(sandbox.sqlite("copy.sqlite", joined).trim_end(), "2");
}

#[test]
fn several_plain_files_become_one_database_or_nothing() {
    let (sandbox, postgres) = (Sandbox::new(), SERVER.create_database("convert_several"));
    sandbox.write("people.csv", "id,name\n1,Ann\n2,Bob\n");
    sandbox.write("People.csv", "code\n007\n");
    sandbox.write("notes.jsonl", "{\"text\":\"a\\u0000b\"}\n");
    sandbox.ok(&[
        "export",
        "csv:people.csv",
        "csv:People.csv",
        "jsonl:notes.jsonl",
    ]);

    import_latest(&sandbox, &postgres, &[]).failed(1, "--allow-loss notes.text");
    assert_eq!(query(&postgres, TABLES), "0");
    let allowed = ["--allow-loss", "notes.text"];
    import_latest(&sandbox, &postgres, &allowed).succeeded();
    let all = "SELECT max(name), max(code), max(text) FROM people, \"People\", notes";
    assert_eq!(query(&postgres, all), "Bob|007|a\u{fffd}b");
    import_latest(&sandbox, &postgres, &allowed).failed(1, "is not empty");
    import_latest(
        &sandbox,
        &postgres,
        &[&allowed[..], &["--replace", "--yes"]].concat(),
    )
    .succeeded();
    assert_eq!(query(&postgres, TABLES), "3");

    import_latest(&sandbox, "sqlite:all.sqlite", &[]).exited(0, "People_2");
    let all = "SELECT max(name), max(code), hex(max(text)) FROM people, People_2, notes";
    assert_eq!(sandbox.sqlite("all.sqlite", all), "Bob|007|610062\n");
    sandbox.ok(&["migrate", "latest", "--into", "sqlite:moved.sqlite"]);
    assert_eq!(sandbox.sqlite("moved.sqlite", all), "Bob|007|610062\n");
}

#[test]
fn merge_adds_tables_beside_those_of_the_target() {
    let (sandbox, postgres) = from_sqlite(
        "convert_beside",
        "CREATE TABLE tags (id INTEGER PRIMARY KEY, name TEXT UNIQUE); INSERT INTO tags VALUES (5, 'new')",
    );
    let others = "CREATE TABLE kept (id int); INSERT INTO kept VALUES (1); CREATE INDEX tags_pkey ON kept (id)";
    SERVER.psql(&postgres, others);
    import_latest(&sandbox, &postgres, &[]).failed(1, "is not empty");
    import_latest(&sandbox, &postgres, &["--merge"]).failed(1, "tags_pkey");
    assert_eq!(query(&postgres, TABLES), "1");
    SERVER.psql(&postgres, "DROP INDEX tags_pkey");
    import_latest(&sandbox, &postgres, &["--merge"]).succeeded();
    SERVER.psql(&postgres, "INSERT INTO tags (name) VALUES ('next')");
    let both = "SELECT max(kept.id), max(tags.id) FROM kept, tags";
    assert_eq!(query(&postgres, both), "1|6");
    import_latest(&sandbox, &postgres, &["--merge"]).failed(1, "is not empty");

    sandbox.write("people.csv", "id\n2\n");
    sandbox.ok(&["export", "csv:people.csv"]);
    import_latest(&sandbox, "sqlite:shop.sqlite", &["--merge"]).succeeded();
    let both = "SELECT people.id, tags.id FROM people, tags";
    assert_eq!(sandbox.sqlite("shop.sqlite", both), "2|5\n");
}

#[test]
fn erased_persons_do_not_arrive_and_cause_no_loss() {
    let (sandbox, target) = from_sqlite(
        "convert_erased",
        "CREATE TABLE users (id INTEGER PRIMARY KEY, email TEXT, age INTEGER);
         INSERT INTO users VALUES (7, 'alice@example.org', 'old'), (8, 'bob@example.org', 30);",
    );
    sandbox.ok(&["subject", "map", "sqlite:shop.sqlite"]);
    sandbox.ok(&["subject", "erase", "alice@example.org", "--yes"]);
    import_latest(&sandbox, &target, &[]).succeeded();
    assert_eq!(query(&target, "SELECT id, age + 1 FROM users"), "8|31");
}
