//! Snapshots of format 1 get new keys, and lose their old ones.

use std::{fs, path::Path, sync::Arc};

use snapshot::{
    forget::{finish_erasing, forget},
    progress::Progress,
    prune::{PruneOptions, prune},
};
use store::{FaultKind, Faults, Store, Table};

use super::{OldHome, format1::old_home};

/// Returns true if a file of the index contains the capsule of the first erasable snapshot.
fn index_has_capsule(home: &OldHome) -> bool {
    let capsule = fs::read(home.0.path("erasable-1.age")).expect("the archive has it");
    let end = capsule.last_chunk::<32>().expect("a capsule is longer");
    let files = fs::read_dir(home.0.path("home/index")).expect("a folder");
    let mut files = files.filter_map(|file| fs::read(file.ok()?.path()).ok());
    files.any(|bytes| bytes.windows(end.len()).any(|part| part == end))
}

#[test]
fn copies_for_other_recipients_are_complete() {
    let printed = old_home().script(
        r#"guest=$(age-keygen -y guest.txt)
        for how in "" --isolate; do
            copy=$(souverain recipients add $second $guest $how)
            rm -rf folder out
            souverain verify $copy >&2
            souverain get $copy folder >&2
            sh folder/recover.sh guest.txt out >&2
            tar -xOf out/0-files.tar ./contract.txt
            [ "$(souverain ls $copy)" = "$(souverain ls $second)" ]
            souverain drill $copy -i guest.txt >&2
        done
        souverain dump $(souverain export --from $copy --tenant tenant_id=2) 'Order Lines' --format csv | grep -c for"#,
    );
    assert_eq!(printed.stdout, "first draft\nsigned\n".repeat(2) + "1\n");
}

/// The capsule of the second epoch also has the keys of the first one.
#[test]
fn keys_are_only_destroyed_with_all_capsules_that_contain_them() {
    let home = old_home();
    let forgotten = home
        .script("souverain forget $erasable_1 --yes 2>&1 || [ $? = 4 ]")
        .stdout;
    assert!(forgotten.contains("--erase"), "{forgotten}");
    assert!(index_has_capsule(&home));

    let printed = home.script(
        "souverain forget $erasable_1 --erase --yes >&2
        copy=$(souverain list | grep erasable | cut -d ' ' -f 1)
        [ $copy != $erasable_2 ]
        souverain prune >&2
        souverain verify $copy >&2
        souverain dump $copy record.txt
        souverain drill $copy -i home/identity.txt >&2
        souverain get $copy folder --capsule new.age >&2
        age -d -i home/identity.txt new.age | grep '^# class'",
    );
    assert_eq!(printed.stdout, "healthy\n# class erasable epoch 3\n");
    assert!(!index_has_capsule(&home));
    let store = Store::open(&home.0.home(), "test").expect("opens");
    let keys = store
        .scan(Table::Epochs)
        .map(|entry| entry.expect("reads").0);
    let capsules: Vec<_> = keys
        .filter(|key| key.starts_with(b"capsule/erasable"))
        .collect();
    assert_eq!(capsules, [b"capsule/erasable/3"]);
}

/// Forgets both erasable snapshots, and prunes. Returns false if a write fails.
fn clean(store: &Store, home: &OldHome) -> bool {
    let roots = ["erasable-1", "erasable-2"].map(|name| home.cid(name).parse().expect("a CID"));
    let options = PruneOptions {
        max_unused: 1.0,
        removes_leftovers: false,
    };
    let progress = &Progress::default();
    forget(store, &roots.into()).is_ok()
        && finish_erasing(store).is_ok()
        && prune(store, options, &|_| Ok(Vec::new()), progress).is_ok()
}

fn reuse_records(home: &Path) -> usize {
    let store = Store::open(home, "test").expect("opens");
    store.scan(Table::Chunks).count() + store.scan(Table::Units).count()
}

/// Takes more than five seconds, because it kills the process after each write.
#[test]
fn a_kill_at_any_write_neither_loses_snapshots_nor_keeps_destroyed_keys() {
    for nth in 0.. {
        let home = old_home();
        assert!(nth > 0 || reuse_records(&home.0.home()) > 0);
        let faults = Arc::new(Faults::new(nth, FaultKind::Landed));
        let opened = Store::open_with_faults(&home.0.home(), "test", faults.clone());
        let is_done = opened.is_ok_and(|store| clean(&store, &home));
        let store = Store::open(&home.0.home(), "test").expect("opens");
        assert!(clean(&store, &home), "write {nth}");
        drop(store);
        assert!(!index_has_capsule(&home), "write {nth}");
        assert_eq!(reuse_records(&home.0.home()), 0, "write {nth}");
        assert_eq!(home.0.snapshot_cids().len(), 9, "write {nth}");
        home.0.ok(&["verify", "--all", "--keyless"]);
        if faults.writes() <= nth {
            assert!(is_done && nth > 10, "{nth} writes");
            break;
        }
    }
}
