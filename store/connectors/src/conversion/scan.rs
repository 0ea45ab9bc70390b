//! Passes over the rows of a table, and counts of the rows with a loss.

use std::{collections::BTreeMap, ops::ControlFlow};

use snapshot::source::SourceError;
use tables::{
    convert::{RowReader, Table, ValueWriter},
    database::{Database, Description, Scan},
    rows::MalformedRow,
    values::{LossKind, TypeKind},
};

/// Source of a conversion, with the limits of its target.
pub(crate) struct Scanner<'a> {
    pub(crate) database: &'a mut dyn Database,
    pub(crate) description: &'a Description,
    pub(crate) writer: &'static dyn ValueWriter,
}

/// Number of some rows, and the position of the first in its table.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Tally {
    pub(crate) count: u64,
    pub(crate) first: u64,
}

/// Rows with a loss, by the indexes of their table and column.
#[derive(Debug, Default)]
pub(super) struct Findings(pub(super) BTreeMap<(usize, usize, LossKind), Tally>);

impl Scanner<'_> {
    /// Calls `visit` for each row of a table, with a reader for `columns`, the line, and its position.
    pub(crate) fn scan(
        &mut self,
        table: &Table,
        columns: &[(usize, TypeKind)],
        visit: impl FnMut(&mut RowReader, &[u8], u64) -> Result<(), MalformedRow>,
    ) -> Result<(), SourceError> {
        rows(self.database, self.description, table, columns, visit)
    }
}

/// Does the work of [`Scanner::scan`], which needs no target.
pub(super) fn rows(
    database: &mut dyn Database,
    description: &Description,
    table: &Table,
    columns: &[(usize, TypeKind)],
    mut visit: impl FnMut(&mut RowReader, &[u8], u64) -> Result<(), MalformedRow>,
) -> Result<(), SourceError> {
    let mut row = 0;
    for part in &table.parts {
        let mut reader = RowReader::for_table(description, table, part, columns);
        let mut visited = Ok(());
        database.read_rows(Scan::all(part.table), &mut |line| {
            visited = visit(&mut reader, line, row);
            row += 1;
            visited.map_or(ControlFlow::Break(()), ControlFlow::Continue)
        })?;
        visited.map_err(|MalformedRow| SourceError::Unsupported {
            what: format!("row {row} of table {:?} is malformed", table.source_name),
        })?;
    }
    Ok(())
}

/// Adds the type to each index of a column.
pub(super) fn typed(
    table: &Table,
    columns: impl IntoIterator<Item = usize>,
) -> Vec<(usize, TypeKind)> {
    let with_type = |column: usize| (column, table.columns[column].kind.clone());
    columns.into_iter().map(with_type).collect()
}

impl Tally {
    #[inline]
    pub(crate) fn count(&mut self, row: u64) {
        self.add(Self {
            count: 1,
            first: row,
        });
    }

    #[inline]
    pub(super) fn add(&mut self, other: Self) {
        if other.count > 0 && (self.count == 0 || other.first < self.first) {
            self.first = other.first;
        }
        self.count += other.count;
    }
}

impl Findings {
    /// Records the rows, and returns true if there are any.
    pub(super) fn add(&mut self, table: usize, column: usize, kind: LossKind, rows: Tally) -> bool {
        if rows.count > 0 {
            self.0.entry((table, column, kind)).or_default().add(rows);
        }
        rows.count > 0
    }

    pub(super) fn has(&self, table: usize, column: usize) -> bool {
        (self.0.keys()).any(|found| (found.0, found.1) == (table, column))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}
