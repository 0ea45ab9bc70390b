//! Reads rows from the database, counts them as progress, and stops on request.

use std::{
    ops::{ControlFlow, Range},
    sync::atomic::Ordering,
};

use snapshot::{progress::Progress, writing::Stopped};
use tables::{
    database::{Database, Scan},
    rows::{MalformedRow, Value},
    schema::Table,
};

use crate::{PrivacyError, Problem};

/// Number of bytes by which the progress can lag.
const UNCOUNTED_MAX: u64 = 16 << 10;

pub struct Input<'a> {
    pub database: Box<dyn Database + 'a>,
    pub progress: Progress,
}

impl<'a> Input<'a> {
    pub fn new(database: Box<dyn Database + 'a>, progress: &Progress) -> Self {
        Self {
            database,
            progress: progress.clone(),
        }
    }

    /// Passes each line of a table to `visit`, with its position from 0. Returns the number of lines.
    pub fn lines(
        &mut self,
        scan: Scan<'_>,
        mut visit: impl FnMut(u64, &[u8]) -> Result<(), PrivacyError>,
    ) -> Result<u64, PrivacyError> {
        let progress = &self.progress;
        let mut count = 0;
        let mut uncounted = 0;
        let mut result = Ok(());
        self.database.read_rows(scan, &mut |line| {
            uncounted += line.len() as u64;
            if uncounted > UNCOUNTED_MAX {
                progress.bytes_read.fetch_add(uncounted, Ordering::Relaxed);
                uncounted = 0;
            }
            if let Err(error) = stop_if_asked(progress).and_then(|()| visit(count, line)) {
                result = Err(error);
                return ControlFlow::Break(());
            }
            count += 1;
            continue_if(scan.limit != Some(count))
        })?;
        progress.bytes_read.fetch_add(uncounted, Ordering::Relaxed);
        result.map(|()| count)
    }

    /// Passes each row of a table to `visit`. Columns other than `columns` may be NULL. Returns the number of rows.
    pub fn rows(
        &mut self,
        table: &Table,
        columns: &[usize],
        mut visit: impl FnMut(Row<'_>) -> Result<(), PrivacyError>,
    ) -> Result<u64, PrivacyError> {
        let mut fields = Vec::new();
        let scan = Scan {
            columns: Some(columns),
            ..Scan::all(table.index)
        };
        self.lines(scan, |number, line| {
            visit(Row::split(table, number, line, &mut fields)?)
        })
    }

    /// Passes each part of the statements that create the large objects to `visit`, with the id of its object.
    pub fn large_objects(
        &mut self,
        with_comments: bool,
        mut visit: impl FnMut(u32, &[u8]) -> Result<(), PrivacyError>,
    ) -> Result<(), PrivacyError> {
        let Some(objects) = self.database.description().syntax.objects() else {
            return Ok(());
        };
        let (mut id, mut is_quoted, mut result) = (0, false, Ok(()));
        self.database.read_large_objects(&mut |line| {
            if let Some(next) = objects.large_object_id(line).filter(|_| !is_quoted) {
                id = next;
            }
            // A comment can have several lines.
            let is_wanted = with_comments || !(is_quoted || line.starts_with(b"COMMENT"));
            is_quoted ^= memchr::memchr_iter(b'\'', line).count() % 2 == 1;
            result = stop_if_asked(&self.progress)
                .and_then(|()| if is_wanted { visit(id, line) } else { Ok(()) });
            continue_if(result.is_ok())
        })?;
        result
    }
}

fn continue_if(condition: bool) -> ControlFlow<()> {
    if condition {
        ControlFlow::Continue(())
    } else {
        ControlFlow::Break(())
    }
}

#[inline]
pub fn stop_if_asked(progress: &Progress) -> Result<(), PrivacyError> {
    match progress.stop.load(Ordering::Relaxed) {
        true => Err(Stopped.into()),
        false => Ok(()),
    }
}

/// Row whose values are decoded on demand.
#[derive(Clone, Copy)]
pub struct Row<'a> {
    pub table: &'a Table,
    /// Position in the table, from 0.
    pub number: u64,
    pub line: &'a [u8],
    /// The line with plain dates and numbers, if a rule needs it. Otherwise the same as `line`.
    pub plain_line: &'a [u8],
    fields: &'a [Range<usize>],
    verbatim: Option<&'a str>,
}

impl<'a> Row<'a> {
    #[inline]
    pub fn split(
        table: &'a Table,
        number: u64,
        line: &'a [u8],
        fields: &'a mut Vec<Range<usize>>,
    ) -> Result<Self, PrivacyError> {
        let split = table.codec.split(line, fields);
        let row = Self {
            table,
            number,
            line,
            plain_line: line,
            fields,
            verbatim: table.codec.verbatim(line),
        };
        split.map(|()| row).map_err(|error| row.malformed(error))
    }

    /// Returns the position of a field in the line.
    pub fn span(&self, column: usize) -> Range<usize> {
        self.fields[column].clone()
    }

    pub fn field(&self, column: usize) -> &'a [u8] {
        &self.line[self.span(column)]
    }

    #[inline]
    pub fn value(&self, column: usize) -> Result<Option<Value<'a>>, PrivacyError> {
        if let Some(line) = self.verbatim {
            return Ok(Some(&line[self.fields[column].clone()])
                .filter(|text| *text != "\\N")
                .map(Value::text));
        }
        self.table
            .codec
            .decode(self.field(column))
            .map_err(|error| self.malformed(error))
    }

    pub fn error(&self, problem: Problem) -> PrivacyError {
        PrivacyError::Row {
            table: self.table.own_name().to_owned(),
            row: self.number + 1,
            problem,
        }
    }

    pub fn error_in(&self, column: usize, problem: Problem) -> PrivacyError {
        let problem = problem.at(format_args!("column {}", self.table.columns[column].name));
        self.error(problem.about(|origin| origin.columns = vec![column]))
    }

    fn malformed(&self, error: MalformedRow) -> PrivacyError {
        self.error(Problem::new(error.to_string(), "export the database again"))
    }
}
