//! The trait [`Holder`], and the types that all kinds of holders share. Other crates find them in [`crate::copies`].

pub(crate) mod address;
mod caller;
pub(crate) mod error;
mod records;
pub(crate) mod settings;
mod unnamed;

use cid::Cid;
use jiff::Timestamp;
use store::Store;

pub use self::{
    address::{Address, AddressError, Bucket, Cloud, place_of},
    caller::{Caller, Environment},
    error::{CopyError, IpfsError, PeerError, StorageError},
    records::{CopyRecord, CopyState, Problem, Records},
    settings::{Options, Settings},
    unnamed::UnnamedCopies,
};

/// Connection to a place that keeps copies.
///
/// All methods block the thread, can be called again after an error, and end with [`CopyError::Interrupted`] soon after the
/// caller asks to stop.
pub trait Holder {
    /// Tests the access to the holder, and prepares a new one for copies. Returns warnings for the user.
    fn test(&mut self) -> Result<Vec<String>, CopyError>;

    /// Sends the blocks of a snapshot that the holder lacks. Succeeds only if the holder then has all of them.
    fn copy(&mut self, root: &Cid) -> Result<Copied, CopyError>;

    /// Checks copies of snapshots that the home has too. Returns one verdict for each. An error means that the holder did not
    /// answer.
    fn check(&mut self, roots: &[Cid], depth: Depth) -> Result<Vec<Verdict>, CopyError>;

    /// Fetches those blocks of a snapshot that are missing in a store, or marked as damaged, and commits them. Returns their
    /// number. After an error, the store keeps the blocks that arrived.
    fn fetch(&mut self, root: &Cid, into: &Store) -> Result<u64, CopyError>;

    /// Lets the holder delete its copy of a snapshot. `entry` is the index of the `copy.release` entry in the log of the home.
    /// Succeeds if there is no copy.
    ///
    /// # Errors
    /// [`CopyError::Kept`] if the holder keeps the copy for some more time.
    fn release(&mut self, root: &Cid, entry: u64) -> Result<(), CopyError>;

    /// Returns the warnings for the user since the last call, such as those about files that a release could not delete.
    fn take_warnings(&mut self) -> Vec<String> {
        Vec::new()
    }
}

/// Result of a complete copy.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Copied {
    /// Number of blocks that were sent.
    pub blocks: u64,
    /// Number of bytes that were sent.
    pub bytes: u64,
    /// Time before which the holder refuses to delete the copy.
    pub kept_until: Option<Timestamp>,
    /// CID of the entry in which a peer confirms the copy.
    pub receipt: Option<Cid>,
    /// True if Kubo had a pin for the snapshot before, under any name.
    pub was_pinned: bool,
}

/// Extent of a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Depth {
    /// A few random blocks.
    Sample,
    All,
}

/// Result of the check of one copy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    Intact {
        /// New time before which the holder refuses to delete the copy.
        kept_until: Option<Timestamp>,
    },
    /// The copy is missing or damaged, or the answer was wrong or late. Contains the reason.
    Failed(String),
}
