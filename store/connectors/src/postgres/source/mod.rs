//! Exports PostgreSQL databases: the schema with `pg_dump`, the rows with COPY.
//!
//! All data comes from one consistent snapshot. A leader connection locks the tables against schema changes
//! and creates the snapshot. `pg_dump` runs in its transaction, and further connections join it. The concatenated streams are a
//! script that `psql -v ON_ERROR_STOP=1 -f FILE` loads into an empty database: types and tables; rows;
//! sequence values, large objects, indexes, constraints, triggers.
//!
//! Owners, privileges, settings, tablespaces, publications, subscriptions and security labels belong to a
//! server, not to the data. They are left out with warnings, so that the script loads on any server. The
//! exception is `REVOKE … FROM PUBLIC` where it needs no role. The manifest has owners and privileges, for imports
//! that ask for them.

mod access;
mod catalog;
pub(super) mod changes;
mod database;
mod door;
mod dump;
mod edit;
mod encoding;
pub(crate) mod error;
mod grants;
mod large_objects;
mod locks;
mod ranges;
mod readers;
mod relay;
mod rewrite;
mod rewrite_statement;
mod schema;
mod selection;
mod tables;
mod versions;

use std::sync::Arc;

use ::tables::{database::LARGE_OBJECTS, pattern::TableRules};
use access::Access;
use catalog::Catalog;
pub(super) use dump::require_programs;
use dump::{Dumper, Schema};
use encoding::StreamEncoding;
use error::failed;
use protocol::{
    manifest::{Engine, SourceMeta, SourceWarning, StreamKind, TableKeys},
    selection::Selection,
};
use readers::Readers;
use snapshot::{
    source::{Source, SourceError},
    writing::{SnapshotWriter, Stopped, StreamDecl, recovery_file},
};
use tables::Table;

use crate::postgres::{
    charset::Charset,
    client::{Client, Stop},
    endpoint::Endpoint,
    failure::Failure,
    script, session,
};

/// Maximum number of attempts to read the schema while others change it.
const ATTEMPTS_MAX: u32 = 20;
/// Minimum server version. Older ones lack parts of the catalog that the export reads.
const SERVER_VERSION_MIN: u32 = 12;
/// Query that recognises the state database of several servers.
const IS_STATE: &str = "SELECT EXISTS (SELECT FROM pg_catalog.pg_proc p JOIN pg_catalog.pg_namespace n ON n.oid = pronamespace \
                        WHERE nspname = 'souverain' AND proname = 'fence')";

/// PostgreSQL database to export.
#[derive(Debug)]
pub struct PostgresSource {
    endpoint: Endpoint,
    index: u32,
    version: String,
    charset: Arc<Charset>,
    dumper: Dumper,
    size_bytes: Option<u64>,
    rules: TableRules,
    stop: Stop,
}

impl PostgresSource {
    /// Connects to a database, and checks that it can be exported.
    ///
    /// The address has the semantics of libpq, with service files, the `PG…` environment variables and `~/.pgpass`. `index` is
    /// the position of the source in the snapshot.
    ///
    /// # Errors
    /// The address is malformed, the server cannot be reached or is too old, or there is no suitable `pg_dump`.
    pub fn open(address: &str, index: u32) -> Result<Self, SourceError> {
        Self::open_until(address, index, &Arc::default())
    }

    /// Does the same as [`Self::open`]. Setting the flag ends all waiting, also that of [`Self::into_database`].
    pub(crate) fn open_until(
        address: &str,
        index: u32,
        flag: &Arc<std::sync::atomic::AtomicBool>,
    ) -> Result<Self, SourceError> {
        let stop = Stop(vec![flag.clone()]);
        let mut endpoint = Endpoint::from_url(address).map_err(failed("cannot use the address"))?;
        let mut client = session::connect(&mut endpoint, None, &stop)
            .map_err(failed(format!("cannot connect to {endpoint}")))?;
        let (major, version) = (client.major_version(), client.version());
        if major < SERVER_VERSION_MIN {
            return Err(SourceError::Unsupported {
                what: format!(
                    "cannot export from PostgreSQL {version}: it is older than version 12"
                ),
            });
        }
        if store::backing::installed().is_some()
            && client
                .value::<bool>(IS_STATE)
                .map_err(failed("cannot read the catalog"))?
        {
            let what = crate::state_database::REFUSAL.to_owned();
            return Err(SourceError::Unsupported { what });
        }
        Ok(Self {
            dumper: Dumper::find(major).map_err(failed("cannot export the schema"))?,
            size_bytes: catalog::size_bytes(&mut client),
            charset: client.charset().clone(),
            endpoint,
            index,
            version,
            rules: TableRules::default(),
            stop,
        })
    }

    /// Chooses the tables whose rows are exported.
    #[must_use]
    pub(crate) fn with_tables(self, rules: TableRules) -> Self {
        Self { rules, ..self }
    }

    /// Connects, begins the transaction of the export, and reads the schema.
    fn begin(&mut self, stop: &Stop) -> Result<Transaction, SourceError> {
        let mut leader = session::connect(&mut self.endpoint, Some(&self.charset), stop)
            .map_err(failed(format!("cannot connect to {}", self.endpoint)))?;
        let cannot = || failed("cannot export the schema");
        let (mut catalog, schema, access) = self.read_schema(&mut leader).map_err(cannot())?;
        let post_data = selection::apply(&mut leader, &self.rules, &mut catalog, schema.post_data)?;
        catalog.leave_out_unreadable();
        let before = [&*catalog.roles, &schema.pre_data, &access.revocations].concat();
        let after = format!("{}\n{post_data}", catalog.sequences);
        let encoding = StreamEncoding::choose(leader.charset(), &[&before, &after]);
        let checked = |sql: String| {
            let bytes = encoding.text(&(encoding.preamble() + &sql))?.into_owned();
            script::check(&mut bytes.as_slice()).map_err(|what| {
                let hint = "report this as a bug, with the output of `pg_dump --schema-only`";
                Failure::new(format!("an import could not read it: {what}"), hint)
            })?;
            Ok(bytes)
        };
        Ok(Transaction {
            before: checked(before).map_err(cannot())?,
            after: checked(after).map_err(cannot())?,
            leader,
            catalog,
            encoding,
            access,
        })
    }

    /// Begins the transaction, and begins again if other sessions drop or replace objects before they are read.
    fn read_schema(&self, leader: &mut Client) -> Result<(Catalog, Schema, Access), Failure> {
        let attempt = |leader: &mut Client| {
            let Some(relations) = locks::begin(leader)? else {
                return Ok(None);
            };
            let catalog = Catalog::read(leader, &relations)?;
            let schema = self.dumper.run(leader)?;
            let access = Access::read(leader, &schema.with_grants)?;
            Ok::<_, Failure>(Some((catalog, schema, access)))
        };
        let mut last = Failure::plain("other sessions keep replacing tables");
        for _ in 0..ATTEMPTS_MAX {
            match attempt(leader) {
                Ok(Some(read)) => return Ok(read),
                Ok(None) => {}
                Err(failure) if locks::may_be_race(&failure) => last = failure,
                Err(failure) => return Err(failure),
            }
            leader.execute("ROLLBACK")?;
        }
        Err(last.with_hint("if other sessions keep changing the schema, export at a quieter time"))
    }

    fn meta(&self, warnings: Vec<SourceWarning>, grants: Vec<String>) -> SourceMeta {
        SourceMeta {
            version: Some(self.version.clone()),
            selection: self.selection(),
            warnings,
            grants,
            ..SourceMeta::new(Engine::POSTGRES, &self.endpoint.database)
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
        sql: &[u8],
    ) -> Result<(), SourceError> {
        let name = if kind == StreamKind::Before {
            "before"
        } else {
            "after"
        };
        let mut writer = output.stream(self.decl(position, kind, name));
        writer.write(sql)?;
        Ok(writer.finish(b"")?)
    }

    fn export(&mut self, output: &SnapshotWriter) -> Result<SourceMeta, SourceError> {
        let Transaction {
            mut leader,
            mut catalog,
            encoding,
            access,
            before,
            after,
        } = self.begin(&Stop(vec![output.stop_flag()]))?;
        self.script(output, 0, StreamKind::Before, &before)?;
        let next = u32::try_from(catalog.tables.len()).unwrap_or(u32::MAX - 2) + 1;
        Readers::new(self, &encoding, output, catalog.tables, &mut leader)?.run(&mut leader)?;
        let decl = self.decl(next, StreamKind::After, LARGE_OBJECTS);
        if self.rules.only.is_empty() {
            large_objects::read(&mut leader, decl, &encoding, output)?;
        } else {
            // They belong to no table.
            (catalog.warnings).extend(large_objects::warn_if_any(&mut leader)?);
        }
        self.script(output, next + 1, StreamKind::After, &after)?;
        // The transaction wrote nothing, so a lost connection does no harm.
        if let Err(error) = leader.execute("ROLLBACK") {
            tracing::debug!(%error, "cannot end the export's transaction");
        }
        Ok(self.meta([catalog.warnings, access.warnings].concat(), access.grants))
    }

    fn table_decl(&self, table: &Table) -> StreamDecl {
        StreamDecl {
            columns: table.columns.clone(),
            keys: table.keys.clone(),
            ..self.decl(table.position, StreamKind::Table, &table.name.to_string())
        }
    }
}

/// Open transaction of an export, with the schema that it sees.
struct Transaction {
    leader: Client,
    catalog: Catalog,
    encoding: StreamEncoding,
    access: Access,
    /// SQL before the rows.
    before: Vec<u8>,
    after: Vec<u8>,
}

impl Source for PostgresSource {
    fn identity(&self) -> Vec<u8> {
        self.endpoint.identity()
    }

    fn selection(&self) -> Selection {
        self.rules.selection()
    }

    fn size_hint(&self) -> Option<u64> {
        self.size_bytes
    }

    fn read(&mut self, output: &SnapshotWriter) -> Result<SourceMeta, SourceError> {
        let stop = Stop(vec![output.stop_flag()]);
        // A connection that gave up waiting is no error of the database.
        let explain = |error| if stop.is_set() { Stopped.into() } else { error };
        self.export(output).map_err(explain)
    }
}
