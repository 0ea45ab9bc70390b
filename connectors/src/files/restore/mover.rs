//! Moves restored entries into an existing directory one by one.

use std::{
    ffi::OsStr,
    io,
    os::{
        fd::{AsRawFd, OwnedFd},
        unix::ffi::OsStrExt,
    },
    path::{Path, PathBuf},
};

use rustix::{
    fs::{self as sys, AtFlags, FileType, Mode, RenameFlags},
    io::Errno,
};
use snapshot::{
    disk::dirs::{Root, join},
    target::TargetError,
};

use super::{journals::is_database, merge::MergeTarget, staging::Staging};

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
            return Err(Errno::NOTEMPTY.into());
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
            let kind = FileType::from_raw_mode(stat.st_mode);
            let is_directory = kind == FileType::Directory;
            let is_there = target.check(&path, is_directory)?;
            if is_there {
                target.check_spelling(&path)?;
            }
            if !is_directory {
                // A file that its owner cannot read may be a database.
                let is_database =
                    || Ok(kind.is_file() && is_database(&mut self.new, &path).unwrap_or(true));
                target.add_file(&path, stat.st_size.unsigned_abs(), is_database)?;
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
        match Mode::from_raw_mode(sys::fstat(&directory)?.st_mode).contains(Mode::RWXU) {
            true => Ok(()),
            false => set_mode(&directory, Mode::RWXU),
        }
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
        Ok(sys::mkdirat(&*parent, name, Mode::RWXU)?)
    }

    fn failed(&self, path: &[u8], cause: io::Error) -> TargetError {
        let path = self.target_path.join(OsStr::from_bytes(path));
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
        let flags = RenameFlags::NOREPLACE;
        match sys::renameat_with(&*from_dir, from_name, &*to_dir, to_name, flags) {
            Err(Errno::INVAL | Errno::NOSYS) => {
                Ok(sys::renameat(&*from_dir, from_name, &*to_dir, to_name)?)
            }
            result => Ok(result?),
        }
    };
    let moved = || match once() {
        Err(cause) if Errno::from_io_error(&cause) == Some(Errno::ACCESS) => {
            while_writable(&from_dir, || while_writable(&to_dir, once))
        }
        result => result,
    };
    let mode = Mode::from_raw_mode(stat.st_mode);
    let directory = FileType::from_raw_mode(stat.st_mode) == FileType::Directory;
    if !directory || mode.contains(Mode::WUSR) {
        return moved();
    }
    // Moving a directory changes its `..` entry, which needs write permission.
    sys::chmodat(&*from_dir, from_name, mode | Mode::WUSR, AtFlags::empty())?;
    let result = moved();
    let (dir, name) = match result {
        Ok(()) => (&to_dir, to_name),
        Err(_) => (&from_dir, from_name),
    };
    sys::chmodat(&**dir, name, mode, AtFlags::empty())?;
    result
}

/// Lets the owner of a read-only directory write to it while `change` runs.
fn while_writable(directory: &OwnedFd, change: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
    let mode = Mode::from_raw_mode(sys::fstat(directory)?.st_mode);
    if mode.contains(Mode::WUSR) || set_mode(directory, mode | Mode::WUSR).is_err() {
        return change();
    }
    let result = change();
    // The result must say if the entry has moved, so that the caller can undo it.
    if let Err(error) = set_mode(directory, mode) {
        tracing::warn!(%error, "cannot make a directory read-only again");
    }
    result
}

/// Changes the mode of a directory that is open only as a path, which `fchmod` refuses.
fn set_mode(directory: &OwnedFd, mode: Mode) -> io::Result<()> {
    let path = format!("/proc/self/fd/{}", directory.as_raw_fd());
    Ok(sys::chmod(path, mode)?)
}
