//! Copies a snapshot: writes its missing blocks to new packs, and then its record.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::atomic::Ordering,
};

use cid::Cid;
use data_encoding::HEXLOWER;
use protocol::{
    block::{CODEC_DAG_PB, digest_of},
    snapshot::{Visit, walk},
};
use snapshot::{
    blocks::Blocks,
    catalog::{self, ListedSnapshot},
    clock,
    transfer::TransferError,
};
use store::Store;

use super::{
    Packs,
    format::{PackWriter, Record, pack_file, record_file},
    hints::{MapWriter, older_copies},
    parallel::{LARGE_REQUESTS, parallel},
    random,
    written::{Pack, Snapshot},
};
use crate::copies::{Copied, CopyError, Records, storage::Stamp};

/// A snapshot leaves out a pack of a forgotten snapshot if it uses less than one of this many parts of it. It sends those
/// blocks again, so that the pack can be deleted one day.
const SPARSE_RATIO: u64 = 4;
/// Maximum length of [`Record::follows`].
const FOLLOWS_MAX: usize = 32;

pub(super) fn copy(holder: &Packs<'_>, root: &Cid) -> Result<Copied, CopyError> {
    let store = Store::open_read(holder.caller.home.path(), "copy")?;
    let blocks = blocks_of(&store, root)?;
    let mut missing: HashMap<_, _> = blocks
        .iter()
        .map(|(cid, len)| (digest_of(cid), *len))
        .collect();
    let mut packs = holder.written.packs()?;
    let known = holder.written.snapshot(root)?;
    packs.retain(|_, pack| {
        pack.index
            .blocks()
            .any(|(cid, _)| missing.contains_key(&digest_of(&cid)))
    });
    let files = packs.keys().map(|name| pack_file(&holder.folder, name));
    let present = holder.present(
        files
            .chain(known.as_ref().map(|_| record_file(&holder.folder, root)))
            .collect(),
    )?;
    let mut packs = holder.present_packs(&present, packs)?;
    if let Some(mut known) = known.clone()
        && known
            .record
            .packs
            .iter()
            .all(|(name, _)| packs.contains_key(name))
        && covers(&known.record, &packs, &blocks)
        && holder.has_record(&present, root, &known)?
    {
        let kept_until = holder.renew_locks(root, &mut known, &mut packs)?;
        return Ok(Copied {
            kept_until,
            ..Copied::default()
        });
    }
    let records = Records::read(holder.caller.home.path(), &holder.settings.name)?;
    let mut packs = reuse(packs, &mut missing, &records);
    let mut copied = Copied {
        blocks: missing.len() as u64,
        bytes: missing.values().sum(),
        ..Copied::default()
    };
    holder
        .caller
        .progress
        .bytes_total
        .fetch_add(copied.bytes, Ordering::Relaxed);
    let mut unsent = Vec::from_iter(blocks.iter().map(|(cid, _)| cid));
    unsent.retain(|cid| missing.remove(&digest_of(cid)).is_some());
    // A restore reads the segments in about the order of their export, and fetches neighbours with one request.
    let objects = unsent.iter().rposition(|cid| cid.codec() == CODEC_DAG_PB);
    unsent[objects.map_or(0, |last| last + 1)..].sort_by_cached_key(|cid| store.position(cid).ok());
    let mut map = MapWriter::new(&blocks, &packs);
    packs.extend(upload(holder, &store, root, &unsent, &mut map)?);
    let listed = catalog::listed(&store)?;
    let hints = Record {
        follows: follows(&listed, root),
        top: map.top(&store, root),
        map: map.pages(),
        after: older_copies(&holder.written, &listed, root)?,
        ..Record::default()
    };
    let mut snapshot = write_record(holder, root, known, &packs, hints)?;
    copied.kept_until = holder.renew_locks(root, &mut snapshot, &mut packs)?;
    Ok(copied)
}

/// Returns the blocks of a snapshot with their sizes, the directories first.
pub(super) fn blocks_of(store: &Store, root: &Cid) -> Result<Vec<(Cid, u64)>, CopyError> {
    let (mut public, mut objects) = (Vec::new(), Vec::new());
    walk(root, &mut |cid| Ok(store.block(cid)?), &mut |visit| {
        match visit {
            Visit::Public { block, .. } => public.push((*block.cid(), block.bytes().len() as u64)),
            Visit::Object(object) => objects.push((object.cid(), u64::from(object.len))),
            Visit::Damage(damage) => {
                let (path, cid, reason) = (damage.path, damage.cid, damage.reason.to_string());
                return Err(TransferError::Damaged { path, cid, reason });
            }
        }
        Ok(())
    })?;
    public.append(&mut objects);
    Ok(public)
}

/// Returns true if the packs of a record contain all these blocks.
pub(super) fn covers(
    record: &Record,
    packs: &BTreeMap<String, Pack>,
    blocks: &[(Cid, u64)],
) -> bool {
    let packs = record.packs.iter().filter_map(|(name, _)| packs.get(name));
    let stored: BTreeSet<_> = packs
        .flat_map(|pack| pack.index.blocks())
        .map(|(cid, _)| digest_of(&cid))
        .collect();
    blocks
        .iter()
        .all(|(cid, _)| stored.contains(&digest_of(cid)))
}

/// Returns the packs to use again, and removes their blocks from `missing`.
fn reuse(
    packs: BTreeMap<String, Pack>,
    missing: &mut HashMap<Option<[u8; 32]>, u64>,
    records: &Records,
) -> BTreeMap<String, Pack> {
    let used = |pack: &Pack, missing: &HashMap<_, u64>| -> u64 {
        pack.index
            .blocks()
            .filter_map(|(cid, _)| missing.get(&digest_of(&cid)))
            .sum()
    };
    let size = |pack: &Pack| pack.stamp.as_ref().map_or(1, |stamp| stamp.size.max(1));
    let mut packs = Vec::from_iter(packs);
    // A block can be in several packs. Those with the largest useful share come first.
    packs.sort_by_cached_key(|(_, pack)| {
        std::cmp::Reverse((used(pack, missing) << 10) / size(pack))
    });
    packs.retain(|(_, pack)| {
        let writer = pack
            .written_for
            .parse()
            .ok()
            .and_then(|root| records.get(&root));
        let is_needed_anyway = writer.is_some_and(|copy| !copy.is_forgotten);
        let used = used(pack, missing);
        if used == 0 || (used * SPARSE_RATIO < size(pack) && !is_needed_anyway) {
            return false;
        }
        for (cid, _) in pack.index.blocks() {
            missing.remove(&digest_of(&cid));
        }
        true
    });
    packs.into_iter().collect()
}

/// Writes blocks to new packs. One thread at a time fills a pack, while the others upload theirs.
fn upload(
    holder: &Packs<'_>,
    store: &Store,
    root: &Cid,
    blocks: &[&Cid],
    map: &mut MapWriter<'_>,
) -> Result<Vec<(String, Pack)>, CopyError> {
    let mut blocks = blocks.iter().copied();
    let mut fill = move || -> Result<Option<(String, PackWriter)>, CopyError> {
        let mut writer = PackWriter::new();
        while !writer.is_full()
            && let Some(cid) = blocks.next()
        {
            holder.caller.stop_if_interrupted()?;
            let block = store.get(cid)?.and_then(|block| block.verify().ok());
            writer.add(cid, block.ok_or(CopyError::DamagedBlock(*cid))?.bytes());
        }
        if writer.is_empty() {
            return Ok(None);
        }
        let name = HEXLOWER.encode(&random::<16>());
        map.add(&name, &mut writer, blocks.len() == 0);
        Ok(Some((name, writer)))
    };
    parallel(
        LARGE_REQUESTS,
        std::iter::from_fn(|| fill().transpose()),
        |filled| {
            let (name, writer) = filled?;
            let (bytes, index) = writer.finish();
            let mut pack = Pack {
                stamp: None,
                written_for: root.to_string(),
                is_damaged: false,
                index,
            };
            // After a kill, the home must know the name to delete the file.
            holder.written.save_pack(&name, &pack)?;
            let until = holder.lock().map(|lock| lock.until);
            let tail_len = pack.index.as_bytes().len();
            pack.stamp = Some(holder.put(
                &pack_file(&holder.folder, &name),
                bytes.into(),
                tail_len,
                until,
            )?);
            holder.written.save_pack(&name, &pack)?;
            Ok((name, pack))
        },
    )
}

/// Returns the last snapshots of the same sources that were exported before a snapshot, but have later dates.
fn follows(listed: &[ListedSnapshot], root: &Cid) -> Vec<String> {
    let mut earlier = listed
        .iter()
        .rev()
        .skip_while(|snapshot| snapshot.root != *root);
    let Some(own) = earlier.next().filter(|own| !own.sources().is_empty()) else {
        return Vec::new();
    };
    let later =
        earlier.filter(|other| other.sources() == own.sources() && other.created() > own.created());
    later
        .take(FOLLOWS_MAX)
        .map(|other| other.root.to_string())
        .collect()
}

fn write_record(
    holder: &Packs<'_>,
    root: &Cid,
    known: Option<Snapshot>,
    packs: &BTreeMap<String, Pack>,
    hints: Record,
) -> Result<Snapshot, CopyError> {
    let lock = holder.lock();
    let record = Record {
        v: 1,
        since: known
            .as_ref()
            .map_or_else(clock::now, |known| known.record.since),
        kept_until: lock.map(|lock| lock.needed),
        packs: packs
            .iter()
            .map(|(name, pack)| (name.clone(), pack.index.count()))
            .collect(),
        ..hints
    };
    let bytes = record.to_bytes();
    let mut stamps = known.map(|known| known.stamps).unwrap_or_default();
    stamps.retain(Stamp::has_version);
    let mut snapshot = Snapshot {
        record,
        stamps,
        is_damaged: true,
    };
    // From now on, the holder may have the record, so its packs must stay.
    holder.written.save_snapshot(root, &snapshot)?;
    let tail_len = bytes.len().min(4096);
    let stamp = holder.put(
        &record_file(&holder.folder, root),
        bytes.into(),
        tail_len,
        lock.map(|lock| lock.until),
    )?;
    snapshot.stamps.push(stamp);
    snapshot.is_damaged = false;
    holder.written.save_snapshot(root, &snapshot)?;
    Ok(snapshot)
}
