//! Looks up chunks in the store, and computes the fingerprints of those that are new or changed.

use crossbeam_channel::{Receiver, Sender};
use protocol::{
    content::{ContentHash, ContentKey},
    fingerprint::{Fingerprinter, SmallChunk},
};

use super::{ExportError, known::KnownData};
use crate::{
    catalog::reuse::ChunkKey,
    home::ClassSecrets,
    reusable::{KnownChunk, KnownUnit, ReusedChunk, StoredRange},
    writing::{Body, Chunk, ChunkLayout, Message, StreamEnd, UnitEnd},
};

/// Message of a stream, in which the chunk was looked up.
pub(super) struct Recognized {
    pub(super) source: u32,
    pub(super) stream: u32,
    pub(super) index: u64,
    pub(super) body: RecognizedBody,
}

pub(super) enum RecognizedBody {
    Chunk(RecognizedChunk),
    Reused(Box<KnownUnit>),
    ReusedChunk(ReusedChunk),
    UnitEnd(RecognizedUnit),
    End(StreamEnd),
}

pub(super) struct RecognizedUnit {
    pub(super) end: UnitEnd,
    /// Key of the part of the path index.
    pub(super) index_key: ChunkKey,
    pub(super) known_index: Option<StoredRange>,
}

pub(super) struct RecognizedChunk {
    pub(super) key: ChunkKey,
    pub(super) rows: u32,
    /// True if the chunk continues the last line of the one before it.
    pub(super) begins_in_line: bool,
    /// Content hash of this line, if it ends here.
    pub(super) long_line: ContentHash,
    pub(super) data: ChunkData,
}

pub(super) enum ChunkData {
    Known(KnownChunk),
    New(NewChunk),
}

pub(super) struct NewChunk {
    pub(super) bytes: bytes::Bytes,
    /// BLAKE3 hash of the bytes.
    pub(super) hash: blake3::Hash,
    /// Sum of the content hashes of the whole lines in the chunk.
    pub(super) content: ContentHash,
    pub(super) small_chunks: Vec<SmallChunk>,
}

/// Derives the keys of chunks and units.
pub(super) struct Recognizer<'a> {
    known: &'a KnownData<'a>,
    key: &'a [u8; 32],
    content: ContentKey,
    fingerprinter: Fingerprinter,
    /// Identity of each source, by its number.
    sources: &'a [u64],
}

impl<'a> Recognizer<'a> {
    pub(super) fn new(
        known: &'a KnownData<'a>,
        secrets: &'a ClassSecrets,
        sources: &'a [u64],
    ) -> Self {
        Self {
            known,
            key: &secrets.chunks,
            content: ContentKey::new(secrets.content),
            fingerprinter: Fingerprinter::new(&secrets.fingerprints),
            sources,
        }
    }

    /// Looks up chunks until the channel is closed.
    pub(super) fn work(
        &self,
        messages: &Receiver<Message>,
        recognized: &Sender<Recognized>,
    ) -> Result<(), ExportError> {
        for message in messages {
            let source = self.sources[message.source as usize];
            let body = match message.body {
                Body::Chunk(chunk) => RecognizedBody::Chunk(self.chunk(chunk, source)?),
                Body::Reused(unit) => RecognizedBody::Reused(unit),
                Body::ReusedChunk(chunk) => RecognizedBody::ReusedChunk(chunk),
                Body::UnitEnd(end) => RecognizedBody::UnitEnd(self.unit(end, source)?),
                Body::End(end) => RecognizedBody::End(end),
            };
            let message = Recognized {
                source: message.source,
                stream: message.stream,
                index: message.index,
                body,
            };
            if recognized.send(message).is_err() {
                break;
            }
        }
        Ok(())
    }

    fn chunk(&self, chunk: Chunk, source: u64) -> Result<RecognizedChunk, ExportError> {
        let hash = blake3::hash(&chunk.bytes);
        let key = self.key(&hash, &chunk.layout);
        let (begins_in_line, long_line) = match chunk.layout {
            ChunkLayout::Lines {
                begins_in_line,
                long_line,
            } => (begins_in_line, long_line.unwrap_or_default()),
            ChunkLayout::Tree { .. } => (false, ContentHash::default()),
        };
        let data = match self.known.chunk(&key, source)? {
            Some(known) => ChunkData::Known(known),
            None => ChunkData::New(self.new_chunk(chunk.bytes, hash, &chunk.layout)),
        };
        Ok(RecognizedChunk {
            key,
            rows: chunk.rows,
            begins_in_line,
            long_line,
            data,
        })
    }

    fn unit(&self, end: UnitEnd, source: u64) -> Result<RecognizedUnit, ExportError> {
        let index_key = self.key_of(&blake3::hash(&end.index), 3);
        let known = self.known.chunk(&index_key, source)?;
        Ok(RecognizedUnit {
            end,
            index_key,
            known_index: known.and_then(|known| known.ranges.first().copied()),
        })
    }

    /// Returns the key of a chunk. Chunks with equal bytes have different keys if their content hashes differ.
    fn key(&self, hash: &blake3::Hash, layout: &ChunkLayout) -> ChunkKey {
        let layout = match layout {
            ChunkLayout::Lines {
                begins_in_line: false,
                ..
            } => 0,
            ChunkLayout::Lines {
                begins_in_line: true,
                ..
            } => 1,
            ChunkLayout::Tree { .. } => 2,
        };
        self.key_of(hash, layout)
    }

    fn key_of(&self, hash: &blake3::Hash, layout: u8) -> ChunkKey {
        let mut input = [0; 33];
        input[..32].copy_from_slice(hash.as_bytes());
        input[32] = layout;
        let hash = blake3::keyed_hash(self.key, &input);
        let (halves, _) = hash.as_bytes().as_chunks();
        halves[0]
    }

    fn new_chunk(&self, bytes: bytes::Bytes, hash: blake3::Hash, layout: &ChunkLayout) -> NewChunk {
        let mut small_chunks = Vec::with_capacity(bytes.len() / 400);
        let content = match layout {
            ChunkLayout::Lines { begins_in_line, .. } => {
                let chunks = &mut small_chunks;
                self.fingerprinter
                    .lines(&bytes, *begins_in_line, &self.content, chunks)
            }
            ChunkLayout::Tree { headers } => {
                self.fingerprinter.tree(&bytes, headers, &mut small_chunks);
                ContentHash::default()
            }
        };
        NewChunk {
            bytes,
            hash,
            content,
            small_chunks,
        }
    }
}
