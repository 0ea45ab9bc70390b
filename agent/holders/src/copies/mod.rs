//! Copies of snapshots at holders: peers, directories, buckets, Kubo nodes, pinning services and clusters.
//!
//! Each kind of holder implements [`Holder`], which only moves and checks blocks. A [`Copier`] decides what a holder has to
//! do, keeps the [`Records`] of its copies, and writes the log entries.

mod add;
pub mod background;
mod copier;
mod due;
mod folder;
pub(crate) mod ipfs;
mod lock_file;
pub mod packs;
pub mod state;
mod storage;

pub use self::{
    copier::{Checked, Copier},
    due::Due,
    folder::Folder,
    ipfs::{KuboHolder, PinHolder, ServiceHolder},
    storage::{
        Assignments, BucketConnection, Objects, Profiles, RequestFault, endpoint_in, is_damage,
        profile_in, region_in,
    },
};
pub use crate::holder::{
    Address, AddressError, Bucket, Caller, Cloud, Copied, CopyError, CopyRecord, CopyState, Depth,
    Environment, Holder, IpfsError, Options, Problem, Records, Settings, StorageError,
    UnnamedCopies, Verdict, place_of,
};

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

        Address::Kubo(endpoint) => Ok(Box::new(KuboHolder::connect(caller, settings, endpoint)?)),
        Address::Service(name) => Ok(Box::new(ServiceHolder::connect(caller, settings, name)?)),
        Address::Cluster(url) => Ok(Box::new(ipfs::ClusterHolder::connect(
            caller, settings, url,
        )?)),
    }
}
