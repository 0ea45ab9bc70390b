//! Finds damaged blocks without a key. Unlike a verification, a scan goes on after a bad sector, and can be slow on purpose.

use std::{
    collections::{BTreeSet, HashSet},
    num::NonZeroU64,
    sync::atomic::Ordering,
    thread,
    time::Duration,
};

use cid::Cid;
use protocol::{
    block::UnverifiedBlock,
    snapshot::{Visit, walk},
};
use snapshot::{catalog, progress::Progress};
use store::{Store, StoreError, Table};

use crate::copies::CopyError;

/// Reader of the blocks of snapshots, which remembers the undamaged ones.
#[derive(Debug)]
pub(super) struct Scanner {
    /// Digests of segments and lists that need not be read again, unless the store marks them as damaged.
    undamaged: HashSet<[u8; 32]>,
    /// Limit in bytes per second.
    pub(super) rate: Option<NonZeroU64>,
    progress: Progress,
}

impl Scanner {
    pub(super) fn new(progress: Progress) -> Self {
        Self {
            undamaged: HashSet::new(),
            rate: None,
            progress,
        }
    }

    /// Returns the blocks of a snapshot that are damaged, unreadable or missing.
    pub(super) fn scan(&mut self, store: &Store, root: &Cid) -> Result<BTreeSet<Cid>, CopyError> {
        self.scan_from(store, root, 0, &mut |_| Ok(()))
    }

    /// Scans only the directories of a snapshot and the blocks that are marked as damaged. Later scans leave out the others.
    pub(super) fn skip(&mut self, store: &Store, root: &Cid) -> Result<BTreeSet<Cid>, CopyError> {
        self.scan_from(store, root, u64::MAX, &mut |_| Ok(()))
    }

    /// Prepares for another store.
    pub(super) fn forget_blocks(&mut self) {
        self.undamaged.clear();
    }

    /// Scans a snapshot, but assumes that its first `skipped` segments and lists are undamaged. Calls `passed` with their
    /// number so far, until it finds damage.
    pub(super) fn scan_from(
        &mut self,
        store: &Store,
        root: &Cid,
        skipped: u64,
        passed: &mut dyn FnMut(u64) -> Result<(), CopyError>,
    ) -> Result<BTreeSet<Cid>, CopyError> {
        let marks = store.scan(Table::Damaged).map(|entry| Ok(entry?.0));
        let marked = marks.collect::<Result<HashSet<_>, StoreError>>()?;
        let is_partial = catalog::snapshot(store, root)?.is_some_and(|record| record.is_partial);
        let (mut damaged, mut count) = (BTreeSet::new(), 0);
        walk(root, &mut |cid| read(store, cid), &mut |visit| {
            if self.progress.stop.load(Ordering::Relaxed) {
                return Err(CopyError::Interrupted);
            }
            match visit {
                Visit::Public { .. } => {}
                Visit::Damage(damage) => drop(damaged.insert(damage.cid)),
                Visit::Object(object) => {
                    count += 1;
                    let cid = object.cid();
                    let is_known = (count <= skipped || self.undamaged.contains(&object.block))
                        && !marked.contains(&cid.hash().to_bytes());
                    if is_known || self.is_undamaged(store, &cid)? {
                        self.undamaged.insert(object.block);
                    } else if !is_partial || store.contains(&cid)? {
                        damaged.insert(cid);
                    }
                    if damaged.is_empty() {
                        passed(count)?;
                    }
                }
            }
            Ok(())
        })?;
        Ok(damaged)
    }

    fn is_undamaged(&self, store: &Store, cid: &Cid) -> Result<bool, CopyError> {
        let Some(block) = read(store, cid)? else {
            return Ok(false);
        };
        let size = block.bytes.len() as u64;
        self.progress.bytes_read.fetch_add(size, Ordering::Relaxed);
        if let Some(rate) = self.rate {
            thread::sleep(Duration::from_micros(size * 1_000_000 / rate));
        }
        Ok(block.verify().is_ok())
    }
}

/// Returns `None` also if the disk has a bad sector, or the pack is truncated or lost.
fn read(store: &Store, cid: &Cid) -> Result<Option<UnverifiedBlock>, CopyError> {
    match store.get(cid) {
        Err(StoreError::Io { .. } | StoreError::Damaged { .. }) => Ok(None),
        block => Ok(block?),
    }
}
