//! Recognises file systems without permissions, such as FAT and exFAT.

use std::{
    fs::{self, Permissions},
    os::unix::fs::PermissionsExt,
    path::Path,
};

/// Returns true if the file system stores permissions. Changes those of `directory`, which must be the caller's own, to 0700.
#[must_use]
pub fn are_stored(directory: &Path) -> bool {
    // Such a file system shows one mode for everything, which can be either of these.
    [0o710, 0o700].into_iter().all(|mode| {
        let changed = fs::set_permissions(directory, Permissions::from_mode(mode));
        let found = changed.and_then(|()| fs::metadata(directory));
        found.is_ok_and(|found| found.permissions().mode() & 0o777 == mode)
    })
}
