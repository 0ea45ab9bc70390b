//! Finds entries of a file tree by path, by directory and by offset, with only a few parts of its index in memory.

use std::sync::{Arc, OnceLock};

use protocol::{
    manifest::Stream,
    paths::{PathEntry, PathKind},
};

use super::{
    SeekableSnapshot, SeekableStream,
    stream::{ENTRY_COST, position, with_offsets},
};
use crate::{
    contents::{IndexedEntry, PlacedPart, index_parts, tree_order},
    derived_index::DerivedIndex,
    format1,
    reading::{ContentsError, SegmentKey},
};

/// Maximum length in bytes of an index that is read completely when it is opened: about 30,000 files.
const SURVEYED_LEN_MAX: u64 = 4 << 20;

/// Segment, offset and length of some lines, and the offset and length of their entries in the archive.
pub(super) type PageKey = (SegmentKey, u32, u32, u64, u64);

/// Path index of a file tree. Paths begin with `.`, which is the root, and never end in a slash.
pub struct SeekableIndex {
    lines: Arc<SeekableStream>,
    derived: Option<Arc<DerivedIndex>>,
    /// Parts by the offsets of their first entries in the archive.
    parts: Vec<(u64, PlacedPart)>,
    first_paths: Vec<OnceLock<Vec<u8>>>,
    /// False if another program wrote the entries in another order. Each search then reads all of them.
    is_sorted: bool,
    hard_links: Vec<u64>,
    /// Offsets of the entries of erased persons, which no search finds.
    erased: Vec<u64>,
}

impl SeekableIndex {
    /// Offsets of entries are different multiples of this number.
    pub const ALIGNMENT: u64 = 512;

    pub fn open(origin: &Arc<SeekableSnapshot>, tree: &Stream) -> Result<Self, ContentsError> {
        let (blocks, progress) = (&*origin.blocks, &origin.seeker.progress);
        let parts = index_parts(blocks, &origin.snapshot, tree, progress)?;
        let len = parts.last().map_or(0, |part| part.lines().end);
        let mut index = Self {
            lines: SeekableStream::new(origin, &tree.meta.name, &tree.index),
            derived: format1::path_index(blocks, &origin.snapshot, tree, progress)?,
            first_paths: vec![OnceLock::new(); parts.len()],
            parts: with_offsets(parts, |part| part.extent.covers),
            is_sorted: true,
            hard_links: Vec::new(),
            erased: (origin.snapshot.erased_entries(tree).iter())
                .map(|range| range.start)
                .collect(),
        };
        if len <= SURVEYED_LEN_MAX || index.derived.is_some() {
            index.lines.read_ahead(0..len);
            index.survey();
        }
        Ok(index)
    }

    /// Returns the offsets of the hard links, or none if the index is too large to look for them.
    #[must_use]
    pub fn hard_links(&self) -> &[u64] {
        &self.hard_links
    }

    /// Returns the entry that begins at an offset of the archive.
    pub fn entry_at(&self, offset: u64) -> Result<Option<IndexedEntry>, ContentsError> {
        let Some(part) = position(&self.parts, offset) else {
            return Ok(None);
        };
        let page = self.page(part)?;
        let found = page.binary_search_by_key(&offset, |entry| entry.offset);
        Ok(found.ok().map(|at| page[at].clone()))
    }

    /// Returns true for the entry of an erased person.
    #[must_use]
    pub fn is_erased(&self, entry: &IndexedEntry) -> bool {
        self.erased.binary_search(&entry.offset).is_ok()
    }

    pub fn find(&self, path: &[u8]) -> Result<Option<IndexedEntry>, ContentsError> {
        Ok(self.find_any(path)?.filter(|found| !self.is_erased(found)))
    }

    /// Also finds the entry of an erased person, whose content a hard link can need.
    pub fn find_any(&self, path: &[u8]) -> Result<Option<IndexedEntry>, ContentsError> {
        if !self.is_sorted {
            return self.scan(0, |found| found == path);
        }
        let found = self.entry_at(self.seek(path)?)?;
        Ok(found.filter(|found| found.entry.path == path))
    }

    /// Returns the first entry of a directory, or the one that follows `previous`.
    pub fn next_in(
        &self,
        directory: &[u8],
        previous: Option<&IndexedEntry>,
    ) -> Result<Option<IndexedEntry>, ContentsError> {
        let mut next = self.any_next_in(directory, previous)?;
        while let Some(erased) = next.take_if(|entry| self.is_erased(entry)) {
            next = self.any_next_in(directory, Some(&erased))?;
        }
        Ok(next)
    }

    fn any_next_in(
        &self,
        directory: &[u8],
        previous: Option<&IndexedEntry>,
    ) -> Result<Option<IndexedEntry>, ContentsError> {
        let prefix = [directory, b"/"].concat();
        let is_child = |path: &[u8]| {
            let name = path.strip_prefix(&prefix[..]);
            name.is_some_and(|name| !name.contains(&b'/'))
        };
        let end = previous.map_or(0, |previous| previous.range().end);
        if !self.is_sorted {
            return self.scan(end, is_child);
        }
        let offset = match previous.map(|previous| &previous.entry) {
            None => self.seek(&prefix)?,
            // The lowest byte after the slash skips everything in the directory.
            Some(entry) if entry.kind == PathKind::Directory => {
                self.seek(&[&entry.path[..], &[1]].concat())?
            }
            Some(_) => end,
        };
        let Some(next) = self.entry_at(offset)? else {
            return Ok(None);
        };
        let path = &next.entry.path;
        let before = previous.map_or(directory, |previous| &previous.entry.path);
        // An error is better than a directory that lacks files.
        if tree_order(before, path).is_ge() || path.starts_with(&prefix) != is_child(path) {
            return Err(self.lines.malformed());
        }
        Ok(is_child(path).then_some(next))
    }

    /// Checks the order, and finds the hard links. Damage waits for the searches that it affects.
    fn survey(&mut self) {
        let (mut is_sorted, mut last) = (true, Vec::new());
        self.is_sorted = false;
        for part in 0..self.parts.len() {
            for found in self.page(part).unwrap_or_default().iter() {
                is_sorted &= tree_order(&last, &found.entry.path).is_lt();
                last.clone_from(&found.entry.path);
                if found.entry.kind == PathKind::HardLink {
                    self.hard_links.push(found.offset);
                }
            }
        }
        self.is_sorted = is_sorted;
    }

    /// Returns the offset of the first entry that does not come before a path.
    fn seek(&self, path: &[u8]) -> Result<u64, ContentsError> {
        let (mut start, mut end) = (0, self.parts.len());
        if end == 0 {
            return Ok(0);
        }
        while end - start > 1 {
            let middle = start.midpoint(end);
            match tree_order(self.first_path(middle)?, path).is_gt() {
                true => end = middle,
                false => start = middle,
            }
        }
        let page = self.page(start)?;
        let at = page.partition_point(|found| tree_order(&found.entry.path, path).is_lt());
        let before = page[..at].last();
        Ok(before.map_or(self.parts[start].0, |before| before.range().end))
    }

    /// Returns the first entry from an offset on whose path matches.
    fn scan(
        &self,
        offset: u64,
        matches: impl Fn(&[u8]) -> bool,
    ) -> Result<Option<IndexedEntry>, ContentsError> {
        for part in position(&self.parts, offset).unwrap_or(0)..self.parts.len() {
            let page = self.page(part)?;
            let rest = &page[page.partition_point(|found| found.offset < offset)..];
            if let Some(found) = rest.iter().find(|found| matches(&found.entry.path)) {
                return Ok(Some(found.clone()));
            }
        }
        Ok(None)
    }

    fn first_path(&self, part: usize) -> Result<&[u8], ContentsError> {
        if let Some(path) = self.first_paths[part].get() {
            return Ok(path);
        }
        let page = self.page(part)?;
        let first = page.first().ok_or_else(|| self.lines.malformed())?;
        Ok(self.first_paths[part].get_or_init(|| first.entry.path.clone()))
    }

    /// Returns the entries of a part.
    fn page(&self, number: usize) -> Result<Arc<Vec<IndexedEntry>>, ContentsError> {
        let (offset, part) = self.parts[number];
        let extent = part.extent;
        let segment = SegmentKey::of(&extent.segment);
        let key = (segment, extent.offset, extent.len, offset, extent.covers);
        let weight = ENTRY_COST + 2 * u64::from(extent.len);
        self.lines.origin.seeker.pages.load(key, weight, || {
            let mut lines = Vec::new();
            match &self.derived {
                Some(derived) => lines.clone_from(&derived.0[number].lines),
                None => self.lines.read(part.lines(), &mut lines)?,
            }
            let is_before = |a: &IndexedEntry, b: &IndexedEntry| {
                tree_order(&a.entry.path, &b.entry.path).is_lt()
            };
            parse(&lines, offset, extent.covers)
                .filter(|page| !self.is_sorted || page.is_sorted_by(is_before))
                .ok_or_else(|| self.lines.malformed())
        })
    }
}

/// Parses the lines for `len` bytes of the archive. Refuses names that a directory cannot have.
fn parse(lines: &[u8], start: u64, len: u64) -> Option<Vec<IndexedEntry>> {
    let (mut page, mut offset) = (Vec::new(), start);
    for line in lines.split_inclusive(|&byte| byte == b'\n') {
        let mut entry = PathEntry::parse(line).ok()?;
        entry.path.pop_if(|last| *last == b'/');
        let mut names = entry.path.split(|&byte| byte == b'/');
        let is_valid = matches!(names.next(), Some(b"."))
            && names.all(|name| !matches!(name, b"" | b"." | b"..") && !name.contains(&0))
            && entry.tar_len > 0
            && offset.is_multiple_of(SeekableIndex::ALIGNMENT);
        let next = offset.checked_add(entry.tar_len).filter(|_| is_valid)?;
        page.push(IndexedEntry { entry, offset });
        offset = next;
    }
    page.shrink_to_fit();
    (offset - start == len).then_some(page)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refuses_names_that_a_directory_cannot_have() {
        let is_valid =
            |path| parse(format!("d 755 0 1 512 - {path}\n").as_bytes(), 0, 512).is_some();
        assert_eq!(["./", "./a/", "./a/..b/"].map(is_valid), [true; 3]);
        assert_eq!(
            ["/a/", "./../", "./a//b", "./a\0"].map(is_valid),
            [false; 4]
        );
    }
}
