//! Creates a directory of files that this program writes itself, such as tables in a plain format.

use std::{
    fs::{File, OpenOptions},
    io::{self, Write},
    path::{Path, PathBuf},
};

use snapshot::target::{Deletion, Existing, TargetError};
use system::{Directory, OsError};

use super::{
    commit::{self, TreeLocation},
    places::is_name_error,
    staging::Staging,
    writeback::WriteBack,
};

/// Directory of new files. They appear in their place all at once.
#[derive(Debug)]
pub(crate) struct NewFiles {
    // Must be dropped first, because `location` then removes the parent directories that it created.
    staging: Staging,
    location: TreeLocation,
}

impl NewFiles {
    /// Checks that files can be put into a directory. Changes nothing.
    pub(crate) fn check(directory: &Path, existing: Existing) -> Result<(), TargetError> {
        TreeLocation::check(directory, existing)
    }

    /// Returns the data that would be deleted to replace a directory, or `None` if there is none.
    pub(crate) fn deletion(directory: &Path) -> Result<Option<Deletion>, TargetError> {
        commit::deletion(directory)
    }

    /// Prepares new files for a directory, which need not exist.
    pub(crate) fn begin(directory: &Path, existing: Existing) -> Result<Self, TargetError> {
        let location = TreeLocation::prepare(directory, existing)?;
        let staging = location.create_staging(false)?;
        Ok(Self { staging, location })
    }

    /// Creates a file, which must be new.
    pub(crate) fn create(&self, name: &str) -> Result<NewFile<'_>, TargetError> {
        self.open(name, OpenOptions::new().write(true).create_new(true))
    }

    /// Returns false if a new file cannot have this name, or if it would be taken for an earlier one.
    pub(crate) fn accepts(&self, name: &str) -> bool {
        let tried = Directory::open(&self.staging.new_path()).and_then(|directory| {
            directory.create_file(name.as_bytes(), 0o600)?;
            directory.remove_file(name.as_bytes())
        });
        // exfat-fuse answers ENOENT for a forbidden character.
        !tried.is_err_and(|cause| {
            is_name_error(cause) || matches!(cause, OsError::EXISTS | OsError::NOT_FOUND)
        })
    }

    /// Empties a file that was created before.
    pub(crate) fn rewrite(&self, name: &str) -> Result<NewFile<'_>, TargetError> {
        self.open(name, OpenOptions::new().write(true).truncate(true))
    }

    /// Opens a file to add to its end. Creates it if necessary.
    pub(crate) fn append(&self, name: &str) -> Result<NewFile<'_>, TargetError> {
        self.open(name, OpenOptions::new().append(true).create(true))
    }

    fn open(&self, name: &str, options: &OpenOptions) -> Result<NewFile<'_>, TargetError> {
        let path = self.staging.new_path().join(name);
        match options.open(&path) {
            Ok(file) => Ok(NewFile {
                file,
                path,
                write_back: self.staging.write_back(),
            }),
            Err(cause) => Err(TargetError::Io { path, cause }),
        }
    }

    /// Puts the files in place, and on disk. A merge replaces none of the files `protected_files`.
    pub(crate) fn commit(self, protected_files: &[PathBuf]) -> Result<(), TargetError> {
        self.location.commit(self.staging, protected_files)
    }
}

/// File that is flushed to disk while it is written.
#[derive(Debug)]
pub(crate) struct NewFile<'a> {
    file: File,
    pub(crate) path: PathBuf,
    write_back: Option<&'a WriteBack>,
}

impl Write for NewFile<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.file.write(bytes)?;
        if let Some(write_back) = self.write_back {
            write_back.add_written(written);
        }
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}
