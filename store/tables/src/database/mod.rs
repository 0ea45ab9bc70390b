//! Traits of a database: one state of it to read, and a transaction that changes rows.

mod engines;
pub mod feed;
pub mod lookup;
mod versions;
mod writer;

use std::{collections::BTreeSet, ops::ControlFlow, path::PathBuf};

use protocol::manifest::SourceMeta;
use snapshot::source::SourceError;

pub use self::{
    engines::{Engines, Location},
    lookup::{Term, Test},
    versions::{VersionScan, VersionVisitor, parse_version},
    writer::{Edit, Intent, Record, Shape, SideEffect, TableChange, Triggers, Writer, fields},
};
use crate::rows::{RowSyntax, TableDescription};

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

    /// Gives each table the name in `names` that its server takes for the same, so that its rows compare with those of a snapshot.
    fn adopt_names(&mut self, _names: &[String]) -> Result<(), SourceError> {
        Ok(())
    }

    /// Passes the rows of a table to `visit`, in the syntax of its stream.
    fn read_rows(&mut self, scan: Scan<'_>, visit: &mut LineVisitor<'_>)
    -> Result<(), SourceError>;

    /// Returns the size of the tables in bytes, if a running engine can answer [`Database::read_matching`].
    fn size_for_lookups(&mut self) -> Option<u64> {
        None
    }

    /// Passes the rows that match any term to `visit`, in the same order as [`Database::read_rows`]. Returns `None` if the
    /// engine cannot select the rows of this table.
    fn read_matching(
        &mut self,
        _scan: Scan<'_>,
        _terms: &[Term],
        _visit: &mut LineVisitor<'_>,
    ) -> Option<Result<(), SourceError>> {
        None
    }

    /// Passes the rows of a table to `visit` with their versions, as [`Database::read_rows`] does unless they may merge.
    /// A version can change although the values stay. Returns `None` if the caller must hash the rows itself.
    fn read_versions(
        &mut self,
        _scan: VersionScan<'_>,
        _visit: &mut VersionVisitor<'_>,
    ) -> Option<Result<(), SourceError>> {
        None
    }

    /// Returns true if the server is known to replay the changes of another one, so that its state can be of any age.
    fn is_standby(&mut self) -> Result<bool, SourceError> {
        Ok(false)
    }

    /// Returns a text that all states of one [`feed::Feed`] share. It differs for another server or schema.
    fn basis(&mut self) -> Result<String, SourceError> {
        Ok(String::new())
    }

    /// Says that the caller needs only these large objects. Later passes may leave out the others.
    fn limit_large_objects(&mut self, _ids: &BTreeSet<u32>) {}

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

    fn adopt_names(&mut self, names: &[String]) -> Result<(), SourceError> {
        (**self).adopt_names(names)
    }

    fn read_rows(
        &mut self,
        scan: Scan<'_>,
        visit: &mut LineVisitor<'_>,
    ) -> Result<(), SourceError> {
        (**self).read_rows(scan, visit)
    }

    fn size_for_lookups(&mut self) -> Option<u64> {
        (**self).size_for_lookups()
    }

    fn read_matching(
        &mut self,
        scan: Scan<'_>,
        terms: &[Term],
        visit: &mut LineVisitor<'_>,
    ) -> Option<Result<(), SourceError>> {
        (**self).read_matching(scan, terms, visit)
    }

    fn read_versions(
        &mut self,
        scan: VersionScan<'_>,
        visit: &mut VersionVisitor<'_>,
    ) -> Option<Result<(), SourceError>> {
        (**self).read_versions(scan, visit)
    }

    fn is_standby(&mut self) -> Result<bool, SourceError> {
        (**self).is_standby()
    }

    fn basis(&mut self) -> Result<String, SourceError> {
        (**self).basis()
    }

    fn limit_large_objects(&mut self, ids: &BTreeSet<u32>) {
        (**self).limit_large_objects(ids);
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
    /// Collation of the texts that name none. A snapshot does not record it.
    pub collation: Option<String>,
    /// Advice for a column whose name identifies a person, if a new name may not be the remedy.
    pub renaming_hint: Option<&'static str>,
}
