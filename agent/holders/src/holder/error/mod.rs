//! Errors of copies.

mod ipfs;
mod peer;
pub(crate) mod storage;

use std::{
    io,
    path::{Path, PathBuf},
};

use cid::Cid;
use jiff::Timestamp;
use protocol::bitswap::ScheduleError;
use snapshot::{catalog::CatalogError, name::Name, transfer::TransferError};
use store::StoreError;
use tlog::LogError;

pub use self::{ipfs::IpfsError, peer::PeerError, storage::StorageError};
use super::AddressError;

#[derive(Debug, thiserror::Error)]
pub enum CopyError {
    #[error("there is no holder {0}")]
    Unknown(Name),
    #[error("the holder {0} already exists")]
    Exists(Name),
    #[error("this home does not have all of {0}")]
    NotListed(Cid),
    /// The holder lacks a block, or sent other bytes for it.
    #[error("the holder has no undamaged copy of the block {0}")]
    Missing(Cid),
    #[error("the holder keeps the copy until {}", .0.strftime("%F %R UTC"))]
    Kept(Timestamp),
    #[error(transparent)]
    Peer(#[from] PeerError),

    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Catalog(#[from] CatalogError),
    /// The snapshot in the home cannot be read.
    #[error(transparent)]
    Transfer(#[from] TransferError),

    #[error(transparent)]
    Ipfs(Box<IpfsError>),

    #[error(transparent)]
    Log(#[from] LogError),
    #[error("{} is damaged", .0.display())]
    Damaged(PathBuf),
    #[error("cannot {verb} {}", path.display())]
    Io {
        verb: &'static str,
        path: PathBuf,
        #[source]
        cause: io::Error,
    },
    #[error("the block {0} is missing or damaged in this home")]
    DamagedBlock(Cid),
    #[error(transparent)]
    Address(#[from] AddressError),
    #[error(transparent)]
    Storage(StorageError),
    #[error("interrupted")]
    Interrupted,
}

impl From<StorageError> for CopyError {
    fn from(error: StorageError) -> Self {
        match error {
            StorageError::Interrupted => Self::Interrupted,
            StorageError::Locked(until) => Self::Kept(until),
            error => Self::Storage(error),
        }
    }
}

impl From<ScheduleError> for CopyError {
    fn from(error: ScheduleError) -> Self {
        Self::Storage(error.into())
    }
}

impl CopyError {
    /// Returns a function that converts an error of the file system.
    pub(crate) fn io(verb: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Self + use<> {
        let path = path.to_owned();
        move |cause| Self::Io { verb, path, cause }
    }
}
