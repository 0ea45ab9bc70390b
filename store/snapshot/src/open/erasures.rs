//! Applies the erased rows of a snapshot to its streams.

use std::{borrow::Cow, collections::HashSet, io::BufRead, ops::Range};

use protocol::{
    content::ContentHash,
    manifest::{Stream, StreamKind, StreamMeta},
};

use super::OpenSnapshot;
use crate::erased::{Change, Changes, LinkedFile, RowChanges, WithoutErased};
use crate::reading::Excerpt;

impl OpenSnapshot {
    /// Applies changes to all later restores of this snapshot. Only the first call has an effect.
    pub fn erase(&self, changes: Changes) {
        self.erased.0.get_or_init(|| changes);
    }

    /// Returns the number of rows of a stream that a restore deletes or overwrites.
    #[must_use]
    pub fn erased_rows(&self, stream: &Stream) -> u64 {
        let changes = self.changes(stream).into_iter();
        changes
            .filter(|_| stream.meta.kind == StreamKind::Table)
            .flat_map(|all| all.lines.values())
            .map(|change| change.count)
            .sum()
    }

    /// Returns true for a table that is part of an index which a restore builds again.
    #[must_use]
    pub fn is_rebuilt(&self, stream: &Stream) -> bool {
        self.changes(stream).is_some_and(|all| all.is_rebuilt)
    }

    /// Returns the number of files that a restore leaves out.
    #[must_use]
    pub fn erased_files(&self) -> u64 {
        let trees = self.erased.0.get().into_iter();
        trees
            .flat_map(|all| all.files.values())
            .map(|tree| tree.count)
            .sum()
    }

    /// Returns the places of the entries that a restore leaves out of a file tree, in their order.
    #[must_use]
    pub fn erased_entries(&self, stream: &Stream) -> &[Range<u64>] {
        let tree = (self.erased.0.get()).and_then(|all| all.files.get(&stream.meta.source));
        tree.map_or(&[], |tree| &tree.ranges)
    }

    /// Returns those of the [`OpenSnapshot::erased_entries`] that hard links need.
    #[must_use]
    pub fn linked_files(&self, stream: &Stream) -> &[LinkedFile] {
        let tree = (self.erased.0.get()).and_then(|all| all.files.get(&stream.meta.source));
        tree.map_or(&[], |tree| &tree.linked)
    }

    /// Returns the description of a stream, with the size, the rows and the content hash that it has without the erased rows.
    #[must_use]
    pub fn restored_meta<'s>(&self, stream: &'s Stream) -> Cow<'s, StreamMeta> {
        let Some(changes) = self.changes(stream) else {
            return Cow::Borrowed(&stream.meta);
        };
        let key = self.manifest.content_key();
        let mut meta = stream.meta.clone();
        let mut hash = blake3::Hash::from_hex(&meta.content)
            .map(ContentHash::from)
            .unwrap_or_default();
        for (old, Change { new, count }) in &changes.lines {
            for _ in 0..*count {
                hash = hash - key.item(old);
                meta.bytes = meta
                    .bytes
                    .saturating_sub(old.len() as u64)
                    .saturating_add(new.len() as u64);
                match new.is_empty() {
                    true => meta.rows = meta.rows.map(|rows| rows.saturating_sub(1)),
                    false => hash += key.item(new),
                }
            }
        }
        meta.content = hash.to_string();
        Cow::Owned(meta)
    }

    /// Returns a reader that removes the erased rows from the content of a stream.
    pub(crate) fn without_erased<R: BufRead>(
        &self,
        Excerpt { stream, ranges }: Excerpt<'_>,
        content: R,
    ) -> WithoutErased<'_, R> {
        let (erased, whole) = (self.erased_entries(stream), 0..u64::MAX);
        let ranges = ranges.unwrap_or(std::slice::from_ref(&whole));
        let is_read = |offset: u64| {
            let next = ranges.partition_point(|range| range.end <= offset);
            ranges.get(next).is_some_and(|range| range.start <= offset)
        };

        let (mut heirs, mut needed) = (Vec::new(), HashSet::new());
        for file in self.linked_files(stream) {
            if let Some((_, link)) = file.links.iter().find(|(place, _)| is_read(place.start)) {
                heirs.push((&file.path[..], &link[..]));
                needed.insert(file.range.start);
            }
        }

        let (mut holes, mut start) = (Vec::new(), 0u64);
        // An excerpt has whole entries.
        for range in ranges {
            let inside = &erased[erased.partition_point(|hole| hole.start < range.start)..];
            let inside = inside.iter().take_while(|hole| hole.end <= range.end);
            let inside = inside.filter(|hole| !needed.contains(&hole.start));
            holes.extend(
                inside.map(|hole| hole.start - range.start + start..hole.end - range.start + start),
            );
            start = start.saturating_add(range.end - range.start);
        }
        holes.reverse();
        WithoutErased {
            inner: content,
            changes: self.changes(stream),
            line: Vec::new(),
            at: 0,
            holes,
            heirs,
            position: 0,
        }
    }

    pub(crate) fn changes(&self, stream: &Stream) -> Option<&RowChanges> {
        let meta = &stream.meta;
        let changes = self
            .erased
            .0
            .get()?
            .rows
            .get(&(meta.source, meta.name.clone()));
        // Only tables and large objects change. The schema has the name of its source.
        let is_schema = meta.name == self.manifest.sources[meta.source as usize].name;
        changes.filter(|_| {
            meta.kind == StreamKind::Table || (meta.kind == StreamKind::After && !is_schema)
        })
    }
}
