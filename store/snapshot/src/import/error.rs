//! Errors of an import.

use std::path::PathBuf;

use protocol::manifest::Stream;

use crate::{
    blocks::BlocksError,
    contents::ContentsError,
    reading::{
        StreamDamage,
        content::{StreamContent, StreamFailure},
    },
    target::TargetError,
};

/// Error of an import. The targets are unchanged, except after [`ImportError::PartlyDone`].
#[derive(Debug, thiserror::Error)]
pub enum ImportError {
    #[error(transparent)]
    Blocks(#[from] BlocksError),
    #[error(transparent)]
    Target(#[from] TargetError),
    #[error(transparent)]
    Contents(#[from] ContentsError),
    /// A part of a stream is damaged.
    #[error("{0}")]
    Damaged(StreamDamage),
    /// The schema of a database is damaged, so there are no tables to restore undamaged rows to.
    #[error("the schema is damaged: {0}")]
    SchemaDamaged(StreamDamage),
    /// A stream differs from its description in the manifest.
    #[error("stream {stream}: the manifest says {what} {expected}, found {found}")]
    ManifestMismatch {
        /// Name of the stream.
        stream: String,
        /// Property that differs.
        what: &'static str,
        /// Value in the manifest.
        expected: String,
        /// Value of the stream.
        found: String,
    },
    /// The snapshot has no source or stream with this name.
    #[error("unknown {what} {name}; the snapshot contains: {known}")]
    UnknownName {
        /// `source` or `stream`.
        what: &'static str,
        name: String,
        known: String,
    },
    #[error("each of several targets needs the name of its source")]
    UnnamedTarget,
    #[error("cannot give a source standard output as its own target")]
    NamedOutput,
    #[error("source {0} has two targets")]
    TwoTargets(String),
    #[error("source {0} is selected, but has no target")]
    NoTarget(String),
    #[error("source {0} has a target, but nothing of it is selected")]
    UnusedTarget(String),
    #[error("there are no owners and privileges to restore to this target")]
    NoGrants,
    /// The snapshot has several sources, but the target takes only one.
    #[error("cannot restore several sources to one target: {known}")]
    SeveralSources {
        /// Names of the sources.
        known: String,
        /// Names of the sources that cannot be restored below a directory.
        unfit: String,
    },
    /// Some of several sources cannot be restored below a directory.
    #[error("cannot restore {unfit} into a directory")]
    UnfitForDirectory {
        /// Sources whose names are not valid as file names.
        unfit: String,
        /// The other sources.
        fit: String,
    },
    /// Refuses to replace a directory of several restored sources with a single source.
    #[error("cannot replace {} with {source_name} alone: it contains {restored} of this snapshot", directory.display())]
    SharedDirectory {
        /// The target.
        directory: PathBuf,
        /// The only source that was chosen.
        source_name: String,
        /// Names of the restored sources in the directory.
        restored: String,
        /// The place of the chosen source in the directory.
        own: PathBuf,
    },
    /// A source could not be committed after others had been.
    #[error("restored only {done} of {all} sources")]
    PartlyDone {
        /// Number of committed sources.
        done: usize,
        /// Number of all sources.
        all: usize,
        /// Error of the source that failed.
        #[source]
        cause: TargetError,
    },
    #[error("interrupted")]
    Interrupted,
}

pub(super) fn manifest_mismatch(
    stream: &Stream,
    what: &'static str,
    expected: impl ToString,
    found: impl ToString,
) -> ImportError {
    ImportError::ManifestMismatch {
        stream: stream.meta.name.clone(),
        what,
        expected: expected.to_string(),
        found: found.to_string(),
    }
}

impl From<StreamFailure> for ImportError {
    fn from(failure: StreamFailure) -> Self {
        match failure {
            StreamFailure::Blocks(cause) => Self::Blocks(cause),
            StreamFailure::Damaged(damage) => Self::Damaged(damage),
            StreamFailure::Length {
                stream,
                expected,
                found,
            } => Self::ManifestMismatch {
                stream,
                what: "bytes",
                expected: expected.to_string(),
                found: found.to_string(),
            },
            StreamFailure::Interrupted => Self::Interrupted,
        }
    }
}

impl StreamContent<'_> {
    /// Returns the reason why a target refused the content. An error of the content takes precedence.
    pub(super) fn explain(&mut self, refusal: TargetError) -> ImportError {
        self.failure.take().map_or(refusal.into(), Into::into)
    }
}
