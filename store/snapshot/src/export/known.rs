//! Finds data in the store that an export can use again.

use std::{
    collections::HashMap,
    sync::{Mutex, MutexGuard, PoisonError},
};

use store::Store;

use super::{ExportOptions, PurgeDeleted, chain::Link};
use crate::{
    catalog::{
        self, CatalogError,
        reuse::{self, ChunkKey, ChunkRecord, SegmentRange, SegmentRecord},
    },
    keys::keyring::ExportKeys,
    reusable::{FileChunk, FoundUnit, KnownChunk, KnownFile, KnownUnit, ReusedChunk, StoredRange},
};

/// Maximum number of segments whose state is kept in memory. A full cache is cleared.
const CACHED_SEGMENTS_MAX: usize = 1 << 15;

/// Returns the key for the record of a unit. Classes have different ones, because no export can decrypt the segments of
/// another class.
pub(super) fn unit_key(chunks_key: &[u8; 32], key: &[u8; 32]) -> [u8; 32] {
    *blake3::keyed_hash(chunks_key, key).as_bytes()
}

/// Segments in the store, as far as an export may use them.
pub(super) struct KnownData<'a> {
    store: Option<&'a Store>,
    pub(super) keys: &'a ExportKeys,
    purge: PurgeDeleted,
    pub(super) link: Option<Link>,
    /// Days since 1970.
    pub(super) today: u32,
    segments: Mutex<HashMap<[u8; 32], Option<SegmentRecord>>>,
}

impl<'a> KnownData<'a> {
    pub(super) fn new(
        store: Option<&'a Store>,
        keys: &'a ExportKeys,
        options: &ExportOptions,
    ) -> Result<Self, CatalogError> {
        let chain = options.chain.as_ref().zip(store);
        let link = chain.map(|(chain, store)| chain.link(store, keys.epoch.number));
        Ok(Self {
            store,
            keys,
            purge: options.purge_deleted,
            link: link.transpose()?,
            today: options.today,
            segments: Mutex::default(),
        })
    }

    pub(super) fn store(&self) -> Option<&'a Store> {
        self.store
    }

    /// Returns true if an export can use parts of segments.
    pub(super) fn allows_parts(&self) -> bool {
        !self.purges_often() || self.link.iter().any(|link| !link.divisible.is_empty())
    }

    /// Returns true if this export, or one within a day, can use only whole segments.
    pub(super) fn purges_often(&self) -> bool {
        self.purge == PurgeDeleted::Now
    }

    /// Returns true if `source` can use a part of a segment.
    pub(super) fn may_divide(&self, record: &SegmentRecord, source: u64) -> bool {
        let is_in = |link: &Link| link.divisible.contains(&record.segment.block);
        record.source == source && (!self.purges_often() || self.link.as_ref().is_some_and(is_in))
    }

    /// Returns a chunk that `source` can use again.
    pub(super) fn chunk(
        &self,
        key: &ChunkKey,
        source: u64,
    ) -> Result<Option<KnownChunk>, CatalogError> {
        let Some(store) = self.store else {
            return Ok(None);
        };
        let found = self.file_chunk(store, *key, source)?;
        Ok(found.and_then(|found| Some(found.reused?.chunk)))
    }

    /// Returns the chunk of a record if `source` can use all of its ranges.
    fn usable(&self, record: ChunkRecord, source: u64) -> Result<Option<KnownChunk>, CatalogError> {
        let ChunkRecord {
            content,
            rows,
            ranges,
        } = record;
        let mut stored = Vec::with_capacity(ranges.len());
        for range in ranges {
            let Some(range) = self.range(range, source)? else {
                return Ok(None);
            };
            stored.push(range);
        }
        Ok(Some(KnownChunk {
            content,
            rows,
            ranges: stored,
        }))
    }

    /// Returns a unit that `source` can use again, at least in part.
    pub(super) fn unit(
        &self,
        key: &[u8; 32],
        source: u64,
    ) -> Result<Option<FoundUnit>, CatalogError> {
        let Some(store) = self.store else {
            return Ok(None);
        };
        let Some(unit) = reuse::unit(store, key)? else {
            return Ok(None);
        };
        let index = match unit.index.len {
            0 => None,
            _ => self.range(unit.index, source)?,
        };
        let chunks = unit
            .chunks
            .iter()
            .map(|key| self.file_chunk(store, *key, source));
        let Some(chunks) = chunks.collect::<Result<Option<Vec<_>>, _>>()? else {
            return Ok(None);
        };
        let lacks_index = unit.index.len > 0 && index.is_none();
        if lacks_index || chunks.iter().any(|chunk| chunk.reused.is_none()) {
            let hash = unit.file_hash.map(blake3::Hash::from);
            return Ok(hash.map(|hash| FoundUnit::File(KnownFile { hash, chunks })));
        }
        Ok(Some(FoundUnit::Complete(Box::new(KnownUnit {
            content: unit.content,
            index,
            tar_len: unit.tar_len,
            chunks: chunks
                .into_iter()
                .filter_map(|chunk| chunk.reused)
                .collect(),
        }))))
    }

    /// Returns `None` if the store has no record of the chunk.
    fn file_chunk(
        &self,
        store: &Store,
        key: ChunkKey,
        source: u64,
    ) -> Result<Option<FileChunk>, CatalogError> {
        let mut found = None;
        for record_key in [key, reuse::own_key(&key, source)] {
            let Some(record) = reuse::chunk(store, &record_key)? else {
                continue;
            };
            let len = record.ranges.iter().map(|range| u64::from(range.len)).sum();
            let reused = self
                .usable(record, source)?
                .map(|chunk| ReusedChunk { key, chunk });
            if found.insert(FileChunk { len, reused }).reused.is_some() {
                break;
            }
        }
        Ok(found)
    }

    /// Returns the range if `source` can use it again.
    ///
    /// A segment can only be decrypted as a whole. Other sources therefore use whole segments only: nobody would
    /// notice when a part that they do not use has to disappear.
    fn range(&self, range: SegmentRange, source: u64) -> Result<Option<StoredRange>, CatalogError> {
        let Some(segment) = self.segment(&range.block)? else {
            return Ok(None);
        };
        let range = StoredRange {
            segment,
            offset: range.offset,
            len: range.len,
        };
        Ok((range.is_whole() || self.may_divide(&segment, source)).then_some(range))
    }

    /// Returns a segment that this export can use: it is in the store, undamaged, readable with the keys of the
    /// snapshot, at least half used, and did not have unused bytes for too long.
    pub(super) fn segment(&self, block: &[u8; 32]) -> Result<Option<SegmentRecord>, CatalogError> {
        if let Some(known) = self.lock().get(block) {
            return Ok(*known);
        }
        let Some(store) = self.store else {
            return Ok(None);
        };
        let found = reuse::segment(store, block)?.filter(|record| {
            let is_readable = |epoch: &protocol::capsule::Epoch| epoch.number == record.epoch;
            self.keys.reusable.iter().any(is_readable)
                && record.is_half_used()
                && !self.is_expired(record)
        });
        let found = match found {
            Some(record) if !catalog::contains_undamaged(store, &record.segment.cid())? => None,
            found => found,
        };
        let mut segments = self.lock();
        if segments.len() >= CACHED_SEGMENTS_MAX {
            segments.clear();
        }
        segments.insert(*block, found);
        Ok(found)
    }

    fn is_expired(&self, record: &SegmentRecord) -> bool {
        match self.purge {
            PurgeDeleted::Default => record.is_expired(self.today),
            PurgeDeleted::AfterDays(days) => record.is_expired_after(days, self.today),
            // Then `may_divide` keeps deleted data out.
            PurgeDeleted::Now => false,
        }
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<[u8; 32], Option<SegmentRecord>>> {
        self.segments.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
