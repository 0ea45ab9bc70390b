//! Detects that a table without transactions changes between two passes.
//!
//! Callers know rows by their positions. After such a change, a tenant would get the row of another one.

use std::{
    collections::HashMap,
    hash::{DefaultHasher, Hasher},
    ops::ControlFlow,
};

use snapshot::source::SourceError;
use tables::database::{
    Database, Description, LineVisitor, Scan, Term, VersionScan, VersionVisitor,
};

use super::Transaction;
use crate::mysql::failure::{Failure, failed};

/// Transaction in which each pass over a table returns the same rows, or fails.
pub(crate) struct Stable {
    pub(super) transaction: Transaction,
    /// Number and hash of the rows of each table without transactions that was read.
    pub(super) states: HashMap<usize, (u64, u64)>,
}

impl Stable {
    pub(crate) fn new(transaction: Transaction) -> Self {
        let states = HashMap::new();
        Self {
            transaction,
            states,
        }
    }

    pub(super) fn has_transactions(&self, table: usize) -> bool {
        self.transaction.tables[table].definition.has_transactions()
    }

    /// Fails if a table has changed since its first pass.
    pub(super) fn check(&mut self, table: usize) -> Result<(), SourceError> {
        match self.has_transactions(table) {
            true => Ok(()),
            false => self.read_rows(Scan::all(table), &mut |_| ControlFlow::Continue(())),
        }
    }

    fn row_count(&self, table: usize) -> Option<u64> {
        self.states.get(&table).map(|(count, _)| *count)
    }
}

impl Database for Stable {
    fn description(&self) -> &Description {
        &self.transaction.description
    }

    fn adopt_names(&mut self, names: &[String]) -> Result<(), SourceError> {
        self.transaction.adopt_names(names)
    }

    fn read_rows(
        &mut self,
        scan: Scan<'_>,
        visit: &mut LineVisitor<'_>,
    ) -> Result<(), SourceError> {
        if self.has_transactions(scan.table) || scan.limit.is_some() {
            return self.transaction.read_rows(scan, visit);
        }
        // Rows that others append after the first pass do no harm.
        let limit = self.row_count(scan.table);
        let (mut hasher, mut count, mut flow) =
            (DefaultHasher::new(), 0, ControlFlow::Continue(()));
        self.transaction.read_rows(
            Scan {
                limit,
                ..Scan::all(scan.table)
            },
            &mut |line| {
                hasher.write(line);
                (count, flow) = (count + 1, visit(line));
                flow
            },
        )?;
        let state = (count, hasher.finish());
        if flow.is_break() || *self.states.entry(scan.table).or_insert(state) == state {
            return Ok(());
        }
        let name = &self.description().tables[scan.table].name;
        Err(failed(format!("cannot read table {name}"))(Failure::new(
            "it has no transactions, and its rows have changed between two passes",
            "run again, or convert the table with `ALTER TABLE … ENGINE=InnoDB`",
        )))
    }

    fn is_standby(&mut self) -> Result<bool, SourceError> {
        self.transaction.is_standby()
    }

    fn size_for_lookups(&mut self) -> Option<u64> {
        self.transaction.size_for_lookups()
    }

    fn read_matching(
        &mut self,
        scan: Scan<'_>,
        terms: &[Term],
        visit: &mut LineVisitor<'_>,
    ) -> Option<Result<(), SourceError>> {
        self.has_transactions(scan.table)
            .then(|| self.transaction.read_matching(scan, terms, visit))?
    }

    fn read_versions(
        &mut self,
        scan: VersionScan<'_>,
        visit: &mut VersionVisitor<'_>,
    ) -> Option<Result<(), SourceError>> {
        self.has_transactions(scan.table)
            .then(|| self.transaction.versions(scan, visit))?
    }

    fn evaluate(
        &mut self,
        table: usize,
        condition: &str,
        visit: &mut dyn FnMut(bool),
    ) -> Option<Result<(), SourceError>> {
        if let Err(changed) = self.check(table) {
            return Some(Err(changed));
        }
        let mut known = 0..self.row_count(table).unwrap_or(u64::MAX);
        let evaluated = self.transaction.evaluate(table, condition, &mut |result| {
            if known.next().is_some() {
                visit(result);
            }
        })?;
        Some(evaluated.and_then(|()| self.check(table)))
    }
}
