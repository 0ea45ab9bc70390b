//! The roster of a shared state. It is never rebuilt: each failure is an error.

use std::{cell::RefCell, io, mem, path::Path, sync::OnceLock};

use ::sql::{Connection, Result, Row, Value, shared};
use snapshot::clock::now_ms;
use store::backing;

use super::{
    database,
    sealing::{Keys, Secrets},
    sql::Sql,
};
use crate::DeliveryError;

const SCHEMA: &str = "souverain_roster";
const VERSION: u32 = 1;
/// Maximum number of statements in one round trip.
const QUEUE_MAX: usize = 1024;

#[derive(Clone, Copy)]
pub(super) enum Mode {
    /// Each query stands alone, and takes one round trip.
    Look,
    Read,
    /// The work can commit twice, if the answer to a commit is lost.
    Write,
}

type Statement = (String, Vec<Value>);

/// Collects the statements whose results nobody needs, and sends them with the next query.
pub(super) struct Statements<'a> {
    transaction: Option<&'a dyn Connection>,
    queued: RefCell<Vec<Statement>>,
    /// Positions in `queued` of the queries that are read ahead.
    ahead: RefCell<Vec<usize>>,
    /// Results of those queries. Each is used once.
    answered: RefCell<Vec<(Statement, Vec<Row>)>>,
    pub(super) keys: Keys,
}

/// Calls `work`, and again if an outage interrupts it.
pub(super) fn run<T>(
    server: &Path,
    mode: Mode,
    work: impl Fn(Sql<'_>) -> Result<T>,
) -> Result<T, DeliveryError> {
    let failure =
        |cause| DeliveryError::io("use the roster of", &backing::portable_path(server))(cause);
    let keys = prepare().map_err(failure)?;
    let attempt = |transaction: Option<&dyn Connection>| -> Result<T> {
        let statements = Statements {
            transaction,
            queued: RefCell::default(),
            ahead: RefCell::default(),
            answered: RefCell::default(),
            keys,
        };
        let value = work(Sql::Postgres(&statements))?;
        statements.send().map(|_| value)
    };
    let result = match mode {
        Mode::Look => attempt(None),
        Mode::Read => shared::read_retrying(SCHEMA, |it| attempt(Some(it))),
        Mode::Write => shared::write_retrying(SCHEMA, |it| attempt(Some(it))),
    };
    result.map_err(|error| failure(error.into()))
}

impl Statements<'_> {
    pub(super) fn queue(&self, statement: &str, values: Vec<Value>) -> Result<()> {
        if self.queued.borrow().len() == QUEUE_MAX {
            self.send()?;
        }
        self.queued
            .borrow_mut()
            .push((statement.to_owned(), values));
        Ok(())
    }

    pub(super) fn read_ahead(&self, query: &str, values: Vec<Value>) -> Result<()> {
        self.queue(query, values)?;
        self.ahead.borrow_mut().push(self.queued.borrow().len() - 1);
        Ok(())
    }

    pub(super) fn query(&self, query: &str, values: Vec<Value>) -> Result<Vec<Row>> {
        let found = self
            .answered
            .borrow()
            .iter()
            .position(|((text, own), _)| text == query && *own == values);
        if let Some(position) = found {
            return Ok(self.answered.borrow_mut().swap_remove(position).1);
        }
        self.queue(query, values)?;
        self.send()
    }

    /// Returns the rows of the last statement.
    fn send(&self) -> Result<Vec<Row>> {
        let queued = self.queued.take();
        let ahead = self.ahead.take();
        let statements = queued
            .iter()
            .map(|(text, values)| (text.as_str(), &values[..]));
        let results = match self.transaction {
            Some(transaction) => transaction.pipeline(&Vec::from_iter(statements)),
            None => statements
                .map(|(text, values)| shared::query(SCHEMA, text, values))
                .collect(),
        };
        let mut results = results?;
        let answers = ahead
            .into_iter()
            .map(|at| (queued[at].clone(), mem::take(&mut results[at])));
        self.answered.borrow_mut().extend(answers);
        Ok(results.pop().unwrap_or_default())
    }
}

/// Checks or creates the tables, once in each process.
fn prepare() -> io::Result<Keys> {
    static SECRETS: OnceLock<Secrets> = OnceLock::new();
    if let Some(secrets) = SECRETS.get() {
        return Ok(Keys::of(secrets));
    }
    let common = database::TABLES
        .concat()
        .replace(" BLOB", " BYTEA")
        .replace(" TEXT", " TEXT COLLATE \"C\"");
    let own = include_str!("postgres.sql");
    shared::ensure_schema(
        SCHEMA,
        VERSION,
        &format!(
            "{common}{own}INSERT INTO roster VALUES ({}, NULL)",
            now_ms()
        ),
    )?;
    let secrets = Secrets::derive(backing::installed().ok_or(io::ErrorKind::NotConnected)?)?;
    Ok(Keys::of(SECRETS.get_or_init(|| secrets)))
}
