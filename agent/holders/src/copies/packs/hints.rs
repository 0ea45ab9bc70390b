//! Writes the hints in a record, with which a reader finds one file with a few requests.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    error::Error,
};

use cid::Cid;
use protocol::{
    block::{digest_of, raw_cid, sha256},
    snapshot::SnapshotFiles,
};
use snapshot::catalog::ListedSnapshot;
use store::Store;

use super::{
    format::{BLOCKS_MAX, Index, PackWriter, Spot, short_name},
    written::{Pack, Written},
};
use crate::copies::CopyError;

/// Number of entries in a page of the map.
const PAGE_LEN: usize = 1 << 15;
/// Maximum number of pages. A larger snapshot has no map.
pub(super) const PAGES_MAX: usize = 16;
/// Minimum number of packs of a snapshot with a map. Fewer indexes are as quick to read.
const PACKS_MIN: usize = 3;
/// Maximum number of older copies that a record names.
const OLDER_MAX: usize = 1024;

/// Indexes of the packs of a snapshot, in the order of its record.
pub(super) struct MapWriter<'a> {
    blocks: &'a [(Cid, u64)],
    indexes: BTreeMap<String, Index>,
    /// CID and first key of each page.
    pages: Vec<(Cid, u32)>,
}

impl<'a> MapWriter<'a> {
    pub(super) fn new(blocks: &'a [(Cid, u64)], reused: &BTreeMap<String, Pack>) -> Self {
        let indexes = reused
            .iter()
            .map(|(name, pack)| (name.clone(), pack.index.clone()));
        Self {
            blocks,
            indexes: indexes.collect(),
            pages: Vec::new(),
        }
    }

    /// Notes a new pack. The last one also gets the pages of the map.
    pub(super) fn add(&mut self, name: &str, pack: &mut PackWriter, is_last: bool) {
        self.indexes.insert(name.to_owned(), pack.index().clone());
        let room = PAGES_MAX.min(BLOCKS_MAX - pack.index().count() as usize);
        if !is_last || self.indexes.len() < PACKS_MIN || self.blocks.len() > room * PAGE_LEN {
            return;
        }
        let blocks = self.blocks.iter().map(|(cid, _)| (*cid, Spot::key_of(cid)));
        for page in self.spots(blocks).chunks(PAGE_LEN) {
            let bytes = Spot::page_bytes(page);
            let cid = raw_cid(&sha256(&bytes));
            pack.add(&cid, &bytes);
            self.pages.push((cid, page[0].key));
        }
        self.indexes.insert(name.to_owned(), pack.index().clone());
    }

    pub(super) fn pages(&self) -> Vec<Spot> {
        self.spots(self.pages.iter().copied())
    }

    /// Returns the places of the blocks that a reader needs to open the snapshot.
    pub(super) fn top(&self, store: &Store, root: &Cid) -> Vec<Spot> {
        let mut top = Vec::new();
        // After an error, the record has fewer hints.
        let _ = SnapshotFiles::read::<Box<dyn Error>>(root, &mut |cid| {
            top.push((*cid, Spot::key_of(cid)));
            Ok(store.get(cid)?)
        });
        self.spots(top.into_iter())
    }

    /// Returns one place of each block, sorted by the given keys.
    fn spots(&self, blocks: impl Iterator<Item = (Cid, u32)>) -> Vec<Spot> {
        let mut keys: HashMap<_, _> = blocks.map(|(cid, key)| (digest_of(&cid), key)).collect();
        let mut spots = Vec::with_capacity(keys.len());
        for (pack, index) in (0..).zip(self.indexes.values()) {
            spots.extend(index.blocks().filter_map(|(cid, range)| {
                Some(Spot {
                    key: keys.remove(&digest_of(&cid))?,
                    pack,
                    offset: range.start.try_into().ok()?,
                    len: (range.end - range.start).try_into().ok()?,
                })
            }));
        }
        spots.sort_unstable();
        spots
    }
}

/// Returns the short names of the copies that are certainly older than a snapshot. Returns none if the snapshot may lack
/// data, because a reader then needs the others to name the last good one.
pub(super) fn older_copies(
    written: &Written,
    listed: &[ListedSnapshot],
    root: &Cid,
) -> Result<Vec<u64>, CopyError> {
    let mut earlier = listed.iter().rev().skip_while(|one| one.root != *root);
    let own = earlier.next().filter(|own| own.is_good());
    let Some(created) = own.and_then(ListedSnapshot::created) else {
        return Ok(Vec::new());
    };
    let mut copies: HashSet<Cid> = written.roots()?.into_iter().collect();
    let earlier = earlier.filter(|one| one.created().is_some_and(|time| time <= created));
    let mut older: Vec<Cid> = earlier
        .map(|one| one.root)
        .filter(|root| copies.contains(root))
        .collect();
    for one in listed {
        copies.remove(&one.root);
    }
    // These copies stay, although the home has forgotten their snapshots.
    older.extend(copies.into_iter().filter(
        |root| matches!(written.snapshot(root), Ok(Some(copy)) if copy.record.since < created),
    ));
    Ok(older.iter().take(OLDER_MAX).map(short_name).collect())
}
