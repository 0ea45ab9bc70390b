//! Encrypts snapshots again, segment by segment, so that the copies share as much as their originals.
//!
//! A segment can contain data that only erased snapshots use. Its copy has only the ranges that the others use.

use std::{
    collections::{HashMap, HashSet},
    ops::Range,
    sync::atomic::Ordering,
};

use cid::Cid;
use protocol::{
    block::{Block, digest_of},
    content::ContentKey,
    list::{Extent, ListBuilder, Segment},
    manifest::{ListRef, Stream},
    seal::{LEVEL_DEFAULT, Opener, Sealer},
    snapshot::{Object, SnapshotParts, assemble},
};
use store::Store;

use crate::{
    access::RecipientsError,
    catalog::{self, SnapshotRecord},
    format1,
    keys::keyring::{ExportKeys, KeyringError},
    open::{OpenSnapshot, OpenSnapshotError},
    progress::Progress,
    reading::{self, StreamDamage},
};

/// Number of staged bytes after which they are committed.
const COMMIT_EVERY: u64 = 64 << 20;

/// SHA-256 hash of a block.
type Digest = [u8; 32];

/// Writes copies of the snapshots of one epoch. Scan all of them before copying the first.
pub(super) struct Rewriter<'a> {
    store: &'a Store,
    progress: &'a Progress,
    sealer: Sealer,
    epoch: u32,
    /// Key of the content hashes in copies of snapshots that have none.
    content_key: ContentKey,
    scanned_lists: HashSet<Digest>,
    /// Ranges that the snapshots use of each old segment.
    used: HashMap<Digest, Vec<Range<u32>>>,
    segments: HashMap<Digest, CopiedSegment>,
    /// New lists for each old one, with the objects that they consist of and name.
    lists: HashMap<Digest, (Vec<ListRef>, Vec<Object>)>,
    /// Encrypted bytes that the current snapshot has added.
    written: u64,
    uncommitted: u64,
}

struct CopiedSegment {
    segment: Segment,
    object: Object,
    /// Offset of each range in the old and in the new segment, in ascending order.
    offsets: Vec<(u32, u32)>,
}

impl<'a> Rewriter<'a> {
    pub(super) fn new(
        store: &'a Store,
        keys: &ExportKeys,
        progress: &'a Progress,
    ) -> Result<Self, RecipientsError> {
        let mut content_key = [0; 32];
        getrandom::fill(&mut content_key).map_err(|_| KeyringError::Random)?;
        Ok(Self {
            store,
            progress,
            // Nothing records if the originals were padded.
            sealer: Sealer::new(Box::new(keys.recipient.clone()), LEVEL_DEFAULT, true)?,
            epoch: keys.epoch.number,
            content_key: ContentKey::new(content_key),
            scanned_lists: HashSet::new(),
            used: HashMap::new(),
            segments: HashMap::new(),
            lists: HashMap::new(),
            written: 0,
            uncommitted: 0,
        })
    }

    /// Notes the ranges that a snapshot uses.
    pub(super) fn scan(&mut self, original: &OpenSnapshot) -> Result<(), RecipientsError> {
        let mut opener = opener(original)?;
        for stream in &original.manifest.streams {
            for list in stream.lists.iter().chain(&stream.index) {
                if !self.scanned_lists.insert(list.block) {
                    continue;
                }
                for extent in self.read_list(&mut opener, stream, list)? {
                    let ranges = self.used.entry(extent.segment.block).or_default();
                    if ranges.len() == ranges.capacity() {
                        merge(ranges);
                    }
                    ranges.push(extent.offset..extent.offset + extent.len);
                }
            }
        }
        Ok(())
    }

    /// Writes the copy of a snapshot, and returns its root and its record. The blocks are durable on return.
    pub(super) fn copy(
        &mut self,
        original: &OpenSnapshot,
    ) -> Result<(Cid, SnapshotRecord), RecipientsError> {
        let (store, root) = (self.store, original.root);
        let record = catalog::snapshot(store, &root)?.ok_or(RecipientsError::Unlisted { root })?;
        let (mut opener, mut manifest) = (opener(original)?, original.manifest.clone());
        let mut objects = Vec::new();
        self.written = 0;
        for (copy, stream) in manifest.streams.iter_mut().zip(&original.manifest.streams) {
            for lists in [&mut copy.lists, &mut copy.index] {
                for old in std::mem::take(lists) {
                    if !self.lists.contains_key(&old.block) {
                        let new = self.copy_list(&mut opener, stream, &old)?;
                        self.lists.insert(old.block, new);
                    }
                    let (new, named) = &self.lists[&old.block];
                    lists.extend(new);
                    objects.extend(named);
                }
            }
        }
        let (key, progress) = (self.content_key.clone(), self.progress);
        format1::complete_copy(store, original, &mut manifest, &key, progress, |plain| {
            let (segment, object) = self.seal(plain)?;
            objects.push(object);
            Ok::<_, RecipientsError>(segment)
        })?;
        let distinct: HashSet<Digest> =
            objects.iter().map(|object: &Object| object.block).collect();
        let parts = SnapshotParts {
            capsule: None,
            manifest: self.sealer.seal(manifest.encode().as_bytes())?,
            objects: &mut objects,
        };
        let copied = assemble(parts, &mut |block: Block| {
            store.put_checked(block)?;
            Ok::<(), RecipientsError>(())
        })?;
        store.commit()?;
        let record = SnapshotRecord {
            epoch: self.epoch,
            written: Some(self.written),
            segments: distinct.len() as u64,
            ..record
        };
        Ok((copied, record))
    }

    fn copy_list(
        &mut self,
        opener: &mut Opener<'_>,
        stream: &Stream,
        old: &ListRef,
    ) -> Result<(Vec<ListRef>, Vec<Object>), RecipientsError> {
        let (mut builder, mut texts) = (ListBuilder::default(), Vec::new());
        let mut objects = HashMap::new();
        for extent in self.read_list(opener, stream, old)? {
            let block = extent.segment.block;
            if !self.segments.contains_key(&block) {
                let copied = self.copy_segment(opener, stream, &extent.segment)?;
                self.segments.insert(block, copied);
            }
            let copied = &self.segments[&block];
            objects.insert(block, copied.object);
            texts.extend(builder.push(&Extent {
                segment: copied.segment,
                offset: new_offset(&copied.offsets, extent.offset),
                ..extent
            }));
        }
        texts.extend(builder.finish());
        let (mut lists, mut objects) = (Vec::new(), Vec::from_iter(objects.into_values()));
        for list in texts {
            let (segment, object) = self.seal(list.text.as_bytes())?;
            objects.push(object);
            lists.push(ListRef::new(&segment, &list));
        }
        Ok((lists, objects))
    }

    fn copy_segment(
        &mut self,
        opener: &mut Opener<'_>,
        stream: &Stream,
        old: &Segment,
    ) -> Result<CopiedSegment, RecipientsError> {
        let plain = reading::open_segment(self.store, Some(opener), old, self.progress)?
            .map_err(|reason| damaged(stream, old.cid(), old.len.into(), reason))?;
        let mut ranges = self.used.remove(&old.block).expect("its list was scanned");
        merge(&mut ranges);
        let (mut kept, mut offsets, mut len) = (Vec::new(), Vec::new(), 0);
        for Range { start, end } in ranges {
            kept.extend_from_slice(&plain[start as usize..end as usize]);
            offsets.push((start, len));
            len += end - start;
        }
        let (segment, object) = self.seal(&kept)?;
        Ok(CopiedSegment {
            segment,
            object,
            offsets,
        })
    }

    fn read_list(
        &self,
        opener: &mut Opener<'_>,
        stream: &Stream,
        list: &ListRef,
    ) -> Result<Vec<Extent>, RecipientsError> {
        let progress = self.progress.uncounted();
        reading::read_list(self.store, opener, list, &progress)?
            .map_err(|reason| damaged(stream, list.cid(), list.bytes, reason))
    }

    fn seal(&mut self, plain: &[u8]) -> Result<(Segment, Object), RecipientsError> {
        if self.progress.stop.load(Ordering::Relaxed) {
            return Err(RecipientsError::Interrupted);
        }
        let block = self.sealer.seal(plain)?.into_block();
        let object = Object {
            block: digest_of(block.cid()).expect("encrypted blocks use SHA-256"),
            len: u32::try_from(block.bytes().len()).expect("a block is at most 1 MiB"),
        };
        self.store.put(block)?;
        self.written += u64::from(object.len);
        self.uncommitted += u64::from(object.len);
        if self.uncommitted >= COMMIT_EVERY {
            self.store.commit()?;
            self.uncommitted = 0;
        }
        let segment = Segment {
            block: object.block,
            hash: *blake3::hash(plain).as_bytes(),
            len: u32::try_from(plain.len()).expect("a segment is below 1 MiB"),
        };
        Ok((segment, object))
    }
}

fn opener(snapshot: &OpenSnapshot) -> Result<Opener<'_>, OpenSnapshotError> {
    let root = snapshot.root;
    Opener::new(&snapshot.identities).map_err(|cause| OpenSnapshotError::Manifest { root, cause })
}

fn damaged(stream: &Stream, cid: Cid, bytes: u64, reason: String) -> RecipientsError {
    RecipientsError::Damaged(StreamDamage {
        stream: stream.meta.name.clone(),
        part: None,
        cid,
        offset: 0,
        bytes,
        reason,
    })
}

/// Sorts ranges, and joins those that overlap or touch.
fn merge(ranges: &mut Vec<Range<u32>>) {
    ranges.sort_unstable_by_key(|range| range.start);
    ranges.dedup_by(|next, kept| {
        let touches = next.start <= kept.end;
        if touches {
            kept.end = kept.end.max(next.end);
        }
        touches
    });
}

/// Returns the place of a used byte in the copy of its segment.
fn new_offset(offsets: &[(u32, u32)], offset: u32) -> u32 {
    let (old, new) = offsets[offsets.partition_point(|(old, _)| *old <= offset) - 1];
    new + (offset - old)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn closes_the_gaps_between_used_ranges() {
        let mut ranges = vec![20..30, 2..5, 22..25, 5..8, 28..40];
        merge(&mut ranges);
        assert_eq!(ranges, [2..8, 20..40]);
        let moved = [2, 7, 20, 39].map(|offset| new_offset(&[(2, 0), (20, 6)], offset));
        assert_eq!(moved, [0, 5, 6, 25]);
    }
}
