//! Exports of the same source on many nights: the written bytes, the restored data, and the age of deleted data.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    os::unix::fs::FileExt,
    path::Path,
    time::{Duration, SystemTime},
};

use connectors::files::source::{TreeOptions, TreeSource};
use proptest::prelude::*;
use protocol::capsule::Mode;
use snapshot::{
    export::{Destination, ExportOptions, ExportReport, PurgeDeleted},
    open::OpenSnapshot,
    progress::Progress,
    reading::{self, Item},
    transfer,
};
use souverain_tests::{
    node::{HEAD, Node, Rows, TAIL},
    part,
    program::noise,
    python,
};
use store::Store;

/// Runs the independent reader with a compiled BLAKE3. Its own, which the vectors test, needs minutes for these segments.
const READER: &str = "
import blake3, runpy, sys
blake3.hash = lambda data: blake3.blake3(data).digest()
blake3.keyed_hash = lambda key, data: blake3.blake3(data, key=key).digest()
sys.stderr = sys.stdout
runpy.run_path(sys.argv.pop(1), run_name='__main__')";

/// Day of the first export.
const FIRST_DAY: u32 = 20_000;

/// Table whose rows are edited between exports.
struct Table {
    rows: Vec<String>,
    next: u64,
}

impl Table {
    fn new(count: u64) -> Self {
        let mut table = Self {
            rows: Vec::new(),
            next: 0,
        };
        (0..count).for_each(|_| table.append());
        table
    }

    fn row(&mut self) -> String {
        self.next += 1;
        let noise = blake3::hash(&self.next.to_le_bytes());
        format!("{}\t{noise}\tsome text that all rows share\n", self.next)
    }

    fn append(&mut self) {
        let row = self.row();
        self.rows.push(row);
    }

    fn source(&self) -> Rows {
        Rows::new(&[("people", self.rows.concat().as_bytes())])
    }
}

fn options(night: u32) -> ExportOptions {
    ExportOptions {
        today: FIRST_DAY + night,
        ..ExportOptions::default()
    }
}

fn export(node: &Node, store: &Store, source: Rows, options: &ExportOptions) -> ExportReport {
    node.try_export(Destination::Store(store), source, options)
        .expect("exports")
}

/// Returns the lines of the only stream, with their number.
fn lines(store: &Store, snapshot: &OpenSnapshot) -> BTreeMap<Vec<u8>, usize> {
    count_lines(&content(store, snapshot))
}

fn content(store: &Store, snapshot: &OpenSnapshot) -> Vec<u8> {
    let streams: Vec<_> = snapshot.manifest.streams.iter().collect();
    reading::read_streams(
        store,
        &snapshot.identities,
        &streams,
        &|_, _| true,
        &Progress::default(),
        |parts| {
            let mut text = Vec::new();
            while let Some(item) = parts.next_item().expect("reads") {
                match item {
                    Item::Data { bytes, .. } => text.extend(bytes),
                    Item::End => {}
                    other => panic!("{other:?}"),
                }
            }
            text
        },
    )
}

/// Returns the lines of a stream, with their number.
fn count_lines(text: &[u8]) -> BTreeMap<Vec<u8>, usize> {
    assert!(text.starts_with(HEAD) && text.ends_with(TAIL));
    let mut lines = BTreeMap::new();
    for line in text.split_inclusive(|&byte| byte == b'\n') {
        *lines.entry(line.to_vec()).or_default() += 1;
    }
    lines
}

fn expected(table: &Table) -> BTreeMap<Vec<u8>, usize> {
    let mut lines = BTreeMap::from([(HEAD.to_vec(), 1), (TAIL.to_vec(), 1)]);
    for row in &table.rows {
        *lines.entry(row.clone().into_bytes()).or_default() += 1;
    }
    lines
}

#[test]
fn a_few_changed_rows_cost_a_few_kilobytes() {
    let (node, mut table) = (Node::new(), Table::new(60_000));
    let store = node.store();
    let first = export(&node, &store, table.source(), &options(0));
    assert!(first.bytes > 6_000_000);
    for night in 1..=10 {
        for change in 0..20 {
            let at = (night as usize * 7919 + change * 3001) % table.rows.len();
            table.rows[at] = table.row();
        }
        table.append();
        let report = export(&node, &store, table.source(), &options(night));
        assert!(report.bytes_written < 40_000, "night {night}: {report:?}");
        let snapshot = node.open(&store, &report);
        assert_eq!(lines(&store, &snapshot), expected(&table));
    }
}

#[test]
fn an_independent_reader_reads_a_snapshot_after_100_nights() {
    let (node, mut table) = (Node::new(), Table::new(10_000));
    let store = node.store();
    let mut report = export(&node, &store, table.source(), &options(0));
    for night in 1..=100 {
        for change in 0..10 {
            let at = (night as usize * 7919 + change * 3001) % table.rows.len();
            table.rows[at] = table.row();
        }
        table.rows.remove(night as usize * 50);
        table.append();
        report = export(&node, &store, table.source(), &options(night));
    }
    let path = |name| node.path(name).to_str().expect("UTF-8").to_owned();
    let (car, identity, out) = (path("snapshot.car"), path("identity.txt"), path("out"));
    let file = fs::File::create(&car).expect("creates");
    let root = report.root.expect("a root");
    let name = Path::new(&car);
    transfer::export_car(&store, &root, file, name, &Progress::default()).expect("writes");
    let reader = concat!(env!("CARGO_MANIFEST_DIR"), "/vectors/snapshot/read.py");
    let packages = python::install(&["blake3==1.0.12"]);
    let arguments = [reader, &car, &identity, &out];
    assert_eq!(python::run(&packages, &packages, READER, &arguments), "");
    let text = fs::read(node.path("out").join("0-rows.sql")).expect("reads");
    assert_eq!(count_lines(&text), expected(&table));
}

#[test]
fn equal_tables_have_equal_content_hashes_however_they_are_stored() {
    let (node, mut table) = (Node::new(), Table::new(20_000));
    let store = node.store();
    export(&node, &store, table.source(), &options(0));
    table.rows.remove(10_000);
    let content = |report: &ExportReport, store: &Store| {
        let snapshot = node.open(store, report);
        snapshot.manifest.streams[0].meta.content.clone()
    };
    let increment = export(&node, &store, table.source(), &options(1));
    let other = Store::open(&node.path("other"), "test").expect("opens");
    table.rows.reverse();
    let fresh = export(&node, &other, table.source(), &options(1));
    assert_eq!(content(&increment, &store), content(&fresh, &other));
    table.append();
    let changed = export(&node, &other, table.source(), &options(2));
    assert_ne!(content(&fresh, &other), content(&changed, &other));
}

/// Returns the number of bytes in the segments of a snapshot that its stream does not use.
fn unused(store: &Store, snapshot: &OpenSnapshot) -> u64 {
    let mut opener = protocol::seal::Opener::new(&snapshot.identities).expect("opens");
    let mut segments = BTreeMap::new();
    for list in &snapshot.manifest.streams[0].lists {
        let read = reading::read_list(store, &mut opener, list, &Progress::default());
        for extent in read.expect("reads").expect("undamaged") {
            let len = u64::from(extent.segment.len);
            let left = segments.entry(extent.segment.block).or_insert(len);
            *left -= u64::from(extent.len);
        }
    }
    segments.values().sum()
}

#[test]
fn deleted_rows_leave_new_snapshots_in_time() {
    let purges = [
        (PurgeDeleted::Now, 1),
        (PurgeDeleted::AfterDays(30), 31),
        (PurgeDeleted::Default, 21),
    ];
    for (purge_deleted, gone_after) in purges {
        let (node, mut table) = (Node::new(), Table::new(20_000));
        let store = node.store();
        export(&node, &store, table.source(), &options(0));
        table.rows.drain(5_000..5_100);
        let unused_on = |night| {
            let options = ExportOptions {
                purge_deleted,
                ..options(night)
            };
            let report = export(&node, &store, table.source(), &options);
            let snapshot = node.open(&store, &report);
            assert_eq!(lines(&store, &snapshot), expected(&table));
            unused(&store, &snapshot)
        };
        if gone_after > 1 {
            assert!(unused_on(1) > 0);
            assert!(unused_on(gone_after / 2) > 0, "{purge_deleted:?}");
        }
        assert_eq!(unused_on(gone_after + 1), 0, "{purge_deleted:?}");
    }
}

#[test]
fn reads_only_the_expired_ranges_of_an_unchanged_file() {
    for hole in [0, 1 << 20] {
        let node = Node::new();
        let (store, path) = (node.store(), node.path("large"));
        let export_on = |night| {
            // Files that just changed are always read.
            let tree = TreeOptions {
                clock: || SystemTime::now() + Duration::from_secs(60),
                ..TreeOptions::default()
            };
            let source = Box::new(TreeSource::open(&path, 0, tree).expect("opens"));
            let report =
                node.try_export_all(Destination::Store(&store), vec![source], &options(night));
            let report = report.expect("exports");
            (report.bytes_read, node.open(&store, &report))
        };
        let file = fs::File::create(&path).expect("creates");
        let write = |bytes: &[u8], at: u64| file.write_all_at(bytes, at).expect("writes");
        write(&noise(1, 4 << 20), 0);
        write(&noise(2, 8 << 20), (4 << 20) + hole);
        export_on(0);
        write(b"in the middle", 7 << 20);
        write(b"over the end", (12 << 20) + hole - 4);
        let (_, changed) = export_on(1);
        assert!(unused(&store, &changed) > 0);
        let (read, purged) = export_on(362);
        assert!((300_000..5_000_000).contains(&read), "{read} bytes");
        assert!(content(&store, &purged) == content(&store, &changed));
        assert_eq!(
            purged.manifest.streams[0].meta,
            changed.manifest.streams[0].meta
        );
        assert_eq!(unused(&store, &purged), 0);
        assert!(export_on(363).0 < 10_000);
    }
}

#[derive(Clone, Debug)]
enum Edit {
    Insert(usize),
    Delete(usize, usize),
    Move(usize, usize, usize),
    Swap(usize, usize),
    Change(usize),
    Duplicate(usize, usize),
    Truncate(usize),
    LongRow(usize),
}

fn edit() -> impl Strategy<Value = Edit> {
    let (at, few) = (0..100_000usize, 1..400usize);
    prop_oneof![
        at.clone().prop_map(Edit::Insert),
        (at.clone(), few.clone()).prop_map(|(at, count)| Edit::Delete(at, count)),
        (at.clone(), at.clone(), few.clone()).prop_map(|(a, b, count)| Edit::Move(a, b, count)),
        (at.clone(), at.clone()).prop_map(|(a, b)| Edit::Swap(a, b)),
        at.clone().prop_map(Edit::Change),
        (at.clone(), few).prop_map(|(at, count)| Edit::Duplicate(at, count)),
        at.clone().prop_map(Edit::Truncate),
        at.prop_map(Edit::LongRow),
    ]
}

impl Table {
    fn apply(&mut self, edit: &Edit) {
        let len = self.rows.len();
        let place = |at: usize| at % (len + 1);
        let range = |at: usize, count: usize| place(at)..(place(at) + count).min(len);
        match *edit {
            Edit::Insert(at) => {
                let row = self.row();
                self.rows.insert(place(at), row);
            }
            Edit::Delete(at, count) => drop(self.rows.drain(range(at, count))),
            Edit::Move(from, to, count) => {
                let moved: Vec<_> = self.rows.drain(range(from, count)).collect();
                let to = to % (self.rows.len() + 1);
                self.rows.splice(to..to, moved);
            }
            Edit::Change(at) if len > 0 => self.rows[at % len] = self.row(),
            Edit::Swap(a, b) if len > 0 => self.rows.swap(a % len, b % len),
            Edit::Change(_) | Edit::Swap(..) => {}
            Edit::Duplicate(at, count) => {
                let copy = self.rows[range(at, count)].to_vec();
                self.rows.extend(copy);
            }
            // Few truncations, so that the table does not stay short.
            Edit::Truncate(at) if at % 5 == 0 => self.rows.truncate(place(at)),
            Edit::Truncate(_) => {}
            Edit::LongRow(at) => {
                let long = "x".repeat(at * 13) + "\n";
                self.rows.insert(place(at), long);
            }
        }
    }
}

/// Returns the number at the start of a row, which no other row has.
fn id(row: &[u8]) -> Option<u64> {
    let tab = row.iter().position(|&byte| byte == b'\t')?;
    std::str::from_utf8(&row[..tab]).ok()?.parse().ok()
}

/// Returns the ids of all rows in the segments of a snapshot, including rows that its stream does not use.
fn readable_ids(store: &Store, snapshot: &OpenSnapshot) -> BTreeSet<u64> {
    let mut opener = protocol::seal::Opener::new(&snapshot.identities).expect("opens");
    let mut segments = BTreeSet::new();
    for list in &snapshot.manifest.streams[0].lists {
        let read = reading::read_list(store, &mut opener, list, &Progress::default());
        let extents = read.expect("reads").expect("undamaged");
        segments.extend(extents.iter().map(|extent| extent.segment.cid()));
    }
    let mut ids = BTreeSet::new();
    for cid in segments {
        let block = store.get(&cid).expect("reads").expect("stored");
        let text = opener.open_bounded(&block.bytes).expect("decrypts");
        ids.extend(text.split(|&byte| byte == b'\n').filter_map(id));
    }
    ids
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(part::size(3, 12)))]
    #[test]
    fn any_edits_are_restored_exactly_and_deleted_rows_expire(
        nights in prop::collection::vec(prop::collection::vec(edit(), 0..8), 1..8),
    ) {
        let (node, mut table) = (Node::new(), Table::new(12_000));
        let store = node.store();
        // Last export that found each row in the source.
        let mut last_seen = BTreeMap::new();
        for (night, edits) in nights.iter().enumerate() {
            edits.iter().for_each(|edit| table.apply(edit));
            let night = u32::try_from(night).expect("few");
            let report = export(&node, &store, table.source(), &options(night * 7));
            let snapshot = node.open(&store, &report);
            prop_assert_eq!(snapshot.manifest.snapshot.mode, Mode::Portable);
            prop_assert_eq!(lines(&store, &snapshot), expected(&table));
            let rows = table.rows.len() as u64;
            prop_assert_eq!(snapshot.manifest.streams[0].meta.rows, Some(rows));
            last_seen.extend(table.rows.iter().filter_map(|row| Some((id(row.as_bytes())?, night))));
            for id in readable_ids(&store, &snapshot) {
                let dead_days = night.saturating_sub(last_seen[&id] + 1) * 7;
                prop_assert!(dead_days < 21, "row {} is {} days dead", id, dead_days);
            }
        }
    }
}
