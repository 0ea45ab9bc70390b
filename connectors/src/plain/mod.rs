//! Plain formats: restores tables as CSV, JSON Lines or JSON.
//!
//! A [`FolderTarget`] writes a file for each table of a source. A [`TableTarget`] writes a single table to any
//! [`std::io::Write`]. The rows of all sources are decoded to the same values, and then encoded: see
//! `docs/databases.md` for the form of each value.

mod copy;
pub(crate) mod decode;
pub(crate) mod encode;
pub(crate) mod file;
mod folder;
mod object;
mod sqlite;
mod table;

pub use encode::put_csv;
pub use folder::{FolderTarget, file_name};
pub use table::TableTarget;

use std::ffi::OsStr;

use snapshot::target::{Target, TargetError};

/// Refuses a URL such as `csv:FILE` as a target: the tables of a source become files in a directory.
pub(crate) fn refuse_url(given: &OsStr) -> Result<Box<dyn Target>, TargetError> {
    Err(TargetError::Unsuitable(format!(
        "cannot restore to {}: only a directory can take plain files",
        given.display()
    )))
}
