//! Client for the protocol of MySQL and MariaDB.
//!
//! A query is one statement, except in [`Client::execute_all`]. The client has no code that sends a file, so a server cannot ask
//! for one.

pub(crate) mod binary;
mod login;
pub(crate) mod packet;
mod password;
mod prepared;
mod session;
mod tls;

use std::{
    ops::ControlFlow,
    str::FromStr,
    time::{Duration, Instant},
};

use tables::rows::memory;

use self::packet::{BODY_LEN_MAX, is_end, unexpected};
pub(crate) use self::packet::{Outcome, Reader};
use super::failure::{Failure, RAISE_PACKET_SIZE, code};
pub(crate) use crate::wire::Stop;
use crate::wire::Transport;

const QUIT: u8 = 1;
const QUERY: u8 = 3;
const SET_OPTION: u8 = 0x1b;
/// Maximum size of a row from the server.
const ROW_LEN_MAX: usize = 1 << 30;
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

/// Function that receives each row of a result.
pub(crate) type RowVisitor<'a> = dyn FnMut(Reader<'_>) -> Result<ControlFlow<()>, Failure> + 'a;

/// Session with UTF-8, the time zone UTC, an empty `sql_mode`, and `autocommit`.
pub(crate) struct Client {
    transport: Transport,
    /// Number of the next packet.
    sequence: u8,
    /// Last message, if it had several packets.
    long: Vec<u8>,
    /// False while a result is unread, and after the connection has failed.
    is_ready: bool,
    /// False behind a proxy, which can convert the rows of a prepared statement, or keep all of them in its memory.
    is_direct: bool,
    /// Version without the name of the build, such as `8.4.2` or `10.11.6-MariaDB`.
    pub(crate) version: String,
    /// Number of the session, for `KILL`.
    pub(crate) id: u64,
    /// Maximum size of a query in bytes.
    pub(crate) query_len_max: usize,
}

impl Client {
    pub(crate) fn is_mariadb(&self) -> bool {
        self.version.ends_with("MariaDB")
    }

    /// Returns false after the connection has failed, or a visitor has ended a result early.
    pub(crate) fn is_usable(&self) -> bool {
        self.is_ready
    }

    pub(crate) fn set_stop(&mut self, stop: Stop) {
        self.transport.stop = stop;
    }

    /// Runs a statement, and ignores its rows.
    pub(crate) fn execute(&mut self, sql: impl AsRef<[u8]>) -> Result<Outcome, Failure> {
        self.for_each_row(sql, &mut |_| Ok(ControlFlow::Continue(())))
    }

    /// Runs a statement that the server may refuse. Returns false if it does.
    pub(crate) fn attempt(&mut self, sql: &str) -> Result<bool, Failure> {
        match self.execute(sql) {
            Err(failure) if !failure.is_refusal() => Err(failure),
            done => Ok(done.is_ok()),
        }
    }

    /// Runs a statement, and fails if the server warns. The statement has then taken effect.
    pub(crate) fn execute_strictly(&mut self, sql: impl AsRef<[u8]>) -> Result<Outcome, Failure> {
        let outcome = self.execute(sql)?;
        let warning = self.warnings(outcome)?.into_iter().next();
        warning.map_or(Ok(outcome), Err)
    }

    /// Returns the first warnings and notes of the last statement, without those about the binary log.
    pub(crate) fn warnings(&mut self, outcome: Outcome) -> Result<Vec<Failure>, Failure> {
        if outcome.warnings == 0 {
            return Ok(Vec::new());
        }
        let warning =
            |[_, code, text]: [String; 3]| Failure::of_server(code.parse().unwrap_or(0), &text);
        let mut all = Vec::from_iter(self.rows("SHOW WARNINGS")?.into_iter().map(warning));
        if (all.len() as u64) < outcome.warnings {
            let hint = "raise max_error_count on the server to see them";
            all.push(Failure::new(
                "the server has warnings that it does not show",
                hint,
            ));
        }
        all.retain(|warning| !warning.is(&[code::UNSAFE_FOR_REPLICAS]));
        Ok(all)
    }

    /// Returns the first values of each row as text. NULL is empty.
    pub(crate) fn rows<const N: usize>(&mut self, sql: &str) -> Result<Vec<[String; N]>, Failure> {
        let text = |row: Vec<Vec<u8>>| {
            let row = row.first_chunk::<N>().ok_or_else(unexpected)?.each_ref();
            Ok(row.map(|value| String::from_utf8_lossy(value).into_owned()))
        };
        self.raw_rows(sql)?.into_iter().map(text).collect()
    }

    /// Returns all values of each row. NULL is empty.
    pub(crate) fn raw_rows(&mut self, sql: &str) -> Result<Vec<Vec<Vec<u8>>>, Failure> {
        let mut rows = Vec::new();
        self.for_each_row(sql, &mut |mut row| {
            let mut values = Vec::new();
            while !row.0.is_empty() {
                values.push(row.value()?.unwrap_or_default().to_vec());
            }
            rows.push(values);
            Ok(ControlFlow::Continue(()))
        })?;
        Ok(rows)
    }

    /// Returns the only value of a query.
    pub(crate) fn value<T: FromStr>(&mut self, sql: &str) -> Result<T, Failure> {
        let value = self.rows(sql)?.pop().and_then(|[text]| text.parse().ok());
        value.ok_or_else(unexpected)
    }

    /// Passes each row to `visit`. If that ends the result early, the session is no longer usable.
    pub(crate) fn for_each_row(
        &mut self,
        sql: impl AsRef<[u8]>,
        visit: &mut RowVisitor<'_>,
    ) -> Result<Outcome, Failure> {
        self.command(QUERY, sql.as_ref())?;
        self.result(visit)
    }

    /// Sends statements together, so that the server runs all of them even if this process dies. They must fit into one query.
    /// The server stops at the first error, which is returned with the number of statements before it.
    pub(crate) fn execute_all(&mut self, statements: &[&str]) -> Result<(), (usize, Failure)> {
        let mut done = 0;
        let mut run = || {
            self.allow_several_statements(true)?;
            // A statement can end in a comment.
            self.command(QUERY, statements.join("\n;").as_bytes())?;
            while !self.is_ready {
                self.result(&mut |_| Ok(ControlFlow::Continue(())))?;
                done += 1;
            }
            Ok(())
        };
        let ran = run();
        // After a failure of this, the session refuses all further commands.
        let is_reset = self.allow_several_statements(false).is_ok();
        self.set_ready(is_reset);
        ran.map_err(|failure| (done, failure))
    }

    fn allow_several_statements(&mut self, is_allowed: bool) -> Result<(), Failure> {
        self.command(SET_OPTION, &[u8::from(!is_allowed), 0])?;
        self.receive()?;
        self.set_ready(true);
        Ok(())
    }

    fn set_ready(&mut self, is_ready: bool) {
        self.is_ready = is_ready;
        if is_ready {
            self.transport.rest();
        }
    }

    fn command(&mut self, kind: u8, body: &[u8]) -> Result<(), Failure> {
        if body.len() > self.query_len_max {
            let message = format!(
                "a statement of {} bytes exceeds max_allowed_packet",
                body.len()
            );
            return Err(Failure::new(message, RAISE_PACKET_SIZE));
        }
        if !std::mem::take(&mut self.is_ready) {
            return Err(std::io::Error::from(std::io::ErrorKind::NotConnected).into());
        }
        self.sequence = 0;
        self.send(&[kind], body)
    }

    fn result(&mut self, visit: &mut RowVisitor<'_>) -> Result<Outcome, Failure> {
        let outcome = match self.receive()? {
            packet @ [0, ..] => Outcome::parse(packet),
            [0xfb, ..] => {
                let hint = "check the address, and verify the server with ssl-mode=VERIFY_IDENTITY";
                return Err(Failure::new(
                    "the server asks for a file of this machine; none was sent",
                    hint,
                ));
            }
            _ => {
                while !is_end(self.receive()?) {}
                loop {
                    let packet = self.receive()?;
                    if is_end(packet) {
                        break Outcome::parse(packet);
                    }
                    if visit(Reader(packet))?.is_break() {
                        return Ok(Outcome::default());
                    }
                }
            }
        };
        let outcome = outcome.ok_or_else(unexpected)?;
        self.set_ready(!outcome.has_more);
        Ok(outcome)
    }

    /// Sends a message that consists of two parts, of which the first is short.
    fn send(&mut self, mut start: &[u8], mut rest: &[u8]) -> Result<(), Failure> {
        loop {
            let len = (start.len() + rest.len()).min(BODY_LEN_MAX);
            let (part, after) = rest.split_at(len - start.len());
            let header = &len.to_le_bytes()[..3];
            self.transport
                .send(&[header, &[self.sequence], start, part].concat())?;
            (start, rest, self.sequence) = (&[], after, self.sequence.wrapping_add(1));
            if len < BODY_LEN_MAX {
                return Ok(());
            }
        }
    }

    /// Returns the next message, unless it is an error.
    #[inline]
    fn receive(&mut self) -> Result<&[u8], Failure> {
        self.sequence = self.transport.next()?.wrapping_add(1);
        self.long = Vec::new();
        if self.transport.body().len() == BODY_LEN_MAX {
            return self.receive_long();
        }
        if let error @ [0xff, ..] = self.transport.body() {
            let failure = packet::error(error);
            self.set_ready(failure.is_refusal());
            return Err(failure);
        }
        Ok(self.transport.body())
    }

    #[cold]
    fn receive_long(&mut self) -> Result<&[u8], Failure> {
        while self.long.len() < ROW_LEN_MAX {
            memory::append(&mut self.long, self.transport.body())?;
            if self.transport.body().len() < BODY_LEN_MAX {
                return Ok(&self.long);
            }
            self.transport.next()?;
        }
        Err(Failure::new(
            "a row has more than 1 GiB",
            "keep such values as files, or leave the table out with `--exclude-table`",
        ))
    }
}

impl Drop for Client {
    /// Waits until the server has closed the session, because an account can be limited to one connection.
    fn drop(&mut self) {
        self.transport.stop = Stop::default();
        self.transport.deadline = Some(Instant::now() + CLOSE_TIMEOUT);
        if self.command(QUIT, &[]).is_ok() {
            while self.transport.next().is_ok() {}
        }
    }
}
