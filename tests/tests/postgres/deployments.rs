//! Poolers, standbys, limits and running migrations: an export works, and does no harm.

use std::{
    net::SocketAddr,
    sync::atomic::{AtomicBool, Ordering},
    thread,
};

use souverain_tests::{
    federation::{wait_for_exit, wait_until},
    postgres::{Pooler, PostgresServer, REPLICATED},
    program::Sandbox,
    relay::{Break, Direction, Relay},
};

use crate::postgres::{
    SERVER, exported, import_latest, same::assert_same, streams::export, url_of,
};

/// Large enough for several connections.
const TWO_TABLES: &str =
    "CREATE TABLE a AS SELECT i, md5(i::text) FROM generate_series(1, 40000) i;
    CREATE TABLE b AS TABLE a; CREATE FUNCTION f() RETURNS int LANGUAGE sql AS 'SELECT 1'";

#[test]
fn nothing_stays_in_pooled_connections() {
    let (sandbox, source, target) = exported("pooled", TWO_TABLES);
    let state = "SELECT string_agg(name || '=' || setting, ' ') || (SELECT count(*) FROM pg_prepared_statements)
        || (SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid()) FROM pg_settings";
    for size in [1, 3] {
        let pooler = Pooler::start(&SERVER, size);
        let urls = ["pooled_from", "pooled_to"].map(|name| pooler.url(name));
        // Open transactions make the pooler show all of its connections.
        let states = |url: &String| {
            let mut clients: Vec<_> = (0..size).map(|_| SERVER.connect(url)).collect();
            let read = |client: &mut postgres::Client| {
                client.batch_execute("BEGIN").expect("begins");
                client.query_typed_one(state, &[]).expect("reads").get(0)
            };
            let states: Vec<String> = clients.iter_mut().map(read).collect();
            clients
                .iter_mut()
                .for_each(|client| client.batch_execute("COMMIT").expect("ends"));
            states
        };
        let before = urls.each_ref().map(states);
        sandbox.ok(&["export", &urls[0]]);
        sandbox.ok(&["anonymize", &urls[0], "--draft"]);
        import_latest(&sandbox, &urls[1], &["--replace", "--yes"]).succeeded();
        assert_eq!(urls.each_ref().map(states), before);
    }
    assert_same(&source, &target);
}

#[test]
fn one_connection_is_enough() {
    let sql = format!(
        "CREATE ROLE single LOGIN CONNECTION LIMIT 1; ALTER DATABASE single_to OWNER TO single;
         {TWO_TABLES}; GRANT SELECT ON a, b TO single"
    );
    let (sandbox, source, target) = exported("single", &sql);
    // The path is too long for a socket.
    let deep = sandbox.path(&"d".repeat(120));
    std::fs::create_dir(&deep).expect("creates");
    let variables = [("TMPDIR", deep.to_str().expect("plain"))];
    sandbox
        .run_with(&variables, &["export", &url_of("single", &source)])
        .succeeded();
    sandbox.ok(&["migrate", "latest", "--into", &url_of("single", &target)]);
    assert_same(&source, &target);
}

#[test]
fn exports_from_a_standby_and_chooses_among_hosts() {
    let primary = PostgresServer::start_with(REPLICATED);
    let unlogged = "CREATE UNLOGGED TABLE scratch (a serial); INSERT INTO scratch DEFAULT VALUES";
    primary.psql(
        &primary.create_database("shop"),
        &format!("{TWO_TABLES}; {unlogged}"),
    );
    let (standby, sandbox) = (primary.standby(), Sandbox::new());
    let hosts = |database: &str, kind: &str| {
        let (first, second) = (standby.port(), primary.port());
        format!(
            "postgres://postgres@127.0.0.1:{first},127.0.0.1:{second}/{database}?target_session_attrs={kind}"
        )
    };
    let warning = "rows of unlogged table public.scratch were left out";
    for (kind, is_standby) in [
        ("primary", false),
        ("read-write", false),
        ("prefer-standby", true),
        ("any", true),
    ] {
        let ran = sandbox
            .run(&["export", &hosts("shop", kind)])
            .complete_unless(&["missing-rows"]);
        assert_eq!(ran.stderr.contains(warning), is_standby, "{ran:#?}");
    }
    let series = sandbox.ok(&["list", "--source", &hosts("shop", "any")]);
    assert_eq!(series.lines().count(), 4, "{series}");
    let without = [
        "export",
        &hosts("shop", "standby"),
        "--exclude-table",
        "scratch",
    ];
    assert!(!sandbox.run(&without).succeeded().stderr.contains(warning));
    let copy = primary.create_database("copy");
    import_latest(&sandbox, &hosts("copy", "read-write"), &[]).succeeded();
    let counts = "SELECT (SELECT count(*) FROM b), (SELECT count(*) FROM scratch)";
    assert_eq!(primary.psql(&copy, counts), "40000|0\n");
    let only_primary = format!("{}?target_session_attrs=standby", primary.tcp_url("shop"));
    sandbox
        .run(&["export", &only_primary])
        .failed(1, "is not a standby");
}

#[test]
fn exports_while_the_schema_changes() {
    let url = SERVER.create_database("changing");
    SERVER.psql(&url, "CREATE TABLE staging AS SELECT 1 AS a");
    let stop = AtomicBool::new(false);
    let exports: Vec<_> = thread::scope(|scope| {
        scope.spawn(|| {
            let mut client = SERVER.connect(&url);
            for round in (0..).take_while(|_| !stop.load(Ordering::Relaxed)) {
                let sql = format!(
                    "TRUNCATE staging; INSERT INTO staging VALUES (1); CREATE TABLE new_{round} AS SELECT 1 AS a;
                     DROP TABLE IF EXISTS \"new_{}\"; SELECT pg_sleep(0.01)",
                    round - 3
                );
                // As with `pg_dump`, the server can end a deadlock in this session.
                if let Err(error) = client.batch_execute(&sql) {
                    assert_eq!(error.code().map(|code| code.code()), Some("40P01"));
                }
            }
        });
        let exports = (0..3).map(|_| export(&url)).collect();
        stop.store(true, Ordering::Relaxed);
        exports
    });
    for export in exports {
        let streams = export.expect("exports").streams;
        let mut rows = streams.iter().filter_map(|stream| stream.meta.rows);
        assert!(rows.all(|rows| rows == 1), "a table looks empty");
    }
}

#[test]
fn an_export_that_waits_for_a_lock_can_be_interrupted() {
    let (sandbox, source, _) = exported("waiting", "CREATE TABLE t (a int)");
    let mut migration = SERVER.connect(&source);
    migration
        .batch_execute("BEGIN; LOCK TABLE t")
        .expect("locks");
    let waits = |expected: &str| {
        let sql = "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database()
            AND wait_event_type = 'Lock' AND query LIKE 'LOCK%'";
        wait_until("the number of waiting sessions", || {
            (SERVER.psql(&source, sql) == expected).then_some(())
        });
    };
    let child = sandbox.spawn(&["export", &source]);
    waits("1\n");
    let pid = rustix::process::Pid::from_child(&child);
    rustix::process::kill_process(pid, rustix::process::Signal::INT).expect("signals");
    assert!(wait_for_exit(child).stderr.contains("interrupted"));
    waits("0\n");
}

#[test]
fn a_broken_connection_fails_with_a_hint_and_changes_nothing() {
    let (sandbox, _, target) = exported(
        "broken",
        "CREATE TABLE t AS SELECT md5(i::text) FROM generate_series(1, 50000) i",
    );
    SERVER.psql(&target, "CREATE TABLE mine AS SELECT 7 AS a");
    let through = |way, database: &str| {
        let (after, what) = (1_000_000, Box::new(|| ()));
        let relay = Relay::breaking(
            SocketAddr::from(([127, 0, 0, 1], SERVER.port())),
            Some(Break { way, after, what }),
        );
        (
            format!("postgres://postgres@{}/{database}", relay.address),
            relay,
        )
    };
    let (url, _relay) = through(Direction::Down, "broken_from");
    sandbox
        .run(&["export", &url])
        .failed(1, "the connection was lost");
    let (url, _relay) = through(Direction::Up, "broken_to");
    import_latest(&sandbox, &url, &["--replace", "--yes"]).failed(1, "the connection was lost");
    assert_eq!(SERVER.psql(&target, "TABLE mine"), "7\n");
}

#[test]
fn warns_of_untested_extensions_without_failing_a_plan() {
    // Only the name of the extension counts, and neither can be installed here.
    let renamed = "CREATE TABLE t AS SELECT 1 AS a; CREATE EXTENSION citext; CREATE EXTENSION hstore;
        UPDATE pg_extension SET extname = CASE extname WHEN 'citext' THEN 'timescaledb' ELSE 'citus' END WHERE oid > 16383";
    let (sandbox, source, _) = exported("untested", renamed);
    let warnings = sandbox.run(&["export", &source]).succeeded().stderr;
    assert!(
        warnings.contains("uses TimescaleDB") && warnings.contains("uses Citus"),
        "{warnings}"
    );
    sandbox.ok(&["plan", "add", "p", &source]);
    sandbox.ok(&["run", "p"]);
}
