//! Imports that need more locks than one transaction can have.

use souverain_tests::{
    federation::{wait_for_exit, wait_until},
    part,
    postgres::PostgresServer,
    program::Sandbox,
};

use crate::postgres::{
    SERVER, import_latest,
    same::{assert_same, content, schema},
    torture::torture,
    url_of,
};

const STAGED: &str = "SELECT count(*) FROM pg_namespace WHERE nspname LIKE 'souverain%'";

/// Starts a server with room for 250 locks, so that a few dozen tables take several transactions.
///
/// Tests cannot share it: all its sessions together run out of memory at about 520 locks, and `fill` takes 390 for 30 tables.
fn small_server() -> PostgresServer {
    PostgresServer::start_with("-c max_locks_per_transaction=10 -c max_connections=25")
}

/// Creates tables that refer to each other, with a value in each. The last one can only be loaded while `gate()` lets it.
fn fill(url: &str, count: u32, value: &str) {
    let sql = format!(
        "CREATE EXTENSION IF NOT EXISTS citext; CREATE SCHEMA other; CREATE TYPE mood AS ENUM ('{value}');
         CREATE FUNCTION gate() RETURNS bool LANGUAGE sql AS
            'SELECT pg_advisory_xact_lock_shared(1); SELECT current_setting(''gate.closed'', true) IS DISTINCT FROM ''on''';
         CREATE FUNCTION other.passes() RETURNS bool LANGUAGE sql AS 'SELECT public.gate()';
         CREATE TABLE other.z (a int CHECK (other.passes())); INSERT INTO other.z VALUES (1);
         DO $$ BEGIN FOR i IN 1..{count} LOOP EXECUTE format(
            'CREATE TABLE t%1$s (id serial PRIMARY KEY, first int REFERENCES t1, m mood, c citext); INSERT INTO t%1$s (m) VALUES (%2$L)',
            i, '{value}'); END LOOP; END $$;
         CREATE TABLE places (a regnamespace DEFAULT 'public', b regnamespace DEFAULT 'other');
         CREATE OPERATOR === (FUNCTION = int4eq, LEFTARG = int, RIGHTARG = int);
         CREATE FUNCTION strpos(mood) RETURNS int LANGUAGE sql AS 'SELECT 1';
         CREATE TABLE \"Odd one\" (); CREATE DOMAIN tables AS regclass[];
         CREATE TABLE named AS SELECT ARRAY['t' || i, '\"Odd one\"', 'other.z']::tables, 'mood'::regtype FROM generate_series(1, 30) i;
         CREATE FUNCTION is_filled(name text) RETURNS bool LANGUAGE plpgsql AS
            'BEGIN EXECUTE format(''SELECT FROM public.%I'', name); RETURN true; END';
         CREATE TABLE asking (name text CHECK (is_filled(name))); INSERT INTO asking VALUES ('t3'), ('Odd one');
         CREATE MATERIALIZED VIEW m AS TABLE t2; SELECT lo_from_bytea(7, '{value}'); GRANT SELECT ON t1 TO PUBLIC"
    );
    SERVER.psql(url, &sql);
}

pub(super) fn state(url: &str) -> String {
    format!("{}{:?}", schema(url), content(&mut SERVER.connect(url)))
}

/// Returns a home with a snapshot, the URL of its source, and that of an empty target of a role without special rights.
fn prepare(small: &PostgresServer, name: &str, count: u32) -> (Sandbox, String, String) {
    let (sandbox, role) = (Sandbox::new(), format!("CREATE ROLE {name} LOGIN"));
    let [source, target] = [&*SERVER, small].map(|server| {
        server.psql(&server.url("postgres"), &role);
        url_of(
            name,
            &server.create_database_with(name, &format!("OWNER {name}")),
        )
    });
    fill(&source, count, "new");
    sandbox.ok(&["export", &source]);
    (sandbox, source, target)
}

#[test]
fn restores_every_kind_of_object() {
    let (source, sandbox) = (torture("staged torture"), Sandbox::new());
    sandbox.ok(&["export", &source]);
    let small = small_server();
    let target = small.create_database("staged torture");
    // The first import swaps schemas. The second keeps the extensions, and so moves objects.
    for options in [&["--grants"][..], &["--grants", "--replace", "--yes"]] {
        let ran = import_latest(&sandbox, &target, options).succeeded();
        assert!(!ran.stderr.contains("cannot"), "{ran:#?}");
        assert_same(&source, &target);
    }
}

#[test]
fn a_failure_leaves_the_target_as_it_was() {
    let small = small_server();
    let (sandbox, source, target) = prepare(&small, "failing", 40);
    let closed = format!("{target}?options=-c%20gate.closed%3Don");
    let empty = state(&target);
    import_latest(&sandbox, &closed, &[]).failed(1, "other.z");
    assert_eq!(state(&target), empty);
    fill(&target, 30, "old");
    let old = state(&target);
    import_latest(&sandbox, &closed, &["--replace", "--yes"]).failed(1, "other.z");
    assert_eq!(state(&target), old);
    assert_replaces(&sandbox, &source, &target);
}

#[test]
fn the_switch_can_take_several_transactions() {
    let small = small_server();
    // Moving the old and the new tables with their sequences takes more than 250 locks.
    let (sandbox, source, target) = prepare(&small, "gradual", 140);
    fill(&target, 30, "old");
    assert_replaces(&sandbox, &source, &target);
}

fn assert_replaces(sandbox: &Sandbox, source: &str, target: &str) {
    import_latest(sandbox, target, &["--replace", "--yes", "--grants"]).succeeded();
    assert_same(source, target);
    let is_granted = "SELECT has_table_privilege('public', 't1', 'SELECT')";
    assert_eq!(SERVER.psql(target, is_granted), "t\n");
}

#[test]
fn range_types_move_without_their_constructors() {
    let small = small_server();
    let (sandbox, source, target) = prepare(&small, "ranges", 40);
    let range = |name: &str| {
        format!(
            "CREATE TYPE {name} AS RANGE (subtype = float8); CREATE TABLE spans AS SELECT {name}(1, 2)"
        )
    };
    SERVER.psql(&source, &range("new_span"));
    sandbox.ok(&["export", &source]);
    SERVER.psql(
        &target,
        &format!("CREATE EXTENSION citext; {}", range("old_span")),
    );
    let old = state(&target);
    let closed = format!("{target}?options=-c%20gate.closed%3Don");
    import_latest(&sandbox, &closed, &["--replace", "--yes"]).failed(1, "other.z");
    assert_eq!(state(&target), old);
    import_latest(&sandbox, &target, &["--replace", "--yes"]).succeeded();
    assert_same(&source, &target);
    assert_eq!(
        SERVER.psql(&target, "SELECT new_span(1, 2) = new_span FROM spans"),
        "t\n"
    );
}

#[test]
fn after_a_kill_the_old_data_is_in_place_and_only_the_staging_goes() {
    let small = small_server();
    let (sandbox, source, target) = prepare(&small, "killed", 60);
    let kill_at_gate = |options: &[&str]| {
        let mut gate = SERVER.connect(&target);
        gate.batch_execute("SELECT pg_advisory_lock(1)")
            .expect("locks");
        let mut import =
            sandbox.spawn(&[&["import", "latest", "--into", &target], options].concat());
        let waits = "SELECT pid FROM pg_stat_activity WHERE wait_event = 'advisory'";
        let mut watcher = SERVER.connect(&target);
        let has_ended = wait_until("the import waits", || {
            let has_ended = import.try_wait().expect("waits").is_some();
            let row = watcher.query_opt(waits, &[]).expect("asks");
            (has_ended || row.is_some()).then_some(has_ended)
        });
        assert!(!has_ended, "{:#?}", wait_for_exit(import));
        import.kill().expect("kills");
        assert_eq!(wait_for_exit(import).signal, Some(9));
        assert_ne!(SERVER.psql(&target, STAGED), "0\n");
        // The session of the killed import keeps its locks until it has passed the gate.
        drop(gate);
        let others =
            "SELECT FROM pg_stat_activity WHERE usename = current_user AND pid <> pg_backend_pid()";
        wait_until("the session of the import ends", || {
            let rows = watcher.query(others, &[]).expect("asks");
            rows.is_empty().then_some(())
        });
    };
    kill_at_gate(&[]);
    assert_eq!(
        SERVER.psql(&target, "SELECT to_regclass('t1') IS NULL"),
        "t\n"
    );
    let exported = sandbox
        .run(&["export", &target, "--car", "during.car"])
        .succeeded();
    exported.assert_stderr_has("is running or was interrupted");
    // Neither the table of an application nor a schema with a similar name is staging.
    SERVER.psql(&target, "CREATE SCHEMA souverain_import_0000000000000000; CREATE SCHEMA souverain_import_0000000000000000_new_0;
        CREATE TABLE souverain_import_0000000000000000_new_0.mine AS SELECT 1 AS a");
    import_latest(&sandbox, &target, &[]).failed(1, "is not empty");
    SERVER.psql(&target, "DROP SCHEMA souverain_import_0000000000000000, souverain_import_0000000000000000_new_0 CASCADE");
    let ran = import_latest(&sandbox, &target, &["--jobs", "2"]).succeeded();
    ran.assert_stderr_has("which an interrupted import had left");
    assert_same(&source, &target);

    SERVER.psql(&target, "UPDATE t1 SET c = 'written'");
    kill_at_gate(&["--replace", "--yes"]);
    assert_eq!(SERVER.psql(&target, "SELECT c FROM t1"), "written\n");
    import_latest(&sandbox, &target, &["--replace", "--yes"]).succeeded();
    assert_same(&source, &target);
}

/// The server has room for 64 locks per connection, and creating a table with its key takes several.
#[test]
fn restores_many_tables_with_the_default_number_of_locks() {
    let (tables, connections) = part::size((600, 12), (5000, 100));
    let server = PostgresServer::start_with(&format!("-c max_connections={connections}"));
    let [source, target] = ["from", "to"].map(|name| server.create_database(name));
    server.psql(
        &source,
        &format!("DO $$ BEGIN FOR i IN 1..{tables} LOOP EXECUTE format('CREATE TABLE t%s (id int PRIMARY KEY)', i);
            IF i % 200 = 0 THEN EXECUTE format('INSERT INTO t%s VALUES (1)', i); COMMIT; END IF; END LOOP; END $$"),
    );
    let sandbox = Sandbox::new();
    sandbox.ok(&["export", &source]);
    import_latest(&sandbox, &target, &[]).succeeded();
    let counts = format!(
        "SELECT count(*), (SELECT id FROM t{tables}) FROM pg_indexes WHERE schemaname = 'public'"
    );
    assert_eq!(server.psql(&target, &counts), format!("{tables}|1\n"));
    assert_eq!(server.psql(&target, STAGED), "0\n");
}
