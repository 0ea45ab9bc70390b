//! Writer of a store: commits staged changes, orders the writes, and handles failures.

use std::{
    path::{Path, PathBuf},
    sync::{
        Arc, Condvar, Mutex, MutexGuard,
        atomic::{AtomicBool, AtomicU64},
    },
};

use protocol::block::check;
use system::{OsError, files::FileExt};

use crate::{
    catalog::Catalog,
    disk::{Disk, free_space},
    error::{StoreError, io_error},
    index::{BlockTotals, Changes, Value},
    load::{Loaded, packs_dir},
    pack::{HEADER, Salvaged, StagedBlock, frame_head},
    staged::{OpenPack, Portion, StagedChanges, Unsynced, WriterState},
    uses::Uses,
};

/// Free space in bytes that must remain after storing a block, so that it can be committed.
const PUT_RESERVE: u64 = 32 << 20;
/// Free space in bytes that is enough for every commit. sled does not survive a full disk.
pub(crate) const COMMIT_RESERVE: u64 = 8 << 20;
/// Free space in bytes for a commit without entries: sled writes segments of 512 KiB.
const COMMIT_SPACE_MIN: u64 = 2 << 20;
/// Free space in bytes for each entry of a commit, because sled also writes the entries beside it again.
const COMMIT_SPACE_PER_ENTRY: u64 = 16 << 10;
/// Number of written bytes between two checks of the free space.
const SPACE_CHECK_INTERVAL: u64 = 1 << 20;

/// Write access to a store, shared by all threads of the process.
#[derive(Debug)]
pub(crate) struct Writer {
    pub(crate) home: PathBuf,
    pub(crate) packs_dir: PathBuf,
    pub(crate) disk: Arc<Disk>,
    pub(crate) catalog: Arc<Catalog>,
    /// Maximum size of all blocks in bytes.
    quota: Option<u64>,
    state: Mutex<WriterState>,
    /// Notified when `WriterState::turn` is no longer `Ending`.
    pub(crate) turn_changed: Condvar,
    /// Number of turns that began or ended.
    pub(crate) generation: AtomicU64,
    /// Blocks that this process uses.
    pub(crate) uses: Uses,
    /// Flag that ends the waiting for the next turn.
    pub(crate) stop: Option<Arc<AtomicBool>>,
    /// Locked by the running commit, and while the lock of the store changes hands.
    committing: Mutex<()>,
}

impl Writer {
    /// Continues after the last commit, with the salvaged blocks as staged changes.
    pub(crate) fn open(
        home: &Path,
        disk: Arc<Disk>,
        catalog: Arc<Catalog>,
        loaded: &Loaded,
        mut salvaged: Vec<Salvaged>,
    ) -> Result<Self, StoreError> {
        for block in salvaged.iter_mut().flat_map(|one| &mut one.blocks) {
            let known = catalog.locate(&block.cid.hash().to_bytes())?;
            block.replaces = known.is_some();
        }
        let packs_dir = packs_dir(home);
        let state = WriterState::load(&packs_dir, &loaded.packs, loaded.blocks)
            .and_then(|mut state| state.salvage(&packs_dir, salvaged).map(|()| state))
            .map_err(|e| io_error("open", &packs_dir, e))?;
        Ok(Self {
            home: home.to_owned(),
            packs_dir,
            disk,
            catalog,
            quota: crate::quota::read(home)?,
            state: Mutex::new(state),
            turn_changed: Condvar::new(),
            generation: AtomicU64::new(0),
            uses: Uses::new(home),
            stop: None,
            committing: Mutex::default(),
        })
    }

    pub(crate) fn state(&self) -> MutexGuard<'_, WriterState> {
        self.state.lock().expect("no panic while it is held")
    }

    /// Waits for the running commit, and blocks further ones.
    pub(crate) fn lock_commits(&self) -> MutexGuard<'_, ()> {
        self.committing.lock().expect("no panic while it is held")
    }

    /// Fails if the quota has no room for a new block of `len` bytes.
    pub(crate) fn check_quota(&self, state: &WriterState, len: usize) -> Result<(), StoreError> {
        let Some(limit) = self.quota else {
            return Ok(());
        };
        let staged = state
            .committing
            .as_deref()
            .into_iter()
            .chain([&state.pending]);
        let staged: u64 = staged
            .flat_map(|changes| changes.blocks.values())
            .map(|block| u64::from(block.location.size))
            .sum();
        match state.durable.size_bytes + staged + len as u64 > limit {
            true => Err(StoreError::OverQuota { limit }),
            false => Ok(()),
        }
    }

    /// Fails if there is too little free space to commit another block.
    pub(crate) fn check_space(&self, state: &mut WriterState) -> Result<(), StoreError> {
        if state.unchecked_bytes > 0 && state.unchecked_bytes < SPACE_CHECK_INTERVAL {
            return Ok(());
        }
        if free_space(&self.home) < PUT_RESERVE {
            state.unchecked_bytes = 0;
            return Err(state.full_error(OsError::NO_SPACE.into()));
        }
        state.unchecked_bytes = 1;
        Ok(())
    }

    /// Makes a portion of the staged changes durable. `_committing` shows that no other commit runs.
    pub(crate) fn commit_staged(
        &self,
        _committing: &MutexGuard<'_, ()>,
        portion: Portion,
    ) -> Result<(), StoreError> {
        let (staged, unsynced, durable) = {
            let mut state = self.state();
            if state.stopped {
                return Err(StoreError::Stopped);
            }
            let staged = Arc::new(state.pending.take(portion));
            if staged.is_empty() {
                return Ok(());
            }
            state.committing = Some(staged.clone());
            if self.catalog.bucket.is_some() {
                // An uploaded pack cannot grow.
                state.current = None;
            }
            let unsynced = std::mem::take(&mut state.unsynced);
            (staged, unsynced, state.durable)
        };
        let mut total = durable;
        for block in staged.blocks.values().filter(|block| !block.replaces) {
            total.count += 1;
            total.size_bytes += u64::from(block.location.size);
        }
        let done = self.make_durable(&staged, &unsynced, total);
        let mut state = self.state();
        state.committing = None;
        match done {
            Ok(()) => {
                state.durable = total;
                Ok(())
            }
            Err(failure) => {
                state.pending.put_back(Arc::unwrap_or_clone(staged));
                state.unsynced.put_back(unsynced);
                state.unsynced.must_rewrite |= failure.must_rewrite;
                let error = state.write_error(failure.what, &failure.path, failure.cause);
                state.stopped |= !matches!(error, StoreError::Full { .. });
                Err(error)
            }
        }
    }

    /// Syncs the packs, then their directory, and then the index, so that nothing refers to data that a crash can
    /// destroy.
    fn make_durable(
        &self,
        staged: &StagedChanges,
        unsynced: &Unsynced,
        total: BlockTotals,
    ) -> Result<(), CommitError> {
        if self.catalog.bucket.is_none() {
            self.sync_packs(staged, unsynced)?;
        }
        let changes = Changes {
            blocks: staged
                .blocks
                .iter()
                .map(|(multihash, block)| (multihash.as_slice(), block.location))
                .collect(),
            values: staged
                .values
                .iter()
                .map(|((table, key), value)| Value {
                    table: *table,
                    key,
                    value: value.as_deref(),
                })
                .collect(),
            packs: staged.packs.iter().map(|(n, len)| (*n, *len)).collect(),
            total,
            ..Changes::default()
        };
        self.catalog
            .commit(&changes)
            .map_err(|e| CommitError::new("write", &self.home, e))
    }

    fn sync_packs(&self, staged: &StagedChanges, unsynced: &Unsynced) -> Result<(), CommitError> {
        if free_space(&self.home) < commit_space(staged) {
            let cause = OsError::NO_SPACE.into();
            return Err(CommitError::new("write", &self.home, cause));
        }
        for pack in unsynced.packs.values() {
            if unsynced.must_rewrite {
                self.rewrite(pack, staged.blocks.values())?;
            }
            self.disk
                .sync(&pack.file, &pack.path)
                .map_err(|e| CommitError {
                    must_rewrite: true,
                    ..CommitError::new("sync", &pack.path, e)
                })?;
        }
        if unsynced.has_new_pack {
            self.disk
                .sync_dir(&self.packs_dir)
                .map_err(|e| CommitError::new("sync", &self.packs_dir, e))?;
        }
        Ok(())
    }

    /// Writes the blocks of a pack again. After a failed sync, the operating system treats unwritten pages as
    /// clean, so that another sync would succeed without writing them.
    fn rewrite<'a>(
        &self,
        pack: &OpenPack,
        blocks: impl Iterator<Item = &'a StagedBlock>,
    ) -> Result<(), CommitError> {
        let failed = |e| CommitError {
            must_rewrite: true,
            ..CommitError::new("write", &pack.path, e)
        };
        self.disk
            .write(&pack.file, &pack.path, 0, [&HEADER, &[]])
            .map_err(failed)?;
        for block in blocks.filter(|block| block.location.pack == pack.number) {
            let mut bytes = vec![0; block.location.size as usize];
            pack.file
                .read_exact_at(&mut bytes, block.location.offset)
                .map_err(failed)?;
            check(&block.cid, &bytes).map_err(|e| failed(std::io::Error::other(e)))?;
            let head = frame_head(&block.cid, bytes.len());
            let begin = block.location.offset - head.len() as u64;
            self.disk
                .write(&pack.file, &pack.path, begin, [&head, &bytes])
                .map_err(failed)?;
        }
        Ok(())
    }
}

/// Returns the free space in bytes that a commit needs.
fn commit_space(staged: &StagedChanges) -> u64 {
    let entries = (staged.blocks.len() + staged.values.len()) as u64;
    let size = COMMIT_SPACE_MIN + entries * COMMIT_SPACE_PER_ENTRY + 2 * staged.values_size as u64;
    size.min(COMMIT_RESERVE)
}

#[derive(Debug)]
struct CommitError {
    what: &'static str,
    path: PathBuf,
    cause: std::io::Error,
    /// True if a sync failed or was not reached, so that pending blocks must be written again.
    must_rewrite: bool,
}

impl CommitError {
    fn new(what: &'static str, path: &Path, cause: std::io::Error) -> Self {
        Self {
            what,
            path: path.to_owned(),
            cause,
            must_rewrite: false,
        }
    }
}
