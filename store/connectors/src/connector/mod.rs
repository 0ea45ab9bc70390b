//! Questions that each connector answers. None has a default, so that a new engine cannot miss an erasure or a check.

mod jobs;
mod scratch;
mod server;

use std::ffi::OsStr;

use protocol::manifest::{Engine, StreamKind, StreamMeta};
use snapshot::{
    source::{Source, SourceError},
    target::{Content, Placement, TableFormat, Target, TargetError},
};
use tables::{
    convert::Converter,
    database::{Database, Intent, Location, Writer},
    rows::RowSyntax,
};

pub(crate) use self::{
    jobs::{FILLING, with_fewer_jobs, without_jobs},
    scratch::create_directory,
};
pub use self::{
    scratch::{Program, ScratchError, ScratchOptions, ScratchServer},
    server::Server,
};
use crate::{
    SourceOptions,
    load::{
        dialect::Dialect,
        session::{Session, SessionOptions},
    },
};

/// One kind of source and target.
pub trait Connector: Sync {
    fn about(&self) -> About;

    /// Opens a path or an address. `index` is its position among the sources of the export.
    fn open_source(
        &self,
        given: &OsStr,
        index: u32,
        options: &SourceOptions,
    ) -> Result<Box<dyn Source>, SourceError>;

    /// Opens a target as a source. Its tables have the names in `tables`, even if the target stores them in another case.
    fn open_restored(
        &self,
        given: &OsStr,
        _tables: &[String],
    ) -> Result<Box<dyn Source>, SourceError> {
        self.open_source(given, 0, &SourceOptions::as_recorded(None))
    }

    /// Fails if this machine lacks something without which no source of this kind can be read.
    fn check_reading(&self) -> Result<(), SourceError> {
        Ok(())
    }

    fn open_target(&self, given: &OsStr) -> Result<Box<dyn Target>, TargetError>;

    /// Opens a target for the SQL of a conversion, which creates only these tables and their parts. A merge into a database that has
    /// none of them adds them.
    fn open_target_for(
        &self,
        given: &OsStr,
        _tables: &[&str],
    ) -> Result<Box<dyn Target>, TargetError> {
        self.open_target(given)
    }

    /// Returns the argument of an export for the parts of a source's identity after the engine, or `None` for a part of a source.
    fn argument(&self, place: &[&str]) -> Option<String>;

    /// Returns the syntax of the tables, or `None` for a file tree.
    fn syntax(&self) -> Option<RowSyntax>;

    /// Returns the conversion to and from the neutral form, or `None` for a file tree.
    fn converter(&self) -> Option<&'static dyn Converter>;

    /// Returns `None` unless the sources are databases. Only from these are persons erased.
    fn dbms(&self) -> Option<&dyn Dbms>;
}

impl dyn Connector {
    /// Returns `None` if the sources are files of this machine.
    #[must_use]
    pub fn server(&self) -> Option<&dyn Server> {
        self.dbms()?.server()
    }
}

/// Names and properties of a connector.
#[derive(Clone, Debug)]
pub struct About {
    pub engine: Engine,
    /// Text before the path of a source, such as `csv:`.
    pub prefix: Option<&'static str>,
    /// Name of the engine in lists.
    pub title: &'static str,
    /// Describes a source of this kind in messages.
    pub noun: &'static str,
    /// Open format of the data, for auditors.
    pub format: &'static str,
    pub placement: Placement,
    /// First argument of `load.sh`, or `None` if `recover.sh` leaves a table in [`RECOVERED_TABLES`](crate::RECOVERED_TABLES).
    pub load_kind: Option<&'static str>,
    /// Kinds of streams that keep their names in a restored copy. Others exist once in a source, and can have its name.
    pub named_streams: &'static [StreamKind],
    /// A restored copy can have a row in another partition of its table.
    pub moves_rows: bool,
    /// The notes of a restore ask the user to act.
    pub notes_are_warnings: bool,
    /// Values have types, and are not all text.
    pub has_types: bool,
    /// Endings of the files that belong to a source beside its path.
    pub side_files: &'static [&'static str],
    /// First bytes of a file that is a source of this engine, or nothing if there are no such bytes.
    pub magic: &'static [u8],
    /// Directories with the system's settings for clients, which a confined job may read.
    pub system_paths: &'static [&'static str],
    /// See [`tables::database::Description::renaming_hint`].
    pub renaming_hint: Option<&'static str>,
}

impl About {
    /// Describes a file with one table. `format` is that of a restore if the user chooses none.
    pub(crate) fn table_file(
        engine: Engine,
        prefix: &'static str,
        [title, noun]: [&'static str; 2],
        format: TableFormat,
    ) -> Self {
        Self {
            engine,
            prefix: Some(prefix),
            title,
            noun,
            format: title,
            placement: Placement::plain(format),
            load_kind: None,
            named_streams: &[],
            moves_rows: false,
            notes_are_warnings: false,
            has_types: true,
            side_files: &[],
            magic: &[],
            system_paths: &[],
            renaming_hint: None,
        }
    }

    /// Returns [`Connector::argument`] for a source whose identity is its path.
    pub(crate) fn with_prefix(&self, place: &[&str]) -> Option<String> {
        let [path] = place else { return None };
        Some([self.prefix?, path].concat())
    }
}

/// Reads a stream of SQL as an import does, without a database.
pub type SchemaCheck = fn(&StreamMeta, &mut dyn Content) -> Result<(), TargetError>;

/// Engine with SQL and transactions.
pub trait Dbms: Sync {
    /// Begins a transaction that reads the rows several times.
    fn open(
        &self,
        given: &OsStr,
        options: &SourceOptions,
    ) -> Result<Box<dyn Database>, SourceError>;

    /// Returns the statement after which a reader no longer stops the commits of the application, if it does now.
    fn remedy_for_locks(&self, _given: &OsStr) -> Option<&'static str> {
        None
    }

    /// Begins a transaction that can change rows.
    fn open_writer(&self, given: &str, intent: Intent) -> Result<Box<dyn Writer>, SourceError>;

    /// Begins a transaction that loads rows into the tables of a database.
    fn open_session(
        &self,
        given: &OsStr,
        options: SessionOptions,
    ) -> Result<Box<dyn Session>, TargetError>;

    /// Returns the SQL for one session of a live copy.
    fn live_dialect(&self) -> Box<dyn Dialect>;

    /// Parses an address. Does not connect.
    fn locate(&self, given: &str) -> Result<Location, SourceError>;

    /// Converts an address in the form that applications keep in their environment. Returns `None` for other engines.
    fn address_in(&self, variable: &str) -> Option<String>;

    /// Returns `None` if only a restore can tell whether a schema is acceptable.
    fn schema_check(&self) -> Option<SchemaCheck>;

    /// Returns the stock program that prints only the values of a query in a restored database.
    fn query(&self, location: &OsStr, sql: &str) -> Program;

    /// Returns `None` if the databases are files.
    fn server(&self) -> Option<&dyn Server>;
}
