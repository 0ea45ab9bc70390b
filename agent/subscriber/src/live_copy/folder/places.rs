//! Gives each file of a delivery a place that the file system of the folder can hold. A *path* is that in the delivery.

use std::collections::{BTreeMap, HashMap};

use snapshot::disk::{
    dirs::join,
    names::name_text,
    substitutes::{folded, substitute},
};
use system::names::fits_windows;

use super::directory::digest;

#[derive(Default)]
pub(super) struct Places {
    /// True if the file system ignores case. Such ones also lack the names that Windows lacks.
    is_narrow: bool,
    /// Digest of the path that has each place, by the digest of the folded place.
    owners: HashMap<u128, u128>,
    /// Places that differ from their paths, without those below them.
    pub(super) renamed: BTreeMap<String, String>,
}

impl Places {
    pub(super) fn new(is_narrow: bool) -> Self {
        Self {
            is_narrow,
            ..Self::default()
        }
    }

    /// Returns the place of a file. Of several similar names, the first one stays.
    pub(super) fn of(&mut self, path: &[u8]) -> Vec<u8> {
        self.place(path, path)
    }

    /// Returns the place of the file that stands for a link, with the name `wanted` if that is free.
    pub(super) fn of_link(&mut self, path: &[u8], wanted: &[u8]) -> Vec<u8> {
        let place = self.place(wanted, path);
        self.note(path, &place);
        place
    }

    /// `own` tells the last name of `path` from another entry with the same one.
    fn place(&mut self, path: &[u8], own: &[u8]) -> Vec<u8> {
        if !self.is_narrow {
            return path.to_vec();
        }
        let mut walked = Vec::new();
        let mut place = Vec::new();
        for name in path.split(|byte| *byte == b'/') {
            walked = join(&walked, name);
            let owner = if walked.len() == path.len() {
                own
            } else {
                &walked
            };
            let mut chosen = name.to_vec();
            while !fits_windows(&chosen) || !self.claim(&join(&place, &chosen), owner) {
                chosen = substitute(&chosen).into_bytes();
            }
            place = join(&place, &chosen);
            if chosen != name {
                self.note(owner, &place);
            }
        }
        place
    }

    /// Returns false if another path has a place that the file system takes for this one.
    fn claim(&mut self, place: &[u8], path: &[u8]) -> bool {
        let owner = digest(&blake3::hash(path));
        let place = digest(&blake3::hash(folded(place).as_bytes()));
        *self.owners.entry(place).or_insert(owner) == owner
    }

    fn note(&mut self, path: &[u8], place: &[u8]) {
        self.renamed
            .insert(name_text(path).into(), name_text(place).into());
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    const PATHS: [&str; 12] = [
        "u/README",
        "u/readme",
        "u/CON",
        "u/a:b",
        r"u/..\..\x",
        "u/end.",
        "u/é",
        "u/e\u{301}",
        "u/Dir/a",
        "u/dir/a",
        "u/dir/b",
        "u/l.link.txt",
    ];

    #[test]
    fn narrow_file_system_gets_a_distinct_and_storable_place_for_each_file() {
        let mut places = Places::new(true);
        let mut found = Vec::from(PATHS.map(|path| places.of(path.as_bytes())));
        found.push(places.of_link(b"u/l", b"u/l.link.txt"));
        let taken = found[1].clone();
        found.push(places.of(&taken));
        let distinct = HashSet::<_>::from_iter(found.iter().map(|place| folded(place)));
        assert_eq!(distinct.len(), found.len());
        for place in &found {
            assert!(place.split(|byte| *byte == b'/').all(fits_windows));
        }
        assert_eq!(found[0], b"u/README");
        let directory = &places.renamed["u/dir"];
        assert_eq!(found[10], format!("{directory}/b").into_bytes());
        assert_eq!(places.renamed["u/l"].as_bytes(), found[12]);
        assert_eq!(places.renamed.len(), 9);
    }

    #[test]
    fn other_file_systems_keep_all_names() {
        let mut places = Places::new(false);
        for path in PATHS {
            assert_eq!(places.of(path.as_bytes()), path.as_bytes());
        }
        assert!(places.renamed.is_empty());
    }
}
