//! Creates entries under their names, or under substitutes if the file system cannot store the names.
//!
//! FAT, exFAT and Windows shares refuse some characters, and take names that differ only in case for the same.

use std::{
    collections::{HashMap, HashSet},
    io,
    os::fd::OwnedFd,
};

use rustix::io::Errno;
use snapshot::disk::dirs::{join, names, open_list, split};

/// Maximum length in bytes of the part of a name that its substitute keeps.
const STEM_LEN_MAX: usize = 100;
/// Maximum length of an extension that a substitute keeps.
const EXTENSION_LEN_MAX: usize = 10;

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
    /// The error is [`Errno::EXIST`] only if an earlier entry has the same path.
    pub(super) fn create<T>(
        &mut self,
        root: &OwnedFd,
        path: &[u8],
        create: impl Fn(&[u8]) -> Result<T, Errno>,
    ) -> Result<Created<T>, Errno> {
        let place = self.of(path);
        let problem = match create(&place) {
            Ok(value) => {
                return Ok(Created {
                    value,
                    place,
                    problem: None,
                });
            }
            Err(Errno::EXIST) if !self.is_duplicate(root, path, &place) => {
                "tell its name from another one"
            }
            // exfat-fuse answers ENOENT for a forbidden character.
            Err(cause) if is_name_error(cause) || cause == Errno::NOENT => "store its name",
            Err(cause) => return Err(cause),
        };
        let (parent, name) = split(&place);
        let place = join(parent, substitute(name).as_bytes());
        let value = create(&place)?;
        self.substitutes.insert(path.to_vec(), place.clone());
        self.taken.insert(place.clone());
        Ok(Created {
            value,
            place,
            problem: Some(problem),
        })
    }

    /// Returns true if an earlier entry has this path. `place` exists, but maybe only under a similar name.
    pub(super) fn is_duplicate(&self, root: &OwnedFd, path: &[u8], place: &[u8]) -> bool {
        if self.substitutes.contains_key(path) {
            return true;
        }
        let (parent, name) = split(place);
        let parent = if parent.is_empty() { b"." } else { parent };
        let is_listed = || -> io::Result<bool> {
            let listed = names(&open_list(root, parent)?)?;
            Ok(listed.iter().any(|found| **found == *name))
        };
        !self.taken.contains(place) && is_listed().unwrap_or(true)
    }
}

/// Returns true if an error means that the file system has no such names.
pub(super) fn is_name_error(cause: Errno) -> bool {
    matches!(cause, Errno::INVAL | Errno::ILSEQ | Errno::NAMETOOLONG)
}

/// Returns a name that every file system accepts. It ends with a hash of the original, so that a merge replaces only the
/// result of an earlier restore.
fn substitute(name: &[u8]) -> String {
    let text = String::from_utf8_lossy(name);
    let is_extension = |text: &str| {
        (1..=EXTENSION_LEN_MAX).contains(&text.len())
            && text.bytes().all(|byte| byte.is_ascii_alphanumeric())
    };
    let (stem, extension) = match text.rfind('.') {
        Some(dot @ 1..) if is_extension(&text[dot + 1..]) => text.split_at(dot),
        _ => (&*text, ""),
    };
    let plain = |c: char| match c.is_alphanumeric() || " .-".contains(c) {
        true => c,
        false => '_',
    };
    let kept = stem.char_indices().take_while(|(at, _)| *at < STEM_LEN_MAX);
    let stem: String = kept.map(|(_, c)| plain(c)).collect();
    format!("{stem}~{}{extension}", &blake3::hash(name).to_hex()[..8])
}
