//! Reads the entries of a path index in order.

use std::ops::Range;

use protocol::{manifest::Stream, paths::PathEntry};

use super::ContentsError;
use crate::{
    blocks::Blocks,
    format1,
    open::OpenSnapshot,
    progress::Progress,
    reading::{self, Excerpt, Item},
};

/// Entry of a file tree, and its place in the archive.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IndexedEntry {
    pub entry: PathEntry,
    /// Offset of its first header in the archive.
    pub offset: u64,
}

impl IndexedEntry {
    /// Returns the place of the entry in the archive.
    #[must_use]
    pub fn range(&self) -> Range<u64> {
        self.offset..self.offset.saturating_add(self.entry.tar_len)
    }
}

/// Consecutive entries of a path index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct IndexPart {
    /// Place of the lines in the index.
    pub(super) lines: Range<u64>,
    /// Offset of the first entry in the archive.
    pub(super) offset: u64,
}

impl IndexPart {
    pub(super) const ALL: Self = Self {
        lines: 0..u64::MAX,
        offset: 0,
    };
}

/// Function that returns the next whole lines of a path index, or `None` at its end.
type NextLines<'a> = dyn FnMut() -> Result<Option<Vec<u8>>, ContentsError> + 'a;

/// Iterates over the entries of a path index.
pub(crate) struct EntryReader<'a> {
    next_lines: &'a mut NextLines<'a>,
    stream: &'a Stream,
    bytes: Vec<u8>,
    at: usize,
    offset: u64,
    /// Places of the entries that are skipped.
    erased: &'a [Range<u64>],
    has_ended: bool,
}

impl EntryReader<'_> {
    /// Returns the next entry, or `None` at the end.
    ///
    /// # Errors
    /// The index is damaged, or the user interrupts.
    pub(crate) fn next_entry(&mut self) -> Result<Option<IndexedEntry>, ContentsError> {
        while let Some(line) = self.next_line()? {
            let Ok(entry) = PathEntry::parse(line) else {
                return Err(malformed(self.stream));
            };
            let offset = self.offset;
            self.offset = offset.saturating_add(entry.tar_len);
            if (self.erased)
                .binary_search_by_key(&offset, |range| range.start)
                .is_err()
            {
                return Ok(Some(IndexedEntry { entry, offset }));
            }
        }
        Ok(None)
    }

    /// Returns the next line with its newline, or `None` at the end.
    pub(super) fn next_line(&mut self) -> Result<Option<&[u8]>, ContentsError> {
        while self.at == self.bytes.len() {
            if self.has_ended {
                return Ok(None);
            }
            match (self.next_lines)()? {
                Some(bytes) => (self.bytes, self.at) = (bytes, 0),
                None => self.has_ended = true,
            }
        }
        let rest = &self.bytes[self.at..];
        // Each part consists of whole lines.
        let end = memchr::memchr(b'\n', rest).ok_or_else(|| malformed(self.stream))?;
        self.at += end + 1;
        Ok(Some(&rest[..=end]))
    }
}

pub(super) fn malformed(stream: &Stream) -> ContentsError {
    ContentsError::Malformed {
        stream: stream.meta.name.clone(),
    }
}

/// Returns the path index of a file tree as a stream. It is empty if the tree has none.
fn index_of(tree: &Stream) -> Stream {
    tree.path_index().unwrap_or_else(|| Stream {
        lists: Vec::new(),
        ..tree.clone()
    })
}

/// Calls `body` with the entries of a file tree. Segments are read ahead, so that the first entries come early.
pub(super) fn read_entries<R>(
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    tree: &Stream,
    progress: &Progress,
    body: impl FnOnce(&mut EntryReader<'_>) -> R,
) -> R {
    read_part(blocks, snapshot, tree, &IndexPart::ALL, progress, body)
}

/// Calls `body` with the entries in a part of the index of a file tree.
pub(super) fn read_part<R>(
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    tree: &Stream,
    part: &IndexPart,
    progress: &Progress,
    body: impl FnOnce(&mut EntryReader<'_>) -> R,
) -> R {
    read_lines(
        blocks,
        snapshot,
        tree,
        std::slice::from_ref(&part.lines),
        progress,
        |reader| {
            reader.offset = part.offset;
            body(reader)
        },
    )
}

/// Calls `body` with the entries at some places of the index. Their offsets are meaningless if there are several places.
pub(crate) fn read_lines<R>(
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    tree: &Stream,
    places: &[Range<u64>],
    progress: &Progress,
    body: impl FnOnce(&mut EntryReader<'_>) -> R,
) -> R {
    let read = |next_lines: &mut NextLines<'_>| {
        body(&mut EntryReader {
            next_lines: &mut || next_lines(),
            stream: tree,
            bytes: Vec::new(),
            at: 0,
            offset: 0,
            erased: snapshot.erased_entries(tree),
            has_ended: false,
        })
    };
    match format1::path_index(blocks, snapshot, tree, progress) {
        Ok(None) => {}
        Ok(Some(derived)) => {
            let mut parts = derived.lines(places);
            return read(&mut || Ok(parts.next().map(<[u8]>::to_vec)));
        }
        Err(failure) => {
            let mut failure = Some(failure);
            return read(&mut || Err(failure.take().unwrap_or_else(|| malformed(tree))));
        }
    }
    let index = index_of(tree);
    let excerpt = Excerpt {
        stream: &index,
        ranges: Some(places),
    };
    reading::read_streams(
        blocks,
        &snapshot.identities,
        &[excerpt],
        &|_, _| true,
        progress,
        |parts| {
            read(&mut || match parts.next_item()? {
                Some(Item::Data { bytes, .. }) => Ok(Some(bytes)),
                Some(Item::Skipped(_)) => Ok(Some(Vec::new())),
                Some(Item::End) => Ok(None),
                Some(Item::Damaged(damage)) => Err(ContentsError::Damaged(damage)),
                None => Err(ContentsError::Interrupted),
            })
        },
    )
}
