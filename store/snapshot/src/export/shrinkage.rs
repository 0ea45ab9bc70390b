//! Warns about sources that are empty, much smaller than in their last export, or without one of their disks: a disk may not be
//! mounted, or a program may have failed before it wrote its data.

use protocol::manifest::Manifest;
use store::Store;

use super::RecordedSource;
use crate::catalog::{
    CatalogError, ListedSnapshot, circumstances::is_much_smaller, recovered, series::ExportedSize,
    sizes::measure,
};

/// The headers of small files hide that their contents are gone. So a source is also much smaller if its files had this many
/// bytes, and have kept less than one of [`EMPTIED_RATIO`] parts of them.
const EMPTIED_SIZE_MIN: u64 = 16 << 10;
const EMPTIED_RATIO: u64 = 10;

/// Compares the sources of a new snapshot with their last accepted exports, and with the `listed` snapshots of a lost home. Returns
/// the warnings, and the sizes with which to compare the next export if this one is accepted.
pub(super) fn compare(
    manifest: &Manifest,
    recorded: Vec<RecordedSource>,
    store: Option<&Store>,
    listed: &[ListedSnapshot],
) -> Result<(Vec<String>, Vec<ExportedSize>), CatalogError> {
    let lasting = manifest.streams.iter().filter(|stream| {
        let purged = &recorded[stream.meta.source as usize].purged_tables;
        !purged.contains(&stream.meta.name)
    });
    let measured = measure(&manifest.sources, lasting);
    let (mut warnings, mut sizes) = (Vec::new(), Vec::new());
    for ((source, recorded), (bytes, has_data)) in
        manifest.sources.iter().zip(recorded).zip(measured)
    {
        let (name, last) = (&source.name, recorded.series.last_bytes);
        let mut good = listed.iter().filter(|snapshot| snapshot.is_good());
        let is_new = !good.any(|snapshot| snapshot.record.source_ids.contains(&recorded.part));
        let lost = match store.filter(|_| is_new) {
            Some(store) => recovered::last_size(store, listed, source, &manifest.snapshot.tags)?,
            None => None,
        };
        let file_bytes = recorded.series.last_file_bytes;
        let is_larger = |before: &u64| is_much_smaller(bytes, *before);
        if !has_data && last != Some(bytes) {
            warnings.push(format!("{name} is empty"));
        } else if let Some(last) = last.filter(is_larger) {
            warnings.push(format!(
                "{name} is much smaller than in its last export without this warning: {bytes} bytes instead of {last}"
            ));
        } else if let Some(lost) = lost.filter(is_larger) {
            warnings.push(format!(
                "{name} is much smaller than in the recovered snapshots: {bytes} bytes instead of {lost}"
            ));
        } else if file_bytes >= EMPTIED_SIZE_MIN
            && recorded.files.bytes < file_bytes / EMPTIED_RATIO
        {
            warnings.push(format!(
                "{name} is much smaller than in its last export without this warning: its files have {} bytes instead of {file_bytes}",
                recorded.files.bytes
            ));
        }
        let mounts = recorded.files.mounts.iter();
        let missing = mounts.filter_map(|mount| mount.loss(&recorded.series.mounts));
        warnings.extend(missing.map(|loss| format!("{name}/{loss}")));
        sizes.push(ExportedSize {
            source: recorded.id,
            series: recorded.series.number,
            bytes,
            files: recorded.files,
        });
    }
    Ok((warnings, sizes))
}
