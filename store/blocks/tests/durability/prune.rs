//! Blocks and packs are removed, and every write on the way fails in every possible way.

use std::{collections::BTreeSet, path::Path, sync::Arc};

use souverain_store::{
    FaultKind, Faults, Moved, PackedBlock, Store, StoreError, StoredBlock, WaitLimit,
};

use crate::durability::{block, blocks_in_packs, read};

/// Blocks of 40 kB, two in each pack of 100 kB.
const BLOCKS: std::ops::Range<u32> = 0..8;
const SIZE: usize = 40_000;

/// Returns true for the blocks that are removed: both of the second pack, and one of the third and last.
fn is_removed(seed: u32) -> bool {
    [2, 3, 4, 7].contains(&seed)
}

fn fill(home: &Path) {
    let faults = Arc::new(Faults::none().with_pack_size(100_000));
    let store = Store::open_with_faults(home, "test", faults).unwrap();
    for seed in BLOCKS {
        store.put(block(seed, SIZE)).unwrap();
    }
    store.commit().unwrap();
}

fn all(store: &Store) -> Result<Vec<StoredBlock>, StoreError> {
    let mut all = store.stored_blocks(None)?;
    loop {
        let page = store.stored_blocks(all.last())?;
        if page.is_empty() {
            return Ok(all);
        }
        all.extend(page);
    }
}

/// Removes the blocks, and then replaces all packs that contain unused bytes.
fn prune(store: &Store) -> Result<(), StoreError> {
    let _turn = store.keep_turn()?;
    let removed: BTreeSet<_> = BLOCKS
        .filter(|seed| is_removed(*seed))
        .map(|seed| block(seed, SIZE).cid().hash().digest()[..16].to_vec())
        .collect();
    let is_removed = |block: &StoredBlock| removed.contains(&block.digest().unwrap()[..]);
    let (unneeded, kept): (Vec<_>, Vec<_>) = all(store)?.into_iter().partition(is_removed);
    store.remove_blocks(&unneeded)?;
    let used = |pack: u32| -> u64 {
        let blocks = kept.iter().filter(|block| block.pack() == pack);
        blocks.map(StoredBlock::size_in_pack).sum()
    };
    let packs = store.pack_sizes()?.into_iter();
    let packs: BTreeSet<u32> = packs
        .filter(|(pack, size)| *size > used(*pack) + 18)
        .map(|(pack, _)| pack)
        .collect();
    let Some(last) = packs.last() else {
        return Ok(());
    };
    store.begin_pack(*last)?;
    let is_empty = |pack: &u32| kept.iter().all(|block| block.pack() != *pack);
    let (empty, others): (BTreeSet<_>, BTreeSet<_>) = packs.into_iter().partition(is_empty);
    store.delete_packs(&empty)?;
    for pack in others {
        let moved = move_all(store, pack, &kept)?;
        assert!(!moved.is_damaged);
        assert_eq!(moved.pack_len, 0);
    }
    Ok(())
}

/// Moves all blocks of a pack, one at a time. Returns the last result.
fn move_all(store: &Store, pack: u32, kept: &[StoredBlock]) -> Result<Moved, StoreError> {
    let blocks = kept.iter().filter(|block| block.pack() == pack);
    let mut blocks: Vec<_> = blocks.map(StoredBlock::packed).collect();
    blocks.sort_by_key(PackedBlock::to_bytes);
    let mut moved = Moved::default();
    for (n, block) in blocks.iter().enumerate() {
        moved = store.move_blocks(pack, &[*block], blocks.get(n + 1))?;
        if moved.is_damaged {
            break;
        }
    }
    Ok(moved)
}

/// Checks that all needed blocks are readable, and returns the number of the others.
fn check(home: &Path, context: &str) -> usize {
    let store = Store::open(home, "check").unwrap();
    let mut others = 0;
    for seed in BLOCKS {
        let found = read(&store, &block(seed, SIZE)).is_some();
        assert!(found || is_removed(seed), "{context}: {seed} is lost");
        others += usize::from(found && is_removed(seed));
    }
    let count = store.blocks().unwrap().count;
    assert_eq!(count as usize, 4 + others, "{context}");
    others
}

#[test]
fn frees_the_space_of_removed_blocks() {
    let home = tempfile::tempdir().unwrap();
    fill(home.path());
    let reader = Store::open_read(home.path(), "reader").unwrap();
    assert!(read(&reader, &block(5, SIZE)).is_some());
    let store = Store::open(home.path(), "test").unwrap();
    prune(&store).unwrap();
    assert!(prune(&store).is_ok());
    assert_eq!(blocks_in_packs(home.path()).len(), 4);
    // The reader has an open file of a deleted pack.
    for seed in BLOCKS {
        assert_eq!(
            read(&reader, &block(seed, SIZE)).is_none(),
            is_removed(seed)
        );
    }
    // A removed block can be stored again.
    assert!(store.put(block(2, SIZE)).unwrap());
    assert!(!store.put(block(5, SIZE)).unwrap());
    store.commit().unwrap();
    drop(store);
    assert_eq!(check(home.path(), "at the end"), 1);
}

#[test]
fn the_current_pack_is_never_replaced() {
    let home = tempfile::tempdir().unwrap();
    fill(home.path());
    let store = Store::open(home.path(), "test").unwrap();
    let last = *store.pack_sizes().unwrap().keys().next_back().unwrap();
    assert!(store.move_blocks(last, &[], None).is_err());
    assert!(store.delete_packs(&BTreeSet::from([last])).is_err());
    assert_eq!(store.begin_pack(last).unwrap(), last + 1);
    // The new pack is empty, so another one is not needed.
    assert_eq!(store.begin_pack(last).unwrap(), last + 1);
    assert!(store.move_blocks(last + 1, &[], None).is_err());
    drop(store);
    check(home.path(), "at the end");
}

#[test]
fn a_damaged_block_stays_with_those_before_it() {
    let home = tempfile::tempdir().unwrap();
    let store = Store::open(home.path(), "test").unwrap();
    for seed in 0..4 {
        store.put(block(seed, SIZE)).unwrap();
    }
    store.commit().unwrap();
    let current = store.begin_pack(0).unwrap();
    let path = home.path().join("packs/00000000.car");
    let mut pack = std::fs::read(&path).unwrap();
    let damaged = pack.len() / 4 * 2 - 100;
    pack[damaged] ^= 1;
    std::fs::write(&path, &pack).unwrap();
    for copies in [2, 0] {
        let before = store.pack_sizes().unwrap();
        let moved = move_all(&store, 0, &all(&store).unwrap()).unwrap();
        assert!(moved.is_damaged);
        let sizes = store.pack_sizes().unwrap();
        assert_eq!(sizes[&0], moved.pack_len);
        let copied = copies * (pack.len() as u64 - 18) / 4;
        assert_eq!(sizes[&0], before[&0] - copied);
        assert_eq!(sizes[&current], before[&current] + copied);
    }
    for seed in [0, 2, 3] {
        assert!(read(&store, &block(seed, SIZE)).is_some());
    }
    assert!(store.get(block(1, SIZE).cid()).unwrap().is_some());
    drop(store);
    assert_eq!(
        Store::open(home.path(), "test")
            .unwrap()
            .blocks()
            .unwrap()
            .count,
        4
    );
}

#[test]
fn salvaging_ignores_moved_blocks() {
    let home = tempfile::tempdir().unwrap();
    let store = Store::open(home.path(), "test").unwrap();
    for seed in 0..2 {
        store.put(block(seed, SIZE)).unwrap();
    }
    store.commit().unwrap();
    let path = home.path().join("packs/00000000.car");
    let before = std::fs::read(&path).unwrap();
    store.begin_pack(0).unwrap();
    let mut blocks: Vec<_> = all(&store)
        .unwrap()
        .iter()
        .map(StoredBlock::packed)
        .collect();
    blocks.sort_by_key(PackedBlock::to_bytes);
    store
        .move_blocks(0, &blocks[..1], Some(&blocks[1]))
        .unwrap();
    drop(store);
    // As after a crash before the pack was shortened.
    std::fs::write(&path, &before).unwrap();
    let (store, salvaged) =
        Store::open_salvaging(home.path(), "test", &WaitLimit::default()).unwrap();
    assert_eq!(salvaged, 0);
    assert!(std::fs::metadata(&path).unwrap().len() < before.len() as u64);
    for seed in 0..2 {
        assert!(read(&store, &block(seed, SIZE)).is_some());
    }
}

#[test]
fn no_fault_loses_a_needed_block() {
    let faults = |nth, kind| Arc::new(Faults::new(nth, kind).with_pack_size(100_000));
    for kind in [
        FaultKind::Landed,
        FaultKind::Lost,
        FaultKind::Torn,
        FaultKind::NoSpace,
    ] {
        for nth in 0.. {
            let home = tempfile::tempdir().unwrap();
            fill(home.path());
            let faults = faults(nth, kind);
            let pruned = Store::open_with_faults(home.path(), "test", faults.clone())
                .and_then(|store| prune(&store));
            let context = format!("write {nth} {kind:?}");
            check(home.path(), &context);
            let store = Store::open(home.path(), "test").unwrap();
            prune(&store).unwrap();
            drop(store);
            assert_eq!(check(home.path(), &context), 0);
            let left = blocks_in_packs(home.path());
            assert_eq!(left.values().sum::<usize>(), 4, "{context}");
            if faults.writes() <= nth {
                pruned.unwrap();
                assert!(nth > 20, "{nth} writes");
                break;
            }
        }
    }
}
