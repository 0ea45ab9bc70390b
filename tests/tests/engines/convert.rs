//! Conversions from and to MySQL and MariaDB, judged by what the stock clients read.

use souverain_tests::program::{Sandbox, feed, of_type};

use super::{Database, Engine};

/// Converts the latest snapshot, which must have exactly these losses. `migrate` also compares all values.
fn convert(sandbox: &Sandbox, engine: Engine, losses: &[&str]) -> Database {
    let target = engine.create(sandbox, "");
    let into = format!("--into={}", address(&target));
    let import = ["import", "latest", &into, "--allow-loss=rules"];
    let dry_run = sandbox.run(&[&import[..], &["--dry-run", "--json"]].concat());
    let report = dry_run.exited((!losses.is_empty()).into(), "").objects();
    let migrate = ["migrate", "latest", &into, "--allow-loss=rules"];
    let mut args = migrate.map(String::from).to_vec();
    let mut found = Vec::new();
    for loss in of_type(&report, "would_lose") {
        let [column, kind] = ["column", "kind"].map(|name| loss[name].as_str().expect("text"));
        found.push(format!("{column} {kind}"));
        args.push(format!("--allow-loss={column}"));
    }
    found.sort();
    assert_eq!(found, losses);
    if !losses.is_empty() {
        sandbox.run(&import).failed(1, "--allow-loss");
    }
    sandbox.ok(&args);
    target
}

fn address(database: &Database) -> String {
    match database.engine {
        Engine::Sqlite => format!("sqlite:{}", database.url),
        _ => database.url.clone(),
    }
}

fn exported(engine: Engine, sql: &str) -> Sandbox {
    let sandbox = Sandbox::new();
    sandbox.ok(&["export", &address(&engine.create(&sandbox, sql))]);
    sandbox
}

/// Runs lines of the form `SQL => ROW; ROW`, or `SQL => fails: PART OF THE ERROR`.
fn assert_results(database: &Database, cases: &str) {
    for (sql, expected) in cases
        .lines()
        .map(|line| line.split_once(" => ").expect("an arrow"))
    {
        let Some(cause) = expected.strip_prefix("fails: ") else {
            assert_eq!(database.query(sql).replace('\n', "; "), expected, "{sql}");
            continue;
        };
        let error = feed(&mut database.client(), sql.as_bytes()).stderr;
        assert!(
            String::from_utf8_lossy(&error)
                .to_lowercase()
                .contains(cause),
            "{sql}"
        );
    }
}

#[test]
fn mysql_arrives_in_postgres_and_sqlite() {
    let both = "SELECT e FROM pgloader_24 ORDER BY e => ; 1
        SELECT length(body) FROM pgloader_569 => 6144
        INSERT INTO pgloader_943 (id) VALUES (2); SELECT flags FROM pgloader_943 ORDER BY id => 65535; 6
        SELECT n + 1 FROM pgloader_1102 => 4294967296
        INSERT INTO pgloader_1280 (id) VALUES (2); SELECT id FROM pgloader_1280 WHERE flag => 2
        INSERT INTO sling_433 (huge) VALUES (1); SELECT * FROM sling_433 ORDER BY id => 0|18446744073709551615; 50|1
        SELECT d FROM sling_549 => 12345678901234567890123456789012345.123456789012345678901234567891
        SELECT level, span, title FROM users WHERE active AND seen = '2024-01-01 00:00:00+00:00' => 2|-838:59:59|ann#5
        INSERT INTO users (name) VALUES ('bo') RETURNING note, mood, length(bytes), smile, title => it's|a,b|2|😀|bo#-1
        INSERT INTO users (name) VALUES ('ANN') => fails: unique
        UPDATE users SET n = 3 => fails: check";
    let mut losses = vec![
        "author missing-parent",
        "half left-out",
        "is_ann left-out",
        "up missing-parent",
    ];
    let of_sqlite = losses.clone();
    losses.splice(3..3, ["made invalid-date", "note nul-character"]);
    for engine in Engine::MYSQL {
        let sandbox = exported(engine, include_str!("sql/from_mysql.sql"));
        let (postgres, sqlite) = (
            convert(&sandbox, Engine::Postgres, &losses),
            convert(&sandbox, Engine::Sqlite, &of_sqlite),
        );
        for (target, dates) in [
            (&postgres, "NULL; NULL"),
            (&sqlite, "0000-00-00; 2023-02-31"),
        ] {
            assert_results(
                target,
                &format!(
                    "{both}\nSELECT made FROM pgloader_456 ORDER BY id => {dates}; 2024-02-29"
                ),
            );
        }
        assert_results(
            &postgres,
            "DELETE FROM sling_433; SELECT count(*) FROM posts => 0",
        );
    }
}

#[test]
fn postgres_arrives_in_mysql() {
    let cases = "SELECT id, half, size, mood FROM users WHERE name = 'E' => 2|3|2|A
        INSERT INTO users () VALUES (); SELECT id, hex(note), substr(token, 15, 1) FROM users WHERE name = 'new' => 42|6974277320C3A95C|4
        INSERT INTO users (name, email) VALUES ('x', 'A@B') => fails: duplicate
        UPDATE users SET active = 0 => fails: constraint
        UPDATE users SET odd = 'y' => fails: constraint
        INSERT INTO posts (body) SELECT body FROM posts => fails: duplicate
        INSERT INTO posts (body, n, token) VALUES ('', 1, uuid()) => fails: foreign key
        DELETE FROM users WHERE id = 1; SELECT author FROM posts => 2
        SELECT d, day, doc, length(huge) FROM `values` WHERE f IS NULL => 0.000000000000000000000000000001|NULL|[12345678901234567890.123456789]|71
        UPDATE `values` SET doc = '{' => fails: constraint
        SELECT id FROM parts ORDER BY id => 1; 9";
    let sandbox = exported(Engine::Postgres, include_str!("sql/from_postgres.sql"));
    for engine in Engine::MYSQL {
        let target = convert(&sandbox, engine, &["day out-of-range", "f out-of-range"]);
        let partitions = [
            "--stream=public.low",
            "--stream=public.high",
            "--replace",
            "--yes",
        ];
        sandbox.ok(&[
            &["import", "latest", "--into", &target.url],
            &partitions[..],
        ]
        .concat());
        assert_results(&target, cases);
    }
}

#[test]
fn sqlite_arrives_in_mysql() {
    let cases = "SELECT id, loud, hex(code) FROM users ORDER BY id => 0|éA|4100; 7|ÉA|61
        INSERT INTO users (name) VALUES ('b'); SELECT id, length(made), length(token) FROM users WHERE name = 'b' => 8|24|8
        INSERT INTO users (name) VALUES ('B') => fails: duplicate
        UPDATE users SET code = 'b' => fails: constraint";
    let sandbox = exported(Engine::Sqlite, include_str!("sql/from_sqlite.sql"));
    for engine in Engine::MYSQL {
        let losses = [
            "author missing-parent",
            "body malformed-text",
            "size out-of-range",
        ];
        assert_results(&convert(&sandbox, engine, &losses), cases);
    }
}

#[test]
fn a_required_enumeration_keeps_its_implied_default() {
    let sandbox = exported(
        Engine::Mysql,
        "CREATE TABLE t (id int PRIMARY KEY, e enum('it''s', 'y') NOT NULL, f enum('z'))",
    );
    for engine in [Engine::Postgres, Engine::Sqlite] {
        let copy = convert(&sandbox, engine, &[]);
        let sql = "INSERT INTO t (id) VALUES (1); SELECT e FROM t WHERE f IS NULL";
        assert_eq!(copy.query(sql), "it's");
    }
}

#[test]
fn an_orphan_alone_stops_the_import() {
    let table = "CREATE TABLE t (id int PRIMARY KEY, up int, FOREIGN KEY (up) REFERENCES t (id)); INSERT INTO t VALUES (1, 2)";
    let sandbox = exported(
        Engine::Mariadb,
        &format!("SET foreign_key_checks=0; {table}"),
    );
    convert(&sandbox, Engine::Postgres, &["up missing-parent"]);
    convert(&sandbox, Engine::Sqlite, &["up missing-parent"]);
    convert(
        &exported(Engine::Sqlite, table),
        Engine::Mariadb,
        &["up missing-parent"],
    );
}

#[test]
fn plain_files_arrive_in_mysql() {
    let sandbox = Sandbox::new();
    sandbox.write(
        "a.csv",
        "code,total,at\n007,12.50,2024-01-01T02:00:00+02:00\n",
    );
    sandbox.write(
        "b.jsonl",
        "{\"n\":1.2345678901234567891e3,\"doc\":{\"b\":1,\"a\":2},\"ok\":true}\n",
    );
    sandbox.ok(&["export", "csv:a.csv", "jsonl:b.jsonl"]);
    for engine in Engine::MYSQL {
        let case = r#"SELECT * FROM a, b => 007|12.50|2024-01-01 00:00:00.000000|1234.5678901234567891|{"b":1,"a":2}|1"#;
        assert_results(&convert(&sandbox, engine, &[]), case);
    }
}
