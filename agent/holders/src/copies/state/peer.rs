//! The state at a peer. Peers hold only snapshots, so each state has that shape: its files are the segments, and its manifest lists
//! their names. The home keeps the blocks, but does not list the root.

use std::{
    collections::BTreeMap,
    io,
    path::{Path, PathBuf},
};

use cid::Cid;
use jiff::Timestamp;
use libp2p_identity::PeerId;
use protocol::{
    block::{Block, digest_of, raw_cid, sha256},
    log::entry::{Action, SUBJECTS_MAX},
    seal::Sealed,
    snapshot::{Object, SnapshotFiles, SnapshotParts, assemble},
};
use serde::{Deserialize, Serialize};
use snapshot::{catalog, clock};
use store::Store;
use tlog::{Event, clear_details::HOLDER};

use super::{Sizes, StateHolder};
use crate::{
    copies::{Caller, CopyError, Holder, Settings},
    holder::settings::{read_json, write_json},
    holding::PeerHolder,
};

/// Capsule of each state, and start of its manifest: the header of an age file that no key opens.
const MARK: &[u8] = b"age-encryption.org/v1\n-> souverain-server-state\n\n--- AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA\n0000000000000000\n";

pub(super) type AnyError = Box<dyn std::error::Error + Send + Sync>;

pub(super) struct Peer<'a> {
    caller: Caller<'a>,
    holder: PeerHolder<'a>,
    settings: Settings,
    sent: Sent,
    /// Open from the first new file until the commit, so that no prune takes the blocks.
    store: Option<Store>,
}

/// Record of what a peer has got, with CIDs as text.
#[derive(Default, Serialize, Deserialize)]
struct Sent {
    /// Blocks of the newest state, by the names of their files.
    files: BTreeMap<String, String>,
    /// Roots with the end of their minimum time, the newest last.
    roots: Vec<(String, Option<Timestamp>)>,
}

pub(crate) fn is_state(files: &SnapshotFiles) -> bool {
    files.capsule.as_deref() == Some(MARK)
}

/// Returns the names and blocks in the manifest of a state.
pub(super) fn files_in(manifest: &[u8]) -> Vec<(String, Cid)> {
    let json = manifest.strip_prefix(MARK).unwrap_or_default();
    let files: BTreeMap<String, String> = serde_json::from_slice(json).unwrap_or_default();
    files
        .into_iter()
        .filter_map(|(name, cid)| Some((name, cid.parse().ok()?)))
        .collect()
}

/// Lets a recovered home release the states of the lost one.
pub(super) fn adopt(
    home: &Path,
    settings: &Settings,
    roots: &[(Cid, Timestamp)],
) -> Result<(), CopyError> {
    let roots = roots
        .iter()
        .map(|(root, until)| (root.to_string(), Some(*until)));
    write_json(
        &record(home, settings),
        &Sent {
            roots: roots.collect(),
            ..Sent::default()
        },
    )
}

impl<'a> Peer<'a> {
    pub(super) fn open(
        caller: Caller<'a>,
        settings: &Settings,
        id: PeerId,
    ) -> Result<Self, CopyError> {
        let sent = match read_json(&record(caller.home.path(), settings)) {
            Err(CopyError::Damaged(_)) => None,
            sent => sent?,
        };
        Ok(Self {
            caller,
            holder: PeerHolder::new(caller, settings, id)?,
            settings: settings.clone(),
            sent: sent.unwrap_or_default(),
            store: None,
        })
    }

    fn take_store(&mut self) -> Result<Store, CopyError> {
        Ok(self
            .store
            .take()
            .map_or_else(|| Store::open(self.caller.home.path(), "copy"), Ok)?)
    }

    fn assemble(&self, store: &Store, sizes: &Sizes) -> Result<Cid, AnyError> {
        let mut objects = Vec::new();
        for (name, cid) in &self.sent.files {
            objects.push(Object {
                block: digest_of(&cid.parse()?).unwrap_or_default(),
                len: sizes[name].try_into()?,
            });
        }
        let parts = SnapshotParts {
            capsule: Some(Sealed::from_age(MARK.to_vec())?),
            manifest: Sealed::from_age([MARK, &serde_json::to_vec(&self.sent.files)?].concat())?,
            objects: &mut objects,
        };
        assemble::<AnyError>(parts, &mut |block| {
            Ok(store.put_checked(block).map(drop)?)
        })
    }

    /// Lets a prune delete the blocks that only this root has.
    fn forget(&mut self, root: &Cid) -> Result<(), CopyError> {
        let store = self.take_store()?;
        catalog::remove_snapshot(&store, root)?;
        Ok(store.commit()?)
    }

    fn save(&self) -> Result<(), CopyError> {
        write_json(&record(self.caller.home.path(), &self.settings), &self.sent)
    }
}

impl StateHolder for Peer<'_> {
    /// Lists the files in the home. The peer fetches those that it lacks with each commit.
    fn list(&mut self) -> Result<Option<Sizes>, CopyError> {
        self.holder.register()?;
        let store = Store::open_read(self.caller.home.path(), "copy")?;
        let size = |cid: &str| {
            let cid = cid.parse().ok()?;
            catalog::contains_undamaged(&store, &cid)
                .ok()?
                .then(|| store.block_len(&cid).ok())??
        };
        Ok(Some(
            self.sent
                .files
                .iter()
                .filter_map(|(name, cid)| Some((name.clone(), size(cid)?)))
                .collect(),
        ))
    }

    fn get(&self, name: &str, _size: u64) -> Result<Option<Vec<u8>>, CopyError> {
        let Some(cid) = self.sent.files.get(name).and_then(|cid| cid.parse().ok()) else {
            return Ok(None);
        };
        Ok(Store::open_read(self.caller.home.path(), "copy")?
            .get(&cid)?
            .map(|block| block.bytes))
    }

    fn put(
        &mut self,
        name: &str,
        bytes: Vec<u8>,
        _needed_until: Timestamp,
    ) -> Result<(), CopyError> {
        let cid = raw_cid(&sha256(&bytes));
        let store = self.take_store()?;
        store.put(Block::verify(cid, bytes).map_err(|_| CopyError::DamagedBlock(cid))?)?;
        store.commit()?;
        self.store = Some(store);
        self.sent.files.insert(name.to_owned(), cid.to_string());
        Ok(())
    }

    fn commit(&mut self, files: &Sizes) -> Result<(), CopyError> {
        self.sent.files.retain(|name, _| files.contains_key(name));
        let store = self.take_store()?;
        let root = self
            .assemble(&store, files)
            .map_err(io::Error::other)
            .map_err(CopyError::io("store the state in", self.caller.home.path()))?;
        catalog::keep(&store, &root)?;
        store.commit()?;
        drop(store);
        let copied = match self.holder.copy(&root) {
            Ok(copied) => copied,
            Err(error) => return self.forget(&root).and(Err(error)),
        };
        let previous = self
            .sent
            .roots
            .last()
            .and_then(|(root, _)| root.parse().ok());
        self.sent.roots.push((root.to_string(), copied.kept_until));
        self.save()?;
        previous.map_or(Ok(()), |root| self.forget(&root))
    }

    fn clean_up(&mut self, _files: &[&str]) -> Result<(), CopyError> {
        let earlier = self.sent.roots.iter().rev().skip(1);
        let due = earlier.filter(|(_, until)| *until <= Some(clock::now()));
        let due: Vec<Cid> = due.filter_map(|(root, _)| root.parse().ok()).collect();
        for roots in due.rchunks(SUBJECTS_MAX) {
            let entry = self.caller.record(Event {
                subject: roots.to_vec(),
                details: vec![(HOLDER, self.settings.address.in_log())],
                ..Event::success(Action::COPY_RELEASE)
            })?;
            for root in roots {
                self.holder.release(root, entry)?;
                let root = root.to_string();
                self.sent.roots.retain(|(other, _)| *other != root);
            }
            self.save()?;
        }
        Ok(())
    }
}

fn record(home: &Path, settings: &Settings) -> PathBuf {
    settings.directory(home).join("state.json")
}
