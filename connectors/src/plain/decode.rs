//! Decodes the rows of snapshots into values.

use protocol::manifest::{Engine, StreamMeta};

use super::{copy::CopyRows, object::ObjectRows, rows::Values, sqlite::SqliteRows};
use crate::sqlite::Encoding;

/// Decoder for the rows of one table.
pub(super) trait RowDecoder {
    /// Returns the line after the rows.
    fn tail(&self) -> &[u8] {
        b""
    }

    /// Passes the values of a line, which ends in a newline, to `out`. Can change the line.
    fn decode(&mut self, line: &mut [u8], out: &mut dyn Values) -> Result<(), RowError>;
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RowError {
    Malformed,
    /// The database has the encoding `SQL_ASCII`, which allows any bytes.
    NotUtf8,
}

/// Syntax of the rows of a source.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RowSyntax {
    /// Text format of PostgreSQL's COPY.
    Copy,
    /// SQL statements, with text in the encoding of the database.
    Sqlite(Encoding),
    /// A JSON object per line.
    Object,
}

impl RowSyntax {
    /// Returns the syntax of an engine, or `None` if it has no tables.
    pub(crate) fn of(engine: &Engine) -> Option<Self> {
        let known = [
            (Engine::POSTGRES, Self::Copy),
            (Engine::SQLITE, Self::Sqlite(Encoding::Utf8)),
            (Engine::CSV, Self::Object),
            (Engine::JSONL, Self::Object),
            (Engine::JSON, Self::Object),
        ];
        let found = known.into_iter().find(|(known, _)| known == engine);
        found.map(|(_, syntax)| syntax)
    }

    /// Reads the encoding of a SQLite database from the start of its schema.
    pub(crate) fn set_encoding(&mut self, schema: &[u8]) {
        let Self::Sqlite(encoding) = self else {
            return;
        };
        let is_found = |found: &Encoding| {
            let line = format!("PRAGMA encoding='{}';\n", found.name());
            schema.starts_with(line.as_bytes())
        };
        let known = [Encoding::Utf8, Encoding::Utf16le, Encoding::Utf16be];
        *encoding = known.into_iter().find(is_found).unwrap_or(*encoding);
    }

    pub(super) fn decoder(self, table: &StreamMeta) -> Box<dyn RowDecoder> {
        match self {
            Self::Copy => Box::new(CopyRows::new(table)),
            Self::Sqlite(encoding) => Box::new(SqliteRows::new(table, encoding)),
            Self::Object => Box::new(ObjectRows::new(table)),
        }
    }
}
