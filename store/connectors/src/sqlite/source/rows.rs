//! Exports the rows of a table, one per line.

use std::{io, path::Path};

use rusqlite::{Connection, Row, types::ValueRef};
use snapshot::{
    source::SourceError,
    writing::{Stopped, StreamWriter},
};
use tables::{database::LineVisitor, rows::memory};

use crate::sqlite::{
    Encoding, SQL_LEN_MAX,
    literal::{self, Sink},
    table::Table,
};

/// Number of bytes to collect before writing.
const FLUSH_LEN: usize = 64 << 10;

/// Error when rows are exported.
#[derive(Debug)]
pub(super) enum RowsError {
    Stopped(Stopped),
    Read(rusqlite::Error),
    TooLong,
    Memory(io::Error),
}

impl From<Stopped> for RowsError {
    fn from(stopped: Stopped) -> Self {
        Self::Stopped(stopped)
    }
}

impl From<rusqlite::Error> for RowsError {
    fn from(error: rusqlite::Error) -> Self {
        Self::Read(error)
    }
}

impl RowsError {
    pub(super) fn of(self, path: &Path, table: &str) -> SourceError {
        match self {
            Self::Stopped(stopped) => stopped.into(),
            Self::Read(cause) => SourceError::Database {
                what: format!("cannot read table {table} of {}", path.display()),
                hint: crate::sqlite::hint(&cause),
                cause: Box::new(cause),
            },
            Self::Memory(cause) => SourceError::Unsupported {
                what: format!("cannot read table {table} of {}: {cause}", path.display()),
            },
            Self::TooLong => SourceError::TooLarge {
                what: format!(
                    "table {table} of {} has a row that is longer than {SQL_LEN_MAX} bytes as SQL",
                    path.display()
                ),
            },
        }
    }
}

/// Buffer for lines of a stream.
struct Lines<'a> {
    buffer: Vec<u8>,
    stream: StreamWriter<'a>,
    row_len: usize,
}

impl Sink for Lines<'_> {
    type Error = RowsError;

    fn put(&mut self, bytes: &[u8]) -> Result<(), RowsError> {
        if self.buffer.len() + bytes.len() > FLUSH_LEN {
            self.flush()?;
            if bytes.len() > FLUSH_LEN {
                self.row_len += bytes.len();
                return Ok(self.stream.write(bytes)?);
            }
        }
        self.buffer.extend_from_slice(bytes);
        Ok(())
    }
}

impl Lines<'_> {
    fn flush(&mut self) -> Result<(), RowsError> {
        self.row_len += self.buffer.len();
        if self.row_len > SQL_LEN_MAX {
            return Err(RowsError::TooLong);
        }
        self.stream.write(&self.buffer)?;
        self.buffer.clear();
        Ok(())
    }

    fn end_row(&mut self) -> Result<(), RowsError> {
        self.put(Table::SUFFIX.as_bytes())?;
        if self.buffer.len() > FLUSH_LEN / 2 || self.row_len > 0 {
            self.flush()?;
            self.row_len = 0;
        }
        Ok(())
    }
}

/// Complete line.
struct Line(Vec<u8>);

impl Sink for Line {
    type Error = RowsError;

    fn put(&mut self, bytes: &[u8]) -> Result<(), RowsError> {
        if self.0.len() + bytes.len() > SQL_LEN_MAX {
            return Err(RowsError::TooLong);
        }
        memory::append(&mut self.0, bytes).map_err(RowsError::Memory)
    }
}

/// Writes all rows of `table` to `stream`.
pub(super) fn write(
    connection: &Connection,
    table: &Table,
    encoding: Encoding,
    mut stream: StreamWriter<'_>,
) -> Result<(), RowsError> {
    let head = table.head();
    if !head.is_empty() {
        stream.head(head.as_bytes())?;
    }
    let prefix = table.prefix();
    let mut lines = Lines {
        buffer: Vec::with_capacity(FLUSH_LEN),
        stream,
        row_len: 0,
    };
    let mut select = connection.prepare(&table.select(encoding))?;
    let mut rows = select.query([])?;
    while let Some(row) = rows.next()? {
        lines.put(prefix.as_bytes())?;
        put_values(&mut lines, row, table, encoding, None)?;
        lines.end_row()?;
    }
    lines.flush()?;
    Ok(lines.stream.finish(table.tail().as_bytes())?)
}

/// Passes each row of `table` to `visit` that `clause` leaves, which follows the name of the table. With `needed`, the other columns are NULL.
pub(super) fn visit(
    connection: &Connection,
    table: &Table,
    encoding: Encoding,
    needed: Option<&[usize]>,
    clause: &str,
    visit: &mut LineVisitor<'_>,
) -> Result<(), RowsError> {
    let mut line = Line(table.prefix().into_bytes());
    let prefix_len = line.0.len();
    let mut select = connection.prepare(&(table.select(encoding) + clause))?;
    let mut rows = select.query([])?;
    while let Some(row) = rows.next()? {
        line.0.truncate(prefix_len);
        put_values(&mut line, row, table, encoding, needed)?;
        line.put(Table::SUFFIX.as_bytes())?;
        if visit(&line.0).is_break() {
            break;
        }
    }
    Ok(())
}

fn put_values<S: Sink>(
    lines: &mut S,
    row: &Row<'_>,
    table: &Table,
    encoding: Encoding,
    needed: Option<&[usize]>,
) -> Result<(), RowsError>
where
    RowsError: From<S::Error>,
{
    for index in 0..table.columns.len() {
        if index > 0 {
            lines.put(b",")?;
        }
        match encoding {
            _ if needed.is_some_and(|needed| !needed.contains(&index)) => {
                put_value(lines, ValueRef::Null)?
            }
            Encoding::Utf8 => put_value(lines, row.get_ref(index)?)?,
            _ => match (row.get_ref(2 * index)?, row.get_ref(2 * index + 1)?) {
                (ValueRef::Blob(text), ValueRef::Integer(1)) => {
                    literal::put_text(lines, text, encoding)?
                }
                (value, _) => put_value(lines, value)?,
            },
        }
    }
    Ok(())
}

fn put_value<S: Sink>(lines: &mut S, value: ValueRef<'_>) -> Result<(), S::Error> {
    match value {
        ValueRef::Null => lines.put(b"NULL"),
        ValueRef::Integer(integer) => literal::put_integer(lines, integer),
        ValueRef::Real(real) => literal::put_real(lines, real),
        ValueRef::Text(text) => literal::put_text(lines, text, Encoding::Utf8),
        ValueRef::Blob(blob) => literal::put_blob(lines, blob),
    }
}
