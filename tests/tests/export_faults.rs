//! Every write of an export, a forget and a prune fails once, and at the full size in every way. Acknowledged data is
//! never lost, no incomplete snapshot is listed, and the next command resumes.
use std::{
    collections::{BTreeSet, HashSet},
    error::Error,
    fs,
    path::Path,
    sync::{Arc, LazyLock},
    time::{Duration, SystemTime},
};

use connectors::files::source::{TreeOptions, TreeSource};
use snapshot::{
    catalog::{self, CatalogError, reuse},
    export::{Destination, ExportError, ExportOptions, ExportReport},
    forget::forget,
    open::open,
    progress::Progress,
    prune::{PruneOptions, prune},
    verify,
};
use souverain_tests::{
    child,
    node::{Node, Rows, rows},
    part,
};
use store::{FaultKind, Faults, Store, StoreError, Table};

const KINDS: [FaultKind; 4] = [
    FaultKind::Landed,
    FaultKind::Lost,
    FaultKind::Torn,
    FaultKind::NoSpace,
];

/// Returns the writes that get the fault at this position in [`KINDS`]. At the quick size, the faults take turns.
fn failing(position: usize, writes: u64) -> impl Iterator<Item = u64> {
    let (first, step) = part::size((position, KINDS.len()), (0, 1));
    (0..writes).skip(first).step_by(step)
}

fn source() -> Rows {
    static SOURCE: LazyLock<Rows> =
        LazyLock::new(|| Rows::new(&[("a", &rows(1, 20_000)), ("b", &rows(2, 50))]));
    SOURCE.clone()
}

/// Commits often, so that faults occur before, during and after commits.
fn options() -> ExportOptions {
    ExportOptions {
        commit_every: 1,
        ..ExportOptions::default()
    }
}

fn export_with(node: &Node, faults: &Arc<Faults>) -> Result<ExportReport, ExportError> {
    let store = Store::open_with_faults(&node.home(), "test", faults.clone())?;
    node.try_export(Destination::Store(&store), source(), &options())
}

/// Verifies all listed snapshots, and returns their number.
fn check_listed(node: &Node) -> usize {
    let store = node.store();
    let listed = catalog::snapshots(&store).expect("lists");
    for (root, _) in &listed {
        let progress = Progress::default();
        let (keyless, named) = verify::check_blocks(&store, root, None, &progress).expect("reads");
        assert_eq!(keyless.damage, []);
        let snapshot = open(&store, root, &node.identities, None).expect("opens");
        let opened =
            verify::check_content(&store, &snapshot, &named, None, &progress).expect("reads");
        assert_eq!((opened.damage, opened.mismatches), (vec![], vec![]));
        assert_eq!(opened.rows, 20_050);
    }
    listed.len()
}

/// Returns the number of segments that an export can find by their chunks.
fn segments_of_known_chunks(store: &Store) -> u64 {
    let mut segments = HashSet::new();
    for entry in store.scan(Table::Chunks) {
        let (key, _) = entry.expect("reads");
        let key = key.as_slice().try_into().expect("16 bytes");
        let chunk = reuse::chunk(store, &key).expect("reads").expect("there");
        segments.extend(chunk.ranges.iter().map(|range| range.block));
    }
    segments.len() as u64
}

#[test]
fn export_survives_failure_of_any_write() {
    let counting = Arc::new(Faults::none());
    let node = Node::new();
    export_with(&node, &counting).expect("exports without a fault");
    assert_eq!(check_listed(&node), 1);
    let writes = counting.writes();
    assert!(writes > 20, "{writes} writes");
    let mut went_on = 0;
    for (position, kind) in KINDS.into_iter().enumerate() {
        for nth in failing(position, writes) {
            let node = Node::new();
            let faults = Arc::new(Faults::new(nth, kind));
            let result = export_with(&node, &faults);
            if faults.writes() <= nth {
                continue;
            }
            if kind == FaultKind::NoSpace {
                let full = matches!(
                    &result,
                    Err(
                        ExportError::Store(StoreError::Full { .. } | StoreError::Io { .. })
                            | ExportError::Catalog(CatalogError::Store(
                                StoreError::Full { .. } | StoreError::Io { .. }
                            ))
                    )
                );
                assert!(full || result.is_ok(), "{kind:?} {nth}: {result:?}");
            }
            let before = check_listed(&node);
            assert!(
                before >= usize::from(result.is_ok()),
                "{kind:?} {nth}: an acknowledged snapshot is gone"
            );
            let durable = segments_of_known_chunks(&node.store());
            let again = export_with(&node, &Arc::new(Faults::none())).expect("goes on");
            assert_eq!(check_listed(&node), before + 1, "{kind:?} {nth}");
            assert!(
                again.segments_reused >= durable,
                "{kind:?} {nth}: sealed again"
            );
            went_on += usize::from(before == 0 && durable > 0);
        }
    }
    assert!(
        went_on > part::size(4, 20),
        "only {went_on} exports found durable segments"
    );
}

fn forget_and_prune(
    node: &Node,
    root: cid::Cid,
    faults: &Arc<Faults>,
) -> Result<(), Box<dyn Error>> {
    let store = Store::open_with_faults(&node.home(), "test", faults.clone())?;
    forget(&store, &BTreeSet::from([root]))?;
    let options = PruneOptions {
        max_unused: 0.0,
        removes_leftovers: false,
    };
    prune(&store, options, &|_| Ok(Vec::new()), &Progress::default())?;
    Ok(())
}

/// Exports two snapshots that share about half of their rows. Returns the first root.
fn export_two(node: &Node) -> cid::Cid {
    static OLD: LazyLock<Rows> =
        LazyLock::new(|| Rows::new(&[("a", &rows(1, 10_000)), ("b", &rows(3, 10_050))]));
    let store = node.store();
    let export =
        |rows| node.try_export(Destination::Store(&store), rows, &ExportOptions::default());
    let [old, _] = [OLD.clone(), source()].map(|rows| export(rows).expect("exports"));
    old.root.expect("a root")
}

/// Takes over five seconds: it exports twice for each write.
#[test]
fn forget_and_prune_survive_failure_of_any_write() {
    let (node, counting) = (Node::new(), Arc::new(Faults::none()));
    forget_and_prune(&node, export_two(&node), &counting).expect("works without a fault");
    assert!(counting.writes() > 10, "{} writes", counting.writes());
    for (position, kind) in KINDS.into_iter().enumerate() {
        for nth in failing(position, counting.writes()) {
            let node = Node::new();
            let old = export_two(&node);
            let result = forget_and_prune(&node, old, &Arc::new(Faults::new(nth, kind)));
            let listed = check_listed(&node);
            assert!(
                listed == 1 || (listed == 2 && result.is_err()),
                "{kind:?} {nth}"
            );
            forget_and_prune(&node, old, &Arc::new(Faults::none())).expect("continues");
            assert_eq!(check_listed(&node), 1, "{kind:?} {nth}");
        }
    }
}

#[test]
fn prune_removes_only_the_records_of_deleted_segments() {
    let (node, faults) = (Node::new(), Arc::new(Faults::none()));
    let records = || {
        [Table::Segments, Table::Chunks, Table::Units].map(|table| node.store().scan(table).count())
    };
    let [(old, of_old), (_, of_both)] = [("old", 1), ("kept", 2)].map(|(name, seed)| {
        fs::write(node.path(name), rows(seed, 20_000)).expect("a file");
        (
            export_tree(&node, &node.path(name), Faults::none(), u64::MAX).0,
            records(),
        )
    });
    assert!(!of_old.contains(&0));
    forget_and_prune(&node, old.root.expect("a root"), &faults).expect("prunes");
    assert_eq!(
        records(),
        [0, 1, 2].map(|table| of_both[table] - of_old[table])
    );
    let (again, _) = export_tree(&node, &node.path("kept"), Faults::none(), u64::MAX);
    assert_eq!(again.segments_reused, again.segments);
}

/// Exports a directory with a clock in the future, so that all files are old enough for unit records. Returns the
/// number of writes to the store, too.
fn export_tree(node: &Node, dir: &Path, faults: Faults, commit_every: u64) -> (ExportReport, u64) {
    let tree = TreeOptions {
        clock: || SystemTime::now() + Duration::from_secs(60),
        ..TreeOptions::default()
    };
    let options = ExportOptions {
        commit_every,
        ..ExportOptions::default()
    };
    let faults = Arc::new(faults);
    let store = Store::open_with_faults(&node.home(), "test", faults.clone()).expect("opens");
    let source = TreeSource::open(dir, 0, tree).expect("a readable directory");
    let opened = faults.writes();
    let report = node
        .try_export_all(Destination::Store(&store), vec![Box::new(source)], &options)
        .expect("exports");
    (report, faults.writes() - opened)
}

/// `cp -a` changes inodes and change times. So the export reads all files again, but finds that their content is
/// known.
#[test]
fn an_export_of_copied_files_commits_its_unit_records() {
    const FILES: u64 = 24;
    /// Enough for about four unit records.
    const PENDING_SIZE_MAX: usize = 2_000;
    let node = Node::new();
    let copy = |from: &Path, to: &str| {
        let to = node.path(to);
        let copied = child::command("cp").arg("-a").args([from, &to]).status();
        assert!(copied.expect("cp starts").success());
        to
    };
    let original = node.path("original");
    fs::create_dir(&original).expect("a directory");
    for n in 0..FILES {
        // Large enough that each file is a unit of its own.
        fs::write(original.join(n.to_string()), rows(n, 17_000)).expect("a file");
    }
    let small = || Faults::none().with_pending_values_size(PENDING_SIZE_MAX);
    let (first, _) = export_tree(&node, &original, small(), u64::MAX);
    assert!(first.segments_reused * 10 < first.segments, "{first:?}");

    let again = copy(&original, "again");
    let (report, _) = export_tree(&node, &again, small(), u64::MAX);
    assert!(
        report.segments_reused * 10 > report.segments * 9,
        "{report:?}"
    );

    // With the usual limit, unit records count towards the next commit, as blocks do.
    let [rarely, often] = [("rarely", u64::MAX), ("often", 1)].map(|(name, commit_every)| {
        let copied = copy(&original, name);
        export_tree(&node, &copied, Faults::none(), commit_every).1
    });
    assert!(
        often > rarely,
        "{often} writes, {rarely} without commits on the way"
    );
}
