//! Tests with a file system that is really full, if the user may mount one.

use std::process::Command;

use souverain_store::{Store, StoreError, Table};

use crate::durability::{
    block,
    child::{self, Process},
    read,
};

/// Runs in its own mount namespace, on a file system of 64 MiB.
#[test]
#[ignore = "run by other tests as another process"]
fn fills_a_disk() {
    let dir = child::home();
    let home = dir.join("home");
    let store = Store::open(&home, "test").unwrap();
    let mut put = 0;
    let (durable, pending) = loop {
        store
            .set(Table::Snapshots, &u32::to_be_bytes(put), b"value")
            .unwrap();
        match store.put(block(put, 1 << 20)) {
            Ok(true) => put += 1,
            Ok(false) => panic!("block {put} is not new"),
            Err(StoreError::Full {
                blocks_durable,
                blocks_pending,
                ..
            }) => break (blocks_durable, blocks_pending),
            Err(error) => panic!("{error}"),
        }
        if put == 5 {
            store.commit().unwrap();
        }
    };
    assert_eq!((durable, pending), (5, u64::from(put) - 5));

    // Another program fills the disk completely, so even a commit is refused.
    let filler = dir.join("filler");
    let mut file = std::fs::File::create(&filler).unwrap();
    assert!(std::io::copy(&mut std::io::repeat(1), &mut file).is_err());
    assert!(matches!(store.commit(), Err(StoreError::Full { .. })));
    assert!(matches!(
        store.put(block(put, 1 << 20)),
        Err(StoreError::Full { .. })
    ));
    for seed in 0..put {
        assert!(read(&store, &block(seed, 1 << 20)).is_some());
    }
    drop(file);
    std::fs::remove_file(&filler).unwrap();

    // Data that was written before can still be committed, because each write reserves the space for that.
    store.commit().unwrap();
    drop(store);
    let store = Store::open(&home, "test").unwrap();
    assert_eq!(store.blocks().unwrap().count, u64::from(put));
    for seed in 0..put {
        assert!(read(&store, &block(seed, 1 << 20)).is_some());
    }
    child::say("survived");
}

#[test]
#[expect(clippy::print_stderr, reason = "marks the test as skipped")]
fn reports_and_survives_full_disk() {
    let dir = tempfile::tempdir().unwrap();
    let mount = "mount -t tmpfs -o size=64m none \"$0\"";
    let name_space = |then: &str| {
        let mut command = Command::new("unshare");
        command.args(["--user", "--map-root-user", "--mount", "sh", "-c"]);
        command.arg(format!("{mount} && {then}")).arg(dir.path());
        command
    };
    if !name_space("true").status().is_ok_and(|s| s.success()) {
        eprintln!("NOT TESTED: this user may not mount a tmpfs");
        return;
    }
    let mut command = name_space("exec \"$@\"");
    command.arg(std::env::current_exe().unwrap());
    command.args(["--ignored", "--exact", "--nocapture"]);
    command.arg("durability::full::fills_a_disk");
    let mut process = Process::spawn(command, dir.path());
    assert_eq!(process.hear().as_deref(), Some("survived"));
    process.end();
}
