//! The path of the data from the writer through encryption and the store to reading, with generated rows.

use std::{
    fs,
    path::{Path, PathBuf},
};

use cid::Cid;
use protocol::car::{Reader, Writer};
use snapshot::{
    blocks::{Blocks, BlocksError, CarFile},
    catalog,
    export::{Destination, ExportOptions, ExportReport},
    listing::{self, ReceivedRoots},
    open::{OpenSnapshot, open},
    progress::Progress,
    reading::{self, Item},
    transfer, verify,
};
use souverain_tests::{
    node::{HEAD, Node, Rows, TAIL, first_pack, rows},
    packs::damage_largest_block,
};

fn contents(blocks: &dyn Blocks, snapshot: &OpenSnapshot) -> Vec<Vec<u8>> {
    let streams: Vec<_> = snapshot.manifest.streams.iter().collect();
    reading::read_streams(
        blocks,
        &snapshot.identities,
        &streams,
        &|_, _| true,
        &Progress::default(),
        |pieces| {
            let mut found = vec![Vec::new()];
            while let Some(item) = pieces.next_item().expect("reads") {
                match item {
                    Item::Data { bytes, .. } => found.last_mut().expect("one").extend(bytes),
                    Item::End => found.push(Vec::new()),
                    other => panic!("{other:?}"),
                }
            }
            found.pop();
            found
        },
    )
}

fn export_to(
    node: &Node,
    destination: Destination<'_>,
    source: Rows,
    options: &ExportOptions,
) -> ExportReport {
    node.try_export(destination, source, options)
        .expect("exports")
}

fn framed(rows: &[u8]) -> Vec<u8> {
    [HEAD, rows, TAIL].concat()
}

#[test]
fn restores_streams_and_reuses_their_segments() {
    let node = Node::new();
    let store = node.store();
    let (a, b) = (rows(1, 60_000), rows(2, 9));
    let report = node.export(&store, Rows::new(&[("a", &a), ("b", &b), ("empty", b"")]));
    assert_eq!(report.rows, 60_009);
    let snapshot = node.open(&store, &report);
    let streams = contents(&store, &snapshot);
    assert_eq!(streams, [framed(&a), framed(&b), framed(b"")]);
    let again = node.export(&store, Rows::new(&[("a", &a), ("b", &b), ("empty", b"")]));
    assert_eq!(again.segments_reused, again.segments);
    assert!(
        again.bytes_written < 20_000,
        "{} bytes",
        again.bytes_written
    );
    let content = |r: &ExportReport| -> Vec<String> {
        node.open(&store, r)
            .manifest
            .streams
            .iter()
            .map(|s| s.meta.content.clone())
            .collect()
    };
    assert_eq!(content(&report), content(&again));
    assert_eq!(catalog::snapshots(&store).expect("lists").len(), 2);
}

#[test]
fn change_encrypts_only_nearby_data_again() {
    let node = Node::new();
    let store = node.store();
    let before = rows(1, 120_000);
    let first = node.export(&store, Rows::new(&[("a", &before)]));
    let mut after = before.clone();
    let at = before
        .iter()
        .skip(before.len() / 2)
        .position(|&b| b == b'\n')
        .expect("rows")
        + before.len() / 2
        + 1;
    after.splice(at..at, rows(9, 200));
    let second = node.export(&store, Rows::new(&[("a", &after)]));
    assert!(second.bytes_written * 3 < first.bytes_written, "{second:?}");
    let snapshot = node.open(&store, &second);
    let [restored] = &contents(&store, &snapshot)[..] else {
        panic!("one stream")
    };
    assert!(restored.starts_with(HEAD) && restored.ends_with(TAIL));
    // Rows have no order.
    let sorted = |text: &[u8]| {
        let mut rows: Vec<_> = text.split(|&b| b == b'\n').map(<[u8]>::to_vec).collect();
        rows.sort_unstable();
        rows
    };
    assert!(sorted(restored) == sorted(&framed(&after)));
}

#[test]
fn does_not_read_unchanged_units() {
    let node = Node::new();
    let store = node.store();
    let a = rows(1, 60_000);
    let first = node.export(
        &store,
        Rows {
            units: true,
            ..Rows::new(&[("a", &a)])
        },
    );
    let second = node.export(
        &store,
        Rows {
            units: true,
            ..Rows::new(&[("a", &a)])
        },
    );
    assert!(first.bytes_read > second.bytes_read);
    assert_eq!(
        second.segments_reused,
        second.segments - 1,
        "all but the list with the tail"
    );
}

#[test]
fn dry_run_counts_correctly_and_writes_nothing() {
    let node = Node::new();
    let store = node.store();
    let a = rows(1, 60_000);
    let source = || Rows::new(&[("a", &a)]);
    let options = ExportOptions::default();
    let dry = export_to(&node, Destination::DryRun(Some(&store)), source(), &options);
    assert_eq!(dry.root, None);
    assert_eq!(store.blocks().expect("counts").count, 0);
    let real = export_to(&node, Destination::Store(&store), source(), &options);
    let same = |dry: &ExportReport, real: &ExportReport| {
        assert_eq!(dry.segments, real.segments);
        assert_eq!(dry.segments_reused, real.segments_reused);
        // The size of an age header varies by a few random bytes.
        let few = 512 * (1 + real.segments - real.segments_reused);
        let off = dry.bytes_written.abs_diff(real.bytes_written);
        assert!(off < few, "{dry:?} for {real:?}");
    };
    same(&dry, &real);
    let dry = export_to(&node, Destination::DryRun(Some(&store)), source(), &options);
    let real = export_to(&node, Destination::Store(&store), source(), &options);
    assert_eq!(real.segments_reused, real.segments);
    same(&dry, &real);
}

#[test]
fn padding_hides_exact_sizes() {
    let node = Node::new();
    let store = node.store();
    let table = rows(1, 60_000);
    let source = Rows::new(&[("a", &table)]);
    let options = ExportOptions {
        padded: true,
        ..ExportOptions::default()
    };
    let report = export_to(&node, Destination::Store(&store), source, &options);
    assert_eq!(
        contents(&store, &node.open(&store, &report)),
        [framed(&table)]
    );
}

/// Exports a table to a CAR file, without a store.
fn car_of(node: &Node, table: &[u8]) -> (PathBuf, Cid) {
    let path = node.path("out.car");
    let mut writer = Writer::new(fs::File::create(&path).expect("file"), &[]).expect("header");
    let mut write = |block: &protocol::block::Block| writer.write(block);
    let report = export_to(
        node,
        Destination::Car(&mut write),
        Rows::new(&[("a", table)]),
        &ExportOptions::default(),
    );
    writer.finish().expect("flushes");
    (path, report.root.expect("root"))
}

#[test]
fn restores_from_a_car_without_a_store() {
    let node = Node::new();
    let store = node.store();
    let table = rows(1, 60_000);
    let (path, root) = car_of(&node, &table);
    let car = CarFile::open(&path).expect("opens");
    assert_eq!(car.root(), root);
    let blocks = car;
    let snapshot = open(&blocks, &root, &node.identities, None).expect("opens");
    assert_eq!(contents(&blocks, &snapshot), [framed(&table)]);
    let (mut roots, progress) = (ReceivedRoots::default(), Progress::default());
    let file = fs::File::open(&path).expect("file");
    let damage = transfer::read_car(&store, file, &mut roots, &progress).expect("reads");
    assert!(damage.is_none(), "{damage:?}");
    let listed = listing::list_received(&store, &roots, "2026-01-02T03:04:05Z", &progress);
    assert_eq!(listed.expect("lists").complete, [root]);
    assert_eq!(catalog::snapshots(&store).expect("lists").len(), 1);
}

#[test]
fn finds_damage_with_and_without_a_key() {
    let node = Node::new();
    let store = node.store();
    let report = node.export(
        &store,
        Rows::new(&[("a", &rows(1, 60_000)), ("b", &rows(2, 60_000))]),
    );
    let root = report.root.expect("root");
    let check = || {
        let progress = Progress::default();
        let (keyless, named) = verify::check_blocks(&store, &root, None, &progress).expect("reads");
        let snapshot = node.open(&store, &report);
        let opened =
            verify::check_content(&store, &snapshot, &named, None, &progress).expect("reads");
        (keyless, opened)
    };
    let (keyless, opened) = check();
    assert_eq!(
        (
            keyless.damage.len(),
            opened.damage.len(),
            opened.mismatches.len()
        ),
        (0, 0, 0),
        "{opened:?}"
    );
    assert_eq!(opened.rows, 120_000);
    damage_largest_block(&first_pack(&node.home()));
    let (keyless, opened) = check();
    assert_eq!(
        (keyless.damage.len(), opened.damage.len()),
        (1, 1),
        "{opened:?}"
    );
    assert_eq!(keyless.damage[0].cid, opened.damage[0].cid);
    assert!(opened.damage[0].part.is_some());
}

/// Copies a CAR file with its blocks in reverse order.
fn reversed(car: &Path, root: Cid, to: &Path) {
    let mut reader = Reader::new(fs::File::open(car).expect("opens")).expect("a CAR");
    let mut blocks = Vec::new();
    while let Some(block) = reader.next_unverified().expect("reads") {
        blocks.push(block);
    }
    let mut writer = Writer::new(fs::File::create(to).expect("file"), &[root]).expect("header");
    for block in blocks.iter().rev() {
        let written = writer.write_checked(&block.cid, &block.bytes);
        written.expect("writes");
    }
    writer.finish().expect("flushes");
}

#[test]
fn unreadable_blocks_are_not_reported_as_damaged() {
    let node = Node::new();
    let (car, root) = car_of(&node, &rows(1, 9));
    // The only data segment is the first block of the original, and the last of the copy.
    let segment_last = node.path("reversed.car");
    reversed(&car, root, &segment_last);
    let without_last_byte = fs::metadata(&segment_last).expect("is there").len() - 1;
    for (path, len) in [(car, 1), (segment_last, without_last_byte)] {
        let blocks = CarFile::open(&path).expect("opens");
        let snapshot = open(&blocks, &root, &node.identities, None).expect("opens");
        // From here on, reads beyond `len` fail: in one case for all blocks, in the other for the data segment only.
        let file = fs::File::options().write(true).open(&path);
        file.and_then(|file| file.set_len(len)).expect("cuts");
        let streams: Vec<_> = snapshot.manifest.streams.iter().collect();
        let (identities, progress) = (&snapshot.identities, Progress::default());
        let all = |_: &_, _| true;
        let first =
            reading::read_streams(&blocks, identities, &streams, &all, &progress, |pieces| {
                pieces.next_item()
            });
        assert!(matches!(first, Err(BlocksError::Io { .. })), "{first:?}");
    }
}

#[test]
fn names_exactly_the_damaged_segments_of_a_long_stream() {
    let node = Node::new();
    let store = node.store();
    // Long rows are quick to export. With this many segments, the reader hashes them in groups and waits for room.
    let table = (0..3000).flat_map(|n| [rows(n, 1), vec![b'x'; 20_000], vec![b'\n']]);
    let report = node.export(&store, Rows::new(&[("t", &Vec::from_iter(table).concat())]));
    let snapshot = node.open(&store, &report);
    let read = || {
        let streams = Vec::from_iter(&snapshot.manifest.streams);
        let progress = Progress::default();
        let mut found = Vec::new();
        reading::read_streams(
            &store,
            &snapshot.identities,
            &streams,
            &|_, _| true,
            &progress,
            |items| {
                while let Some(item) = items.next_item().expect("reads") {
                    match item {
                        Item::Data { part, .. } => found.push((part.segment.cid(), None)),
                        Item::Damaged(damage) => found.push((damage.cid, Some(damage.reason))),
                        _ => {}
                    }
                }
            },
        );
        found
    };
    let mut expected = read();
    assert!(expected.len() > 60 && expected.iter().all(|(_, damage)| damage.is_none()));
    let path = first_pack(&node.home());
    let mut pack = fs::read(&path).expect("reads");
    for (cid, damage) in expected.iter_mut().step_by(7) {
        let block = store.get(cid).expect("reads").expect("stored").bytes;
        let start = memchr::memmem::find(&pack, &block).expect("in the pack");
        pack[start + block.len() - 1] ^= 1;
        *damage = Some("the block does not match its CID".to_owned());
    }
    fs::write(path, pack).expect("writes");
    assert_eq!(read(), expected);
}
