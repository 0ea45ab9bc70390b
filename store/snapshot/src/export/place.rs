//! Decides where the bytes of each stream are: in segments of earlier exports, or in new ones.
//!
//! A chunk that is completely new becomes a segment of its own. Small chunks, new parts of changed chunks, and path
//! indexes are gathered into common segments.

use std::{
    collections::{BTreeMap, HashMap, VecDeque},
    mem,
};

use bytes::Bytes;
use crossbeam_channel::{Receiver, Sender};
use protocol::{
    chunker::{CHUNK_SIZE_MAX, CHUNK_SIZE_MIN},
    content::ContentHash,
    fingerprint::SmallChunk,
    keys::ClassIdentity,
};

use super::{
    ExportError,
    collect::Event,
    known::KnownData,
    previous::{ChunkPart, Previous},
    recognize::{ChunkData, NewChunk, Recognized, RecognizedBody, RecognizedChunk, RecognizedUnit},
    seal::SegmentData,
};
use crate::{
    catalog::reuse::{self, ChunkKey},
    reusable::{ReusedChunk, StoredRange},
    writing::{OpenedStreams, StreamEnd},
};

/// Number of chunks after which an incomplete segment is encrypted anyway. Until then, the places of these chunks are in
/// memory, and an interrupted export would have to read them again.
const CHUNKS_PER_SEGMENT_MAX: usize = 1 << 12;
/// Size in bytes at which a segment with path indexes is complete. It is smaller than others, because a reader who looks for one
/// file opens about ten of them.
const INDEX_SEGMENT_SIZE: usize = 256 << 10;
/// Size in bytes from which a chunk gets a segment of its own, if only whole segments are used again. In a common segment, the
/// end of each table would be written again by every export.
const ALONE_SIZE_MIN: usize = 4 << 10;
/// Number of new chunks that are remembered, because the store may not know them yet.
const RECENT_CHUNKS_MAX: usize = 1 << 10;

/// Range of a segment. New segments have numbers, because their CIDs are not known yet.
#[derive(Clone, Copy, Debug)]
pub(super) enum Place {
    Stored(StoredRange),
    New { segment: u64, offset: u32, len: u32 },
}

/// Next part of a stream, in order.
pub(super) enum Placed {
    Chunk(PlacedChunk),
    UnitEnd(PlacedUnit),
    End(StreamEnd),
}

#[derive(Clone)]
pub(super) struct PlacedChunk {
    pub(super) key: ChunkKey,
    pub(super) rows: u32,
    pub(super) content: ContentHash,
    /// True if the chunk continues the last line of the one before it.
    pub(super) begins_in_line: bool,
    /// Content hash of this line, if it ends here.
    pub(super) long_line: ContentHash,
    pub(super) places: Vec<Place>,
    /// True if the store has a record of the chunk.
    pub(super) is_known: bool,
    /// True if the source did not have to be read.
    pub(super) is_skipped: bool,
}

pub(super) struct PlacedUnit {
    /// Key of a unit that later exports can recognise.
    pub(super) key: Option<[u8; 32]>,
    pub(super) index: Option<Place>,
    /// Key of the part of the path index, if the store has no record of it.
    pub(super) new_index_key: Option<ChunkKey>,
    pub(super) tar_len: u64,
    pub(super) file_hash: Option<[u8; 32]>,
    pub(super) content: ContentHash,
}

/// Part of a stream whose earlier parts have not arrived yet.
#[derive(Default)]
struct OpenStream {
    source: u32,
    next: u64,
    out_of_order: BTreeMap<u64, RecognizedBody>,
    previous: Option<Previous>,
}

impl OpenStream {
    /// Returns the stream in the last snapshot of its source.
    fn previous(
        &mut self,
        number: u32,
        known: &KnownData<'_>,
        opened: &OpenedStreams,
        source: u64,
    ) -> Result<&mut Previous, ExportError> {
        if self.previous.is_none() {
            let outline = match known.store() {
                Some(store) => reuse::outline(store, &opened.outline_key(number, source))?,
                None => Vec::new(),
            };
            self.previous = Some(Previous::new(outline, source));
        }
        Ok(self.previous.as_mut().expect("just set"))
    }
}

pub(super) struct Placer<'a> {
    known: &'a KnownData<'a>,
    private: [ClassIdentity; 1],
    sources: &'a [u64],
    opened: OpenedStreams,
    segments: Sender<SegmentData>,
    events: Sender<Event>,
    streams: HashMap<u32, OpenStream>,
    /// Compares the chunks of all streams that were short in the last snapshot.
    short_streams: Previous,
    source: u32,
    data: Gathered,
    index: Gathered,
    next_segment: u64,
    recent: HashMap<ChunkKey, PlacedChunk>,
    recent_order: VecDeque<ChunkKey>,
}

/// Small pieces of data for one segment.
#[derive(Default)]
struct Gathered {
    number: Option<u64>,
    /// Copies of the pieces. A reference would keep the whole buffer of each piece in memory.
    bytes: Vec<u8>,
    small_chunks: Vec<SmallChunk>,
    /// Number of chunks since the segment began.
    age: usize,
}

/// The other threads have stopped.
struct Disconnected;

impl From<Disconnected> for ExportError {
    fn from(_: Disconnected) -> Self {
        Self::Interrupted
    }
}

impl<'a> Placer<'a> {
    pub(super) fn new(
        known: &'a KnownData<'a>,
        private: ClassIdentity,
        sources: &'a [u64],
        opened: OpenedStreams,
        segments: Sender<SegmentData>,
        events: Sender<Event>,
    ) -> Self {
        Self {
            known,
            private: [private],
            sources,
            opened,
            segments,
            events,
            streams: HashMap::new(),
            short_streams: Previous::new(Vec::new(), 0),
            source: 0,
            data: Gathered::default(),
            index: Gathered::default(),
            next_segment: 0,
            recent: HashMap::new(),
            recent_order: VecDeque::new(),
        }
    }

    /// Places chunks until the channel is closed.
    pub(super) fn work(mut self, recognized: &Receiver<Recognized>) -> Result<(), ExportError> {
        for message in recognized {
            let stream = self.streams.entry(message.stream).or_default();
            stream.source = message.source;
            stream.out_of_order.insert(message.index, message.body);
            self.advance(message.stream)?;
        }
        Ok(self.flush()?)
    }

    /// Places the messages of a stream in order, as far as they have arrived.
    fn advance(&mut self, number: u32) -> Result<(), ExportError> {
        loop {
            let stream = self.streams.entry(number).or_default();
            let Some(body) = stream.out_of_order.remove(&stream.next) else {
                return Ok(());
            };
            stream.next += 1;
            // A segment contains data of one source.
            if stream.source != self.source {
                let source = stream.source;
                self.flush()?;
                self.source = source;
                // Parts of its segments are only for the source itself.
                self.recent.clear();
                self.recent_order.clear();
            }
            match body {
                RecognizedBody::Chunk(chunk) => self.chunk(number, chunk)?,
                RecognizedBody::Reused(unit) => {
                    for chunk in unit.chunks {
                        self.reused_chunk(number, chunk)?;
                    }
                    let end = PlacedUnit {
                        key: None,
                        index: unit.index.map(Place::Stored),
                        new_index_key: None,
                        tar_len: unit.tar_len,
                        file_hash: None,
                        content: unit.content,
                    };
                    self.send(number, Placed::UnitEnd(end))?;
                }
                RecognizedBody::ReusedChunk(chunk) => self.reused_chunk(number, chunk)?,
                RecognizedBody::UnitEnd(unit) => self.end_unit(number, unit)?,
                RecognizedBody::End(end) => {
                    self.streams.remove(&number);
                    return Ok(self.send(number, Placed::End(end))?);
                }
            }
        }
    }

    fn reused_chunk(&mut self, number: u32, reused: ReusedChunk) -> Result<(), ExportError> {
        let ReusedChunk { key, chunk } = reused;
        let placed = PlacedChunk {
            key,
            rows: chunk.rows,
            content: chunk.content,
            begins_in_line: false,
            long_line: ContentHash::default(),
            places: chunk.ranges.into_iter().map(Place::Stored).collect(),
            is_known: true,
            is_skipped: true,
        };
        self.pass(number, &key)?;
        Ok(self.send(number, Placed::Chunk(placed))?)
    }

    fn chunk(&mut self, number: u32, chunk: RecognizedChunk) -> Result<(), ExportError> {
        let RecognizedChunk {
            key,
            rows,
            begins_in_line,
            long_line,
            data,
        } = chunk;
        let (content, places, is_known) = match data {
            ChunkData::Known(known) => {
                self.pass(number, &key)?;
                let places = known.ranges.into_iter().map(Place::Stored).collect();
                (known.content, places, true)
            }
            ChunkData::New(new) => match self.recent.get(&key) {
                Some(same) => (same.content, same.places.clone(), true),
                None => (new.content, self.place(number, new)?, false),
            },
        };
        let placed = PlacedChunk {
            key,
            rows,
            content,
            begins_in_line,
            long_line,
            places,
            is_known,
            is_skipped: false,
        };
        if !is_known {
            self.remember(&placed);
        }
        self.send(number, Placed::Chunk(placed))?;
        self.grow_old()
    }

    fn remember(&mut self, chunk: &PlacedChunk) {
        if self.recent_order.len() == RECENT_CHUNKS_MAX
            && let Some(oldest) = self.recent_order.pop_front()
        {
            self.recent.remove(&oldest);
        }
        self.recent_order.push_back(chunk.key);
        self.recent.insert(chunk.key, chunk.clone());
    }

    /// Moves behind an unchanged chunk in the last snapshot.
    fn pass(&mut self, number: u32, key: &ChunkKey) -> Result<(), ExportError> {
        let source = self.sources[self.source as usize];
        let stream = self.streams.entry(number).or_default();
        let previous = stream.previous(number, self.known, &self.opened, source)?;
        previous.pass(key);
        Ok(())
    }

    fn place(&mut self, number: u32, chunk: NewChunk) -> Result<Vec<Place>, ExportError> {
        let source = self.sources[self.source as usize];
        let stream = self.streams.entry(number).or_default();
        let mut previous = stream.previous(number, self.known, &self.opened, source)?;
        if previous.is_short() {
            previous = self.short_streams.continue_with(previous);
        }
        let parts = previous.compare(self.known, &self.private, &chunk.small_chunks)?;
        let hash = (parts.len() == 1).then_some(chunk.hash);
        let mut places = Vec::with_capacity(parts.len());
        let (mut bytes, mut small_chunks) = (chunk.bytes, &chunk.small_chunks[..]);
        for part in parts {
            match part {
                ChunkPart::Stored(range) => {
                    let _known = bytes.split_to(range.len as usize);
                    let mut left = range.len;
                    while left > 0 {
                        left -= small_chunks[0].len;
                        small_chunks = &small_chunks[1..];
                    }
                    places.push(Place::Stored(range));
                }
                ChunkPart::New { len, chunks } => {
                    let (new, rest) = small_chunks.split_at(chunks);
                    small_chunks = rest;
                    places.push(self.new_data(bytes.split_to(len as usize), hash, new)?);
                }
            }
        }
        Ok(places)
    }

    fn new_data(
        &mut self,
        bytes: Bytes,
        hash: Option<blake3::Hash>,
        small_chunks: &[SmallChunk],
    ) -> Result<Place, Disconnected> {
        let len = u32::try_from(bytes.len()).expect("a chunk is smaller than 4 GiB");
        let is_whole_chunk = hash.is_some();
        let alone_from = if is_whole_chunk && self.known.purges_often() {
            ALONE_SIZE_MIN
        } else {
            CHUNK_SIZE_MIN
        };
        if bytes.len() >= alone_from {
            let segment = self.next_number();
            self.seal(segment, bytes, hash, small_chunks.to_vec())?;
            let offset = 0;
            return Ok(Place::New {
                segment,
                offset,
                len,
            });
        }
        if self.data.bytes.len() + bytes.len() > CHUNK_SIZE_MAX {
            self.flush_data()?;
        }
        let segment = self.next_number_of(|placer| &mut placer.data);
        let offset = self.data.push(&bytes);
        self.data.small_chunks.extend_from_slice(small_chunks);
        Ok(Place::New {
            segment,
            offset,
            len,
        })
    }

    fn end_unit(&mut self, number: u32, unit: RecognizedUnit) -> Result<(), ExportError> {
        let RecognizedUnit {
            end,
            index_key,
            known_index,
        } = unit;
        let mut index = known_index.map(Place::Stored);
        let mut new_index_key = None;
        if index.is_none() && !end.index.is_empty() {
            index = Some(self.new_index(&end.index)?);
            new_index_key = Some(index_key);
        }
        let end = PlacedUnit {
            key: end.key,
            index,
            new_index_key,
            tar_len: end.tar_len,
            file_hash: end.file_hash,
            content: end.content,
        };
        self.send(number, Placed::UnitEnd(end))?;
        self.grow_old()
    }

    fn new_index(&mut self, bytes: &[u8]) -> Result<Place, Disconnected> {
        let len = u32::try_from(bytes.len()).expect("the index of a unit is small");
        if self.index.bytes.len() + bytes.len() > INDEX_SEGMENT_SIZE {
            self.flush_index()?;
        }
        let segment = self.next_number_of(|placer| &mut placer.index);
        let offset = self.index.push(bytes);
        Ok(Place::New {
            segment,
            offset,
            len,
        })
    }

    fn next_number(&mut self) -> u64 {
        self.next_segment += 1;
        self.next_segment - 1
    }

    /// Returns the number of a segment that is being filled, and gives it one if it is new.
    fn next_number_of(&mut self, gathered: impl Fn(&mut Self) -> &mut Gathered) -> u64 {
        if let Some(number) = gathered(self).number {
            return number;
        }
        let number = self.next_number();
        gathered(self).number = Some(number);
        number
    }

    /// Encrypts segments that have been incomplete for long.
    fn grow_old(&mut self) -> Result<(), ExportError> {
        for gathered in [&mut self.data, &mut self.index] {
            gathered.age += usize::from(gathered.number.is_some());
        }
        if self.data.age >= CHUNKS_PER_SEGMENT_MAX || self.index.age >= CHUNKS_PER_SEGMENT_MAX {
            self.flush()?;
        }
        Ok(())
    }

    fn flush(&mut self) -> Result<(), Disconnected> {
        self.flush_data()?;
        self.flush_index()
    }

    fn flush_data(&mut self) -> Result<(), Disconnected> {
        let gathered = mem::take(&mut self.data);
        self.seal_gathered(gathered)
    }

    fn flush_index(&mut self) -> Result<(), Disconnected> {
        let gathered = mem::take(&mut self.index);
        self.seal_gathered(gathered)
    }

    fn seal_gathered(&mut self, gathered: Gathered) -> Result<(), Disconnected> {
        match gathered.number {
            Some(number) => self.seal(number, gathered.bytes.into(), None, gathered.small_chunks),
            None => Ok(()),
        }
    }

    fn seal(
        &mut self,
        number: u64,
        bytes: Bytes,
        hash: Option<blake3::Hash>,
        small_chunks: Vec<SmallChunk>,
    ) -> Result<(), Disconnected> {
        let segment = SegmentData {
            number,
            source: self.sources[self.source as usize],
            bytes,
            hash,
            small_chunks,
        };
        self.segments.send(segment).map_err(|_| Disconnected)
    }

    fn send(&mut self, stream: u32, placed: Placed) -> Result<(), Disconnected> {
        let event = Event::Placed { stream, placed };
        self.events.send(event).map_err(|_| Disconnected)
    }
}

impl Gathered {
    /// Adds data, and returns its offset in the segment.
    fn push(&mut self, bytes: &[u8]) -> u32 {
        let offset = u32::try_from(self.bytes.len()).expect("a segment is smaller than 4 GiB");
        self.bytes.extend_from_slice(bytes);
        offset
    }
}
