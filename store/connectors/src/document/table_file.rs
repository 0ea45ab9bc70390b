//! Turns the rows of a plain file into the lines of a stream.

use std::{
    io::{BufReader, Read},
    path::Path,
};

use parquet::errors::ParquetError;
use serde::de::IgnoredAny;
use snapshot::{source::SourceError, writing::StreamWriter};
use system::files::FileExt;
use tables::{
    csv::{CsvError, ExactReader},
    rows::{
        self, RowCodec, RowSyntax, TableDescription,
        cell::{Cursor, Origin, Stop},
    },
    values::Value,
};

use super::{
    BATCH_LEN, DocumentError, Edits,
    package::{PACKAGE, open, unreadable, unsuitable},
    row::LineCodec,
    scan::Scanner,
};
use crate::plain::{ParquetReader, forms::Replay};

/// Maximum number of rows of a table without columns. Only the package knows it, because Parquet stores no such rows.
const EMPTY_ROWS_MAX: u64 = 1 << 24;

/// Stream of a table, with the rows that are not written to it yet.
pub(super) struct Rows<'a> {
    stream: StreamWriter<'a>,
    codec: LineCodec,
    frame: RowCodec,
    /// Forms of the cells, unless `codec` has them.
    forms: Replay,
    /// False if all values of the source are text.
    has_types: bool,
    /// Further columns of the file.
    skipped: Vec<String>,
    out: Vec<u8>,
    pub(super) count: u64,
}

impl<'a> Rows<'a> {
    pub(super) fn new(
        stream: StreamWriter<'a>,
        (syntax, table): (RowSyntax, &TableDescription),
        mut forms: Replay,
        has_types: bool,
    ) -> Self {
        let mut codec = LineCodec::of_table(syntax, table);
        if let LineCodec::Fields(rows) = &mut codec {
            rows.doubts = Some(vec![false; table.columns.len()]);
            rows.forms = std::mem::take(&mut forms);
        }
        Self {
            stream,
            codec,
            frame: RowCodec::new(syntax, table),
            forms,
            has_types,
            skipped: Vec::new(),
            out: Vec::new(),
            count: 0,
        }
    }

    /// Names the columns of the file that the stream does not get.
    pub(super) fn skip(&mut self, columns: Vec<String>) {
        if let LineCodec::Fields(rows) = &mut self.codec {
            rows.skipped.clone_from(&columns);
        }
        self.skipped = columns;
    }

    /// Returns true if the type or the spelling of a value in a column had to be guessed.
    pub(super) fn is_doubtful(&self, column: usize) -> bool {
        match &self.codec {
            LineCodec::Fields(rows) => {
                rows.forms.is_doubtful(column)
                    || rows.doubts.as_ref().is_some_and(|all| all[column])
            }
            _ => self.forms.is_doubtful(column),
        }
    }

    /// Returns the number of the last line. Only an edited file may end without a newline.
    pub(super) fn read_csv(&mut self, path: &Path, edits: Edits) -> Result<u64, SourceError> {
        let malformed = |line, problem| DocumentError::Malformed {
            name: path.display().to_string(),
            line,
            problem,
        };
        let failed = |error| match error {
            CsvError::Io(cause) => unreadable(path)(cause),
            CsvError::Malformed { line, problem, .. } => malformed(line, problem),
            CsvError::Unreadable { problem, .. } => malformed(1, problem),
        };
        let (file, mut last) = (open(path)?, [b'\n']);
        let size = file.metadata().map_err(unreadable(path))?.len();
        if edits == Edits::Accept && size > 0 {
            (file.read_exact_at(&mut last, size - 1)).map_err(unreadable(path))?;
        }
        let end: &[u8] = if last == *b"\n" { b"" } else { b"\n" };
        let mut reader = ExactReader::new(BufReader::with_capacity(BATCH_LEN, file.chain(end)));
        let len = self.frame.names.len() + self.skipped.len();
        let has_header = reader.next_row(len).map_err(failed)?;
        let order = has_header.then(|| {
            let names: Vec<_> = reader.values().take(len).flatten().collect();
            self.order_of(&names)
        });
        let order = order.flatten().ok_or_else(|| malformed(1, other_names()))?;
        let mut line = 1;
        while reader.next_row(len).map_err(failed)? {
            line = reader.line();
            let values: Vec<_> = reader.values().collect();
            self.frame.begin_row(&mut self.out);
            for (column, position) in order.iter().enumerate() {
                let put = self.put(
                    column,
                    Origin::Csv,
                    values[*position].map_or(Value::Null, Value::Text),
                );
                put.map_err(|problem| malformed(line, problem))?;
            }
            self.frame.end_row(&mut self.out);
            self.end_row()?;
        }
        Ok(line)
    }

    /// Reads an array of objects, or one object after the other. Returns the number of the last line.
    pub(super) fn read_json(&mut self, path: &Path, is_array: bool) -> Result<u64, SourceError> {
        let mut scanner = Scanner::new(Box::new(open(path)?), path.display().to_string());
        if is_array {
            scanner.expect(b'[')?;
        }
        let mut line = 1;
        while match is_array {
            true => scanner.next_element(self.count == 0, b']')?,
            false => !scanner.is_at_end()?,
        } {
            let start = self.out.len();
            scanner.parse(|cursor: &mut Cursor<'_>| {
                self.out.truncate(start);
                // The scanner parses a row again if it ends too early, and each form must be taken only once.
                let mut ahead = *cursor;
                if ahead.raw_value() == Err(Stop::Incomplete) {
                    *cursor = ahead;
                    return Err(Stop::Incomplete);
                }
                self.codec.put_line(cursor, &mut self.out)
            })?;
            line = scanner.line;
            self.end_row()?;
        }
        match scanner.is_at_end()? {
            true => Ok(line),
            false => Err(scanner
                .malformed(scanner.line, "the file goes on after the rows")
                .into()),
        }
    }

    /// `expected` is the number of rows that the package names.
    pub(super) fn read_parquet(&mut self, path: &Path, expected: u64) -> Result<(), SourceError> {
        let failed = |error| match error {
            ParquetError::General(problem) => unsuitable(path, problem),
            error => unsuitable(path, error.to_string()),
        };
        let mut reader = ParquetReader::open(open(path)?).map_err(failed)?;
        let names: Vec<_> = reader.names().iter().map(String::as_str).collect();
        let order = (self.order_of(&names)).ok_or_else(|| unsuitable(path, other_names()))?;
        while match order.is_empty() {
            true => self.count < expected.min(EMPTY_ROWS_MAX),
            false => reader.next_row().map_err(failed)?,
        } {
            self.frame.begin_row(&mut self.out);
            for (column, position) in order.iter().enumerate() {
                let value = reader.value(*position).map_err(failed)?;
                let (put, row) = (self.put(column, Origin::Exact, value), self.count + 1);
                put.map_err(|problem| unsuitable(path, format!("row {row}: {problem}")))?;
            }
            self.frame.end_row(&mut self.out);
            self.end_row()?;
        }
        Ok(())
    }

    pub(super) fn finish(mut self, tail: &[u8]) -> Result<(), SourceError> {
        self.stream.write(&self.out)?;
        Ok(self.stream.finish(tail)?)
    }

    /// Returns the position of each column among the names of a file, or `None` if the file has other columns.
    fn order_of(&self, names: &[&str]) -> Option<Vec<usize>> {
        let wanted = self.frame.names.iter().map(|name| &**name);
        if wanted.clone().eq(names.iter().copied()) {
            return Some((0..names.len()).collect());
        }
        let order = wanted.map(|wanted| names.iter().position(|name| *name == wanted));
        order
            .collect::<Option<Vec<_>>>()
            .filter(|order| order.len() + self.skipped.len() == names.len())
    }

    fn put(&mut self, column: usize, origin: Origin<'_>, cell: Value<'_>) -> Result<(), String> {
        if let LineCodec::Fields(rows) = &mut self.codec {
            return match rows.put_plain(column, origin, cell, &mut self.out) {
                Err(Stop::Malformed(problem)) => Err(problem.into()),
                _ => Ok(()),
            };
        }
        let (text, is_json) = match self.forms.apply(column, origin, cell).1 {
            Value::Null => ("null", true),
            Value::Text(text) => (text, false),
            Value::Decimal(text) | Value::Json(text) => (text, self.has_types),
            Value::Boolean(value) => (if value { "true" } else { "false" }, self.has_types),
            _ => ("", true),
        };
        if !is_json {
            (self.frame).write_value(column, Some(&rows::Value::text(text)), &mut self.out);
        } else if serde_json::from_str::<IgnoredAny>(text).is_ok() {
            let line = text.trim_ascii().replace(['\n', '\r'], " ");
            (self.frame).write_field(column, line.as_bytes(), &mut self.out);
        } else {
            return Err(format!(
                "the value of {:?} must be JSON",
                self.frame.names[column]
            ));
        }
        Ok(())
    }

    fn end_row(&mut self) -> Result<(), SourceError> {
        self.count += 1;
        if self.out.len() >= BATCH_LEN {
            self.stream.write(&self.out)?;
            self.out.clear();
        }
        Ok(())
    }
}

fn other_names() -> String {
    format!("the names of the columns are not those in {PACKAGE}")
}
