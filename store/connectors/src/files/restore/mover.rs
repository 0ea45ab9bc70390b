//! Moves restored entries into an existing directory one by one.

use std::{
    io,
    path::{Path, PathBuf},
};

use snapshot::{
    disk::dirs::{Root, join},
    target::TargetError,
};
use system::{Directory, FileKind, OsError, names};

use super::{journals::is_database, merge::MergeTarget, staging::Staging};

const OWNER_WRITES: u32 = 0o200;

/// Step of moving a tree into place.
#[derive(Debug)]
pub(super) enum Step {
    /// Moves an entry out of the target.
    MoveOut(Vec<u8>),
    /// Moves a new entry into the target.
    MoveIn(Vec<u8>),
}

/// Moves entries between the staging directory and a target.
pub(super) struct Mover {
    new: Root,
    old: Root,
    target: Root,
    target_path: PathBuf,
}

impl Mover {
    pub(super) fn new(staging: &Staging, target: &Path) -> io::Result<Self> {
        Ok(Self {
            new: Root::open(&staging.new_path())?,
            old: Root::open(&staging.old_path())?,
            target: Root::open(target)?,
            target_path: target.to_owned(),
        })
    }

    /// Plans to move everything out of the target, except the directory `staging`, and everything new into it.
    ///
    /// # Errors
    /// The target was found empty, `is_full` is false, and it has entries now.
    pub(super) fn plan_replace(&mut self, is_full: bool, staging: &Path) -> io::Result<Vec<Step>> {
        let staging = staging.file_name().unwrap_or_default().as_encoded_bytes();
        let old = self.target.names(b"")?;
        let old = old.into_iter().filter(|name| **name != *staging);
        let mut steps: Vec<Step> = old.map(|name| Step::MoveOut(name.into())).collect();
        if !is_full && !steps.is_empty() {
            return Err(OsError::NOT_EMPTY.into());
        }
        let new = self.new.names(b"")?;
        steps.extend(new.into_iter().map(|name| Step::MoveIn(name.into())));
        Ok(steps)
    }

    /// Plans to merge directories and to replace files, except `protected_files`. Fails if anything does not fit, before
    /// anything is moved.
    ///
    /// Visits the entries in the order of a tar, so that [`MergeTarget::check`] finds the same problem first in both.
    pub(super) fn plan_merge(
        &mut self,
        protected_files: &[PathBuf],
    ) -> Result<Vec<Step>, TargetError> {
        let target_path = self.target_path.clone();
        let mut target = MergeTarget::open(&target_path, protected_files)?;
        let (mut steps, mut unvisited) = (Vec::new(), self.entries_in(b"")?);
        while let Some(path) = unvisited.pop() {
            let stat = self.new.stat(&path);
            let stat = stat.map_err(|cause| self.failed(&path, cause))?;
            let kind = stat.kind();
            let is_directory = kind == FileKind::Directory;
            let is_there = target.check(&path, is_directory)?;
            if is_there {
                target.check_spelling(&path)?;
            }
            if !is_directory {
                // A file that its owner cannot read may be a database.
                let is_database = || {
                    Ok(kind == FileKind::File && is_database(&mut self.new, &path).unwrap_or(true))
                };
                target.add_file(&path, stat.size, is_database)?;
            }
            match (is_there, is_directory) {
                (false, _) => steps.push(Step::MoveIn(path)),
                (true, false) => steps.extend([Step::MoveOut(path.clone()), Step::MoveIn(path)]),
                (true, true) => {
                    // Replaced files keep their paths, so that they can be found after a crash.
                    let made = self.create_old_directory(&path);
                    let made = made.and_then(|()| self.open_up(&path));
                    made.map_err(|cause| self.failed(&path, cause))?;
                    unvisited.extend(self.entries_in(&path)?);
                }
            }
        }
        target.check_journals()?;
        Ok(steps)
    }

    /// Gives the owner all rights to a new directory of which only the entries are moved.
    fn open_up(&mut self, path: &[u8]) -> io::Result<()> {
        let directory = self.new.dir(path)?;
        if directory.own_status()?.mode & 0o700 != 0o700 {
            directory.set_own_mode(0o700)?;
        }
        Ok(())
    }

    /// Returns the paths of the new entries in a directory, the last one first.
    fn entries_in(&mut self, directory: &[u8]) -> Result<Vec<Vec<u8>>, TargetError> {
        let names = self.new.names(directory);
        let names = names.map_err(|cause| self.failed(directory, cause))?;
        let paths = names.iter().rev().map(|name| join(directory, name));
        Ok(paths.collect())
    }

    /// Makes a directory for the replaced files of the one at `path` in the target.
    fn create_old_directory(&mut self, path: &[u8]) -> io::Result<()> {
        let (parent, name) = self.old.parent(path)?;
        Ok(parent.create_directory(name, 0o700)?)
    }

    fn failed(&self, path: &[u8], cause: io::Error) -> TargetError {
        let path = self.target_path.join(names::os_str(path));
        TargetError::Io { path, cause }
    }

    /// Takes all steps, or returns the number of those taken before one failed.
    pub(super) fn run(&mut self, steps: &[Step]) -> Result<(), (TargetError, usize)> {
        for (taken, step) in steps.iter().enumerate() {
            let moved = match step {
                Step::MoveOut(path) => rename(&mut self.target, path, &mut self.old, path),
                Step::MoveIn(path) => rename(&mut self.new, path, &mut self.target, path),
            };
            let (Step::MoveOut(path) | Step::MoveIn(path)) = step;
            moved.map_err(|cause| (self.failed(path, cause), taken))?;
        }
        Ok(())
    }

    /// Undoes steps, the last one first. Returns false if some of them cannot be undone.
    pub(super) fn undo(&mut self, steps: &[Step]) -> bool {
        let undone = steps.iter().rev().map(|step| match step {
            Step::MoveOut(path) => rename(&mut self.old, path, &mut self.target, path),
            Step::MoveIn(path) => rename(&mut self.target, path, &mut self.new, path),
        });
        // Try each step, even if others fail.
        undone.filter(Result::is_err).count() == 0
    }
}

/// Renames onto nothing.
fn rename(from: &mut Root, path: &[u8], to: &mut Root, new_path: &[u8]) -> io::Result<()> {
    let stat = from.stat(path)?;
    let (from_dir, from_name) = from.parent(path)?;
    let (to_dir, to_name) = to.parent(new_path)?;
    let once = || -> io::Result<()> {
        match from_dir.rename_to_free(from_name, &to_dir, to_name) {
            Err(OsError::INVALID | OsError::NOT_IMPLEMENTED | OsError::NOT_SUPPORTED) => {
                Ok(from_dir.rename(from_name, &to_dir, to_name)?)
            }
            result => Ok(result?),
        }
    };
    let moved = || match once() {
        Err(cause) if OsError::of(&cause) == Some(OsError::DENIED) => {
            while_writable(&from_dir, || while_writable(&to_dir, once))
        }
        result => result,
    };
    let mode = stat.permissions();
    let directory = stat.kind() == FileKind::Directory;
    if !directory || mode & OWNER_WRITES != 0 {
        return moved();
    }
    // Moving a directory changes its `..` entry, which needs write permission.
    from_dir.set_mode(from_name, mode | OWNER_WRITES)?;
    let result = moved();
    let (dir, name) = match result {
        Ok(()) => (&to_dir, to_name),
        Err(_) => (&from_dir, from_name),
    };
    dir.set_mode(name, mode)?;
    result
}

/// Lets the owner of a read-only directory write to it while `change` runs.
fn while_writable(
    directory: &Directory,
    change: impl FnOnce() -> io::Result<()>,
) -> io::Result<()> {
    let mode = directory.own_status()?.permissions();
    if mode & OWNER_WRITES != 0 || directory.set_own_mode(mode | OWNER_WRITES).is_err() {
        return change();
    }
    let result = change();
    // The result must say if the entry has moved, so that the caller can undo it.
    if let Err(error) = directory.set_own_mode(mode) {
        tracing::warn!(%error, "cannot make a directory read-only again");
    }
    result
}
