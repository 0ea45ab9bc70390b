//! Deletes and overwrites rows of a live database in one transaction.

use snapshot::source::SourceError;

use super::Database;
use crate::rows::Value;

/// Open transaction that can change rows. Dropping it without [`EditableDatabase::commit`] changes nothing.
pub trait EditableDatabase: Database {
    /// Applies changes in their order. Together, they must satisfy all foreign keys. Afterwards, rows have new positions.
    fn edit(&mut self, edits: &[Edit]) -> Result<(), SourceError>;

    /// Fills a materialised view again. The inner result has the refusal of the database, after which the transaction continues.
    ///
    /// The view gets the settings of the database, so only [`EditableDatabase::commit`] and other refreshes may follow.
    fn refresh(&mut self, _schema: &str, _view: &str) -> Result<Result<(), String>, SourceError> {
        Ok(Err("this database has no materialised views".to_owned()))
    }

    /// Makes the changes durable. Returns warnings about old bytes that remain in the files of the database.
    fn commit(self: Box<Self>) -> Result<Vec<String>, SourceError>;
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

/// Address of a database whose rows can be changed.
#[derive(Clone, Debug)]
pub struct Location {
    /// URL without a password, which does not depend on the working directory.
    pub url: String,
    /// Bytes that are equal for all URLs of the database, as in [`super::Description::identity`].
    pub identity: Vec<u8>,
}
