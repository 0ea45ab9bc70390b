//! Transaction in an existing database, for imports into its tables and for live copies.
//!
//! ```text
//! catalog, execute ─▶ prepare ─▶ clear, insert, advance ─▶ finish ─▶ execute ─▶ commit
//! ```

use std::time::Duration;

use snapshot::target::TargetError;
use tables::values::Value;

use super::catalog::{Catalog, Sequence, Table, TableName};

/// Size in bytes at which a batch of rows is best passed on.
pub const BATCH_SIZE: usize = 256 << 10;

/// Source of batches, which returns `None` at its end. A batch has whole rows of an [`Encoder`], each in one line.
pub type Batches<'a> = dyn FnMut() -> Result<Option<Vec<u8>>, TargetError> + 'a;

/// Function that receives the values of each row.
pub type RowVisitor<'a> = dyn FnMut(&[Value<'_>]) -> Result<(), TargetError> + 'a;

/// Open transaction. Dropping it without a commit changes no row. After an error, it can only be dropped, or
/// rolled back to a savepoint.
///
/// Columns are indexes in [`Table::columns`].
pub trait Session {
    /// Reads the tables as they are now. Between [`Session::prepare`] and [`Session::finish`], foreign keys can be missing.
    fn catalog(&mut self) -> Result<Catalog, TargetError>;

    fn count(&mut self, table: &Table) -> Result<u64, TargetError>;

    /// Passes some columns of all rows to `visit`, in any order, as the codec of the engine reads them for their kinds.
    fn read(
        &mut self,
        table: &Table,
        columns: &[usize],
        visit: &mut RowVisitor<'_>,
    ) -> Result<(), TargetError>;

    /// Runs one statement that this program has written, and returns the number of rows that it has changed.
    fn execute(&mut self, sql: &str) -> Result<u64, TargetError>;

    /// Runs one query that this program has written, and returns all values as text.
    fn query(&mut self, sql: &str) -> Result<Vec<Vec<Option<String>>>, TargetError>;

    /// Returns false if a statement that changes the schema commits itself and all before it. The session then goes on in a
    /// new transaction.
    fn has_transactional_ddl(&self) -> bool;

    /// Names all tables whose rows will change. Keeps other writers out of them, and suspends their foreign keys until
    /// [`Session::finish`], so that no change cascades. With [`Mode::Inspect`], only fails for tables that cannot be loaded.
    ///
    /// An account that does not own the tables may be unable to suspend keys. So callers insert parents first where they can.
    fn prepare(&mut self, tables: &[&Table]) -> Result<(), TargetError>;

    /// Deletes all rows of these tables, and of no others.
    fn clear(&mut self, tables: &[&Table]) -> Result<(), TargetError>;

    /// Returns the encoder for rows with these columns.
    fn encoder(&self, table: &Table, columns: &[usize]) -> Box<dyn Encoder>;

    /// Adds rows, and returns their number. The other columns get their defaults. Needs only the names in `table`, which
    /// can be temporary.
    fn insert(
        &mut self,
        table: &Table,
        columns: &[usize],
        rows: &mut Batches<'_>,
    ) -> Result<u64, TargetError>;

    /// Records the next value of the source's counter for a column. Does nothing if the column has no counter.
    fn advance(&mut self, table: &Table, column: usize, next: i128);

    /// Lists the sequences that [`Session::advance_sequence`] can move.
    fn sequences(&mut self) -> Result<Vec<Sequence>, TargetError> {
        Ok(Vec::new())
    }

    /// Records the next value of the source for one of [`Session::sequences`].
    fn advance_sequence(&mut self, _name: &TableName, _next: i128) {}

    /// Checks all foreign keys from and to the prepared tables, and restores what [`Session::prepare`] has suspended.
    /// Their counters move past the largest values and to those of [`Session::advance`], and never back.
    fn finish(&mut self) -> Result<Remarks, TargetError>;

    /// Makes the changes visible and durable. Calls [`Session::finish`] if the caller has not.
    fn commit(self: Box<Self>) -> Result<(), TargetError>;
}

/// Writes rows for one table of a session, on any thread.
pub trait Encoder: Send {
    /// Appends the value for a position in the encoder's list of columns. The positions of a row must come in their order.
    ///
    /// The value must fit its column. Each column also takes [`Value::Text`] in the spelling of its engine. An array takes
    /// [`Value::Json`], as the codec of its engine reads it.
    fn value(&mut self, position: usize, value: Value<'_>, out: &mut Vec<u8>);

    fn end_row(&mut self, out: &mut Vec<u8>) {
        out.push(b'\n');
    }
}

#[derive(Clone, Copy, Debug)]
pub struct SessionOptions {
    pub mode: Mode,
    /// Time for which a statement waits for other sessions.
    pub lock_timeout: Duration,
}

/// Purpose of a session. Only one session that writes is open in a database at a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// Reads one state, and changes nothing. A database file that does not exist has no tables.
    Inspect,
    /// Loads many rows. Readers may have to wait. Triggers do not run, as far as the engine and the account allow that.
    Load,
    /// Changes rows while others read them. Triggers run. Creates a database file that does not exist.
    Live,
}

/// Messages of a session for the user.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Remarks {
    /// Possible differences from the source, such as values that a trigger has set.
    pub warnings: Vec<String>,
    /// Remarks that mean no difference, such as triggers that did not run.
    pub cautions: Vec<String>,
}

impl SessionOptions {
    /// Returns options that wait a minute for locks.
    #[must_use]
    pub fn new(mode: Mode) -> Self {
        Self {
            mode,
            lock_timeout: Duration::from_secs(60),
        }
    }
}
