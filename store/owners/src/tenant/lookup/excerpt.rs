//! A database that shows only the rows that match the terms of their table.

use std::{collections::BTreeSet, path::PathBuf};

use snapshot::source::SourceError;
use tables::database::{Database, Description, LineVisitor, Scan, Term};

/// Rows of one table.
#[derive(Clone, Debug, Default)]
pub(super) struct Part {
    pub(super) terms: Vec<Term>,
    /// The rows, if one query has returned all of them and they fit the memory.
    pub(super) lines: Option<Lines>,
}

/// Lines in one buffer.
#[derive(Clone, Debug, Default)]
pub(super) struct Lines {
    bytes: Vec<u8>,
    ends: Vec<usize>,
}

impl Lines {
    pub(super) fn push(&mut self, line: &[u8]) {
        self.bytes.extend_from_slice(line);
        self.ends.push(self.bytes.len());
    }

    fn iter(&self) -> impl Iterator<Item = &[u8]> {
        let starts = std::iter::once(&0).chain(&self.ends);
        starts
            .zip(&self.ends)
            .map(|(&start, &end)| &self.bytes[start..end])
    }
}

pub(super) struct Excerpt<'a> {
    pub(super) database: Box<dyn Database + 'a>,
    /// `None` for a table that is complete.
    pub(super) parts: Vec<Option<Part>>,
}

impl Database for Excerpt<'_> {
    fn description(&self) -> &Description {
        self.database.description()
    }

    fn files(&self) -> Vec<PathBuf> {
        self.database.files()
    }

    fn read_rows(
        &mut self,
        scan: Scan<'_>,
        visit: &mut LineVisitor<'_>,
    ) -> Result<(), SourceError> {
        let Some(Part { terms, lines }) = &self.parts[scan.table] else {
            return self.database.read_rows(scan, visit);
        };
        if lines.is_some() || terms.is_empty() {
            let _ = lines.iter().flat_map(Lines::iter).try_for_each(visit);
            return Ok(());
        }
        // Each term was read before, but together they can be too long for one query.
        let read = self.database.read_matching(scan, terms, visit);
        read.unwrap_or_else(|| self.database.read_rows(scan, visit))
    }

    fn limit_large_objects(&mut self, ids: &BTreeSet<u32>) {
        self.database.limit_large_objects(ids);
    }

    fn read_large_objects(&mut self, visit: &mut LineVisitor<'_>) -> Result<(), SourceError> {
        self.database.read_large_objects(visit)
    }
}
