use protocol::{
    block::{Block, CODEC_DAG_PB, raw_cid, sha256},
    capsule::Mode,
    unixfs::{Entry, Node},
};
use store::Table;

use super::*;
use crate::{
    catalog::{self, SnapshotRecord},
    clock,
};

const ALL: PruneOptions = PruneOptions {
    max_unused: 0.0,
    removes_leftovers: false,
};

fn plan(store: &Store, other_roots: OtherRoots<'_>) -> Result<Pruned, PruneError> {
    dry_run(
        store,
        ALL,
        other_roots,
        &BTreeSet::new(),
        &Progress::default(),
    )
}

/// Plans a prune and runs it. Both results must be the same.
fn prune_as_planned(store: &Store) -> Pruned {
    let none = |_: &Store| Ok::<_, PruneError>(Vec::new());
    let planned = plan(store, &none).expect("plans");
    let pruned = prune(store, ALL, &none, &Progress::default()).expect("prunes");
    assert_eq!(pruned, planned);
    pruned
}

fn record() -> SnapshotRecord {
    SnapshotRecord::new("", Mode::Portable, 0)
}

fn leaf(store: &Store, text: &str) -> Cid {
    let cid = raw_cid(&sha256(text.as_bytes()));
    let block = Block::verify(cid, text.into()).expect("matches");
    store.put(block).expect("stores");
    cid
}

fn directory(entries: &[(&str, Cid)]) -> Block {
    let entries = entries.iter().map(|(name, cid)| Entry {
        name: (*name).to_owned(),
        cid: *cid,
        tsize: 1,
    });
    let node = Node::Directory(entries.collect());
    let bytes = node.encode().expect("encodes");
    let hash = raw_cid(&sha256(&bytes)).hash().to_owned();
    Block::verify(Cid::new_v1(CODEC_DAG_PB, hash), bytes).expect("matches")
}

fn put(store: &Store, block: Block) -> Cid {
    let cid = *block.cid();
    store.put(block).expect("stores");
    cid
}

#[test]
fn a_damaged_directory_of_a_shared_snapshot_stops_the_prune() {
    let home = tempfile::tempdir().expect("temp");
    let store = Store::open(home.path(), "test").expect("opens");
    let missing = *directory(&[("file", leaf(&store, "below"))]).cid();
    let folder = put(&store, directory(&[("missing", missing)]));
    let root = put(&store, directory(&[("folder", folder)]));
    catalog::set_snapshot(&store, &root, &record()).expect("sets");
    store.commit().expect("commits");
    let shared = |_: &Store| Ok::<_, PruneError>(vec![root]);
    match plan(&store, &shared) {
        Err(PruneError::Incomplete { root: of, cid }) => assert_eq!((of, cid), (root, missing)),
        other => panic!("{other:?}"),
    }
}

#[test]
fn blocks_that_were_pulled_after_the_forget_stay() {
    let home = tempfile::tempdir().expect("temp");
    let store = Store::open(home.path(), "test").expect("opens");
    let root = put(&store, directory(&[("file", leaf(&store, "text"))]));
    catalog::remove_snapshot(&store, &root).expect("removes");
    store.commit().expect("commits");
    let none = |_: &Store| Ok::<_, PruneError>(Vec::new());
    let pruned = plan(&store, &none).expect("runs");
    assert_eq!((pruned.blocks, pruned.leftovers), (2, 0));
    let key = [&b"forgotten/"[..], &root.to_bytes()].concat();
    let earlier = (clock::now_hour() - 2).to_be_bytes();
    store.set(Table::Config, &key, &earlier).expect("sets");
    store.commit().expect("commits");
    let pruned = plan(&store, &none).expect("runs");
    assert_eq!(pruned.blocks, 0);
    assert!(pruned.leftovers > 0);
}

#[test]
fn an_interrupted_pull_keeps_its_blocks_after_a_forget_in_the_same_hour() {
    let home = tempfile::tempdir().expect("temp");
    let store = Store::open(home.path(), "test").expect("opens");
    let root = put(&store, directory(&[("file", leaf(&store, "text"))]));
    catalog::remove_snapshot(&store, &root).expect("removes");
    store.commit().expect("commits");
    catalog::begin_pull(&store, &root).expect("begins");
    let pruned = prune_as_planned(&store);
    assert_eq!((pruned.blocks, pruned.leftovers > 0), (0, true));
    let key = [&b"pulled/"[..], &root.to_bytes()].concat();
    let earlier = (clock::now_hour() - LEFTOVER_HOURS).to_be_bytes();
    store.set(Table::Config, &key, &earlier).expect("sets");
    store.commit().expect("commits");
    assert_eq!(prune_as_planned(&store).blocks, 2);
    assert_eq!(catalog::unfinished_pulls(&store).expect("reads"), []);
    assert_eq!(catalog::forgotten(&store).expect("reads"), []);
}

#[test]
fn leftovers_are_removed_on_request_except_those_in_use() {
    let home = tempfile::tempdir().expect("temp");
    let store = Store::open(home.path(), "test").expect("opens");
    let pulled = put(&store, directory(&[("file", leaf(&store, "pulled"))]));
    catalog::begin_pull(&store, &pulled).expect("begins");
    let running = put(&store, directory(&[("file", leaf(&store, "running"))]));
    catalog::begin_pull(&store, &running).expect("begins");
    leaf(&store, "exported");
    store.commit().expect("commits");
    let held = store.hold(&running);
    let none = |_: &Store| Ok::<_, PruneError>(Vec::new());
    let found = stats::stats(&store, &none).expect("reads");
    assert!(found.leftovers > 0 && found.leftovers <= found.unused);
    let pruned = prune_as_planned(&store);
    assert_eq!((pruned.blocks, pruned.leftovers > 0), (0, true));
    let options = PruneOptions {
        removes_leftovers: true,
        ..ALL
    };
    let pruned = prune(&store, options, &none, &Progress::default()).expect("prunes");
    assert_eq!((pruned.blocks, pruned.leftovers), (3, 0));
    assert!(pruned.in_use > 0);
    assert!(store.contains(&running).expect("reads"));
    drop(held);
}

#[test]
fn a_forgotten_snapshot_stays_only_while_a_command_reads_it() {
    let home = tempfile::tempdir().expect("temp");
    let store = Store::open(home.path(), "test").expect("opens");
    let root = put(&store, directory(&[("file", leaf(&store, "text"))]));
    catalog::remove_snapshot(&store, &root).expect("removes");
    store.commit().expect("commits");
    let held = store.hold(&root);
    let pruned = prune_as_planned(&store);
    assert_eq!((pruned.blocks, pruned.leftovers), (0, 0));
    assert!(pruned.in_use > 0);
    drop(held);
    let pruned = prune_as_planned(&store);
    assert_eq!((pruned.blocks, pruned.in_use), (2, 0));
}

#[test]
fn a_damaged_block_makes_no_prune_write_twice() {
    let home = tempfile::tempdir().expect("temp");
    let store = Store::open(home.path(), "test").expect("opens");
    let text = |n: usize| n.to_string().repeat(10_000);
    let leaves: Vec<Cid> = (0..6).map(|n| leaf(&store, &text(n))).collect();
    let kept = [("1", leaves[1]), ("3", leaves[3]), ("5", leaves[5])];
    let root = put(&store, directory(&kept));
    let forgotten = put(
        &store,
        directory(&[("0", leaves[0]), ("2", leaves[2]), ("4", leaves[4])]),
    );
    catalog::set_snapshot(&store, &root, &record()).expect("sets");
    catalog::remove_snapshot(&store, &forgotten).expect("removes");
    store.commit().expect("commits");
    let path = home.path().join("packs/00000000.car");
    let mut pack = std::fs::read(&path).expect("reads");
    let damaged = pack.len() / 2 + 5000;
    pack[damaged] ^= 1;
    std::fs::write(&path, &pack).expect("writes");
    let size = || store.pack_sizes().expect("reads").values().sum::<u64>();
    let before = size();
    let pruned = prune_as_planned(&store);
    assert_eq!((pruned.blocks, pruned.damaged.len()), (4, 1));
    let owner = damaged::snapshot_with(&store, &pruned.damaged[0], &BTreeSet::new());
    assert_eq!(owner.expect("reads"), Some(root));
    // The damaged block keeps everything before it.
    assert!(
        pruned.freed > 10_000 && pruned.unused > 20_000,
        "{pruned:?}"
    );
    let new_header = 18;
    assert_eq!(size(), before - pruned.freed + new_header);
    let files = store.pack_sizes().expect("reads");
    let pruned = prune_as_planned(&store);
    assert_eq!(
        (pruned.blocks, pruned.freed, pruned.damaged.len()),
        (0, 0, 1)
    );
    assert_eq!(store.pack_sizes().expect("reads"), files);
    for cid in [leaves[1], leaves[5], root] {
        let block = store.get(&cid).expect("reads").expect("is there");
        assert!(block.verify().is_ok());
    }
    // A good copy replaces the damaged one, and the next prune frees the rest.
    let text = text(3).into_bytes();
    let copy = Block::verify(leaves[3], text).expect("matches");
    assert!(store.put_checked(copy).expect("stores"));
    store.commit().expect("commits");
    let pruned = prune_as_planned(&store);
    assert_eq!((pruned.unused, pruned.damaged.len()), (0, 0));
}
