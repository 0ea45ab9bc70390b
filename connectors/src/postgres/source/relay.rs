//! Runs the queries of `pg_dump` in the transaction of the export.
//!
//! `pg_dump` connects to a socket in a private directory, and not to the server. So it needs no connection of its own, no password
//! and no certificates. It cannot wait for a lock behind a session that waits for the export. And its settings, which it makes
//! outside of its transaction, cannot stay in a pooled connection.

use std::{
    io::{self, Read, Write},
    process::Command,
    time::Duration,
};

use system::{access, processes, sockets};
use tempfile::TempDir;

use crate::postgres::{
    client::{Client, message::frame},
    failure::Failure,
    name::quote,
};

const SOCKET: &str = ".s.PGSQL.5432";
/// Maximum length of the path of a socket.
const PATH_LEN_MAX: usize = 107;
/// Maximum size of a message of `pg_dump`. Its queries list the ids of all tables.
const MESSAGE_SIZE_MAX: usize = 64 << 20;
/// Number of bytes of an answer to collect before writing.
const BUFFER_SIZE: usize = 64 << 10;
const POLL_INTERVAL: Duration = Duration::from_millis(50);
const PREPARED: &str = "SELECT name FROM pg_catalog.pg_prepared_statements WHERE from_sql";

pub(super) struct Relay {
    listener: sockets::Listener,
    directory: TempDir,
    /// True if the path of the directory is too long for a socket.
    is_deep: bool,
}

impl Relay {
    pub(super) fn open() -> Result<Self, Failure> {
        if !sockets::SERVE_OTHER_PROGRAMS {
            return Err(Failure::new(
                "reading the schema of a PostgreSQL database needs Linux",
                "run this command on Linux",
            ));
        }
        Self::listen().map_err(|error| {
            let directory = std::env::temp_dir();
            Failure::new(
                format!(
                    "cannot create a socket for pg_dump in {}: {error}",
                    directory.display()
                ),
                "set TMPDIR to a writable directory on a local file system",
            )
        })
    }

    fn listen() -> io::Result<Self> {
        let parent = std::path::absolute(std::env::temp_dir())?;
        let directory = access::private_temporary_directory(".tmp", &parent)?;
        let path = directory.path().join(SOCKET);
        // For libpq, a comma separates hosts.
        let is_deep = path.as_os_str().len() > PATH_LEN_MAX || path.to_string_lossy().contains(',');
        let listener = sockets::Address::new(directory.path(), SOCKET)?.bind()?;
        Ok(Self {
            listener,
            directory,
            is_deep,
        })
    }

    /// Makes a command connect to the relay. It must have no other `PG…` variables.
    pub(super) fn direct(&self, command: &mut Command) {
        let path = self.directory.path();
        match self.is_deep {
            true => command
                .current_dir(path)
                .env("PGHOST", processes::WORKING_DIRECTORY),
            false => command.env("PGHOST", path),
        };
        command
            .envs([
                ("PGPORT", "5432"),
                ("PGUSER", "export"),
                ("PGDATABASE", "export"),
            ])
            .env("PGPASSFILE", path.join("none"));
    }

    /// Serves one connection, unless the program ends without one. Afterwards, the transaction is as it was before. The inner
    /// result has the last error of the server.
    pub(super) fn serve(
        &self,
        client: &mut Client,
        has_ended: &dyn Fn() -> bool,
    ) -> Result<Result<(), Failure>, Failure> {
        while !sockets::waiting::is_readable(&self.listener, POLL_INTERVAL) {
            if has_ended() {
                return Ok(Ok(()));
            }
        }
        let mut program = self.listener.accept()?;
        let known: Vec<String> = client.values(&format!("SAVEPOINT dump; {PREPARED}"))?;
        let mut outcome = Ok(());
        let mut is_open = greet(&mut program, client).is_ok();
        while is_open && let Ok(Some(query)) = read_query(&mut program) {
            let mut answer = Vec::new();
            if query == b"BEGIN" || query.starts_with(b"SET TRANSACTION ") {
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
}

/// Accepts the login of the program, and tells it the settings of the session.
fn greet(program: &mut sockets::Stream, client: &Client) -> io::Result<()> {
    read_body(program)?;
    let mut answer = Vec::new();
    frame(b'R', &[&[0; 4]], &mut answer);
    for (name, value) in client.parameters() {
        frame(b'S', &[name.as_bytes(), b"\0", value, b"\0"], &mut answer);
    }
    frame(b'K', &[&[0; 8]], &mut answer);
    frame(b'Z', &[b"I"], &mut answer);
    program.write_all(&answer)
}

/// Returns `None` for any other message, such as the last one.
fn read_query(program: &mut sockets::Stream) -> io::Result<Option<Vec<u8>>> {
    let mut kind = [0];
    program.read_exact(&mut kind)?;
    let mut query = read_body(program)?;
    Ok((kind == *b"Q" && query.pop() == Some(0)).then_some(query))
}

fn read_body(program: &mut sockets::Stream) -> io::Result<Vec<u8>> {
    let mut size = [0; 4];
    program.read_exact(&mut size)?;
    let len = (u32::from_be_bytes(size) as usize).checked_sub(size.len());
    let len = len.filter(|len| *len <= MESSAGE_SIZE_MAX);
    let mut body = vec![0; len.ok_or(io::ErrorKind::InvalidData)?];
    program.read_exact(&mut body).map(|()| body)
}
