//! Access control for served blocks: decides which peer may fetch which block.
//!
//! The node serves only blocks of shared snapshots. An index in memory lists them: the first 16 bytes of each
//! digest, sorted, in one list for all snapshots shared with the same peers. Building the index reads the
//! directories of each shared snapshot, not its data. Directories that several snapshots share are read once
//! per list.

mod access_log;
mod loans;

use std::{
    collections::{BTreeMap, BTreeSet, HashSet},
    sync::{Arc, Mutex, RwLock},
    time::{Duration, Instant},
};

pub use access_log::{AccessLog, RecordAccess};
use bytes::Bytes;
use cid::Cid;
use libp2p::PeerId;
pub use loans::Loan;
use loans::{LentBlocks, Loans};
use protocol::block::{Block, BlockError, CODEC_DAG_PB, UnverifiedBlock};
use snapshot::name::Name;
use store::{Store, StoreError};

use crate::{
    buffers::Buffers,
    links,
    sharing::{self, Share, SharingError},
};
use protocol::bitswap::Answer;

/// Maximum number of blocks in the index, at 16 bytes of memory each. Further blocks are not served.
pub const SHARED_BLOCKS_MAX: usize = 8 << 20;
/// Interval for checking the store for changed shares, in case no command announced them.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// Blocks of the store with their access control.
#[derive(Debug)]
pub struct SharedBlocks {
    /// `None` for a node without blocks.
    store: Option<Arc<Store>>,
    buffers: Buffers,
    index: RwLock<Arc<Index>>,
    /// Time of the last check for changes. Locked during a check.
    checked_at: Mutex<Option<Instant>>,
    access_log: Option<AccessLog>,
    loans: Loans,
}

/// Publicly shared blocks, as of one moment.
#[derive(Clone, Debug)]
pub struct Public {
    store: Option<Arc<Store>>,
    index: Arc<Index>,
}

/// Error when a public block is read.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The content of the block does not match its CID.
    #[error("a block of the store is damaged")]
    Damaged(#[source] BlockError),
}

/// Index of the shared blocks by audience.
#[derive(Debug, Default)]
struct Index {
    /// Value of the change counter when the index was built.
    changes: u64,
    groups: Vec<Group>,
    /// Roots of public snapshots.
    public: Vec<Cid>,
    /// Shortened digests of all shared roots, sorted.
    roots: Vec<[u8; 16]>,
}

/// Peers with access, including the members of groups.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Audience {
    public: bool,
    peers: BTreeSet<PeerId>,
}

/// Snapshots that are shared with the same peers.
#[derive(Debug)]
struct Group {
    with: Audience,
    /// Shortened digests, sorted.
    blocks: Vec<[u8; 16]>,
}

impl SharedBlocks {
    /// Returns the access control for the blocks of a store, without recording served peers in the log.
    pub fn new(store: Arc<Store>) -> Self {
        Self {
            store: Some(store),
            ..Self::none()
        }
    }

    /// Returns the access control of a node that serves no blocks.
    #[must_use]
    pub fn none() -> Self {
        Self {
            store: None,
            buffers: Buffers::default(),
            index: RwLock::default(),
            checked_at: Mutex::default(),
            access_log: None,
            loans: Loans::default(),
        }
    }

    /// Shares the blocks of a store, and records in the log which peers are served, and which snapshots.
    pub fn recorded(store: Arc<Store>, record: RecordAccess) -> Self {
        Self {
            access_log: Some(AccessLog::new(record)),
            ..Self::new(store)
        }
    }

    /// Looks up blocks for a peer: access first, then presence and size.
    pub(crate) fn answers(&self, peer: &PeerId, cids: &[Cid]) -> Vec<Answer> {
        let (index, lent) = (self.index(), self.loans.of(peer));
        cids.iter()
            .map(|cid| {
                let Some(store) = self.store_for(&index, &lent, peer, cid) else {
                    return Answer::Denied;
                };
                match store.block_len(cid) {
                    Ok(Some(len)) => u32::try_from(len).map_or(Answer::Absent, Answer::Present),
                    Ok(None) => Answer::Absent,
                    Err(error) => {
                        tracing::warn!(%cid, %error, "cannot look up a block");
                        Answer::Absent
                    }
                }
            })
            .collect()
    }

    /// Reads and verifies blocks for a peer. Returns `None` for missing, damaged and forbidden blocks.
    pub(crate) fn load(&self, peer: &PeerId, cids: &[Cid]) -> Vec<Option<Bytes>> {
        let (index, lent) = (self.index(), self.loans.of(peer));
        let load = |cid: &Cid| -> Option<Bytes> {
            let store = self.store_for(&index, &lent, peer, cid)?;
            let buffer = |size| self.buffers.take(size);
            match store.get_checked(cid, buffer) {
                Ok(bytes) => bytes.map(|bytes| self.buffers.lend(bytes)),
                Err(error @ StoreError::DamagedBlock { .. }) => {
                    tracing::error!(%cid, %error, "a block of the store is damaged");
                    None
                }
                Err(error) => {
                    tracing::warn!(%cid, %error, "cannot read a block");
                    None
                }
            }
        };
        let mut blocks: Vec<Option<Bytes>> = cids.iter().map(load).collect();
        if let Some(access_log) = &self.access_log {
            for (cid, block) in cids.iter().zip(&mut blocks) {
                let root = links::short_digest(cid)
                    .filter(|short| index.roots.binary_search(short).is_ok());
                if block.is_some() && !access_log.record(peer, cid, root) {
                    *block = None;
                }
            }
        }
        blocks
    }

    /// Returns the public blocks, as of the last check for changes.
    pub fn public_blocks(&self) -> Public {
        Public {
            store: self.store.clone(),
            index: self.index(),
        }
    }

    /// Applies all changes to access rights before it returns.
    ///
    /// # Errors
    /// The store failed, or a record is malformed. The previous rights then stay in force.
    pub fn refresh(&self) -> Result<(), SharingError> {
        let mut checked_at = self.checked_at.lock().expect("no panic while it is held");
        self.update_index()?;
        *checked_at = Some(Instant::now());
        Ok(())
    }

    /// Returns the roots of public snapshots.
    pub fn public_roots(&self) -> Vec<Cid> {
        self.current().public.clone()
    }

    /// Returns the store from which a peer may have a block, or `None` if it has no access.
    fn store_for<'a>(
        &'a self,
        index: &Index,
        lent: &'a [Arc<LentBlocks>],
        peer: &PeerId,
        cid: &Cid,
    ) -> Option<&'a Store> {
        match lent.iter().find(|blocks| blocks.contains(cid)) {
            Some(blocks) => Some(&blocks.store),
            None => self.store.as_deref().filter(|_| index.allows(peer, cid)),
        }
    }

    fn update_index(&self) -> Result<(), SharingError> {
        let Some(store) = &self.store else {
            return Ok(());
        };
        let changes = sharing::changes(store)?;
        if self.current().changes == changes {
            return Ok(());
        }
        let index = Arc::new(Index::build(store, changes)?);
        *self.index.write().expect("no panic while it is held") = index;
        Ok(())
    }

    fn current(&self) -> Arc<Index> {
        self.index
            .read()
            .expect("no panic while it is held")
            .clone()
    }

    /// Returns the index, and checks for changes first if the last check is too old.
    fn index(&self) -> Arc<Index> {
        // If another thread is checking, use the previous index instead of waiting.
        if let Ok(mut checked_at) = self.checked_at.try_lock()
            && checked_at.is_none_or(|at| at.elapsed() > POLL_INTERVAL)
        {
            if let Err(error) = self.update_index() {
                tracing::error!(%error, "cannot read the access rights");
            }
            *checked_at = Some(Instant::now());
        }
        self.current()
    }
}

impl Public {
    /// Returns the index of a public block, below [`Public::count`], or `None` if the block is not public.
    pub fn number(&self, cid: &Cid) -> Option<usize> {
        let short = links::short_digest(cid)?;
        let mut before = 0;
        for group in self.index.groups.iter().filter(|group| group.with.public) {
            if let Ok(at) = group.blocks.binary_search(&short) {
                return Some(before + at);
            }
            before += group.blocks.len();
        }
        None
    }

    /// Returns the number of public blocks.
    pub fn count(&self) -> usize {
        let groups = self.index.groups.iter().filter(|group| group.with.public);
        groups.map(|group| group.blocks.len()).sum()
    }

    /// Returns the size in bytes of a block, if it is public and in the store.
    pub fn size(&self, cid: &Cid) -> Result<Option<u64>, StoreError> {
        match self.store_with(cid) {
            Some(store) => store.block_len(cid),
            None => Ok(None),
        }
    }

    /// Reads and verifies a public block.
    pub fn load(&self, cid: &Cid) -> Result<Option<Block>, LoadError> {
        let Some(store) = self.store_with(cid) else {
            return Ok(None);
        };
        let block = store.get(cid)?.map(UnverifiedBlock::verify);
        block.transpose().map_err(LoadError::Damaged)
    }

    fn store_with(&self, cid: &Cid) -> Option<&Store> {
        self.number(cid).and(self.store.as_deref())
    }
}

impl Audience {
    fn new(share: Share, members: &BTreeMap<Name, BTreeSet<PeerId>>) -> Self {
        let mut peers = share.peers;
        for group in &share.groups {
            peers.extend(members.get(group).into_iter().flatten());
        }
        Self {
            public: share.public,
            peers,
        }
    }

    fn allows(&self, peer: &PeerId) -> bool {
        self.public || self.peers.contains(peer)
    }
}

impl Index {
    fn allows(&self, peer: &PeerId, cid: &Cid) -> bool {
        let Some(short) = links::short_digest(cid) else {
            return false;
        };
        self.groups
            .iter()
            .any(|group| group.with.allows(peer) && group.blocks.binary_search(&short).is_ok())
    }

    fn build(store: &Store, changes: u64) -> Result<Self, SharingError> {
        let members = sharing::groups(store)?;
        let mut by_audience: BTreeMap<Audience, Vec<Cid>> = BTreeMap::new();
        for (root, share) in sharing::shares(store)? {
            let audience = Audience::new(share, &members);
            by_audience.entry(audience).or_default().push(root);
        }
        let of_public = by_audience.iter().filter(|(audience, _)| audience.public);
        let public = of_public.flat_map(|(_, roots)| roots.clone()).collect();
        let all = by_audience.values().flatten();
        let mut roots: Vec<[u8; 16]> = all.filter_map(links::short_digest).collect();
        roots.sort_unstable();
        let mut left = SHARED_BLOCKS_MAX;
        let mut groups = Vec::new();
        for (with, under) in by_audience {
            let blocks = blocks_under(store, under, left)?;
            left -= blocks.len();
            groups.push(Group { with, blocks });
        }
        if left == 0 {
            tracing::error!(
                limit = SHARED_BLOCKS_MAX,
                "too many shared blocks: some are not served"
            );
        }
        Ok(Self {
            changes,
            groups,
            public,
            roots,
        })
    }
}

/// Returns the shortened digests of all blocks under some roots, sorted, at most `max`.
pub fn blocks_under(
    store: &Store,
    roots: Vec<Cid>,
    max: usize,
) -> Result<Vec<[u8; 16]>, StoreError> {
    let mut blocks = Vec::new();
    let mut nodes = HashSet::new();
    let mut todo = roots;
    while let Some(cid) = todo.pop() {
        let Some(short) = links::short_digest(&cid) else {
            continue;
        };
        if cid.codec() != CODEC_DAG_PB {
            blocks.push(short);
        } else if nodes.insert(short) {
            let block = store.get(&cid)?.and_then(|block| block.verify().ok());
            match block.as_ref().map(links::links) {
                Some(Ok(links)) => todo.extend(links.into_iter().map(|link| link.cid)),
                Some(Err(_)) | None => tracing::warn!(%cid, "a shared snapshot is incomplete"),
            }
        }
        if blocks.len() + nodes.len() >= 2 * max {
            break;
        }
    }
    blocks.extend(nodes);
    blocks.sort_unstable();
    blocks.dedup();
    blocks.truncate(max);
    blocks.shrink_to_fit();
    Ok(blocks)
}

#[cfg(test)]
mod tests {
    use protocol::unixfs::{BuildError, Entry, directory};

    use super::*;

    /// Stores a directory of raw blocks. Returns the CIDs of all its blocks, the root last.
    fn tree(store: &Store, texts: &[&str]) -> Vec<Cid> {
        let mut all = Vec::new();
        let mut entries = Vec::new();
        for text in texts {
            let bytes = text.as_bytes().to_vec();
            let cid = protocol::block::raw_cid(&protocol::block::sha256(&bytes));
            entries.push(Entry {
                name: (*text).to_owned(),
                cid,
                tsize: bytes.len() as u64,
            });
            all.push(cid);
            let block = Block::verify(cid, bytes).expect("its own hash");
            store.put(block).expect("puts");
        }
        directory::<BuildError>(entries, &mut |block| {
            all.push(*block.cid());
            store.put(block).expect("puts");
            Ok(())
        })
        .expect("builds");
        all
    }

    #[test]
    fn serves_blocks_only_to_peers_with_access() {
        let home = tempfile::tempdir().expect("a directory");
        let store = Store::open(home.path(), "test").expect("opens");
        let mine = tree(&store, &["both", "mine"]);
        let theirs = tree(&store, &["both", "theirs"]);
        let open = tree(&store, &["both", "open"]);
        store.commit().expect("commits");
        let (friend, stranger) = (PeerId::random(), PeerId::random());
        let store = Arc::new(store);
        let shared_blocks = SharedBlocks::new(store.clone());
        let may = |peer: &PeerId, cids: &[Cid]| -> Vec<bool> {
            let loaded = shared_blocks.load(peer, cids);
            let answers = shared_blocks.answers(peer, cids);
            for ((cid, answer), bytes) in cids.iter().zip(&answers).zip(&loaded) {
                let size = bytes.as_ref().map(|bytes| bytes.len() as u32);
                let expected = size.map_or(Answer::Denied, Answer::Present);
                assert_eq!(*answer, expected, "{cid}");
            }
            loaded.iter().map(Option::is_some).collect()
        };
        let team: Name = "team".parse().expect("a name");
        let set = |root: &Cid, public, peers: &[PeerId]| {
            let share = Share {
                public,
                peers: peers.iter().copied().collect(),
                groups: [team.clone()].into(),
            };
            sharing::set_share(&store, root, &share).expect("sets");
            shared_blocks.refresh().expect("refreshes");
        };
        assert_eq!(may(&friend, &mine), [false; 3]);

        set(&theirs[2], false, &[friend]);
        assert_eq!(may(&friend, &theirs), [true; 3]);
        assert_eq!(may(&stranger, &theirs), [false; 3]);
        assert_eq!(may(&friend, &mine), [true, false, false], "one is in both");

        set(&open[2], true, &[]);
        assert_eq!(may(&stranger, &open), [true; 3]);
        assert_eq!(may(&stranger, &theirs), [true, false, false]);
        assert_eq!(may(&friend, &theirs), [true; 3]);

        // Clients without a peer id get public blocks only.
        let public = shared_blocks.public_blocks();
        for cid in &open {
            let block = public.load(cid).expect("reads").expect("it is public");
            assert_eq!(
                public.size(cid).expect("reads"),
                Some(block.bytes().len() as u64)
            );
            assert!(public.number(cid) < Some(public.count()));
        }
        for cid in [&mine[1], &mine[2], &theirs[1], &theirs[2]] {
            assert!(public.load(cid).expect("reads").is_none());
            assert_eq!(public.size(cid).expect("reads"), None);
        }

        set(&theirs[2], false, &[]);
        assert_eq!(may(&friend, &theirs), [true, false, false]);
        // The group that everything is shared with is still empty.
        for (members, theirs_are) in [(vec![stranger], [true; 3]), (vec![], [true, false, false])] {
            let members = members.into_iter().collect();
            sharing::set_group(&store, &team, &members).expect("sets");
            shared_blocks.refresh().expect("refreshes");
            assert_eq!(may(&stranger, &theirs), theirs_are);
            assert_eq!(may(&friend, &theirs), [true, false, false]);
        }
        let absent = protocol::block::raw_cid(&[9; 32]);
        assert_eq!(shared_blocks.answers(&friend, &[absent]), [Answer::Denied]);
    }

    #[test]
    fn does_not_share_blocks_beyond_the_limit() {
        let home = tempfile::tempdir().expect("a directory");
        let store = Store::open(home.path(), "test").expect("opens");
        let all = tree(&store, &["a", "b", "c"]);
        store.commit().expect("commits");
        for max in 0..=4 {
            let found = blocks_under(&store, vec![all[3]], max).expect("walks");
            assert_eq!(found.len(), max);
        }
    }
}
