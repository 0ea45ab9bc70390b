//! Answers of SQLite to the questions for all connectors.

use std::ffi::OsStr;

use percent_encoding::percent_decode_str;
use protocol::manifest::{Engine, StreamKind};
use snapshot::disk::parents;
use snapshot::{
    source::{Source, SourceError},
    target::{Placement, Target, TargetError},
};
use system::files;
use tables::{
    convert::Converter,
    database::{Database, Intent, Location, Writer},
    rows::RowSyntax,
};

use crate::{
    SourceOptions,
    connector::{About, Connector, Dbms, Program, SchemaCheck, Server},
    load::{
        dialect::Dialect,
        session::{Session, SessionOptions},
    },
};

use super::{
    Encoding, PREFIX, live::Live, load::SqliteSession, path, restore::SqliteTarget,
    source::SqliteSource, syntax,
};

pub(crate) struct Sqlite;

impl Connector for Sqlite {
    fn about(&self) -> About {
        About {
            engine: Engine::SQLITE,
            prefix: Some(PREFIX),
            title: "SQLite",
            noun: "a SQLite database",
            format: "SQL (SQLite)",
            placement: Placement {
                is_tree: false,
                format: None,
                suffix: ".sqlite",
                partial_runs_after: true,
                takes_grants: false,
            },
            load_kind: Some("sqlite"),
            named_streams: &[StreamKind::Table],
            moves_rows: false,
            // A note asks for a `REINDEX`.
            notes_are_warnings: true,
            has_types: true,
            side_files: &["-wal", "-shm", "-journal"],
            magic: b"SQLite format 3\0",
            system_paths: &[],
            renaming_hint: None,
        }
    }

    fn open_source(
        &self,
        given: &OsStr,
        index: u32,
        options: &SourceOptions,
    ) -> Result<Box<dyn Source>, SourceError> {
        let opened = SqliteSource::open(path(given), index)?;
        Ok(Box::new(opened.with_tables(options.tables.clone())))
    }

    fn open_target(&self, given: &OsStr) -> Result<Box<dyn Target>, TargetError> {
        Ok(Box::new(SqliteTarget::open(path(given))))
    }

    fn argument(&self, place: &[&str]) -> Option<String> {
        self.about().with_prefix(place)
    }

    fn syntax(&self) -> Option<RowSyntax> {
        Some(syntax::of(Encoding::Utf8))
    }

    fn converter(&self) -> Option<&'static dyn Converter> {
        Some(&super::convert::Values)
    }

    fn dbms(&self) -> Option<&dyn Dbms> {
        Some(self)
    }
}

impl Dbms for Sqlite {
    fn open(
        &self,
        given: &OsStr,
        _options: &SourceOptions,
    ) -> Result<Box<dyn Database>, SourceError> {
        SqliteSource::open(path(given), 0)?.into_database()
    }

    fn remedy_for_locks(&self, given: &OsStr) -> Option<&'static str> {
        let connection =
            super::connection::connect_read_only(path(given), super::LOCK_WAIT).ok()?;
        (!connection.is_wal().ok()?).then_some("PRAGMA journal_mode=WAL")
    }

    fn open_writer(&self, given: &str, intent: Intent) -> Result<Box<dyn Writer>, SourceError> {
        SqliteSource::open(path(given.as_ref()), 0)?.into_writer(intent)
    }

    fn open_session(
        &self,
        given: &OsStr,
        options: SessionOptions,
    ) -> Result<Box<dyn Session>, TargetError> {
        Ok(Box::new(SqliteSession::open(path(given), options)?))
    }

    fn locate(&self, given: &str) -> Result<Location, SourceError> {
        let path = path(given.as_ref());
        let path = parents::resolve(path).unwrap_or_else(|_| path.to_owned());
        Ok(Location {
            url: format!("{PREFIX}{}", path.display()),
            identity: [b"sqlite\0", path.as_os_str().as_encoded_bytes()].concat(),
        })
    }

    fn address_in(&self, value: &str) -> Option<String> {
        let value = value.strip_prefix("jdbc:").unwrap_or(value);
        let (scheme, rest) = value.split_once(':')?;
        ["sqlite", "sqlite3"]
            .contains(&scheme.split('+').next()?)
            .then_some(())?;
        let rest = rest.split('?').next()?;
        // For applications, the path in `sqlite:///shop.db` is relative.
        let path = match rest.strip_prefix("//") {
            Some(url) => percent_decode_str(url.strip_prefix('/')?)
                .decode_utf8()
                .ok()?,
            None => rest.into(),
        };
        (!["", ":memory:"].contains(&&*path)).then(|| format!("sqlite:{path}"))
    }

    fn live_dialect(&self) -> Box<dyn Dialect> {
        Box::new(Live)
    }

    fn schema_check(&self) -> Option<SchemaCheck> {
        None
    }

    fn query(&self, location: &OsStr, sql: &str) -> Program {
        let options = ["-batch", "-bail", "-readonly", "-init", files::NOTHING];
        let program = Program::new("sqlite3").args(options).args([path(location)]);
        // With the space, SQL that begins with a comment is no option.
        program.args([format!(" {sql}")])
    }

    fn server(&self) -> Option<&dyn Server> {
        None
    }
}
