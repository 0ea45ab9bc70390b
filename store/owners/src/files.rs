//! Traits for the files that the caller reads and writes on behalf of this crate.
//!
//! Each `source` returns the source of an export. `index` is its position among the sources.

use std::{
    collections::BTreeSet,
    fmt::Debug,
    io::{self, Read},
    path::{Path, PathBuf},
};

use protocol::paths::PathKind;
use snapshot::source::{Source, SourceError};
use tables::rows::Value;

/// Paths below the root of a tree. A directory includes all that is below it.
pub type Paths = BTreeSet<PathBuf>;

/// Function that receives the headers and the content of an entry in an archive.
pub type EntryVisitor<'a> = dyn FnMut(&[u8], &mut dyn Read) -> io::Result<()> + 'a;

/// Directories of this machine.
pub trait DiskFiles: Debug + Send + Sync {
    fn source(&self, root: &Path, only: &Paths, index: u32)
    -> Result<Box<dyn Source>, SourceError>;
}

/// Folder in a bucket.
pub trait BucketFiles: Debug + Send + Sync {
    fn url(&self) -> &str;

    /// Passes the entry at `start`, and each one below it, to `visit`.
    fn visit(
        &self,
        start: &Path,
        visit: &mut dyn FnMut(&Path, PathKind),
    ) -> Result<(), SourceError>;

    /// Passes each entry to `visit`, with bytes that change with its content. A directory comes right before its content.
    fn versions(&self, visit: &mut dyn FnMut(&Path, &[u8])) -> Result<(), SourceError>;

    fn has_file(&self, path: &Path) -> Result<bool, SourceError>;

    fn source(&self, only: &Paths, index: u32) -> Result<Box<dyn Source>, SourceError>;
}

/// Tree in a snapshot.
pub trait StoredFiles: Debug + Send + Sync {
    fn name(&self) -> &str;

    fn list(&self, visit: &mut dyn FnMut(&Path, PathKind)) -> Result<(), SourceError>;

    fn read_entries(&self, visit: &mut EntryVisitor<'_>) -> Result<(), SourceError>;

    fn source<'a>(&self, only: Option<&Paths>, index: u32) -> Box<dyn Source + 'a>
    where
        Self: 'a;
}

/// Workbook of a spreadsheet, in memory.
pub trait Workbook: Default {
    /// Adds a table, and returns the name of its sheet. Each column has a name and a type in SQL.
    fn add_table(
        &mut self,
        name: &str,
        columns: &[(&str, &str)],
        rows: &[Vec<Option<Value<'_>>>],
    ) -> io::Result<String>;

    /// Returns the file, and remarks about the values that did not fit as they are.
    fn finish(self) -> io::Result<(Vec<u8>, Vec<String>)>;
}
