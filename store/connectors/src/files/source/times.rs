//! Decides if a later export may take unchanged times for unchanged content.

use std::{collections::HashMap, fs::File};

use system::disks;

use super::walk::Meta;

/// Time in seconds before the export in which changes cannot be trusted: another change could leave the same
/// times.
const RACY_SECONDS: i64 = 2;
/// Time in seconds after a change within which Linux has written the changed pages to disk. Its default is 30.
const WRITEBACK_SECONDS: i64 = 3600;

/// Types of the file systems that set a change time at every write, which no program can set back.
///
/// FAT and exFAT have no such time. FUSE, SMB and 9P may show the modification time in its place. tmpfs does not notice
/// writes through a mapping. The creator of an image, such as squashfs, chooses all times.
const RELIABLE_TYPES: [u32; 20] = [
    0xef53,      // ext2, ext3, ext4
    0x5846_5342, // XFS
    0x9123_683e, // Btrfs
    0x2fc1_2fc1, // ZFS
    0xf2f5_2010, // F2FS
    0xca45_1a4e, // bcachefs
    0x3153_464a, // JFS
    0x5265_4973, // ReiserFS
    0x3434,      // NILFS
    0x2405_1905, // UBIFS
    0x7366_746e, // NTFS, with the driver ntfs3
    0x794c_7630, // overlayfs
    0xf15f,      // eCryptfs
    0x6969,      // NFS
    0x00c3_6400, // CephFS
    0x0bd0_0bd0, // Lustre
    0x4750_4653, // GPFS
    0x0116_1970, // GFS2
    0x7461_636f, // OCFS2
    0x1983_0326, // BeeGFS
];

/// File systems on which an export has read files, by device number.
pub(super) struct FileSystems {
    /// True if the user vouches for the times of all file systems.
    are_trusted: bool,
    known: HashMap<u64, FileSystem>,
}

struct FileSystem {
    is_reliable: bool,
    /// Time in seconds at which this export began to flush the file system.
    flushed: Option<i64>,
}

impl FileSystems {
    pub(super) fn new(are_trusted: bool) -> Self {
        Self {
            are_trusted,
            known: HashMap::new(),
        }
    }

    /// Returns true if each later write to a file changes its times. Must be called before the file is read.
    ///
    /// A write through a shared mapping sets the times only if its page was clean. So for a file that may still have dirty
    /// pages, this flushes the file system, at most once per export.
    pub(super) fn shows_changes(&mut self, file: &File, meta: &Meta, now: i64) -> bool {
        let found = self.known.entry(meta.dev).or_insert_with(|| FileSystem {
            is_reliable: self.are_trusted || is_reliable(file),
            flushed: None,
        });
        if !found.is_reliable || meta.ctime.seconds.saturating_add(WRITEBACK_SECONDS) < now {
            return found.is_reliable;
        }
        let flush = || disks::flush_around(file).map_or(i64::MIN, |()| now);
        meta.ctime.seconds.saturating_add(RACY_SECONDS) < *found.flushed.get_or_insert_with(flush)
    }
}

/// Returns true if a file was changed so recently that the next change could get the same times.
pub(super) fn is_racy(meta: &Meta, now: i64) -> bool {
    meta.ctime.seconds.saturating_add(RACY_SECONDS) >= now
        || meta.mtime.seconds.abs_diff(now) <= RACY_SECONDS.unsigned_abs()
}

fn is_reliable(file: &File) -> bool {
    disks::kind_of_file(file).is_some_and(|kind| RELIABLE_TYPES.contains(&kind))
}
