//! Data that an export newly leaves out is in no segment of its snapshots.

use protocol::selection::Selection;
use snapshot::export::ExportReport;
use souverain_tests::node::{Node, Rows, contains, rows, segments};
use store::Store;

const SECRET: &[u8] = b"a row that must disappear\n";

fn without(rule: &str) -> Selection {
    Selection {
        without: [rule.to_owned()].into(),
        ..Selection::default()
    }
}

/// Exports tables, without those that the selection leaves out.
fn export(node: &Node, store: &Store, selection: &Selection, large: &[u8]) -> ExportReport {
    let small = rows(2, 100);
    let mut tables = vec![("large", large), ("small", &small[..]), ("users", SECRET)];
    tables.retain(|(name, _)| !selection.without.contains(*name));
    let source = Rows {
        selection: selection.clone(),
        ..Rows::new(&tables)
    };
    node.export(store, source)
}

#[test]
fn newly_excluded_data_is_purged_and_the_rest_is_reused() {
    let node = Node::new();
    let store = node.store();
    let has_secret = |report: &ExportReport| {
        let snapshot = node.open(&store, report);
        contains(&segments(&store, &snapshot), SECRET)
    };
    let large = rows(1, 60_000);
    let (all, some) = (Selection::default(), without("users"));
    let first = export(&node, &store, &all, &large);
    assert!(has_secret(&first));

    let second = export(&node, &store, &some, &large);
    assert!(!has_secret(&second));
    assert!(second.bytes_written * 4 < first.bytes_written, "{second:?}");
    // Later exports write only what changed, and do not use the old segments again.
    let changed = [&large[..], b"another row\n"].concat();
    let third = export(&node, &store, &some, &changed);
    assert!(!has_secret(&third));
    assert!(third.bytes_written < 40_000, "{third:?}");

    // Selecting more again adds only the new data.
    let fourth = export(&node, &store, &all, &changed);
    assert!(has_secret(&fourth));
    // Exports with different selections do not take each other's place.
    let fifth = export(&node, &store, &some, &changed);
    assert!(!has_secret(&fifth));
    for report in [fourth, fifth] {
        assert!(report.bytes_written < 40_000, "{report:?}");
    }
}
