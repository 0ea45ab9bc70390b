//! Safe defaults that need a database server.

use std::{thread, time::Duration};

use souverain_tests::{federation::wait_until, postgres::PostgresServer, program::Sandbox};

use super::{SERVER, exported, import_latest};
use crate::engines::Engine;

#[test]
fn large_objects_of_an_erased_person_leave_the_source_and_restores() {
    let (sandbox, source, target) = exported(
        "erased_objects",
        "CREATE TABLE users (id int PRIMARY KEY, email text, scan oid, logo oid);
        INSERT INTO users VALUES (7, 'alice@example.org', lo_from_bytea(101, 'hers'), lo_from_bytea(102, 'shared')),
            (8, 'bob@example.org', lo_from_bytea(103, 'his'), 102);
        SELECT lo_from_bytea(104, 'her upload'); ALTER TABLE users ADD later oid",
    );
    SERVER.psql(&source, "UPDATE users SET later = 104 WHERE id = 7");
    sandbox.ok(&["subject", "map", &source]);
    sandbox.ok(&["subject", "export", "alice@example.org", "-o", "hers"]);
    let folder = sandbox.path("hers/large objects");
    let paths = souverain_tests::program::tree(&folder).into_keys();
    let objects: Vec<String> = paths
        .filter_map(|path| std::fs::read_to_string(folder.join(path)).ok())
        .collect();
    assert_eq!(objects, ["hers", "shared", "her upload"]);

    sandbox.ok(&["subject", "erase", "alice@example.org", "--yes"]);
    import_latest(&sandbox, &target, &[]).succeeded();
    for url in [source, target] {
        let left = "SELECT string_agg(encode(lo_get(oid), 'escape'), ' ' ORDER BY oid) FROM pg_largeobject_metadata";
        assert_eq!(SERVER.psql(&url, left).trim(), "shared his");
    }
}

#[test]
fn a_conversion_drops_a_unique_rule_only_with_consent() {
    let (sandbox, target) = (Sandbox::new(), SERVER.create_database("lost_rule"));
    sandbox.sqlite("app.db", "CREATE TABLE bookings (room INT, at TEXT); CREATE UNIQUE INDEX once ON bookings (room, date(at))");
    sandbox.ok(&["export", "sqlite:app.db"]);
    for options in [&["--dry-run"][..], &[]] {
        import_latest(&sandbox, &target, options).exited(1, "--allow-loss rules");
    }
    import_latest(&sandbox, &target, &["--allow-loss", "rules"]).succeeded();
}

#[test]
fn the_server_limits_a_silent_reader_and_a_healthy_one_is_never_silent() {
    let sandbox = Sandbox::new();
    let engines = [
        (
            Engine::Postgres,
            "current_setting('idle_in_transaction_session_timeout') = '1min'",
            "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND state = 'idle in transaction' AND state_change > xact_start + '3s'",
        ),
        (
            Engine::Mariadb,
            "@@wait_timeout = 60 AND @@net_write_timeout = 60",
            "SELECT count(*) FROM information_schema.processlist WHERE db = database() AND command = 'Sleep' AND time < 8",
        ),
    ];
    let mut readers = engines.map(|(engine, limit, is_alive)| {
        let database = engine.create(&sandbox, "CREATE TABLE t (n int); INSERT INTO t VALUES (1)");
        (
            connectors::open_database(database.url.as_ref()).expect("opens"),
            database,
            limit,
            is_alive,
        )
    });
    thread::sleep(Duration::from_secs(12));
    for (reader, database, limit, is_alive) in &mut readers {
        assert_eq!(database.query(is_alive).trim(), "1", "{is_alive}");
        let mut results = Vec::new();
        let evaluated = reader.evaluate(0, limit, &mut |result| results.push(result));
        evaluated
            .expect("the engine evaluates")
            .expect("the session is intact");
        assert_eq!(results, [true], "{limit}");
    }
}

#[test]
fn pg_dump_does_not_lift_the_limit_of_a_silent_reader() {
    let server = PostgresServer::start_with(
        "-c log_statement=all -c logging_collector=on -c log_filename=all",
    );
    let url = server.create_database("limit");
    server.psql(&url, "CREATE TABLE t (n int)");
    Sandbox::new().ok(&["export", &url]);
    let log = wait_until("the log lacks the end of pg_dump", || {
        let log = std::fs::read_to_string(server.data_directory().join("log/all")).ok();
        log.filter(|log| log.contains("ROLLBACK TO dump"))
    });
    assert!(log.contains("SET lock_timeout = 0"), "{log}");
    assert!(!log.contains("SET idle_in_transaction"), "{log}");
}

#[test]
fn plain_files_without_a_generated_column_give_4_also_in_a_dry_run() {
    let (sandbox, source, _) = exported(
        "lacking_vector",
        "CREATE TABLE a (title text, words tsvector GENERATED ALWAYS AS (to_tsvector('simple', title)) STORED);
        INSERT INTO a VALUES ('one')",
    );
    let import = ["import", "latest", "--into", "csv", "--format", "csv"];
    let export = [
        "export", &source, "--output", "parquet", "--format", "parquet",
    ];
    for command in [&import[..], &export] {
        for option in [&["--dry-run"][..], &[]] {
            sandbox
                .run(&[command, option].concat())
                .exited(4, "a.words");
        }
    }
}
