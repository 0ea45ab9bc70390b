//! Checks copies: finds all of their files, and reads samples or everything.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::atomic::Ordering,
};

use cid::Cid;
use protocol::block;

use super::{
    Packs, Present,
    format::{Index, pack_file, record_file},
    parallel::{LARGE_REQUESTS, SMALL_REQUESTS, parallel},
    random,
    written::{Pack, Snapshot},
};
use crate::copies::{CopyError, Depth, Verdict};

/// Number of blocks that a sample reads.
const SAMPLE_BLOCKS: usize = 16;
/// Number of records that a sample reads.
const SAMPLE_RECORDS: usize = 4;

pub(super) fn check(
    holder: &Packs<'_>,
    roots: &[Cid],
    depth: Depth,
) -> Result<Vec<Verdict>, CopyError> {
    let mut used = BTreeSet::new();
    for root in roots {
        let packs = holder
            .written
            .snapshot(root)?
            .map(|snapshot| snapshot.record.packs);
        used.extend(packs.into_iter().flatten().map(|(name, _)| name));
    }
    let mut packs = holder.written.packs()?;
    let files = used.iter().map(|name| pack_file(&holder.folder, name));
    let present = holder.present(
        files
            .chain(roots.iter().map(|root| record_file(&holder.folder, root)))
            .collect(),
    )?;
    packs.retain(|name, _| used.contains(name));
    let mut packs = holder.present_packs(&present, packs)?;
    let mut damaged = damaged_packs(holder, &packs, depth)?;
    if depth == Depth::Sample && !damaged.is_empty() {
        // Otherwise the copies would count as complete after the repair of what the sample happened to find.
        damaged.extend(damaged_packs(holder, &packs, Depth::All)?);
    }
    for name in damaged {
        if let Some(pack) = packs.remove(&name) {
            holder.written.save_pack(
                &name,
                &Pack {
                    is_damaged: true,
                    ..pack
                },
            )?;
        }
    }
    let sampled: Vec<usize> = (0..SAMPLE_RECORDS).map(|_| below(roots.len())).collect();
    let verdicts = roots.iter().enumerate().map(|(index, root)| {
        let is_read = depth == Depth::All || sampled.contains(&index);
        verdict(holder, root, &present, &mut packs, is_read)
    });
    verdicts.collect()
}

fn verdict(
    holder: &Packs<'_>,
    root: &Cid,
    present: &Present,
    packs: &mut BTreeMap<String, Pack>,
    is_read: bool,
) -> Result<Verdict, CopyError> {
    let file = record_file(&holder.folder, root);
    let failed = |file: String| {
        let refusals = holder.refusals.lock().expect("no panic while it is held");
        let reason = refusals.get(&file).cloned();
        let reason = reason.unwrap_or_else(|| format!("the file {file} is missing or damaged"));
        Ok(Verdict::Failed(reason))
    };
    let mut snapshot = match holder.written.snapshot(root)? {
        Some(snapshot) if holder.has_record(present, root, &snapshot)? => snapshot,
        _ => return failed(file),
    };
    if let Some(stamp) = snapshot.stamps.last().filter(|_| is_read)
        && holder
            .read_or_give_up(&file, stamp, 0..stamp.size)?
            .as_deref()
            != Some(&snapshot.record.to_bytes())
    {
        holder.written.save_snapshot(
            root,
            &Snapshot {
                is_damaged: true,
                ..snapshot
            },
        )?;
        return failed(file);
    }
    if let Some((name, _)) = snapshot
        .record
        .packs
        .iter()
        .find(|(name, _)| !packs.contains_key(name))
    {
        return failed(pack_file(&holder.folder, name));
    }
    let kept_until = holder.renew_locks(root, &mut snapshot, packs)?;
    Ok(Verdict::Intact { kept_until })
}

/// Reads packs or samples of them, and returns the names of those with damage.
fn damaged_packs(
    holder: &Packs<'_>,
    packs: &BTreeMap<String, Pack>,
    depth: Depth,
) -> Result<Vec<String>, CopyError> {
    let packs: Vec<_> = packs
        .iter()
        .filter_map(|(name, pack)| Some((name, pack.stamp.as_ref()?, &pack.index)))
        .collect();
    let progress = holder.caller.progress;
    let damaged = if depth == Depth::All {
        progress.bytes_total.fetch_add(
            packs.iter().map(|(_, stamp, _)| stamp.size).sum(),
            Ordering::Relaxed,
        );
        parallel(LARGE_REQUESTS, packs.iter(), |(name, stamp, index)| {
            holder.caller.stop_if_interrupted()?;
            let bytes =
                holder.read_or_give_up(&pack_file(&holder.folder, name), stamp, 0..stamp.size)?;
            progress.bytes_read.fetch_add(stamp.size, Ordering::Relaxed);
            Ok((!bytes.is_some_and(|bytes| index.is_intact(&bytes))).then_some(*name))
        })?
    } else {
        let choose = || {
            let pack = below(packs.len());
            Some((pack, below(packs.get(pack)?.2.count() as usize)))
        };
        let sample: BTreeSet<_> = (0..SAMPLE_BLOCKS).filter_map(|_| choose()).collect();
        parallel(SMALL_REQUESTS, sample.into_iter(), |(pack, position)| {
            let (name, stamp, index) = packs[pack];
            let Some((cid, range)) = index.blocks().nth(position) else {
                return Ok(Some(name));
            };
            let file = pack_file(&holder.folder, name);
            let bytes = holder.read_or_give_up(&file, stamp, range)?;
            let stored =
                holder.read_or_give_up(&file, stamp, Index::range(stamp.size, index.count()))?;
            let is_intact = bytes.is_some_and(|bytes| block::check(&cid, &bytes).is_ok())
                && stored.as_deref() == Some(index.as_bytes());
            Ok((!is_intact).then_some(name))
        })?
    };
    Ok(damaged.into_iter().flatten().cloned().collect())
}

/// Returns a random number below a limit, or 0.
fn below(limit: usize) -> usize {
    usize::from_le_bytes(random()) % limit.max(1)
}
