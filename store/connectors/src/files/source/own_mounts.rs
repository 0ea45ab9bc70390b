//! Recognises the file systems of `souverain mount`.

use std::path::Path;

use system::disks::{Mount, is_fuse_mount};

/// Source and subtype of these file systems in the table of mounts.
pub const NAME: &str = "souverain";

/// Returns true if the topmost mount at a canonical path shows snapshots, or did so until its command was killed.
#[must_use]
pub fn is_at(path: &Path) -> bool {
    is_fuse_mount(Mount::At(path), NAME)
}

pub(super) fn is_device(device: u64) -> bool {
    is_fuse_mount(Mount::OfDevice(device), NAME)
}
