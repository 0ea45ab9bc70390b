//! Data that a snapshot lacks, as the warnings of its export say.

use std::{
    ffi::OsStr,
    fs, io,
    path::{Path, PathBuf},
};

use protocol::manifest::{Engine, SourceMeta, WarningKind};

use crate::disk::names::unescape;

/// Warning of an export about files or rows that are missing or incomplete.
#[derive(Clone, Copy, Debug)]
pub struct Gap<'a> {
    pub warning: &'a str,
    /// Path of the file or directory as text, if the export could not read it.
    unreadable: Option<&'a str>,
}

impl<'a> Gap<'a> {
    /// Returns the gaps in a source.
    pub fn all(source: &'a SourceMeta) -> impl Iterator<Item = Self> {
        let warnings = source.warnings.iter();
        let warnings = warnings.filter(|warning| warning.kind.is_about_data());
        warnings.map(|warning| Self {
            warning,
            unreadable: warning
                .path
                .as_deref()
                .filter(|_| source.engine == Engine::TREE),
        })
    }

    /// Returns the path in the tree, if the export could not read a file or directory.
    #[must_use]
    pub fn unreadable_path(&self) -> Option<Vec<u8>> {
        self.unreadable.map(|text| unescape(text.as_bytes()))
    }
}

/// Returns the files and directories in `target` that the export of a source could not read. They may be the only copies.
#[must_use]
pub fn only_copies(source: &SourceMeta, target: &Path) -> Vec<PathBuf> {
    let paths = Gap::all(source).filter_map(|gap| gap.unreadable);
    let found = paths.flat_map(|path| places(target, path));
    found.filter(|place| may_have_data(place)).collect()
}

/// Returns true if `target` has data, and the export of a source could not read more files than its warnings name.
#[must_use]
pub fn may_have_unnamed_copies(source: &SourceMeta, target: &Path) -> bool {
    let is_cut = source
        .warnings
        .iter()
        .any(|warning| matches!(warning.kind, WarningKind::More(_)));
    is_cut && Gap::all(source).any(|gap| gap.unreadable.is_some()) && may_have_data(target)
}

/// Returns the places in a directory that the path in a warning can mean.
fn places(root: &Path, path: &str) -> Vec<PathBuf> {
    let mut places = vec![root.to_owned()];
    for name in path.split_terminator('/') {
        // The deletion neither leaves the directory nor follows symlinks.
        places.retain(|place| name != ".." && (place == root || !place.is_symlink()));
        let below = |place: &PathBuf| entries_named(place, name);
        places = places.iter().flat_map(below).collect();
    }
    places
}

/// Returns the entries that have this name as text. Earlier versions wrote U+FFFD for all bytes that are not UTF-8.
fn entries_named(directory: &Path, name: &str) -> Vec<PathBuf> {
    if !name.contains(['\\', char::REPLACEMENT_CHARACTER]) {
        return vec![directory.join(name)];
    }
    let bytes = unescape(name.as_bytes());
    let is_named =
        |found: &OsStr| found.as_encoded_bytes() == bytes || found.to_string_lossy() == name;
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let entries = entries.filter(|entry| is_named(&entry.file_name()));
    entries.map(|entry| entry.path()).collect()
}

/// Returns false if a place is free or an empty directory, as it is after an earlier restore.
fn may_have_data(place: &Path) -> bool {
    match place.symlink_metadata() {
        Ok(found) if found.is_dir() => {
            !fs::read_dir(place).is_ok_and(|mut entries| entries.next().is_none())
        }
        Ok(_) => true,
        Err(cause) => cause.kind() == io::ErrorKind::PermissionDenied,
    }
}
