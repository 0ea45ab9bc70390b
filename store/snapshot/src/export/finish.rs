//! Writes the manifest and the root of a snapshot, and makes it durable.

use protocol::{
    block::Block,
    capsule::Mode,
    manifest::{self, Manifest, SnapshotMeta, SourceMeta},
    seal::Sealer,
    snapshot::{Object, SnapshotParts, assemble},
};
use store::Store;

use super::{
    Coverage, Destination, ExportError, ExportOptions, ExportReport, RecordedSource,
    collect::{Collected, RangeUse, merge_uses},
    known::KnownData,
    shrinkage,
};
use crate::{
    catalog::{self, SnapshotRecord, circumstances::Circumstances, reuse},
    keys::keyring::Keyring,
};

/// Writes the rest of a snapshot whose segments and lists exist.
pub(super) fn finish(
    collected: Collected<'_>,
    sources: Vec<SourceMeta>,
    recorded: Vec<RecordedSource>,
    snapshot: SnapshotMeta,
    known: KnownData<'_>,
    sealer: &mut Sealer,
    options: &ExportOptions,
) -> Result<ExportReport, ExportError> {
    let Collected {
        mut destination,
        mut streams,
        mut uses,
        mut report,
        sealed,
    } = collected;
    let KnownData { keys, link, .. } = known;
    report.built_on = link.as_ref().and_then(|link| link.previous);
    report.warnings = sources
        .iter()
        .flat_map(|source| source.warnings.iter().cloned())
        .collect();
    streams.sort_by_key(|(position, stream)| (stream.meta.source, *position));
    let streams: Vec<_> = streams.into_iter().map(|(_, stream)| stream).collect();
    report.coverage = Coverage::of(&sources, &streams);
    merge_uses(&mut uses);
    let mut objects: Vec<Object> = by_segment(&uses).map(|ranges| object(&ranges[0])).collect();
    report.segments = objects.len() as u64;
    report.segments_reused = report.segments.saturating_sub(sealed);
    let mut record = SnapshotRecord {
        created: snapshot.created.clone(),
        mode: snapshot.mode,
        epoch: keys.epoch.number,
        bytes: report.bytes,
        written: None,
        segments: report.segments,
        sources: sources.iter().map(|source| source.name.clone()).collect(),
        source_ids: recorded.iter().map(|source| source.part.clone()).collect(),
        tags: snapshot.tags.clone(),
        is_partial: false,
    };
    let capsule = keys
        .capsule
        .clone()
        .filter(|_| snapshot.mode == Mode::Portable);
    let manifest = Manifest {
        snapshot,
        sources,
        streams,
    };
    report.file_hash = super::FileHash::of(&manifest);
    report.contents = catalog::summary::streams(&manifest).collect();
    let store = destination.reusable_store();
    let listed = store.map(catalog::listed).transpose()?.unwrap_or_default();
    (report.shrinkage, report.sizes) = shrinkage::compare(&manifest, recorded, store, &listed)?;
    let circumstances = Circumstances {
        lacks_data: !report.shrinkage.is_empty(),
        sizes: catalog::sizes::data_sizes(&manifest.sources, &manifest.streams),
        coverage: report.built_on.map(|_| report.coverage.clone()),
        ..Circumstances::of_export(&manifest.snapshot, &record.source_ids, &listed)
    };
    let text = manifest.encode();
    if manifest::is_too_large(text.as_bytes()) {
        return Err(ExportError::ManifestTooLarge { size: text.len() });
    }
    let parts = SnapshotParts {
        capsule,
        manifest: sealer.seal(text.as_bytes())?,
        objects: &mut objects,
    };
    let root = assemble(parts, &mut |block: Block| {
        let len = block.bytes().len() as u64;
        if put(&mut destination, block)? {
            report.bytes_written += len;
        }
        Ok::<(), ExportError>(())
    })?;
    match destination {
        Destination::DryRun(_) => return Ok(report),
        Destination::Car(_) => {}
        Destination::Store(store) => {
            remember_uses(store, &uses, options.today)?;
            // Commit the blocks first: after a crash between the two commits, there are only unreferenced blocks.
            store.commit()?;
            // Until the snapshot is listed, `forget` can destroy its keys.
            let _turn = store.keep_turn()?;
            if keys.epoch.class.mode() == Mode::Erasable
                && Keyring::new(store).capsule_for(keys.epoch)?.is_none()
            {
                return Err(ExportError::KeysDestroyed);
            }
            record.written = Some(report.bytes_written);
            if options.keeps_summary {
                catalog::summary::set_summary(store, &root, &manifest)?;
            }
            let compacts = link.as_ref().is_some_and(|link| link.is_compaction_due());
            link.map_or(Ok(()), |link| link.close(store, &root))?;
            catalog::add_snapshot(store, &root, &record, circumstances)?;
            store.commit()?;
            // The snapshot is listed, so the export must not fail.
            if compacts && let Err(error) = store.compact_index() {
                tracing::warn!(%error, "cannot compact the index");
            }
        }
    }
    report.root = Some(root);
    Ok(report)
}

fn put(destination: &mut Destination<'_>, block: Block) -> Result<bool, ExportError> {
    match destination {
        // Replace damaged copies. The check is cheap, because there are only a few of these blocks.
        Destination::Store(store) => Ok(store.put_checked(block)?),
        Destination::Car(write) => write(&block).map(|()| true).map_err(ExportError::Car),
        Destination::DryRun(Some(store)) => Ok(!store.contains(block.cid())?),
        Destination::DryRun(None) => Ok(true),
    }
}

fn by_segment(uses: &[RangeUse]) -> impl Iterator<Item = &[RangeUse]> {
    uses.chunk_by(|a, b| a.block == b.block)
}

fn object(used: &RangeUse) -> Object {
    Object {
        block: used.block,
        len: used.sealed_len,
    }
}

/// Records how much of each segment the snapshot uses, and since when some of it is unused.
fn remember_uses(store: &Store, uses: &[RangeUse], today: u32) -> Result<(), ExportError> {
    for ranges in by_segment(uses) {
        let (len, used) = (ranges[0].len, ranges.iter().map(|r| r.end - r.start).sum());
        let was_partial = ranges.iter().any(|range| range.was_partial);
        if !ranges.iter().any(|range| range.is_own) || (used == len && !was_partial) {
            continue;
        }
        let Some(mut record) = reuse::segment(store, &ranges[0].block)? else {
            continue;
        };
        let unused_since = match record.unused_since {
            _ if used == len => 0,
            0 => today.max(1),
            since => since,
        };
        if (used, unused_since) != (record.used, record.unused_since) {
            record.used = used;
            record.unused_since = unused_since;
            reuse::set_segment(store, &record)?;
        }
    }
    Ok(())
}
