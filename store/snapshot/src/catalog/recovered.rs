//! Snapshots of a lost home, which the home that took its place treats as its own.
//!
//! A manifest has only the short names of its sources. These alone could confuse two sources, and a rule would then forget the
//! last snapshot of one of them. So recovered snapshots follow no rules until a plan of the same name exports the same names.

use cid::Cid;
use protocol::{
    manifest::{Manifest, SourceMeta},
    selection::Selection,
};
use store::{Store, Table};

use super::{
    CatalogError, ListedSnapshot, SnapshotRecord, SourceId, change_circumstances,
    circumstances::is_much_smaller, listed, set_copy,
};
use crate::catalog::sizes::data_sizes;

/// Key prefix in [`Table::Config`] of recovered snapshots whose sources are unknown.
pub(super) const KEY: &[u8] = b"recovered/";

/// Stages the sizes of the sources of a recovered snapshot that is listed.
pub fn describe(store: &Store, root: &Cid, manifest: &Manifest) -> Result<(), CatalogError> {
    change_circumstances(store, root, |circumstances| {
        let sources = manifest.sources.iter();
        circumstances.parts = sources.map(|source| part(&source.selection)).collect();
        circumstances.sizes = data_sizes(&manifest.sources, &manifest.streams);
    })
}

/// Stages that the lost home exported a snapshot.
pub fn set_own(store: &Store, root: &Cid) -> Result<(), CatalogError> {
    Ok(store.set(Table::Config, &key(root), &[])?)
}

/// Returns true if this home has exported a snapshot, or the lost one that it continues.
pub fn is_own(store: &Store, root: &Cid, record: &SnapshotRecord) -> Result<bool, CatalogError> {
    Ok(record.epoch > 0 || !record.source_ids.is_empty() || is_waiting(store, root)?)
}

/// Gives the sources of a plan's new snapshot to the recovered snapshots of that plan, so that its retention rules apply to
/// them. Does nothing if the new snapshot lacks data. Durable on return.
pub fn join_series(store: &Store, plan: &str, exported: &Cid) -> Result<(), CatalogError> {
    let _turn = store.keep_turn()?;
    let snapshots = listed(store)?;
    let new = snapshots.iter().find(|snapshot| snapshot.root == *exported);
    let Some(new) = new.filter(|new| new.is_good()) else {
        return Ok(());
    };
    for ListedSnapshot { root, record, .. } in &snapshots {
        if record.source_ids.is_empty()
            && record.sources == new.record.sources
            && record.tags.iter().any(|tag| tag == plan)
            && is_waiting(store, root)?
        {
            let record = SnapshotRecord {
                source_ids: new.record.source_ids.clone(),
                ..record.clone()
            };
            set_copy(store, root, root, &record)?;
            store.remove(Table::Config, &key(root))?;
        }
    }
    Ok(store.commit()?)
}

/// Returns the size that a source had in the lost home. Its last snapshots can be those of an outage, so each one that is much
/// smaller than the one before is skipped. Prefers snapshots with one of `tags`, because two sources can have the same name.
pub(crate) fn last_size(
    store: &Store,
    snapshots: &[ListedSnapshot],
    source: &SourceMeta,
    tags: &[String],
) -> Result<Option<u64>, CatalogError> {
    let mut sizes = Vec::new();
    for snapshot in snapshots.iter().filter(|one| one.record.epoch == 0) {
        // The clock of this home may have been behind, so that the snapshot did not count as its own.
        let is_described = snapshot.record.source_ids.is_empty() && snapshot.series().is_some();
        if let Some(bytes) = size_in(snapshot, source)
            && (is_described || is_waiting(store, &snapshot.root)?)
        {
            let has_tag = snapshot.record.tags.iter().any(|tag| tags.contains(tag));
            sizes.push((has_tag, bytes));
        }
    }
    let has_tagged = sizes.iter().any(|(has_tag, _)| *has_tag);
    sizes.retain(|(has_tag, _)| *has_tag == has_tagged);
    let sizes = sizes.into_iter().map(|(_, bytes)| bytes);
    Ok(
        sizes.reduce(|last, bytes| match is_much_smaller(bytes, last) {
            true => last,
            false => bytes,
        }),
    )
}

fn size_in(snapshot: &ListedSnapshot, source: &SourceMeta) -> Option<u64> {
    let (record, circumstances) = (&snapshot.record, &snapshot.circumstances);
    let place = (record.sources.iter()).position(|name| *name == source.name)?;
    match circumstances.parts.get(place) {
        Some(chosen) if *chosen == part(&source.selection) => {
            circumstances.sizes.get(place).copied()
        }
        Some(_) => None,
        // An earlier version recovered the snapshot.
        None => (record.sources.len() == 1).then_some(record.bytes),
    }
}

fn part(selection: &Selection) -> SourceId {
    let rules: Vec<&str> = selection.only.iter().map(String::as_str).collect();
    SourceId::new(rules.join("\0").as_bytes())
}

fn is_waiting(store: &Store, root: &Cid) -> Result<bool, CatalogError> {
    Ok(store.value(Table::Config, &key(root))?.is_some())
}

fn key(root: &Cid) -> Vec<u8> {
    [KEY, &root.to_bytes()].concat()
}
