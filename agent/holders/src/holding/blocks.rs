//! Reads the blocks of a snapshot without a key, for checks and repairs.

use std::{collections::HashSet, sync::atomic::Ordering};

use cid::Cid;
use network::links::links;
use protocol::{
    block::{Block, CODEC_DAG_PB},
    unixfs::Link,
};
use snapshot::{catalog, progress::Progress};
use store::{Store, StoreError};

use crate::{holder::CopyError, pull::PullReport};

/// Maximum number of passes of a repair. A pass finds damage below the directories that the previous one fetched.
const PASSES_MAX: usize = 4;

/// Returns the hash of the range of a block that a nonce selects, or `None` if the block is missing or damaged.
pub(super) fn range_hash(
    store: &Store,
    cid: &Cid,
    nonce: &blake3::Hash,
    length: u32,
) -> Result<Option<blake3::Hash>, StoreError> {
    let Some(bytes) = unless_damaged(store.get_checked(cid, |size| vec![0; size]))? else {
        return Ok(None);
    };
    let mut hasher = blake3::Hasher::new_keyed(nonce.as_bytes());
    hasher.update(&cid.to_bytes());
    let mut position = [0; 4];
    hasher.finalize_xof().fill(&mut position);
    let length = bytes.len().min(length as usize);
    let start = u32::from_le_bytes(position) as usize % (bytes.len() - length + 1);
    Ok(Some(hasher.update(&bytes[start..][..length]).finalize()))
}

/// Returns the links of a block, or `None` if it is a directory that cannot be read.
pub(super) fn links_of(store: &Store, cid: &Cid) -> Result<Option<Vec<Link>>, StoreError> {
    if cid.codec() != CODEC_DAG_PB {
        return Ok(Some(Vec::new()));
    }
    Ok(verified(store, cid)?.and_then(|block| links(&block).ok()))
}

/// Calls `visit` for the blocks of a snapshot, including the missing ones that a directory names. Stops at the first error.
pub(super) fn for_each_block(
    store: &Store,
    root: &Cid,
    progress: &Progress,
    mut visit: impl FnMut(&Cid) -> Result<(), CopyError>,
) -> Result<(), CopyError> {
    let (mut todo, mut directories) = (vec![*root], HashSet::new());
    while let Some(cid) = todo.pop() {
        if progress.stop.load(Ordering::Relaxed) {
            return Err(CopyError::Interrupted);
        }
        if cid.codec() != CODEC_DAG_PB || directories.insert(cid) {
            visit(&cid)?;
            let links = links_of(store, &cid)?.unwrap_or_default();
            todo.extend(links.iter().map(|link| link.cid));
        }
    }
    Ok(())
}

/// Verifies all blocks of a snapshot. If some are missing or damaged, marks them and calls `pull`.
pub(super) fn restore(
    store: &Store,
    root: &Cid,
    progress: &Progress,
    mut pull: impl FnMut() -> Result<PullReport, CopyError>,
) -> Result<PullReport, CopyError> {
    let mut report = PullReport::default();
    for _ in 0..PASSES_MAX {
        let (mut is_damaged, mut hides_blocks) = (false, false);
        for_each_block(store, root, progress, |cid| {
            if let Some(block) = verified(store, cid)? {
                let size = block.bytes().len() as u64;
                progress.bytes_read.fetch_add(size, Ordering::Relaxed);
                return Ok(());
            }
            is_damaged = true;
            hides_blocks |= cid.codec() == CODEC_DAG_PB;
            if store.block_len(cid)?.is_some() {
                catalog::set_damaged(store, cid)?;
            }
            Ok(())
        })?;
        if is_damaged {
            store.commit()?;
            report.add(pull()?);
        }
        if !hides_blocks {
            return Ok(report);
        }
    }
    Err(CopyError::Missing(*root))
}

fn verified(store: &Store, cid: &Cid) -> Result<Option<Block>, StoreError> {
    Ok(unless_damaged(store.get(cid))?.and_then(|block| block.verify().ok()))
}

/// Treats a block that cannot be read as a missing one: the disk has a bad sector, or the pack is truncated.
fn unless_damaged<T>(read: Result<Option<T>, StoreError>) -> Result<Option<T>, StoreError> {
    match read {
        Err(
            StoreError::Io { .. } | StoreError::Damaged { .. } | StoreError::DamagedBlock { .. },
        ) => Ok(None),
        read => read,
    }
}
