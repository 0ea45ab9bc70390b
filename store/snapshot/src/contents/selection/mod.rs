//! Selects files by their names, so that an import reads only them.

mod parents;

use std::{collections::HashSet, io, ops::Range};

use protocol::{manifest::Stream, paths::PathKind};

use self::parents::Parents;
use super::{
    ContentsError, Item, PathPattern,
    entries::{IndexedEntry, read_entries},
    listing::list_files,
};
use crate::{
    blocks::Blocks,
    disk::names::name_text,
    open::OpenSnapshot,
    progress::Progress,
    reading::{
        self, Excerpt,
        content::{StreamContent, TAR_END_LEN},
    },
};

/// Selected files of a tree, as an archive of their own.
#[derive(Clone, Debug)]
pub struct SelectedFiles {
    /// The tree, with the length of the new archive.
    stream: Stream,
    /// Places of the files in the archive of the whole tree.
    ranges: Vec<Range<u64>>,
    /// Number of selected files, directories and links.
    pub count: u64,
    /// Kind of the first one.
    pub kind: PathKind,
    /// Files that are only included because selected hard links lead to them.
    linked: Vec<IndexedEntry>,
}

impl SelectedFiles {
    fn new(tree: &Stream, found: Found) -> Option<Self> {
        let kind = found.kind?;
        let ranges = merged(found.ranges);
        let mut stream = tree.clone();
        let bytes = ranges.iter().map(|range| range.end - range.start);
        stream.meta.bytes = bytes.sum::<u64>().saturating_add(TAR_END_LEN);
        Some(Self {
            stream,
            ranges,
            count: found.count,
            kind,
            linked: found.linked,
        })
    }

    /// Returns the name of a file that a restore writes only because a selected hard link leads to it.
    #[must_use]
    pub fn linked_file(&self, snapshot: &OpenSnapshot) -> Option<String> {
        let erased = snapshot.erased_entries(&self.stream);
        let is_written = |file: &&IndexedEntry| {
            let place = erased.binary_search_by_key(&file.offset, |range| range.start);
            place.is_err()
        };
        let file = self.linked.iter().find(is_written)?;
        Some(name_text(&file.entry.path).into_owned())
    }

    #[must_use]
    pub fn excerpt(&self) -> Excerpt<'_> {
        Excerpt {
            stream: &self.stream,
            ranges: Some(&self.ranges),
        }
    }
}

/// Files of a tree that match a pattern.
#[derive(Default)]
struct Found {
    ranges: Vec<Range<u64>>,
    /// Places of the hard links among them.
    links: Vec<Range<u64>>,
    parents: Parents,
    count: u64,
    kind: Option<PathKind>,
    /// See [`SelectedFiles::linked_file`].
    linked: Vec<IndexedEntry>,
}

impl Found {
    fn add(&mut self, entry: &IndexedEntry) {
        push_range(&mut self.ranges, entry.range());
        if entry.entry.kind == PathKind::HardLink {
            push_range(&mut self.links, entry.range());
        }
        self.parents.add(&entry.entry);
        self.count += 1;
        self.kind.get_or_insert(entry.entry.kind);
    }

    fn append(&mut self, mut other: Self) {
        self.ranges.append(&mut other.ranges);
        self.links.append(&mut other.links);
        self.parents.append(other.parents);
        self.count += other.count;
        self.kind = self.kind.or(other.kind);
    }
}

/// Name that is most like a pattern.
#[derive(Default)]
struct Nearest(Option<((bool, f64), String)>);

impl Nearest {
    fn compare(&mut self, pattern: &str, name: &[u8]) {
        let name = name_text(name);
        let last = |path: &str| path.rsplit('/').next().map(str::to_owned);
        // A file of the same name in another directory is nearer than any other name.
        let score = (
            last(pattern) == last(&name),
            strsim::jaro_winkler(pattern, &name),
        );
        if !name.is_empty() && self.0.as_ref().is_none_or(|(best, _)| score > *best) {
            self.0 = Some((score, name.into_owned()));
        }
    }
}

/// Selects the files that match any of the patterns, with everything in matching directories. Hard links include the files
/// that they lead to. If a glob is also the name of a file, it selects only this file. Returns a value for each tree that has
/// such files. `with_parents` adds the directories above them, which [`SelectedFiles::count`] does not count.
///
/// # Errors
/// A pattern matches nothing, or a path index is damaged.
pub fn select_files(
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    trees: &[Item<'_>],
    patterns: &[PathPattern],
    with_parents: bool,
    progress: &Progress,
) -> Result<Vec<SelectedFiles>, ContentsError> {
    let progress = &progress.uncounted();
    let mut found: Vec<Found> = trees.iter().map(|_| Found::default()).collect();
    for pattern in patterns {
        // For each way to match, the files of each tree.
        let mut ways: [Vec<Found>; 3] =
            std::array::from_fn(|_| trees.iter().map(|_| Found::default()).collect());
        for (number, tree) in trees.iter().enumerate() {
            list_files(
                blocks,
                snapshot,
                tree,
                Some(pattern),
                progress,
                |name, entry| {
                    ways[pattern.match_of(name) as usize][number].add(entry);
                    Ok::<_, ContentsError>(())
                },
            )?;
        }
        let has_files = |way: &Vec<Found>| way.iter().any(|found| found.count > 0);
        let Some(chosen) = ways.into_iter().find(has_files) else {
            return Err(no_match(blocks, snapshot, trees, pattern, progress));
        };
        for (found, chosen) in found.iter_mut().zip(chosen) {
            found.append(chosen);
        }
    }
    let mut selected = Vec::new();
    for (tree, mut found) in trees.iter().zip(found) {
        if !found.links.is_empty() {
            add_linked_files(blocks, snapshot, tree, &mut found, progress)?;
        }
        if with_parents {
            let parents = std::mem::take(&mut found.parents);
            let ranges = parents.ranges(blocks, snapshot, tree.stream, progress)?;
            found.ranges.extend(ranges);
        }
        selected.extend(SelectedFiles::new(tree.stream, found));
    }
    Ok(selected)
}

/// Returns an error that names the file that is most like the pattern.
pub fn no_match(
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    trees: &[Item<'_>],
    pattern: &PathPattern,
    progress: &Progress,
) -> ContentsError {
    let (pattern, mut nearest) = (pattern.to_string(), Nearest::default());
    for tree in trees {
        let compared = list_files(blocks, snapshot, tree, None, progress, |name, _| {
            nearest.compare(&pattern, name);
            Ok::<_, ContentsError>(())
        });
        if let Err(error) = compared {
            return error;
        }
    }
    let nearest = nearest.0.map(|(_, name)| name);
    ContentsError::NoMatch { pattern, nearest }
}

/// Returns the path that each hard link at some places leads to. The path index does not name them, so their headers are read.
pub fn link_targets(
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    tree: &Item<'_>,
    links: Vec<Range<u64>>,
    progress: &Progress,
) -> Result<Vec<Vec<u8>>, ContentsError> {
    let links = Found {
        ranges: links,
        kind: Some(PathKind::HardLink),
        ..Found::default()
    };
    let Some(links) = SelectedFiles::new(tree.stream, links) else {
        return Ok(Vec::new());
    };
    let links = links.excerpt();
    let identities = &snapshot.identities;
    let targets = reading::read_streams(
        blocks,
        identities,
        &[links],
        &|_, _| true,
        progress,
        |parts| {
            let mut archive = tar::Archive::new(StreamContent::new(parts, links, false, progress));
            let mut targets = Vec::new();
            for entry in archive.entries()? {
                targets.push(entry?.link_name_bytes().unwrap_or_default().into_owned());
            }
            Ok::<_, io::Error>(targets)
        },
    );
    targets.map_err(|cause| ContentsError::Links {
        stream: tree.stream.meta.name.clone(),
        cause,
    })
}

/// Adds the files that selected hard links lead to.
fn add_linked_files(
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    tree: &Item<'_>,
    found: &mut Found,
    progress: &Progress,
) -> Result<(), ContentsError> {
    if found.links.is_empty() {
        return Ok(());
    }

    let targets = link_targets(blocks, snapshot, tree, found.links.clone(), progress)?;
    let targets = HashSet::<Vec<u8>>::from_iter(targets);
    let selected = merged(std::mem::take(&mut found.ranges));
    let erased = snapshot.linked_files(tree.stream).iter();
    let needed = erased.filter(|file| targets.contains(&file.path));
    found.ranges.extend(needed.map(|file| file.range.clone()));

    let is_selected = |start: u64| {
        let next = selected.partition_point(|range| range.end <= start);
        selected.get(next).is_some_and(|range| range.start <= start)
    };
    read_entries(blocks, snapshot, tree.stream, progress, |entries| {
        while let Some(entry) = entries.next_entry()? {
            let path = &entry.entry.path;
            if entry.entry.kind != PathKind::File
                || !targets.contains(path)
                || is_selected(entry.range().start)
            {
                continue;
            }
            push_range(&mut found.ranges, entry.range());
            found.parents.add(&entry.entry);
            found.linked.push(entry);
        }
        Ok::<_, ContentsError>(())
    })?;
    found.ranges.extend(selected);
    Ok(())
}

/// Adds a range, and merges it with the last one if there is no gap.
fn push_range(ranges: &mut Vec<Range<u64>>, next: Range<u64>) {
    match ranges.last_mut() {
        Some(last) if last.end == next.start => last.end = next.end,
        _ if next.is_empty() => {}
        _ => ranges.push(next),
    }
}

/// Sorts ranges, and merges those that overlap or are adjacent.
fn merged(mut ranges: Vec<Range<u64>>) -> Vec<Range<u64>> {
    ranges.sort_unstable_by_key(|range| range.start);
    ranges.dedup_by(|next, last| {
        let continues = next.start <= last.end;
        if continues {
            last.end = last.end.max(next.end);
        }
        continues
    });
    ranges
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_are_sorted_and_merged() {
        let mut ranges = Vec::new();
        for next in [10..20, 20..30, 5..5, 40..50, 0..12, 45..60] {
            push_range(&mut ranges, next);
        }
        assert_eq!(ranges.len(), 4);
        assert_eq!(merged(ranges), [0..30, 40..60]);
    }

    #[test]
    fn a_file_of_the_same_name_is_nearest() {
        let mut nearest = Nearest::default();
        for name in [
            "uploads/43/contrakt.txt",
            "archive/contract.txt",
            "uploads/42",
        ] {
            nearest.compare("uploads/42/contract.txt", name.as_bytes());
        }
        assert_eq!(nearest.0.expect("compared").1, "archive/contract.txt");
    }
}
