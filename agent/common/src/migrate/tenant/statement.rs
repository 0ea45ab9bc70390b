//! Describes the rows of a move in the statement, only with names and values of the snapshot.

use std::ptr;

use owners::tenant::put_back::Receipt;
use protocol::{
    manifest::{Stream, StreamKind},
    migration::{Content, Migrated, Omitted},
};
use snapshot::open::OpenSnapshot;

/// Returns a line for each table of the source at `index` with rows of the tenant, and lines for all else in the snapshot.
pub(super) fn lines(
    snapshot: &OpenSnapshot,
    index: usize,
    receipt: &Receipt,
    found: &[Content],
) -> (Vec<Migrated>, Vec<Omitted>) {
    let manifest = &snapshot.manifest;
    let source = &manifest.sources[index].name;
    let kind = StreamKind::Table;
    let tables = Vec::from_iter(
        manifest
            .streams
            .iter()
            .filter(|stream| stream.meta.source as usize == index && stream.meta.kind == kind),
    );
    let mut others = Vec::from_iter(&manifest.streams);
    let mut migrated = Vec::new();
    let mut omitted = Vec::new();
    for (table, found) in receipt.tables.iter().zip(found) {
        let parts: Vec<&Stream> = table
            .parts
            .iter()
            .filter_map(|&at| tables.get(at).copied())
            .collect();
        others.retain(|stream| !parts.iter().any(|part| ptr::eq(*part, *stream)));
        let name = if let [only] = parts[..] {
            &only.meta.name
        } else {
            &table.table
        };
        let rows = parts
            .iter()
            .filter_map(|part| snapshot.restored_meta(part).rows)
            .fold(0, u64::saturating_add);
        let left = rows.saturating_sub(table.content.rows.unwrap_or(0));
        let columns = table
            .replaced
            .iter()
            .map(|column| format!("{name} (column {column})"));
        let names = columns.chain((left > 0).then(|| format!("{name} (rows: {left})")));
        omitted.extend(names.map(|name| Omitted {
            source: source.clone(),
            kind,
            name,
        }));
        migrated.push(Migrated {
            source: source.clone(),
            kind,
            name: name.clone(),
            snapshot: table.content.clone(),
            erased: parts.iter().map(|part| snapshot.erased_rows(part)).sum(),
            restored: Some(found.clone()),
            converted: None,
        });
    }
    omitted.extend(others.into_iter().map(|stream| Omitted {
        source: manifest.sources[stream.meta.source as usize].name.clone(),
        kind: stream.meta.kind,
        name: stream.meta.name.clone(),
    }));
    (migrated, omitted)
}
