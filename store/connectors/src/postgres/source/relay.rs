//! Runs the queries of `pg_dump` in the transaction of the export.
//!
//! `pg_dump` connects to a private [`Door`], and not to the server. So it needs no connection of its own, no password of the server
//! and no certificates. It cannot wait for a lock behind a session that waits for the export. And its settings, which it makes
//! outside of its transaction, cannot stay in a pooled connection.

use std::io;

use super::door::{Connection, Door, read_text};
use crate::postgres::{
    client::{Client, message::frame},
    failure::Failure,
    name::quote,
};

/// Maximum size of a message of `pg_dump`. Its queries list the ids of all tables.
const MESSAGE_SIZE_MAX: usize = 64 << 20;
/// Number of bytes of an answer to collect before writing.
const BUFFER_SIZE: usize = 64 << 10;
/// Settings of `pg_dump` that must not apply. Without the limit, a frozen process would keep its locks for ever.
const IGNORED: [&[u8]; 2] = [
    b"SET TRANSACTION ",
    b"SET idle_in_transaction_session_timeout",
];
const PREPARED: &str = "SELECT name FROM pg_catalog.pg_prepared_statements WHERE from_sql";

/// Serves one connection, unless the program ends without one. Afterwards, the transaction is as it was before. The inner
/// result has the last error of the server.
pub(super) fn serve(
    door: &Door,
    client: &mut Client,
    has_ended: &dyn Fn() -> bool,
) -> Result<Result<(), Failure>, Failure> {
    let mut program = loop {
        match door.admit()? {
            Some(program) => break program,
            None if has_ended() => return Ok(Ok(())),
            None => {}
        }
    };
    let known: Vec<String> = client.values(&format!("SAVEPOINT dump; {PREPARED}"))?;
    let mut outcome = Ok(());
    let mut is_open = greet(&mut program, client).is_ok();
    while is_open && let Ok(Some(query)) = read_text(&mut program, b'Q', MESSAGE_SIZE_MAX) {
        let mut answer = Vec::new();
        if query == b"BEGIN" || IGNORED.iter().any(|start| query.starts_with(start)) {
            frame(b'C', &[b"SET\0"], &mut answer);
            frame(b'Z', &[b"T"], &mut answer);
        } else {
            let answered = client.relay(&query, &mut |kind, body| {
                frame(kind, &[body], &mut answer);
                if answer.len() >= BUFFER_SIZE {
                    is_open &= program.write_all(&answer).is_ok();
                    answer.clear();
                }
            })?;
            outcome = answered.and(outcome);
        }
        is_open &= program.write_all(&answer).is_ok();
    }
    // Prepared statements outlive a rollback.
    let prepared = format!("ROLLBACK TO dump; RELEASE dump; {PREPARED}");
    let prepared: Vec<String> = client.values(&prepared)?;
    let new = prepared.iter().filter(|name| !known.contains(name));
    let sql: String = new
        .map(|name| format!("DEALLOCATE {};", quote(name)))
        .collect();
    client.execute(&sql).map(|()| outcome)
}

/// Accepts the login of the program, and tells it the settings of the session.
fn greet(program: &mut dyn Connection, client: &Client) -> io::Result<()> {
    let mut answer = Vec::new();
    frame(b'R', &[&[0; 4]], &mut answer);
    for (name, value) in client.parameters() {
        frame(b'S', &[name.as_bytes(), b"\0", value, b"\0"], &mut answer);
    }
    frame(b'K', &[&[0; 8]], &mut answer);
    frame(b'Z', &[b"I"], &mut answer);
    program.write_all(&answer)
}
