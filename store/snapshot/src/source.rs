//! Interface of data sources, from which exports read.

use std::path::{Path, PathBuf};

use protocol::{manifest::SourceMeta, selection::Selection};

use crate::{
    catalog::series::{FileSizes, Mount},
    import::ImportError,
    writing::{SnapshotWriter, Stopped},
};

/// A source of data that can be exported.
pub trait Source: Send {
    /// Returns the approximate size in bytes for the progress display, or `None` if computing it would take long.
    fn size_hint(&self) -> Option<u64>;

    /// Returns bytes that identify the source in later exports: its absolute path, or its address without login.
    fn identity(&self) -> Vec<u8>;

    /// Returns the rules by which the export chooses a part of the source.
    fn selection(&self) -> Selection {
        Selection::default()
    }

    /// Returns bytes that identify the source, and the tables or files that were chosen from it. A snapshot of a few tables is
    /// no later version of the whole database, so retention rules must not keep it instead.
    fn part_identity(&self) -> Vec<u8> {
        let mut identity = self.identity();
        for rule in &self.selection().only {
            identity.push(0);
            identity.extend_from_slice(rule.as_bytes());
        }
        identity
    }

    /// Returns the names of the tables whose rows are deleted routinely. Their size does not count when exports are compared.
    fn purged_tables(&self) -> Vec<String> {
        Vec::new()
    }

    /// Makes [`read`](Self::read) also measure the directories at which disks were mounted in the last export.
    fn watch_mounts(&mut self, _former: &[Mount]) {}

    /// Returns the sizes that [`read`](Self::read) has measured, with the present and the former mount points.
    fn file_sizes(&self) -> FileSizes {
        FileSizes::default()
    }

    /// Writes all streams of the source to `output`.
    fn read(&mut self, output: &SnapshotWriter) -> Result<SourceMeta, SourceError>;
}

/// Errors of reading a source.
#[derive(Debug, thiserror::Error)]
pub enum SourceError {
    #[error(transparent)]
    Stopped(#[from] Stopped),
    /// The source is a snapshot, which cannot be read.
    #[error(transparent)]
    Snapshot(#[from] Box<ImportError>),
    /// A step that selects or changes rows failed.
    #[error(transparent)]
    Rows(Box<dyn std::error::Error + Send + Sync>),
    #[error("unknown source {0:?}")]
    Unknown(String),
    /// The path is a device, a socket or a pipe.
    #[error("cannot export {}: it is neither a directory nor a regular file", path.display())]
    Special { path: PathBuf },
    #[error("cannot export {}: it is in the home of a node, which contains keys", path.display())]
    Home { path: PathBuf },
    #[error("cannot read {}", path.display())]
    Io {
        path: PathBuf,
        #[source]
        cause: std::io::Error,
    },
    /// The content of a file is not in its format.
    #[error("cannot read {}: {problem}", path.display())]
    Malformed {
        path: PathBuf,
        /// Line, column and cause.
        problem: String,
    },
    /// A file cannot be read in the dialect that was detected or given.
    #[error("cannot read {}: {problem}", path.display())]
    Dialect {
        path: PathBuf,
        problem: String,
        /// Option or change of the file that settles the problem.
        hint: String,
    },
    /// The database returned an error or closed the connection.
    #[error("{what}")]
    Database {
        /// Failed operation.
        what: String,
        /// Advice for the user, from the connector.
        hint: Option<String>,
        #[source]
        cause: Box<dyn std::error::Error + Send + Sync>,
    },
    /// A value is too large for the SQL scripts of its database.
    #[error("{what}")]
    TooLarge { what: String },
    #[error("no table matches {pattern:?}")]
    NoTable {
        pattern: String,
        /// Most similar name of a table.
        nearest: Option<String>,
    },
    /// The list of files to export chooses nothing.
    #[error("{what}")]
    NoListedPath { what: String },
    #[error("standard input is empty")]
    EmptyInput,
    /// The source contains something that cannot be exported without loss.
    #[error("{what}")]
    Unsupported { what: String },
}

impl SourceError {
    /// Returns the conversion of a failure to read `path`.
    pub fn unreadable(path: &Path) -> impl Fn(std::io::Error) -> Self + Copy {
        move |cause| Self::Io {
            path: path.to_owned(),
            cause,
        }
    }

    /// Returns advice for the user.
    #[must_use]
    pub fn hint(&self) -> Option<String> {
        match self {
            Self::Database { hint, .. } => hint.clone(),
            Self::Dialect { hint, .. } => Some(hint.clone()),
            Self::NoTable { nearest, .. } => {
                let nearest = nearest.as_ref()?;
                Some(format!("the nearest name is {nearest:?}"))
            }
            Self::NoListedPath { .. } => {
                Some("write one path per line, relative to the source".to_owned())
            }
            Self::EmptyInput => Some(
                "the command that writes it may have failed; in scripts, use `set -o pipefail`"
                    .to_owned(),
            ),
            Self::TooLarge { .. } => Some(
                "keep values of hundreds of megabytes as files, and export these as a directory"
                    .to_owned(),
            ),
            _ => None,
        }
    }
}
