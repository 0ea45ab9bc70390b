//! Changes some rows of a live database in one transaction, while other sessions keep working.

use std::collections::BTreeSet;

use snapshot::source::SourceError;

use super::Database;
use crate::rows::Value;

/// Fields of a row in the syntax of its engine, with a newline between them. No field contains a newline.
pub type Record = Vec<u8>;

/// Iterates over the fields of a [`Record`].
pub fn fields(record: &[u8]) -> impl Iterator<Item = &[u8]> {
    record.split(|&byte| byte == b'\n')
}

/// Open transaction that can insert, change and delete rows. Dropping it without a commit changes nothing.
pub trait Writer: Database {
    /// Keeps other sessions from changing these rows, and from referring to them, until the transaction ends.
    fn lock(&mut self, rows: &[(Shape<'_>, Vec<&[u8]>)]) -> Result<(), SourceError>;

    /// Returns the rows that have one of some keys, each with the position of its key. A key has the fields of
    /// [`Shape::key`]. With `keeps`, other sessions cannot delete these rows until the transaction ends.
    fn find(
        &mut self,
        shape: Shape<'_>,
        keys: &[Record],
        keeps: bool,
    ) -> Result<Vec<(usize, Record)>, SourceError>;

    /// Moves the sequence of a column behind `highest`, and never back. Then returns `count` greater numbers that no row has.
    /// A dry run moves nothing.
    fn reserve_keys(
        &mut self,
        table: usize,
        column: &str,
        highest: i64,
        count: usize,
    ) -> Result<Vec<i64>, SourceError>;

    fn can_skip_triggers(&mut self) -> Result<bool, SourceError>;

    /// Returns advice in place of [`Triggers::Skip`], if no account of this engine can skip triggers.
    fn instead_of_skipping(&self) -> Option<&'static str> {
        None
    }

    /// Returns true if [`Writer::write`] itself keeps other sessions from deleting the parents of its rows. By default,
    /// foreign keys do so, and are off together with the triggers.
    fn keeps_parents(&self, triggers: Triggers) -> bool {
        triggers == Triggers::Run
    }

    /// Fails if a rollback would not take back a change of these tables.
    fn check_reversible(&mut self, _tables: &[usize]) -> Result<(), SourceError> {
        Ok(())
    }

    /// Applies all changes at once, so that references can form cycles and rows can swap unique values. The caller checks the
    /// foreign keys, because an engine may not.
    ///
    /// Returns at least the tables in which triggers or cascades have written.
    fn write(
        &mut self,
        changes: &[TableChange<'_>],
        triggers: Triggers,
    ) -> Result<Vec<SideEffect>, SourceError>;

    /// Discards all changes, and begins a new transaction. An erasure must open a new writer instead.
    fn restart(&mut self) -> Result<(), SourceError>;

    /// Applies changes in their order. Together, they must satisfy all foreign keys. Afterwards, rows have new positions.
    ///
    /// # Panics
    /// The intent is not [`Intent::Erase`], so a position could name the row of somebody else.
    fn edit(&mut self, edits: &[Edit]) -> Result<(), SourceError>;

    /// Deletes those of some large objects that exist.
    fn delete_large_objects(&mut self, _ids: &BTreeSet<u32>) -> Result<(), SourceError> {
        Ok(())
    }

    /// Fills a materialised view again. The inner result has the refusal of the database, after which the transaction continues.
    ///
    /// The view gets the settings of the database, so only [`Writer::commit`] and other refreshes may follow.
    fn refresh(&mut self, _schema: &str, _view: &str) -> Result<Result<(), String>, SourceError> {
        Ok(Err("this database has no materialised views".to_owned()))
    }

    /// Makes the changes durable. After an erasure, returns warnings about old bytes that remain in the files of the database.
    fn commit(&mut self) -> Result<Vec<String>, SourceError>;
}

/// Purpose of a [`Writer`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Intent {
    /// Rows are named by their keys. A pass can see what other sessions have committed since the last one.
    Write,
    /// Rows are named by their positions, so each pass sees the same state. The commit also removes old bytes, where it can.
    Erase,
    /// The caller neither locks nor writes.
    DryRun,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Triggers {
    Run,
    Skip,
}

/// Change that applies to some rows of a table.
pub struct Edit {
    /// Index in [`super::Description::tables`].
    pub table: usize,
    /// Positions of the rows in a pass over the table, in ascending order.
    pub rows: Vec<u64>,
    /// New values by the position of their column, or `None` to delete the rows.
    pub values: Option<Vec<(usize, Option<Value<'static>>)>>,
}

/// Layout of the records of a table.
#[derive(Clone, Copy, Debug)]
pub struct Shape<'a> {
    /// Index in [`super::Description::tables`].
    pub table: usize,
    pub columns: &'a [String],
    /// Positions in `columns` of the values that lead to a row. None of these values is NULL.
    pub key: &'a [usize],
    /// If false, only all values together identify a row, and rows can be equal.
    pub is_unique: bool,
}

/// Changes of one table.
#[derive(Clone, Debug)]
pub struct TableChange<'a> {
    pub shape: Shape<'a>,
    pub deleted: Vec<&'a [u8]>,
    /// Old and new rows, which have the same unique key.
    pub updated: Vec<[&'a [u8]; 2]>,
    /// New rows, which can belong to another partition of the table.
    pub inserted: Vec<&'a [u8]>,
    /// Number of the first columns that the new rows have. The others get their defaults.
    pub inserted_columns: usize,
}

/// Result of [`Writer::write`] in one table, with that of its triggers and cascades.
#[derive(Clone, Debug)]
pub struct SideEffect {
    pub table: usize,
    /// Lines of the rows that were inserted or changed. They can include those of earlier writes of the transaction.
    pub written: Vec<Vec<u8>>,
    /// Number of inserted rows, less that of deleted rows.
    pub growth: i64,
}

impl TableChange<'_> {
    /// Returns the positions of the columns that differ in any updated row.
    #[must_use]
    pub fn changed_columns(&self) -> Vec<usize> {
        let mut is_changed = vec![false; self.shape.columns.len()];
        for [old, new] in &self.updated {
            for (flag, (old, new)) in is_changed.iter_mut().zip(fields(old).zip(fields(new))) {
                *flag |= old != new;
            }
        }
        Vec::from_iter((0..is_changed.len()).filter(|&column| is_changed[column]))
    }
}
