//! One state of the index: a log-structured merge tree whose newest entries are in a small file of the home.

use std::{collections::BTreeSet, fmt, io, iter, ops::Bound, sync::Arc};

use super::{
    entries::{self, EntryMap, Sorted, is_derived, malformed, take_array, take_u32},
    objects::{Objects, if_intact},
    part::Part,
};
use crate::{backing::ObjectId, error::StoreError, index::BlockTotals};

const VERSION: u32 = 1;
/// Size in bytes above which the newest entries move to parts. Each commit writes all of them to the database.
const RECENT_SIZE_MAX: u64 = 24 << 10;
/// Each run is larger than the next newer one by this factor, so that there are few.
const GROWTH: u64 = 3;

/// Parts whose keys ascend. A part has only derived entries, or none.
type Run = Vec<Arc<Part>>;

#[derive(Clone, Default)]
pub(super) struct Head {
    /// Number of the next pack. No number is used twice, because readers can still have locations in a deleted pack.
    pub(super) next_pack: u32,
    pub(super) blocks: BlockTotals,
    pub(super) recent: EntryMap,
    /// Older entries, the newest run first.
    runs: Vec<Run>,
}

/// Leaves out the entries, which are secret.
impl fmt::Debug for Head {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.runs.fmt(formatter)
    }
}

impl Head {
    pub(super) fn encode(&self) -> Vec<u8> {
        let count = |len: usize| u32::try_from(len).expect("parts are large").to_be_bytes();
        let mut bytes = VERSION.to_be_bytes().to_vec();
        bytes.extend(self.next_pack.to_be_bytes());
        bytes.extend(self.blocks.to_bytes());
        bytes.extend(count(self.runs.len()));
        for run in &self.runs {
            bytes.extend(count(run.len()));
            for part in run {
                part.encode(&mut bytes);
            }
        }
        for (key, value) in &self.recent {
            entries::push(&mut bytes, key, value.as_deref());
        }
        bytes
    }

    pub(super) fn decode(mut bytes: &[u8]) -> io::Result<Self> {
        let bytes = &mut bytes;
        let version = take_u32(bytes)?;
        if version != VERSION {
            return Err(io::Error::other(StoreError::Schema {
                found: version.to_string(),
                known: VERSION,
            }));
        }
        let next_pack = take_u32(bytes)?;
        let blocks = BlockTotals::from_bytes(&take_array::<16>(bytes)?).ok_or_else(malformed)?;
        let mut runs = Vec::new();
        for _ in 0..take_u32(bytes)? {
            let parts = (0..take_u32(bytes)?).map(|_| Part::decode(bytes).map(Arc::new));
            runs.push(parts.collect::<io::Result<_>>()?);
        }
        let recent = entries::decode(bytes)?.into_iter().collect();
        Ok(Self {
            next_pack,
            blocks,
            recent,
            runs,
        })
    }

    pub(super) fn parts(&self) -> BTreeSet<ObjectId> {
        self.runs.iter().flatten().map(|part| part.id).collect()
    }

    pub(super) fn find(&self, objects: &Objects, key: &[u8]) -> io::Result<Option<Vec<u8>>> {
        if let Some(value) = self.recent.get(key) {
            return Ok(value.clone());
        }
        for part in self
            .runs
            .iter()
            .filter_map(|run| parts_from(run, key).first())
        {
            if let Some(value) = part.find(objects, key)? {
                return Ok(value);
            }
        }
        Ok(None)
    }

    /// Returns the entries from a key on, including removed ones.
    pub(super) fn scan<'a>(&'a self, objects: &'a Objects, from: &'a [u8]) -> Sorted<'a> {
        self.scan_newest(objects, from, self.runs.len())
    }

    /// Moves the newest entries to parts if there are too many.
    pub(super) fn shrink(&mut self, objects: &Objects) -> io::Result<()> {
        if self.runs.is_empty() {
            self.recent.retain(|_, value| value.is_some());
        }
        let mut size = entries::size(&self.recent);
        if size <= RECENT_SIZE_MAX {
            return Ok(());
        }
        let mut count = 0;
        for run in &self.runs {
            let run_size: u64 = run.iter().map(|part| part.size()).sum();
            if run_size > GROWTH * size {
                break;
            }
            size += run_size;
            count += 1;
        }
        // A store that has lost a part must still be able to record the damage.
        if_intact(self.merge_newest(objects, count))?
            .map_or_else(|| self.merge_newest(objects, 0), Ok)
    }

    /// Fails if the bucket lacks a part, or has changed it.
    pub(super) fn check(&self, objects: &Objects) -> io::Result<()> {
        let mut uploaded = self
            .runs
            .iter()
            .flatten()
            .filter(|part| is_derived(&part.first));
        uploaded.try_for_each(|part| part.check(objects))
    }

    /// Drops the derived entries of all runs. Those of an older run could be outdated by a lost part.
    pub(super) fn drop_derived(&mut self) {
        self.recent.retain(|key, _| !is_derived(key));
        for run in &mut self.runs {
            run.retain(|part| !is_derived(&part.first));
        }
        self.runs.retain(|run| !run.is_empty());
    }

    /// Writes all entries as one run, without removed values.
    pub(super) fn merge_all(&mut self, objects: &Objects) -> io::Result<()> {
        self.merge_newest(objects, self.runs.len())
    }

    /// Replaces the newest entries and `count` runs by one run.
    fn merge_newest(&mut self, objects: &Objects, count: usize) -> io::Result<()> {
        let has_older = count < self.runs.len();
        let merged = self.scan_newest(objects, &[], count);
        let mut needed = merged
            .filter(move |entry| has_older || !matches!(entry, Ok((_, None))))
            .peekable();
        let mut run = Run::new();
        for takes_rest in [false, true] {
            let mut some: Sorted<'_> = Box::new(iter::from_fn(|| {
                needed.next_if(|entry| {
                    takes_rest || entry.as_ref().is_ok_and(|(key, _)| is_derived(key))
                })
            }));
            while let Some(part) = Part::write(objects, &mut some)? {
                run.push(Arc::new(part));
            }
        }
        drop(needed);
        self.recent.clear();
        self.runs.splice(..count, (!run.is_empty()).then_some(run));
        Ok(())
    }

    fn scan_newest<'a>(&'a self, objects: &'a Objects, from: &'a [u8], count: usize) -> Sorted<'a> {
        let recent = self
            .recent
            .range::<[u8], _>((Bound::Included(from), Bound::Unbounded));
        let recent: Sorted<'a> =
            Box::new(recent.map(|(key, value)| Ok((key.clone(), value.clone()))));
        let runs = self.runs[..count].iter().map(|run| -> Sorted<'a> {
            Box::new(
                parts_from(run, from)
                    .iter()
                    .flat_map(move |part| part.scan(objects, from)),
            )
        });
        entries::merge(iter::once(recent).chain(runs).collect())
    }
}

/// Decodes the head of a store in a bucket, and encodes it again. For the fuzzer.
#[doc(hidden)]
#[must_use]
pub fn recode_head(bytes: &[u8]) -> Option<Vec<u8>> {
    Head::decode(bytes).ok().map(|head| head.encode())
}

/// Returns the part that can contain a key, and all later ones.
fn parts_from<'a>(run: &'a [Arc<Part>], key: &[u8]) -> &'a [Arc<Part>] {
    let after = run.partition_point(|part| part.first.as_slice() <= key);
    // Other entries must stay readable if the last derived part is lost.
    let skipped = run.partition_point(|part| is_derived(&part.first) && !is_derived(key));
    &run[after.saturating_sub(1).max(skipped)..]
}
