//! Turns the lists of streams into jobs for the workers, and steps for the reader.

use std::{
    collections::HashSet,
    mem,
    sync::{Arc, atomic::Ordering},
};

use crossbeam_channel::{Receiver, Sender, bounded};
use protocol::{keys::ClassIdentity, list::Segment, seal::Opener};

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
}

/// The reader has stopped, or will receive an error.
struct Cancelled;

impl Planner<'_> {
    pub(super) fn run(mut self, excerpts: &[Excerpt<'_>]) {
        let Ok(mut opener) = Opener::new(self.identities) else {
            return;
        };
        for excerpt in excerpts {
            if self.excerpt(excerpt, &mut opener).is_err() {
                return;
            }
        }
    }

    fn excerpt(&mut self, excerpt: &Excerpt<'_>, opener: &mut Opener<'_>) -> Result<(), Cancelled> {
        let name = &excerpt.stream.meta.name;
        let mut position = Position {
            stream: name.as_str().into(),
            number: 0,
            offset: 0,
        };
        let is_short = excerpt.stream.meta.bytes <= SHORT_STREAM_LEN_MAX;
        let (mut batch, mut next) = (Batch::default(), 0_u64);
        for listed in &excerpt.stream.lists {
            let start = next;
            // Nothing else limits the sum in a malicious manifest.
            next = start.saturating_add(listed.bytes);
            let Some(bytes) = excerpt.len_in(start..next) else {
                continue;
            };
            match read_list(self.blocks, opener, listed, self.progress) {
                Ok(Ok(extents)) => {
                    let extents = excerpt.clip(extents, start);
                    let parts = Part::group(&extents);
                    // Only a list that returns to its segments is likely to share them with the next one.
                    let is_scattered = cache::plan(&parts).contains(&true);
                    batch.parts.extend(parts);
                    batch.extents += extents.len();
                    if !is_scattered || batch.extents >= BATCH_EXTENTS_MAX {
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
        let mut kept = HashSet::new();
        for (part, keeps) in batch.parts.into_iter().zip(plan) {
            let (key, len) = (SegmentKey::of(&part.segment), part.len);
            if (self.is_wanted)(&part, position.offset) {
                if kept.insert(key) && self.recent.remove(&key).is_none() {
                    self.open(part.segment)?;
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
