//! Index of the paths in a directory, so that all rows of all tenants need one search of the disk or the bucket.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};

use protocol::paths::PathKind;
use snapshot::source::SourceError;
use xxhash_rust::xxh3::xxh3_64;

use super::{Tree, row_pattern::Part, tree::is_regular};

#[derive(Debug, Default)]
pub(in crate::tenant) struct Listing {
    /// Paths of regular files and directories, with true for a directory.
    entries: Vec<(Box<str>, bool)>,
    /// Hash of each word in a path, with the position of the entry. Sorted.
    words: Vec<(u64, usize)>,
}

impl Listing {
    pub(crate) fn read(tree: &Tree<'_>, start: &Path) -> Result<Self, SourceError> {
        let mut listing = Self::default();
        tree.visit(&BTreeSet::from([start.to_owned()]), true, |path, kind| {
            let is_folder = kind == PathKind::Directory;
            if let Some(path) = path.to_str().filter(|_| is_folder || is_regular(kind)) {
                listing.add(path, is_folder);
            }
        })?;
        Ok(listing.sorted())
    }

    /// Takes paths, with true for a directory.
    pub(in crate::tenant) fn of<'p>(entries: impl Iterator<Item = (&'p str, bool)>) -> Self {
        let mut listing = Self::default();
        for (path, is_folder) in entries {
            listing.add(path, is_folder);
        }
        listing.sorted()
    }

    fn add(&mut self, path: &str, is_folder: bool) {
        let at = self.entries.len();
        self.words.extend(words(path).map(|word| (word, at)));
        self.entries.push((path.into(), is_folder));
    }

    fn sorted(mut self) -> Self {
        self.words.sort_unstable();
        self.words.dedup();
        self
    }

    /// Returns the matches. Compares only the paths that have the rarest word of the pattern.
    pub(super) fn find(&self, parts: &[Part], is_folder: bool) -> Vec<PathBuf> {
        let candidates = whole_words(parts).into_iter().map(|word| {
            let rest = &self.words[self.words.partition_point(|(own, _)| *own < word)..];
            &rest[..rest.partition_point(|(own, _)| *own == word)]
        });
        let matching = |at: usize| {
            let (path, kind) = &self.entries[at];
            (*kind == is_folder && is_match(parts, path)).then(|| PathBuf::from(&**path))
        };
        match candidates.min_by_key(|entries| entries.len()) {
            Some(entries) => entries.iter().filter_map(|(_, at)| matching(*at)).collect(),
            None => (0..self.entries.len()).filter_map(matching).collect(),
        }
    }
}

pub(super) fn words(text: &str) -> impl Iterator<Item = u64> {
    let words = text.split(|one: char| !one.is_alphanumeric());
    words
        .filter(|word| !word.is_empty())
        .map(|word| xxh3_64(word.as_bytes()))
}

/// Returns the words that no wildcard can extend.
pub(super) fn whole_words(parts: &[Part]) -> Vec<u64> {
    let mut found = Vec::new();
    for (at, part) in parts.iter().enumerate() {
        if let Part::Text(text) = part {
            let mut text = text.as_str();
            if at > 0 && parts[at - 1] != Part::Folders {
                text = text.trim_start_matches(char::is_alphanumeric);
            }
            if at + 1 < parts.len() {
                text = text.trim_end_matches(char::is_alphanumeric);
            }
            found.extend(words(text));
        }
    }
    found
}

/// Compiling a glob for each row would take longer than exporting its file.
fn is_match(parts: &[Part], path: &str) -> bool {
    let Some((first, others)) = parts.split_first() else {
        return path.is_empty();
    };
    let continues = |at: usize| path.get(at..).is_some_and(|rest| is_match(others, rest));
    match first {
        Part::Text(text) => path.starts_with(text) && continues(text.len()),
        Part::Character => path
            .chars()
            .next()
            .is_some_and(|one| one != '/' && continues(one.len_utf8())),
        Part::Name => (0..=path.find('/').unwrap_or(path.len())).any(continues),
        Part::Folders => continues(0) || path.match_indices('/').any(|(at, _)| continues(at + 1)),
        Part::Field(_) => false,
    }
}
