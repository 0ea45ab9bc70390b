//! Removes the records of deleted segments, so that the index does not grow with every export.

use protocol::block::raw_cid;
use store::{Store, Table};

use super::{PruneError, stop_if_asked};
use crate::{
    catalog::reuse::{ChunkRecord, UnitRecord},
    progress::Progress,
};

/// Maximum number of segments whose records one prune removes: 32 MiB of memory. The next prune continues.
pub(super) const SEGMENTS_MAX: usize = 1 << 20;
/// Number of removals in one commit. Small commits also succeed on an almost full disk.
const REMOVALS_PER_COMMIT: usize = 1 << 12;

/// Stages the removal of all records that describe only deleted segments. `unneeded` are the sorted segments that the prune
/// may have deleted.
///
/// Another process can replace a record just before it is removed. The next export then only encrypts a chunk again.
pub(super) fn remove_outdated(
    store: &Store,
    unneeded: &[[u8; 32]],
    progress: &Progress,
) -> Result<(), PruneError> {
    let mut deleted = Vec::new();
    for block in unneeded {
        if !is_stored(store, block)? {
            deleted.push(*block);
        }
    }
    match deleted.is_empty() {
        true => Ok(()),
        false => remove(store, &deleted, progress),
    }
}

/// Removes the records of segments, which must be sorted, and of the chunks and units in them.
fn remove(store: &Store, deleted: &[[u8; 32]], progress: &Progress) -> Result<(), PruneError> {
    let is_deleted = |block: &[u8; 32]| deleted.binary_search(block).is_ok();
    let mut count = 0;
    let mut remove = |table, key: &[u8]| {
        store.remove(table, key)?;
        count += 1;
        if count % REMOVALS_PER_COMMIT == 0 {
            store.commit()?;
        }
        stop_if_asked(progress)
    };
    for entry in store.scan(Table::Chunks) {
        let (key, value) = entry?;
        // As long as one segment is left, the record leads the next export to its fingerprints.
        if let Some(chunk) = ChunkRecord::decode(&value)
            && chunk.ranges.iter().any(|range| is_deleted(&range.block))
            && !has_stored_segment(store, &chunk, deleted)?
        {
            remove(Table::Chunks, &key)?;
        }
    }
    for entry in store.scan(Table::Units) {
        let (key, value) = entry?;
        if UnitRecord::decode(&value).is_some_and(|unit| is_deleted(&unit.index.block)) {
            remove(Table::Units, &key)?;
        }
    }
    // Segments last: after an interruption, their records still lead to the others.
    deleted
        .iter()
        .try_for_each(|block| remove(Table::Segments, block))
}

fn has_stored_segment(
    store: &Store,
    chunk: &ChunkRecord,
    deleted: &[[u8; 32]],
) -> Result<bool, PruneError> {
    for range in &chunk.ranges {
        if deleted.binary_search(&range.block).is_err() && is_stored(store, &range.block)? {
            return Ok(true);
        }
    }
    Ok(false)
}

fn is_stored(store: &Store, block: &[u8; 32]) -> Result<bool, PruneError> {
    Ok(store.block_len(&raw_cid(block))?.is_some())
}
