//! Turns the lists of streams into jobs for the workers, and steps for the reader.

use std::{
    collections::VecDeque,
    iter, mem,
    sync::{Arc, atomic::Ordering},
};

use cid::Cid;
use crossbeam_channel::{Receiver, Sender, bounded};
use protocol::{keys::ClassIdentity, list::Segment, manifest::ListRef, seal::Opener};

use super::{
    Excerpt, Item, Opened, Part, PartFilter, SHORT_STREAM_LEN_MAX, StreamDamage,
    cache::{self, Origin},
    read_list,
};
use crate::{
    blocks::{Blocks, BlocksError},
    progress::Progress,
};

/// Numbers of extents and of lists after which a batch ends. A segment that two batches use is decrypted twice.
const BATCH_EXTENTS_MAX: usize = 1 << 16;
const BATCH_LISTS_MAX: usize = 1 << 9;
/// Maximum number of steps in one message. A message for each step would wake a thread for every few kilobytes.
const MESSAGE_STEPS_MAX: usize = 256;
/// Number of segments that are announced together, so that a distant source can fetch neighbours with one request.
const SEGMENTS_ANNOUNCED: usize = 128;
/// Number of lists that are announced together.
const LISTS_ANNOUNCED: usize = 32;

/// Segment that a worker fetches, checks and decrypts.
pub(super) struct Job {
    pub(super) segment: Segment,
    /// Parts to cut out of the segment, or `None` to return all of it.
    pub(super) parts: Option<Vec<Part>>,
    pub(super) result: Sender<Result<Opened, BlocksError>>,
}

/// Instruction for the reader. A *slot* names the result of a job until its last part is taken.
pub(super) enum Step {
    /// Wait for a worker, and keep its result in a slot.
    Receive(usize, Receiver<Result<Opened, BlocksError>>),
    /// Take the next part from a slot.
    Take {
        slot: usize,
        part: Part,
        position: Position,
        is_wanted: bool,
        is_last: bool,
    },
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
    pub(super) steps: Sender<Vec<Step>>,
    /// Steps for the next message.
    pub(super) unsent: Vec<Step>,
}

/// Parts of consecutive lists, also of several streams, which share the cache.
#[derive(Default)]
struct Batch {
    parts: Vec<Part>,
    positions: Vec<Position>,
    /// Ends of streams and damaged lists, each with the number of parts before it.
    others: Vec<(usize, Item)>,
    extents: usize,
    lists: usize,
    /// True if one of the lists returns to its segments.
    is_scattered: bool,
}

impl Batch {
    /// Adds the parts of a list. Returns true if the next list is likely to share segments with the batch, and fits into it.
    fn add(&mut self, parts: Vec<Part>, position: &mut Position, is_short: bool) -> bool {
        self.is_scattered = self.is_scattered || cache::is_scattered(&parts);
        let shares = self.is_scattered || (is_short && parts.iter().any(Part::is_partial));
        self.lists += 1;
        for part in parts {
            self.positions.push(position.clone());
            position.number += 1;
            position.offset = position.offset.saturating_add(part.len);
            self.extents += part.ranges.len();
            self.parts.push(part);
        }
        shares && self.extents < BATCH_EXTENTS_MAX && self.lists < BATCH_LISTS_MAX
    }

    fn add_other(&mut self, item: Item) {
        self.others.push((self.parts.len(), item));
    }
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
        let mut batch = Batch::default();
        let plan = |excerpt| self.excerpt(excerpt, &mut batch, &mut lists, &mut opener);
        if excerpts.iter().try_for_each(plan).is_ok() {
            // The reader may have stopped.
            let _ = self.send_batch(batch);
        }
    }

    fn excerpt(
        &mut self,
        excerpt: &Excerpt<'_>,
        batch: &mut Batch,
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
        for (listed, start, bytes) in excerpt.lists() {
            self.stop_if_asked()?;
            lists.reach(&listed.cid(), self.blocks);
            let goes_on = match read_list(self.blocks, opener, listed, self.progress) {
                Ok(Ok(extents)) => {
                    let parts = Part::group(&excerpt.clip(extents, start));
                    batch.add(parts, &mut position, is_short)
                }
                Ok(Err(reason)) => {
                    batch.add_other(Item::Damaged(StreamDamage {
                        stream: name.clone(),
                        part: None,
                        cid: listed.cid(),
                        offset: position.offset,
                        bytes,
                        reason,
                    }));
                    position.offset = position.offset.saturating_add(bytes);
                    false
                }
                Err(error) => {
                    self.send_batch(mem::take(batch))?;
                    self.send(Step::Ready(Err(error)))?;
                    return self.flush().and(Err(Cancelled));
                }
            };
            if !goes_on {
                self.send_batch(mem::take(batch))?;
            }
        }
        batch.add_other(Item::End);
        match batch.parts.is_empty() {
            true => self.send_batch(mem::take(batch)),
            false => Ok(()),
        }
    }

    fn send_batch(&mut self, batch: Batch) -> Result<(), Cancelled> {
        let origins = cache::plan(&batch.parts);
        let mut upcoming = self.upcoming(&batch, &origins);
        let mut is_open = vec![false; origins.len()];
        let mut others = batch.others.into_iter().peekable();
        for (number, position) in batch.positions.into_iter().enumerate() {
            while let Some((_, item)) = others.next_if(|(at, _)| *at == number) {
                self.send(Step::Ready(Ok(item)))?;
            }
            let (part, origin) = (batch.parts[number].clone(), origins[number]);
            let (slot, is_wanted) = (origin.first, (self.is_wanted)(&part, position.offset));
            if is_wanted && !mem::replace(&mut is_open[slot], true) {
                upcoming.reach(&part.segment.cid(), self.blocks);
                let cut = iter::successors(Some(number), |at| origins[*at].next);
                let parts =
                    (!origin.is_repeated).then(|| cut.map(|at| batch.parts[at].clone()).collect());
                self.open(slot, part.segment, parts)?;
            }
            self.send(match is_open[slot] {
                true => Step::Take {
                    slot,
                    part,
                    position,
                    is_wanted,
                    is_last: origin.next.is_none(),
                },
                false => Step::Ready(Ok(Item::Skipped(part))),
            })?;
        }
        for (_, item) in others {
            self.send(Step::Ready(Ok(item)))?;
        }
        self.flush()
    }

    /// Returns the segments that a batch opens. If the reader skips some of them later, no more are announced.
    fn upcoming(&self, batch: &Batch, origins: &[Origin]) -> Upcoming {
        let (mut is_open, mut cids) = (vec![false; origins.len()], Vec::new());
        for ((part, position), origin) in batch.parts.iter().zip(&batch.positions).zip(origins) {
            if (self.is_wanted)(part, position.offset)
                && !mem::replace(&mut is_open[origin.first], true)
            {
                cids.push(part.segment.cid());
            }
        }
        Upcoming::new(cids, SEGMENTS_ANNOUNCED)
    }

    fn open(
        &mut self,
        slot: usize,
        segment: Segment,
        parts: Option<Vec<Part>>,
    ) -> Result<(), Cancelled> {
        // The reader lets the workers continue only after it has got the step that receives the earlier segment.
        self.flush()?;
        let (result, opened) = bounded(1);
        let job = Job {
            segment,
            parts,
            result,
        };
        self.jobs.send(job).map_err(|_| Cancelled)?;
        self.send(Step::Receive(slot, opened))
    }

    fn send(&mut self, step: Step) -> Result<(), Cancelled> {
        self.unsent.push(step);
        match self.unsent.len() < MESSAGE_STEPS_MAX {
            true => Ok(()),
            false => self.flush(),
        }
    }

    fn flush(&mut self) -> Result<(), Cancelled> {
        self.stop_if_asked()?;
        match self.unsent.is_empty() {
            true => Ok(()),
            false => self
                .steps
                .send(mem::take(&mut self.unsent))
                .map_err(|_| Cancelled),
        }
    }

    fn stop_if_asked(&self) -> Result<(), Cancelled> {
        match self.progress.stop.load(Ordering::Relaxed) {
            true => Err(Cancelled),
            false => Ok(()),
        }
    }
}
