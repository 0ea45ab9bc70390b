//! Receives streams from sources and splits them into chunks.
//!
//! A [`StreamWriter`] runs in the thread of its source. It sends chunks through a bounded channel to the threads
//! that seal them.

use std::{
    mem,
    sync::{Arc, Mutex, atomic::Ordering},
};

use bytes::{Bytes, BytesMut};
use crossbeam_channel::Sender;
use protocol::{
    chunker::{Boundary, CHUNK_SIZE_MAX, Chunker},
    content::{ContentHash, ContentKey, LongItem},
    manifest::{Column, StreamKind, TableKeys},
    paths::PathEntry,
};

use crate::{
    progress::Progress,
    reusable::{FoundUnit, KnownFile, KnownUnit, ReusedChunk},
};

/// Description of a stream, which its source gives when it opens the stream.
#[derive(Clone, Debug)]
pub struct StreamDecl {
    pub source: u32,
    /// Position in the order in which the source is restored.
    pub position: u32,
    pub kind: StreamKind,
    /// Name of the stream, unique within its source.
    pub name: String,
    /// File to which `recover.sh` appends the stream; see [`recovery_file`].
    pub file: String,
    /// Columns of a table, in the order of the values in a row.
    pub columns: Vec<Column>,
    /// Keys of a table.
    pub keys: TableKeys,
}

/// Message to the threads that look for known chunks.
#[derive(Debug)]
pub struct Message {
    /// Number of the source in the export.
    pub source: u32,
    /// Number of the stream, in the order of opening.
    pub stream: u32,
    /// Number of the message within its stream, from 0.
    pub index: u64,
    pub body: Body,
}

/// Content of a [`Message`].
#[derive(Debug)]
pub enum Body {
    Chunk(Chunk),
    /// An unchanged unit, whose chunks are reused.
    Reused(Box<KnownUnit>),
    /// A chunk of an unchanged file, whose other chunks may be written again.
    ReusedChunk(ReusedChunk),
    /// End of a new unit, which consists of all chunks since the last unit began.
    UnitEnd(UnitEnd),
    End(StreamEnd),
}

/// Consecutive bytes of a stream.
#[derive(Debug)]
pub struct Chunk {
    pub bytes: Bytes,
    /// Number of rows that end in this chunk.
    pub rows: u32,
    pub layout: ChunkLayout,
}

/// Places in a chunk where a small chunk should begin.
#[derive(Debug)]
pub enum ChunkLayout {
    /// Small chunks consist of whole lines.
    Lines {
        /// The first line began in an earlier chunk.
        begins_in_line: bool,
        /// Content hash of this first line, if it ends here.
        long_line: Option<ContentHash>,
    },
    /// Small chunks begin before and after the headers of tar entries, at these offsets, and depend on the content.
    Tree { headers: Vec<u32> },
}

/// Part of a unit that its source must write.
#[derive(Debug)]
pub enum UnitWork {
    /// The segments of an earlier export are reused.
    Nothing,
    /// Some chunks of a single file. The source can also write all of it.
    Chunks(KnownFile),
    Everything,
}

/// End of a unit.
#[derive(Debug, Default)]
pub struct UnitEnd {
    /// Key of the unit, or `None` if a later export must read it again.
    pub key: Option<[u8; 32]>,
    /// Entries of its files in the path index.
    pub index: Vec<u8>,
    /// Length of its files in the tar stream.
    pub tar_len: u64,
    /// Sum of the content hashes of its files.
    pub content: ContentHash,
    /// BLAKE3 hash of the data, if the unit is a single file.
    pub file_hash: Option<[u8; 32]>,
}

/// Properties of a complete stream.
#[derive(Debug)]
pub struct StreamEnd {
    pub decl: StreamDecl,
    /// Number of bytes before the first row.
    pub head: u32,
    /// Number of bytes after the last row.
    pub tail: u32,
    /// Content hash of the last line, if it does not end in a newline.
    pub last_line: ContentHash,
    /// Bytes that belong before all others of the stream, because they depend on them. Usually empty.
    pub front: Vec<u8>,
}

/// Error of a write after the export was stopped, by the user or because of another failure.
#[derive(Debug, thiserror::Error)]
#[error("the export was stopped")]
pub struct Stopped;

/// Function that finds an unchanged unit of a source by its key.
pub type UnitLookup<'a> = dyn Fn(u32, &[u8; 32]) -> Option<FoundUnit> + Send + Sync + 'a;

/// Receives the streams of all sources of one export.
pub struct SnapshotWriter<'a> {
    chunker: Chunker,
    content_key: ContentKey,
    chunks: Sender<Message>,
    find_unit: Box<UnitLookup<'a>>,
    opened: OpenedStreams,
    progress: Progress,
    /// Receives each stream with the length of its head, before the first message of the stream is sent.
    announcements: Option<Sender<(StreamDecl, u32)>>,
}

#[derive(Clone, Debug, Default)]
pub struct OpenedStreams(Arc<Mutex<Vec<StreamDecl>>>);

impl OpenedStreams {
    fn push(&self, decl: &StreamDecl) -> usize {
        let mut opened = self.0.lock().expect("no panic while it is held");
        opened.push(StreamDecl {
            name: decl.name.clone(),
            file: decl.file.clone(),
            columns: Vec::new(),
            keys: TableKeys::default(),
            ..*decl
        });
        opened.len() - 1
    }

    /// Returns the key of the outline of a stream.
    pub(crate) fn outline_key(&self, number: u32, source: u64) -> [u8; 16] {
        let decl = self.stream(number);
        let mut hasher = blake3::Hasher::new_derive_key("souverain 2 outline");
        hasher.update(&source.to_le_bytes());
        hasher.update(&[decl.kind as u8]);
        hasher.update(decl.name.as_bytes());
        let hash = hasher.finalize();
        let (halves, _) = hash.as_bytes().as_chunks();
        halves[0]
    }

    pub(crate) fn kind(&self, number: u32) -> StreamKind {
        self.0.lock().expect("no panic while it is held")[number as usize].kind
    }

    /// Returns the description of a stream without its columns and keys, which only [`StreamEnd`] has.
    pub fn stream(&self, number: u32) -> StreamDecl {
        self.0.lock().expect("no panic while it is held")[number as usize].clone()
    }
}

impl std::fmt::Debug for SnapshotWriter<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("SnapshotWriter")
    }
}

impl<'a> SnapshotWriter<'a> {
    /// Counts a file or directory of a tree, whether it is read or reused.
    pub fn count_entry(&self) {
        self.progress.entries.fetch_add(1, Ordering::Relaxed);
    }

    /// Looks up a unit before its turn, for a source that reads ahead.
    #[must_use]
    pub fn find_unit(&self, source: u32, key: &[u8; 32]) -> Option<FoundUnit> {
        (self.find_unit)(source, key)
    }

    /// Creates a writer that sends chunks to `chunks`.
    #[must_use]
    pub fn new(
        chunker: Chunker,
        content_key: ContentKey,
        chunks: Sender<Message>,
        find_unit: Box<UnitLookup<'a>>,
    ) -> Self {
        Self {
            chunker,
            content_key,
            chunks,
            find_unit,
            opened: OpenedStreams::default(),
            progress: Progress::default(),
            announcements: None,
        }
    }

    /// Asks for one stream after the other, in the order of a restore. Before the first message of a stream, `announcements`
    /// gets its description and the length of its head.
    #[must_use]
    pub fn in_order(self, announcements: Sender<(StreamDecl, u32)>) -> Self {
        Self {
            announcements: Some(announcements),
            ..self
        }
    }

    /// Returns true if each stream must end before the next one begins: see [`SnapshotWriter::in_order`].
    #[must_use]
    pub fn needs_order(&self) -> bool {
        self.announcements.is_some()
    }

    /// Counts read bytes in `progress`, and stops when its `stop` flag is set.
    #[must_use]
    pub fn with_progress(self, progress: &Progress) -> Self {
        Self {
            progress: progress.clone(),
            ..self
        }
    }

    /// Returns the flag that is set when the export stops, for sources that wait without writing.
    #[must_use]
    pub fn stop_flag(&self) -> Arc<std::sync::atomic::AtomicBool> {
        self.progress.stop.clone()
    }

    /// Returns the descriptions of the streams. Streams that are opened later are added.
    pub fn opened(&self) -> OpenedStreams {
        self.opened.clone()
    }

    /// Opens a stream. Streams may be written from several threads at once.
    pub fn stream(&self, decl: StreamDecl) -> StreamWriter<'_> {
        let number = self.opened.push(&decl);
        let boundary = match decl.kind {
            StreamKind::Tree => Boundary::Byte,
            StreamKind::Before | StreamKind::Table | StreamKind::After => Boundary::Row,
        };
        StreamWriter {
            output: self,
            stream: u32::try_from(number).expect("fewer than 2^32 streams"),
            index: 0,
            boundary,
            counts_rows: decl.kind == StreamKind::Table,
            buffer: Buffer::default(),
            head: 0,
            head_lines_pending: 0,
            long_line: None,
            headers: Vec::new(),
            sent: 0,
            unit: UnitEnd::default(),
            front: Vec::new(),
            decl,
        }
    }
}

/// Size of the first buffer of a stream in bytes. Each further one is twice as large, because a chunk keeps its whole
/// buffer in memory, and a database can have thousands of small tables.
const BUFFER_SIZE_MIN: usize = 4 << 10;
/// Size of the buffers of a long stream in bytes. Each holds several chunks, so that few bytes are copied to the next one.
const BUFFER_SIZE_MAX: usize = 4 << 20;
/// Maximum number of full buffers that are kept for reuse while their chunks are being sealed.
const USED_BUFFERS_MAX: usize = 4;

/// Bytes of a stream that are not in a chunk yet. Chunks refer to the buffer and are not copied.
#[derive(Debug, Default)]
struct Buffer {
    bytes: BytesMut,
    /// Number of bytes that contain data.
    filled: usize,
    /// Length that `bytes` had before any chunk was removed.
    size: usize,
    /// Earlier buffers. Their memory can be reused as soon as all of their chunks are dropped.
    used: Vec<BytesMut>,
}

impl Buffer {
    fn is_full(&self) -> bool {
        self.filled == self.bytes.len()
    }

    /// Removes and returns the data. Call [`Buffer::put_back`] afterwards to make room again.
    fn take(&mut self) -> Bytes {
        self.bytes
            .split_to(std::mem::take(&mut self.filled))
            .freeze()
    }

    /// Puts the bytes back that did not fill a chunk.
    fn put_back(&mut self, rest: &[u8]) {
        if self.bytes.len() <= rest.len() {
            self.replace();
        }
        self.bytes[..rest.len()].copy_from_slice(rest);
        self.filled = rest.len();
    }

    /// Replaces the buffer by an earlier one whose chunks are all dropped, or by a new one.
    fn replace(&mut self) {
        let mut old = std::mem::take(&mut self.bytes);
        if self.size == BUFFER_SIZE_MAX {
            old.clear();
            self.used.push(old);
        }
        self.size = (2 * self.size).clamp(BUFFER_SIZE_MIN, BUFFER_SIZE_MAX);
        let free = self
            .used
            .iter_mut()
            .position(|used| used.try_reclaim(self.size));
        self.bytes = match free {
            Some(free) => self.used.remove(free),
            None => BytesMut::with_capacity(self.size),
        };
        if self.used.len() > USED_BUFFERS_MAX {
            self.used.remove(0);
        }
        self.bytes.resize(self.size, 0);
    }
}

/// Splits one stream into chunks.
#[derive(Debug)]
pub struct StreamWriter<'a> {
    output: &'a SnapshotWriter<'a>,
    stream: u32,
    index: u64,
    boundary: Boundary,
    counts_rows: bool,
    decl: StreamDecl,
    buffer: Buffer,
    head: u32,
    head_lines_pending: u32,
    /// Hasher of a line that is longer than a chunk, and began in an earlier one.
    long_line: Option<LongItem>,
    /// Positions in the stream of the tar headers that are not in a chunk yet.
    headers: Vec<u64>,
    /// Length of all chunks so far.
    sent: u64,
    /// Properties of the files of the current unit so far.
    unit: UnitEnd,
    front: Vec<u8>,
}

impl StreamWriter<'_> {
    /// Writes the part before the rows. It must be shorter than a chunk and come before any
    /// [`StreamWriter::write`].
    pub fn head(&mut self, bytes: &[u8]) -> Result<(), Stopped> {
        self.head += u32::try_from(bytes.len()).map_err(|_| Stopped)?;
        self.head_lines_pending += count_lines(bytes);
        self.write(bytes)
    }

    /// Sets the columns of a table, if its source knows them only after the last row.
    pub fn set_columns(&mut self, columns: Vec<Column>) {
        self.decl.columns = columns;
    }

    /// Writes content: whole rows or parts of them, where each row ends in a newline, or bytes of a tar archive.
    pub fn write(&mut self, mut bytes: &[u8]) -> Result<(), Stopped> {
        while !bytes.is_empty() {
            let space = self.free_space()?;
            let len = space.len().min(bytes.len());
            space[..len].copy_from_slice(&bytes[..len]);
            bytes = &bytes[len..];
            self.advance(len);
        }
        Ok(())
    }

    /// Returns a buffer to read content into. It is never empty, and its initial values are arbitrary. Call
    /// [`StreamWriter::advance`] afterwards with the number of bytes.
    pub fn free_space(&mut self) -> Result<&mut [u8], Stopped> {
        if self.output.progress.stop.load(Ordering::Relaxed) {
            return Err(Stopped);
        }
        if self.buffer.is_full() {
            self.send_chunks(CHUNK_SIZE_MAX)?;
        }
        Ok(&mut self.buffer.bytes[self.buffer.filled..])
    }

    /// Adds the first `len` bytes of [`StreamWriter::free_space`] to the stream.
    pub fn advance(&mut self, len: usize) {
        self.buffer.filled += len;
        let read = &self.output.progress.bytes_read;
        read.fetch_add(len as u64, Ordering::Relaxed);
    }

    /// Begins a unit: a part of the stream whose key shows, without reading it, if it is unchanged.
    ///
    /// Unless there is nothing to write, the caller ends the unit with [`StreamWriter::end_unit`] and the same key.
    pub fn begin_unit(&mut self, key: &[u8; 32]) -> Result<UnitWork, Stopped> {
        self.begin_found_unit(self.output.find_unit(self.decl.source, key))
    }

    /// As [`StreamWriter::begin_unit`], with the result of [`SnapshotWriter::find_unit`].
    pub fn begin_found_unit(&mut self, found: Option<FoundUnit>) -> Result<UnitWork, Stopped> {
        self.end_chunk()?;
        Ok(match found {
            Some(FoundUnit::Complete(unit)) => {
                self.send(Body::Reused(unit))?;
                UnitWork::Nothing
            }
            Some(FoundUnit::File(file)) => UnitWork::Chunks(file),
            None => UnitWork::Everything,
        })
    }

    /// Continues the stream with a chunk of [`UnitWork::Chunks`].
    pub fn reuse_chunk(&mut self, chunk: ReusedChunk) -> Result<(), Stopped> {
        self.end_chunk()?;
        self.send(Body::ReusedChunk(chunk))
    }

    /// Begins a small chunk with the next byte: the start or the end of the headers of a tar entry.
    pub fn mark_header(&mut self) {
        self.headers.push(self.sent + self.buffer.filled as u64);
    }

    /// Adds an entry of a tar stream to the path index. `headers` are its tar headers.
    pub fn end_entry(&mut self, entry: &PathEntry, headers: &[u8]) {
        self.unit.file_hash = entry.hash.filter(|_| self.unit.index.is_empty());
        entry.write(&mut self.unit.index);
        self.unit.tar_len += entry.tar_len;
        let data = blake3::Hash::from(entry.hash.unwrap_or_default());
        // A restored top directory can keep its own owner and permissions.
        if entry.path != b"./" {
            self.unit.content += self.output.content_key.entry(headers, &data);
        }
    }

    /// Ends a unit that was written.
    pub fn end_unit(&mut self, key: [u8; 32]) -> Result<(), Stopped> {
        self.send_unit(Some(key))
    }

    /// Ends a unit that must not be reused, because it changed while it was read.
    pub fn abandon_unit(&mut self) -> Result<(), Stopped> {
        self.send_unit(None)
    }

    fn send_unit(&mut self, key: Option<[u8; 32]>) -> Result<(), Stopped> {
        self.end_chunk()?;
        let unit = UnitEnd {
            key,
            ..mem::take(&mut self.unit)
        };
        self.send(Body::UnitEnd(unit))
    }

    /// Ends the stream with the part after the rows, which is empty or one line.
    pub fn finish(mut self, tail: &[u8]) -> Result<(), Stopped> {
        self.write(tail)?;
        let mut rest = self.buffer.take();
        while !rest.is_empty() {
            let chunk = self.take_chunk(&mut rest);
            let other_lines = if rest.is_empty() {
                count_lines(tail)
            } else {
                0
            };
            self.send_chunk(chunk, other_lines)?;
        }
        let end = StreamEnd {
            decl: self.decl.clone(),
            head: self.head,
            tail: u32::try_from(tail.len()).map_err(|_| Stopped)?,
            last_line: self
                .long_line
                .take()
                .map_or_else(Default::default, |line| line.finish()),
            front: mem::take(&mut self.front),
        };
        self.send(Body::End(end))
    }

    /// Ends a tar stream with headers that belong before everything else, because they depend on it. They must be shorter
    /// than a chunk.
    pub fn finish_with_front(mut self, front: Vec<u8>) -> Result<(), Stopped> {
        self.front = front;
        self.finish(b"")
    }

    /// Ends the current chunk, so that the next byte begins a new one.
    pub fn end_chunk(&mut self) -> Result<(), Stopped> {
        self.send_chunks(0)
    }

    /// Sends chunks until the rest is empty or shorter than `rest_min` bytes.
    fn send_chunks(&mut self, rest_min: usize) -> Result<(), Stopped> {
        let mut rest = self.buffer.take();
        while !rest.is_empty() && rest.len() >= rest_min {
            let chunk = self.take_chunk(&mut rest);
            self.send_chunk(chunk, 0)?;
        }
        self.buffer.put_back(&rest);
        Ok(())
    }

    /// Removes the first chunk from `rest`.
    fn take_chunk(&self, rest: &mut Bytes) -> Bytes {
        rest.split_to(self.output.chunker.first_len(rest, self.boundary))
    }

    fn send_chunk(&mut self, bytes: Bytes, other_lines: u32) -> Result<(), Stopped> {
        let rows = if self.counts_rows {
            let all = count_lines(&bytes);
            let head = self.head_lines_pending.min(all);
            self.head_lines_pending -= head;
            (all - head).saturating_sub(other_lines)
        } else {
            0
        };
        let layout = match self.boundary {
            Boundary::Row => self.line_layout(&bytes),
            Boundary::Byte => self.tree_layout(bytes.len()),
        };
        self.sent += bytes.len() as u64;
        self.send(Body::Chunk(Chunk {
            bytes,
            rows,
            layout,
        }))
    }

    /// Hashes the lines that begin or end outside of the chunk.
    fn line_layout(&mut self, bytes: &[u8]) -> ChunkLayout {
        let begins_in_line = self.long_line.is_some();
        let mut ended = None;
        let mut rest = bytes;
        if let Some(line) = &mut self.long_line {
            let end = memchr::memchr(b'\n', bytes).map(|newline| newline + 1);
            line.update(&bytes[..end.unwrap_or(bytes.len())]);
            let Some(end) = end else {
                return ChunkLayout::Lines {
                    begins_in_line,
                    long_line: None,
                };
            };
            ended = self.long_line.take().map(|line| line.finish());
            rest = &bytes[end..];
        }
        let begun = memchr::memrchr(b'\n', rest).map_or(0, |newline| newline + 1);
        if begun < rest.len() {
            let mut line = self.output.content_key.long_item();
            line.update(&rest[begun..]);
            self.long_line = Some(line);
        }
        ChunkLayout::Lines {
            begins_in_line,
            long_line: ended,
        }
    }

    fn tree_layout(&mut self, len: usize) -> ChunkLayout {
        let end = self.sent + len as u64;
        let later = self.headers.partition_point(|&header| header < end);
        let offset = |header: u64| u32::try_from(header - self.sent).expect("within a chunk");
        let headers = self.headers.drain(..later).map(offset).collect();
        ChunkLayout::Tree { headers }
    }

    fn send(&mut self, body: Body) -> Result<(), Stopped> {
        if let (Some(announcements), 0) = (&self.output.announcements, self.index) {
            let announced = announcements.send((self.decl.clone(), self.head));
            announced.map_err(|_| Stopped)?;
        }
        let message = Message {
            source: self.decl.source,
            stream: self.stream,
            index: self.index,
            body,
        };
        self.index += 1;
        self.output.chunks.send(message).map_err(|_| Stopped)
    }
}

fn count_lines(bytes: &[u8]) -> u32 {
    u32::try_from(memchr::memchr_iter(b'\n', bytes).count()).unwrap_or(u32::MAX)
}

/// Returns the name of the file in which `recover.sh` collects the streams of a source: `0-name.ext`, in ASCII.
#[must_use]
pub fn recovery_file(source: u32, name: &str, extension: &str) -> String {
    let safe = |c: char| {
        if c.is_ascii_alphanumeric() || matches!(c, '.' | '_' | '-') {
            c
        } else {
            '_'
        }
    };
    let name: String = name.chars().take(64).map(safe).collect();
    format!("{source}-{name}.{extension}")
}
