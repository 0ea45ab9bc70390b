//! Moves a restored tree into place.

use snapshot::target::Deletion;
use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
};

use snapshot::{
    disk::{deletion::refuse_home, parents::CreatedParents, staging},
    target::{Existing, TargetError},
};
use system::{Directory, FileKind, OsError, Placement, Status, disks, files};

use super::{access, mover::Mover, staging::Staging};

/// Location for a tree, and the way to handle existing data.
#[derive(Debug)]
pub(super) struct TreeLocation {
    path: PathBuf,
    parent: PathBuf,
    existing: Existing,
    found: TargetState,
    _parents: CreatedParents,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum TargetState {
    Missing,
    /// Empty directory.
    EmptyDirectory,
    /// Directory that is not empty.
    FilledDirectory,
    /// Anything but a directory.
    NotDirectory,
}

impl TargetState {
    fn allow(self, path: &Path, existing: Existing) -> Result<(), TargetError> {
        match (self, existing) {
            (Self::FilledDirectory, Existing::Refuse) => {
                Err(TargetError::NotEmpty(path.display().to_string()))
            }
            (Self::NotDirectory, Existing::Refuse | Existing::Merge) => {
                Err(TargetError::NotDirectory(path.to_owned()))
            }
            // An empty directory is filled, not replaced.
            (Self::EmptyDirectory, _) => {
                CreatedParents::check(path).map_err(TargetError::unwritable(path))
            }
            _ => Ok(()),
        }
    }
}

impl TreeLocation {
    /// Checks that a tree can be restored to a path. Changes nothing.
    pub(super) fn check(path: &Path, existing: Existing) -> Result<(), TargetError> {
        refuse_home(path)?;
        let failed = |path: &Path| {
            let path = path.to_owned();
            |cause| TargetError::Io { path, cause }
        };
        if let Err(cause) = fs::symlink_metadata(path) {
            if cause.kind() != io::ErrorKind::NotFound {
                return Err(failed(path)(cause));
            }
            let absolute = std::path::absolute(path).map_err(failed(path))?;
            let parent = absolute.parent().unwrap_or(Path::new("/"));
            return CreatedParents::check(parent).map_err(failed(parent));
        }
        let path = fs::canonicalize(path).map_err(failed(path))?;
        let found = inspect(&path).map_err(failed(&path))?;
        found.allow(&path, existing)?;
        let parent = path.parent().unwrap_or(&path);
        match CreatedParents::check(parent) {
            Err(_)
                if matches!(
                    found,
                    TargetState::EmptyDirectory | TargetState::FilledDirectory
                ) =>
            {
                CreatedParents::check(&path)
            }
            beside => beside,
        }
        .map_err(failed(parent))
    }

    /// Checks a path, and prepares it for a tree.
    pub(super) fn prepare(path: &Path, existing: Existing) -> Result<Self, TargetError> {
        refuse_home(path)?;
        // A killed import into this place may have staged its data here.
        staging::delete_stale(path);
        let failed = TargetError::unwritable(path);
        let mut parents = CreatedParents::default();
        let (path, found) = match fs::symlink_metadata(path) {
            // Follow a symlink at the path itself, but never below it.
            Ok(_) => {
                let path = fs::canonicalize(path).map_err(failed)?;
                let found = inspect(&path).map_err(failed)?;
                (path, found)
            }
            Err(cause) if cause.kind() == io::ErrorKind::NotFound => {
                let absolute = std::path::absolute(path).map_err(failed)?;
                let name = absolute.file_name().ok_or(cause).map_err(failed)?;
                let parent = absolute.parent().unwrap_or(Path::new("/"));
                let parent = parents
                    .create(parent)
                    .map_err(TargetError::unwritable(parent))?;
                (parent.join(name), TargetState::Missing)
            }
            Err(cause) => return Err(failed(cause)),
        };
        found.allow(&path, existing)?;
        if existing == Existing::Replace {
            deletion(&path)?;
        }
        let parent = path.parent().unwrap_or(&path).to_owned();
        Ok(Self {
            path,
            parent,
            existing,
            found,
            _parents: parents,
        })
    }

    /// Creates a staging directory on the same file system, next to the path or in it.
    pub(super) fn create_staging(&self, is_trusted: bool) -> Result<Staging, TargetError> {
        let is_directory = matches!(
            self.found,
            TargetState::EmptyDirectory | TargetState::FilledDirectory
        );
        let beside = if is_directory && is_mount_point(&self.path) {
            Err(OsError::OTHER_DEVICE.into())
        } else {
            Staging::in_directory(&self.parent, is_trusted)
        };
        match beside {
            Err(_) if is_directory => Staging::in_directory(&self.path, is_trusted),
            beside => beside,
        }
        .map_err(TargetError::unwritable(&self.parent))
    }

    /// Puts the tree in place, and on disk. A merge replaces none of the files `protected_files`.
    pub(super) fn commit(
        self,
        mut staging: Staging,
        protected_files: &[PathBuf],
    ) -> Result<(), TargetError> {
        let failed = TargetError::unwritable(&self.path);
        staging.sync().map_err(failed)?;
        let merge = self.found == TargetState::FilledDirectory && self.existing == Existing::Merge;
        if merge || self.is_filled_in_place(&staging) {
            return self.move_into(staging, merge.then_some(protected_files));
        }
        if self.found != TargetState::Missing {
            return self.replace(staging);
        }
        let new = staging.new_path();
        // This replaces an empty directory that was created meanwhile, but nothing else.
        rename_writable(&new, &self.path, || files::rename(&new, &self.path))
            .and_then(|()| self.sync_parent())
            .map_err(failed)
    }

    /// Returns true if the directory at the place stays, and receives the new entries. Otherwise the new directory replaces
    /// it, with the same owner and permissions if [`access::must_be_kept`].
    fn is_filled_in_place(&self, staging: &Staging) -> bool {
        match self.found {
            TargetState::Missing | TargetState::NotDirectory => false,
            // Another process may use it as its working directory.
            TargetState::EmptyDirectory => true,
            TargetState::FilledDirectory => {
                let new = staging.new_path();
                let is_current = || fs::canonicalize(".").is_ok_and(|path| path == self.path);
                staging.directory.path().parent() == Some(&self.path)
                    || is_current()
                    || access::must_be_kept(&self.path, &new)
                        .is_ok_and(|is_kept| is_kept && access::copy(&self.path, &new).is_err())
            }
        }
    }

    fn sync_parent(&self) -> io::Result<()> {
        files::sync_directory(&self.parent)
    }

    /// Exchanges the new tree with the old data, and deletes the old data.
    fn replace(&self, mut staging: Staging) -> Result<(), TargetError> {
        let failed = TargetError::unwritable(&self.path);
        let (new, spare) = (staging.new_path(), staging.old_path().join("0"));
        staging.directory.protect().map_err(failed)?;
        if let Err(cause) = exchange(&new, &self.path, &spare) {
            if spare.symlink_metadata().is_ok() {
                return Err(failed(not_moved_back(&cause, &spare)));
            }
            staging.directory.unprotect();
            return Err(failed(cause));
        }
        // The old data can have changed since the first check. From now on, no path leads to it.
        let synced = self.sync_parent().map_err(failed);
        if let Err(refusal) = synced.and_then(|()| check_replaced(&staging)) {
            exchange(&new, &self.path, &spare)
                .map_err(|cause| failed(not_moved_back(&cause, staging.directory.path())))?;
            staging.directory.unprotect();
            return Err(self.refusal(refusal));
        }
        staging.directory.delete_replaced();
        Ok(())
    }

    /// Returns the reason why data that was put back must not be replaced, with the paths that it has now.
    fn refusal(&self, in_staging: TargetError) -> TargetError {
        deletion(&self.path).err().unwrap_or(in_staging)
    }

    /// Moves entries into a directory one by one, and all of them back if one cannot be moved. A merge has a list of files
    /// to keep.
    fn move_into(
        &self,
        mut staging: Staging,
        merge: Option<&[PathBuf]>,
    ) -> Result<(), TargetError> {
        let failed = TargetError::unwritable(&self.path);
        let mut mover = Mover::new(&staging, &self.path).map_err(failed)?;
        let plan = match (merge, self.found) {
            (Some(protected_files), _) => mover.plan_merge(protected_files)?,
            (None, found) => mover
                .plan_replace(
                    found == TargetState::FilledDirectory,
                    staging.directory.path(),
                )
                .map_err(failed)?,
        };
        staging.directory.protect().map_err(failed)?;
        let moved = mover.run(&plan);
        let moved =
            moved.and_then(|()| check_replaced(&staging).map_err(|refusal| (refusal, plan.len())));
        if let Err((error, taken)) = moved {
            if !mover.undo(&plan[..taken]) {
                let cause = match error {
                    TargetError::Io { cause, .. } => cause,
                    refusal => io::Error::other(refusal),
                };
                return Err(failed(not_moved_back(&cause, staging.directory.path())));
            }
            staging.directory.unprotect();
            return Err(match error {
                TargetError::Protected { .. } => self.refusal(error),
                error => error,
            });
        }
        if merge.is_none() {
            self.set_attributes(&mut staging).map_err(failed)?;
        }
        disks::Tree::open(&self.path)
            .and_then(|tree| tree.flush_names())
            .map_err(failed)?;
        // Removing the staging directory changes the time of the root.
        let times = fs::metadata(&self.path).and_then(|metadata| metadata.modified());
        staging.directory.delete_replaced();
        if let (None, Ok(mtime)) = (merge, times) {
            // Only the owner of a directory may set its time.
            let _ = self.open().and_then(|root| root.set_modified(mtime));
        }
        Ok(())
    }

    fn open(&self) -> io::Result<File> {
        Ok(Directory::open_to_list(&self.path)?.into_file()?)
    }

    /// Sets the attributes of the existing directory to those of the restored one.
    fn set_attributes(&self, staging: &mut Staging) -> io::Result<()> {
        let directory = self.open()?;
        if access::must_be_kept(&self.path, &staging.new_path())? {
            staging.set_root_attributes_except_access(&directory);
            return Ok(());
        }
        staging.set_root_attributes(&directory)
    }
}

/// Checks that the old data may be deleted, after it was moved to the staging directory.
fn check_replaced(staging: &Staging) -> Result<(), TargetError> {
    Deletion::of_directory(staging.directory.path()).map(drop)
}

fn not_moved_back(cause: &io::Error, kept: &Path) -> io::Error {
    let kept = kept.display();
    let what = format!("{cause}; files that could not be moved back are in {kept}");
    io::Error::new(cause.kind(), what)
}

/// Exchanges two directories or files. `spare` is a free path, for file systems without an atomic exchange.
///
/// # Errors
/// Both are in their original place, unless `spare` exists: then it contains the original data of `b`.
fn exchange(a: &Path, b: &Path, spare: &Path) -> io::Result<()> {
    let exchanged = rename_writable(a, b, || {
        rename_writable(b, a, || Ok(files::exchange(a, b)?))
    });
    match exchanged.as_ref().map_err(OsError::of) {
        Err(Some(OsError::INVALID | OsError::NOT_IMPLEMENTED | OsError::NOT_SUPPORTED)) => {
            rename_in_turn(a, b, spare)
        }
        _ => exchanged,
    }
}

/// Exchanges two paths like [`exchange`], but in three steps.
pub(super) fn rename_in_turn(a: &Path, b: &Path, spare: &Path) -> io::Result<()> {
    let rename = |from: &Path, to: &Path| rename_writable(from, to, || files::rename(from, to));
    rename(b, spare)?;
    rename(a, b).or_else(|cause| rename(spare, b).and(Err(cause)))?;
    rename(spare, a).or_else(|cause| {
        rename(b, a)?;
        rename(spare, b).and(Err(cause))
    })
}

/// Moves a file or directory to `to`. Read-only directories get write permission for the move, because it
/// changes their `..` entry.
fn rename_writable(
    path: &Path,
    to: &Path,
    rename: impl FnOnce() -> io::Result<()>,
) -> io::Result<()> {
    let found = Status::of_entry(path)?;
    let mode = found.permissions();
    if found.kind() != FileKind::Directory || mode & 0o200 != 0 {
        return rename();
    }
    system::access::set_mode(path, mode | 0o200)?;
    let result = rename();
    system::access::set_mode(if result.is_ok() { to } else { path }, mode)?;
    result
}

fn inspect(path: &Path) -> io::Result<TargetState> {
    if !fs::metadata(path)?.is_dir() {
        return Ok(TargetState::NotDirectory);
    }
    for entry in fs::read_dir(path)? {
        if !staging::is_stale(&entry?.path()) {
            return Ok(TargetState::FilledDirectory);
        }
    }
    Ok(TargetState::EmptyDirectory)
}

/// Returns the data at a path that would be deleted to replace it, or `None` if there is none.
///
/// # Errors
/// The path must not be replaced, or it cannot be read.
pub(super) fn deletion(path: &Path) -> Result<Option<Deletion>, TargetError> {
    let Some((path, found)) = inspect_existing(path)? else {
        return Ok(None);
    };
    match found {
        TargetState::Missing | TargetState::EmptyDirectory => Ok(None),
        TargetState::NotDirectory => {
            Deletion::of_files(&path, std::slice::from_ref(&path)).map(Some)
        }
        TargetState::FilledDirectory => Deletion::of_directory(&path).map(Some),
    }
}

/// Returns the directory that a merge into `path` adds to, or `None` if there is nothing in it.
pub(super) fn merged_directory(path: &Path) -> Result<Option<PathBuf>, TargetError> {
    let found = inspect_existing(path)?;
    Ok(found.and_then(|(path, found)| (found == TargetState::FilledDirectory).then_some(path)))
}

/// Returns the real path of a target and what is there, or `None` if it does not exist.
fn inspect_existing(path: &Path) -> Result<Option<(PathBuf, TargetState)>, TargetError> {
    let failed = TargetError::unwritable(path);
    let path = match fs::canonicalize(path) {
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => return Ok(None),
        path => path.map_err(failed)?,
    };
    let found = inspect(&path).map_err(failed)?;
    Ok(Some((path, found)))
}

/// Returns true if the path is a mount point, which cannot be replaced by renaming.
fn is_mount_point(path: &Path) -> bool {
    Placement::of(path).is_ok_and(|found| found.is_mount_root == Some(true))
}
