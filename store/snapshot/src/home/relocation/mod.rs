//! Moves a home to another directory, and leaves a symbolic link in its place.
//!
//! Within a file system, the home and the link change places at once. Otherwise the move has four steps, so that two usable
//! homes never exist. None of them needs space on the old disk.
//!
//! 1. Create the link `moved-to` in the home. Write a journal to the new directory, and copy all files except `version`.
//! 2. Rename the old `version`, so that the old directory is no home any more.
//! 3. Write the new `version`, which makes the copy a home.
//! 4. Delete the files that the journal lists from the old directory, and replace the directory with a link.
//!
//! After an interruption, the same move begins again if step 3 was not reached, and otherwise continues with step 4.

mod journal;
#[cfg(test)]
mod tests;

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use system::{
    Status, access, disks, files,
    locks::{self, Access},
};

use self::journal::Journal;
use super::{
    Home, HomeError, MOVE_JOURNAL, MOVED_TO, VERSION, VERSION_1,
    error::io_error,
    files::{TEMPORARY_PREFIX, check_owner, make_private, sync_directory},
    is_home, write_private,
};
use crate::{disk::parents, progress::Progress};

/// Name of the old `version` from step 2 on. As long as this file exists, the old directory is complete.
const VERSION_MOVED: &str = "version.moved";

/// A checked move of a home. No other process may use the home until it has ended.
#[derive(Debug)]
pub struct Relocation {
    /// Canonical path of the home.
    pub from: PathBuf,
    /// Canonical path of the new directory.
    pub to: PathBuf,
    /// Size of all files in bytes.
    pub bytes: u64,
    journal: Journal,
    /// True if an interrupted move has reached step 3.
    is_moved: bool,
    /// Parent of the new directory. Its lock keeps other moves away.
    _parent: locks::Held,
}

impl Relocation {
    /// Checks a move, and changes nothing.
    ///
    /// # Errors
    /// `to` is not empty, too small or in a home, its parent does not exist, or the home cannot be read.
    pub fn plan(home: &Path, to: &Path) -> Result<Self, HomeError> {
        let moved_to = match Home::open(home) {
            Err(HomeError::Moved { to, .. }) => Some(to),
            opened => opened.map(|_| None)?,
        };
        let from = fs::canonicalize(home).map_err(|cause| io_error("read", home, cause))?;
        let to = destination(&from, to).map_err(|cause| io_error("use", to, cause))?;
        let parent = lock_parent(&to)?;
        let begun = Journal::read(&to, &from);
        let is_moved = moved_to.is_some() && to.join(VERSION).exists();
        let can_restart = begun.is_some() && from.join(VERSION_MOVED).exists();
        if let Some(moved_to) =
            moved_to.filter(|moved_to| *moved_to != to || !(is_moved || can_restart))
        {
            return Err(HomeError::Moved {
                path: from,
                to: moved_to,
            });
        }
        let journal = if is_moved {
            begun.unwrap_or_default()
        } else {
            check_destination(&to, begun.as_ref())?;
            let journal = Journal::list(&from)?;
            let copied = begun.map_or(0, |begun| begun.size(&to));
            check_space(&from, &to, journal.size(&from).saturating_sub(copied))?;
            journal
        };
        let bytes = journal.size(if is_moved { &to } else { &from });
        Ok(Self {
            from,
            to,
            bytes,
            journal,
            is_moved,
            _parent: parent,
        })
    }

    /// Moves the home. If it is copied, calls `on_copied` before the copy becomes the home.
    ///
    /// Returns false if the old directory must stay, because it is a mount point or has files that the new one lacks.
    pub fn run(&self, progress: &Progress, on_copied: impl FnOnce()) -> Result<bool, HomeError> {
        if self.is_moved {
            // The new files may have been used or damaged meanwhile.
            return self.finish(&self.journal.equal_in(&self.from, &self.to));
        }
        self.undo()?;
        let was_link = self.to.is_symlink() && fs::remove_file(&self.to).is_ok();
        if self.exchange().is_ok() {
            return sync_parent(&self.to)
                .and(sync_parent(&self.from))
                .map(|()| true);
        }
        if let Err(error) = self.copy(progress) {
            if self.undo().is_ok() && was_link {
                let _best_effort =
                    fs::remove_dir(&self.to).and_then(|()| files::symlink(&self.from, &self.to));
            }
            return Err(error);
        }
        on_copied();
        self.rename(VERSION, VERSION_MOVED)?;
        write_private(&self.to.join(VERSION), VERSION_1.as_bytes())?;
        self.finish(&self.journal)
    }

    /// Undoes steps 1 and 2 of a move, also of a move to another directory: the incomplete copy contains keys.
    fn undo(&self) -> Result<(), HomeError> {
        if self.from.join(VERSION_MOVED).exists() {
            self.rename(VERSION_MOVED, VERSION)?;
        }
        let mark = self.from.join(MOVED_TO);
        for copy in fs::read_link(&mark).iter().chain([&self.to]) {
            if let Some(begun) =
                Journal::read(copy, &self.from).filter(|_| !copy.join(VERSION).exists())
            {
                begun.delete_files(copy)?;
                remove(&copy.join(MOVE_JOURNAL))?;
            }
        }
        remove(&mark)
    }

    /// Moves the home within its file system.
    fn exchange(&self) -> io::Result<()> {
        if let Ok(found) = Status::of(&self.to)
            && found.device == Status::of(&self.from)?.device
        {
            fs::remove_dir(&self.to)?;
        }
        self.exchange_with_link(&self.to)
    }

    /// Moves the old directory to `place`, and at the same time puts a link to the new one in its place.
    fn exchange_with_link(&self, place: &Path) -> io::Result<()> {
        files::symlink(&self.to, place)?;
        let exchanged = files::exchange(&self.from, place);
        exchanged.or_else(|errno| fs::remove_file(place).and(Err(errno.into())))
    }

    fn copy(&self, progress: &Progress) -> Result<(), HomeError> {
        let (to, mark) = (&self.to, self.from.join(MOVED_TO));
        files::symlink(to, &mark).map_err(|cause| io_error("create", &mark, cause))?;
        access::create_private_directories(to).map_err(|cause| io_error("create", to, cause))?;
        make_private(to)?;
        self.journal.write(to, &self.from)?;
        self.journal.copy_files(&self.from, to, progress)?;
        sync_parent(to).and(sync_directory(&self.from))
    }

    fn rename(&self, old: &str, new: &str) -> Result<(), HomeError> {
        let old = self.from.join(old);
        system::files::rename(&old, self.from.join(new))
            .map_err(|cause| io_error("rename", &old, cause))?;
        sync_directory(&self.from)
    }

    fn finish(&self, copied: &Journal) -> Result<bool, HomeError> {
        Home::open(&self.to)?;
        remove(&self.from.join(VERSION_MOVED))?;
        copied.delete_files(&self.from)?;
        remove(&self.to.join(MOVE_JOURNAL))?;
        let has_only_mark = fs::read_dir(&self.from).is_ok_and(|entries| entries.count() == 1);
        let aside = self
            .from
            .with_file_name(format!(".souverain-moved-{}", std::process::id()));
        if !has_only_mark || self.exchange_with_link(&aside).is_err() {
            return Ok(false);
        }
        remove(&aside.join(MOVED_TO))?;
        fs::remove_dir(&aside).map_err(|cause| io_error("remove", &aside, cause))?;
        sync_parent(&self.from).map(|()| true)
    }
}

/// Removes a file durably, if it exists.
fn remove(path: &Path) -> Result<(), HomeError> {
    match fs::remove_file(path) {
        Ok(()) => sync_parent(path),
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(cause) => Err(io_error("remove", path, cause)),
    }
}

fn refusal(to: &Path, reason: &'static str) -> HomeError {
    let path = to.to_owned();
    HomeError::Destination { path, reason }
}

fn lock_parent(to: &Path) -> Result<locks::Held, HomeError> {
    if to.ancestors().skip(1).any(is_home) {
        return Err(refusal(to, "it is inside a home"));
    }
    // A missing parent can mean that the disk is not mounted.
    let parent = to.parent().filter(|parent| parent.is_dir());
    let parent = parent.ok_or_else(|| refusal(to, "its parent directory does not exist"))?;
    let opened = locks::open_directory(parent).map_err(|cause| io_error("open", parent, cause))?;
    match locks::Held::try_take(opened, Access::Exclusive) {
        Ok(Some(held)) => Ok(held),
        Ok(None) => Err(refusal(to, "another move uses its parent directory")),
        Err(errno) => Err(io_error("lock", parent, errno)),
    }
}

fn check_space(from: &Path, to: &Path, bytes: u64) -> Result<(), HomeError> {
    let existing = to
        .ancestors()
        .find(|path| path.is_dir() && !path.is_symlink())
        .unwrap_or(to);
    let device = |path: &Path| Status::of(path).map(|found| found.device).ok();
    // A tmpfs without a limit has no blocks.
    let is_short = disks::space(existing).is_ok_and(|space| space.total > 0 && space.free < bytes);
    match is_short && device(from) != device(existing) {
        true => Err(refusal(to, "its disk has too little free space")),
        false => Ok(()),
    }
}

/// Returns the canonical path of the new directory. Does not follow a link to the home itself, so that a home can move back.
fn destination(from: &Path, to: &Path) -> io::Result<PathBuf> {
    let (resolved, absolute) = (parents::resolve(to)?, std::path::absolute(to)?);
    match (absolute.parent(), absolute.file_name()) {
        (Some(parent), Some(name)) if resolved == from => Ok(fs::canonicalize(parent)?.join(name)),
        // An interrupted move can leave a link to itself.
        _ if fs::read_link(&resolved).is_ok_and(|target| target != resolved) => {
            Err(io::Error::other("it is a broken symbolic link"))
        }
        _ => Ok(resolved),
    }
}

/// Checks that the new directory is empty, except for the incomplete copy that `begun` lists.
fn check_destination(to: &Path, begun: Option<&Journal>) -> Result<(), HomeError> {
    let refuse = |reason| Err(refusal(to, reason));
    let unreadable = |cause| io_error("read", to, cause);
    match to.symlink_metadata() {
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => Ok(()),
        Ok(found) if found.is_symlink() => Ok(()),
        Ok(found) if !found.is_dir() => refuse("it is not a directory"),
        Ok(_) if is_home(to) && to.join(VERSION).exists() => refuse("it is a home already"),
        found => {
            check_owner(to, &found.map_err(unreadable)?)?;
            for entry in fs::read_dir(to).map_err(unreadable)? {
                let name = entry.map_err(unreadable)?.file_name();
                let is_temporary = name.to_string_lossy().starts_with(TEMPORARY_PREFIX);
                if !is_temporary && !begun.is_some_and(|journal| journal.contains(name.as_ref())) {
                    return refuse("it is not empty");
                }
            }
            Ok(())
        }
    }
}

fn sync_parent(path: &Path) -> Result<(), HomeError> {
    sync_directory(path.parent().unwrap_or(path))
}
