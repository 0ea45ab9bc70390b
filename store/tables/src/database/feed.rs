//! Changes of rows, as the log of an engine reports them.

use std::{
    sync::{Arc, atomic::AtomicBool},
    time::Duration,
};

use snapshot::source::SourceError;

use super::Database;

/// Series of states of a database with one schema, and the changes between them. After any error, it must be dropped.
pub trait Feed: Send {
    /// Returns the current state. It has no rows between [`Feed::release`] and [`Feed::advance`].
    fn database(&mut self) -> &mut dyn Database;

    /// Returns the positions of the columns by which the log names a changed row. They are empty if it names only the table.
    /// Returns `None` if the log lacks the changes of the table.
    fn identity(&self, table: usize) -> Option<&[usize]>;

    /// Moves to the present state, and passes at least the changes since the last state to `visit`, in any order. Fails if it
    /// could miss one, or if the schema has changed.
    fn advance(
        &mut self,
        stop: &Arc<AtomicBool>,
        visit: &mut dyn FnMut(&Change<'_>),
    ) -> Result<(), SourceError>;

    /// Ends the transaction of the current state.
    fn release(&mut self) -> Result<(), SourceError>;
}

/// Insertion, update or deletion of one row.
#[derive(Debug)]
pub struct Change<'a> {
    pub table: usize,
    /// `None` for an insertion. Only the columns of [`Feed::identity`] have a meaning.
    pub old: Option<&'a LoggedRow>,
    /// `None` for a deletion.
    pub new: Option<&'a LoggedRow>,
}

#[derive(Debug)]
pub struct LoggedRow {
    /// The row in the syntax of [`Database::read_rows`].
    pub line: Vec<u8>,
    /// Positions of the columns whose values the log lacks. They are NULL in `line`.
    pub unknown: Vec<usize>,
}

impl LoggedRow {
    /// Returns true if the values of all these columns are known.
    #[must_use]
    pub fn has(&self, columns: &[usize]) -> bool {
        !columns.iter().any(|column| self.unknown.contains(column))
    }
}

#[derive(Clone, Debug)]
pub struct FeedOptions {
    /// Size of the tables below which no feed is opened.
    pub size_min_bytes: u64,
    /// Time without [`Feed::advance`] after which the engine ends the feed, and frees its log.
    pub idle_timeout: Duration,
    pub stop: Arc<AtomicBool>,
}
