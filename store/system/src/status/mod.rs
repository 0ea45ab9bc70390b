//! Facts about a file that the standard library has only for some systems.

#[cfg(unix)]
mod unix;
#[cfg(windows)]
mod windows;

/// Facts about a file. Windows has no owners and modes of this kind: all its files count as those of this user.
///
/// On Windows, one that is made from [`std::fs::Metadata`] lacks `device`, `inode`, `links` and `changed`. Use that only to notice changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Status {
    pub device: u64,
    pub inode: u64,
    /// Number of its names. It is 0 after a deletion.
    pub links: u64,
    /// Type and permissions, with the bits of Unix.
    pub mode: u32,
    pub user: u32,
    pub group: u32,
    pub size: u64,
    /// Size on the disk in bytes.
    pub allocated: u64,
    pub modified: Time,
    /// Time of the last change of its content or attributes, which programs cannot set.
    pub changed: Time,
}

/// Device and inode, which identify a file under all its names.
pub type FileId = (u64, u64);

/// Time since 1970.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Time {
    pub seconds: i64,
    pub nanos: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileKind {
    File,
    Directory,
    Symlink,
    Fifo,
    Socket,
    Device,
}

/// A [`Status`], with the facts that decide if an entry can be moved or deleted.
#[derive(Clone, Copy, Debug)]
pub struct Placement {
    pub status: Status,
    /// Number of its mount, or 0 if the system has none.
    pub mount: u64,
    /// True if a file system is mounted on it. `None` before Linux 5.8, and on other systems.
    pub is_mount_root: Option<bool>,
    pub is_immutable: bool,
    pub is_append_only: bool,
}

impl Status {
    #[must_use]
    pub fn id(&self) -> FileId {
        (self.device, self.inode)
    }

    #[must_use]
    pub fn kind(&self) -> FileKind {
        FileKind::of_mode(self.mode)
    }

    /// Returns the mode without the type.
    #[must_use]
    pub fn permissions(&self) -> u32 {
        self.mode & 0o7777
    }

    /// Returns true if the file belongs to the user that this program runs as.
    #[must_use]
    pub fn is_own(&self) -> bool {
        self.user == crate::users::id()
    }
}

impl Time {
    /// Returns one number that changes with the time.
    #[must_use]
    pub fn packed(self) -> u64 {
        ((self.seconds << 30) ^ i64::from(self.nanos)).cast_unsigned()
    }
}

impl FileKind {
    #[must_use]
    pub fn of_mode(mode: u32) -> Self {
        match mode & 0o170_000 {
            0o100_000 => Self::File,
            0o040_000 => Self::Directory,
            0o120_000 => Self::Symlink,
            0o010_000 => Self::Fifo,
            0o140_000 => Self::Socket,
            _ => Self::Device,
        }
    }
}

impl Placement {
    /// Returns true if not even root can delete or rename the entry.
    #[must_use]
    pub fn has_fixed_name(&self) -> bool {
        self.is_immutable || self.is_append_only
    }
}
