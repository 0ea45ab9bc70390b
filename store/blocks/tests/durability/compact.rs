//! An index that is mostly unused is written anew, and every write on the way fails in every possible way.

use std::{fs, path::Path, sync::Arc};

use souverain_store::{FaultKind, Faults, Store, Table};

use crate::durability::{block, read, values};

const SIZE_MIN: u64 = 4 << 20;

/// Creates a store whose index once had many values.
fn fill(home: &Path) {
    let store = Store::open(home, "test").unwrap();
    for seed in 0..3 {
        store.put(block(seed, 1000)).unwrap();
    }
    let key = |n: u32| n.to_be_bytes();
    for n in 0..4000 {
        store.set(Table::Chunks, &key(n), &[n as u8; 3000]).unwrap();
    }
    store.commit().unwrap();
    for n in 5..4000 {
        store.remove(Table::Chunks, &key(n)).unwrap();
    }
    store.set(Table::Config, b"large", &[7; 10_000]).unwrap();
    store.commit().unwrap();
}

fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let new = to.join(entry.file_name());
        match entry.file_type().unwrap().is_dir() {
            true => copy(&entry.path(), &new),
            false => drop(fs::copy(entry.path(), new).unwrap()),
        }
    }
}

fn index_size(home: &Path) -> u64 {
    fs::metadata(home.join("index/db")).unwrap().len()
}

#[test]
fn no_fault_loses_an_entry_of_a_compacted_index() {
    let template = tempfile::tempdir().unwrap();
    fill(template.path());
    assert!(index_size(template.path()) > SIZE_MIN);
    let expected = values(&Store::open(template.path(), "test").unwrap());
    for kind in [
        FaultKind::Landed,
        FaultKind::Lost,
        FaultKind::Torn,
        FaultKind::NoSpace,
    ] {
        for nth in 0.. {
            let dir = tempfile::tempdir().unwrap();
            let home = dir.path().join("home");
            copy(template.path(), &home);
            let faults = Arc::new(Faults::new(nth, kind));
            let compacted = Store::open_with_faults(&home, "test", faults.clone())
                .and_then(|store| store.compact_index());
            let context = format!("write {nth} {kind:?}");
            for _ in 0..2 {
                let store = Store::open(&home, "test").unwrap();
                assert!(values(&store) == expected, "{context}");
                assert!(read(&store, &block(2, 1000)).is_some(), "{context}");
                store.compact_index().unwrap();
                assert!(values(&store) == expected, "{context}");
                store.put(block(4, 1000)).unwrap();
                store.commit().unwrap();
            }
            assert!(index_size(&home) < SIZE_MIN, "{context}");
            assert!(!home.join("index.new").exists(), "{context}");
            if faults.writes() <= nth {
                compacted.unwrap();
                assert!(nth > 5, "{nth} writes");
                break;
            }
        }
    }
}
