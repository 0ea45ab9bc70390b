//! Errors of the store.

use std::{
    io,
    path::{Path, PathBuf},
};

use cid::Cid;
use protocol::log::{tile::TileError, tree::TreeError};

/// Error of a store operation.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// Another process has the store open. Retry later.
    #[error("the store is in use by process {pid} ({purpose})")]
    InUse {
        /// Id of that process.
        pid: u32,
        /// Name of the operation that it runs.
        purpose: String,
    },
    /// Another process writes to a store in a shared state. Retry later.
    #[error("the store is in use by another server or command")]
    Leased,
    /// The bucket or the database of a shared state has failed. This says nothing about the data.
    #[error("cannot reach the store")]
    Unavailable(#[source] io::Error),
    #[error("{0} needs a home on a disk, and does not work in a shared state")]
    NeedsDisk(&'static str),
    #[error(
        "a shared state cannot have erasable snapshots, because backups of its database would keep their keys"
    )]
    Erasable,
    #[error("cannot open the store: the system clock shows a year before 1970")]
    Clock,
    /// The home has no store.
    #[error("there is no store in {}", home.display())]
    Missing {
        /// Path of the home.
        home: PathBuf,
    },
    /// The disk is full. Earlier writes are kept, and can be committed once there is space.
    #[error(
        "no space left for the store: {blocks_durable} blocks are durable, {blocks_pending} more wait for a commit"
    )]
    Full {
        /// Number of durable blocks.
        blocks_durable: u64,
        /// Number of blocks that wait for the next commit.
        blocks_pending: u64,
        /// Error of the operating system.
        #[source]
        cause: io::Error,
    },
    #[error("the home would exceed its quota of {limit} bytes")]
    OverQuota { limit: u64 },
    /// The disk is full, and the log entry was not stored.
    #[error("no space left for {}", path.display())]
    LogFull {
        /// Path of the log file.
        path: PathBuf,
        /// Error of the operating system.
        #[source]
        cause: io::Error,
    },
    /// The archive with these log entries is missing.
    #[error("entries {first} to {last} are in the archive {}, which is missing", path.display())]
    ArchiveMissing {
        /// Index of the first entry in the archive.
        first: u64,
        /// Index of the last entry.
        last: u64,
        /// Root CID of the archive.
        root: Cid,
        /// Expected path of the archive.
        path: PathBuf,
    },
    /// A hash or proof was requested that the log's tree does not have.
    #[error(transparent)]
    Tree(#[from] TreeError),
    /// A tile is malformed or does not match its log.
    #[error(transparent)]
    Tile(#[from] TileError),
    /// A file operation failed.
    #[error("cannot {what} {}", path.display())]
    Io {
        /// Verb for the operation, such as "read".
        what: &'static str,
        /// Path of the file.
        path: PathBuf,
        /// Error of the operating system.
        #[source]
        cause: io::Error,
    },
    /// A file has content that the store never writes, not even in a crash.
    #[error("{} is damaged: {what}", path.display())]
    Damaged {
        /// Path of the file.
        path: PathBuf,
        /// Description of the damage.
        what: String,
    },
    /// The stored bytes of a block do not match its CID.
    #[error("the stored copy of {cid} is damaged")]
    DamagedBlock {
        /// CID of the block.
        cid: Cid,
    },
    /// The store has the format of another version of this program.
    #[error(
        "the store has format version {found}, but this program supports only versions up to {known}"
    )]
    Schema {
        /// Format version of the store.
        found: String,
        /// Latest version that this program supports.
        known: u32,
    },
    /// The store is open for reading only.
    #[error("the store is open for reading only")]
    ReadOnly,
    /// An earlier write failed, so that the state of the disk is unknown. Open the store again.
    #[error("an earlier write to the store failed; open it again")]
    Stopped,
    /// A key or value exceeds its size limit.
    #[error("{what} of {size} bytes is larger than the limit of {limit}")]
    TooLarge {
        /// Name of the key or value.
        what: &'static str,
        /// Size in bytes.
        size: usize,
        /// Largest size in bytes.
        limit: usize,
    },
    /// A transaction stages too much data for one commit.
    #[error("too much data waits for a commit: the limit is {limit} bytes")]
    TooMuchPending {
        /// Limit in bytes.
        limit: usize,
    },
    /// The home is not writable, and the temporary copy of the index that a reader then needs cannot be created.
    #[error("the home is not writable, and its index cannot be copied to {}", path.display())]
    NoCopy {
        /// Directory for temporary files.
        path: PathBuf,
        /// Error of the operating system.
        #[source]
        cause: io::Error,
    },
    /// The process that has the store open sent an invalid reply.
    #[error("invalid answer from the process that has the store open: {what}")]
    Answer {
        /// Description of the fault.
        what: String,
    },
}

impl StoreError {
    /// Returns true if a file could not be written because of its location.
    pub(crate) fn is_unwritable(&self) -> bool {
        matches!(self, Self::Io { cause, .. } if is_unwritable(cause))
    }
}

/// Returns the error of a file operation. `what` is its verb, such as "read".
pub(crate) fn io_error(what: &'static str, path: &Path, cause: io::Error) -> StoreError {
    StoreError::Io {
        what,
        path: path.to_owned(),
        cause,
    }
}

/// Returns true if nothing can be written to a location: it is full or read-only, or the user has no permission.
#[must_use]
pub fn is_unwritable(error: &io::Error) -> bool {
    let denied = matches!(
        error.kind(),
        io::ErrorKind::ReadOnlyFilesystem | io::ErrorKind::PermissionDenied
    );
    denied || is_full(error)
}

/// Returns true if the disk or the user's quota is full.
pub(crate) fn is_full(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded
    )
}
