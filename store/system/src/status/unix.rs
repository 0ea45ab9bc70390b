use std::{
    fs::{File, Metadata},
    io,
    os::{fd::AsFd, unix::fs::MetadataExt},
    path::Path,
};

use rustix::fs::{self as sys, AtFlags, Stat};

use super::{Placement, Status, Time};
use crate::OsError;

impl Status {
    /// Follows a symbolic link.
    pub fn of(path: impl AsRef<Path>) -> io::Result<Self> {
        Ok(Self::from(&path.as_ref().metadata()?))
    }

    /// Does not follow a symbolic link.
    pub fn of_entry(path: impl AsRef<Path>) -> io::Result<Self> {
        Ok(Self::from(&path.as_ref().symlink_metadata()?))
    }

    pub fn of_file(file: &File) -> io::Result<Self> {
        Ok(Self::from_stat(&sys::fstat(file)?))
    }

    #[allow(
        clippy::unnecessary_cast,
        reason = "the types of the fields differ between systems"
    )]
    pub(crate) fn from_stat(stat: &Stat) -> Self {
        Self {
            device: stat.st_dev as u64,
            inode: stat.st_ino as u64,
            links: stat.st_nlink as u64,
            mode: stat.st_mode as u32,
            user: stat.st_uid,
            group: stat.st_gid,
            size: u64::try_from(stat.st_size).unwrap_or(0),
            allocated: u64::try_from(stat.st_blocks).unwrap_or(0) * 512,
            modified: time(stat.st_mtime as i64, stat.st_mtime_nsec as i64),
            changed: time(stat.st_ctime as i64, stat.st_ctime_nsec as i64),
        }
    }
}

impl From<&Metadata> for Status {
    fn from(found: &Metadata) -> Self {
        Self {
            device: found.dev(),
            inode: found.ino(),
            links: found.nlink(),
            mode: found.mode(),
            user: found.uid(),
            group: found.gid(),
            size: found.len(),
            allocated: found.blocks().saturating_mul(512),
            modified: time(found.mtime(), found.mtime_nsec()),
            changed: time(found.ctime(), found.ctime_nsec()),
        }
    }
}

impl Placement {
    /// Does not follow a symbolic link.
    pub fn of(path: &Path) -> io::Result<Self> {
        Ok(Self::at(sys::CWD, path.as_os_str().as_encoded_bytes())?)
    }

    /// Reads an entry of a directory, or the directory itself if `name` is empty.
    #[cfg(target_os = "linux")]
    pub(crate) fn at(directory: impl AsFd, name: &[u8]) -> Result<Self, OsError> {
        use sys::{StatxAttributes, StatxFlags};
        let flags = AtFlags::SYMLINK_NOFOLLOW | AtFlags::NO_AUTOMOUNT | AtFlags::EMPTY_PATH;
        let wanted = StatxFlags::BASIC_STATS | StatxFlags::MNT_ID;
        let found = sys::statx(directory, name, flags, wanted)?;
        let has = |attribute| found.stx_attributes.contains(attribute);
        let root = StatxAttributes::MOUNT_ROOT;
        Ok(Self {
            status: Status {
                device: sys::makedev(found.stx_dev_major, found.stx_dev_minor),
                inode: found.stx_ino,
                links: found.stx_nlink.into(),
                mode: found.stx_mode.into(),
                user: found.stx_uid,
                group: found.stx_gid,
                size: found.stx_size,
                allocated: found.stx_blocks.saturating_mul(512),
                modified: time(found.stx_mtime.tv_sec, found.stx_mtime.tv_nsec.into()),
                changed: time(found.stx_ctime.tv_sec, found.stx_ctime.tv_nsec.into()),
            },
            mount: found.stx_mnt_id,
            is_mount_root: found.stx_attributes_mask.contains(root).then(|| has(root)),
            is_immutable: has(StatxAttributes::IMMUTABLE),
            is_append_only: has(StatxAttributes::APPEND),
        })
    }

    #[cfg(not(target_os = "linux"))]
    pub(crate) fn at(directory: impl AsFd, name: &[u8]) -> Result<Self, OsError> {
        // The flags of `chflags`, as set by the user or by the system.
        const IMMUTABLE: u32 = 0x0002_0002;
        const APPEND: u32 = 0x0004_0004;
        let name = if name.is_empty() { b"." } else { name };
        let found = sys::statat(directory, name, AtFlags::SYMLINK_NOFOLLOW)?;
        Ok(Self {
            status: Status::from_stat(&found),
            mount: 0,
            is_mount_root: None,
            is_immutable: found.st_flags & IMMUTABLE != 0,
            is_append_only: found.st_flags & APPEND != 0,
        })
    }
}

fn time(seconds: i64, nanos: i64) -> Time {
    let nanos = u32::try_from(nanos).unwrap_or(0);
    Time { seconds, nanos }
}
