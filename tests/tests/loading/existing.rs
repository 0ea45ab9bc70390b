//! `import --merge` and `--data-only` into the tables that an application has created.

use souverain_tests::program::{CommandOutput, Sandbox, of_type};

use crate::engines::{Database, Engine};

const ENGINES: [Engine; 3] = [Engine::Sqlite, Engine::Postgres, Engine::Mysql];

/// Type in the source, its constant, type in the target, the value there, and the kind of its loss.
type Case = [&'static str; 5];

#[rustfmt::skip]
const SQLITE_TO_POSTGRES: &[Case] = &[
    ["bigint", "-32768", "smallint", "-32768", ""],
    ["bigint", "32768", "smallint", "NULL", "wrong-type"],
    ["bool", "1", "boolean", "t", ""],
    ["bool", "2", "boolean", "NULL", "wrong-type"],
    ["decimal", "12.5", "numeric(4,2)", "12.50", ""],
    ["decimal", "-1.235", "numeric(4,2)", "-1.24", "rounded"],
    ["decimal", "99.999", "numeric(4,2)", "NULL", "wrong-type"],
    ["real", "0.1", "real", "0.1", ""],
    ["real", "0.123456789", "real", "0.12345679", "rounded"],
    ["char(32)", "'A1B2C3D400004000800000000000ABCD'", "uuid", "a1b2c3d4-0000-4000-8000-00000000abcd", ""],
    ["blob", "x'a1b2c3d400004000800000000000abcd'", "uuid", "a1b2c3d4-0000-4000-8000-00000000abcd", ""],
    ["datetime", "'2024-06-01T10:00:00+02:00'", "timestamp", "2024-06-01 08:00:00", ""],
    ["datetime", "'2024-06-01 10:00:00.123456789 +0200 CEST m=+0.1'", "timestamp", "2024-06-01 08:00:00.123456", "rounded"],
    ["datetime", "'2024-12-31 23:59:59.9'", "timestamp(0)", "2024-12-31 23:59:59", "rounded"],
    ["datetime", "'2024-06-01 10:00:00'", "date", "2024-06-01", "rounded"],
    ["datetime", "1701011200", "timestamp", "NULL", "wrong-type"],
    ["text", "'today'", "date", "NULL", "wrong-type"],
    ["bigint", "-1500000", "interval", "-1 days +23:59:58.5", ""],
    ["datetime", "'1970-01-03 01:00:00.000000'", "interval", "2 days 01:00:00", ""],
    ["text", "'P1Y2DT3.5S'", "interval", "1 year 2 days 00:00:03.5", ""],
    ["text", "'0:0::1'", "inet", "::1", ""],
    ["text", "'10.1'", "inet", "NULL", "wrong-type"],
    ["text", r#"'{"b":1.50,"a":"\u00e9"}'"#, "jsonb", r#"{"a": "é", "b": 1.50}"#, ""],
    ["text", r#"'{"a":1,"\u0061":2}'"#, "jsonb", r#"{"a": 2}"#, "changed-json"],
    ["text", r#"'"\u0000"'"#, "jsonb", "NULL", "wrong-type"],
    ["text", "'[[1, null], [3, 4]]'", "smallint[]", "{{1,NULL},{3,4}}", ""],
    ["text", "'[[1], 2]'", "int[]", "NULL", "wrong-type"],
    ["text", "'{true,f}'", "boolean[]", "{t,f}", ""],
    ["text", r#"'["a b", "NULL", "abcde"]'"#, "varchar(4)[]", r#"{"a b","NULL",abcd}"#, "too-long"],
    ["text", "'éé '", "varchar(2)", "éé", "too-long"],
    ["text", "'[1,3)'", "int4range", "[1,3)", ""],
];

#[rustfmt::skip]
const POSTGRES_TO_SQLITE: &[Case] = &[
    ["uuid", "'a1b2c3d4-0000-4000-8000-00000000abcd'", "char(32)", "a1b2c3d400004000800000000000abcd", ""],
    ["interval", "'-1 day 00:00:01.5'", "bigint", "-86398500000", ""],
    ["interval", "'-1 second'", "datetime", "1969-12-31 23:59:59", ""],
    ["interval", "'1 month'", "bigint", "NULL", "wrong-type"],
    ["timestamptz", "'2024-06-01 10:00:00.25+02'", "datetime", "2024-06-01 08:00:00.250000", ""],
    ["numeric", "19.90", "decimal", "19.9", ""],
    ["numeric", "0.50000000000000000001", "decimal", "0.5", "rounded"],
    ["char(5)", "'ab'", "char(5)", "ab", ""],
    ["text", "'007'", "string", "NULL", "wrong-type"],
    ["int[]", "'{1,2}'", "json", "[1,2]", ""],
];

#[rustfmt::skip]
const POSTGRES_TO_MYSQL: &[Case] = &[
    ["uuid", "'41414141-4141-4141-4141-414141414142'", "binary(16)", "AAAAAAAAAAAAAAAB", ""],
    ["numeric", "18446744073709551615", "bigint unsigned", "18446744073709551615", ""],
    ["int", "-1", "bigint unsigned", "NULL", "wrong-type"],
    ["int", "2", "tinyint(1)", "2", ""],
    ["timestamp", "'2024-06-01 10:00:00.75'", "datetime", "2024-06-01 10:00:00", "rounded"],
    ["timestamptz", "'1960-01-01'", "timestamp NULL", "NULL", "out-of-range"],
    ["interval", "'-2 days'", "time", "-48:00:00", ""],
    ["text", "'a😀'", "text CHARACTER SET utf8mb3", "a?", "missing-character"],
    ["text[]", "'{a,c}'", "set('a','b','c')", "a,c", ""],
    ["text[]", "'{a,a}'", "set('a','b','c')", "NULL", "wrong-type"],
    ["text", "'a '", "char(2)", "a", "padding"],
    ["json", "'[0.100000000000000001]'", "json", "[0.1]", "changed-json"],
];

/// The migration also compares the target with the snapshot.
#[test]
fn each_value_arrives_in_the_type_of_its_column_or_is_a_named_loss() {
    let sandbox = Sandbox::new();
    for (from, to, cases) in [
        (Engine::Sqlite, Engine::Postgres, SQLITE_TO_POSTGRES),
        (Engine::Postgres, Engine::Sqlite, POSTGRES_TO_SQLITE),
        (Engine::Postgres, Engine::Mysql, POSTGRES_TO_MYSQL),
    ] {
        let list = |part: usize| Vec::from_iter(cases.iter().map(|case| case[part]));
        let table = |part: usize| {
            let columns = list(part)
                .into_iter()
                .enumerate()
                .map(|(at, sql)| format!("c{at} {sql}"));
            format!("CREATE TABLE t ({})", Vec::from_iter(columns).join(","))
        };
        export(
            &sandbox,
            from,
            &format!("{}; INSERT INTO t VALUES ({})", table(0), list(1).join(",")),
        );
        let target = to.create(&sandbox, &table(2));
        let lossy = list(4)
            .into_iter()
            .enumerate()
            .filter(|(_, kind)| !kind.is_empty());
        let (names, losses): (Vec<_>, Vec<_>) = lossy
            .map(|(at, kind)| (format!("t.c{at}"), format!("c{at} {kind} row 1")))
            .unzip();
        assert_eq!(dry_run(&sandbox, &target, "would_lose"), losses);
        import(&sandbox, &target, &["--merge"]).failed(1, &names[0]);
        assert_eq!(target.query("SELECT count(*) FROM t"), "0");
        sandbox.ok(&[
            "migrate",
            "latest",
            "--into",
            &url(&target),
            "--data-only",
            "--allow-loss",
            &names.join(","),
        ]);
        assert_eq!(target.query("SELECT * FROM t"), list(3).join("|"));
    }
}

#[test]
fn data_only_asks_replaces_seeded_rows_and_keeps_the_migrations() {
    let sandbox = Sandbox::new();
    let migrations = "CREATE TABLE alembic_version (version_num varchar(32)); INSERT INTO alembic_version VALUES";
    export(&sandbox, Engine::Sqlite, &format!(
        "{migrations} ('old'); CREATE TABLE Kinds (id integer PRIMARY KEY AUTOINCREMENT, Name text, unused text);
         INSERT INTO Kinds (id, name) VALUES (4, 'own'), (9, 'deleted'); DELETE FROM Kinds WHERE id = 9;
         CREATE TABLE migrations (bird text); INSERT INTO migrations VALUES ('stork')"
    ));
    for engine in ENGINES {
        let counter = if engine == Engine::Sqlite {
            "AUTOINCREMENT"
        } else {
            ""
        };
        let target = engine.create(&sandbox, &format!(
            "{migrations} ('new'); CREATE TABLE kinds (name text, id {{id}} {counter}, size int NOT NULL DEFAULT 7);
             INSERT INTO kinds (name) VALUES ('seeded'); CREATE TABLE migrations (bird text);
             CREATE TABLE other (a int); INSERT INTO other VALUES (1)"
        ));
        import(&sandbox, &target, &["--merge"]).failed(1, "`--data-only`");
        import(&sandbox, &target, &["--data-only"])
            .failed(1, "`--data-only` would delete 1 row of table");
        let dry = import(&sandbox, &target, &["--data-only", "--yes", "--dry-run"]).succeeded();
        assert!(
            dry.stdout.contains("defaults in size; rows to delete: 1"),
            "{}",
            dry.stdout
        );
        assert_eq!(target.query("SELECT name FROM kinds"), "seeded");
        import(&sandbox, &target, &["--data-only", "--yes"])
            .exited(0, "only the snapshot has old, and only the target has new");
        target.execute("INSERT INTO kinds (name) VALUES ('next')");
        assert_eq!(
            target.query("SELECT * FROM kinds ORDER BY id"),
            "own|4|7\nnext|10|7"
        );
        assert_eq!(
            target.query("SELECT * FROM alembic_version, other, migrations"),
            "new|1|stork"
        );
    }
    let empty = Engine::Sqlite.create(&sandbox, "");
    import(&sandbox, &empty, &["--data-only"]).failed(1, "has none of the tables");
    assert!(!sandbox.path(&empty.url).exists());
    sandbox
        .run(&["import", "latest", "--into", "folder/", "--data-only"])
        .failed(2, "a database");
}

#[test]
fn tables_and_columns_that_the_target_lacks_are_losses() {
    let sandbox = Sandbox::new();
    for engine in ENGINES {
        export(&sandbox, engine, "CREATE TABLE t (id int PRIMARY KEY, note text); INSERT INTO t VALUES (1, NULL), (2, 'x');
            CREATE TABLE gone (a int); INSERT INTO gone VALUES (1); CREATE TABLE unused (a int)");
        let target = engine.create(&sandbox, "CREATE TABLE t (id bigint)");
        import(&sandbox, &target, &["--merge", "--allow-loss", "gone"])
            .failed(1, "lacks or computes (id=2)");
        import(&sandbox, &target, &["--merge", "--allow-loss", "note"])
            .failed(1, "gone: 1 row has no table");
        import(
            &sandbox,
            &target,
            &["--merge", "--allow-loss", "gone,t.note"],
        )
        .succeeded();
        assert_eq!(target.query("SELECT sum(id) FROM t"), "3");
    }
}

#[test]
fn rows_that_no_option_can_load_are_named_and_change_nothing() {
    let sandbox = Sandbox::new();
    export(
        &sandbox,
        Engine::Sqlite,
        "CREATE TABLE t (id int PRIMARY KEY, due text, code text, parent int);
        INSERT INTO t VALUES (1, '2024-01-01', '1.0', 2), (2, 'soon', '1', 3)",
    );
    for engine in ENGINES {
        let target = engine.create(&sandbox, "CREATE TABLE t (id int PRIMARY KEY, due date NOT NULL, code int UNIQUE, parent int,
            size int NOT NULL, FOREIGN KEY (parent) REFERENCES t (id)); INSERT INTO t VALUES (7, '2020-01-01', 7, 7, 7)");
        assert_eq!(
            dry_run(&sandbox, &target, "would_refuse"),
            [
                "size missing-value id=1",
                "due wrong-type id=2",
                "code duplicate-key id=2",
                "parent missing-parent id=2"
            ]
        );
        import(
            &sandbox,
            &target,
            &["--data-only", "--yes", "--allow-loss", "due"],
        )
        .failed(1, "t.size, t.due");
        target.execute("ALTER TABLE t DROP COLUMN size; ALTER TABLE t DROP COLUMN due");
        import(
            &sandbox,
            &target,
            &["--data-only", "--yes", "--allow-loss", "due"],
        )
        .failed(1, "t.code, t.parent");
        assert_eq!(target.query("SELECT id FROM t"), "7");
    }
}

#[test]
fn sqlite_gets_the_spellings_of_its_application() {
    let sandbox = Sandbox::new();
    export(
        &sandbox,
        Engine::Postgres,
        r#"CREATE TABLE t (a timestamptz, b time, c json); INSERT INTO t VALUES ('2024-06-01 10:00Z', '12:00', '["é",1]')"#,
    );
    let with_fractions = r#"2024-06-01 10:00:00.000000|12:00:00.000000|["é",1]"#;
    for (table, row) in [
        (
            "django_migrations (a)",
            r#"2024-06-01 10:00:00|12:00:00|["\u00e9", 1]"#,
        ),
        ("alembic_version (a)", with_fractions),
        ("made_by_sqlalchemy (\n\ta, \n\tb\n)", with_fractions),
        (
            "ar_internal_metadata (a)",
            r#"2024-06-01 10:00:00|2000-01-01 12:00:00|["é",1]"#,
        ),
        ("unknown (a)", r#"2024-06-01 10:00:00|12:00:00|["é",1]"#),
    ] {
        let target = Engine::Sqlite.create(
            &sandbox,
            &format!("CREATE TABLE t (a datetime, b time, c text); CREATE TABLE {table}"),
        );
        let output = import(&sandbox, &target, &["--merge"]).succeeded();
        assert_eq!(
            output.stderr.contains("spelling: public.t.a, public.t.b"),
            table == "unknown (a)"
        );
        assert_eq!(target.query("SELECT * FROM t"), row);
    }
}

#[test]
fn plain_files_fill_tables_with_casts_or_stand_beside_them() {
    let sandbox = Sandbox::new();
    sandbox.write("a.csv", "id,seen\n5,1717236000\n");
    sandbox.write("b.jsonl", "{\"a\":5,\"body\":\"12\"}\n");
    sandbox.ok(&["export", "jsonl:b.jsonl", "csv:a.csv"]);
    let target = Engine::Postgres.create(
        &sandbox,
        "CREATE TABLE a (id {id}, seen timestamp); CREATE TABLE b (a int REFERENCES a, body jsonb)",
    );
    import(&sandbox, &target, &["--merge", "--dry-run"])
        .exited(1, "`--cast` can read a.seen as unix-s");
    import(&sandbox, &target, &["--merge", "--cast", "seen=unix-s"]).succeeded();
    assert_eq!(
        target.query("SELECT seen, body, nextval('a_id_seq') FROM a, b"),
        "2024-06-01 10:00:00|\"12\"|6"
    );

    let beside = Engine::Sqlite.create(&sandbox, "CREATE TABLE a (id INTEGER, seen INTEGER)");
    import(&sandbox, &beside, &["--merge"]).succeeded();
    assert_eq!(beside.query("SELECT id, body FROM a, b"), "5|12");
}

#[test]
fn postgres_loads_cycles_and_reads_its_own_types_back() {
    let sandbox = Sandbox::new();
    let schema = "CREATE TABLE a (id int PRIMARY KEY, b int, price text); CREATE TABLE b (id int PRIMARY KEY REFERENCES a);
        ALTER TABLE a ADD FOREIGN KEY (b) REFERENCES b;";
    export(
        &sandbox,
        Engine::Postgres,
        &format!(
            "{schema} INSERT INTO a VALUES (1, NULL, '1.234'); INSERT INTO b VALUES (1); UPDATE a SET b = 1"
        ),
    );
    let same = Engine::Postgres.create(&sandbox, schema);
    import(&sandbox, &same, &["--merge"]).succeeded();
    assert_eq!(same.query("SELECT * FROM a, b"), "1|1|1.234|1");
    let other = Engine::Postgres.create(&sandbox, &schema.replace("text", "money"));
    import(&sandbox, &other, &["--merge"]).failed(1, "would change values of public.a.price");
    import(&sandbox, &other, &["--merge", "--allow-loss", "price"]).exited(0, "has changed values");
}

#[test]
fn erased_persons_do_not_arrive_and_cause_no_loss() {
    let sandbox = Sandbox::new();
    let table = "CREATE TABLE users (id integer PRIMARY KEY, email text, age integer);";
    sandbox.sqlite("shop.sqlite", &format!("{table} INSERT INTO users VALUES (7, 'alice@example.org', 'old'), (8, 'bob@example.org', 30)"));
    sandbox.ok(&["export", "sqlite:shop.sqlite"]);
    sandbox.ok(&["subject", "map", "sqlite:shop.sqlite"]);
    sandbox.ok(&["subject", "erase", "alice@example.org", "--yes"]);
    let target = Engine::Postgres.create(&sandbox, table);
    assert!(dry_run(&sandbox, &target, "would_lose").is_empty());
    import(&sandbox, &target, &["--data-only"]).succeeded();
    assert_eq!(target.query("SELECT id, age FROM users"), "8|30");
}

#[test]
fn sequences_without_a_column_advance_by_their_names() {
    let sandbox = Sandbox::new();
    let schema = r#"CREATE SEQUENCE "Free"; CREATE SEQUENCE ahead; CREATE SEQUENCE down INCREMENT -2; CREATE SEQUENCE codes;
        CREATE TABLE t (id serial, code text DEFAULT 'N' || nextval('codes'));"#;
    let calls = r#"SELECT nextval('"Free"'), nextval('ahead'), nextval('down'), nextval('codes')"#;
    export(
        &sandbox,
        Engine::Postgres,
        &format!("{schema} {calls}; INSERT INTO t DEFAULT VALUES; CREATE SEQUENCE gone"),
    );
    let target = Engine::Postgres.create(
        &sandbox,
        &format!("{schema} ALTER SEQUENCE ahead RESTART 9; CREATE SEQUENCE added"),
    );
    let warnings = import(&sandbox, &target, &["--data-only"])
        .succeeded()
        .stderr;
    assert!(
        warnings.contains("yourself: public.added\n")
            && warnings.contains("public.gone")
            && !warnings.contains("Free"),
        "{warnings}"
    );
    assert_eq!(target.query(calls), "2|9|-3|3");
}

#[test]
fn sqlite_keeps_hidden_rowids() {
    let sandbox = Sandbox::new();
    let schema = "CREATE TABLE authors (name text); CREATE TABLE books (author_id int);";
    export(
        &sandbox,
        Engine::Sqlite,
        &format!(
            "{schema} INSERT INTO authors (rowid, name) VALUES (9, 'a'); INSERT INTO books (rowid, author_id) VALUES (5, 9)"
        ),
    );
    let target = Engine::Sqlite.create(&sandbox, schema);
    sandbox.ok(&["migrate", "latest", "--into", &url(&target), "--data-only"]);
    assert_eq!(
        target.query("SELECT authors.rowid, books.rowid FROM authors, books"),
        "9|5"
    );
    let without = Engine::Sqlite.create(
        &sandbox,
        &schema.replace("text)", "text PRIMARY KEY) WITHOUT ROWID"),
    );
    import(&sandbox, &without, &["--data-only"]).failed(1, "authors.rowid");
}

#[test]
fn names_are_paired_in_another_style() {
    let sandbox = Sandbox::new();
    sandbox.write("Album.csv", "AlbumId,En vente\n5,oui\n");
    sandbox.ok(&["export", "csv:Album.csv"]);
    let target =
        Engine::Postgres.create(&sandbox, "CREATE TABLE album (album_id int, en_vente bool)");
    import(&sandbox, &target, &["--merge", "--dry-run"])
        .exited(0, "spelled differently: public.album");
    import(
        &sandbox,
        &target,
        &["--data-only", "--cast", "En vente=boolean"],
    )
    .succeeded();
    assert_eq!(target.query("SELECT * FROM album"), "5|t");
}

fn export(sandbox: &Sandbox, engine: Engine, script: &str) {
    sandbox.ok(&["export", &url(&engine.create(sandbox, script))]);
}

fn import(sandbox: &Sandbox, target: &Database, options: &[&str]) -> CommandOutput {
    sandbox.run(&[&["import", "latest", "--into", &url(target)], options].concat())
}

/// Returns the column, the kind and the example of each object of a type.
fn dry_run(sandbox: &Sandbox, target: &Database, kind: &str) -> Vec<String> {
    let output = import(sandbox, target, &["--data-only", "--dry-run", "--json"]);
    let objects = of_type(&output.objects(), kind);
    let has = |kind| !of_type(&output.objects(), kind).is_empty();
    let is_refused = has("would_refuse") || has("would_lose");
    output.exited(is_refused.into(), "");
    Vec::from_iter(objects.iter().map(|object| {
        ["column", "kind", "example"]
            .map(|name| object[name].as_str().unwrap_or_default())
            .join(" ")
    }))
}

fn url(database: &Database) -> String {
    let prefix = if database.engine == Engine::Sqlite {
        "sqlite:"
    } else {
        ""
    };
    [prefix, &database.url].concat()
}
