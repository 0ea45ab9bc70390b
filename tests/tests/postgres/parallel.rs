//! Exports and imports on several connections have the same results as on one.

use rustix::process::{Pid, Signal, kill_process};
use souverain_tests::{
    federation::{wait_for_exit, wait_until},
    postgres::{Pooler, PostgresServer},
    program::Sandbox,
};

use snapshot::target::ImportOptions;

use crate::postgres::{
    SERVER, exported, import_latest,
    same::assert_same,
    staging::state,
    streams::{TRUSTED, export, import},
    torture::torture,
    url_of,
};

const JOBS: [&str; 2] = ["--jobs", "3"];
const REPLACE: [&str; 4] = ["--jobs", "3", "--replace", "--yes"];
const WAITS: &str = "SELECT FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'advisory' AND query LIKE 'COPY%'";
/// Only the leader can load `gated`, and it waits there for the advisory lock 1. One row of `a` is longer than a batch.
const SHOP: &str = "
    CREATE EXTENSION citext; CREATE TYPE mood AS ENUM ('ok');
    CREATE TABLE a (id int PRIMARY KEY, name citext UNIQUE, m mood, note text);
    INSERT INTO a SELECT i, i, 'ok', repeat('x', CASE i WHEN 900 THEN 1500000 ELSE 1000 END) FROM generate_series(1, 2000) i;
    CREATE INDEX plain ON a (m); CREATE INDEX partial ON a (id) WHERE m = 'ok'; COMMENT ON INDEX plain IS 'kept';
    CREATE FUNCTION gate() RETURNS bool LANGUAGE sql AS 'SELECT pg_advisory_xact_lock_shared(1); SELECT count(*) = 2000 FROM public.a';
    CREATE DOMAIN passed AS int CHECK (gate()); CREATE TABLE gated AS SELECT ARRAY[1::passed];
    CREATE TABLE lines (a int REFERENCES a ON DELETE CASCADE DEFERRABLE, note text);
    INSERT INTO lines SELECT id, left(note, 600) FROM a ORDER BY id DESC;
    ALTER TABLE lines ADD CONSTRAINT unchecked FOREIGN KEY (a) REFERENCES a NOT VALID;
    CREATE TABLE named AS SELECT 'a'::regclass";

#[test]
fn ranges_have_the_bytes_of_one_copy() {
    let url = SERVER.create_database("ranges of pages");
    // The 20 MB have moved rows, a range without rows, and a row that is longer than all that can wait.
    SERVER.psql(
        &url,
        "CREATE TABLE t (id int PRIMARY KEY, note text) WITH (fillfactor = 10);
         INSERT INTO t SELECT i, repeat(md5(i::text), 5) FROM generate_series(1, 10000) i;
         DELETE FROM t WHERE id BETWEEN 3500 AND 6500; UPDATE t SET note = E'a\\tb\\n' WHERE id % 7 = 0;
         UPDATE t SET note = repeat('y', 7000000) WHERE id = 2500;
         CREATE TABLE child () INHERITS (t); INSERT INTO child VALUES (0)",
    );
    let rows = SERVER.psql(&url, "COPY t TO STDOUT");
    let expected = format!("COPY \"public\".\"t\" (\"id\", \"note\") FROM stdin;\n{rows}\\.\n");
    let pooler = Pooler::start(&SERVER, 1);
    for url in [url, pooler.url("ranges%20of%20pages")] {
        let mut export = export(&url).expect("exports");
        assert!(export.stream("public.t").bytes == expected.as_bytes());
    }
}

#[test]
fn restores_every_kind_of_object() {
    let (source, sandbox) = (torture("shared torture"), Sandbox::new());
    sandbox.ok(&["export", &source]);
    let target = SERVER.create_database("shared torture imported");
    let ran = import_latest(&sandbox, &target, &["--jobs", "2", "--grants"]).succeeded();
    assert!(!ran.stderr.contains("cannot"), "{ran:#?}");
    assert_same(&source, &target);
    let is_staged = "SELECT 'public'::regnamespace::oid >= 16384";
    assert_eq!(SERVER.psql(&target, is_staged), "t\n");
}

#[test]
fn workers_fill_a_schema_that_has_the_extension_of_an_administrator() {
    let sql =
        format!("CREATE ROLE sharing LOGIN; ALTER DATABASE sharing_to OWNER TO sharing; {SHOP}");
    let (sandbox, source, target) = exported("sharing", &sql);
    SERVER.psql(&target, "CREATE EXTENSION citext");
    let ran = import_latest(&sandbox, &url_of("sharing", &target), &JOBS).succeeded();
    ran.assert_stderr_has("table public.lines has no primary key");
    assert!(!ran.stderr.contains("table public.a "), "{ran:#?}");
    assert_same(&source, &target);
    let order = |url| SERVER.psql(url, "SELECT a FROM lines");
    assert_eq!(order(&target), order(&source));
    let transactions =
        "SELECT count(DISTINCT xmin::text) FROM pg_index WHERE indrelid = 'a'::regclass";
    assert_eq!(SERVER.psql(&target, transactions), "4\n");
}

#[test]
fn a_refused_row_or_key_leaves_the_target_as_it_was() {
    let [source, target] =
        ["refusing from", "refusing to"].map(|name| SERVER.create_database(name));
    SERVER.psql(&source, SHOP);
    let (whole, empty) = (export(&source).expect("exports"), state(&target));
    for (id, cause) in [
        ("oops", "invalid input syntax"),
        ("1501", "a_pkey"),
        ("9999", "lines_a_fkey"),
    ] {
        let mut changed = whole.clone();
        let rows = &mut changed.stream("public.a").bytes;
        *rows = String::from_utf8_lossy(rows)
            .replace("\n1500\t", &format!("\n{id}\t"))
            .into_bytes();
        let options = ImportOptions {
            jobs: Some(2),
            ..TRUSTED
        };
        let error = format!("{:?}", import(&changed, &target, options).expect_err(cause));
        assert!(
            error.contains(cause) && !error.contains("souverain_import"),
            "{error}"
        );
        assert_eq!(state(&target), empty);
    }
}

#[test]
fn after_a_kill_the_server_removes_the_new_tables() {
    let (sandbox, source, target) = exported("watched", SHOP);
    SERVER.psql(&target, "CREATE TABLE a AS SELECT 'old'");
    let (old, mut gate) = (state(&target), SERVER.connect(&target));
    gate.batch_execute("SELECT pg_advisory_lock(1)")
        .expect("locks");
    let mut import = sandbox.spawn(&[["import", "latest", "--into", &target], REPLACE].concat());
    wait_until("the import waits", || {
        gate.query_opt(WAITS, &[]).expect("asks")
    });
    let staged = "SELECT FROM pg_namespace WHERE nspname LIKE 'souverain%'";
    assert!(!gate.query(staged, &[]).expect("asks").is_empty());
    assert_eq!(SERVER.psql(&target, "TABLE a"), "old\n");
    import.kill().expect("kills");
    assert_eq!(wait_for_exit(import).signal, Some(9));
    gate.batch_execute("SELECT pg_advisory_unlock(1)")
        .expect("unlocks");
    wait_until("the staging is gone", || {
        gate.query(staged, &[])
            .expect("asks")
            .is_empty()
            .then_some(())
    });
    assert_eq!(state(&target), old);
    import_latest(&sandbox, &target, &REPLACE).succeeded();
    assert_same(&source, &target);
}

#[test]
fn a_signal_after_the_last_byte_was_read_still_stops_the_import() {
    let (sandbox, _, target) = exported("signalled", SHOP);
    SERVER.psql(&target, "CREATE TABLE a AS SELECT 'old'");
    let (old, mut gate) = (state(&target), SERVER.connect(&target));
    gate.batch_execute("SELECT pg_advisory_lock(1)")
        .expect("locks");
    let import = sandbox.spawn(&[["import", "latest", "--into", &target], REPLACE].concat());
    wait_until("the import waits", || {
        gate.query_opt(WAITS, &[]).expect("asks")
    });
    kill_process(Pid::from_child(&import), Signal::TERM).expect("signals");
    gate.batch_execute("SELECT pg_advisory_unlock(1)")
        .expect("unlocks");
    wait_for_exit(import).assert_stderr_has("interrupted");
    assert_eq!(state(&target), old);
}

#[test]
fn replace_refuses_to_delete_an_object_that_is_newer_than_its_list() {
    let (sandbox, _, target) = exported("raced", SHOP);
    SERVER.psql(&target, "CREATE TABLE a AS SELECT 'old'");
    let mut gate = SERVER.connect(&target);
    for (kind, name) in [("table", "mine"), ("view", "seen")] {
        gate.batch_execute("SELECT pg_advisory_lock(1)")
            .expect("locks");
        let import = sandbox.spawn(&[["import", "latest", "--into", &target], REPLACE].concat());
        wait_until("the import waits", || {
            gate.query_opt(WAITS, &[]).expect("asks")
        });
        SERVER.psql(&target, &format!("CREATE {kind} {name} AS SELECT 'new'"));
        gate.batch_execute("SELECT pg_advisory_unlock(1)")
            .expect("unlocks");
        wait_for_exit(import).exited(1, &format!("another session has created the {kind} {name}"));
        assert_eq!(
            SERVER.psql(&target, &format!("TABLE a UNION ALL TABLE {name}")),
            "old\nnew\n"
        );
        let staged = "SELECT count(*) FROM pg_namespace WHERE nspname LIKE 'souverain%'";
        assert_eq!(SERVER.psql(&target, staged), "0\n");
    }
}

#[test]
fn no_worker_commits_rows_that_a_policy_would_hide_from_a_reader_of_all_data() {
    // Roles belong to the server, so this one would change the imports of other tests.
    let server = PostgresServer::start();
    let [source, target] = ["from", "to"].map(|name| server.create_database(name));
    server.psql(
        &source,
        "CREATE ROLE analyst LOGIN IN ROLE pg_read_all_data; CREATE TABLE t AS SELECT 1 AS a",
    );
    let sandbox = Sandbox::new();
    let is_alone = || {
        sandbox.ok(&["export", &source]);
        let ran = import_latest(&sandbox, &target, &REPLACE).succeeded();
        ran.stderr
            .contains("the role analyst could use the new rows")
    };
    assert!(!is_alone());
    server.psql(&source, "ALTER TABLE t ENABLE ROW LEVEL SECURITY");
    assert!(is_alone());
    let ran = sandbox.run(&["export", &url_of("analyst", &source)]);
    ran.exited(1, "BYPASSRLS");
    server.psql(&source, "ALTER ROLE analyst BYPASSRLS");
    assert!(!is_alone());
}

#[test]
fn says_why_it_uses_one_connection() {
    let sql = "CREATE ROLE alone LOGIN CONNECTION LIMIT 2; ALTER DATABASE alone_to OWNER TO alone; CREATE TABLE t AS SELECT 1 AS a";
    let (sandbox, source, target) = exported("alone", sql);
    import_latest(&sandbox, &target, &["--jobs", "0"]).exited(2, "--jobs");
    let pooler = Pooler::start(&SERVER, 1);
    for (url, sql, reason) in [
        (&url_of("alone", &target), "SELECT", "too few connections"),
        (&pooler.url("alone_to"), "SELECT", "pooler"),
        (&target, "CREATE EXTENSION citext", "cannot exist twice"),
        (
            &target,
            "CREATE PUBLICATION p FOR ALL TABLES",
            "logical replication",
        ),
    ] {
        SERVER.psql(&target, sql);
        import_latest(&sandbox, url, &REPLACE)
            .succeeded()
            .assert_stderr_has(reason);
    }
    SERVER.psql(&target, "DROP PUBLICATION p");
    assert_same(&source, &target);
}
