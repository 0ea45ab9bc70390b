//! One JSON file with the schema and the rows of a database, and folders of plain files as sources.
//!
//! [`write()`] turns the streams of any source with tables into the file. [`FileSource`] turns the file into the same streams
//! again, byte for byte. `docs/json-format.md` specifies the file.

mod check;
mod folder;
mod package;
mod read;
mod row;
mod scan;
mod table_file;
mod write;

use protocol::manifest::{Engine, StreamKind};
use serde::{Deserialize, Serialize};
use snapshot::source::SourceError;
use tables::rows::RowSyntax;

pub use self::{
    folder::FolderSource,
    package::PACKAGE,
    read::{Edits, FileSource},
    write::{Written, write},
};
use crate::registry;

/// Value of the member `format`.
const FORMAT: &str = "souverain export";
const VERSION: u64 = 1;

/// Members with the streams, in their order: the name, the kind of the streams, and the member that has their lines.
const SECTIONS: [(&str, StreamKind, &str); 3] = [
    ("before", StreamKind::Before, "sql"),
    ("tables", StreamKind::Table, "rows"),
    ("after", StreamKind::After, "sql"),
];

const CHANGED: &str = "the file changed after it was written";

/// Number of bytes to collect before passing them on.
const BATCH_LEN: usize = 256 << 10;

/// Time and place of an export. They decide which erasures apply to its rows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Origin {
    /// Start of the export, RFC 3339 in UTC.
    pub created: String,
    /// Peer id of the node, or `none`.
    pub node: String,
    /// Session id of the export, a UUIDv7.
    pub session: String,
    pub program: String,
}

/// Errors of reading a file or a folder.
#[derive(Debug, thiserror::Error)]
pub enum DocumentError {
    #[error("cannot read {name}")]
    Io {
        name: String,
        #[source]
        cause: std::io::Error,
    },
    #[error("cannot read {name}: line {line}: {problem}")]
    Malformed {
        name: String,
        line: u64,
        problem: String,
    },
    #[error("cannot read {name}: line {line}: the file ends too early")]
    Truncated { name: String, line: u64 },
    /// The file is well-formed, but differs from its checks.
    #[error("cannot import {name}: line {line}: {problem}")]
    Edited {
        name: String,
        line: u64,
        problem: String,
    },
    /// A file of a folder differs from its hash.
    #[error("cannot import {name}: {CHANGED}")]
    Changed { name: String },
    #[error("cannot read {name}: {what} is of a later version of this program")]
    LaterVersion { name: String, what: String },
    #[error("cannot import {name}: {problem}")]
    Folder { name: String, problem: String },
}

impl From<DocumentError> for SourceError {
    fn from(error: DocumentError) -> Self {
        Self::Rows(Box::new(error))
    }
}

/// Returns the syntax of the tables of an engine, or `None` if it is unknown or has no tables.
fn syntax_of(engine: &Engine) -> Option<RowSyntax> {
    registry::of(engine).ok()?.syntax()
}
