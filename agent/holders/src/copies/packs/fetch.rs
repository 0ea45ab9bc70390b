//! Fetches blocks from packs into a store.

use std::{
    collections::{HashMap, HashSet},
    ops::Range,
    sync::{
        OnceLock,
        atomic::{AtomicU64, Ordering},
    },
};

use cid::Cid;
use network::links;
use protocol::{
    block::{Block, CODEC_DAG_PB, digest_of},
    snapshot::OBJECTS,
};
use snapshot::{catalog, progress::Progress};
use store::Store;

use super::{
    Skipped,
    format::Index,
    parallel::{LARGE_REQUESTS, parallel},
};
use crate::{
    copies::{
        CopyError,
        storage::{Stamp, Storage, StorageError},
    },
    pull::Scope,
};

/// Maximum number of unwanted bytes between two blocks that one request reads.
const GAP_MAX: u64 = 256 << 10;
/// Maximum size of one request in bytes.
const RANGE_SIZE_MAX: u64 = 20 << 20;
/// Number of received bytes after which the store commits.
const COMMIT_EVERY: u64 = 64 << 20;

/// Places of blocks in packs. A block can have several, because a pack can be damaged or forged.
#[derive(Debug, Default)]
pub(super) struct Locations {
    packs: Vec<(String, Stamp)>,
    blocks: HashMap<[u8; 32], Vec<(usize, Range<u64>)>>,
}

/// Neighbouring blocks in one pack.
struct Read {
    pack: usize,
    range: Range<u64>,
    blocks: Vec<(Cid, Range<u64>)>,
}

impl Locations {
    pub(super) fn add(&mut self, file: String, stamp: Stamp, index: &Index) {
        for (cid, range) in index.blocks() {
            let places = self.blocks.entry(digest_of(&cid).unwrap_or_default());
            places
                .or_insert_with(|| Vec::with_capacity(1))
                .push((self.packs.len(), range));
        }
        self.packs.push((file, stamp));
    }

    /// Fetches the blocks below a root that the store lacks, and returns their number. If the holder lacks some of them, it
    /// still fetches the others, and notes the packs that it cannot read in `skipped`.
    pub(super) fn fetch(
        &self,
        storage: &Storage,
        root: &Cid,
        scope: &Scope,
        into: &Store,
        progress: &Progress,
        skipped: &mut Vec<Skipped>,
    ) -> Result<u64, CopyError> {
        catalog::begin_pull(into, root)?;
        let fetch = Fetch {
            locations: self,
            storage,
            store: into,
            progress,
            blocks: AtomicU64::new(0),
            bytes: AtomicU64::new(0),
            refusals: self.packs.iter().map(|_| OnceLock::new()).collect(),
        };
        let result = fetch.tree(root, matches!(scope, Scope::Top).then_some(OBJECTS));
        into.commit()?;
        let refusals = self.packs.iter().zip(fetch.refusals);
        let mut refusals: Vec<_> = refusals
            .enumerate()
            .filter_map(|(pack, ((file, _), error))| Some((pack, file, error.into_inner()?)))
            .collect();
        skipped.extend(
            refusals
                .iter()
                .map(|(_, file, error)| Skipped::refused(file, error)),
        );
        // A refusal is a better explanation than a missing block.
        if let Err(CopyError::Missing(cid)) = &result {
            let places = Vec::from_iter((0..).map_while(|attempt| self.place(cid, attempt)));
            refusals.retain(|(pack, ..)| places.iter().any(|(other, _)| other == pack));
            if let Some((.., error)) = refusals.into_iter().next() {
                return Err(error.into());
            }
        }
        result.map(|()| fetch.blocks.into_inner())
    }

    /// Returns the files and ranges in which the indexes name a block.
    pub(super) fn places(&self, cid: &Cid) -> impl Iterator<Item = (&(String, Stamp), Range<u64>)> {
        let places = (0..).map_while(move |attempt| self.place(cid, attempt));
        places.map(|(pack, range)| (&self.packs[*pack], range.clone()))
    }

    fn place(&self, cid: &Cid, attempt: usize) -> Option<&(usize, Range<u64>)> {
        self.blocks.get(&digest_of(cid)?)?.get(attempt)
    }
}

struct Fetch<'a> {
    locations: &'a Locations,
    storage: &'a Storage,
    store: &'a Store,
    progress: &'a Progress,
    blocks: AtomicU64,
    bytes: AtomicU64,
    /// For each pack, the error with which the holder has refused it.
    refusals: Vec<OnceLock<StorageError>>,
}

impl Fetch<'_> {
    /// Fetches the directories level by level, and then all other blocks, which lie side by side.
    fn tree(&self, root: &Cid, left_out: Option<&str>) -> Result<(), CopyError> {
        let (mut level, mut leaves, mut lost) = (vec![*root], Vec::new(), Vec::new());
        let mut seen = HashSet::new();
        while !level.is_empty() {
            let mut missing = Vec::new();
            for cid in &level {
                missing.extend((!self.has(cid)? || self.node(cid)?.is_none()).then_some(*cid));
            }
            lost.extend(self.blocks(missing)?);
            for cid in std::mem::take(&mut level) {
                let Some(node) = self.node(&cid)? else {
                    continue;
                };
                let links =
                    links::links_except(&node, left_out).map_err(|_| CopyError::Missing(cid))?;
                for link in links
                    .iter()
                    .filter(|link| seen.insert(digest_of(&link.cid)))
                {
                    if link.cid.codec() == CODEC_DAG_PB {
                        level.push(link.cid);
                    } else if !self.has(&link.cid)? {
                        leaves.push(link.cid);
                    }
                }
            }
        }
        lost.extend(self.blocks(leaves)?);
        lost.first()
            .map_or(Ok(()), |cid| Err(CopyError::Missing(*cid)))
    }

    fn has(&self, cid: &Cid) -> Result<bool, CopyError> {
        Ok(catalog::contains_undamaged(self.store, cid)?)
    }

    fn node(&self, cid: &Cid) -> Result<Option<Block>, CopyError> {
        Ok(self.store.get(cid)?.and_then(|block| block.verify().ok()))
    }

    /// Fetches blocks, each from the first place that has it undamaged. Returns those that no place has.
    fn blocks(&self, mut wanted: Vec<Cid>) -> Result<Vec<Cid>, CopyError> {
        let mut lost = Vec::new();
        let mut attempt = 0;
        while !wanted.is_empty() {
            let mut placed = Vec::new();
            for cid in wanted {
                match self.locations.place(&cid, attempt) {
                    Some((pack, range)) => placed.push((*pack, range.clone(), cid)),
                    None => lost.push(cid),
                }
            }
            let total = placed
                .iter()
                .map(|(_, range, _)| range.end - range.start)
                .sum();
            self.progress
                .bytes_total
                .fetch_add(total, Ordering::Relaxed);
            wanted = parallel(LARGE_REQUESTS, reads(placed).into_iter(), |read| {
                self.read(read)
            })?
            .concat();
            attempt += 1;
        }
        Ok(lost)
    }

    /// Stores the undamaged blocks of a range, and returns the others.
    fn read(&self, read: Read) -> Result<Vec<Cid>, CopyError> {
        if self.progress.stop.load(Ordering::Relaxed) {
            return Err(CopyError::Interrupted);
        }
        let (file, stamp) = &self.locations.packs[read.pack];
        let start = read.range.start;
        let refusal = &self.refusals[read.pack];
        let get = || self.storage.get_listed(file, stamp, read.range);
        let bytes = match refusal.get().map_or_else(get, |_| Ok(None)) {
            Err(error) if error.is_unreadable_file() => {
                // Cloudflare R2 has no other versions to try.
                if !(stamp.is_hidden && error.is_unsupported()) {
                    refusal.get_or_init(|| error);
                }
                None
            }
            bytes => bytes?,
        };
        let bytes = bytes.unwrap_or_default();
        let mut damaged = Vec::new();
        for (cid, range) in read.blocks {
            let len = range.end - range.start;
            self.progress.bytes_read.fetch_add(len, Ordering::Relaxed);
            let block = bytes.get((range.start - start) as usize..(range.end - start) as usize);
            let Some(Ok(block)) = block.map(|block| Block::verify(cid, block.to_vec())) else {
                damaged.push(cid);
                continue;
            };
            self.store.put_checked(block)?;
            self.blocks.fetch_add(1, Ordering::Relaxed);
            let before = self.bytes.fetch_add(len, Ordering::Relaxed);
            if before / COMMIT_EVERY != (before + len) / COMMIT_EVERY {
                self.store.commit()?;
            }
        }
        Ok(damaged)
    }
}

/// Joins the ranges of neighbouring blocks.
fn reads(mut placed: Vec<(usize, Range<u64>, Cid)>) -> Vec<Read> {
    placed.sort_by_key(|(pack, range, _)| (*pack, range.start));
    let mut reads: Vec<Read> = Vec::new();
    for (pack, range, cid) in placed {
        match reads.last_mut() {
            Some(last)
                if last.pack == pack
                    && range.start <= last.range.end + GAP_MAX
                    && range.end - last.range.start <= RANGE_SIZE_MAX =>
            {
                last.range.end = range.end;
                last.blocks.push((cid, range));
            }
            _ => reads.push(Read {
                pack,
                range: range.clone(),
                blocks: vec![(cid, range)],
            }),
        }
    }
    reads
}
