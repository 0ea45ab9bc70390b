//! Connection to a PostgreSQL server.
//!
//! Sources and targets send only simple queries, which leave no prepared statement in a pooled connection. They speak the encoding
//! of the database, so the server converts nothing, and every byte can pass.

mod binding;
mod login;
pub(crate) mod message;
mod prepared;
mod rules;
pub(crate) mod scram;
mod tls;
mod values;

use std::{
    collections::BTreeMap,
    io,
    ops::ControlFlow,
    sync::Arc,
    time::{Duration, Instant},
};

use login::Route;
pub(crate) use login::connect;
use message::unexpected;
pub(crate) use message::{FromText, Row};
pub(crate) use prepared::{Answer, Statements};
pub(crate) use rules::LoginRules;
#[cfg(test)]
pub(crate) use tls::TlsMode;
pub(crate) use tls::TlsSettings;

use super::{
    charset::Charset,
    failure::{Failure, Notice},
};
pub(crate) use crate::wire::Stop;
use crate::wire::{Beat, Transport};

/// Maximum number of notices to keep of one query.
const NOTICES_MAX: usize = 16;
/// Maximum time to wait for the server to close a connection.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) struct Client {
    transport: Transport,
    route: Route,
    /// Process id and secret with which another connection can cancel a query.
    cancel_key: Vec<u8>,
    /// Settings that the server reports, by name.
    parameters: BTreeMap<String, Vec<u8>>,
    charset: Arc<Charset>,
    notices: Vec<Notice>,
    /// First error of the running query.
    error: Option<Failure>,
    state: State,
    is_in_transaction: bool,
    /// True if the user has given the session an `application_name`.
    pub(crate) is_named: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Ready,
    /// The answer to a query has not ended.
    Busy,
    Broken,
}

/// Running `COPY … FROM STDIN`. Dropping it without [`CopyIn::finish`] fails the statement.
pub(crate) struct CopyIn<'a> {
    client: &'a mut Client,
    message: Vec<u8>,
}

impl Client {
    /// Returns the version of the server, such as `15.18`.
    pub(crate) fn version(&self) -> String {
        let text = self.parameter("server_version");
        text.split(' ').next().unwrap_or_default().to_owned()
    }

    pub(crate) fn major_version(&self) -> u32 {
        let version = self.version();
        let digits = version.split(|c: char| !c.is_ascii_digit()).next();
        digits.and_then(|digits| digits.parse().ok()).unwrap_or(0)
    }

    pub(crate) fn parameter(&self, name: &str) -> String {
        let value = self.parameters.get(name).map_or(&[][..], Vec::as_slice);
        String::from_utf8_lossy(value).into_owned()
    }

    pub(crate) fn parameters(&self) -> &BTreeMap<String, Vec<u8>> {
        &self.parameters
    }

    pub(crate) fn charset(&self) -> &Arc<Charset> {
        &self.charset
    }

    pub(crate) fn set_charset(&mut self, charset: Arc<Charset>) {
        self.charset = charset;
    }

    pub(crate) fn set_stop(&mut self, stop: Stop) {
        self.transport.stop = stop;
    }

    /// Returns true if the connection can take another query.
    pub(crate) fn is_usable(&self) -> bool {
        self.state == State::Ready
    }

    pub(crate) fn with_silence_max(mut self, limit: Option<Duration>) -> Self {
        self.transport.silence_max = limit;
        self
    }

    /// Keeps an idle transaction from reaching a limit of the server, for as long as this process runs.
    pub(crate) fn start_heartbeat(&self) -> Result<(), Failure> {
        const SYNC: Beat = Beat {
            request: b"S\0\0\0\x04",
            answer: b'Z',
        };
        Ok(self.transport.start_heartbeat(&SYNC)?)
    }

    pub(crate) fn is_in_transaction(&self) -> bool {
        self.is_in_transaction
    }

    /// Gives up an idle connection on which the server has said anything, as it does before it closes one. Does not wait.
    pub(crate) fn is_still_open(&mut self) -> bool {
        if !matches!(self.transport.try_next(), Ok(None)) {
            self.state = State::Broken;
        }
        self.is_usable()
    }

    /// Returns true if another process runs the queries than the one that the login has named.
    pub(crate) fn is_pooled(&mut self) -> Result<bool, Failure> {
        let id: u32 = self.value("SELECT pg_catalog.pg_backend_pid()")?;
        Ok(!self.cancel_key.starts_with(&id.to_be_bytes()))
    }

    /// Returns the first notices of the last query.
    pub(crate) fn notices(&self) -> &[Notice] {
        &self.notices
    }

    /// Runs statements, up to the first that fails.
    pub(crate) fn execute(&mut self, sql: &str) -> Result<(), Failure> {
        self.send_query(sql)?;
        self.await_answer()
    }

    /// Runs statements, and returns the number of rows that the last one with such a number reports.
    pub(crate) fn count_changes(&mut self, sql: &str) -> Result<u64, Failure> {
        self.send_query(sql)?;
        let mut count = 0;
        self.read_answer(&mut |kind, body| {
            if kind == b'C' {
                count = message::changes(body).unwrap_or(count);
            }
            Ok(())
        })?;
        Ok(count)
    }

    /// Waits for the end of the statements of [`Client::send_query`].
    pub(crate) fn await_answer(&mut self) -> Result<(), Failure> {
        self.read_answer(&mut |_, _| Ok(()))
    }

    /// Runs statements, and returns the rows of all of them.
    pub(crate) fn query(&mut self, sql: &str) -> Result<Vec<Row>, Failure> {
        self.send_query(sql)?;
        let (charset, mut rows) = (self.charset.clone(), Vec::new());
        self.read_answer(&mut |kind, body| {
            if kind == b'D' {
                rows.push(message::row(body, &charset)?);
            }
            Ok(())
        })?;
        Ok(rows)
    }

    /// Returns the first value of each row.
    pub(crate) fn values<T: FromText>(&mut self, sql: &str) -> Result<Vec<T>, Failure> {
        self.query(sql)?.iter().map(|row| row.get(0)).collect()
    }

    /// Returns the first value of the last row, if there is a row.
    pub(crate) fn optional<T: FromText>(&mut self, sql: &str) -> Result<Option<T>, Failure> {
        self.query(sql)?.last().map(|row| row.get(0)).transpose()
    }

    /// Returns the first value of the last row.
    pub(crate) fn value<T: FromText>(&mut self, sql: &str) -> Result<T, Failure> {
        Ok(self.optional(sql)?.ok_or_else(unexpected)?)
    }

    /// Runs statements in a transaction, which continues if they fail. The inner result has the error of the server.
    pub(crate) fn attempt(&mut self, sql: &str) -> Result<Result<(), Failure>, Failure> {
        // A syntax error fails a whole query before it runs, so the savepoint needs a query of its own.
        self.execute("SAVEPOINT attempt")?;
        match self.execute(&format!("{sql}\n; RELEASE attempt")) {
            Ok(()) => Ok(Ok(())),
            Err(failure) => match self.execute("ROLLBACK TO attempt; RELEASE attempt") {
                Ok(()) => Ok(Err(failure)),
                Err(_) => Err(failure),
            },
        }
    }

    /// Passes each row of a `COPY … TO STDOUT` to `visit`, in the encoding of the database. If `visit` ends the pass, cancels the
    /// statement, and the connection is no longer usable.
    pub(crate) fn copy_out(
        &mut self,
        sql: &str,
        visit: &mut dyn FnMut(&[u8]) -> ControlFlow<()>,
    ) -> Result<ControlFlow<()>, Failure> {
        self.send_query(sql)?;
        while let Some(kind) = self.next()? {
            if kind == b'd' && visit(self.transport.body()).is_break() {
                self.abandon();
                return Ok(ControlFlow::Break(()));
            }
        }
        self.error.take().map_or(Ok(ControlFlow::Continue(())), Err)
    }

    /// Begins a `COPY … FROM STDIN`, which is the last statement in `sql`.
    pub(crate) fn copy_in(&mut self, sql: &str) -> Result<CopyIn<'_>, Failure> {
        self.send_query(sql)?;
        while let Some(kind) = self.next()? {
            if kind == b'G' {
                let (client, message) = (self, Vec::new());
                return Ok(CopyIn { client, message });
            }
        }
        Err(self.error.take().unwrap_or_else(|| unexpected().into()))
    }

    /// Sends the query of another client, and passes all messages of the answer to `visit`. Returns an error of the server in the
    /// inner result.
    pub(crate) fn relay(
        &mut self,
        query: &[u8],
        visit: &mut dyn FnMut(u8, &[u8]),
    ) -> Result<Result<(), Failure>, Failure> {
        self.send_bytes(query)?;
        while self.state == State::Busy {
            let kind = self.transport.next().map_err(|error| self.broken(error))?;
            self.note(kind);
            visit(kind, self.transport.body());
        }
        Ok(self.error.take().map_or(Ok(()), Err))
    }

    pub(crate) fn send_query(&mut self, sql: &str) -> Result<(), Failure> {
        let sql = self.charset.encode(sql)?;
        if sql.contains(&0) {
            return Err(Failure::plain("a name or a value contains a zero byte"));
        }
        self.send_bytes(&sql)
    }

    fn send_bytes(&mut self, sql: &[u8]) -> Result<(), Failure> {
        let mut query = Vec::new();
        message::frame(b'Q', &[sql, b"\0"], &mut query);
        self.send_request(&query)
    }

    fn send_request(&mut self, request: &[u8]) -> Result<(), Failure> {
        if !self.is_usable() {
            return Err(io::Error::from(io::ErrorKind::UnexpectedEof).into());
        }
        self.notices.clear();
        self.state = State::Busy;
        self.send(request)
    }

    fn send(&mut self, bytes: &[u8]) -> Result<(), Failure> {
        self.transport.send(bytes).map_err(|error| {
            // A server that ends the session says why first.
            while let Ok(Some(kind)) = self.transport.try_next() {
                self.note(kind);
            }
            self.broken(error)
        })
    }

    fn read_answer(
        &mut self,
        visit: &mut dyn FnMut(u8, &[u8]) -> io::Result<()>,
    ) -> Result<(), Failure> {
        while let Some(kind) = self.next()? {
            let visited = match kind {
                b'G' | b'W' => Err(unexpected()),
                kind => visit(kind, self.transport.body()),
            };
            visited.map_err(|error| self.broken(error))?;
        }
        self.error.take().map_or(Ok(()), Err)
    }

    /// Returns the kind of the next message, or `None` at the end of the answer.
    fn next(&mut self) -> Result<Option<u8>, Failure> {
        if self.state != State::Busy {
            return Ok(None);
        }
        let kind = self.transport.next().map_err(|error| self.broken(error))?;
        self.note(kind);
        Ok(Some(kind))
    }

    /// Records what the last message says about the session.
    fn note(&mut self, kind: u8) {
        let body = self.transport.body();
        match kind {
            b'Z' => {
                self.state = State::Ready;
                self.is_in_transaction = body != b"I";
                if self.is_in_transaction {
                    self.transport.rest();
                }
            }
            b'E' if self.error.is_none() => {
                self.error = Some(message::notice(body, &self.charset).into());
            }
            b'N' if self.notices.len() < NOTICES_MAX => {
                self.notices.push(message::notice(body, &self.charset));
            }
            b'S' => {
                let mut texts = message::texts(body);
                if let (Some(name), Some(value)) = (texts.next(), texts.next()) {
                    let name = String::from_utf8_lossy(name).into_owned();
                    self.parameters.insert(name, value.to_vec());
                }
            }
            _ => {}
        }
    }

    /// Gives up the connection. Returns the server's own reason if it gave one.
    fn broken(&mut self, error: io::Error) -> Failure {
        if self.transport.stop.is_set() {
            self.abandon();
        }
        self.state = State::Broken;
        let lost = Failure::from(error);
        match self.error.take() {
            Some(reason) if reason.hint().is_some() => reason,
            Some(reason) => reason.with_hint(lost.hint().unwrap_or_default()),
            None => lost,
        }
    }

    /// Cancels the running statement. Otherwise the server could go on with it, or wait for a lock, after the connection has ended.
    pub(super) fn abandon(&mut self) {
        if self.state == State::Busy
            && !self.cancel_key.is_empty()
            && let Err(error) = self.route.cancel(&self.cancel_key)
        {
            tracing::debug!(%error, "cannot cancel");
        }
        self.state = State::Broken;
    }
}

impl Drop for Client {
    /// Waits until the server has ended the session. Before that, it still counts against the limits of connections.
    fn drop(&mut self) {
        self.transport.stop = Stop::default();
        self.transport.deadline = Some(Instant::now() + CLOSE_TIMEOUT);
        if self.is_usable() && self.transport.send(b"X\0\0\0\x04").is_ok() {
            while self.transport.next().is_ok() {}
        }
    }
}

impl CopyIn<'_> {
    /// Sends a part of the rows. Returns false if the server has refused one: [`CopyIn::finish`] then returns the reason.
    pub(crate) fn write(&mut self, rows: &[u8]) -> Result<bool, Failure> {
        let client = &mut *self.client;
        self.message.clear();
        message::frame(b'd', &[rows], &mut self.message);
        client.send(&self.message)?;
        while client.state == State::Busy {
            match client.transport.try_next() {
                Ok(Some(kind)) => client.note(kind),
                Ok(None) => break,
                Err(error) => return Err(client.broken(error)),
            }
        }
        Ok(client.error.is_none())
    }

    /// Returns the number of inserted rows.
    pub(crate) fn finish(self) -> Result<u64, Failure> {
        if self.client.error.is_none() {
            self.client.send(b"c\0\0\0\x04")?;
        }
        let mut count = None;
        self.client.read_answer(&mut |kind, body| {
            if let (b'C', Some(digits)) = (kind, body.strip_prefix(b"COPY ")) {
                let digits = message::texts(digits).next().unwrap_or_default();
                count = String::from_utf8_lossy(digits).parse().ok();
            }
            Ok(())
        })?;
        Ok(count.ok_or_else(unexpected)?)
    }
}

impl Drop for CopyIn<'_> {
    fn drop(&mut self) {
        if self.client.state == State::Busy && self.client.send(b"f\0\0\0\x05\0").is_ok() {
            // The answer is an error, and the caller has its own.
            let _ = self.client.read_answer(&mut |_, _| Ok(()));
        }
        self.client.error = None;
    }
}
