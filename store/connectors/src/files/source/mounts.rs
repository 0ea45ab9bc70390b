//! Measures the files of a tree, and of each disk that is mounted in it, so that a later export notices if a disk is missing.

use std::path::Path;

use snapshot::catalog::series::{FileSizes, Mount, MountState};
use system::{Placement, Status, disks, names};

use super::walk::{Entry, Kind};
use crate::files::archive::BLOCK_SIZE;

/// Maximum number of mount points to measure in one tree.
const MOUNTS_MAX: usize = 1000;
/// Types of `statfs` for tmpfs and ramfs.
const IN_MEMORY: [u32; 2] = [0x0102_1994, 0x8584_58f6];
/// Types of `statfs` for overlayfs, squashfs, proc, sysfs, devpts, cgroup and cgroup2. These only show data that is stored
/// elsewhere, and come and go with containers and packages.
const VIEWS: [u32; 7] = [
    0x794c_7630,
    0x7371_7368,
    0x9fa0,
    0x6265_6572,
    0x1cd1,
    0x0027_e0eb,
    0x6367_7270,
];

/// Present and former mount points in a tree.
#[derive(Clone, Debug, Default)]
pub(super) struct Mounts {
    /// Size of the contents of all files so far.
    file_bytes: u64,
    all: Vec<Mount>,
    /// Positions in `all` of those above the current entry.
    above: Vec<usize>,
}

impl Mounts {
    /// Begins with the mount points of the last export, each of which counts as empty until the walk reaches it.
    pub(super) fn after(former: &[Mount]) -> Self {
        let all = former.iter().map(|mount| Mount {
            path: mount.path.clone(),
            bytes: 0,
            state: MountState::Unmounted,
        });
        Self {
            all: all.collect(),
            ..Self::default()
        }
    }

    /// Counts the next entry of a walk of the tree at `root`.
    pub(super) fn add(&mut self, root: &Path, entry: &Entry) {
        self.above.retain(|&place| {
            let rest = entry.path.strip_prefix(&self.all[place].path[..]);
            rest.is_some_and(|rest| rest.starts_with(b"/"))
        });
        if entry.kind != Kind::Directory {
            self.file_bytes = self.file_bytes.saturating_add(entry.meta.size);
            for &place in &self.above {
                let bytes = &mut self.all[place].bytes;
                *bytes = bytes
                    .saturating_add(entry.meta.size)
                    .saturating_add(BLOCK_SIZE as u64);
            }
        } else if !entry.path.is_empty() {
            self.enter(&root.join(names::os_str(&entry.path)), entry);
        }
    }

    pub(super) fn measured(&self) -> FileSizes {
        FileSizes {
            bytes: self.file_bytes,
            mounts: self.all.clone(),
        }
    }

    fn enter(&mut self, directory: &Path, entry: &Entry) {
        let state = state(directory, entry.meta.dev);
        let place = match self.all.iter().position(|mount| mount.path == entry.path) {
            Some(place) => place,
            None if state == MountState::Unmounted || self.all.len() >= MOUNTS_MAX => return,
            None => {
                let path = entry.path.clone();
                self.all.push(Mount {
                    path,
                    bytes: 0,
                    state,
                });
                self.all.len() - 1
            }
        };
        self.all[place].state = state;
        self.above.push(place);
    }
}

fn state(directory: &Path, device: u64) -> MountState {
    if !is_mount_point(directory, device) {
        return MountState::Unmounted;
    }
    match disks::kind(directory) {
        Some(kind) if VIEWS.contains(&kind) => MountState::Unmounted,
        Some(kind) if IN_MEMORY.contains(&kind) => MountState::Memory,
        _ => MountState::Disk,
    }
}

fn is_mount_point(directory: &Path, device: u64) -> bool {
    match Placement::of(directory).map(|found| found.is_mount_root) {
        Ok(Some(is_root)) => is_root,
        // This misses bind mounts from the same disk.
        _ => (directory
            .parent()
            .and_then(|parent| Status::of(parent).ok()))
        .is_some_and(|parent| parent.device != device),
    }
}
