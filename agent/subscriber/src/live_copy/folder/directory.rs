//! Reads and changes the files below a directory, and follows no symbolic link.

use std::{
    fs::File,
    io,
    path::{Path, PathBuf},
    thread,
    time::Duration,
};

use common::{Error, ErrorCode, text::Printable};
use snapshot::disk::dirs::split;
use system::{
    FileKind, OsError, disks, files,
    locks::{self, Access},
    names,
};

/// Time for which FUSE or a share can still know a deleted entry under another upper and lower case.
const NAME_CACHE_TIME: Duration = Duration::from_millis(1100);

pub(super) struct Directory {
    root: system::Directory,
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
        match system::Directory::open_to_list(path) {
            Ok(root) => Ok(Some(Self {
                root,
                path: path.to_owned(),
            })),
            Err(OsError::NOT_FOUND | OsError::NOT_DIRECTORY | OsError::LINK) => Ok(None),
            Err(cause) => Err(Error::cannot_read(path, &cause.into())),
        }
    }

    /// Creates a directory, and keeps other homes from locking it until the result is closed.
    pub(super) fn lock(&self, path: &[u8]) -> Result<File, Error> {
        let file = self
            .create_directories(path)
            .and_then(system::Directory::into_lockable)
            .map_err(self.failure("create", path))?;
        // On a file system without locks, that of the home must do.
        if matches!(locks::try_lock(&file, Access::Exclusive), Ok(false)) {
            return Err(Error::failed("another node is writing to it").with_code(ErrorCode::Busy));
        }
        Ok(file)
    }

    /// Returns true if the file system also finds an entry by its name in capitals, as it always may on some systems.
    pub(super) fn ignores_case(&self, existing: &str) -> Result<bool, Error> {
        let other = existing.to_uppercase().into_bytes();
        let is_listed = || Ok::<_, Error>(self.names(b"")?.iter().any(|name| **name == *other));
        Ok(names::OFTEN_IGNORE_CASE || (self.find(&other)? != Found::Nothing && !is_listed()?))
    }

    /// Waits a moment for the programs that keep a file from being replaced. Fails if they still do.
    pub(super) fn wait_until_replaceable(&self, path: &[u8]) -> Result<(), Error> {
        let waited = files::wait_until_replaceable(&self.path.join(names::path(path)));
        waited.map_err(self.failure("replace", path))
    }

    pub(super) fn find(&self, path: &[u8]) -> Result<Found, Error> {
        match self.at(path, system::Directory::status) {
            Ok(stat) => Ok(match stat.kind() {
                FileKind::File => Found::File { size: stat.size },
                FileKind::Directory => Found::Directory,
                _ => Found::Other,
            }),
            Err(OsError::NOT_FOUND) => Ok(Found::Nothing),
            Err(OsError::NOT_DIRECTORY | OsError::LINK) => Ok(Found::Other),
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
        let opened = self.at(path, system::Directory::open_file);
        Ok(Some(opened.map_err(self.failure("read", path))?))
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
        self.directory(path)
            .and_then(|found| found.names())
            .map_err(self.failure("read", path))
    }

    pub(super) fn create(&self, path: &[u8]) -> Result<File, Error> {
        self.at(path, |parent, name| parent.create_file(name, 0o666))
            .map_err(self.failure("create", path))
    }

    /// Moves a file, and creates the directories above it. Fails if its place is taken, unless it `replaces`.
    pub(super) fn rename(&self, from: &[u8], to: &[u8], replaces: bool) -> Result<(), Error> {
        let renamed = self
            .rename_once(from, to, replaces)
            .or_else(|cause| match cause {
                OsError::NOT_FOUND | OsError::EXISTS => {
                    thread::sleep(NAME_CACHE_TIME);
                    self.rename_once(from, to, replaces)
                }
                _ => Err(cause),
            });
        renamed.map_err(self.failure("write", to))
    }

    fn rename_once(&self, from: &[u8], to: &[u8], replaces: bool) -> Result<(), OsError> {
        let (parent, name) = split(to);
        self.at(from, |old_parent, old_name| {
            let parent = self.create_directories(parent)?;
            if !replaces {
                match old_parent.rename_to_free(old_name, &parent, name) {
                    // Some file systems have no exclusive rename.
                    Err(OsError::INVALID | OsError::NOT_IMPLEMENTED | OsError::NOT_SUPPORTED)
                        if matches!(self.find(to), Ok(Found::Nothing)) => {}
                    renamed => return renamed,
                }
            }
            old_parent.rename(old_name, &parent, name)
        })
    }

    /// Deletes a regular file, and leaves anything else.
    pub(super) fn delete(&self, path: &[u8]) -> Result<(), Error> {
        if self.size(path)?.is_none() {
            return Ok(());
        }
        self.at(path, system::Directory::remove_file)
            .map_err(self.failure("delete", path))
    }

    pub(super) fn delete_empty_parents(&self, path: &[u8]) {
        for path in parents(path) {
            let deleted = self.at(path, system::Directory::remove_directory);
            if !matches!(deleted, Ok(()) | Err(OsError::NOT_FOUND)) {
                return;
            }
        }
    }

    /// Makes the names in a directory durable, if it exists.
    pub(super) fn sync(&self, path: &[u8]) -> Result<(), Error> {
        match self.directory(path).and_then(|found| found.sync()) {
            Err(OsError::NOT_FOUND | OsError::NOT_DIRECTORY | OsError::LINK | OsError::INVALID) => {
                Ok(())
            }
            synced => synced.map_err(self.failure("write", path)),
        }
    }

    /// Makes all files below a directory durable, which nobody else writes.
    pub(super) fn sync_all_files(&self, path: &[u8]) -> Result<(), Error> {
        let tree = disks::Tree::open(self.path.join(names::path(path)));
        tree.and_then(|tree| tree.flush())
            .map_err(self.failure("write", b""))
    }

    pub(super) fn sync_all_names(&self) -> Result<(), Error> {
        let tree = disks::Tree::open(&self.path);
        tree.and_then(|tree| tree.flush_names())
            .map_err(self.failure("write", b""))
    }

    /// Returns the free space in bytes, if the file system states it.
    pub(super) fn free_space(&self) -> Option<u64> {
        let space = disks::space(&self.path).ok()?;
        (space.total > 0).then_some(space.available)
    }

    /// Returns a whole path for messages.
    pub(super) fn show(&self, path: &[u8]) -> String {
        Printable(&self.path.join(names::os_str(path)).to_string_lossy()).to_string()
    }

    pub(super) fn failure<E: Into<io::Error>>(
        &self,
        verb: &str,
        path: &[u8],
    ) -> impl Fn(E) -> Error {
        move |cause| {
            let cause: io::Error = cause.into();
            let error =
                Error::failed(format!("cannot {verb} {}", self.show(path))).with_cause(&cause);
            match files::is_in_use(&cause) {
                true => error.with_hint("close it in the program that has it open, such as Excel; the next sync then updates the folder"),
                false => error,
            }
        }
    }

    fn at<T>(
        &self,
        path: &[u8],
        call: impl FnOnce(&system::Directory, &[u8]) -> Result<T, OsError>,
    ) -> Result<T, OsError> {
        let (parent, name) = split(path);
        call(&self.directory(parent)?, name)
    }

    fn directory(&self, path: &[u8]) -> Result<system::Directory, OsError> {
        self.walk(path, |_, _| Err(OsError::NOT_FOUND))
    }

    fn create_directories(&self, path: &[u8]) -> Result<system::Directory, OsError> {
        self.walk(path, |parent, name| parent.create_directory(name, 0o777))
    }

    fn walk(
        &self,
        path: &[u8],
        on_missing: fn(&system::Directory, &[u8]) -> Result<(), OsError>,
    ) -> Result<system::Directory, OsError> {
        let open = system::Directory::enter_to_list;
        let mut names = path
            .split(|byte| *byte == b'/')
            .filter(|name| !name.is_empty());
        names.try_fold(open(&self.root, b".")?, |parent, name| {
            match open(&parent, name) {
                Err(OsError::NOT_FOUND) => {
                    on_missing(&parent, name).and_then(|()| open(&parent, name))
                }
                opened => opened,
            }
        })
    }
}
