//! Imports into PostgreSQL databases. An import succeeds completely or changes nothing.
//!
//! In an empty database, the import runs the script of [`crate::postgres::source`] (see `rebuild/`). The order of the rows
//! therefore does not matter, and no trigger fires. It takes one transaction, unless that would need more locks than the server
//! has (see `staging/`), or several connections share the work (see `parallel/`). For other databases, the options decide:
//!
//! - [`Existing::Refuse`] refuses the import.
//! - [`Existing::Merge`] adds rows to existing tables, which must be empty and have the same columns. It runs
//!   no SQL of the snapshot. Constraints and triggers of the target apply, as for any COPY; foreign
//!   keys are checked at the end. Only a conversion can instead add its tables, if none of them exists.
//! - [`Existing::Replace`] drops all user objects.
//!
//! With `partial`, an import into an empty database creates all tables, but fills only the selected ones and
//! creates no indexes, constraints or triggers. In other databases, `Merge` works as above, and `Replace`
//! replaces the rows of the selected tables and nothing else.
//!
//! The SQL of a snapshot runs with all rights of the importing role. This role should own the database and
//! have no other rights. Roles that could run programs on the server are refused, unless the snapshot is
//! trusted (see `rights.rs`).

mod emptying;
mod encoding;
mod existing;
mod fill;
mod held;
mod named_types;
mod objects;
pub(super) mod parallel;
mod rebuild;
mod rights;
mod rows;
mod runner;
mod setup;
mod staging;
pub(super) mod statement;
mod transactions;

pub(crate) use encoding::{is_utf8, source_encoding};
use fill::Fill;
use protocol::manifest::{Engine, SourceMeta, Stream, StreamKind, StreamMeta};
use rebuild::Rebuild;
use setup::{Plan, Setup};
#[cfg(doc)]
use snapshot::target::Existing;
use snapshot::target::{
    Conclusion, Content, Deletion, ImportOptions, StreamReport, Target, TargetError,
};
use transactions::Transactions;

use crate::connector::{FILLING, without_jobs};
use crate::postgres::{
    client::{Client, Stop},
    endpoint::Endpoint,
    failure::{Failure, code},
    name::TableName,
    script::{ScriptError, Splitter},
    session::{self, Purpose},
};

/// PostgreSQL database to import into.
pub struct PostgresTarget {
    endpoint: Endpoint,
    transactions: Transactions,
    /// Result of [`Target::check`], whose read-only transaction is open.
    checked: Option<Setup>,
    import: Option<Import>,
    state: State,
    /// Remarks from the start, such as about what an interrupted import had left.
    warnings: Vec<String>,
    /// Tables that a merge may create.
    addable: Vec<TableName>,
}

impl std::fmt::Debug for PostgresTarget {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "PostgresTarget({})", self.endpoint)
    }
}

enum Import {
    Rebuild(Box<Rebuild>),
    Fill(Box<Fill>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// The import has not begun, or has failed. The transaction must not be committed.
    Idle,
    Running,
    /// Only the commit is missing.
    Finished,
    Committed,
}

/// Connects to a database that is to get rows.
pub(super) fn connect(address: &str) -> Result<(Endpoint, Client), TargetError> {
    let mut endpoint = Endpoint::from_url(address).map_err(failed("cannot use the address"))?;
    let client = session::connect(&mut endpoint, None, &Stop::default()).map_err(|failure| {
        let failure = match failure.is(&[code::UNDEFINED_DATABASE]) {
            true => failure.with_hint("create the database first: createdb NAME"),
            false => failure,
        };
        failed(format!("cannot connect to {endpoint}"))(failure)
    })?;
    Ok((endpoint, client))
}

pub(super) fn failed(what: impl Into<String>) -> impl FnOnce(Failure) -> TargetError {
    let what = what.into();
    move |failure| TargetError::Database {
        what,
        hint: failure.hint().map(str::to_owned),
        cause: Box::new(failure),
    }
}

/// Passes each statement of a stream to `visit`.
pub(crate) fn read_statements(
    meta: &StreamMeta,
    content: &mut dyn Content,
    visit: &mut dyn FnMut(&[u8]) -> Result<(), TargetError>,
) -> Result<(), TargetError> {
    let mut splitter = Splitter::default();
    loop {
        let portion = splitter.next(content);
        if !content.gaps().is_empty() {
            return Err(TargetError::unreadable(&meta.name)(std::io::Error::other(
                "damaged SQL cannot be run",
            )));
        }
        match portion {
            Ok(Some(statements)) => statements.into_iter().try_for_each(&mut *visit)?,
            Ok(None) => return Ok(()),
            Err(ScriptError::Unreadable(cause)) => {
                return Err(TargetError::unreadable(&meta.name)(cause));
            }
            Err(ScriptError::Malformed(what)) => {
                return Err(TargetError::hostile(&meta.name, what));
            }
        }
    }
}

impl PostgresTarget {
    /// Connects to a database; see [`crate::postgres::source::PostgresSource::open`].
    ///
    /// # Errors
    /// The address is malformed, or the server cannot be reached.
    pub fn open(address: &str) -> Result<Self, TargetError> {
        let (endpoint, client) = connect(address)?;
        Ok(Self {
            endpoint,
            transactions: Transactions::new(client),
            checked: None,
            import: None,
            state: State::Idle,
            warnings: Vec::new(),
            addable: Vec::new(),
        })
    }

    /// Lets a merge run SQL that creates these tables, if the database has none of them.
    pub(crate) fn allow_adding(&mut self, tables: &[&str]) {
        self.addable = Vec::from_iter(tables.iter().filter_map(|name| TableName::parse(name)));
    }

    /// Fails if this process already restores another source to the database. Both would wait for each other for ever.
    fn refuse_second_source(&mut self) -> Result<(), TargetError> {
        let id = std::process::id().cast_signed();
        let sql = format!("SELECT pg_try_advisory_xact_lock(hashtext('souverain import'), {id})");
        match (self.transactions.client.value(&sql)).map_err(failed("cannot begin the import"))? {
            true => Ok(()),
            false => Err(TargetError::Overlap(self.endpoint.to_string())),
        }
    }

    /// Runs a step of the import. After an error, no further step runs.
    fn step<T>(
        &mut self,
        next: State,
        work: impl FnOnce(&mut Import, &mut Transactions) -> Result<T, TargetError>,
    ) -> Result<T, TargetError> {
        let is_running = std::mem::replace(&mut self.state, State::Idle) == State::Running;
        let import = self.import.as_mut().filter(|_| is_running);
        let import = import.ok_or_else(|| {
            TargetError::Unsuitable("the import has not begun, or has failed".into())
        })?;
        let done = work(import, &mut self.transactions)?;
        self.state = next;
        Ok(done)
    }

    /// Does the work that remains after the commit, or after a failure.
    fn clean_up(&mut self) -> Result<(), Failure> {
        let transactions = &mut self.transactions;
        let is_open =
            self.state != State::Committed && (self.checked.is_some() || self.import.is_some());
        // Closing the connection would also roll back, but perhaps only after the caller has gone on.
        let is_usable = !is_open || transactions.client.execute("ROLLBACK").is_ok();
        match &mut self.import {
            Some(Import::Fill(fill)) if self.state == State::Committed => {
                fill.clean_up(transactions)
            }
            Some(Import::Rebuild(rebuild)) if rebuild.is_staged() => {
                let watchdog = rebuild.end_workers();
                if !is_usable {
                    let charset = transactions.client.charset().clone();
                    transactions.client =
                        session::connect(&mut self.endpoint, Some(&charset), &Stop::default())?;
                }
                rebuild.clean_up(transactions)?;
                watchdog.map_or(Ok(()), |watchdog| {
                    watchdog.dismiss(&mut transactions.client)
                })
            }
            _ => Ok(()),
        }
    }
}

fn check_engine(source: &SourceMeta) -> Result<(), TargetError> {
    if source.engine == Engine::POSTGRES {
        return Ok(());
    }
    Err(TargetError::Unsuitable(format!(
        "cannot restore {} to PostgreSQL: it is of another kind",
        source.name
    )))
}

impl Target for PostgresTarget {
    fn check(&mut self, source: &SourceMeta, options: ImportOptions) -> Result<(), TargetError> {
        check_engine(source)?;
        let client = &mut self.transactions.client;
        session::begin(client, Purpose::Check).map_err(failed("cannot begin the import"))?;
        let setup = self.checked.insert(Setup::read(
            client,
            &self.endpoint.database,
            options,
            &self.addable,
        )?);
        match setup.replaces_all() {
            true => emptying::check(client),
            false => Ok(()),
        }
    }

    fn check_table(&mut self, meta: &StreamMeta) -> Result<(), TargetError> {
        let setup = self.checked.as_ref();
        let setup = setup
            .ok_or_else(|| TargetError::Unsuitable("the target was not checked".to_owned()))?;
        setup.check_table(&mut self.transactions.client, meta)
    }

    fn deletion(
        &mut self,
        streams: &[&Stream],
        options: ImportOptions,
    ) -> Result<Option<Deletion>, TargetError> {
        let client = &mut self.transactions.client;
        let begun = match self.checked {
            Some(_) => Ok(()),
            None => session::begin(client, Purpose::Check),
        };
        let objects = begun.and_then(|()| setup::deleted(client, streams, options));
        let objects = objects.map_err(failed("cannot list the contents of the target"))?;
        if let Some(setup) = self
            .checked
            .as_ref()
            .filter(|setup| setup.plan == Plan::Refill)
        {
            let tables =
                existing::table_ids(client, setup, streams.iter().map(|stream| &stream.meta))?;
            existing::refuse_references(client, &tables)?;
        }
        Ok((!objects.is_empty()).then(|| Deletion {
            target: self.endpoint.to_string(),
            objects,
            ..Deletion::default()
        }))
    }

    fn begin(&mut self, source: &SourceMeta, options: ImportOptions) -> Result<(), TargetError> {
        check_engine(source)?;
        let cannot = || failed("cannot begin the import");
        if self.checked.take().is_some() {
            self.transactions
                .client
                .execute("ROLLBACK")
                .map_err(cannot())?;
        }
        self.warnings = staging::remove_leftovers(&mut self.transactions)
            .map_err(failed("cannot remove what an interrupted import has left"))?;
        self.transactions.begin(Purpose::Import).map_err(cannot())?;
        self.refuse_second_source()?;
        let client = &mut self.transactions.client;
        let setup = Setup::read(client, &self.endpoint.database, options, &self.addable).map_err(
            |error| match error {
                TargetError::DatabaseNotEmpty(what) if !self.warnings.is_empty() => {
                    TargetError::DatabaseNotEmpty(format!(
                        "{}; now {what}",
                        self.warnings.join("; ")
                    ))
                }
                error => error,
            },
        )?;
        self.import = Some(match setup.plan {
            Plan::Restore => {
                Import::Rebuild(Rebuild::new(setup, &self.endpoint, &source.grants)?.into())
            }
            Plan::Fill | Plan::Refill => {
                self.warnings.extend(without_jobs(options, FILLING));
                Import::Fill(Fill::begin(client, setup).map_err(cannot())?.into())
            }
        });
        self.state = State::Running;
        Ok(())
    }

    fn arrange(&mut self, streams: &mut [&Stream]) -> Result<(), TargetError> {
        self.step(State::Running, |import, transactions| match import {
            Import::Rebuild(rebuild) => {
                rebuild.arrange(streams);
                Ok(())
            }
            Import::Fill(fill) => {
                Fill::arrange(&mut transactions.client, streams)
                    .map_err(failed("cannot list the foreign keys of the target"))?;
                fill.prepare(
                    &mut transactions.client,
                    &Vec::from_iter(streams.iter().map(|stream| &stream.meta)),
                )
            }
        })
    }

    fn needs_preview(&self, stream: &StreamMeta) -> bool {
        matches!(&self.import, Some(Import::Rebuild(rebuild)) if rebuild.needs_preview(stream))
    }

    fn preview(&mut self, meta: &StreamMeta, content: &mut dyn Content) {
        if let Some(Import::Rebuild(rebuild)) = &mut self.import {
            rebuild.preview(meta, content);
        }
    }

    fn stream(
        &mut self,
        meta: &StreamMeta,
        content: &mut dyn Content,
    ) -> Result<StreamReport, TargetError> {
        self.step(State::Running, |import, transactions| match import {
            _ if meta.kind == StreamKind::Tree => Err(TargetError::Unsuitable(
                "cannot restore a file tree to a database".into(),
            )),
            Import::Rebuild(rebuild) => rebuild.stream(transactions, meta, content),
            Import::Fill(fill) => fill.stream(&mut transactions.client, meta, content),
        })
    }

    fn finish(&mut self) -> Result<Conclusion, TargetError> {
        let mut conclusion = self.step(State::Finished, |import, transactions| match import {
            Import::Rebuild(rebuild) => rebuild.finish(transactions),
            Import::Fill(fill) => fill.finish(transactions),
        })?;
        conclusion.warnings.splice(..0, self.warnings.drain(..));
        Ok(conclusion)
    }

    fn commit(mut self: Box<Self>) -> Result<(), TargetError> {
        if self.state != State::Finished {
            self.finish()?;
        }
        (self.transactions.commit()).map_err(failed("cannot commit the import"))?;
        self.state = State::Committed;
        Ok(())
    }
}

impl Drop for PostgresTarget {
    fn drop(&mut self) {
        if let Err(error) = self.clean_up() {
            tracing::warn!(%error, "cannot clean up in {}; the next import into it removes the schemas souverain_import_…", self.endpoint);
        }
    }
}
