//! Follows the files in one folder of a tenant from delivery to delivery, by a sample of their paths.
//!
//! An application goes on writing to an empty mount point, so neither the number of files nor their size shows a loss.

use std::collections::BTreeSet;

use owners::tenant::{FileDigest, FileDigests};
use serde::{Deserialize, Serialize};

/// With this many paths, the loss of a third looks like less than a quarter in about one case of 500.
const SAMPLE_LEN: usize = 256;
/// So many files change together in daily use, such as a logo and its thumbnails.
pub(super) const FEW: usize = 4;
/// Bounds the record of a folder whose files are all replaced each day.
const LOSSES_MAX: usize = 8;

#[derive(Default, Serialize, Deserialize)]
pub(super) struct Folder {
    /// The lowest digests of the paths in the last delivery.
    pub(super) sample: FileDigests,
    /// Oldest first. A loss stays here when the operator accepts it, because the tenant decides for its own copy.
    pub(super) losses: Vec<Loss>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct Loss {
    pub(super) since: String,
    /// Name that the folder had then, if it has moved.
    pub(super) former_name: Option<String>,
    sample: FileDigests,
}

/// Files of today's delivery, in one or more folders.
pub(super) struct Present<'a> {
    folders: Vec<&'a FileDigests>,
    names: BTreeSet<u64>,
}

impl<'a> Present<'a> {
    pub(super) fn new(folders: impl IntoIterator<Item = &'a FileDigests>) -> Self {
        let folders = Vec::from_iter(folders);
        let names = folders
            .iter()
            .flat_map(|paths| paths.values())
            .map(|file| file.name())
            .collect();
        Self { folders, names }
    }

    /// Returns the files of a sample that are gone or cut short.
    pub(super) fn gap_in(&self, sample: &FileDigests) -> FileDigests {
        let mut gap = sample.clone();
        gap.retain(|path, then| self.find(*path, *then).is_none_or(|now| now.is_cut(*then)));
        gap
    }

    /// Counts the files of a sample that are there.
    fn count(&self, sample: &FileDigests) -> usize {
        sample
            .iter()
            .filter_map(|(path, then)| self.find(*path, *then))
            .count()
    }

    /// Returns the present state of a file that has kept its path, or has moved.
    fn find(&self, path: u64, then: FileDigest) -> Option<FileDigest> {
        let now = self.folders.iter().find_map(|paths| paths.get(&path));
        now.copied()
            .or(self.names.contains(&then.name()).then_some(then))
    }
}

impl Folder {
    /// Takes the digests of today's paths. Returns true if all or nearly all files of the last delivery are lost.
    pub(super) fn update(&mut self, paths: &FileDigests, now: &str) -> bool {
        let present = Present::new([paths]);
        self.losses
            .retain(|loss| 2 * present.count(&loss.sample) <= loss.sample.len());
        let lowest = paths
            .iter()
            .map(|(path, name)| (*path, *name))
            .take(SAMPLE_LEN)
            .collect();
        let sample = std::mem::replace(&mut self.sample, lowest);
        let is_replaced = sample.len() <= FEW.min(paths.len());
        // A deployment brings back files such as `.htaccess`.
        let left = present.count(&sample);
        let is_lost = left == 0 || (4 * left <= sample.len() && sample.len() - left > FEW);
        if is_replaced || !is_lost {
            return false;
        }
        if self.losses.len() >= LOSSES_MAX {
            self.losses.remove(1);
        }
        self.losses.push(Loss {
            since: now.to_owned(),
            former_name: None,
            sample,
        });
        true
    }

    /// Counts the paths of the sample that are among these.
    pub(super) fn overlap(&self, paths: &FileDigests) -> usize {
        self.sample
            .keys()
            .filter(|one| paths.contains_key(one))
            .count()
    }

    pub(super) fn has_had_files(&self) -> bool {
        !self.sample.is_empty() || !self.losses.is_empty()
    }
}

impl Loss {
    /// Returns the text under which the operator accepts the loss, which outlasts a move of the folder.
    pub(super) fn describe(&self, folder: &str) -> String {
        let name = self.former_name.as_deref().unwrap_or(folder);
        format!("the files in {name} since {}", self.since)
    }

    /// Returns true if it is more than a tenant that has deleted its last few files.
    pub(super) fn is_large(&self) -> bool {
        self.sample.len() > FEW
    }
}

#[cfg(test)]
mod tests {
    use std::ops::Range;

    use super::*;

    /// Returns the nights whose losses remain.
    fn losses(nights: impl IntoIterator<Item = Range<u64>>) -> Vec<String> {
        let mut folder = Folder::default();
        for (night, paths) in nights.into_iter().enumerate() {
            folder.update(
                &paths.map(|path| (path, FileDigest::Bare(path))).collect(),
                &night.to_string(),
            );
        }
        folder.losses.into_iter().map(|loss| loss.since).collect()
    }

    #[test]
    fn reads_a_sample_with_and_without_sizes() {
        let read = |json| serde_json::from_str::<FileDigests>(json).expect("is valid");
        let sample = read(r#"{"1": 11, "2": [12, 900], "3": [13, 900], "4": 14}"#);
        let now = read(r#"{"1": [21, 5], "2": [22, 5], "3": [23, 800]}"#);
        let gap = Present::new([&now]).gap_in(&sample);
        assert_eq!(Vec::from_iter(gap.into_keys()), [2, 4]);
    }

    #[test]
    fn daily_use_is_no_loss() {
        assert!(losses([0..0, 0..2, 2..4, 2..100, 20..200]).is_empty());
    }

    #[test]
    fn new_files_neither_hide_nor_end_a_loss() {
        assert_eq!(losses([0..6, 10..11]), ["1"]);
        assert_eq!(losses([0..6, 10..99]), ["1"]);
        assert_eq!(losses([0..2, 0..0, 10..11, 10..99]), ["1"]);
    }

    #[test]
    fn few_surviving_files_hide_no_loss() {
        assert_eq!(losses([0..20, 18..99, 18..99]), ["1"]);
        assert!(losses([0..5, 4..5]).is_empty());
    }

    #[test]
    fn loss_ends_when_most_files_are_back() {
        assert_eq!(losses([0..6, 0..0, 3..6]), ["1"]);
        assert!(losses([0..6, 0..0, 2..6]).is_empty());
        assert_eq!(losses([0..6, 10..20, 0..6]), ["2"]);
    }

    #[test]
    fn keeps_the_first_and_the_latest_of_many_losses() {
        let found = losses((0..20).map(|night| 10 * night..10 * night + 9));
        assert_eq!(found, ["1", "13", "14", "15", "16", "17", "18", "19"]);
    }
}
