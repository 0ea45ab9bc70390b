//! Copies of snapshots at holders: peers, directories, buckets, Kubo nodes, pinning services and clusters.
//!
//! Each kind of holder implements [`Holder`], which only moves and checks blocks. A [`Copier`] decides what a holder has to
//! do, keeps the [`Records`] of its copies, and writes the log entries.

mod address;
pub mod background;
mod caller;
mod copier;
mod due;
mod error;
mod ipfs;
mod lock_file;
pub mod packs;
mod records;
pub(crate) mod settings;
mod storage;

use cid::Cid;
use jiff::Timestamp;
use store::Store;

pub(crate) use self::storage::meter::Meter;
pub use self::{
    address::{Address, AddressError, Bucket, Cloud, place_of},
    caller::{Caller, Environment},
    copier::{Checked, Copier},
    due::Due,
    error::CopyError,
    ipfs::IpfsError,
    records::{CopyRecord, CopyState, Problem, Records},
    settings::{Options, Settings},
    storage::{Assignments, Profiles, StorageError, endpoint_in, profile_in, region_in},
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

/// Connects to a holder.
pub fn connect<'a>(
    caller: Caller<'a>,
    settings: &Settings,
) -> Result<Box<dyn Holder + 'a>, CopyError> {
    match &settings.address {
        Address::Peer(peer) => Ok(Box::new(crate::holding::PeerHolder::new(
            caller, settings, *peer,
        )?)),

        Address::Directory(_) | Address::Bucket(_) => {
            Ok(Box::new(packs::Packs::open(caller, settings)?))
        }

        Address::Kubo(endpoint) => Ok(Box::new(ipfs::KuboHolder::connect(
            caller, settings, endpoint,
        )?)),
        Address::Service(name) => Ok(Box::new(ipfs::ServiceHolder::connect(
            caller, settings, name,
        )?)),
        Address::Cluster(url) => Ok(Box::new(ipfs::ClusterHolder::connect(
            caller, settings, url,
        )?)),
    }
}
