//! Frees the disk space of blocks that no snapshot needs.
//!
//! 1. Mark: find all blocks below the listed snapshots, the other kept roots, and the snapshots that running commands read.
//! 2. Remove the other blocks from the index. Blocks that belong to no forgotten snapshot either stay for
//!    [`LEFTOVER_HOURS`], so that interrupted exports and pulls can continue.
//! 3. Delete the packs in which no block is left, and then move the blocks of those with many unused bytes.
//! 4. Remove the records of the deleted segments.
//!
//! Other processes can write between any two steps. Therefore each step first looks for new snapshots, and for blocks that
//! other processes have begun to use.

pub mod damaged;
mod fingerprints;
mod leftovers;
mod needs;
mod packs;
mod reachable;
mod records;
pub mod stats;
#[cfg(test)]
mod tests;

use std::{collections::BTreeSet, io, sync::atomic::Ordering};

use cid::Cid;
use store::{DigestSet, Store, StoreError, StoredBlock, Table};

use crate::{
    catalog::CatalogError,
    keys::keyring::{Keyring, KeyringError},
    progress::Progress,
};
use damaged::DamagedBlock;
use needs::{Fate, Needs};

/// Time in hours for which blocks of interrupted exports and pulls are kept.
pub const LEFTOVER_HOURS: u32 = 7 * 24;

/// Number of directories that are removed before other processes can write.
const DIRECTORIES_PER_TURN: usize = 1 << 11;

/// Key in [`Table::Config`] that exists from [`require_complete`] until a prune has left nothing unused.
const KEY_COMPLETE: &[u8] = b"prune-completely";

/// Returns further roots to keep, such as those of published logs.
pub type OtherRoots<'a> = &'a dyn Fn(&Store) -> Result<Vec<Cid>, PruneError>;

/// Settings of a prune.
#[derive(Clone, Copy, Debug)]
pub struct PruneOptions {
    /// Share of the bytes in packs that may stay unused, from 0 to 1.
    pub max_unused: f64,
    /// Also removes blocks that interrupted exports and pulls left in the last [`LEFTOVER_HOURS`].
    pub removes_leftovers: bool,
}

/// Result of a prune.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Pruned {
    /// Disk space in bytes that was freed, or would be.
    pub freed: u64,
    /// Number of deleted blocks.
    pub blocks: u64,
    /// Size in bytes of blocks that no snapshot contains, and that stay because running commands use them.
    pub in_use: u64,
    /// Size in bytes of blocks that interrupted exports and pulls left in the last days.
    pub leftovers: u64,
    /// Unused bytes that are left in packs.
    pub unused: u64,
    /// Part of them that stays because `max_unused` permits it.
    pub tolerated: u64,
    /// Damaged blocks that keep unused bytes from being freed, at most one in each pack.
    pub damaged: Vec<DamagedBlock>,
    /// Unused bytes that could not be freed because the disk is too full to copy the blocks beside them.
    pub lacks_space: u64,
}

#[derive(Debug, thiserror::Error)]
pub enum PruneError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Catalog(#[from] CatalogError),
    #[error(transparent)]
    Keyring(#[from] KeyringError),
    /// A directory of the snapshot cannot be read, so the blocks below it are unknown.
    #[error("the directory {cid} of the snapshot {root} is missing or damaged")]
    Incomplete { root: Cid, cid: Cid },
    #[error("cannot use a temporary file")]
    Temporary(#[source] io::Error),
    #[error("cannot find out what else must be kept")]
    Roots(#[source] Box<dyn std::error::Error + Send + Sync>),
    #[error("interrupted")]
    Interrupted,
}

/// Stages that the next prune leaves no unused data in the packs, whatever its options allow.
pub fn require_complete(store: &Store) -> Result<(), StoreError> {
    store.set(Table::Config, KEY_COMPLETE, &[])
}

/// Frees the space of unneeded blocks.
///
/// # Errors
/// After an error, or if the process is killed, no needed block is lost, and another prune continues.
pub fn prune(
    store: &Store,
    options: PruneOptions,
    other_roots: OtherRoots<'_>,
    progress: &Progress,
) -> Result<Pruned, PruneError> {
    Keyring::new(store).finish_destroying()?;
    let max_unused = options.max_unused_in(store)?;
    let forgetting = BTreeSet::new();
    let mut needs = Needs::find(store, other_roots, &forgetting, options.removes_leftovers)?;
    let mut pruned = Pruned::default();
    // Directories last: after an interruption, they still lead to the other blocks of forgotten snapshots.
    let directories = remove_leaves(store, &mut needs, &mut pruned, progress)?;
    remove_directories(store, &mut needs, &directories, &mut pruned, progress)?;
    packs::replace(store, max_unused, &mut pruned, progress)?;
    if max_unused == 0.0 && pruned.in_use == 0 && pruned.lacks_space == 0 {
        store.remove(Table::Config, KEY_COMPLETE)?;
    }
    records::remove_outdated(store, &needs.unneeded_segments, progress)?;
    crate::format1::remove_reuse_records(store)?;
    needs.clear_marks()?;
    store.commit()?;
    store.compact_index()?;
    Ok(pruned)
}

/// Returns what [`prune`] would do after forgetting the snapshots in `forgetting`. The store can be open for reading only.
///
/// Reads the blocks that would be moved, because a damaged one keeps its pack from being freed.
pub fn dry_run(
    store: &Store,
    options: PruneOptions,
    other_roots: OtherRoots<'_>,
    forgetting: &BTreeSet<Cid>,
    progress: &Progress,
) -> Result<Pruned, PruneError> {
    let mut needs = Needs::find(store, other_roots, forgetting, options.removes_leftovers)?;
    let mut pruned = Pruned::default();
    needs.begin_pass()?;
    let mut blocks = DigestSet::default();
    let usage = packs::usage(store, |block| {
        let fate = needs.fate(block)?;
        pruned.count(block, fate);
        if fate != Fate::Remove {
            let inserted = blocks.insert(block.packed().to_bytes());
            inserted.map_err(PruneError::Temporary)?;
        }
        Ok::<bool, PruneError>(fate != Fate::Remove)
    })?;
    packs::dry_run(
        store,
        &usage,
        blocks,
        options.max_unused_in(store)?,
        &mut pruned,
        progress,
    )?;
    Ok(pruned)
}

impl PruneOptions {
    fn max_unused_in(self, store: &Store) -> Result<f64, StoreError> {
        let is_complete = store.value(Table::Config, KEY_COMPLETE)?.is_some();
        Ok(if is_complete { 0.0 } else { self.max_unused })
    }
}

impl Pruned {
    fn count(&mut self, block: &StoredBlock, fate: Fate) {
        match fate {
            Fate::Keep => {}
            Fate::InUse => self.in_use += block.size(),
            Fate::Leftover => self.leftovers += block.size(),
            Fate::Remove => self.blocks += 1,
        }
    }
}

/// Removes unneeded blocks from the index, except directories. Returns the unneeded directories, in ascending order.
fn remove_leaves(
    store: &Store,
    needs: &mut Needs<'_>,
    pruned: &mut Pruned,
    progress: &Progress,
) -> Result<Vec<StoredBlock>, PruneError> {
    needs.begin_pass()?;
    let (mut after, mut directories) = (None, Vec::new());
    loop {
        remove_in_turn(store, needs, progress, |needs| {
            let page = store.stored_blocks(after.as_ref())?;
            after = page.last().cloned();
            let mut unneeded = Vec::new();
            for block in page {
                match needs.fate(&block)? {
                    Fate::Remove if block.is_node() => directories.push(block),
                    fate => {
                        pruned.count(&block, fate);
                        unneeded.extend((fate == Fate::Remove).then_some(block));
                    }
                }
            }
            Ok(unneeded)
        })?;
        if after.is_none() {
            return Ok(directories);
        }
    }
}

/// Removes directories from the index, unless another process has begun to need them.
fn remove_directories(
    store: &Store,
    needs: &mut Needs<'_>,
    directories: &[StoredBlock],
    pruned: &mut Pruned,
    progress: &Progress,
) -> Result<(), PruneError> {
    needs.begin_pass()?;
    for page in directories.chunks(DIRECTORIES_PER_TURN) {
        remove_in_turn(store, needs, progress, |needs| {
            let mut unneeded = Vec::new();
            for seen in page {
                if let Some(block) = store.find_again(seen)? {
                    let fate = needs.fate(&block)?;
                    pruned.count(&block, fate);
                    unneeded.extend((fate == Fate::Remove).then_some(block));
                }
            }
            Ok(unneeded)
        })?;
    }
    Ok(())
}

/// Removes the blocks that `choose` returns. No other process writes in between.
fn remove_in_turn(
    store: &Store,
    needs: &mut Needs<'_>,
    progress: &Progress,
    choose: impl FnOnce(&mut Needs<'_>) -> Result<Vec<StoredBlock>, PruneError>,
) -> Result<(), PruneError> {
    stop_if_asked(progress)?;
    let turn = store.keep_turn()?;
    needs.refresh()?;
    let unneeded = choose(needs)?;
    if !unneeded.is_empty() {
        store.remove_blocks(&unneeded)?;
    }
    drop(turn);
    // Let other processes write.
    Ok(store.commit()?)
}

fn stop_if_asked(progress: &Progress) -> Result<(), PruneError> {
    match progress.stop.load(Ordering::Relaxed) {
        true => Err(PruneError::Interrupted),
        false => Ok(()),
    }
}
