//! Marker files of staging directories, which show if a process still uses the directory.

use std::{fs::File, path::Path};

use system::{
    Status,
    files::{self, FileExt},
    locks::{self, Access},
};

/// Prefix of the names of all staging directories.
pub(super) const PREFIX: &str = ".souverain-";
/// File in a staging directory that identifies it. [`file_tree::remove`](super::file_tree::remove) deletes the first
/// name last, so that an interrupted deletion can be completed later.
pub(super) const MARKER: &str = ".lock";
pub(super) const MARKER_TEXT: &[u8] = b"souverain staging directory 1\n";
/// Text of the marker while the directory must not be deleted.
pub(super) const KEEP_TEXT: &[u8] = b"souverain staging directory 1: holds files of the user\n";

/// Returns true if `directory` is the staging directory of a running process.
pub(super) fn is_in_use(directory: &Path) -> bool {
    open_marker(directory)
        .is_some_and(|marker| matches!(locks::try_lock(&marker, Access::Shared), Ok(false)))
}

/// Locks the marker of a staging directory, if no process uses the directory and the marker has this text.
pub(super) fn lock_marked(directory: &Path, text: &[u8]) -> Option<File> {
    let marker = open_marker(directory)?;
    let is_marked = || {
        let mut found = vec![0; text.len() + 1];
        let len = marker.read_at(&mut found, 0);
        len.is_ok_and(|len| &found[..len] == text)
    };
    // Check the text again after locking: another process may have changed it in the meantime.
    let is_free = is_marked() && locks::is_granted(&marker, Access::Exclusive) && is_marked();
    is_free.then_some(marker)
}

/// Opens the marker of a directory whose name, type and owner are those of a staging directory of this user.
pub(super) fn open_marker(directory: &Path) -> Option<File> {
    let name = directory.file_name()?.as_encoded_bytes();
    if !name.starts_with(PREFIX.as_bytes()) {
        return None;
    }
    let metadata = directory.symlink_metadata().ok()?;
    if !metadata.is_dir() || !Status::from(&metadata).is_own() {
        return None;
    }
    files::careful_reading()
        .write(true)
        .open(directory.join(MARKER))
        .ok()
}
