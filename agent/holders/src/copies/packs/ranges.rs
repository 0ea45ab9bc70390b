//! Reads single blocks from the packs of a directory or bucket, from many threads.

use std::{
    collections::{BTreeSet, HashMap},
    io,
    ops::Range,
    path::Path,
    sync::{Arc, Mutex, MutexGuard},
    time::{Duration, Instant},
};

use bytes::Bytes;
use cid::Cid;
use protocol::block::{BLOCK_SIZE_MAX, digest_of, sha256};

use super::{
    Finder, Skipped,
    format::{Record, Spot, pack_file, record_file},
    hints::PAGES_MAX,
};
use crate::copies::{
    CopyError,
    storage::{Stamp, Storage},
};

/// Maximum number of unwanted bytes between two blocks that one request reads.
const GAP_MAX: u64 = 64 << 10;
/// Maximum size of one request in bytes. No block of it can be used before all have arrived.
const RANGE_SIZE_MAX: u64 = 4 << 20;
/// Time for which a pack is not asked for again after the holder has refused it.
const REFUSAL_PAUSE: Duration = Duration::from_secs(30);

#[derive(Debug)]
pub struct PackReader {
    storage: Arc<Storage>,
    finder: Mutex<Finder>,
    /// Pages of maps by their file and offset. Locked before `finder`.
    pages: Mutex<HashMap<(String, u64), Vec<Spot>>>,
    /// Time of the last refusal of each file and version.
    refusals: Mutex<HashMap<(String, Option<String>), Instant>>,
}

/// Range in a version of a pack.
#[derive(Clone, Debug, PartialEq)]
struct Place {
    file: String,
    stamp: Stamp,
    range: Range<u64>,
}

/// Range that one request reads, with the positions of its places in a list.
type Run = (Place, Vec<usize>);
/// Blocks with the digests that were computed from them.
type Hashed = Vec<([u8; 32], Bytes)>;

impl PackReader {
    #[must_use]
    pub fn new(finder: Finder) -> Self {
        Self {
            storage: finder.storage.clone(),
            finder: Mutex::new(finder),
            pages: Mutex::default(),
            refusals: Mutex::default(),
        }
    }

    pub fn finder(&self) -> MutexGuard<'_, Finder> {
        lock(&self.finder)
    }

    /// Returns the folders whose records were read, named as in [`Offer`](super::Offer).
    pub fn folders(&self) -> BTreeSet<String> {
        self.finder()
            .records
            .keys()
            .map(|(folder, _)| folder.clone())
            .collect()
    }

    /// Returns those of them that have a snapshot.
    pub fn folders_of(&self, root: &Cid) -> Vec<String> {
        let finder = self.finder();
        let own = finder.records.keys().filter(|(_, own)| own == root);
        own.map(|(folder, _)| folder.clone()).collect()
    }

    pub(crate) fn set_timeout(&self, timeout: Duration) {
        self.storage.set_timeout(timeout);
    }

    /// Returns true if the record of one of these snapshots was read.
    pub(crate) fn has_any(&self, roots: &[Cid]) -> bool {
        self.finder()
            .records
            .keys()
            .any(|(_, root)| roots.contains(root))
    }

    /// Divides blocks into groups that one request reads, each with its size in bytes. Leaves out unknown blocks.
    pub(crate) fn group(
        &self,
        roots: &[Cid],
        cids: &[Cid],
    ) -> Result<Vec<(Vec<Cid>, u64)>, CopyError> {
        let (cids, places) = self.first_places(roots, cids)?;
        let groups = runs(&places).into_iter().map(|(run, members)| {
            (
                members.iter().map(|&member| cids[member]).collect(),
                run.range.end - run.range.start,
            )
        });
        Ok(groups.collect())
    }

    /// Returns those of the blocks that a pack has undamaged. With a root, it can also return the capsule and the manifest.
    pub(crate) fn read(&self, roots: &[Cid], cids: &[Cid]) -> Result<Hashed, CopyError> {
        let (_, mut tried) = self.first_places(roots, cids)?;
        if let [root] = cids
            && roots.contains(root)
        {
            let top = self.hinted(cids, |record| record.top.clone());
            let run = runs(&top)
                .into_iter()
                .find(|(_, run)| run.iter().any(|&member| tried.contains(&top[member])));
            if let Some((_, members)) = run {
                tried = members.iter().map(|&member| top[member].clone()).collect();
            }
        }
        let (mut found, mut lacks_some) = (self.read_places(&tried)?, false);
        for cid in cids {
            if !found
                .iter()
                .any(|(digest, _)| Some(*digest) == digest_of(cid))
            {
                let other = self.search(roots, cid, &mut tried)?;
                lacks_some |= other.is_empty();
                found.extend(other);
            }
        }
        if lacks_some {
            self.check_answers(roots)?;
        }
        Ok(found)
    }

    /// Fails if a record that was read before cannot be read now. The holder is then gone or closed, and not damaged.
    fn check_answers(&self, roots: &[Cid]) -> Result<(), CopyError> {
        let record = self
            .finder()
            .records
            .iter()
            .find_map(|((folder, root), versions)| {
                let (stamp, _) = versions.last().filter(|_| roots.contains(root))?;
                Some((record_file(folder, root), stamp.clone()))
            });
        match record {
            Some((file, stamp)) if self.storage.get_listed(&file, &stamp, 0..1)?.is_none() => {
                let cause = io::Error::new(io::ErrorKind::NotFound, "it has just vanished");
                Err(CopyError::io("read", Path::new(&file))(cause))
            }
            _ => Ok(()),
        }
    }

    /// Tries all places of a block: in the packs that the records name, and then in all others of the folder.
    fn search(
        &self,
        roots: &[Cid],
        cid: &Cid,
        tried: &mut Vec<Place>,
    ) -> Result<Hashed, CopyError> {
        self.finder().read_indexes(|root| roots.contains(root))?;
        for widened in [&[], roots] {
            for root in widened {
                self.finder().read_other_indexes(root)?;
            }
            for place in self.indexed(cid) {
                if tried.contains(&place) {
                    continue;
                }
                let found = self.read_places(std::slice::from_ref(&place))?;
                if found
                    .iter()
                    .any(|(digest, _)| Some(*digest) == digest_of(cid))
                {
                    return Ok(found);
                }
                tried.push(place);
            }
        }
        Ok(Vec::new())
    }

    /// Returns the blocks that have a place, and the place of each that is cheapest to learn.
    fn first_places(
        &self,
        roots: &[Cid],
        cids: &[Cid],
    ) -> Result<(Vec<Cid>, Vec<Place>), CopyError> {
        let mut placed = Vec::new();
        for cid in cids {
            let mut place = self.indexed(cid).pop();
            if place.is_none() {
                place = self.in_hints(roots, Spot::key_of(cid))?;
            }
            if place.is_none() {
                self.finder().read_indexes(|root| roots.contains(root))?;
                place = self.indexed(cid).pop();
            }
            placed.extend(place.map(|place| (*cid, place)));
        }
        Ok(placed.into_iter().unzip())
    }

    fn indexed(&self, cid: &Cid) -> Vec<Place> {
        let finder = self.finder();
        let places = finder.locations.places(cid);
        places
            .map(|((file, stamp), range)| Place {
                file: file.clone(),
                stamp: stamp.clone(),
                range,
            })
            .collect()
    }

    fn in_hints(&self, roots: &[Cid], key: u32) -> Result<Option<Place>, CopyError> {
        let with_key = |spots: &[Spot]| {
            let position = spots.binary_search_by_key(&key, |spot| spot.key);
            Vec::from_iter(position.map(|position| spots[position]))
        };
        if let Some(place) = self.hinted(roots, |record| with_key(&record.top)).pop() {
            return Ok(Some(place));
        }
        let mut pages = lock(&self.pages);
        for root in roots.chunks(1) {
            let page = |record: &Record| {
                Vec::from_iter(record.map.iter().rfind(|page| page.key <= key).copied())
            };
            let Some(page) = self.hinted(root, page).pop() else {
                continue;
            };
            let name = (page.file.clone(), page.range.start);
            if !pages.contains_key(&name) {
                if pages.len() == 2 * PAGES_MAX {
                    pages.clear();
                }
                pages.insert(name.clone(), Spot::parse_page(&self.get(&page)?));
            }
            if let Some(place) = self.hinted(root, |_| with_key(&pages[&name])).pop() {
                return Ok(Some(place));
            }
        }
        Ok(None)
    }

    /// Returns the places of the spots that `choose` takes from a record of each snapshot.
    fn hinted(&self, roots: &[Cid], choose: impl Fn(&Record) -> Vec<Spot>) -> Vec<Place> {
        let finder = self.finder();
        let mut places = Vec::new();
        for root in roots {
            let mut records = finder
                .records
                .iter()
                .filter(|((_, other), _)| other == root);
            let Some((folder, (_, record))) =
                records.find_map(|((folder, _), versions)| Some((folder, versions.last()?)))
            else {
                continue;
            };
            let spots = choose(record)
                .into_iter()
                .filter(|spot| spot.len as usize <= BLOCK_SIZE_MAX);
            places.extend(spots.filter_map(|spot| {
                let file = pack_file(folder, &record.packs.get(spot.pack as usize)?.0);
                let stamp = match &finder.files {
                    Some(files) => files.get(&file)?.last()?.clone(),
                    None => Stamp::default(),
                };
                let start = u64::from(spot.offset);
                Some(Place {
                    file,
                    stamp,
                    range: start..start + u64::from(spot.len),
                })
            }));
        }
        places
    }

    fn read_places(&self, places: &[Place]) -> Result<Hashed, CopyError> {
        let mut found = Vec::new();
        for (run, members) in runs(places) {
            let bytes = self.get(&run)?;
            for member in members.iter().map(|&member| &places[member]) {
                let [start, end] = [member.range.start, member.range.end]
                    .map(|offset| (offset - run.range.start) as usize);
                let block = match bytes.get(start..end) {
                    // The pack may be cut off behind this block.
                    None if members.len() > 1 => self.get(member)?,
                    None => continue,
                    // A small block must not keep a large buffer alive.
                    Some(block) if (block.len() as u64) < GAP_MAX => Bytes::copy_from_slice(block),
                    Some(block) => bytes.slice_ref(block),
                };
                found.push(block);
            }
        }
        Ok(found
            .into_iter()
            .map(|block| (sha256(&block), block))
            .collect())
    }

    /// Returns no bytes if the pack is missing or too short, or if the holder refuses this one file.
    fn get(&self, Place { file, stamp, range }: &Place) -> Result<Bytes, CopyError> {
        let name = (file.clone(), stamp.version.clone());
        if lock(&self.refusals)
            .get(&name)
            .is_some_and(|time| time.elapsed() < REFUSAL_PAUSE)
        {
            return Ok(Bytes::new());
        }
        match self.storage.get_listed(file, stamp, range.clone()) {
            Err(error) if error.is_unreadable_file() => {
                lock(&self.refusals).insert(name, Instant::now());
                // Cloudflare R2 has no other versions to try.
                if !(stamp.is_hidden && error.is_unsupported()) {
                    self.finder().skipped.push(Skipped::refused(file, &error));
                }
                Ok(Bytes::new())
            }
            bytes => Ok(bytes?.unwrap_or_default()),
        }
    }
}

/// Joins neighbouring places. The runs are in the order of their first use.
fn runs(places: &[Place]) -> Vec<Run> {
    let mut sorted = Vec::from_iter(places.iter().enumerate());
    sorted.sort_by_key(|&(_, place)| (&place.file, &place.stamp.version, place.range.start));
    let mut runs: Vec<Run> = Vec::new();
    for (position, place) in sorted {
        match runs.last_mut() {
            Some((run, members))
                if (&run.file, &run.stamp) == (&place.file, &place.stamp)
                    && (run.range.end..=run.range.end + GAP_MAX).contains(&place.range.start)
                    && place.range.end - run.range.start <= RANGE_SIZE_MAX =>
            {
                run.range.end = place.range.end;
                members.push(position);
            }
            _ => runs.push((place.clone(), vec![position])),
        }
    }
    runs.sort_by_key(|(_, members)| members.iter().min().copied());
    runs
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().expect("no panic while it is held")
}
