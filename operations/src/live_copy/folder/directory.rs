//! Reads and changes the files below a directory, and follows no symbolic link.

use std::{
    ffi::OsStr,
    fs::File,
    io,
    os::{fd::OwnedFd, unix::ffi::OsStrExt},
    path::{Path, PathBuf},
};

use rustix::{
    fs::{self, AtFlags, FileType, FlockOperation, Mode, OFlags, RenameFlags},
    io::Errno,
};
use snapshot::disk::dirs::{self, split};

use crate::{Error, ErrorCode, text::Printable};

const FLAGS: OFlags = OFlags::NOFOLLOW.union(OFlags::CLOEXEC);
const DIRECTORY: OFlags = FLAGS.union(OFlags::DIRECTORY);

pub(super) struct Directory {
    fd: OwnedFd,
    path: PathBuf,
}

/// The thing at a path.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Found {
    Nothing,
    File {
        size: u64,
    },
    Directory,
    /// A link or a special file; or a parent is not a directory.
    Other,
}

/// Shortens a hash, to save memory in large folders.
pub(super) fn digest(hash: &blake3::Hash) -> u128 {
    u128::from_be_bytes(*hash.as_bytes().first_chunk().expect("a hash has 32 bytes"))
}

/// Iterates over the directories above a path, from the nearest.
pub(super) fn parents(path: &[u8]) -> impl Iterator<Item = &[u8]> {
    (0..path.len())
        .rev()
        .filter(|at| path[*at] == b'/')
        .map(|at| &path[..at])
}

impl Directory {
    /// Returns `None` if the path is missing, or is no directory itself.
    pub(super) fn open(path: &Path) -> Result<Option<Self>, Error> {
        match fs::open(path, DIRECTORY, Mode::empty()) {
            Ok(fd) => Ok(Some(Self {
                fd,
                path: path.to_owned(),
            })),
            Err(Errno::NOENT | Errno::NOTDIR | Errno::LOOP) => Ok(None),
            Err(cause) => Err(Error::cannot_read(path, &cause.into())),
        }
    }

    /// Creates a directory, and keeps other homes from locking it until the result is closed.
    pub(super) fn lock(&self, path: &[u8]) -> Result<OwnedFd, Error> {
        let fd = self
            .create_directories(path)
            .map_err(self.failure("create", path))?;
        // On a file system without locks, that of the home must do.
        if fs::flock(&fd, FlockOperation::NonBlockingLockExclusive) == Err(Errno::WOULDBLOCK) {
            return Err(Error::failed("another node is writing to it").with_code(ErrorCode::Busy));
        }
        Ok(fd)
    }

    pub(super) fn find(&self, path: &[u8]) -> Result<Found, Error> {
        match self.at(path, |parent, name| {
            fs::statat(parent, name, AtFlags::SYMLINK_NOFOLLOW)
        }) {
            Ok(stat) => Ok(match FileType::from_raw_mode(stat.st_mode) {
                FileType::RegularFile => Found::File {
                    size: stat.st_size.unsigned_abs(),
                },
                FileType::Directory => Found::Directory,
                _ => Found::Other,
            }),
            Err(Errno::NOENT) => Ok(Found::Nothing),
            Err(Errno::NOTDIR | Errno::LOOP) => Ok(Found::Other),
            Err(cause) => Err(self.failure("read", path)(cause)),
        }
    }

    /// Returns `None` unless the path is a regular file. So do [`Directory::read`] and [`Directory::hash`].
    pub(super) fn size(&self, path: &[u8]) -> Result<Option<u64>, Error> {
        Ok(if let Found::File { size } = self.find(path)? {
            Some(size)
        } else {
            None
        })
    }

    pub(super) fn read(&self, path: &[u8]) -> Result<Option<File>, Error> {
        if self.size(path)?.is_none() {
            return Ok(None);
        }
        let opened = self.at(path, |parent, name| {
            fs::openat(parent, name, FLAGS | OFlags::NONBLOCK, Mode::empty())
        });
        Ok(Some(opened.map_err(self.failure("read", path))?.into()))
    }

    pub(super) fn hash(&self, path: &[u8]) -> Result<Option<u128>, Error> {
        let Some(file) = self.read(path)? else {
            return Ok(None);
        };
        let mut hasher = blake3::Hasher::new();
        hasher
            .update_reader(file)
            .map_err(self.failure("read", path))?;
        Ok(Some(digest(&hasher.finalize())))
    }

    pub(super) fn names(&self, path: &[u8]) -> Result<Vec<Box<[u8]>>, Error> {
        let fd = self.directory(path).map_err(self.failure("read", path))?;
        dirs::names(&fd).map_err(self.failure("read", path))
    }

    pub(super) fn create(&self, path: &[u8]) -> Result<File, Error> {
        let flags = FLAGS | OFlags::WRONLY | OFlags::CREATE | OFlags::EXCL;
        let created = self.at(path, |parent, name| {
            fs::openat(parent, name, flags, Mode::from_raw_mode(0o666))
        });
        Ok(created.map_err(self.failure("create", path))?.into())
    }

    /// Moves a file, and creates the directories above it. Fails if its place is taken, unless it `replaces`.
    pub(super) fn rename(&self, from: &[u8], to: &[u8], replaces: bool) -> Result<(), Error> {
        let (parent, name) = split(to);
        let renamed = self.at(from, |old_parent, old_name| {
            let parent = self.create_directories(parent)?;
            if !replaces {
                match fs::renameat_with(old_parent, old_name, &parent, name, RenameFlags::NOREPLACE)
                {
                    // Some file systems have no exclusive rename.
                    Err(Errno::INVAL | Errno::NOSYS | Errno::NOTSUP)
                        if matches!(self.find(to), Ok(Found::Nothing)) => {}
                    renamed => return renamed,
                }
            }
            fs::renameat(old_parent, old_name, &parent, name)
        });
        renamed.map_err(self.failure("write", to))
    }

    /// Deletes a regular file, and leaves anything else.
    pub(super) fn delete(&self, path: &[u8]) -> Result<(), Error> {
        if self.size(path)?.is_none() {
            return Ok(());
        }
        self.at(path, |parent, name| {
            fs::unlinkat(parent, name, AtFlags::empty())
        })
        .map_err(self.failure("delete", path))
    }

    pub(super) fn delete_empty_parents(&self, path: &[u8]) {
        for path in parents(path) {
            let deleted = self.at(path, |parent, name| {
                fs::unlinkat(parent, name, AtFlags::REMOVEDIR)
            });
            if !matches!(deleted, Ok(()) | Err(Errno::NOENT)) {
                return;
            }
        }
    }

    /// Makes the names in a directory durable, if it exists.
    pub(super) fn sync(&self, path: &[u8]) -> Result<(), Error> {
        match self.directory(path).and_then(fs::fsync) {
            Err(Errno::NOENT | Errno::NOTDIR | Errno::LOOP | Errno::INVAL) => Ok(()),
            synced => synced.map_err(self.failure("write", path)),
        }
    }

    pub(super) fn sync_file_system(&self) -> Result<(), Error> {
        fs::syncfs(&self.fd).map_err(self.failure("write", b""))
    }

    /// Returns the free space in bytes, if the file system states it.
    pub(super) fn free_space(&self) -> Option<u64> {
        let found = fs::fstatvfs(&self.fd)
            .ok()
            .filter(|found| found.f_blocks > 0)?;
        Some(found.f_bavail.saturating_mul(found.f_frsize))
    }

    /// Returns a whole path for messages.
    pub(super) fn show(&self, path: &[u8]) -> String {
        Printable(&self.path.join(OsStr::from_bytes(path)).to_string_lossy()).to_string()
    }

    pub(super) fn failure<E: Into<io::Error>>(
        &self,
        verb: &str,
        path: &[u8],
    ) -> impl Fn(E) -> Error {
        move |cause| {
            let cause: io::Error = cause.into();
            Error::failed(format!("cannot {verb} {}", self.show(path))).with_cause(&cause)
        }
    }

    fn at<T>(
        &self,
        path: &[u8],
        call: impl FnOnce(&OwnedFd, &[u8]) -> Result<T, Errno>,
    ) -> Result<T, Errno> {
        let (parent, name) = split(path);
        call(&self.directory(parent)?, name)
    }

    fn directory(&self, path: &[u8]) -> Result<OwnedFd, Errno> {
        self.walk(path, |_, _| Err(Errno::NOENT))
    }

    fn create_directories(&self, path: &[u8]) -> Result<OwnedFd, Errno> {
        self.walk(path, |parent, name| {
            fs::mkdirat(parent, name, Mode::from_raw_mode(0o777))
        })
    }

    fn walk(
        &self,
        path: &[u8],
        on_missing: fn(&OwnedFd, &[u8]) -> Result<(), Errno>,
    ) -> Result<OwnedFd, Errno> {
        let open =
            |parent: &OwnedFd, name: &[u8]| fs::openat(parent, name, DIRECTORY, Mode::empty());
        let mut names = path
            .split(|byte| *byte == b'/')
            .filter(|name| !name.is_empty());
        names.try_fold(open(&self.fd, b".")?, |parent, name| {
            match open(&parent, name) {
                Err(Errno::NOENT) => on_missing(&parent, name).and_then(|()| open(&parent, name)),
                opened => opened,
            }
        })
    }
}
