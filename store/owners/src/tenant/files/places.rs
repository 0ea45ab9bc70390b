//! Files and folders that patterns name, and the paths that their content gets with new ids.

use std::collections::HashMap;

use super::{
    listing::{Listing, whole_words, words},
    row_pattern::{Part, RowPattern, Target},
};

/// File or folder in a tree, with one spelling. It can have wildcards.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::tenant) struct Place {
    target: Target,
    is_folder: bool,
}

/// Index of places, each with a value.
#[derive(Debug)]
pub(in crate::tenant) struct Places<T> {
    all: Vec<(Place, T)>,
    /// Positions of the places by their rarest word, if they have a word.
    by_word: HashMap<Option<u64>, Vec<usize>>,
}

impl RowPattern {
    /// Takes a value for each field. Without fields, a pattern selects a directory with its content.
    pub(in crate::tenant) fn places(&self, values: &[String]) -> Vec<Place> {
        let is_folder = self.is_folder || self.fields.is_empty();
        self.targets(values)
            .into_iter()
            .map(|target| Place::new(target, is_folder))
            .collect()
    }
}

impl Place {
    fn new(mut target: Target, is_folder: bool) -> Self {
        let count = target.parts.len();
        for (at, part) in target.parts.iter_mut().enumerate() {
            if let Part::Text(text) = part {
                let last = text.matches('/').count();
                // The ends of a text continue the names of wildcards.
                let is_kept = |(position, name): &(usize, &str)| {
                    !matches!(*name, "" | ".")
                        || (*position == 0 && at > 0)
                        || (*position == last && at + 1 < count)
                };
                *text = Vec::from_iter(
                    text.split('/')
                        .enumerate()
                        .filter(is_kept)
                        .map(|(_, name)| name),
                )
                .join("/");
            }
        }
        Self { target, is_folder }
    }

    pub(in crate::tenant) fn text(&self) -> String {
        self.target.text()
    }

    /// Returns false if the place can be the whole tree, or lead out of its folder.
    pub(in crate::tenant) fn is_inside(&self) -> bool {
        let text = self.text();
        self.target.is_valid && !text.is_empty() && text.split(['/', '\\']).all(|name| name != "..")
    }

    /// Returns the place for a file system that ignores case.
    pub(in crate::tenant) fn in_lower_case(mut self) -> Self {
        for part in &mut self.target.parts {
            if let Part::Text(text) = part {
                *text = text.to_lowercase();
            }
        }
        self
    }

    pub(in crate::tenant) fn is_in(&self, listing: &Listing) -> bool {
        let has = |is_folder| !listing.find(&self.target.parts, is_folder).is_empty();
        has(false) || (self.is_folder && has(true))
    }

    /// Returns the text of each wildcard in a path of this place, and then the rest below the folder, in reverse order.
    fn split<'p>(&self, parts: &[Part], path: &'p str) -> Option<Vec<&'p str>> {
        let Some((first, others)) = parts.split_first() else {
            return (path.is_empty() || (self.is_folder && path.starts_with('/')))
                .then(|| vec![path]);
        };
        let take = |len: usize| {
            let mut found = self.split(others, path.get(len..)?)?;
            found.push(&path[..len]);
            Some(found)
        };
        match first {
            Part::Text(text) => self.split(others, path.strip_prefix(text.as_str())?),
            Part::Character => take(path.chars().next().filter(|one| *one != '/')?.len_utf8()),
            Part::Name => (0..=path.find('/').unwrap_or(path.len())).find_map(take),
            Part::Folders => {
                take(0).or_else(|| path.match_indices('/').find_map(|(at, _)| take(at + 1)))
            }
            Part::Field(_) => None,
        }
    }
}

impl<T> Places<T> {
    pub(in crate::tenant) fn new(all: Vec<(Place, T)>) -> Self {
        let mut counts = HashMap::<u64, usize>::new();
        for word in all
            .iter()
            .flat_map(|(place, _)| whole_words(&place.target.parts))
        {
            *counts.entry(word).or_default() += 1;
        }
        let mut by_word = HashMap::<_, Vec<usize>>::new();
        for (at, (place, _)) in all.iter().enumerate() {
            let rarest = whole_words(&place.target.parts)
                .into_iter()
                .min_by_key(|word| counts[word]);
            by_word.entry(rarest).or_default().push(at);
        }
        Self { all, by_word }
    }

    pub(in crate::tenant) fn covers(&self, path: &str) -> bool {
        self.matches(path).next().is_some()
    }

    fn matches<'p>(&self, path: &'p str) -> impl Iterator<Item = (&T, Vec<&'p str>)> {
        let candidates = words(path)
            .map(Some)
            .chain([None])
            .filter_map(|word| self.by_word.get(&word));
        candidates.flatten().filter_map(move |&at| {
            let (place, value) = &self.all[at];
            Some((value, place.split(&place.target.parts, path)?))
        })
    }
}

impl Places<Place> {
    /// Returns the new paths of a file. The value of each old place is the new one from the same pattern.
    pub(in crate::tenant) fn rename(&self, path: &str) -> impl Iterator<Item = String> {
        self.matches(path).map(|(new, mut kept)| {
            let start = String::from_iter(new.target.parts.iter().map(|part| match part {
                Part::Text(text) => text.as_str(),
                _ => kept.pop().unwrap_or_default(),
            }));
            start + kept.pop().unwrap_or_default()
        })
    }
}
