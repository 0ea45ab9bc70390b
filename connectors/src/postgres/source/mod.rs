//! Exports PostgreSQL databases: the schema with `pg_dump`, the rows with COPY.
//!
//! All data comes from one consistent snapshot. A leader connection locks the tables against schema changes
//! and creates the snapshot, which `pg_dump` and further connections then use. The concatenated streams are a
//! script that `psql -v ON_ERROR_STOP=1 -f FILE` loads into an empty database: types and tables; rows;
//! sequence values, large objects, indexes, constraints, triggers.
//!
//! Owners, privileges, settings, tablespaces, publications, subscriptions and security labels belong to a
//! server, not to the data. They are left out with warnings, so that the script loads on any server. The
//! exception is `REVOKE … FROM PUBLIC` where it needs no role. The manifest has owners and privileges, for imports
//! that ask for them.

mod access;
mod catalog;
mod database;
mod dump;
mod edit;
mod error;
mod grants;
mod large_objects;
mod schema;
mod selection;
mod tables;

use std::{
    collections::VecDeque,
    sync::{
        Mutex,
        atomic::{AtomicBool, Ordering},
    },
    thread,
};

use ::postgres::Client;
use access::Access;
use catalog::Catalog;
use dump::{Dumper, Section};
use error::failed;
use protocol::{
    manifest::{Engine, SourceMeta, StreamKind, TableKeys},
    selection::Selection,
};
use snapshot::{
    source::{Source, SourceError},
    writing::{SnapshotWriter, StreamDecl, recovery_file},
};
use tables::Table;

use crate::{
    database::LARGE_OBJECTS,
    postgres::{endpoint::Endpoint, session},
    tables::TableRules,
};

/// Maximum number of connections that read tables, besides the leader.
const READERS_MAX: usize = 4;
/// Maximum number of attempts to export the schema while others change it.
const SNAPSHOT_ATTEMPTS_MAX: u32 = 4;
/// Minimum server version. Older ones lack parts of the catalog that the export reads.
const SERVER_VERSION_MIN: u32 = 120_000;

/// PostgreSQL database to export.
#[derive(Debug)]
pub struct PostgresSource {
    endpoint: Endpoint,
    index: u32,
    version: String,
    dumper: Dumper,
    size_bytes: Option<u64>,
    rules: TableRules,
}

impl PostgresSource {
    /// Connects to the database of a `postgres://` URL, and checks that it can be exported.
    ///
    /// The URL has the semantics of libpq, with the `PG…` environment variables and `~/.pgpass`. `index` is
    /// the position of the source in the snapshot.
    ///
    /// # Errors
    /// The URL is malformed, the server cannot be reached or is too old, or there is no suitable `pg_dump`.
    pub fn open(url: &str, index: u32) -> Result<Self, SourceError> {
        let mut endpoint = Endpoint::from_url(url).map_err(failed("cannot read the URL"))?;
        let mut client = session::connect(&mut endpoint)
            .map_err(failed(format!("cannot connect to {endpoint}")))?;
        let (number, version) =
            session::version(&mut client).map_err(failed("cannot read the server's version"))?;
        if number < SERVER_VERSION_MIN {
            return Err(SourceError::Unsupported {
                what: format!(
                    "cannot export from PostgreSQL {version}: it is older than version 12"
                ),
            });
        }
        let dumper = Dumper::find(number / 10_000).map_err(failed("cannot export the schema"))?;
        Ok(Self {
            size_bytes: catalog::size_bytes(&mut client),
            endpoint,
            index,
            version,
            dumper,
            rules: TableRules::default(),
        })
    }

    /// Chooses the tables whose rows are exported.
    #[must_use]
    pub fn with_tables(self, rules: TableRules) -> Self {
        Self { rules, ..self }
    }

    /// Connects, begins the transaction of the export, and reads the schema.
    fn begin(&mut self) -> Result<Transaction, SourceError> {
        let mut leader = session::connect(&mut self.endpoint)
            .map_err(failed(format!("cannot connect to {}", self.endpoint)))?;
        let SchemaSnapshot {
            mut catalog,
            snapshot,
            pre_data,
            post_data,
            with_grants,
        } = self.begin_snapshot(&mut leader)?;
        let post_data = selection::apply(&mut leader, &self.rules, &mut catalog, post_data)?;
        let access = Access::read(&mut leader, &with_grants)
            .map_err(failed("cannot read the privileges"))?;
        let preamble = session::preamble(&catalog.encoding);
        let before = format!(
            "{preamble}{}{pre_data}{}",
            catalog.roles, access.revocations
        );
        Ok(Transaction {
            leader,
            catalog,
            snapshot,
            access,
            before,
            post_data,
        })
    }

    fn meta(&self, warnings: Vec<String>, grants: Vec<String>) -> SourceMeta {
        SourceMeta {
            engine: Engine::POSTGRES,
            name: self.endpoint.database.clone(),
            version: Some(self.version.clone()),
            selection: self.selection(),
            warnings,
            grants,
        }
    }

    /// Creates the snapshot and exports the schema. If another session wants to alter a table in between, it
    /// waits for the leader, and `pg_dump` waits for it: then everything starts again.
    fn begin_snapshot(&self, leader: &mut Client) -> Result<SchemaSnapshot, SourceError> {
        let mut attempts = 1;
        loop {
            let catalog = Catalog::lock_and_read(leader)?;
            let snapshot = catalog::export_snapshot(leader)
                .map_err(failed("cannot export the snapshot of the transaction"))?;
            let dump = |section| {
                self.dumper
                    .run(&self.endpoint, section, &snapshot, &catalog.encoding)
            };
            let [pre_data, post_data, with_grants] = thread::scope(|scope| {
                let sections = [Section::PreData, Section::PostData, Section::WithGrants];
                let running = sections.map(|section| scope.spawn(move || dump(section)));
                running.map(|dump| dump.join().expect("it does not panic"))
            });
            match pre_data.and_then(|pre_data| Ok((pre_data, post_data?, with_grants?))) {
                Ok((pre_data, post_data, with_grants)) => {
                    return Ok(SchemaSnapshot {
                        catalog,
                        snapshot,
                        pre_data,
                        post_data,
                        with_grants,
                    });
                }
                Err(failure) if failure.is_lock_timeout() && attempts < SNAPSHOT_ATTEMPTS_MAX => {
                    attempts += 1;
                    leader
                        .batch_execute("ROLLBACK")
                        .map_err(|e| failed("cannot restart the export")(e.into()))?;
                }
                Err(failure) => return Err(failed("cannot export the schema")(failure)),
            }
        }
    }

    fn decl(&self, position: u32, kind: StreamKind, name: &str) -> StreamDecl {
        StreamDecl {
            source: self.index,
            position,
            kind,
            name: name.to_owned(),
            file: recovery_file(self.index, &self.endpoint.database, "sql"),
            columns: Vec::new(),
            keys: TableKeys::default(),
        }
    }

    fn script(
        &self,
        output: &SnapshotWriter,
        position: u32,
        kind: StreamKind,
        text: &str,
    ) -> Result<(), SourceError> {
        let name = if kind == StreamKind::Before {
            "before"
        } else {
            "after"
        };
        let mut writer = output.stream(self.decl(position, kind, name));
        writer.write(text.as_bytes())?;
        Ok(writer.finish(b"")?)
    }

    /// Exports all tables over several connections. The leader exports those that the others cannot lock at
    /// once.
    fn tables(
        &self,
        output: &SnapshotWriter,
        leader: &mut Client,
        catalog: &mut Catalog,
        snapshot: &str,
    ) -> Result<(), SourceError> {
        let mut tables = std::mem::take(&mut catalog.tables);
        for (position, table) in (1..).zip(&mut tables) {
            table.position = position;
        }
        tables.sort_by_key(|table| std::cmp::Reverse(table.size_bytes));
        let cores = thread::available_parallelism().map_or(1, usize::from);
        let count = cores.min(READERS_MAX).min(tables.len());
        let work = Work {
            queue: Mutex::new(tables.into()),
            locked: Mutex::default(),
            stop: AtomicBool::new(false),
        };
        let read_all = || {
            let done = self.reader(output, snapshot, &catalog.encoding, &work);
            if done.is_err() {
                work.stop.store(true, Ordering::Relaxed);
            }
            done
        };
        thread::scope(|scope| {
            let readers: Vec<_> = (0..count).map(|_| scope.spawn(read_all)).collect();
            let mut first = Ok(());
            for reader in readers {
                let done = reader.join().expect("readers do not panic");
                first = more_informative(first, done);
            }
            first
        })?;
        let locked = std::mem::take(&mut *work.locked.lock().expect("no reader panicked"));
        for table in locked {
            table.read(leader, self.table_decl(&table), output, &work.stop)?;
        }
        Ok(())
    }

    fn reader(
        &self,
        output: &SnapshotWriter,
        snapshot: &str,
        encoding: &str,
        work: &Work,
    ) -> Result<(), SourceError> {
        let mut endpoint = self.endpoint.clone();
        let mut client = session::connect(&mut endpoint).map_err(failed(format!(
            "cannot open a further connection to {endpoint}"
        )))?;
        catalog::join_snapshot(&mut client, snapshot, encoding)
            .map_err(failed("cannot use the snapshot of the transaction"))?;
        loop {
            let next = work.queue.lock().expect("no reader panicked").pop_front();
            let Some(table) = next else {
                return Ok(());
            };
            if work.stop.load(Ordering::Relaxed) {
                return Ok(());
            }
            if !table.try_lock(&mut client)? {
                work.locked.lock().expect("no reader panicked").push(table);
                continue;
            }
            table.read(&mut client, self.table_decl(&table), output, &work.stop)?;
        }
    }

    fn table_decl(&self, table: &Table) -> StreamDecl {
        StreamDecl {
            columns: table.columns.clone(),
            keys: table.keys.clone(),
            ..self.decl(table.position, StreamKind::Table, &table.name.to_string())
        }
    }
}

/// Exported state of the database.
struct SchemaSnapshot {
    catalog: Catalog,
    snapshot: String,
    pre_data: String,
    post_data: String,
    with_grants: String,
}

/// Open transaction of an export, with the schema that it sees.
struct Transaction {
    leader: Client,
    catalog: Catalog,
    snapshot: String,
    access: Access,
    /// SQL before the rows.
    before: String,
    post_data: String,
}

impl Transaction {
    /// Returns the SQL after the rows, with the present values of the sequences.
    fn script_after(&mut self) -> Result<String, SourceError> {
        let sequences = catalog::sequence_values(&mut self.leader, &self.catalog.sequences)?;
        let preamble = session::preamble(&self.catalog.encoding);
        Ok(format!("{preamble}{sequences}\n{}", self.post_data))
    }
}

/// Work queue of the readers.
struct Work {
    queue: Mutex<VecDeque<Table>>,
    /// Tables that another session waits to lock exclusively. Only the leader can read them, because it
    /// already has its lock.
    locked: Mutex<Vec<Table>>,
    /// Set when a reader fails.
    stop: AtomicBool,
}

/// Returns the more informative of two results.
fn more_informative(
    a: Result<(), SourceError>,
    b: Result<(), SourceError>,
) -> Result<(), SourceError> {
    match (&a, &b) {
        (Ok(()) | Err(SourceError::Stopped(_)), Err(_)) => b,
        _ => a,
    }
}

impl Source for PostgresSource {
    fn identity(&self) -> Vec<u8> {
        format!("postgres\0{}", self.endpoint.database_address()).into_bytes()
    }

    fn selection(&self) -> Selection {
        self.rules.selection()
    }

    fn size_hint(&self) -> Option<u64> {
        self.size_bytes
    }

    fn read(&mut self, output: &SnapshotWriter) -> Result<SourceMeta, SourceError> {
        let mut transaction = self.begin()?;
        let Transaction {
            leader,
            catalog,
            snapshot,
            before,
            ..
        } = &mut transaction;
        self.script(output, 0, StreamKind::Before, &std::mem::take(before))?;

        let after = u32::try_from(catalog.tables.len()).unwrap_or(u32::MAX - 2) + 1;
        self.tables(output, leader, catalog, snapshot)?;
        let decl = self.decl(after, StreamKind::After, LARGE_OBJECTS);
        if self.rules.only.is_empty() {
            large_objects::read(leader, decl, output)?;
        } else {
            // They belong to no table.
            catalog.warnings.extend(large_objects::warn_if_any(leader)?);
        }
        let text = transaction.script_after()?;
        let Transaction {
            mut leader,
            catalog,
            access,
            ..
        } = transaction;
        self.script(output, after + 1, StreamKind::After, &text)?;
        // The transaction wrote nothing, so a lost connection does no harm.
        if let Err(error) = leader.batch_execute("COMMIT") {
            tracing::debug!(%error, "cannot end the export's transaction");
        }
        Ok(self.meta([catalog.warnings, access.warnings].concat(), access.grants))
    }
}
