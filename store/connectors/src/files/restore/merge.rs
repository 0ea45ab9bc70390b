//! Checks that a merge can put new entries into an existing directory.

use std::{
    collections::{HashMap, HashSet, hash_map},
    io,
    path::{Path, PathBuf},
};

use snapshot::{
    disk::{
        deletion::{needed_file_error, refuse_if_home},
        dirs::{Root, split},
    },
    target::TargetError,
};
use system::{Directory, FileKind, OsError, Placement, names};

use super::{
    header::Kind,
    journals::Journals,
    places::is_name_error,
    reader::{Entry, Reader},
};
use crate::files::SQLITE_MAGIC;

/// A directory that is not empty, and that a merge adds to.
pub(super) struct MergeTarget<'a> {
    path: &'a Path,
    root: Root,
    root_stat: Placement,
    /// Canonical paths of the files that must not be replaced.
    protected_files: &'a [PathBuf],
    journals: Journals,
    /// Names in the directories that take several spellings for one name, by their paths.
    spellings: HashMap<Vec<u8>, HashSet<Box<[u8]>>>,
}

impl<'a> MergeTarget<'a> {
    pub(super) fn open(
        path: &'a Path,
        protected_files: &'a [PathBuf],
    ) -> Result<Self, TargetError> {
        let opened = Root::open(path).and_then(|mut root| {
            let root_stat = root.dir(b"")?.placement(b"")?;
            Ok((root, root_stat))
        });
        let (root, root_stat) = opened.map_err(TargetError::unwritable(path))?;
        Ok(Self {
            path,
            root,
            root_stat,
            protected_files,
            journals: Journals::default(),
            spellings: HashMap::new(),
        })
    }

    /// Checks the paths of all entries in a tar.
    pub(super) fn check_all(&mut self, reader: &mut Reader<'_>) -> Result<(), TargetError> {
        while let Some(entry) = reader.next()? {
            // After damage, the directories above an entry may be missing in the tar.
            for slash in memchr::memchr_iter(b'/', &entry.path) {
                self.check(&entry.path[..slash], true)?;
            }
            if !entry.path.is_empty() {
                self.check(&entry.path, entry.kind == Kind::Directory)?;
            }
            if entry.kind != Kind::Directory {
                self.add_file(&entry.path, entry.size, || is_database(&entry, reader))?;
            }
        }
        self.check_journals()
    }

    /// Adds a new file for [`MergeTarget::check_journals`]. `is_database` looks at its content.
    pub(super) fn add_file(
        &mut self,
        path: &[u8],
        size: u64,
        is_database: impl FnOnce() -> Result<bool, TargetError>,
    ) -> Result<(), TargetError> {
        self.journals.add(&mut self.root, path, size, is_database)
    }

    /// Checks that the added files put no SQLite database beside the journal of another one.
    pub(super) fn check_journals(&self) -> Result<(), TargetError> {
        self.journals.check(self.path)
    }

    /// Checks that a directory, or another entry, can be put at `path`. Returns true if the path exists.
    pub(super) fn check(
        &mut self,
        path: &[u8],
        is_new_directory: bool,
    ) -> Result<bool, TargetError> {
        let full_path = self.path.join(names::os_str(path));
        let failed = TargetError::unwritable(&full_path);
        let (directory, name) = match self.root.parent(path) {
            Err(cause) if OsError::of(&cause).is_some_and(is_absent) => return Ok(false),
            parent => parent.map_err(failed)?,
        };
        let old = match directory.placement(name) {
            Err(cause) if is_absent(cause) => None,
            old => Some(old.map_err(|cause| failed(cause.into()))?),
        };
        let problem = match (is_new_directory, old.as_ref().map(is_directory)) {
            (true, Some(true)) => return refuse_if_home(self.path, &full_path).map(|()| true),
            (true, Some(false)) => "is not a directory, but the snapshot has one there",
            (false, Some(true)) => "is a directory, but the snapshot has a file there",
            (_, None) | (false, Some(false)) => {
                let parent = directory
                    .placement(b"")
                    .map_err(|cause| failed(cause.into()))?;
                self.check_move(full_path.clone(), &parent, old.as_ref())?;
                check_access(&directory, &parent).map_err(TargetError::unwritable(
                    full_path.parent().unwrap_or(&full_path),
                ))?;
                return Ok(old.is_some());
            }
        };
        let path = full_path;
        Err(TargetError::InTheWay { path, problem })
    }

    /// Checks that an existing entry has exactly this name. On a disk that ignores case, `readme` would replace `README`.
    pub(super) fn check_spelling(&mut self, path: &[u8]) -> Result<(), TargetError> {
        let full_path = self.path.join(names::os_str(path));
        let failed = TargetError::unwritable(&full_path);
        let (directory, name) = self.root.parent(path).map_err(failed)?;
        let text = String::from_utf8_lossy(name);
        let is_found =
            |other: &String| *other != text && directory.status(other.as_bytes()).is_ok();
        if ![text.to_lowercase(), text.to_uppercase()]
            .iter()
            .any(is_found)
        {
            return Ok(());
        }
        let parent = split(path).0;
        let names = match self.spellings.entry(parent.to_vec()) {
            hash_map::Entry::Occupied(known) => known.into_mut(),
            hash_map::Entry::Vacant(new) => {
                new.insert(HashSet::from_iter(self.root.names(parent).map_err(failed)?))
            }
        };
        match names.contains(name) {
            true => Ok(()),
            false => Err(TargetError::InTheWay {
                path: full_path,
                problem: "exists with other upper and lower case, and the file system cannot tell the two names apart",
            }),
        }
    }

    /// Checks that an entry can be moved to `path` in `directory`, in place of `old` if the path exists.
    fn check_move(
        &self,
        path: PathBuf,
        directory: &Placement,
        old: Option<&Placement>,
    ) -> Result<(), TargetError> {
        if let Some(reason) = self.obstacle(directory, old) {
            let (target, reason) = (path, reason.to_owned());
            return Err(TargetError::Protected { target, reason });
        }
        match self.protected_files.contains(&path) {
            true => Err(needed_file_error(self.path, &path)),
            false => Ok(()),
        }
    }

    /// Returns the reason why the file system does not allow such a move.
    fn obstacle(&self, directory: &Placement, old: Option<&Placement>) -> Option<&'static str> {
        let is_elsewhere = |stat: &Placement| stat.mount != self.root_stat.mount;
        // A subvolume has the mount of its parent. Only directories are compared by device: overlayfs reports the devices
        // of its layers for files.
        if directory.status.device != self.root_stat.status.device
            || is_elsewhere(directory)
            || old.is_some_and(is_elsewhere)
        {
            return Some("it is on another file system than the target");
        }
        if directory.is_immutable {
            return Some("its directory is immutable");
        }
        let old = old?;
        if directory.is_append_only {
            return Some("its directory is append-only");
        }
        if old.has_fixed_name() {
            return Some("it is immutable or append-only");
        }
        (old.status.kind() == FileKind::Device).then_some("it is a device")
    }
}

/// Checks that this user can change a directory. Its owner can, by changing its permissions for a moment.
fn check_access(directory: &Directory, stat: &Placement) -> io::Result<()> {
    if stat.status.is_own() {
        return Ok(());
    }
    Ok(directory.allows_changes(b".")?)
}

/// Returns true if an error means that nothing has a name, or that nothing can have it.
fn is_absent(cause: OsError) -> bool {
    cause == OsError::NOT_FOUND || is_name_error(cause)
}

/// Reads the data of an entry, and returns true if it begins like an SQLite database.
fn is_database(entry: &Entry, reader: &mut Reader<'_>) -> Result<bool, TargetError> {
    let mut start = Vec::<u8>::new();
    reader.body(entry, &mut |_, bytes| {
        start.extend(bytes.iter().take(SQLITE_MAGIC.len() - start.len()));
        Ok(())
    })?;
    Ok(start == SQLITE_MAGIC)
}

fn is_directory(stat: &Placement) -> bool {
    stat.status.kind() == FileKind::Directory
}
