//! Checks of places that an import writes to, and the data that it would delete there.

use std::{
    fs,
    path::{Path, PathBuf},
};

use crate::{
    disk::home_files::is_home,
    disk::{
        file_tree::{self, Step, WalkError},
        protected::{self, Protected},
    },
    target::{Deletion, TargetError},
};

/// Maximum number of database objects that a message lists by name.
const OBJECTS_SHOWN_MAX: usize = 10;

impl Deletion {
    /// Counts `files`, which are deleted to replace the file `target`.
    ///
    /// # Errors
    /// Fails if a file is a device, a socket, a FIFO or immutable, or cannot be read.
    pub fn of_files(target: &Path, files: &[PathBuf]) -> Result<Self, TargetError> {
        let mut found = Self::at(target);
        for file in files {
            let metadata = fs::metadata(file).map_err(TargetError::unwritable(file))?;
            if !metadata.is_file() {
                return Err(refusal(target, &Protected::Special(file.clone())));
            }
            refuse_immutable(target, file)?;
            found.files += 1;
            found.bytes += metadata.len();
        }
        Ok(found)
    }

    /// Counts the contents of a directory.
    ///
    /// # Errors
    /// The directory must not be replaced: it contains a home, a device, a mounted file system, the staging directory
    /// of another import, or files that cannot be deleted; or it cannot be read.
    pub fn of_directory(path: &Path) -> Result<Self, TargetError> {
        refuse_immutable(path, path)?;
        let mut found = Self::at(path);
        let checked = protected::check(path, &mut |step, entry| match step {
            Step::File => {
                found.files += 1;
                found.bytes += entry.size();
            }
            Step::Enter => found.directories += 1,
            Step::Leave => {}
        });
        match checked {
            Ok(()) => Ok(found),
            Err(Protected::Walk(WalkError::Io { path, cause })) => {
                Err(TargetError::Io { path, cause })
            }
            Err(reason) => Err(refusal(path, &reason)),
        }
    }

    fn at(path: &Path) -> Self {
        Self {
            target: path.display().to_string(),
            path: Some(path.to_owned()),
            ..Self::default()
        }
    }
}

/// Refuses a target that is the home of a node, or lies in one. Symlinks are followed.
///
/// # Errors
/// [`TargetError::Protected`]
pub fn refuse_home(target: &Path) -> Result<(), TargetError> {
    let absolute = std::path::absolute(target).unwrap_or_else(|_| target.to_owned());
    let existing = absolute
        .ancestors()
        .find_map(|path| fs::canonicalize(path).ok());
    let mut directories = existing.iter().flat_map(|path| path.ancestors());
    directories.try_for_each(|directory| refuse_if_home(target, directory))
}

/// Refuses a target if `directory`, which the import would change, is the home of a node.
pub fn refuse_if_home(target: &Path, directory: &Path) -> Result<(), TargetError> {
    if !is_home(directory) {
        return Ok(());
    }
    Err(refusal(target, &Protected::Home(directory.to_owned())))
}

/// Refuses a target if `path`, which the import would replace, is immutable.
fn refuse_immutable(target: &Path, path: &Path) -> Result<(), TargetError> {
    let is_immutable = file_tree::is_immutable(path).map_err(TargetError::unwritable(path))?;
    match is_immutable {
        true => Err(refusal(target, &Protected::Immutable(path.to_owned()))),
        false => Ok(()),
    }
}

/// Returns the error of an import to `target` that would delete `file`, which the user still needs.
#[must_use]
pub fn needed_file_error(target: &Path, file: &Path) -> TargetError {
    refusal(target, &Protected::NeededFile(file.to_owned()))
}

fn refusal(target: &Path, reason: &Protected) -> TargetError {
    TargetError::Protected {
        target: target.to_owned(),
        reason: reason.to_string(),
    }
}

/// Joins the names of objects for a message. Objects beyond the first ten are only counted.
#[must_use]
pub fn list_objects(objects: &[String]) -> String {
    let shown = objects.len().min(OBJECTS_SHOWN_MAX);
    let names = objects[..shown].join(", ");
    match objects.len() - shown {
        0 => names,
        more => format!("{names} and {more} more"),
    }
}
