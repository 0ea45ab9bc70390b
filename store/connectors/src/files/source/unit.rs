//! Divides a tree into units, and computes their keys.

use std::path::Path;

use super::walk::{Entry, Kind};
use crate::files::archive::{BLOCK_SIZE, owners::Owners};

/// Minimum size of a group in bytes, unless it has at least [`ENTRIES_MIN`] entries.
const SIZE_MIN: u64 = 1 << 20;
/// Size in bytes at which a group always ends.
const SIZE_MAX: u64 = 4 << 20;
const ENTRIES_MIN: usize = 256;
const ENTRIES_MAX: usize = 1024;
/// Length of all paths in bytes at which a group always ends, because its path index must fit into one segment.
const PATHS_LEN_MAX: usize = 256 << 10;
/// A group ends at one of this many paths, within the minimum and maximum.
const END_ONE_IN: u8 = 32;

/// Consecutive small entries that form a unit.
#[derive(Default)]
pub(super) struct Group {
    entries: Vec<Entry>,
    size: u64,
    paths_len: usize,
}

impl Group {
    /// Adds an entry. Returns true if the group ends with it. This only depends on the names and sizes in the
    /// group, so that an added file does not move the ends of later groups.
    pub(super) fn push(&mut self, entry: Entry) -> bool {
        let ends = blake3::hash(&entry.path).as_bytes()[0] < u8::MAX / END_ONE_IN + 1;
        self.size += 3 * BLOCK_SIZE as u64;
        self.paths_len += entry.path.len();
        if matches!(entry.kind, Kind::File) {
            self.size += entry.meta.size;
        }
        self.entries.push(entry);
        let len = self.entries.len();
        let may = self.size >= SIZE_MIN || len >= ENTRIES_MIN;
        let must = self.size >= SIZE_MAX || len >= ENTRIES_MAX || self.paths_len >= PATHS_LEN_MAX;
        (ends && may) || must
    }

    /// Removes and returns the entries.
    pub(super) fn take(&mut self) -> Vec<Entry> {
        self.size = 0;
        self.paths_len = 0;
        std::mem::take(&mut self.entries)
    }
}

/// Returns the key of a unit: a hash of the root's absolute path and of the metadata that change with the content.
///
/// Device numbers are left out, because they can change with each mount. Files of different file systems differ by
/// their absolute path. If another file takes the place of one, its inode or change time differs.
pub(super) fn key(root: &Path, entries: &[Entry], owners: &Owners, trusts_times: bool) -> [u8; 32] {
    let root = root.as_os_str().as_encoded_bytes();
    let mut bytes = Vec::with_capacity(root.len() + entries.len() * 160);
    bytes.extend_from_slice(&(root.len() as u64).to_le_bytes());
    bytes.extend_from_slice(root);
    // Only exports that trust all times may use what such an export has recorded.
    bytes.push(trusts_times.into());
    for entry in entries {
        let meta = &entry.meta;
        let (kind, link): (u8, &[u8]) = match &entry.kind {
            Kind::Directory => (b'd', &[]),
            Kind::File => (b'f', &[]),
            Kind::HardLink(first) => (b'h', first),
            Kind::Symlink(target) => (b'l', target),
            Kind::Fifo => (b'p', &[]),
        };
        bytes.push(kind);
        let (user, group) = (owners.user(meta.uid), owners.group(meta.gid));
        for text in [&entry.path, link, user.as_bytes(), group.as_bytes()] {
            bytes.extend_from_slice(&(text.len() as u64).to_le_bytes());
            bytes.extend_from_slice(text);
        }
        for number in [meta.ino, meta.size] {
            bytes.extend_from_slice(&number.to_le_bytes());
        }
        for number in [meta.mode, meta.uid, meta.gid] {
            bytes.extend_from_slice(&number.to_le_bytes());
        }
        for time in [meta.mtime, meta.ctime] {
            bytes.extend_from_slice(&time.seconds.to_le_bytes());
            bytes.extend_from_slice(&time.nanos.to_le_bytes());
        }
    }
    blake3::derive_key("souverain 2 tree unit", &bytes)
}
