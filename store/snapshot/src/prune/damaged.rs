//! Finds the snapshots that need damaged blocks.

use std::collections::BTreeSet;

use cid::Cid;
use store::{PackedBlock, ShortDigest, Store};

use super::{PruneError, reachable::Reachable};
use crate::catalog;

/// A damaged block that a prune did not move.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DamagedBlock {
    pub block: PackedBlock,
    /// Number of unused bytes that stay in its pack.
    pub unused: u64,
}

/// Returns a listed snapshot that contains the block, but none of `forgetting`. Returns `None` if only other data needs it,
/// such as a published log.
///
/// Reads all directories of the store, so it can take long.
pub fn snapshot_with(
    store: &Store,
    damaged: &DamagedBlock,
    forgetting: &BTreeSet<Cid>,
) -> Result<Option<Cid>, PruneError> {
    let Some(digest) = digest_of(store, &damaged.block)? else {
        return Ok(None);
    };
    for (root, _) in catalog::snapshots(store)? {
        if forgetting.contains(&root) {
            continue;
        }
        let mut below = Reachable::new(store);
        below.add(&root)?;
        let mut blocks = below.blocks.cursor().map_err(PruneError::Temporary)?;
        if blocks.contains(&digest).map_err(PruneError::Temporary)? {
            return Ok(Some(root));
        }
    }
    Ok(None)
}

fn digest_of(store: &Store, block: &PackedBlock) -> Result<Option<ShortDigest>, PruneError> {
    let mut after = None;
    loop {
        let page = store.stored_blocks(after.as_ref())?;
        if let Some(found) = page.iter().find(|stored| stored.packed() == *block) {
            return Ok(found.digest());
        }
        match page.into_iter().next_back() {
            Some(last) => after = Some(last),
            None => return Ok(None),
        }
    }
}
