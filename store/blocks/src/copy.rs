//! Copies a store between a disk and a shared state.

use std::{io, path::Path};

use cid::{Cid, multihash::Multihash};

use crate::{
    Store, StoreError, StoredBlock, Table, backing,
    error::io_error,
    limits::{PENDING_BLOCKS_MAX, PENDING_VALUES_SIZE_MAX},
    secrets::secret_names,
};

const PURPOSE: &str = "move";
/// Size in bytes of the values in one commit.
const COMMIT_SIZE: usize = PENDING_VALUES_SIZE_MAX / 2;
/// Bytes counted for each value on top of its size, so that many small ones also cause a commit.
const VALUE_COST: usize = COMMIT_SIZE / PENDING_BLOCKS_MAX;

/// Gives the store in `to` all blocks of the one in `from`, and replaces its tables. Durable on return. Another call continues
/// an interrupted copy. Does nothing if `from` has no store.
///
/// # Errors
/// Fails if another process writes to `from`, and at a damaged block, unless [`Table::Damaged`] lists it.
pub fn copy_store(from: &Path, to: &Path) -> Result<(), StoreError> {
    let source = match Store::open_read(from, PURPOSE) {
        Err(StoreError::Missing { .. }) => return Ok(()),
        opened => opened?,
    };
    if backing::of(to).is_some() {
        require_shareable(from)?;
    }
    let version = Store::version(from);
    let target = Store::open(to, PURPOSE)?;
    let _turn = target.keep_turn()?;
    // Only a home that the state has can own objects.
    backing::commit(to).map_err(StoreError::Unavailable)?;
    for block in blocks_in_order(&source)? {
        if target.find_again(&block)?.is_none() {
            copy_block(&source, &target, &block)?;
        }
    }
    copy_tables(&source, &target)?;
    backing::refresh().map_err(StoreError::Unavailable)?;
    if Store::version(from) != version {
        return Err(io_error(
            "copy",
            from,
            io::Error::other("another process has changed the store meanwhile"),
        ));
    }
    Ok(())
}

/// Refuses a home with keys of erasable snapshots. Their secrets have the number of an epoch as their name.
pub fn require_shareable(home: &Path) -> Result<(), StoreError> {
    if secret_names(home)?
        .iter()
        .any(|name| name.parse::<u64>().is_ok())
    {
        return Err(StoreError::Erasable);
    }
    Ok(())
}

/// Returns all blocks in the order of the packs, so that neighbours stay together.
fn blocks_in_order(store: &Store) -> Result<Vec<StoredBlock>, StoreError> {
    let mut blocks = Vec::new();
    loop {
        let page = store.stored_blocks(blocks.last())?;
        if page.is_empty() {
            blocks.sort_unstable_by_key(|block| (block.location.pack, block.location.offset));
            return Ok(blocks);
        }
        blocks.extend(page);
    }
}

fn copy_block(source: &Store, target: &Store, stored: &StoredBlock) -> Result<(), StoreError> {
    let hash = Multihash::from_bytes(&stored.multihash)
        .map_err(|cause| io_error("read", source.home(), io::Error::other(cause)))?;
    let cid = Cid::new_v1(stored.location.codec, hash);
    let read = source.get(&cid).and_then(|found| {
        found
            .and_then(|block| block.verify().ok())
            .ok_or(StoreError::DamagedBlock { cid })
    });
    let block = match read {
        Err(error)
            if error.is_decay() && source.value(Table::Damaged, &stored.multihash)?.is_some() =>
        {
            return Ok(());
        }
        read => read?,
    };
    // Unlike `put`, this ignores the quota, and keeps the age.
    let mut state = target.reserve(1, None)?;
    target.writer()?.check_space(&mut state)?;
    target.write_block(&mut state, &block, false)?;
    if let Some(copy) = state.pending.blocks.get_mut(&stored.multihash) {
        copy.location.hour = stored.location.hour;
    }
    Ok(())
}

fn copy_tables(source: &Store, target: &Store) -> Result<(), StoreError> {
    let mut staged = 0;
    let mut count = |size: usize| {
        staged += VALUE_COST + size;
        if staged < COMMIT_SIZE {
            return Ok(());
        }
        staged = 0;
        target.commit()
    };
    for table in (0..=u8::MAX).filter_map(Table::from_byte) {
        for entry in target.scan(table) {
            let (key, _) = entry?;
            if source.value(table, &key)?.is_none() {
                target.remove(table, &key)?;
                count(0)?;
            }
        }
        for entry in source.scan(table) {
            let (key, value) = entry?;
            target.set(table, &key, &value)?;
            count(value.len())?;
        }
    }
    target.commit()
}
