//! Turns the lists of streams into jobs for the workers, and steps for the reader.

use std::{
    collections::{HashSet, VecDeque},
    mem,
    sync::{Arc, atomic::Ordering},
};

use cid::Cid;
use crossbeam_channel::{Receiver, Sender, bounded};
use protocol::{keys::ClassIdentity, list::Segment, manifest::ListRef, seal::Opener};

use super::{
    Excerpt, Item, Opened, Part, PartFilter, SHORT_STREAM_LEN_MAX, StreamDamage,
    cache::{self, SegmentKey},
    read_list,
    recent::RecentSegments,
};
use crate::{
    blocks::{Blocks, BlocksError},
    progress::Progress,
};

/// Number of extents after which a batch of lists ends. A segment that two batches use is decrypted twice.
const BATCH_EXTENTS_MAX: usize = 1 << 15;
/// Number of segments that are announced together, so that a distant source can fetch neighbours with one request.
const SEGMENTS_ANNOUNCED: usize = 16;
/// Number of lists that are announced together.
const LISTS_ANNOUNCED: usize = 32;

/// Segment that a worker fetches, checks and decrypts.
pub(super) struct Job {
    pub(super) segment: Segment,
    pub(super) result: Sender<Result<Opened, BlocksError>>,
}

/// Instruction for the reader.
pub(super) enum Step {
    /// Wait for a worker, and keep its segment.
    Receive(SegmentKey, Receiver<Result<Opened, BlocksError>>),
    /// Return a part of a kept segment. Release the segment, unless `keeps` is true.
    Cut {
        part: Part,
        position: Position,
        keeps: bool,
    },
    Release(SegmentKey),
    Ready(Result<Item, BlocksError>),
}

/// Place of a part in its stream, for reports of damage.
#[derive(Clone)]
pub(super) struct Position {
    pub(super) stream: Arc<str>,
    pub(super) number: u64,
    pub(super) offset: u64,
}

pub(super) struct Planner<'a> {
    pub(super) blocks: &'a dyn Blocks,
    pub(super) identities: &'a [ClassIdentity],
    pub(super) is_wanted: &'a PartFilter<'a>,
    pub(super) progress: &'a Progress,
    pub(super) jobs: Sender<Job>,
    pub(super) permits: Sender<()>,
    pub(super) steps: Sender<Step>,
    /// Segments of short streams, which the reader keeps for the next streams.
    pub(super) recent: RecentSegments<()>,
}

/// Parts of consecutive lists, which share the cache.
#[derive(Default)]
struct Batch {
    parts: Vec<Part>,
    extents: usize,
    /// True if one of the lists returns to its segments.
    is_scattered: bool,
}

/// The reader has stopped, or will receive an error.
struct Cancelled;

/// Blocks in the order of their use, which the source learns a group at a time.
struct Upcoming {
    cids: VecDeque<Cid>,
    group: usize,
    /// Number of blocks at the front that the source knows.
    announced: usize,
}

impl Upcoming {
    fn new(cids: impl IntoIterator<Item = Cid>, group: usize) -> Self {
        Self {
            cids: cids.into_iter().collect(),
            group,
            announced: 0,
        }
    }

    /// Moves past a block if it is the next one.
    fn reach(&mut self, cid: &Cid, blocks: &dyn Blocks) {
        if self.cids.front() != Some(cid) {
            return;
        }
        if self.announced == 0 {
            self.announced = self.group.min(self.cids.len());
            blocks.prefetch(&self.cids.make_contiguous()[..self.announced]);
        }
        self.announced -= 1;
        self.cids.pop_front();
    }
}

impl Excerpt<'_> {
    /// Returns the needed lists, each with its offset in the stream and its number of selected bytes.
    fn lists(&self) -> impl Iterator<Item = (&ListRef, u64, u64)> {
        let mut next = 0_u64;
        self.stream.lists.iter().filter_map(move |listed| {
            let start = next;
            // Nothing else limits the sum in a malicious manifest.
            next = start.saturating_add(listed.bytes);
            Some((listed, start, self.len_in(start..next)?))
        })
    }
}

impl Planner<'_> {
    pub(super) fn run(mut self, excerpts: &[Excerpt<'_>]) {
        let Ok(mut opener) = Opener::new(self.identities) else {
            return;
        };
        let lists = excerpts.iter().flat_map(Excerpt::lists);
        let mut lists = Upcoming::new(lists.map(|(listed, ..)| listed.cid()), LISTS_ANNOUNCED);
        for excerpt in excerpts {
            if self.excerpt(excerpt, &mut lists, &mut opener).is_err() {
                return;
            }
        }
    }

    fn excerpt(
        &mut self,
        excerpt: &Excerpt<'_>,
        lists: &mut Upcoming,
        opener: &mut Opener<'_>,
    ) -> Result<(), Cancelled> {
        let name = &excerpt.stream.meta.name;
        let mut position = Position {
            stream: name.as_str().into(),
            number: 0,
            offset: 0,
        };
        let is_short = excerpt.stream.meta.bytes <= SHORT_STREAM_LEN_MAX;
        let mut batch = Batch::default();
        for (listed, start, bytes) in excerpt.lists() {
            lists.reach(&listed.cid(), self.blocks);
            match read_list(self.blocks, opener, listed, self.progress) {
                Ok(Ok(extents)) => {
                    let extents = excerpt.clip(extents, start);
                    let parts = Part::group(&extents);
                    // Only a list that returns to its segments is likely to share them with the next one.
                    batch.is_scattered |= cache::plan(&parts).contains(&true);
                    batch.parts.extend(parts);
                    batch.extents += extents.len();
                    if !batch.is_scattered || batch.extents >= BATCH_EXTENTS_MAX {
                        self.send_batch(mem::take(&mut batch), &mut position, is_short)?;
                    }
                }
                Ok(Err(reason)) => {
                    self.send_batch(mem::take(&mut batch), &mut position, is_short)?;
                    self.send(Step::Ready(Ok(Item::Damaged(StreamDamage {
                        stream: name.clone(),
                        part: None,
                        cid: listed.cid(),
                        offset: position.offset,
                        bytes,
                        reason,
                    }))))?;
                    position.offset = position.offset.saturating_add(bytes);
                }
                Err(error) => {
                    self.send(Step::Ready(Err(error)))?;
                    return Err(Cancelled);
                }
            }
        }
        self.send_batch(batch, &mut position, is_short)?;
        self.send(Step::Ready(Ok(Item::End)))
    }

    fn send_batch(
        &mut self,
        batch: Batch,
        position: &mut Position,
        is_short: bool,
    ) -> Result<(), Cancelled> {
        let plan = cache::plan(&batch.parts);
        let mut upcoming = self.upcoming(&batch.parts, &plan, position.offset);
        let mut kept = HashSet::new();
        for (part, keeps) in batch.parts.into_iter().zip(plan) {
            let (key, len) = (SegmentKey::of(&part.segment), part.len);
            if (self.is_wanted)(&part, position.offset) {
                if kept.insert(key) {
                    upcoming.reach(&part.segment.cid(), self.blocks);
                    if self.recent.remove(&key).is_none() {
                        self.open(part.segment)?;
                    }
                }
                let is_shared = !keeps && is_short && part.is_partial();
                let position = position.clone();
                self.send(Step::Cut {
                    part,
                    position,
                    keeps: keeps || is_shared,
                })?;
                if is_shared {
                    for oldest in self.recent.insert(key, ()) {
                        self.send(Step::Release(oldest))?;
                    }
                }
            } else {
                if !keeps && kept.contains(&key) {
                    self.send(Step::Release(key))?;
                }
                self.send(Step::Ready(Ok(Item::Skipped(part))))?;
            }
            if !keeps {
                kept.remove(&key);
            }
            position.number += 1;
            position.offset = position.offset.saturating_add(len);
        }
        Ok(())
    }

    /// Returns the segments that a batch opens. If the reader skips some of them later, no more are announced.
    fn upcoming(&self, parts: &[Part], plan: &[bool], mut offset: u64) -> Upcoming {
        let (mut kept, mut cids) = (HashSet::new(), Vec::new());
        for (part, keeps) in parts.iter().zip(plan) {
            let key = SegmentKey::of(&part.segment);
            if (self.is_wanted)(part, offset) && kept.insert(key) {
                cids.push(part.segment.cid());
            }
            if !keeps {
                kept.remove(&key);
            }
            offset = offset.saturating_add(part.len);
        }
        Upcoming::new(cids, SEGMENTS_ANNOUNCED)
    }

    fn open(&self, segment: Segment) -> Result<(), Cancelled> {
        let (result, opened) = bounded(1);
        self.permits.send(()).map_err(|_| Cancelled)?;
        self.send(Step::Receive(SegmentKey::of(&segment), opened))?;
        self.jobs
            .send(Job { segment, result })
            .map_err(|_| Cancelled)
    }

    fn send(&self, step: Step) -> Result<(), Cancelled> {
        if self.progress.stop.load(Ordering::Relaxed) {
            return Err(Cancelled);
        }
        self.steps.send(step).map_err(|_| Cancelled)
    }
}
