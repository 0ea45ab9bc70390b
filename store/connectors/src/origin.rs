//! Identity of a source in a snapshot.

use snapshot::{blocks::Blocks, catalog, open::OpenSnapshot};

/// Returns the identity of a source in a snapshot. Names are not unique, so only the records of the home can tell that two
/// snapshots have the same source.
pub(crate) fn origin(blocks: &dyn Blocks, snapshot: &OpenSnapshot, index: usize) -> Vec<u8> {
    let location = || {
        let store = blocks.store()?;
        let record = catalog::snapshot(store, &snapshot.root).ok()??;
        catalog::source_location(store, record.source_ids.get(index)?).ok()?
    };
    let location = location().unwrap_or_else(|| {
        format!(
            "{}/{}",
            snapshot.root, snapshot.manifest.sources[index].name
        )
    });
    format!("snapshot\0snapshot of {location}").into_bytes()
}
