//! Compares restored files and SQLite databases with their originals.

use std::path::Path;

use connectors::{files, sqlite};

use crate::Error;

/// Returns a hash of the schema and the rows of a SQLite database, which does not depend on the layout of its file.
pub fn database_hash(path: &Path) -> Result<String, Error> {
    Ok(sqlite::compare::content_hash(path)?.to_string())
}

/// Counts the places in which two directories differ: in contents, modes, times or links.
pub fn differing_files(original: &Path, restored: &Path) -> Result<usize, Error> {
    Ok(files::compare::compare(original, restored)?.len())
}
