//! Imports rows: parses each line as literals, and binds them to a prepared statement.

use std::io;

use protocol::manifest::StreamMeta;
use rusqlite::{
    ErrorCode, Statement,
    types::{ToSqlOutput, ValueRef},
};
use snapshot::target::{Content, StreamReport, TargetError};

use super::{
    DatabaseImport,
    batch::{self, Batch},
    location::DatabaseLocation,
    size::ROWS_GROWTH,
};
use crate::{
    lines::Lines,
    sqlite::{
        Encoding, SQL_LEN_MAX,
        literal::{self, Malformed, Value},
        table::Table,
    },
};

const SEQUENCE: &str = "sqlite_sequence";
const STATISTICS: &str = "sqlite_stat";

impl DatabaseImport {
    /// Imports the rows of a table.
    pub(super) fn rows(
        &mut self,
        meta: &StreamMeta,
        content: &mut dyn Content,
    ) -> Result<StreamReport, TargetError> {
        let (table, mut left_out) = self.table(meta)?;
        let Some(table) = table else {
            io::copy(content, &mut io::sink()).map_err(TargetError::unreadable(&meta.name))?;
            self.has_lost_rows = true;
            left_out.push(format!(
                "{} rows of table {}, which could not be created",
                meta.rows.unwrap_or_default(),
                meta.name
            ));
            return Ok(StreamReport {
                skipped: left_out,
                ..StreamReport::default()
            });
        };
        if self.is_merge() && meta.name.starts_with(STATISTICS) {
            let unread = io::copy(content, &mut io::sink());
            unread.map_err(TargetError::unreadable(&meta.name))?;
            let skipped = vec!["the statistics of the query planner were kept".to_owned()];
            return Ok(StreamReport {
                skipped,
                ..StreamReport::default()
            });
        }
        if meta.name == SEQUENCE && !self.is_merge() {
            let emptied = self.connection.execute_batch("DELETE FROM sqlite_sequence");
            emptied.map_err(self.failed())?;
        }
        // Rows of the source can violate its own checks, but not those of an existing table. With a stand-in for a collation,
        // a check could refuse valid rows.
        let is_existing = self
            .existing_tables
            .contains(&meta.name.to_ascii_lowercase());
        let checks = is_existing && !self.has_own_collation(&meta.name)?;
        let ignores_checks = if checks { "OFF" } else { "ON" };
        self.set(&format!("ignore_check_constraints={ignores_checks}"))?;
        let mut report = self.insert_all(meta, &table, content)?;
        if report.rows > 0 {
            // Keys are complete now. Other indexes follow after all rows.
            report.notes.extend(self.ask_for_reindex(&meta.name)?);
            self.filled_tables.push(meta.name.clone());
        }
        if meta.name == SEQUENCE && self.is_merge() {
            let newest = "DELETE FROM sqlite_sequence WHERE rowid NOT IN \
                          (SELECT max(rowid) FROM sqlite_sequence GROUP BY name)";
            let merged = self.connection.execute_batch(newest);
            merged.map_err(self.failed())?;
        }
        self.has_lost_rows |= !report.skipped.is_empty();
        Ok(report)
    }

    /// Creates the table of a stream if this was postponed, and checks its columns. If it cannot be created,
    /// returns `None` and the reason.
    pub(super) fn table(
        &mut self,
        meta: &StreamMeta,
    ) -> Result<(Option<Table>, Vec<String>), TargetError> {
        self.begin_transaction()?;
        let left_out = self.create_postponed(&meta.name)?.into_iter().collect();
        if self
            .missing_tables
            .contains(&meta.name.to_ascii_lowercase())
        {
            return Ok((None, left_out));
        }
        let mut table = Table::read(&self.connection, &meta.name).map_err(self.failed())?;
        if table.columns.is_empty() || !table.has_columns(&meta.columns) {
            return Err(TargetError::hostile(
                &meta.name,
                "its columns differ from those of the table",
            ));
        }
        // The names in the stream can differ in case from those in the target.
        table.columns.clone_from(&meta.columns);
        Ok((Some(table), left_out))
    }

    fn insert_all(
        &mut self,
        meta: &StreamMeta,
        table: &Table,
        content: &mut dyn Content,
    ) -> Result<StreamReport, TargetError> {
        let mut target = table.clone();
        if meta.name == SEQUENCE && self.is_merge() {
            target.columns.retain(|column| column.name != "rowid");
        }
        let unused = table.columns.len() - target.columns.len();
        let (failed, encoding) = (self.failed(), self.encoding);
        let sql = target.insert(encoding);
        let mut insert = self.connection.prepare(&sql).map_err(&failed)?;
        let batch =
            (self.can_batch(meta)).then(|| Batch::new(&self.connection, &target, &meta.keys));
        // The statement for several rows can exceed a limit of SQLite that the one for a single row meets.
        let mut batch = batch.and_then(Result::ok);
        let mut lines = Lines::new(content, SQL_LEN_MAX);
        let mut reader = RowReader::new(table, encoding);
        let mut report = StreamReport::default();
        let (mut lost, mut refused) = (0u64, 0u64);
        let mut at_end = table.tail().is_empty();
        check_head(&mut lines, meta, table)?;
        while lines.next().map_err(TargetError::unreadable(&meta.name))? {
            self.size
                .allow(&self.connection, lines.line.len(), ROWS_GROWTH)
                .map_err(&failed)?;
            if lines.line == table.tail().as_bytes() && !at_end {
                at_end = true;
            } else if lines.is_whole() && reader.read(&mut lines.line).is_ok() {
                let values = &reader.values[unused..];
                match insert_row(&mut insert, batch.as_mut(), &mut lines, values, encoding) {
                    Ok(()) => report.rows += 1,
                    Err(cause) if self.options.skip_damaged && is_constraint(&cause) => {
                        refused += 1;
                        if refused == 1 {
                            report.skipped.push(cause.to_string());
                        }
                    }
                    Err(cause) => return Err(failed(cause)),
                }
            } else if self.options.skip_damaged && lines.has_gaps() {
                lost += 1;
            } else {
                let what = format!("row {} is malformed", report.rows + 1);
                return Err(TargetError::hostile(&meta.name, what));
            }
        }
        (batch.map_or(Ok(()), |mut batch| batch.flush(&mut insert))).map_err(&failed)?;
        if refused > 0 {
            report.skipped.push(format!(
                "{refused} rows that violate a constraint of table {}",
                meta.name
            ));
        }
        if lines.has_gaps() {
            report.skipped.push(match meta.rows {
                Some(rows) => format!("{} rows", rows.saturating_sub(report.rows)),
                None => format!("at least {lost} rows"),
            });
        } else if !at_end || meta.rows.is_some_and(|rows| rows != report.rows + refused) {
            let what = format!(
                "it has {} rows, which is not the expected number",
                report.rows
            );
            return Err(TargetError::hostile(&meta.name, what));
        }
        Ok(report)
    }

    /// A statement that fails halfway cannot be undone without a journal, so the import must then discard the file.
    fn can_batch(&self, meta: &StreamMeta) -> bool {
        matches!(self.location, DatabaseLocation::Staged { .. })
            && !self.options.skip_damaged
            && self.encoding == Encoding::Utf8
            && meta.rows >= Some(batch::TABLE_ROWS_MIN)
    }
}

fn check_head(lines: &mut Lines<'_>, meta: &StreamMeta, table: &Table) -> Result<(), TargetError> {
    let head = table.head();
    let found = lines.read_head(head.len());
    let found = found.map_err(TargetError::unreadable(&meta.name))?;
    match found.is_some_and(|found| found != head.as_bytes()) {
        true => Err(TargetError::hostile(
            &meta.name,
            "it has unexpected SQL before its rows",
        )),
        false => Ok(()),
    }
}

/// Inserts the current line after the rows of the batch, or adds it to them.
fn insert_row(
    insert: &mut Statement<'_>,
    batch: Option<&mut Batch<'_>>,
    lines: &mut Lines<'_>,
    values: &[Value],
    encoding: Encoding,
) -> rusqlite::Result<()> {
    match batch {
        Some(batch) if batch.takes(&lines.line, values) => {
            return batch.push(&lines.line, values, insert);
        }
        Some(batch) => batch.flush(insert)?,
        None => {}
    }
    let bound = bind(insert, &lines.line, values, encoding);
    // SQLite has copied the values, and will copy them again into a record.
    lines.release();
    bound.and_then(|()| insert.raw_execute().map(drop))
}

fn is_constraint(cause: &rusqlite::Error) -> bool {
    cause.sqlite_error_code() == Some(ErrorCode::ConstraintViolation)
}

/// Parser for the rows of one table.
pub(crate) struct RowReader {
    prefix: Vec<u8>,
    width: usize,
    encoding: Encoding,
    /// Values of the last row. Their ranges refer to its line.
    pub(crate) values: Vec<Value>,
}

impl RowReader {
    pub(crate) fn new(table: &Table, encoding: Encoding) -> Self {
        Self {
            prefix: table.prefix().into_bytes(),
            width: table.columns.len(),
            encoding,
            values: Vec::with_capacity(table.columns.len()),
        }
    }

    /// Parses a line, and decodes its text and blobs in place.
    pub(crate) fn read(&mut self, line: &mut [u8]) -> Result<(), Malformed> {
        if !line.starts_with(&self.prefix) {
            return Err(Malformed);
        }
        let start = self.prefix.len();
        let end = literal::parse(line, start, self.encoding, self.width, &mut self.values)?;
        if self.values.len() == self.width && &line[end..] == Table::SUFFIX.as_bytes() {
            Ok(())
        } else {
            Err(Malformed)
        }
    }
}

pub(crate) fn bind(
    insert: &mut Statement<'_>,
    line: &[u8],
    values: &[Value],
    encoding: Encoding,
) -> rusqlite::Result<()> {
    for (index, value) in values.iter().enumerate() {
        let is_stored_text = matches!(value, Value::StoredText(_));
        let value = match value {
            Value::Null => ValueRef::Null,
            Value::Integer(integer) => ValueRef::Integer(*integer),
            Value::Real(real) => ValueRef::Real(*real),
            Value::Text(range) => ValueRef::Text(&line[range.clone()]),
            Value::StoredText(range) if encoding == Encoding::Utf8 => {
                ValueRef::Text(&line[range.clone()])
            }
            Value::StoredText(range) | Value::Blob(range) => ValueRef::Blob(&line[range.clone()]),
        };
        let value = ToSqlOutput::Borrowed(value);
        if encoding == Encoding::Utf8 {
            insert.raw_bind_parameter(index + 1, value)?;
        } else {
            insert.raw_bind_parameter(2 * index + 1, value)?;
            insert.raw_bind_parameter(2 * index + 2, is_stored_text)?;
        }
    }
    Ok(())
}
