//! Lists and changes the recipients of a snapshot. A change writes a new capsule and, for a portable snapshot, a
//! new root.

use cid::Cid;
use protocol::{
    block::Block, capsule::Epoch, paths::PathError, seal::SealError, snapshot::SnapshotError,
    unixfs::BuildError,
};
use store::{Store, StoreError};

use crate::{
    blocks::BlocksError,
    catalog::{self, CatalogError, history},
    contents::ContentsError,
    keys::{
        Identities,
        keyring::{CapsuleRecipients, Change, Keyring, KeyringError},
    },
    open::{self, OpenSnapshotError},
    reading::StreamDamage,
};

#[derive(Debug, thiserror::Error)]
pub enum RecipientsError {
    #[error(transparent)]
    Open(#[from] OpenSnapshotError),
    #[error(transparent)]
    Keyring(#[from] KeyringError),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Catalog(#[from] CatalogError),
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    #[error(transparent)]
    Build(#[from] BuildError),
    #[error("this home has no finished snapshot {root}")]
    Unlisted { root: Cid },
    #[error(transparent)]
    Blocks(#[from] BlocksError),
    #[error(transparent)]
    Seal(#[from] SealError),
    #[error("cannot copy a damaged snapshot: {0}")]
    Damaged(StreamDamage),
    #[error(transparent)]
    PathIndex(#[from] PathError),
    #[error(transparent)]
    Contents(#[from] ContentsError),
    #[error("interrupted")]
    Interrupted,
}

/// Returns the capsule of an erasable snapshot, which its blocks do not contain, if this store has it.
pub fn kept_capsule(store: &Store, root: &Cid) -> Result<Option<Vec<u8>>, RecipientsError> {
    let Some(record) = catalog::snapshot(store, root)? else {
        return Ok(None);
    };
    let (class, number) = (record.mode.into(), record.epoch);
    Ok(Keyring::new(store).capsule_for(Epoch { class, number })?)
}

/// Returns the recipients of a snapshot, as far as they can be determined.
pub fn list(store: &Store, root: &Cid) -> Result<CapsuleRecipients, RecipientsError> {
    let capsule = open::layout(store, root)?.capsule;
    let capsule = match capsule {
        Some(capsule) => capsule,
        None => kept_capsule(store, root)?.ok_or(OpenSnapshotError::NoCapsule { root: *root })?,
    };
    Ok(Keyring::new(store).recipients(&capsule)?)
}

/// Changes the recipients of a snapshot and returns its new root. The root of an erasable snapshot stays the same.
///
/// The change is durable on return. Segments, lists and the manifest are not rewritten.
///
/// # Errors
/// Fails if `identities` cannot open the capsule, or if the keyring refuses the change.
pub fn change(
    store: &Store,
    root: &Cid,
    identities: &Identities,
    change: &Change,
) -> Result<Cid, RecipientsError> {
    let _turn = store.keep_turn()?;
    let record = catalog::snapshot(store, root)?;
    let record = record.ok_or(RecipientsError::Unlisted { root: *root })?;
    let layout = open::layout(store, root)?;
    let kept = match &layout.capsule {
        Some(_) => None,
        None => kept_capsule(store, root)?,
    };
    let capsule = layout.capsule.as_ref().or(kept.as_ref());
    let capsule = capsule.ok_or(OpenSnapshotError::NoCapsule { root: *root })?;
    let Some(sealed) = Keyring::new(store).change(capsule, identities, change)? else {
        store.commit()?;
        return Ok(*root);
    };
    let changed = layout.replace_capsule(sealed, &mut |block: Block| {
        store.put(block)?;
        Ok::<(), RecipientsError>(())
    })?;
    // Commit the blocks first: after a crash between the two commits, there are only unreferenced blocks.
    store.commit()?;
    catalog::set_copy(store, root, &changed, &record)?;
    history::copy_verification(store, root, &changed)?;
    store.commit()?;
    Ok(changed)
}
