//! Sizes of a store: in total, for each snapshot, and by week.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use cid::Cid;
use jiff::{Timestamp, ToSpan, civil::Weekday, tz::TimeZone};
use protocol::block::CODEC_DAG_PB;
use store::{Cursor, DigestSet, ShortDigest, Store};

use super::{
    OtherRoots, PruneError, fingerprints,
    leftovers::Leftovers,
    packs,
    reachable::{links, short},
};
use crate::catalog::{self, SnapshotRecord, reuse};

/// Sizes of a store, in bytes.
#[derive(Clone, Debug, Default)]
pub struct Stats {
    /// Data of all snapshots before compression and encryption, without those of unknown size.
    pub data: u64,
    /// Number of snapshots of unknown size.
    pub unknown: usize,
    /// Encrypted blocks that are needed.
    pub encrypted: u64,
    /// Files with blocks.
    pub on_disk: u64,
    /// Part of these files that a prune can free, or that waits for interrupted commands.
    pub unused: u64,
    /// Blocks that interrupted or running exports and pulls have stored in the last days. They are unused.
    pub leftovers: u64,
    pub snapshots: Vec<SnapshotStats>,
    /// Size of the blocks that were stored in each week and still exist, by the date of its Monday in UTC. Blocks of
    /// earlier versions are missing.
    pub weeks: BTreeMap<String, u64>,
    /// Snapshots with a missing or damaged directory, and its CID. The blocks below it count as unused.
    pub incomplete: Vec<(Cid, Cid)>,
}

#[derive(Clone, Debug)]
pub struct SnapshotStats {
    pub root: Cid,
    pub record: SnapshotRecord,
    /// Size in bytes of the blocks that only this snapshot contains.
    pub unique: u64,
}

/// Marks a block that several snapshots contain, or that something else needs.
const SHARED: u32 = u32::MAX;

/// Returns the sizes of a store.
pub fn stats(store: &Store, other_roots: OtherRoots<'_>) -> Result<Stats, PruneError> {
    let mut owners = Owners::new(store);
    for root in other_roots(store)?.iter().chain(&catalog::kept(store)?) {
        owners.add(root, SHARED)?;
    }
    let mut stats = Stats::default();
    for (number, (root, record)) in (0..).zip(catalog::snapshots(store)?) {
        if let Some(directory) = owners.add(&root, number)? {
            stats.incomplete.push((root, directory));
        }
        stats.data += record.bytes;
        stats.unknown += usize::from(record.data_size().is_none());
        stats.snapshots.push(SnapshotStats {
            root,
            record,
            unique: 0,
        });
    }
    let (mut fingerprints, others) = owners.fingerprints()?;
    let mut leftovers = Leftovers::find(store, &BTreeSet::new(), others)?.begin_pass()?;
    let mut fingerprints = fingerprints.cursor().map_err(PruneError::Temporary)?;
    let mut blocks = owners.blocks.cursor().map_err(PruneError::Temporary)?;
    let usage = packs::usage(store, |block| {
        if block.hour() > 0 {
            *stats.weeks.entry(week(block.hour())).or_default() += block.size();
        }
        let (found, is_fingerprints) = match block.digest() {
            Some(digest) => {
                let is_fingerprints = fingerprints.contains(&digest);
                let is_fingerprints = is_fingerprints.map_err(PruneError::Temporary)?;
                (owner(&mut blocks, digest)?, is_fingerprints)
            }
            None => (Some(SHARED), false),
        };
        let Some(owner) = found.or(is_fingerprints.then_some(SHARED)) else {
            if let Some(digest) = block.digest()
                && leftovers.contains(block, &digest)?
            {
                stats.leftovers += block.size();
            }
            return Ok::<bool, PruneError>(false);
        };
        stats.encrypted += block.size();
        if let Some(snapshot) = stats.snapshots.get_mut(owner as usize) {
            snapshot.unique += block.size();
        }
        Ok(true)
    })?;
    for usage in usage.values() {
        stats.on_disk += usage.file;
        stats.unused += usage.unused();
    }
    Ok(stats)
}

/// Returns the Monday of the week of a time, which is in hours since 1970.
fn week(hour: u32) -> String {
    let time = Timestamp::from_second(i64::from(hour) * 3600).unwrap_or(Timestamp::MAX);
    let date = time.to_zoned(TimeZone::UTC).date();
    let days = i64::from(date.weekday().since(Weekday::Monday));
    date.saturating_sub(days.days()).to_string()
}

/// Finds the snapshots that contain each block.
struct Owners<'a> {
    store: &'a Store,
    /// Directories and file nodes.
    nodes: HashMap<ShortDigest, u32>,
    /// The first 12 bytes of the digest of each block, and the number of a snapshot that contains it or [`SHARED`].
    blocks: DigestSet,
}

impl<'a> Owners<'a> {
    fn new(store: &'a Store) -> Self {
        Self {
            store,
            nodes: HashMap::new(),
            blocks: DigestSet::default(),
        }
    }

    /// Returns the blocks with the fingerprints of all segments that a snapshot contains, and those of the other segments.
    fn fingerprints(&mut self) -> Result<(DigestSet, DigestSet), PruneError> {
        let mut blocks = self.blocks.cursor().map_err(PruneError::Temporary)?;
        let (mut found, mut others) = (DigestSet::default(), DigestSet::default());
        for record in reuse::segments(self.store) {
            let record = record?;
            let set = match owner(&mut blocks, fingerprints::short(&record.segment.block))? {
                Some(_) => &mut found,
                None => &mut others,
            };
            let inserted = set.insert(fingerprints::short(&record.fingerprints));
            inserted.map_err(PruneError::Temporary)?;
        }
        Ok((found, others))
    }

    /// Adds the blocks below a root. Directories that several snapshots contain are read twice at most. Returns the first
    /// directory that is missing or damaged.
    fn add(&mut self, root: &Cid, owner: u32) -> Result<Option<Cid>, PruneError> {
        let mut damaged = None;
        let mut inserted = Vec::new();
        let mut todo = vec![(*root, owner)];
        while let Some((cid, mut owner)) = todo.pop() {
            let Some(short) = short(&cid) else {
                continue;
            };
            if cid.codec() == CODEC_DAG_PB {
                match self.nodes.get(&short) {
                    Some(&known) if known == owner || known == SHARED => continue,
                    // All blocks below it are shared as well.
                    Some(_) => owner = SHARED,
                    None => {}
                }
                self.nodes.insert(short, owner);
                inserted.push(short);
                match links(self.store, &cid)? {
                    Some(links) => todo.extend(links.into_iter().map(|link| (link, owner))),
                    None => drop(damaged.get_or_insert(cid)),
                }
            }
            let mut owned = short;
            owned[12..].copy_from_slice(&owner.to_be_bytes());
            self.blocks.insert(owned).map_err(PruneError::Temporary)?;
        }
        if damaged.is_some() {
            // Another snapshot that contains any of these must find the damage as well.
            for node in &inserted {
                self.nodes.remove(node);
            }
        }
        Ok(damaged)
    }
}

/// Returns the snapshot that contains a block, [`SHARED`], or `None` if nothing does.
fn owner(blocks: &mut Cursor, digest: ShortDigest) -> Result<Option<u32>, PruneError> {
    let (mut first, mut last) = (digest, digest);
    first[12..].fill(0);
    last[12..].fill(u8::MAX);
    let mut owner = None;
    blocks.skip_before(&first).map_err(PruneError::Temporary)?;
    while let Some(found) = blocks.next_up_to(&last).map_err(PruneError::Temporary)? {
        let found = u32::from_be_bytes(found[12..].try_into().expect("four bytes"));
        owner = match owner {
            None => Some(found),
            Some(known) if known == found => owner,
            Some(_) => Some(SHARED),
        };
    }
    Ok(owner)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn weeks_begin_on_monday() {
        for (time, monday) in [
            ("2026-12-14T00:00:00Z", "2026-12-14"),
            ("2026-12-20T23:00:00Z", "2026-12-14"),
            ("2027-01-01T00:00:00Z", "2026-12-28"),
        ] {
            let time: Timestamp = time.parse().expect("a time");
            let hour = u32::try_from(time.as_second() / 3600).expect("after 1970");
            assert_eq!(week(hour), monday);
        }
    }
}
