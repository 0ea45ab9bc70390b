use std::{
    fs::{File, Metadata},
    io,
    os::windows::fs::{MetadataExt, OpenOptionsExt},
    path::Path,
};

use windows_sys::Win32::Storage::FileSystem::{
    FILE_FLAG_BACKUP_SEMANTICS, FILE_FLAG_OPEN_REPARSE_POINT, FILE_READ_ATTRIBUTES,
};

use super::{Placement, Status, Time};
use crate::{users, windows};

/// Windows counts steps of 100 ns since 1601.
const TICKS_PER_SECOND: i64 = 10_000_000;
const SECONDS_UNTIL_1970: i64 = 11_644_473_600;

impl Status {
    /// Follows a symbolic link.
    pub fn of(path: impl AsRef<Path>) -> io::Result<Self> {
        Self::of_file(&open(path.as_ref(), 0)?)
    }

    /// Does not follow a symbolic link.
    pub fn of_entry(path: impl AsRef<Path>) -> io::Result<Self> {
        Self::of_file(&open(path.as_ref(), FILE_FLAG_OPEN_REPARSE_POINT)?)
    }

    pub fn of_file(file: &File) -> io::Result<Self> {
        let status = Self::from(&file.metadata()?);
        let identity = windows::identity(file)?;
        Ok(Self {
            device: identity.volume.into(),
            inode: identity.index,
            links: identity.links.into(),
            // FAT has no such time.
            changed: identity.changed.map_or(status.changed, time),
            ..status
        })
    }
}

impl From<&Metadata> for Status {
    fn from(found: &Metadata) -> Self {
        let modified = time(found.last_write_time().cast_signed());
        // A junction counts as a symbolic link.
        let mode = match found.file_type() {
            kind if kind.is_symlink() => 0o120_777,
            kind if kind.is_dir() => 0o040_700,
            _ => 0o100_600,
        };
        Self {
            device: 0,
            inode: 0,
            links: 1,
            mode,
            user: users::id(),
            group: users::id(),
            size: found.len(),
            allocated: found.len(),
            modified,
            changed: modified,
        }
    }
}

impl Placement {
    /// Does not follow a symbolic link.
    pub fn of(path: &Path) -> io::Result<Self> {
        Ok(Self {
            status: Status::of_entry(path)?,
            mount: 0,
            is_mount_root: None,
            is_immutable: false,
            is_append_only: false,
        })
    }
}

/// Opens a file or directory for its attributes, which no other program can forbid.
fn open(path: &Path, flags: u32) -> io::Result<File> {
    File::options()
        .access_mode(FILE_READ_ATTRIBUTES)
        .custom_flags(FILE_FLAG_BACKUP_SEMANTICS | flags)
        .open(path)
}

fn time(ticks: i64) -> Time {
    Time {
        seconds: ticks.div_euclid(TICKS_PER_SECOND) - SECONDS_UNTIL_1970,
        nanos: ticks.rem_euclid(TICKS_PER_SECOND) as u32 * 100,
    }
}
