//! Writers of the same home take turns. Two instances of a store in one process behave like two processes.

use std::{
    collections::BTreeMap,
    path::Path,
    sync::{
        atomic::{AtomicBool, Ordering},
        mpsc,
    },
    time::Duration,
};

use souverain_store::{Store, StoreError, Table, WaitLimit};

use crate::durability::{
    block,
    child::{self, Process},
    read,
};

/// Number of blocks per round.
const BLOCKS: u32 = 3;
/// Key of the number of rounds of all writers.
const ROUNDS: &[u8] = b"rounds";

fn short() -> WaitLimit {
    WaitLimit {
        time: Some(Duration::from_millis(1_500)),
        ..WaitLimit::default()
    }
}

fn is_in_use(opened: Result<Store, StoreError>) -> bool {
    matches!(opened, Err(StoreError::InUse { .. }))
}

#[test]
fn idle_writer_passes_the_lock_on_and_continues_later() {
    let home = tempfile::tempdir().unwrap();
    let first = Store::open(home.path(), "first").unwrap();
    first.put(block(1, 5_000)).unwrap();
    first.commit().unwrap();
    let generation = first.generation();
    let second = Store::open(home.path(), "second").unwrap();
    assert_ne!(first.generation(), generation);
    assert!(!second.put(block(1, 5_000)).unwrap());
    assert!(second.put(block(2, 5_000)).unwrap());
    second.commit().unwrap();
    // The first store reads through the second one, and then takes the lock back.
    assert!(read(&first, &block(2, 5_000)).is_some());
    assert!(!first.put(block(2, 5_000)).unwrap());
    assert!(first.put(block(3, 5_000)).unwrap());
    first.commit().unwrap();
    for store in [&first, &second] {
        assert_eq!(store.blocks().unwrap().count, 3);
        assert!(read(store, &block(3, 5_000)).is_some());
    }
}

#[test]
fn blocks_are_committed_for_a_waiting_writer() {
    let home = tempfile::tempdir().unwrap();
    let first = Store::open(home.path(), "first").unwrap();
    first.put(block(1, 5_000)).unwrap();
    first.set(Table::Chunks, b"chunk", b"block 1").unwrap();
    let second = Store::open(home.path(), "second").unwrap();
    assert!(!second.put(block(1, 5_000)).unwrap());
    let piece = second.value(Table::Chunks, b"chunk").unwrap();
    assert_eq!(piece.unwrap(), b"block 1");
}

#[test]
fn transaction_is_not_interrupted() {
    let home = tempfile::tempdir().unwrap();
    let first = Store::open(home.path(), "first").unwrap();
    let open = || Store::open_within(home.path(), "second", &short());
    first.set(Table::Config, b"a", b"1").unwrap();
    assert!(is_in_use(open()));
    first.commit().unwrap();
    drop(Store::open(home.path(), "second").unwrap());

    let turn = first.keep_turn().unwrap();
    let generation = first.generation();
    first.put(block(1, 5_000)).unwrap();
    first.commit().unwrap();
    assert!(is_in_use(open()));
    assert_eq!(first.generation(), generation);
    drop(turn);
    let second = Store::open(home.path(), "second").unwrap();
    assert_eq!(second.blocks().unwrap().count, 1);
}

#[test]
fn stop_flag_ends_the_waiting() {
    let home = tempfile::tempdir().unwrap();
    let first = Store::open(home.path(), "first").unwrap();
    let _turn = first.keep_turn().unwrap();
    let limit = WaitLimit {
        stop: Some(AtomicBool::new(true).into()),
        ..WaitLimit::default()
    };
    assert!(is_in_use(Store::open_within(home.path(), "second", &limit)));
}

#[test]
fn threads_that_stage_while_the_lock_is_away_lose_nothing() {
    const THREADS: u32 = 4;
    const PUTS: u32 = 60;
    let home = tempfile::tempdir().unwrap();
    let stores = ["first", "second"].map(|name| Store::open(home.path(), name).unwrap());
    std::thread::scope(|scope| {
        for (store, number) in stores.iter().zip(0..) {
            for thread in 0..THREADS {
                scope.spawn(move || {
                    for n in 0..PUTS {
                        let seed = (number * THREADS + thread) * PUTS + n;
                        // Each block is also put by a thread of the other store.
                        store.put(block(seed, 2_000)).unwrap();
                        store.put(block(seed % (THREADS * PUTS), 2_000)).unwrap();
                        store.set(Table::Units, &seed.to_be_bytes(), b"").unwrap();
                        if n % 10 == thread {
                            store.commit().unwrap();
                        }
                    }
                    store.commit().unwrap();
                });
            }
        }
    });
    drop(stores);
    let store = Store::open(home.path(), "check").unwrap();
    let count = 2 * THREADS * PUTS;
    assert_eq!(store.blocks().unwrap().count, u64::from(count));
    assert_eq!(store.scan(Table::Units).count(), count as usize);
    assert!((0..count).all(|seed| read(&store, &block(seed, 2_000)).is_some()));
}

fn round_block(writer: u32, round: u32, n: u32) -> protocol::block::Block {
    block(writer << 24 | (round * BLOCKS + n), 3_000)
}

fn rounds(store: &Store) -> u32 {
    let value = store.value(Table::Config, ROUNDS).unwrap();
    value.map_or(0, |bytes| u32::from_be_bytes(bytes.try_into().unwrap()))
}

/// Commits one round after the other, and reports each one that is durable.
#[test]
#[ignore = "run by other tests as another process"]
fn committer() {
    let writer: u32 = child::listen().unwrap().parse().unwrap();
    let store = Store::open(&child::home(), "rounds").unwrap();
    let done = store.value(Table::Snapshots, &[writer as u8]).unwrap();
    let first = done.map_or(0, |bytes| u32::from_be_bytes(bytes.try_into().unwrap()) + 1);
    for round in first.. {
        for n in 0..BLOCKS {
            store.put(round_block(writer, round, n)).unwrap();
        }
        let turn = store.keep_turn().unwrap();
        let all = rounds(&store) + 1;
        store
            .set(Table::Config, ROUNDS, &all.to_be_bytes())
            .unwrap();
        let value = round.to_be_bytes();
        store
            .set(Table::Snapshots, &[writer as u8], &value)
            .unwrap();
        drop(turn);
        store.commit().unwrap();
        child::say(&round.to_string());
    }
}

fn started(home: &Path, writer: u32) -> Process {
    let mut process = Process::start("turns::committer", home);
    process.tell(&writer.to_string());
    process
}

/// Checks that the rounds of each writer are complete, and that none is counted twice.
fn check(store: &Store, acknowledged: &BTreeMap<u32, u32>) {
    let mut sum = 0;
    for (&writer, &last) in acknowledged {
        let value = store.value(Table::Snapshots, &[writer as u8]).unwrap();
        let found = u32::from_be_bytes(value.unwrap().try_into().unwrap());
        assert!(found >= last, "writer {writer}: {found} of {last} rounds");
        for round in 0..=found {
            for n in 0..BLOCKS {
                let block = round_block(writer, round, n);
                assert!(read(store, &block).is_some(), "writer {writer}, {round}");
            }
        }
        sum += found + 1;
    }
    assert_eq!(rounds(store), sum);
}

#[test]
fn two_processes_commit_in_turn() {
    let home = tempfile::tempdir().unwrap();
    let mut writers = [0, 1].map(|writer| started(home.path(), writer));
    let mut acknowledged = BTreeMap::new();
    // Neither of them ends by itself, so each round shows that the other one passed the lock on.
    for _ in 0..20 {
        for (process, writer) in writers.iter_mut().zip(0..) {
            acknowledged.insert(writer, process.hear().unwrap().parse().unwrap());
        }
    }
    writers.into_iter().for_each(Process::kill);
    check(&Store::open(home.path(), "check").unwrap(), &acknowledged);
}

#[test]
fn killed_writers_lose_no_rounds_and_do_not_block_others() {
    const KILLS: u64 = 30;
    let home = tempfile::tempdir().unwrap();
    drop(Store::open(home.path(), "test").unwrap());
    let is_over = AtomicBool::new(false);
    let (mut random, mut acknowledged) = (0x9e37_79b9_7f4a_7c15_u64, BTreeMap::new());
    std::thread::scope(|scope| {
        let (began, reads) = mpsc::sync_channel(1);
        let (home, is_over) = (home.path(), &is_over);
        let reader = scope.spawn(move || {
            let store = Store::open_read(home, "test").unwrap();
            began.send(()).unwrap();
            let mut last = 0;
            while !is_over.load(Ordering::Relaxed) {
                let now = rounds(&store);
                assert!(now >= last, "committed rounds are gone");
                last = now;
            }
            last
        });
        reads.recv().unwrap();
        let mut writers = [0, 1, 2].map(|writer| started(home, writer));
        for _ in 0..KILLS {
            random ^= random << 13;
            random ^= random >> 7;
            random ^= random << 17;
            // Every writer makes progress between two kills.
            for (process, writer) in writers.iter_mut().zip(0..) {
                acknowledged.insert(writer, process.hear().unwrap().parse().unwrap());
            }
            let victim = (random % 3) as usize;
            for _ in 0..random >> 40 & 3 {
                let round = writers[victim].hear().unwrap();
                acknowledged.insert(victim as u32, round.parse().unwrap());
            }
            let process = &mut writers[victim];
            process.child.kill().unwrap();
            process.child.wait().unwrap();
            *process = started(home, victim as u32);
        }
        writers.into_iter().for_each(Process::kill);
        is_over.store(true, Ordering::Relaxed);
        assert!(reader.join().unwrap() > 0);
    });
    check(&Store::open(home.path(), "check").unwrap(), &acknowledged);
}
