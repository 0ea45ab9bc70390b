//! Plain formats: restores tables as CSV, JSON Lines, JSON or a workbook.
//!
//! A [`FolderTarget`] writes a file for each table of a source, or one workbook. A [`TableTarget`] writes a single table
//! or workbook to any [`std::io::Write`]. The rows of all sources are decoded to the same values, and then encoded: see
//! `docs/databases.md` for the form of each value.

mod copy;
pub(crate) mod decode;
pub(crate) mod encode;
pub(crate) mod file;
mod folder;
mod formula;
mod long_value;
mod object;
mod rows;
mod sqlite;
mod table;
mod tally;
mod workbook;

pub use encode::{put_csv, put_quoted_csv};
pub use folder::{FolderTarget, file_name};
pub use table::TableTarget;
pub use workbook::Workbook;

use std::ffi::OsStr;

use snapshot::target::{Target, TargetError};

/// Refuses a URL such as `csv:FILE` as a target: the tables of a source become files in a directory.
pub(crate) fn refuse_url(given: &OsStr) -> Result<Box<dyn Target>, TargetError> {
    Err(TargetError::Unsuitable(format!(
        "cannot restore to {}: only a directory can take plain files",
        given.display()
    )))
}
