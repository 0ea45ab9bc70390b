//! Removes the records by which exports of format 1 found unchanged data.
//!
//! No export looks them up, because their keys derive from other secrets. But they take space, and contain hashes of data that
//! may be erased later.

use store::{Store, StoreError, Table};

/// Key in [`Table::Config`] that marks a store without such records.
const KEY_REMOVED: &[u8] = b"format-1-records-removed";
/// Length in bytes of their keys in [`Table::Chunks`]. Those of format 2 are shorter.
const KEY_LEN: usize = 32;
/// Length in bytes of the description of a segment. A record in [`Table::Units`] consists of some.
const SEGMENT_LEN: usize = 80;
/// Number of removals in one commit. Small commits also succeed on an almost full disk.
const REMOVALS_PER_COMMIT: usize = 1 << 12;

/// Stages the removal of the records, and commits parts of it. After an interruption, the next call continues.
pub(crate) fn remove_reuse_records(store: &Store) -> Result<(), StoreError> {
    if store.value(Table::Config, KEY_REMOVED)?.is_some() {
        return Ok(());
    }
    let mut chunks = store.scan(Table::Chunks);
    let old = chunks.find(|entry| !matches!(entry, Ok((key, _)) if key.len() != KEY_LEN));
    if old.transpose()?.is_some() {
        // Units first: only the chunks show that there are old records. Some units of format 2 have such a length too. The next
        // export reads their files again.
        remove(store, Table::Units, |_, value| {
            value.len() % SEGMENT_LEN == 0
        })?;
        remove(store, Table::Chunks, |key, _| key.len() == KEY_LEN)?;
    }
    store.set(Table::Config, KEY_REMOVED, &[])
}

fn remove(store: &Store, table: Table, is_old: fn(&[u8], &[u8]) -> bool) -> Result<(), StoreError> {
    let mut count = 0;
    for entry in store.scan(table) {
        let (key, value) = entry?;
        if is_old(&key, &value) {
            store.remove(table, &key)?;
            count += 1;
            if count % REMOVALS_PER_COMMIT == 0 {
                store.commit()?;
            }
        }
    }
    store.commit()
}
