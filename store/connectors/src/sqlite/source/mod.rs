//! Exports SQLite databases in one transaction, as a script.
//!
//! `sqlite3 new.db < script.sql` can load the concatenated streams: settings and tables, the rows of each
//! table, then indexes, views, triggers and virtual tables. The shadow tables of a virtual table are exported
//! like other tables. The virtual table itself is declared at the end.

mod collations;
mod database;
mod edit;
mod keys;
mod reader;
mod rewrite;
mod rewrite_sql;
mod rows;
mod schema;
mod selection;

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use protocol::{manifest::SourceMeta, selection::Selection};
use reader::Reader;
pub(super) use schema::module;
use snapshot::{
    source::{Source, SourceError},
    writing::SnapshotWriter,
};
use tables::pattern::TableRules;

use crate::{
    roots,
    sqlite::{
        LOCK_WAIT,
        connection::{FileConnection, connect_read_only},
    },
};

/// SQLite database to export. It has a connection only while it is read, so the sources before and after it cannot disturb
/// its locks.
#[derive(Clone, Debug)]
pub struct SqliteSource {
    path: PathBuf,
    name: String,
    index: u32,
    rules: TableRules,
}

impl SqliteSource {
    /// Checks that the database at `path` can be read. `index` is the position of the source in the snapshot.
    ///
    /// # Errors
    /// There is no database at `path`, or it cannot be read.
    pub fn open(path: &Path, index: u32) -> Result<Self, SourceError> {
        let name = path.file_stem().unwrap_or(path.as_os_str());
        let source = Self {
            path: path.to_owned(),
            name: name.to_string_lossy().into_owned(),
            index,
            rules: TableRules::default(),
        };
        source.connect()?;
        Ok(source)
    }

    /// Chooses the tables whose rows are exported.
    #[must_use]
    pub(crate) fn with_tables(self, rules: TableRules) -> Self {
        Self { rules, ..self }
    }

    fn connect(&self) -> Result<FileConnection, SourceError> {
        let connection = open_read_only(&self.path, LOCK_WAIT)?;
        self.check_roots(&connection)?;
        Ok(connection)
    }

    fn check_roots(&self, connection: &FileConnection) -> Result<(), SourceError> {
        check_roots(connection).map_err(SourceError::unreadable(&self.path))
    }

    fn failed(&self) -> impl Fn(rusqlite::Error) -> SourceError + use<> {
        let what = format!("cannot read the SQLite database {}", self.path.display());
        move |cause| database(what.clone(), cause)
    }
}

impl Source for SqliteSource {
    fn identity(&self) -> Vec<u8> {
        let path = std::fs::canonicalize(&self.path).unwrap_or_else(|_| self.path.clone());
        [b"sqlite\0", path.as_os_str().as_encoded_bytes()].concat()
    }

    fn selection(&self) -> Selection {
        self.rules.selection()
    }

    fn size_hint(&self) -> Option<u64> {
        std::fs::metadata(&self.path).ok().map(|file| file.len())
    }

    fn read(&mut self, output: &SnapshotWriter) -> Result<SourceMeta, SourceError> {
        let reader = Reader::begin(self.clone())?;
        reader.checked(reader.write_streams(output))
    }
}

/// Opens a database read-only, and checks that it is a SQLite database.
pub(crate) fn open_read_only(path: &Path, wait: Duration) -> Result<FileConnection, SourceError> {
    let io = SourceError::unreadable(path);
    if !std::fs::metadata(path).map_err(io)?.is_file() {
        return Err(SourceError::Unsupported {
            what: format!("{} is not a SQLite database: not a file", path.display()),
        });
    }
    connect_read_only(path, wait).map_err(|cause| {
        let what = format!("cannot open {} as a SQLite database", path.display());
        database(what, cause)
    })
}

fn database(what: String, cause: rusqlite::Error) -> SourceError {
    SourceError::Database {
        what,
        hint: super::hint(&cause),
        cause: Box::new(cause),
    }
}

fn check_roots(database: &rusqlite::Connection) -> std::io::Result<()> {
    let id = || {
        database
            .query_row("PRAGMA application_id", [], |row| row.get::<_, i32>(0))
            .map_err(std::io::Error::other)
    };
    (!roots::is_limited() || id()? != roots::PRIVATE_DATABASE)
        .then_some(())
        .ok_or_else(roots::outside)
}
