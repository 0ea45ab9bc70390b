//! Searches many snapshots for files. Parts of path indexes that snapshots share are read and searched once.

use std::collections::HashMap;

use protocol::{list::Extent, paths::PathEntry};

use super::{
    ContentsError, Item, PathPattern,
    entries::{EntryReader, malformed, read_entries, read_lines},
    search::{PlacedPart, index_parts},
};
use crate::{blocks::Blocks, open::OpenSnapshot, progress::Progress};

/// Version of a file, and the snapshots that have it.
#[derive(Clone, Debug)]
pub struct FileVersion {
    /// Name as `souverain ls` prints it.
    pub name: Vec<u8>,
    /// The file in the first of these snapshots. Others can have another time or mode.
    pub entry: PathEntry,
    /// Numbers of the first and the last snapshot that have it.
    pub first: usize,
    pub last: usize,
}

/// Place of lines in a segment, and the names of the tree that they belong to.
type PartKey = (Vec<String>, [u8; 32], u32, u32);

/// A file tree to search.
struct SearchedTree<'a> {
    item: &'a Item<'a>,
    /// Texts that can precede the path of a file in the pattern.
    prefixes: Vec<String>,
}

impl SearchedTree<'_> {
    /// Returns the key of a part of the path index. Trees with the same names give the same result for it.
    fn key(&self, extent: &Extent) -> PartKey {
        let mut names = self.prefixes.clone();
        names.push(self.item.name.clone());
        (names, extent.segment.block, extent.offset, extent.len)
    }
}

/// A search in several snapshots.
#[derive(Debug)]
pub struct Search<'a> {
    pattern: &'a PathPattern,
    versions: Vec<FileVersion>,
    /// Numbers of the versions by name and content.
    numbers: HashMap<(Vec<u8>, String), usize>,
    /// Versions in each part of an index that was searched.
    parts: HashMap<PartKey, Box<[usize]>>,
}

impl<'a> Search<'a> {
    #[must_use]
    pub fn new(pattern: &'a PathPattern) -> Self {
        Self {
            pattern,
            versions: Vec::new(),
            numbers: HashMap::new(),
            parts: HashMap::new(),
        }
    }

    /// Searches some file trees of the next snapshot. `locations` has the path of each source, if it is known. `number` names
    /// the snapshot in the result.
    ///
    /// # Errors
    /// A path index is damaged, or the user interrupts.
    pub fn add(
        &mut self,
        blocks: &dyn Blocks,
        snapshot: &OpenSnapshot,
        trees: &[Item<'_>],
        locations: &[Option<String>],
        number: usize,
        progress: &Progress,
    ) -> Result<(), ContentsError> {
        for item in trees {
            let source = item.stream.meta.source as usize;
            let location = locations.get(source).and_then(Option::as_deref);
            let tree = &SearchedTree {
                item,
                prefixes: self.prefixes(&snapshot.manifest.sources[source].name, location),
            };
            let stream = item.stream;
            // Erasures differ between the snapshots that share a part.
            if !snapshot.erased_entries(stream).is_empty() {
                read_entries(blocks, snapshot, stream, progress, |entries| {
                    while let Some(found) = entries.next_entry()? {
                        if let Some(version) = self.version(found.entry, tree, number) {
                            self.versions[version].last = number;
                        }
                    }
                    Ok::<_, ContentsError>(())
                })?;
                continue;
            }

            let parts = index_parts(blocks, snapshot, stream, progress)?;
            let is_new = |part: &&PlacedPart| !self.parts.contains_key(&tree.key(&part.extent));
            let new: Vec<PlacedPart> = parts.iter().filter(is_new).copied().collect();
            if !new.is_empty() {
                let places: Vec<_> = new.iter().map(PlacedPart::lines).collect();
                read_lines(blocks, snapshot, stream, &places, progress, |lines| {
                    new.iter().try_for_each(|part| {
                        let found = self.search_part(lines, tree, part, number)?;
                        self.parts.insert(tree.key(&part.extent), found.into());
                        Ok::<_, ContentsError>(())
                    })
                })?;
            }
            for part in &parts {
                for &version in &self.parts[&tree.key(&part.extent)] {
                    self.versions[version].last = number;
                }
            }
        }
        Ok(())
    }

    /// Returns the versions that were found, sorted by name and age.
    #[must_use]
    pub fn finish(mut self) -> Vec<FileVersion> {
        self.versions
            .sort_by(|a, b| (&a.name, a.first).cmp(&(&b.name, b.first)));
        self.versions
    }

    /// Returns the texts that can precede the path of a file in the pattern: the name of the source or nothing, and the location
    /// of the source for an absolute path.
    fn prefixes(&self, source: &str, location: Option<&str>) -> Vec<String> {
        if !self.pattern.is_absolute() {
            return vec![String::new(), format!("{source}/")];
        }
        let prefix = |location: &str| format!("{}/", location.trim_end_matches('/'));
        location.map(prefix).into_iter().collect()
    }

    fn search_part(
        &mut self,
        lines: &mut EntryReader<'_>,
        tree: &SearchedTree<'_>,
        part: &PlacedPart,
        number: usize,
    ) -> Result<Vec<usize>, ContentsError> {
        let mut found = Vec::new();
        let mut left = part.extent.len as usize;
        while left > 0 {
            let malformed = || malformed(tree.item.stream);
            let line = lines.next_line()?.ok_or_else(malformed)?;
            left = left.checked_sub(line.len()).ok_or_else(malformed)?;
            if self.may_match(line, tree) {
                let entry = PathEntry::parse(line).map_err(|_| malformed())?;
                found.extend(self.version(entry, tree, number));
            }
        }
        Ok(found)
    }

    /// Fast check without parsing the line: can return a false positive, never a false negative.
    fn may_match(&self, line: &[u8], tree: &SearchedTree<'_>) -> bool {
        let path = memchr::memchr_iter(b' ', line)
            .nth(5)
            .map(|space| &line[space + 1..]);
        match path {
            Some(path) if !path.contains(&b'\\') => {
                self.is_match(path.strip_suffix(b"\n").unwrap_or(path), tree)
            }
            _ => true,
        }
    }

    /// Returns true if the pattern matches a path in the archive, with any of the prefixes.
    fn is_match(&self, path: &[u8], tree: &SearchedTree<'_>) -> bool {
        let path = path.strip_prefix(b"./").unwrap_or(path);
        let path = path.strip_suffix(b"/").unwrap_or(path);
        tree.prefixes.iter().any(|prefix| match prefix.as_str() {
            "" => self.pattern.matches_anywhere(path),
            prefix => {
                let name = [prefix.as_bytes(), path].concat();
                let name = name.strip_suffix(b"/").unwrap_or(&name);
                self.pattern.matches_anywhere(name)
            }
        })
    }

    /// Returns the number of the version of an entry, if it matches the pattern.
    fn version(
        &mut self,
        entry: PathEntry,
        tree: &SearchedTree<'_>,
        number: usize,
    ) -> Option<usize> {
        if !self.is_match(&entry.path, tree) {
            return None;
        }
        let name = tree.item.name_of_path(&entry.path);
        // The times of directories change with every new file.
        let content = match entry.hash {
            Some(hash) => format!("{} {}", entry.size, blake3::Hash::from(hash)),
            None => entry.kind.to_string(),
        };
        let next = self.versions.len();
        let version = *self.numbers.entry((name.clone(), content)).or_insert(next);
        if version == next {
            self.versions.push(FileVersion {
                name,
                entry,
                first: number,
                last: number,
            });
        }
        Some(version)
    }
}
