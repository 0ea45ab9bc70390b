//! Error of all operations on the logs of a home.

use std::{io, path::Path};

use network::web;
use protocol::log::{
    chain::ChainError, checkpoint::CheckpointError, cosignature::CosignatureError,
    entry::EntryError, keys::KeyError,
};
use snapshot::{federation::FederationError, home::HomeError};
use store::StoreError;

use super::{PolicyFileError, details::DetailsError};

/// Error of reading or appending to the node's own log.
#[derive(Debug, thiserror::Error)]
pub enum LogError {
    /// The log files cannot be read or written.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// A secret key of the log cannot be read or created.
    #[error("cannot use the key of the log")]
    Key(#[source] HomeError),
    /// The secret key in the home does not match the log's current public key.
    #[error("key number {epoch} of the home does not match the log")]
    OtherKey {
        /// Epoch of the key.
        epoch: u64,
    },
    /// An entry does not continue the log.
    #[error("the log is damaged")]
    Chain(#[from] ChainError),
    /// The home lacks the log's current secret key.
    #[error("key number {epoch} of the log is missing in the home")]
    NoKey {
        /// Epoch of the key.
        epoch: u64,
    },
    /// An entry has an invalid signature or key change.
    #[error("the log is damaged at entry {index}")]
    Keys {
        /// Index of the entry.
        index: u64,
        /// Violated rule.
        #[source]
        reason: KeyError,
    },
    /// An entry is malformed.
    #[error("entry {index} of the log is malformed")]
    Entry {
        /// Index of the entry.
        index: u64,
        /// Violated rule.
        #[source]
        reason: EntryError,
    },
    /// The checkpoint is malformed, or not signed by the log's key.
    #[error("the checkpoint of the log is invalid")]
    Checkpoint(#[from] CheckpointError),
    /// A cosignature cannot be added to the checkpoint.
    #[error("cannot add a cosignature to the checkpoint")]
    Cosignature(#[from] CosignatureError),
    /// The HTTP client for witnesses cannot be started.
    #[error("cannot start the client for witnesses")]
    Client(#[source] web::Cause),
    /// The details of an entry cannot be encrypted or decrypted.
    #[error(transparent)]
    Details(#[from] DetailsError),
    /// The home does not contain the recovery key.
    #[error("cannot find the recovery key of the log at {}", path.display())]
    NoRecovery {
        /// Path where it was created.
        path: std::path::PathBuf,
    },
    /// The log committed to another recovery key.
    #[error("this is not the recovery key of the log")]
    OtherRecovery,
    /// The home has a key of the log, but the log was deleted.
    #[error("the audit log of this home is missing")]
    Missing,
    /// The home has no log yet.
    #[error("the home has no log yet")]
    Empty,
    /// Other nodes have a later state of the log: the home was restored from a backup, or its key is used elsewhere.
    #[error("the log is out of date: {size} entries here, {seen} elsewhere")]
    Behind {
        /// Number of entries that others have.
        seen: u64,
        /// Number of entries in the home.
        size: u64,
    },
    /// A witness claims to have cosigned a later state of the log, but sent no proof.
    #[error(
        "the log may be out of date: {size} entries here, but {witness} claims to have cosigned {seen}"
    )]
    ClaimedNewer {
        /// Name of the witness.
        witness: String,
        /// Number of entries that it claims to have cosigned.
        seen: u64,
        /// Number of entries in the home.
        size: u64,
    },
    /// A witness claims to have cosigned another history of the log, but sent no proof.
    #[error("the log may be forked: {witness} claims to have cosigned {seen} other entries")]
    ClaimedFork {
        /// Name of the witness.
        witness: String,
        /// Number of entries that it claims to have cosigned.
        seen: u64,
    },
    /// The home may have been restored from an old backup, and nobody could confirm the state of the log.
    #[error(
        "the log may be out of date: its files were copied, and no member or witness has confirmed them"
    )]
    Copied,
    /// The home of a hosted tenant is a copy, or somebody has shown or claimed a later state of its log.
    #[error("the tenant's home may have gone back in time, so the server signs nothing for it")]
    Paused,
    /// A proof shows that the log has two histories.
    #[error("the log was forked, as proven by {}", proof.display())]
    Forked {
        /// Path of the proof.
        proof: std::path::PathBuf,
    },
    /// The witness policy of the home cannot be applied.
    #[error(transparent)]
    Policy(PolicyFileError),
    /// The list of federation members cannot be read.
    #[error(transparent)]
    Federation(#[from] FederationError),
    /// The home cannot take another entry of the log.
    #[error("cannot record the operation in the log of the home")]
    NotWritable {
        /// Error of the file system.
        #[source]
        cause: io::Error,
    },
    /// The operating system gave no random bytes.
    #[error("cannot get random bytes from the operating system")]
    Random,
}

impl LogError {
    /// Returns the error of a file operation. `what` is its verb, such as "read".
    pub(crate) fn io(what: &'static str, path: &Path, cause: io::Error) -> Self {
        let path = path.to_owned();
        Self::Store(StoreError::Io { what, path, cause })
    }
}
