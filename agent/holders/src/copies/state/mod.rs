//! Keeps the files with the encrypted state of a server at a directory, a bucket or a peer. Does not interpret them.

mod folder;
mod peer;
mod source;

use std::{collections::BTreeMap, time::Duration};

use jiff::Timestamp;

use super::{Address, Caller, CopyError, Settings};

pub(crate) use self::peer::is_state;
pub use self::source::{StateFile, StateSource};

/// Maximum size of a file in bytes. At a peer, each is one block.
pub const FILE_SIZE_MAX: usize = protocol::block::BLOCK_SIZE_MAX;

/// Sizes of files in bytes, by their names.
pub type Sizes = BTreeMap<String, u64>;

/// Connection of a server to a holder of its state.
pub trait StateHolder {
    /// Returns `None` without the permission to list.
    fn list(&mut self) -> Result<Option<Sizes>, CopyError>;

    /// Reads a listed file. Returns `None` if it is gone.
    fn get(&self, name: &str, size: u64) -> Result<Option<Vec<u8>>, CopyError>;

    /// Writes a new file. The minimum time of the holder begins at `needed_until`.
    fn put(&mut self, name: &str, bytes: Vec<u8>, needed_until: Timestamp)
    -> Result<(), CopyError>;

    /// Succeeds once the holder has these files, which are the whole state.
    fn commit(&mut self, files: &Sizes) -> Result<(), CopyError>;

    /// Deletes earlier states, as far as the holder allows that now. `files` are those that no state needs.
    fn clean_up(&mut self, files: &[&str]) -> Result<(), CopyError>;
}

/// Returns true for the kinds of holders that can keep a state.
#[must_use]
pub fn can_hold(address: &Address) -> bool {
    matches!(
        address,
        Address::Directory(_) | Address::Bucket(_) | Address::Peer(_)
    )
}

/// Prepares the access to a holder. A request to a bucket fails after `timeout` without progress.
pub fn connect<'a>(
    caller: Caller<'a>,
    settings: &Settings,
    timeout: Duration,
) -> Result<Box<dyn StateHolder + 'a>, CopyError> {
    // A revocation must not wait for the time of day.
    let mut settings = settings.clone();
    settings.options.limit = None;
    Ok(match settings.address {
        Address::Peer(id) => Box::new(peer::Peer::open(caller, &settings, id)?),
        _ => Box::new(folder::Folder::open(caller, settings, timeout)?),
    })
}
