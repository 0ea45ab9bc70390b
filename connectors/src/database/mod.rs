//! Databases whose tables can be read several times: a transaction of a live source, or a source in a snapshot.
//!
//! An export reads each table once, and does not look into its rows. Selecting and masking rows needs more passes, and the
//! values of each row.

mod declared;
mod edit;
mod file;
pub mod memory;
mod row;
pub mod sql;
mod stored;

use std::{ops::ControlFlow, path::PathBuf};

use protocol::manifest::{Column, SourceMeta, TableKeys};
use snapshot::source::SourceError;

pub use edit::{Edit, EditableDatabase, Location, open_to_edit};
pub(crate) use file::FileDatabase;
pub use row::{MalformedRow, RowCodec, Value, ValueKind};
pub use stored::StoredDatabase;
pub(crate) use stored::origin;

pub use crate::plain::decode::RowSyntax;
use crate::{
    postgres::name::{COPY_TAIL, CopyHead},
    sqlite,
};

/// Name of the stream with the large objects of PostgreSQL.
pub const LARGE_OBJECTS: &str = "large objects";

/// Function that receives each line of a stream with its newline.
pub type LineVisitor<'a> = dyn FnMut(&[u8]) -> ControlFlow<()> + 'a;

/// Consistent state of a database. Each pass over a table returns the same rows in the same order.
pub trait Database: Send {
    fn description(&self) -> &Description;

    /// Returns the files of this machine that can contain its rows, without symbolic links. Some may not exist.
    fn files(&self) -> Vec<PathBuf> {
        Vec::new()
    }

    /// Passes the rows of a table to `visit`, in the syntax of its stream.
    fn read_rows(&mut self, scan: Scan<'_>, visit: &mut LineVisitor<'_>)
    -> Result<(), SourceError>;

    /// Passes the statements that create the large objects to `visit`.
    fn read_large_objects(&mut self, _visit: &mut LineVisitor<'_>) -> Result<(), SourceError> {
        Ok(())
    }

    /// Evaluates a condition in the SQL of the engine for each row of a table. Returns `None` if no engine is running.
    fn evaluate(
        &mut self,
        _table: usize,
        _condition: &str,
        _visit: &mut dyn FnMut(bool),
    ) -> Option<Result<(), SourceError>> {
        None
    }
}

/// Lends a database to code that takes one in a box.
impl<D: Database + ?Sized> Database for &mut D {
    fn description(&self) -> &Description {
        (**self).description()
    }

    fn files(&self) -> Vec<PathBuf> {
        (**self).files()
    }

    fn read_rows(
        &mut self,
        scan: Scan<'_>,
        visit: &mut LineVisitor<'_>,
    ) -> Result<(), SourceError> {
        (**self).read_rows(scan, visit)
    }

    fn read_large_objects(&mut self, visit: &mut LineVisitor<'_>) -> Result<(), SourceError> {
        (**self).read_large_objects(visit)
    }

    fn evaluate(
        &mut self,
        table: usize,
        condition: &str,
        visit: &mut dyn FnMut(bool),
    ) -> Option<Result<(), SourceError>> {
        (**self).evaluate(table, condition, visit)
    }
}

/// Options for reading the rows of a table.
#[derive(Clone, Copy, Debug)]
pub struct Scan<'a> {
    /// Index in [`Description::tables`].
    pub table: usize,
    /// Positions of the columns that the caller needs. The others may be NULL.
    pub columns: Option<&'a [usize]>,
    /// Number of rows that the caller needs. Without it, the database may be unusable after a visitor has ended the pass.
    pub limit: Option<u64>,
}

impl Scan<'_> {
    /// Returns a pass over all rows and columns.
    #[must_use]
    pub fn all(table: usize) -> Self {
        Self {
            table,
            columns: None,
            limit: None,
        }
    }
}

/// Everything in a database but its rows.
#[derive(Clone, Debug)]
pub struct Description {
    /// See [`snapshot::source::Source::identity`].
    pub identity: Vec<u8>,
    pub source: SourceMeta,
    pub syntax: RowSyntax,
    /// SQL before the rows. Empty for plain files.
    pub before: String,
    /// SQL after the rows.
    pub after: String,
    pub tables: Vec<TableDescription>,
    pub has_large_objects: bool,
}

/// Table with rows of its own.
#[derive(Clone, Debug)]
pub struct TableDescription {
    /// Name of its stream.
    pub name: String,
    /// Columns. The generated ones, which have no value in a row, come last.
    pub columns: Vec<Column>,
    pub keys: TableKeys,
}

impl TableDescription {
    /// Iterates over the columns that have a value in each row.
    pub fn row_columns(&self) -> impl Iterator<Item = &Column> {
        self.columns
            .iter()
            .filter(|column| column.generated.is_none())
    }

    /// Returns the parts of the stream before and after the rows, or `None` if a name is malformed. PostgreSQL inserts the rows
    /// through the table `into`.
    #[must_use]
    pub fn head_and_tail(&self, syntax: RowSyntax, into: &str) -> Option<(String, Vec<u8>)> {
        Some(match syntax {
            RowSyntax::Copy => {
                let head = CopyHead {
                    table: crate::postgres::name::TableName::parse(into)?,
                    columns: self
                        .row_columns()
                        .map(|column| column.name.clone())
                        .collect(),
                };
                (head.encode(), COPY_TAIL.to_vec())
            }
            RowSyntax::Sqlite(_) => {
                let table = self.in_sqlite();
                (table.head(), table.tail().into_bytes())
            }
            RowSyntax::Object => Default::default(),
        })
    }

    pub(crate) fn in_sqlite(&self) -> sqlite::table::Table {
        sqlite::table::Table {
            name: self.name.clone(),
            columns: self.row_columns().cloned().collect(),
        }
    }
}
