//! Roots that are not in the list of snapshots: forgotten ones, those of interrupted pulls, and others that a prune keeps.

use cid::Cid;
use store::{Store, StoreError, Table};

use super::{CatalogError, history, recovered, summary};
use crate::clock;

/// Key prefix in [`Table::Config`] of the roots that were forgotten since the last prune. The value is the time in hours
/// since 1970.
const KEY_FORGOTTEN: &[u8] = b"forgotten/";

/// Stages the removal of a snapshot from the list, so that the next prune deletes its blocks.
pub fn remove_snapshot(store: &Store, root: &Cid) -> Result<(), StoreError> {
    let root = root.to_bytes();
    store.remove(Table::Snapshots, &root)?;
    store.remove(Table::Config, &[KEY_KEPT, &root].concat())?;
    store.remove(Table::Config, &[KEY_PULLED, &root].concat())?;
    store.remove(Table::Config, &[summary::KEY, &root].concat())?;
    store.remove(Table::Config, &[history::KEY, &root].concat())?;
    store.remove(Table::Config, &[recovered::KEY, &root].concat())?;
    let hour = clock::now_hour().to_be_bytes();
    store.set(Table::Config, &[KEY_FORGOTTEN, &root].concat(), &hour)
}

/// Returns the roots that were forgotten since the last prune, with the time in hours since 1970.
pub fn forgotten(store: &Store) -> Result<Vec<(Cid, u32)>, CatalogError> {
    roots_with_numbers(store, KEY_FORGOTTEN)
}

/// Stages the end of a prune that deleted the blocks of a forgotten root.
pub fn clear_forgotten(store: &Store, root: &Cid) -> Result<(), StoreError> {
    store.remove(Table::Config, &[KEY_FORGOTTEN, &root.to_bytes()].concat())
}

/// Key prefix in [`Table::Config`] of forgotten erasable snapshots whose keys are not destroyed yet. The value is the number
/// of the epoch.
const KEY_UNERASED: &[u8] = b"unerased/";

/// Stages that the keys of a forgotten snapshot must still be destroyed.
pub fn set_unerased(store: &Store, root: &Cid, epoch: u32) -> Result<(), StoreError> {
    let key = [KEY_UNERASED, &root.to_bytes()].concat();
    store.set(Table::Config, &key, &epoch.to_be_bytes())
}

/// Returns the forgotten snapshots whose keys are not destroyed yet, with the numbers of their epochs.
pub fn unerased(store: &Store) -> Result<Vec<(Cid, u32)>, CatalogError> {
    roots_with_numbers(store, KEY_UNERASED)
}

/// Stages that the keys of a forgotten snapshot were destroyed.
pub fn clear_unerased(store: &Store, root: &Cid) -> Result<(), StoreError> {
    store.remove(Table::Config, &[KEY_UNERASED, &root.to_bytes()].concat())
}

/// Key prefix in [`Table::Config`] of the roots of pulls that are not complete. The value is the time when the last pull
/// began, in hours since 1970.
const KEY_PULLED: &[u8] = b"pulled/";

/// Marks the blocks below a root as part of a pull, so that a prune keeps them for some days if the pull is interrupted.
/// Durable on return.
pub fn begin_pull(store: &Store, root: &Cid) -> Result<(), StoreError> {
    let root = root.to_bytes();
    let key = [KEY_PULLED, &root].concat();
    let hour = clock::now_hour().to_be_bytes();
    if store.value(Table::Snapshots, &root)?.is_none()
        && store.value(Table::Config, &key)?.as_deref() != Some(&hour)
    {
        store.set(Table::Config, &key, &hour)?;
        store.commit()?;
    }
    Ok(())
}

/// Stages the end of a pull.
pub fn finish_pull(store: &Store, root: &Cid) -> Result<(), StoreError> {
    store.remove(Table::Config, &[KEY_PULLED, &root.to_bytes()].concat())
}

/// Returns the roots of pulls that are not complete, with the time in hours since 1970 when the last pull began.
pub fn unfinished_pulls(store: &Store) -> Result<Vec<(Cid, u32)>, CatalogError> {
    roots_with_numbers(store, KEY_PULLED)
}

fn roots_with_numbers(store: &Store, prefix: &[u8]) -> Result<Vec<(Cid, u32)>, CatalogError> {
    let with_number = |root: Cid| -> Result<(Cid, u32), CatalogError> {
        let key = [prefix, &root.to_bytes()].concat();
        let number = store.value(Table::Config, &key)?;
        let number = number.and_then(|bytes| bytes.try_into().ok());
        Ok((root, number.map_or(u32::MAX, u32::from_be_bytes)))
    };
    let roots = roots(store, prefix)?.into_iter();
    roots.map(with_number).collect()
}

/// Key prefix in [`Table::Config`] of roots that are no snapshots, and whose blocks a prune keeps.
const KEY_KEPT: &[u8] = b"kept/";

/// Stages that a prune keeps the blocks below a root, which is no snapshot, until it is forgotten.
pub fn keep(store: &Store, root: &Cid) -> Result<(), StoreError> {
    let key = [KEY_KEPT, &root.to_bytes()].concat();
    store.set(Table::Config, &key, &[])
}

/// Returns the roots of [`keep`].
pub fn kept(store: &Store) -> Result<Vec<Cid>, CatalogError> {
    roots(store, KEY_KEPT)
}

/// Returns the roots in the keys of [`Table::Config`] that begin with a prefix.
fn roots(store: &Store, prefix: &[u8]) -> Result<Vec<Cid>, CatalogError> {
    let mut roots = Vec::new();
    for entry in store.scan(Table::Config) {
        if let Some(root) = entry?.0.strip_prefix(prefix) {
            let root = Cid::try_from(root);
            roots.push(root.map_err(|_| CatalogError::Malformed { table: "config" })?);
        }
    }
    Ok(roots)
}
