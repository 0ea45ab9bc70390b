//! Creates entries under their names, or under substitutes if the file system cannot store the names.
//!
//! FAT, exFAT and Windows shares refuse some characters, and take names that differ only in case for the same.

use std::{
    collections::{HashMap, HashSet},
    fs::File,
    io,
};

use snapshot::disk::{
    dirs::{join, split},
    substitutes::{link_file, substitute},
};
use system::{Directory, OsError};

/// Number of names that are tried for one entry. Only a forged snapshot has them all.
const ATTEMPTS_MAX: usize = 8;

/// Places of the entries below a new directory. A *path* is that in the snapshot, and a *place* that on the disk.
#[derive(Debug, Default)]
pub(super) struct Places {
    /// Places of the entries with a substitute name, by their paths.
    substitutes: HashMap<Vec<u8>, Vec<u8>>,
    taken: HashSet<Vec<u8>>,
}

/// New entry.
pub(super) struct Created<T> {
    pub(super) value: T,
    pub(super) place: Vec<u8>,
    /// Kind of the name, if the entry has a substitute for it.
    pub(super) problem: Option<&'static str>,
}

impl Places {
    /// Returns the place of an entry.
    pub(super) fn of(&self, path: &[u8]) -> Vec<u8> {
        if self.substitutes.is_empty() || path.is_empty() {
            return path.to_vec();
        }
        let (parent, name) = split(path);
        let substitute = self.substitutes.get(path).cloned();
        substitute.unwrap_or_else(|| join(&self.of(parent), name))
    }

    /// Calls `create` with the place of an entry, and again with a substitute if its name is the obstacle.
    ///
    /// # Errors
    /// The error is [`OsError::EXISTS`] only if an earlier entry has the same path, or earlier ones have all its substitutes.
    pub(super) fn create<T>(
        &mut self,
        root: &Directory,
        path: &[u8],
        create: impl Fn(&[u8]) -> Result<T, OsError>,
    ) -> Result<Created<T>, OsError> {
        let place = self.of(path);
        let problem = match create(&place) {
            Ok(value) => {
                return Ok(Created {
                    value,
                    place,
                    problem: None,
                });
            }
            Err(OsError::EXISTS) if !self.is_duplicate(root, path, &place) => {
                "tell its name from another one"
            }
            // exfat-fuse answers ENOENT for a forbidden character.
            Err(cause) if is_name_error(cause) || cause == OsError::NOT_FOUND => "store its name",
            Err(cause) => return Err(cause),
        };
        let (value, place) = create_at_first_free(substitute_at(&place), create)?;
        self.substitutes.insert(path.to_vec(), place.clone());
        self.taken.insert(place.clone());
        Ok(Created {
            value,
            place,
            problem: Some(problem),
        })
    }

    /// Creates a file that stands for a link, at the first place that no entry has.
    pub(super) fn create_link_file(
        &self,
        root: &Directory,
        path: &[u8],
    ) -> Result<(File, Vec<u8>), OsError> {
        let create = |place: &[u8]| root.create_file(place, 0o600);
        create_at_first_free(link_file(&self.of(path)), create)
    }

    /// Returns true if an earlier entry has this path. `place` exists, but maybe only under a similar name.
    pub(super) fn is_duplicate(&self, root: &Directory, path: &[u8], place: &[u8]) -> bool {
        if self.substitutes.contains_key(path) {
            return true;
        }
        let (parent, name) = split(place);
        let parent = if parent.is_empty() { b"." } else { parent };
        let is_listed = || -> io::Result<bool> {
            let listed = root.enter_to_list(parent)?.names()?;
            Ok(listed.iter().any(|found| **found == *name))
        };
        !self.taken.contains(place) && is_listed().unwrap_or(true)
    }
}

/// Tries a place, and then one substitute after the other: a snapshot can have an entry with the name of a substitute.
fn create_at_first_free<T>(
    mut place: Vec<u8>,
    create: impl Fn(&[u8]) -> Result<T, OsError>,
) -> Result<(T, Vec<u8>), OsError> {
    for _ in 1..ATTEMPTS_MAX {
        match create(&place) {
            Err(cause) if cause == OsError::EXISTS || is_name_error(cause) => {
                place = substitute_at(&place)
            }
            created => return created.map(|value| (value, place)),
        }
    }
    create(&place).map(|value| (value, place))
}

fn substitute_at(place: &[u8]) -> Vec<u8> {
    let (parent, name) = split(place);
    join(parent, substitute(name).as_bytes())
}

/// Returns true if an error means that the file system has no such names.
pub(super) fn is_name_error(cause: OsError) -> bool {
    matches!(
        cause,
        OsError::INVALID | OsError::ILLEGAL_NAME | OsError::NAME_TOO_LONG
    )
}
