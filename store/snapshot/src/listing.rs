//! Adds received snapshots to the list of the home, after checking that the store has their blocks.

use std::sync::atomic::Ordering;

use cid::Cid;
use protocol::{
    capsule::Mode,
    snapshot::{CAPSULE, Damage, DamageReason, Visit, folder, walk},
};
use store::Store;

pub use crate::received::ReceivedRoots;
use crate::{
    blocks::{Blocks, BlocksError},
    catalog::{self, SnapshotRecord, circumstances::Circumstances},
    clock,
    progress::Progress,
    reading::error_chain,
    received::has_entries,
    transfer::TransferError,
};

/// Reason why a root is not in the list of snapshots.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unlisted {
    /// A published log. A prune keeps it until it is forgotten.
    #[error("it is a published log")]
    Log,
    /// Blocks of the snapshot are not in the store. Contains the first one.
    #[error("{0}")]
    Incomplete(String),
    /// A directory or file of the snapshot violates the format.
    #[error("{0}")]
    Malformed(String),
    #[error("{0}")]
    NotSnapshot(String),
}

/// Result of [`list_received`].
#[derive(Debug, Default)]
pub struct ListedRoots {
    /// Complete snapshots, which are now listed, and published logs.
    pub complete: Vec<Cid>,
    /// Malformed snapshots, and incomplete ones that a file names.
    pub refused: Vec<(Cid, Unlisted)>,
    /// Other data that a file names, and other incomplete snapshots, which can be remains of deleted ones.
    pub others: Vec<(Cid, Unlisted)>,
}

/// Lists all received snapshots whose blocks are in the store, also if some of the blocks came earlier.
///
/// A prune keeps the blocks of incomplete snapshots for some days, and the next call checks these snapshots again.
pub fn list_received(
    store: &Store,
    received: &ReceivedRoots,
    created: &str,
    progress: &Progress,
) -> Result<ListedRoots, TransferError> {
    let mut listed = ListedRoots::default();
    let earlier = catalog::unfinished_pulls(store)?;
    let named = received.named.iter().map(|root| (*root, true));
    let found = received.found.iter().map(|root| (*root, false));
    for (root, is_named) in named.chain(found) {
        let Some(reason) = list_if_complete(store, &root, created, progress)? else {
            listed.complete.push(root);
            continue;
        };
        if matches!(reason, Unlisted::Incomplete(_)) {
            catalog::begin_pull(store, &root)?;
        }
        match reason {
            Unlisted::Log => listed.complete.push(root),
            Unlisted::Malformed(_) => listed.refused.push((root, reason)),
            Unlisted::Incomplete(_) if is_named => listed.refused.push((root, reason)),
            Unlisted::Incomplete(_) | Unlisted::NotSnapshot(_) => {
                listed.others.push((root, reason));
            }
        }
    }
    for (root, _) in earlier {
        if !received.seen.contains(&root)
            && list_if_complete(store, &root, created, progress)?.is_none()
        {
            listed.complete.push(root);
        }
    }
    Ok(listed)
}

/// Lists a snapshot if all of its blocks are in the store. Otherwise returns the first problem.
pub fn list_if_complete(
    store: &Store,
    root: &Cid,
    created: &str,
    progress: &Progress,
) -> Result<Option<Unlisted>, TransferError> {
    if catalog::snapshot(store, root)?.is_some_and(|record| !record.is_partial) {
        return Ok(None);
    }
    let blocks = StoredBlocks::of(store, root)?;
    let missing = blocks.missing_object.clone().map(Unlisted::Incomplete);
    let Some(problem) = blocks.problem.clone().or(missing) else {
        blocks.list(store, root, created, progress)?;
        return Ok(None);
    };
    if is_log_folder(store, root)? {
        catalog::keep(store, root)?;
        store.commit()?;
        return Ok(Some(Unlisted::Log));
    }
    Ok(Some(problem))
}

/// Lists a snapshot of which only some segments were pulled, so that a prune keeps them. All of its directories must be
/// in the store. Returns the first problem if they are not.
pub fn list_partial(
    store: &Store,
    root: &Cid,
    created: &str,
    progress: &Progress,
) -> Result<Option<Unlisted>, TransferError> {
    if catalog::snapshot(store, root)?.is_some_and(|record| !record.is_partial) {
        return Ok(None);
    }
    let blocks = StoredBlocks::of(store, root)?;
    if blocks.problem.is_none() {
        blocks.list(store, root, created, progress)?;
    }
    Ok(blocks.problem)
}

/// Blocks of a snapshot, compared with those in the store.
#[derive(Debug, Default)]
struct StoredBlocks {
    /// First problem of the public blocks.
    problem: Option<Unlisted>,
    /// Description of the first segment or list that is not in the store.
    missing_object: Option<String>,
    /// Number of segments and lists in the store.
    objects: u64,
    is_portable: bool,
}

impl StoredBlocks {
    fn of(store: &Store, root: &Cid) -> Result<Self, BlocksError> {
        let mut found = Self::default();
        walk(root, &mut |cid| store.block(cid), &mut |visit| {
            match visit {
                Visit::Public { path, block } => {
                    found.is_portable |= path == CAPSULE;
                    // This also keeps a prune from deleting the block before the snapshot is listed.
                    if !store.contains(block.cid())? {
                        let missing = format!("{} is missing", block.cid());
                        found.problem.get_or_insert(Unlisted::Incomplete(missing));
                    }
                }
                Visit::Object(object) if store.contains(&object.cid())? => found.objects += 1,
                Visit::Object(object) => {
                    found.missing_object.get_or_insert_with(|| {
                        let (folder, cid) = (folder(&object.block), object.cid());
                        format!("s/{folder}/{cid} is missing")
                    });
                }
                Visit::Damage(damage) => {
                    found.problem.get_or_insert_with(|| problem_of(&damage));
                }
            }
            Ok::<(), BlocksError>(())
        })?;
        Ok(found)
    }

    fn list(
        &self,
        store: &Store,
        root: &Cid,
        created: &str,
        progress: &Progress,
    ) -> Result<(), TransferError> {
        if progress.stop.load(Ordering::Relaxed) {
            return Err(TransferError::Interrupted);
        }
        let mode = match self.is_portable {
            true => Mode::Portable,
            false => Mode::Erasable,
        };
        let record = SnapshotRecord {
            segments: self.objects,
            is_partial: self.missing_object.is_some(),
            ..SnapshotRecord::new(created, mode, 0)
        };
        let circumstances = Circumstances {
            arrived_ms: Some(clock::now().as_millisecond()),
            ..Circumstances::default()
        };
        catalog::add_snapshot(store, root, &record, circumstances)?;
        Ok(store.commit()?)
    }
}

fn problem_of(damage: &Damage) -> Unlisted {
    let reason = error_chain(&damage.reason);
    match (damage.path.as_str(), &damage.reason) {
        // The root itself has no path.
        (".", DamageReason::Missing) => Unlisted::Incomplete(reason),
        (".", _) => Unlisted::NotSnapshot(reason),
        (path, DamageReason::Missing) => Unlisted::Incomplete(format!("{path}: {reason}")),
        (path, _) => Unlisted::Malformed(format!("{path}: {reason}")),
    }
}

/// Returns true for the root of a published log or of an archive of one.
fn is_log_folder(store: &Store, root: &Cid) -> Result<bool, BlocksError> {
    let block = store.block(root)?;
    let block = block.and_then(|block| block.verify().ok());
    Ok(block.is_some_and(|block| has_entries(&block, &["checkpoint", "tile"])))
}
