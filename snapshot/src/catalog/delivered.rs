//! Deliveries: snapshots of another node to which the retention rules of this home apply, because their origin is known.

use cid::Cid;
use store::{Store, Table};

use super::{CatalogError, SourceId, decode_snapshot, set_recorded};

/// Stages that a listed snapshot continues a series of deliveries, and gives it a tag. If it `lacks_data`, it replaces no earlier one.
pub fn join_series(
    store: &Store,
    root: &Cid,
    (series, tag): (&str, String),
    lacks_data: bool,
) -> Result<(), CatalogError> {
    let _turn = store.keep_turn()?;
    let Some(value) = store.value(Table::Snapshots, &root.to_bytes())? else {
        return Ok(());
    };
    let mut recorded = decode_snapshot(&value)?;
    let record = &mut recorded.record;
    // A server must not move a snapshot that this home has exported into its series.
    if record.epoch > 0 {
        return Ok(());
    }
    let id = |name: &str| SourceId::new(format!("delivery\0{series}\0{name}").as_bytes());
    record.source_ids = match record.sources.is_empty() {
        // The home has no key to the snapshot.
        true => vec![id("")],
        false => record.sources.iter().map(|name| id(name)).collect(),
    };
    if let Err(place) = record.tags.binary_search(&tag) {
        record.tags.insert(place, tag);
    }
    recorded.circumstances.lacks_data = lacks_data;
    Ok(set_recorded(store, root, &recorded)?)
}
