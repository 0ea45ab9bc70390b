//! Finds the files of states without a home. Anybody who can write to the holder can have made them.

use std::{collections::BTreeSet, path::Path};

use cid::Cid;
use jiff::Timestamp;
use protocol::{
    block::{Block, UnverifiedBlock},
    snapshot::SnapshotFiles,
};
use snapshot::progress::Progress;

use super::{
    FILE_SIZE_MAX, folder,
    peer::{self, AnyError},
};
use crate::{
    copies::{
        Address, AddressError, CopyError, Environment, Options, Settings,
        packs::parallel::{SMALL_REQUESTS, parallel},
        storage::{Stamp, Storage},
    },
    holding::Recovery,
};

/// Number of the newest states of each owner that are read at a peer.
const STATES_MAX: usize = 4;

pub struct StateSource {
    /// Each version of each file.
    pub files: Vec<StateFile>,
    connection: Connection,
    progress: Progress,
}

#[derive(Debug)]
pub struct StateFile {
    /// Name under which the holder keeps the copies of the server. Empty if the address names its folder.
    pub owner: String,
    pub name: String,
    place: Place,
}

enum Connection {
    Storage(Storage),
    Peer(Box<Recovery>),
}

#[derive(Debug)]
enum Place {
    File(String, Stamp),
    Block { root: Cid, cid: Cid },
}

impl StateSource {
    /// Lists the states in a directory or bucket, or in the folder that `options` name.
    pub fn in_storage(
        address: &Address,
        options: &Options,
        environment: &Environment,
        progress: &Progress,
    ) -> Result<Self, CopyError> {
        let storage = Storage::open(address, options, environment, progress)?
            .ok_or_else(|| AddressError::Malformed(address.to_string()))?;
        let listing = storage.list_versions(options.folder.as_deref().unwrap_or_default())?;
        let files = listing.files.into_iter().filter_map(|(file, stamp)| {
            let (parent, name) = file.rsplit_once('/')?;
            let (owner, last) = parent.split_once('/').unwrap_or(("", parent));
            (last == folder::NAME).then(|| StateFile {
                owner: owner.to_owned(),
                name: name.to_owned(),
                place: Place::File(file.clone(), stamp),
            })
        });
        Ok(Self {
            files: files.collect(),
            connection: Connection::Storage(storage),
            progress: progress.clone(),
        })
    }

    pub fn at_peer(peer: Recovery, progress: &Progress) -> Result<Self, CopyError> {
        let mut files = Vec::new();
        for owner in &peer.owners {
            let mut seen = BTreeSet::new();
            let roots = owner.snapshots.iter().rev().map(|held| held.root);
            let states =
                roots.filter_map(|root| Some((root, manifest(&peer, root, progress).transpose()?)));
            for (root, manifest) in states.take(STATES_MAX) {
                let new = peer::files_in(&manifest?)
                    .into_iter()
                    .filter(|(_, cid)| seen.insert(*cid));
                files.extend(new.map(|(name, cid)| StateFile {
                    owner: owner.invite.peer.to_string(),
                    name,
                    place: Place::Block { root, cid },
                }));
            }
        }
        Ok(Self {
            files,
            connection: Connection::Peer(Box::new(peer)),
            progress: progress.clone(),
        })
    }

    /// Reads several files at a time. One that is missing or unreadable has no bytes.
    pub fn read(&self, files: &[&StateFile]) -> Result<Vec<Vec<u8>>, CopyError> {
        // A peer lends only a few snapshots at a time.
        let threads = if matches!(self.connection, Connection::Peer(_)) {
            1
        } else {
            SMALL_REQUESTS
        };
        parallel(threads, files.iter(), |file| {
            Ok(self.read_one(file)?.unwrap_or_default())
        })
    }

    /// Lets the recovered home of `owner` release its earlier states at a peer. Other holders need no such record.
    pub fn adopt(&self, home: &Path, settings: &Settings, owner: &str) -> Result<(), CopyError> {
        let Connection::Peer(peer) = &self.connection else {
            return Ok(());
        };
        let mut roots: Vec<(Cid, Timestamp)> = Vec::new();
        let own = peer
            .owners
            .iter()
            .filter(|one| one.invite.peer.to_string() == owner);
        for held in own.flat_map(|one| &one.snapshots) {
            if manifest(peer, held.root, &self.progress)?.is_some() {
                roots.push((held.root, held.kept_until));
            }
        }
        peer::adopt(home, settings, &roots)
    }

    fn read_one(&self, file: &StateFile) -> Result<Option<Vec<u8>>, CopyError> {
        match (&self.connection, &file.place) {
            (Connection::Storage(storage), Place::File(name, stamp)) => {
                match storage.get_listed(name, stamp, 0..stamp.size.min(FILE_SIZE_MAX as u64)) {
                    Err(error) if error.is_unreadable_file() => Ok(None),
                    bytes => Ok(bytes?.map(Vec::from)),
                }
            }
            (Connection::Peer(peer), Place::Block { root, cid }) => Ok(peer
                .blocks(&[*root], &[*cid], &self.progress)?
                .pop()
                .map(Block::into_bytes)),
            _ => Ok(None),
        }
    }
}

/// Returns `None` if a copy is an ordinary snapshot, or damaged.
fn manifest(peer: &Recovery, root: Cid, progress: &Progress) -> Result<Option<Vec<u8>>, CopyError> {
    let read = SnapshotFiles::read::<AnyError>(&root, &mut |&cid| {
        let block = peer.blocks(&[root], &[cid], progress)?.pop();
        Ok(block.map(|block| UnverifiedBlock {
            cid,
            bytes: block.into_bytes(),
        }))
    });
    match read {
        Ok(files) => Ok(peer::is_state(&files).then_some(files.manifest)),
        Err(error) => error
            .downcast::<CopyError>()
            .map_or(Ok(None), |error| Err(*error)),
    }
}
