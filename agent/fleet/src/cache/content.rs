//! A file as the database has it: full chunks in rows of their own, and a header with the rest.
//!
//! So a small file is one row, and an append rewrites at most one chunk.

use std::{
    fs::Metadata,
    io::{self, Read, Seek, SeekFrom, Write},
    time::{Duration, SystemTime},
};

use blake3::Hash;
use system::{Status, Time};
use tempfile::SpooledTempFile;

/// A row with this many bytes just fits into a page of PostgreSQL, which would otherwise cut it into five.
pub(super) const CHUNK_SIZE: u64 = 7936;
const SPOOL_MEMORY_MAX: usize = 1 << 20;

/// The plaintext of a row of `souverain.files`.
#[derive(Debug, PartialEq, Eq)]
pub struct Header {
    pub(super) is_directory: bool,
    pub(super) modified_ns: u64,
    pub(super) chunks: u32,
    pub(super) tail: Vec<u8>,
}

impl Header {
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let kind = [u8::from(self.is_directory)];
        [
            &kind[..],
            &self.modified_ns.to_be_bytes(),
            &self.chunks.to_be_bytes(),
            &self.tail,
        ]
        .concat()
    }

    #[must_use]
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let (kind, rest) = bytes.split_first()?;
        let (modified_ns, rest) = rest.split_first_chunk()?;
        let (chunks, tail) = rest.split_first_chunk()?;
        (*kind < 2 && (tail.len() as u64) < CHUNK_SIZE).then(|| Self {
            is_directory: *kind == 1,
            modified_ns: u64::from_be_bytes(*modified_ns),
            chunks: u32::from_be_bytes(*chunks),
            tail: tail.to_vec(),
        })
    }
}

/// The hashes of a file.
#[derive(Clone)]
pub(super) struct Content {
    pub(super) chunks: Vec<Hash>,
    pub(super) digest: Hash,
}

impl Content {
    pub(super) fn new(header: &Header, chunks: Vec<Hash>) -> Self {
        let mut hasher = blake3::Hasher::new();
        hasher
            .update(&[u8::from(header.is_directory)])
            .update(&header.chunks.to_be_bytes());
        for chunk in &chunks {
            hasher.update(chunk.as_bytes());
        }
        Self {
            digest: hasher.update(&header.tail).finalize(),
            chunks,
        }
    }
}

/// A new state of a file, relative to the committed one.
pub(super) struct Update {
    pub(super) header: Header,
    pub(super) content: Content,
    /// The number of each chunk that differs, and its position in the [`Spool`].
    pub(super) new_chunks: Vec<(u64, u64)>,
    /// A local file with this stamp has the new content.
    pub(super) stamp: Option<Stamp>,
}

/// Holds the changed chunks of one transfer, so that a large file needs little memory.
pub(super) struct Spool(SpooledTempFile);

impl Spool {
    pub(super) fn new(directory: &std::path::Path) -> Self {
        Self(tempfile::spooled_tempfile_in(SPOOL_MEMORY_MAX, directory))
    }

    pub(super) fn push(&mut self, chunk: &[u8]) -> io::Result<u64> {
        let position = self.0.seek(SeekFrom::End(0))?;
        self.0.write_all(chunk)?;
        Ok(position)
    }

    pub(super) fn chunk(&mut self, position: u64) -> io::Result<Vec<u8>> {
        read_at(&mut self.0, position, CHUNK_SIZE)
    }
}

pub(super) fn read_at(
    file: &mut (impl Read + Seek),
    position: u64,
    size: u64,
) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; size as usize];
    file.seek(SeekFrom::Start(position))?;
    file.read_exact(&mut bytes)?;
    Ok(bytes)
}

/// Metadata that changes with the content of a local file. All directories have the same.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Stamp {
    pub(super) is_file: bool,
    inode: u64,
    size: u64,
    changed: Duration,
    /// A download sets an earlier time, which the next write replaces.
    modified: Duration,
}

impl Stamp {
    pub(super) fn of(metadata: &Metadata) -> Self {
        if metadata.is_dir() {
            return Self::default();
        }
        let time = |time: Time| Duration::new(time.seconds.unsigned_abs(), time.nanos);
        let found = Status::from(metadata);
        Self {
            is_file: true,
            inode: found.inode,
            size: metadata.len(),
            changed: time(found.changed),
            modified: time(found.modified),
        }
    }

    /// Returns the stamp if every write after `now` changes it. Two writes in one tick of the clock can leave the same.
    pub(super) fn settled(self, now: SystemTime) -> Option<Self> {
        let tick = Duration::from_millis(if self.changed.subsec_nanos() == 0 {
            2000
        } else {
            20
        });
        (SystemTime::UNIX_EPOCH + self.changed.min(self.modified) + tick < now).then_some(self)
    }
}
