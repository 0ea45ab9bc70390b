//! Removes snapshots from the list of a home. `souverain prune` then deletes their blocks.

use std::collections::{BTreeMap, BTreeSet};

use cid::Cid;
use protocol::capsule::Mode;
use store::{Store, StoreError};

use crate::{
    catalog::{self, CatalogError},
    keys::keyring::{Keyring, KeyringError},
};

#[derive(Debug, thiserror::Error)]
pub enum ForgetError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Catalog(#[from] CatalogError),
    #[error(transparent)]
    Keyring(#[from] KeyringError),
}

/// Returns true for a snapshot, a published log, the root of an interrupted pull, and a snapshot that was forgotten since
/// the last prune or still has its keys. Other blocks, such as directories in a snapshot, cannot be forgotten.
pub fn is_forgettable(store: &Store, root: &Cid) -> Result<bool, CatalogError> {
    let is_root = |roots: Vec<(Cid, u32)>| roots.iter().any(|(other, _)| other == root);
    Ok(catalog::snapshot(store, root)?.is_some()
        || catalog::kept(store)?.contains(root)
        || is_root(catalog::unfinished_pulls(store)?)
        || is_root(catalog::unerased(store)?)
        || is_root(catalog::forgotten(store)?))
}

/// Erasable snapshots among those to forget.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KeyEffects {
    /// Snapshots whose keys would be destroyed, so that no copy can be decrypted any more. Some of them may have been
    /// forgotten earlier.
    pub destroyed: BTreeSet<Cid>,
    /// Snapshots whose keys would stay, and the listed snapshots that need these keys.
    pub kept: BTreeMap<Cid, BTreeSet<Cid>>,
}

/// Returns the effects of [`forget`] on keys. The store can be open for reading only.
pub fn key_effects(store: &Store, roots: &BTreeSet<Cid>) -> Result<KeyEffects, ForgetError> {
    let (forgotten, listed) = erasable_epochs(store, roots)?;
    let unneeded = unneeded(store, &forgotten, &listed)?;
    let mut effects = KeyEffects::default();
    for (root, epoch) in catalog::unerased(store)? {
        if unneeded.contains(&epoch) || Keyring::new(store).is_destroyed(epoch)? {
            effects.destroyed.insert(root);
        }
    }
    for (root, epoch) in forgotten {
        if unneeded.contains(&epoch) {
            effects.destroyed.insert(root);
            continue;
        }
        let sharing = Keyring::new(store).with_shared_keys([epoch].into())?;
        let needing = listed.iter().filter(|(_, other)| sharing.contains(other));
        let needing = needing.map(|(root, _)| *root).collect();
        effects.kept.insert(root, needing);
    }
    Ok(effects)
}

/// Returns the epochs that only forgotten snapshots need.
fn unneeded(
    store: &Store,
    forgotten: &ErasableSnapshots,
    listed: &ErasableSnapshots,
) -> Result<BTreeSet<u32>, KeyringError> {
    if forgotten.is_empty() {
        return Ok(BTreeSet::new());
    }
    let epochs = |of: &ErasableSnapshots| {
        Keyring::new(store).with_shared_keys(of.values().copied().collect())
    };
    Ok(&epochs(forgotten)? - &epochs(listed)?)
}

/// Erasable snapshots with the numbers of their epochs.
type ErasableSnapshots = BTreeMap<Cid, u32>;

/// Returns the erasable snapshots among `roots`, and the other listed ones.
fn erasable_epochs(
    store: &Store,
    roots: &BTreeSet<Cid>,
) -> Result<(ErasableSnapshots, ErasableSnapshots), CatalogError> {
    let snapshots = catalog::snapshots(store)?.into_iter();
    // An imported snapshot has no keys here.
    let erasable =
        snapshots.filter(|(_, record)| record.mode == Mode::Erasable && record.epoch > 0);
    let epochs = erasable.map(|(root, record)| (root, record.epoch));
    Ok(epochs.partition(|(root, _)| roots.contains(root)))
}

/// Forgets snapshots, and destroys the keys of erasable ones that no other snapshot needs. Durable on return.
///
/// Returns the snapshots whose keys were destroyed. These include snapshots that were forgotten earlier, if others needed
/// their keys or a command was interrupted.
///
/// # Errors
/// After an error, either all of the snapshots are forgotten, or none. Another call destroys keys that are left.
pub fn forget(store: &Store, roots: &BTreeSet<Cid>) -> Result<Vec<Cid>, ForgetError> {
    let _turn = store.keep_turn()?;
    let keyring = Keyring::new(store);
    let (forgotten, listed) = erasable_epochs(store, roots)?;
    for (root, epoch) in &forgotten {
        catalog::set_unerased(store, root, *epoch)?;
    }
    for root in roots {
        catalog::remove_snapshot(store, root)?;
    }
    keyring.destroy(&unneeded(store, &forgotten, &listed)?)?;
    store.commit()?;
    finish_erasing(store)
}

/// Returns true if an interrupted command has forgotten an erasable snapshot, but may not have destroyed its keys. The store
/// can be open for reading only.
pub fn has_keys_to_destroy(store: &Store) -> Result<bool, ForgetError> {
    let keyring = Keyring::new(store);
    for (_, epoch) in catalog::unerased(store)? {
        if keyring.is_destroyed(epoch)? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Destroys keys that an interrupted command has left. Returns the forgotten snapshots that became unreadable. Durable on
/// return.
pub fn finish_erasing(store: &Store) -> Result<Vec<Cid>, ForgetError> {
    let _turn = store.keep_turn()?;
    let keyring = Keyring::new(store);
    keyring.finish_destroying()?;
    let mut erased = Vec::new();
    for (root, epoch) in catalog::unerased(store)? {
        if keyring.is_destroyed(epoch)? {
            catalog::clear_unerased(store, &root)?;
            erased.push(root);
        }
    }
    store.commit()?;
    Ok(erased)
}
