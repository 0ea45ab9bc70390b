//! Reads single entries of a tar, and any range of their data.

use std::{
    io::{self, BufRead, Read},
    ops::Range,
    sync::Arc,
};

use protocol::paths::PathKind;
use snapshot::{
    contents::{ContentsError, IndexedEntry},
    seeking::SeekableStream,
    target::{Content, TargetError},
};

use super::{header::Kind, reader::Reader};
use crate::files::archive::{BLOCK_SIZE, Extent};

/// Entry of a tar, with the facts that only its headers have.
pub struct ArchivedFile {
    archive: Arc<SeekableStream>,
    /// Target of a link, or empty. That of a hard link is relative to the root.
    pub link: Vec<u8>,
    size: u64,
    /// Data between the holes, each with its offset in the archive.
    extents: Vec<(u64, Extent)>,
}

impl ArchivedFile {
    /// Reads the headers of an entry. Fails if they contradict the path index.
    pub fn open(
        archive: &Arc<SeekableStream>,
        indexed: &IndexedEntry,
    ) -> Result<Self, TargetError> {
        let (expected, name) = (&indexed.entry, archive.name());
        let mut headers = Headers {
            archive,
            unread: indexed.range(),
            block: Vec::new(),
        };
        let differs = || TargetError::hostile(name, "an entry differs from the path index");
        let entry = Reader::new(&mut headers, name, expected.tar_len, false).next()?;
        let entry = entry.ok_or_else(differs)?;
        let link = match (entry.kind, expected.kind) {
            (Kind::File, PathKind::File) if entry.size == expected.size => Vec::new(),
            (Kind::HardLink(link), PathKind::HardLink)
            | (Kind::Symlink(link), PathKind::Symlink) => link,
            _ => return Err(differs()),
        };
        let (mut at, mut extents) = (headers.unread.start, Vec::new());
        for extent in entry.extents {
            extents.push((at, extent));
            at = at.saturating_add(extent.len);
        }
        if expected.path.strip_prefix(b"./") != Some(&entry.path[..]) || at > headers.unread.end {
            return Err(differs());
        }
        Ok(Self {
            archive: archive.clone(),
            link,
            size: entry.size,
            extents,
        })
    }

    /// Returns `len` bytes of the file, or fewer at its end. Holes are zeros.
    pub fn read(&self, offset: u64, len: u32) -> Result<Vec<u8>, ContentsError> {
        let len = self.size.saturating_sub(offset).min(len.into());
        let (end, mut bytes) = (offset + len, Vec::with_capacity(len as usize));
        let first = (self.extents).partition_point(|(_, data)| data.offset + data.len <= offset);
        let extents = self.extents[first..].iter();
        for (at, data) in extents.take_while(|(_, data)| data.offset < end) {
            bytes.resize(data.offset.saturating_sub(offset) as usize, 0);
            let from = offset.saturating_sub(data.offset);
            let to = data.len.min(end - data.offset);
            self.archive.read(at + from..at + to, &mut bytes)?;
        }
        bytes.resize(len as usize, 0);
        Ok(bytes)
    }
}

/// Reads one block at a time, so that the unread part begins with the data.
struct Headers<'a> {
    archive: &'a Arc<SeekableStream>,
    unread: Range<u64>,
    block: Vec<u8>,
}

impl Read for Headers<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        let len = self.fill_buf()?.read(out)?;
        self.consume(len);
        Ok(len)
    }
}

impl BufRead for Headers<'_> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        if self.block.is_empty() {
            let Range { start, end } = self.unread;
            let block = start..end.min(start.saturating_add(BLOCK_SIZE as u64));
            let read = self.archive.read(block, &mut self.block);
            read.map_err(io::Error::other)?;
        }
        Ok(&self.block)
    }

    fn consume(&mut self, len: usize) {
        self.block.drain(..len);
        self.unread.start += len as u64;
    }
}

impl Content for Headers<'_> {
    fn gaps(&self) -> &[Range<u64>] {
        &[]
    }
}
