//! Imports into SQLite databases. A new database is built in a temporary file and then moved into place. An
//! existing one is changed in a single transaction.
//!
//! No SQL of a snapshot runs unchecked. Rows are parsed as literals and bound to a prepared statement. Other
//! statements only run if they define a schema, and an SQLite authorizer checks each of their actions.
//!
//! Objects that need a function of the original application are left out and reported; for a table, this
//! includes its rows. Its collations get stand-ins. If only some tables are imported, their indexes are
//! created too, but no triggers and views, which could refer to missing tables.

mod batch;
mod collations;
mod edits;
mod error;
pub(super) mod location;
mod parked;
mod refill;
pub(crate) mod rows;
mod schema;
pub(crate) mod size;

use snapshot::target::Deletion;
use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
};

use error::failed;
use location::DatabaseLocation;
use parked::ParkedRows;
use protocol::manifest::{Engine, SourceMeta, Stream, StreamKind, StreamMeta};
use refill::Refill;
use rusqlite::Connection;
use size::SizeLimits;
use snapshot::target::{
    Conclusion, Content, Existing, ImportOptions, SpaceNeeded, StreamReport, Target, TargetError,
};

use crate::sqlite::{Encoding, collation::StandIns, connection::FileConnection};

/// SQLite database to import into.
#[derive(Debug)]
pub struct SqliteTarget {
    path: PathBuf,
    import: Option<DatabaseImport>,
    refill: Option<Refill>,
}

impl SqliteTarget {
    /// Returns the target at `path`. Does not access the file system before [`Target::begin`].
    #[must_use]
    pub fn open(path: &Path) -> Self {
        Self {
            path: path.to_owned(),
            import: None,
            refill: None,
        }
    }

    fn import(&mut self) -> Result<&mut DatabaseImport, TargetError> {
        self.import
            .as_mut()
            .ok_or_else(|| TargetError::Unsuitable("the import has not begun".to_owned()))
    }
}

impl Target for SqliteTarget {
    fn check(&mut self, source: &SourceMeta, options: ImportOptions) -> Result<(), TargetError> {
        check_engine(source)?;
        // To compare the schemas, create the new one in the existing database, in a transaction that is never
        // committed.
        self.import = DatabaseLocation::check(&self.path, options.existing)?
            .map(|(location, connection)| DatabaseImport::new(location, connection, options))
            .transpose()?;
        Ok(())
    }

    fn check_schema(
        &mut self,
        meta: &StreamMeta,
        content: &mut dyn Content,
    ) -> Result<(), TargetError> {
        match &mut self.import {
            Some(import) => {
                let checked = import.schema(meta, content).map(drop);
                checked.map_err(|error| import.explain(error))
            }
            None => Ok(()),
        }
    }

    fn check_table(&mut self, meta: &StreamMeta) -> Result<(), TargetError> {
        match &mut self.import {
            Some(import) => {
                let checked = import.table(meta).map(drop);
                checked.map_err(|error| import.explain(error))
            }
            None => Ok(()),
        }
    }

    fn space_needed(&self, streams: &[&Stream], options: ImportOptions) -> Option<SpaceNeeded> {
        let rows = streams.iter().map(|stream| size::min_size(&stream.meta));
        let unused = match options.existing {
            Existing::Merge => location::unused_space(&self.path),
            Existing::Refuse | Existing::Replace => 0,
        };
        Some(SpaceNeeded {
            path: self.path.clone(),
            bytes: rows.fold(0, u64::saturating_add).saturating_sub(unused),
        })
    }

    fn deletion(
        &mut self,
        streams: &[&Stream],
        options: ImportOptions,
    ) -> Result<Option<Deletion>, TargetError> {
        if options.keeps_other_tables()
            && let Some(refill) = Refill::plan(&self.path, streams)?
        {
            return Ok(refill.deletion(&self.path));
        }
        location::deletion(&self.path)
    }

    fn begin(&mut self, source: &SourceMeta, options: ImportOptions) -> Result<(), TargetError> {
        check_engine(source)?;
        let (location, connection) = DatabaseLocation::prepare(&self.path, options.existing)?;
        self.import = Some(DatabaseImport::new(location, connection, options)?);
        Ok(())
    }

    fn arrange(&mut self, streams: &mut [&Stream]) -> Result<(), TargetError> {
        let options = self.import()?.options;
        if options.existing == Existing::Replace
            && options.keeps_other_tables()
            && let Some(mut refill) = Refill::plan(&self.path, streams)?
        {
            self.import = None;
            let (location, connection) = DatabaseLocation::prepare(&self.path, Existing::Merge)?;
            let import = DatabaseImport::new(location, connection, options)?;
            refill.begin(&import.connection).map_err(import.failed())?;
            self.import = Some(import);
            self.refill = Some(refill);
        }
        Ok(())
    }

    fn stream(
        &mut self,
        meta: &StreamMeta,
        content: &mut dyn Content,
    ) -> Result<StreamReport, TargetError> {
        let import = self.import()?;
        let taken = match meta.kind {
            StreamKind::Before | StreamKind::After => import.schema(meta, content),
            StreamKind::Table => import.rows(meta, content),
            StreamKind::Tree => Err(TargetError::hostile(&meta.name, "it is a file tree")),
        };
        taken.map_err(|error| import.explain(error))
    }

    fn finish(&mut self) -> Result<Conclusion, TargetError> {
        let Some(import) = &self.import else {
            return Ok(Conclusion::default());
        };
        let connection = &import.connection;
        let mut conclusion = match &self.refill {
            Some(refill) => refill.finish(connection, &self.path)?,
            None => Conclusion::default(),
        };
        let indexes = super::text_indexes::TextIndex::all(connection).map_err(import.failed())?;
        (conclusion.gaps).extend(indexes.iter().filter_map(|index| index.restore(connection)));
        Ok(conclusion)
    }

    fn commit(mut self: Box<Self>) -> Result<(), TargetError> {
        self.import()?;
        match self.import.take() {
            Some(import) => import.commit(),
            None => Ok(()),
        }
    }
}

/// Running import. The order of the fields matters: the connection must be dropped before the file.
#[derive(Debug)]
struct DatabaseImport {
    connection: FileConnection,
    scratch: Option<Connection>,
    location: DatabaseLocation,
    options: ImportOptions,
    size: SizeLimits,
    encoding: Encoding,
    writes_wal: bool,
    has_lost_rows: bool,
    /// Postponed statements that create tables, by table name. A partial import only creates the tables that
    /// get rows.
    postponed_tables: BTreeMap<String, String>,
    /// Tables that a merge found in the database, in lower case.
    existing_tables: BTreeSet<String>,
    /// Tables that could not be created.
    missing_tables: BTreeSet<String>,
    /// True if other schema objects were left out.
    has_missing_objects: bool,
    stand_ins: StandIns,
    parked: ParkedRows,
    /// Tables that got rows.
    filled_tables: Vec<String>,
    has_asked_for_reindex: bool,
}

impl DatabaseImport {
    fn new(
        location: DatabaseLocation,
        connection: FileConnection,
        options: ImportOptions,
    ) -> Result<Self, TargetError> {
        Ok(Self {
            size: SizeLimits::begin(&connection, options.is_trusted)
                .map_err(failed(location.path()))?,
            stand_ins: StandIns::for_schema(&connection).map_err(failed(location.path()))?,
            // A merge and a partial import look for objects between their statements.
            parked: ParkedRows::new(
                !matches!(location, DatabaseLocation::InPlace(_)) && !options.partial,
            ),
            connection,
            options,
            location,
            encoding: Encoding::Utf8,
            writes_wal: false,
            scratch: None,
            has_lost_rows: false,
            postponed_tables: BTreeMap::new(),
            existing_tables: BTreeSet::new(),
            missing_tables: BTreeSet::new(),
            has_missing_objects: false,
            filled_tables: Vec::new(),
            has_asked_for_reindex: false,
        })
    }

    fn is_merge(&self) -> bool {
        matches!(self.location, DatabaseLocation::InPlace(_))
    }

    fn failed(&self) -> impl Fn(rusqlite::Error) -> TargetError + use<> {
        failed(self.location.path())
    }

    /// Replaces an error that the size limits caused with [`TargetError::TooLarge`].
    fn explain(&self, error: TargetError) -> TargetError {
        let TargetError::Database { cause, .. } = &error else {
            return error;
        };
        let is_limit = |cause| self.size.caused(cause, &self.connection, &self.location);
        match cause.downcast_ref().is_some_and(is_limit) {
            true => TargetError::TooLarge(self.location.path().to_owned()),
            false => error,
        }
    }

    fn begin_transaction(&self) -> Result<(), TargetError> {
        if self.connection.is_autocommit() {
            let begun = self.connection.execute_batch("BEGIN IMMEDIATE");
            begun.map_err(self.failed())?;
        }
        Ok(())
    }

    fn commit(self) -> Result<(), TargetError> {
        let failed = self.failed();
        if !self.connection.is_autocommit() {
            self.connection.execute_batch("COMMIT").map_err(&failed)?;
        }
        if self.writes_wal {
            self.connection
                .query_row("PRAGMA main.journal_mode=WAL", [], |_| Ok(()))
                .map_err(&failed)?;
        }
        self.connection.close().map_err(failed)?;
        self.location.publish()
    }
}

fn check_engine(source: &SourceMeta) -> Result<(), TargetError> {
    if source.engine == Engine::SQLITE {
        return Ok(());
    }
    Err(TargetError::Unsuitable(format!(
        "cannot restore {} to a SQLite database: it is of another kind",
        source.name
    )))
}
