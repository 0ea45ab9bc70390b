//! Inserts several short rows with one statement. SQLite then opens the table and finds its end once for all of them.

use std::ops::Range;

use rusqlite::{Connection, Statement};

use super::rows::bind;
use crate::sqlite::{Encoding, literal::Value, table::Table};

/// Number of rows of a table from which a second statement saves time.
pub(super) const TABLE_ROWS_MIN: u64 = 1000;
/// Maximum number of values in a statement, unless one row has more.
const VALUES_MAX: usize = 512;
/// Maximum length of a line in a batch, in bytes.
pub(super) const LINE_LEN_MAX: usize = 4096;

/// Rows that wait for their insertion into a database in UTF-8.
pub(super) struct Batch<'a> {
    insert: Statement<'a>,
    rows_max: usize,
    width: usize,
    bytes: Vec<u8>,
    /// Place of each line in `bytes`.
    lines: Vec<Range<usize>>,
    /// Values of all rows. Their ranges refer to their own line.
    values: Vec<Value>,
}

impl<'a> Batch<'a> {
    pub(super) fn new(connection: &'a Connection, table: &Table) -> rusqlite::Result<Self> {
        let width = table.columns.len();
        let rows_max = (VALUES_MAX / width).max(1);
        let row = format!(",({})", vec!["?"; width].join(","));
        let sql = table.insert(Encoding::Utf8) + &row.repeat(rows_max - 1);
        Ok(Self {
            insert: connection.prepare(&sql)?,
            rows_max,
            width,
            bytes: Vec::new(),
            lines: Vec::new(),
            values: Vec::new(),
        })
    }

    /// Adds a row, and inserts the batch if it is full.
    pub(super) fn push(&mut self, line: &[u8], values: &[Value]) -> rusqlite::Result<()> {
        let start = self.bytes.len();
        self.bytes.extend_from_slice(line);
        self.lines.push(start..self.bytes.len());
        self.values.extend_from_slice(values);
        if self.lines.len() < self.rows_max {
            return Ok(());
        }
        let rows = self.lines.drain(..).zip(self.values.chunks(self.width));
        for (index, (line, values)) in rows.enumerate() {
            let (line, before) = (&self.bytes[line], index * self.width);
            bind(&mut self.insert, before, line, values, Encoding::Utf8)?;
        }
        self.bytes.clear();
        self.values.clear();
        self.insert.raw_execute().map(drop)
    }

    /// Inserts the waiting rows with a statement for one row.
    pub(super) fn flush(&mut self, insert: &mut Statement<'_>) -> rusqlite::Result<()> {
        for (line, values) in self.lines.drain(..).zip(self.values.chunks(self.width)) {
            bind(insert, 0, &self.bytes[line], values, Encoding::Utf8)?;
            insert.raw_execute()?;
        }
        self.bytes.clear();
        self.values.clear();
        Ok(())
    }
}
