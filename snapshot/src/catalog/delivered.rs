//! Deliveries: snapshots of another node to which the retention rules of this home apply, because their origin is known.

use cid::Cid;
use store::{Store, Table};

use super::{
    CatalogError, SourceId, circumstances::is_much_smaller, decode_snapshot, listed, set_recorded,
};

/// Start of the tag that a subscriber gives its deliveries.
pub const TAG_PREFIX: &str = "delivery-";

/// Stages that a listed snapshot continues a series of deliveries, and gives it a tag. If it `lacks_data`, it replaces no earlier one.
///
/// Returns true if it is much smaller than the last good delivery. Then it lacks data too.
pub fn join_series(
    store: &Store,
    root: &Cid,
    (series, tag): (&str, String),
    lacks_data: bool,
) -> Result<bool, CatalogError> {
    let _turn = store.keep_turn()?;
    let Some(value) = store.value(Table::Snapshots, &root.to_bytes())? else {
        return Ok(false);
    };
    let mut recorded = decode_snapshot(&value)?;
    let record = &mut recorded.record;
    // A server must not move a snapshot that this home has exported into its series.
    if record.epoch > 0 {
        return Ok(false);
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
    let mut earlier = listed(store)?.into_iter().rev();
    let last_good = earlier.find(|one| {
        one.root != *root && one.is_good() && one.record.source_ids == record.source_ids
    });
    let is_smaller = !record.sources.is_empty()
        && last_good.is_some_and(|good| is_much_smaller(record.bytes, good.record.bytes));
    recorded.circumstances.is_compared = true;
    recorded.circumstances.lacks_data = lacks_data || is_smaller;
    set_recorded(store, root, &recorded)?;
    Ok(is_smaller)
}
