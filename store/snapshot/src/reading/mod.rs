//! Reads streams: fetches, checks and decrypts their segments in parallel, and returns their data in order.
//!
//! A planner reads the lists ahead, and gives each segment to a worker before the reader needs it. The worker cuts out the
//! parts that the reader keeps until their turn.

mod cache;
pub(crate) mod content;
mod error;
mod planner;
mod recent;
mod worker;

use std::{collections::HashMap, fmt, iter, ops::Range, sync::atomic::Ordering, thread, vec};

use cid::Cid;
use crossbeam_channel::{Receiver, bounded};
use protocol::{
    format1,
    keys::ClassIdentity,
    list::{self, Extent, Segment},
    manifest::{Format, ListRef, Stream},
    seal::Opener,
};

pub use self::error::ContentsError;
pub(crate) use self::{cache::SegmentKey, recent::SharedSegments};
use self::{
    planner::{Job, Planner, Position, Step},
    worker::Worker,
};
use crate::{
    blocks::{Blocks, BlocksError},
    progress::Progress,
};

/// Maximum number of segments that are decrypted before the reader needs them.
const SEGMENTS_AHEAD_MAX: usize = 32;
/// Maximum number of further segments that wait for a worker.
const JOBS_MAX: usize = 16;
/// Replaces [`JOBS_MAX`] for a distant source, which must know its next blocks at least a round trip before their turn.
const DISTANT_JOBS_MAX: usize = 96;

/// Maximum length in bytes of a short stream. Its segments are likely to contain other streams too.
pub(crate) const SHORT_STREAM_LEN_MAX: u64 = 1 << 20;

const WRONG_CID: &str = "the block does not match its CID";

/// Result of a worker.
enum Opened {
    /// Plaintext of the segment.
    Whole(Vec<u8>),
    /// Bytes of the parts that the reader has not taken yet.
    Parts(vec::IntoIter<Vec<u8>>),
    /// Reason why the segment is damaged.
    Damaged(String),
}

impl Opened {
    fn new(plain: Result<Vec<u8>, String>, parts: Option<Vec<Part>>) -> Self {
        match (plain, parts.as_deref()) {
            (Err(reason), _) => Self::Damaged(reason),
            (Ok(plain), None) => Self::Whole(plain),
            (Ok(plain), Some([part])) if part.is_whole() => Self::Parts(vec![plain].into_iter()),
            (Ok(plain), Some(parts)) => {
                Self::Parts(Vec::from_iter(parts.iter().map(|part| part.copy(&plain))).into_iter())
            }
        }
    }
}

/// A damaged or missing part of a stream.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StreamDamage {
    /// Name of the stream.
    pub stream: String,
    /// Number of the part in its stream, from 0; `None` if a whole list is lost. A part is all that the stream uses of a
    /// segment in one place.
    pub part: Option<u64>,
    /// CID of the damaged or missing block.
    pub cid: Cid,
    /// Offset of the lost bytes in the stream.
    pub offset: u64,
    /// Number of lost bytes.
    pub bytes: u64,
    pub reason: String,
}

impl fmt::Display for StreamDamage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.part {
            Some(part) => write!(f, "stream {} segment {part}", self.stream)?,
            None => write!(f, "a list of stream {}", self.stream)?,
        }
        write!(f, " ({} bytes, {}): {}", self.bytes, self.cid, self.reason)
    }
}

impl std::error::Error for StreamDamage {}

/// Consecutive bytes of a stream that are in one segment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Part {
    pub segment: Segment,
    /// Offset and length of each range of the segment, in the order of the stream.
    ranges: Vec<(u32, u32)>,
    /// Length of all ranges in bytes.
    pub len: u64,
}

/// Maximum length of a part in bytes, unless it consists of one range.
const PART_LEN_MAX: u64 = 1 << 20;

impl Part {
    /// Groups consecutive extents of the same segment.
    pub(crate) fn group(extents: &[Extent]) -> Vec<Self> {
        let mut parts: Vec<Self> = Vec::new();
        for extent in extents {
            let len = u64::from(extent.len);
            let range = (extent.offset, extent.len);
            match parts.last_mut() {
                Some(part)
                    if part.segment.block == extent.segment.block
                        && part.len + len <= PART_LEN_MAX =>
                {
                    part.ranges.push(range);
                    part.len += len;
                }
                _ => parts.push(Self {
                    segment: extent.segment,
                    ranges: vec![range],
                    len,
                }),
            }
        }
        parts
    }

    /// Returns true if the segment has further bytes, which may belong to other streams.
    pub(crate) fn is_partial(&self) -> bool {
        self.len < u64::from(self.segment.len)
    }

    fn is_whole(&self) -> bool {
        self.ranges == [(0, self.segment.len)]
    }

    pub(crate) fn copy(&self, plain: &[u8]) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(usize::try_from(self.len).expect("at most 1 MiB"));
        for &(offset, len) in &self.ranges {
            bytes.extend_from_slice(&plain[offset as usize..][..len as usize]);
        }
        bytes
    }
}

/// Part of a stream, as returned by [`PartReader::next_item`].
#[derive(Debug)]
pub enum Item {
    /// Decrypted and checked data.
    Data {
        bytes: Vec<u8>,
        part: Part,
    },
    /// A part that the caller did not select.
    Skipped(Part),
    Damaged(StreamDamage),
    /// End of a stream.
    End,
}

/// A stream, or some of its bytes, which are read as if they were a shorter stream.
#[derive(Clone, Copy, Debug)]
pub struct Excerpt<'a> {
    pub stream: &'a Stream,
    /// Sorted ranges that do not overlap, or `None` for the whole stream.
    pub ranges: Option<&'a [Range<u64>]>,
}

impl<'a> From<&'a Stream> for Excerpt<'a> {
    fn from(stream: &'a Stream) -> Self {
        let ranges = None;
        Self { stream, ranges }
    }
}

impl Excerpt<'_> {
    /// Returns the parts of consecutive extents that belong to the excerpt. The first extent begins at `start`.
    pub(crate) fn clip(&self, extents: Vec<Extent>, mut start: u64) -> Vec<Extent> {
        let Some(ranges) = self.ranges else {
            return extents;
        };
        let mut clipped = Vec::new();
        for extent in extents {
            // A malicious manifest can place a list anywhere.
            let end = start.saturating_add(extent.len.into());
            for range in overlapping(ranges, start..end) {
                let part = |offset: u64| u32::try_from(offset).expect("inside of the extent");
                clipped.push(Extent {
                    offset: extent.offset + part(range.start - start),
                    len: part(range.end - range.start),
                    ..extent
                });
            }
            start = end;
        }
        clipped
    }

    /// Returns the number of selected bytes of a list, or `None` if the list is not needed.
    fn len_in(&self, list: Range<u64>) -> Option<u64> {
        let Some(ranges) = self.ranges else {
            return Some(list.end - list.start);
        };
        let len = overlapping(ranges, list).map(|range| range.end - range.start);
        Some(len.sum()).filter(|len| *len > 0)
    }
}

/// Returns the common parts of `within` and sorted ranges.
fn overlapping(ranges: &[Range<u64>], within: Range<u64>) -> impl Iterator<Item = Range<u64>> {
    let first = ranges.partition_point(|range| range.end <= within.start);
    let ranges = ranges[first..].iter();
    let end = within.end;
    ranges
        .take_while(move |range| range.start < end)
        .map(move |range| range.start.max(within.start)..range.end.min(end))
}

/// Selects the parts to open. Its second argument is the offset of the part in its stream or excerpt.
pub type PartFilter<'a> = dyn Fn(&Part, u64) -> bool + Sync + 'a;

/// Parts of several streams, one stream after the other.
pub struct PartReader {
    steps: iter::Flatten<crossbeam_channel::IntoIter<Vec<Step>>>,
    permits: Receiver<()>,
    slots: HashMap<usize, Opened>,
}

impl fmt::Debug for PartReader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("PartReader")
    }
}

impl PartReader {
    /// Returns the next item, or `None` after the end of the last stream.
    ///
    /// # Errors
    /// Fails if the store or the file cannot be read. Damage is returned as an item.
    pub fn next_item(&mut self) -> Result<Option<Item>, BlocksError> {
        while let Some(step) = self.steps.next() {
            match step {
                Step::Receive(slot, result) => {
                    let Ok(opened) = result.recv() else { break };
                    // The worker has taken a permit for this segment.
                    let _ = self.permits.try_recv();
                    self.slots.insert(slot, opened?);
                }
                Step::Take {
                    slot,
                    part,
                    position,
                    is_wanted,
                    is_last,
                } => {
                    let item = self.take(slot, part, &position, is_wanted);
                    if is_last {
                        self.slots.remove(&slot);
                    }
                    return Ok(item);
                }
                Step::Ready(item) => return item.map(Some),
            }
        }
        Ok(None)
    }

    /// Returns `None` if the segment could not be read, which an earlier call has reported.
    fn take(
        &mut self,
        slot: usize,
        part: Part,
        position: &Position,
        is_wanted: bool,
    ) -> Option<Item> {
        let bytes = match self.slots.get_mut(&slot)? {
            Opened::Parts(parts) => Ok(parts.next()?),
            Opened::Whole(plain) => Ok(part.copy(plain)),
            Opened::Damaged(reason) => Err(reason),
        };
        Some(match bytes {
            _ if !is_wanted => Item::Skipped(part),
            Ok(bytes) => Item::Data { bytes, part },
            Err(reason) => Item::Damaged(StreamDamage {
                stream: position.stream.to_string(),
                part: Some(position.number),
                cid: part.segment.cid(),
                offset: position.offset,
                bytes: part.len,
                reason: reason.clone(),
            }),
        })
    }
}

/// Reads streams or excerpts with one decrypting thread per core, and calls `body` with the parts in order.
pub fn read_streams<'s, R>(
    blocks: &dyn Blocks,
    identities: &[ClassIdentity],
    streams: &[impl Into<Excerpt<'s>> + Copy],
    is_wanted: &PartFilter<'_>,
    progress: &Progress,
    body: impl FnOnce(&mut PartReader) -> R,
) -> R {
    let jobs_max = if blocks.is_distant() {
        DISTANT_JOBS_MAX
    } else {
        JOBS_MAX
    };
    let (jobs, todo) = bounded::<Job>(jobs_max);
    let (permits, taken) = bounded(SEGMENTS_AHEAD_MAX);
    // Each segment begins a new message.
    let (steps, planned) = bounded(2 * SEGMENTS_AHEAD_MAX + jobs_max);
    let excerpts: Vec<Excerpt<'s>> = streams.iter().map(|&stream| stream.into()).collect();
    thread::scope(|scope| {
        let workers = thread::available_parallelism()
            .map_or(1, usize::from)
            .min(64);
        let worker = Worker {
            blocks,
            identities,
            progress,
            jobs: todo,
            permits,
        };
        for worker in iter::repeat_n(worker, workers) {
            scope.spawn(move || worker.run());
        }
        let planner = Planner {
            blocks,
            identities,
            is_wanted,
            progress,
            jobs,
            steps,
            unsent: Vec::new(),
        };
        scope.spawn(move || planner.run(&excerpts));
        body(&mut PartReader {
            steps: planned.into_iter().flatten(),
            permits: taken,
            slots: HashMap::new(),
        })
    })
}

/// Fetches, checks and decrypts a segment. The inner error describes the damage.
pub(crate) fn open_segment(
    blocks: &dyn Blocks,
    opener: Option<&mut Opener<'_>>,
    segment: &Segment,
    progress: &Progress,
) -> Result<Result<Vec<u8>, String>, BlocksError> {
    let (cid, len) = (segment.cid(), segment.len as usize);
    let opened = open_object(blocks, opener, &cid, len, progress)?;
    Ok(opened.and_then(|plain| with_hash(plain, segment)))
}

/// Returns the plaintext if it has the hash of the segment.
fn with_hash(plain: Vec<u8>, segment: &Segment) -> Result<Vec<u8>, String> {
    if *blake3::hash(&plain).as_bytes() == segment.hash {
        Ok(plain)
    } else {
        Err("the plaintext does not match its hash".to_owned())
    }
}

/// Fetches, checks and decrypts one sealed object. The inner error describes the damage.
fn open_object(
    blocks: &dyn Blocks,
    opener: Option<&mut Opener<'_>>,
    cid: &Cid,
    len: usize,
    progress: &Progress,
) -> Result<Result<Vec<u8>, String>, BlocksError> {
    Ok(fetch(blocks, cid, progress)?.and_then(|sealed| {
        if !blocks.is_checked() && protocol::block::check(cid, &sealed).is_err() {
            return Err(WRONG_CID.to_owned());
        }
        decrypt(opener, &sealed, len)
    }))
}

/// Returns the unverified bytes of a block. The inner error says that it is missing.
fn fetch(
    blocks: &dyn Blocks,
    cid: &Cid,
    progress: &Progress,
) -> Result<Result<Vec<u8>, String>, BlocksError> {
    let Some(unverified) = blocks.block(cid)? else {
        // A source that checks its blocks has dropped the damaged ones.
        return Ok(Err(match blocks.is_checked() {
            true => "the block is missing or damaged".into(),
            false => "the block is missing".into(),
        }));
    };
    progress
        .bytes_read
        .fetch_add(unverified.bytes.len() as u64, Ordering::Relaxed);
    Ok(Ok(unverified.bytes))
}

fn decrypt(opener: Option<&mut Opener<'_>>, sealed: &[u8], len: usize) -> Result<Vec<u8>, String> {
    let opener = opener.expect("zstd makes a decompressor unless memory ran out");
    opener.open(sealed, len).map_err(|err| error_chain(&err))
}

/// Fetches, checks and decrypts a segment list. The inner error describes the damage.
pub fn read_list(
    blocks: &dyn Blocks,
    opener: &mut Opener<'_>,
    listed: &ListRef,
    progress: &Progress,
) -> Result<Result<Vec<Extent>, String>, BlocksError> {
    let (cid, len) = (listed.cid(), listed.len as usize);
    let text = open_object(blocks, Some(opener), &cid, len, progress)?;
    let parse = match listed.format {
        Format::V1 => format1::parse_list,
        Format::V2 => list::parse,
    };
    let extents = text.and_then(|text| parse(&text).map_err(|err| err.to_string()));
    Ok(extents.and_then(|extents| {
        let bytes: u64 = extents.iter().map(|extent| u64::from(extent.len)).sum();
        if extents.len() == listed.extents as usize && bytes == listed.bytes {
            Ok(extents)
        } else {
            Err("the list is not what the manifest says".into())
        }
    }))
}

/// Joins the messages of an error and its causes with colons.
pub fn error_chain(err: &dyn std::error::Error) -> String {
    let mut text = err.to_string();
    let mut cause = err.source();
    while let Some(err) = cause {
        text = format!("{text}: {err}");
        cause = err.source();
    }
    text
}
