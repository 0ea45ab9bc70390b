//! Transactions, changes of the schema, and states of the server that could hide a change.

use std::{thread, time::Duration};

use owners::subset::Request;

use super::{Follower, cause, marks, options, server_with_notes, wait_for};

pub(super) const NO_SLOT: &str = "NOT EXISTS (TABLE pg_replication_slots)";

#[test]
fn change_counts_from_the_moment_when_it_is_visible() {
    let (server, url) = server_with_notes(
        "-c max_wal_senders=2 -c synchronous_standby_names=absent -c synchronous_commit=local -c max_prepared_transactions=1 -c wal_writer_delay=500ms",
    );
    let mut follower = Follower::start(&server, &url, "");
    let mut other = server.connect(&url);
    other
        .batch_execute("BEGIN; SAVEPOINT a; DELETE FROM notes WHERE id = 1; RELEASE a")
        .unwrap();
    follower.check(&[(
        "SET synchronous_commit = off; DELETE FROM notes WHERE id = 2",
        "2",
    )]);
    other.batch_execute("PREPARE TRANSACTION 'long'").unwrap();
    follower.check(&[("", ""), ("COMMIT PREPARED 'long'", "1")]);

    // This commit is in the WAL, and stays invisible while it waits for the standby.
    let waiting = thread::spawn(move || {
        other.batch_execute("SET synchronous_commit = on; BEGIN; SAVEPOINT a; DELETE FROM notes WHERE id = 3; COMMIT").unwrap();
    });
    let waiters = "FROM pg_stat_activity WHERE wait_event = 'SyncRep'";
    wait_for(&server, &url, &format!("EXISTS (SELECT {waiters})"));
    follower.check(&[("INSERT INTO notes (org_id) VALUES (1)", "1"), ("", "")]);
    server.psql(&url, &format!("SELECT pg_cancel_backend(pid) {waiters}"));
    waiting.join().unwrap();
    follower.check(&[("", "3"), ("", "")]);
}

#[test]
fn slot_ends_with_the_schema_or_the_server_but_outlasts_maintenance() {
    let (server, url) = server_with_notes("");
    server.psql(&url, "CREATE MATERIALIZED VIEW totals AS SELECT id, body FROM notes; CREATE UNIQUE INDEX ON totals (id)");
    let mut follower = Follower::start(&server, &url, "");
    follower.check(&[
        ("VACUUM (FREEZE, ANALYZE) notes", ""),
        (
            "CREATE TEMPORARY TABLE draft (id serial PRIMARY KEY, body text CHECK (body <> ''))",
            "",
        ),
        ("REFRESH MATERIALIZED VIEW totals", ""),
        ("SELECT pg_logical_emit_message(true, 'table ', 'x')", ""),
        (
            "DELETE FROM notes WHERE id = 1; REFRESH MATERIALIZED VIEW CONCURRENTLY totals",
            "1",
        ),
    ]);
    server.reload();
    assert_eq!(follower.poll(), "the server was restarted or replaced");
    for sql in [
        "TRUNCATE notes",
        "ALTER TABLE notes ALTER org_id TYPE int USING 1",
        "COMMENT ON TABLE notes IS 'new'",
        "ALTER TABLE notes SET UNLOGGED; INSERT INTO notes (org_id) VALUES (1); ALTER TABLE notes SET LOGGED",
    ] {
        Follower::start(&server, &url, "")
            .check(&[(sql, "the schema has changed, or a table was truncated")]);
    }
    wait_for(&server, &url, NO_SLOT);
}

#[test]
fn slot_refuses_data_that_the_log_lacks() {
    let (server, url) = server_with_notes("");
    for (sql, reason) in [
        (
            "ALTER TABLE notes ADD scan oid; UPDATE notes SET scan = lo_create(0)",
            "large objects",
        ),
        ("ALTER TABLE notes DROP scan, SET UNLOGGED", "is unlogged"),
    ] {
        server.psql(&url, sql);
        let error = cause(&marks(&url, &Request::default()).err().unwrap());
        assert!(error.contains(reason), "{error}");
    }
    wait_for(&server, &url, NO_SLOT);
}

#[test]
fn slot_refuses_an_address_that_may_lead_to_a_standby() {
    let (server, _) = server_with_notes("");
    let port = server.port();
    let url = server
        .tcp_url("app")
        .replace(&format!(":{port}"), &format!(":{port},127.0.0.1:{port}"));
    let error = cause(&marks(&url, &Request::default()).err().unwrap());
    assert!(error.contains("several hosts"), "{error}");
}

/// Takes several seconds, because it waits for two timeouts of the server.
#[test]
fn server_drops_the_slot_of_a_stalled_reader() {
    let (server, url) = server_with_notes("");
    let options = options(Duration::from_secs(4));
    let open = || connectors::database::open_feed(&url, &options).unwrap();
    let mut between_rounds = open();
    let mut while_reading = open();
    server.psql(
        &url,
        "INSERT INTO notes (org_id, body) SELECT 1, repeat('x', 1000000) FROM orgs",
    );
    let mut stall = |_: &tables::database::feed::Change<'_>| wait_for(&server, &url, NO_SLOT);
    assert!(while_reading.advance(&options.stop, &mut stall).is_err());
    assert!(between_rounds.advance(&options.stop, &mut stall).is_err());
}
