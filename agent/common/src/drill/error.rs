//! Reasons why a drill cannot begin, or why one of its phases fails.

use std::{
    io,
    path::{Path, PathBuf},
    process::ExitStatus,
};

use connectors::connector::ScratchError;
use holders::{copies::CopyError, puller::PullerError};
use network::lock::StartError;
use snapshot::{
    blocks::BlocksError, contents::ContentsError, import::ImportError, open::OpenSnapshotError,
    source::SourceError, transfer::TransferError,
};
use store::StoreError;

use crate::migrate::MigrateError;

#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum DrillError {
    #[error("cannot block {name:?}: it is no holder, peer, place or operator that this home knows")]
    UnknownProvider { name: String },
    #[error(
        "{name:?} is neither `home`, a holder, a peer, a gateway, nor an existing file or directory"
    )]
    UnknownHolder { name: String },
    #[error("no holder is left that has the snapshot")]
    NoHolder,
    #[error("cannot fetch the snapshot from the network")]
    Pull(#[source] PullerError),
    #[error("cannot fetch the snapshot from the holder {name}")]
    Holder {
        name: String,
        #[source]
        cause: Box<CopyError>,
    },
    #[error("cannot use the peer id of this home")]
    Node(#[source] StartError),
    #[error("cannot read the live source {location}: {reason}")]
    Live { location: String, reason: String },
    #[error("the snapshot contains no table and no file, so the drill proves nothing")]
    Empty,
    #[error("the snapshot has no source {name:?}")]
    UnknownSource { name: String },
    #[error("cannot choose one of {count} sources for {what}")]
    Ambiguous { what: &'static str, count: usize },
    #[error(transparent)]
    Server(#[from] ScratchError),
    #[error("the recover.sh of the snapshot is not the one of this program")]
    OtherScript,
    /// Another program failed.
    #[error("{tool} failed with {status}: {message}")]
    Tool {
        tool: &'static str,
        status: ExitStatus,
        /// End of its standard error.
        message: String,
    },
    #[error("{tool} did not finish in time, and was stopped")]
    Timeout { tool: &'static str },
    #[error("the data that {by} restored differs from the manifest: {}", streams.join(", "))]
    Differs {
        by: &'static str,
        /// Names of the first streams that differ.
        streams: Vec<String>,
    },
    #[error("the check {check:?} failed: {reason}")]
    Check { check: String, reason: String },
    #[error("cannot use {}", path.display())]
    Io {
        path: PathBuf,
        #[source]
        cause: io::Error,
    },
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Blocks(#[from] BlocksError),
    #[error(transparent)]
    Transfer(#[from] TransferError),
    #[error(transparent)]
    Open(#[from] OpenSnapshotError),
    #[error(transparent)]
    Import(#[from] ImportError),
    #[error(transparent)]
    Contents(#[from] ContentsError),
    #[error(transparent)]
    ReadBack(#[from] MigrateError),
    #[error(transparent)]
    Source(#[from] SourceError),
    /// The caller could not apply the erasures.
    #[error("cannot leave out the rows of erased persons: {0}")]
    Erasures(String),
    #[error("interrupted")]
    Interrupted,
}

pub(super) fn at(path: &Path) -> impl FnOnce(io::Error) -> DrillError + use<> {
    let path = path.to_owned();
    move |cause| DrillError::Io { path, cause }
}
