//! Counts the commits in a file beside the index, to detect an index that lost some of them.
//!
//! If the file of sled is damaged, sled drops everything after the damage. A user may also restore an old copy of
//! the index. In both cases, durable blocks would look like leftovers of a crash, and would be removed. An index
//! with fewer commits than this file states is therefore refused.

use std::{
    fs::File,
    io::{self, Read},
    path::{Path, PathBuf},
};

use crate::{
    disk::{Disk, private_file},
    error::{StoreError, io_error},
};

/// Size of the file in bytes: a decimal number and a newline.
const SIZE: usize = 21;

/// Returns the number of commits in the file, or 0 if the file is missing or was damaged in a crash of the machine.
pub(crate) fn read(home: &Path) -> Result<u64, StoreError> {
    let path = home.join("head");
    match File::open(&path) {
        Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(0),
        opened => opened
            .and_then(|mut file| number(&mut file))
            .map_err(|e| io_error("read", &path, e)),
    }
}

/// Refuses an index with fewer commits than the file states.
pub(crate) fn require(home: &Path, known: u64, commits: u64) -> Result<(), StoreError> {
    if known <= commits {
        return Ok(());
    }
    Err(StoreError::Damaged {
        path: home.join("index"),
        what: format!("it contains only {commits} of {known} commits"),
    })
}

/// File with the number of commits. It is not synced: after a crash of the machine, it may be behind the index, but
/// never ahead of it.
#[derive(Debug)]
pub(crate) struct CommitCounter {
    path: PathBuf,
    file: File,
}

impl CommitCounter {
    /// Opens the file, and refuses an index that is behind it.
    pub(crate) fn check(home: &Path, commits: u64, disk: &Disk) -> Result<Self, StoreError> {
        let path = home.join("head");
        let mut file = match private_file().read(true).open(&path) {
            Err(e) if e.kind() == io::ErrorKind::NotFound => disk
                .create_file(&path)
                .map_err(|e| io_error("create", &path, e))?,
            opened => opened.map_err(|e| io_error("open", &path, e))?,
        };
        let known = number(&mut file).map_err(|e| io_error("read", &path, e))?;
        require(home, known, commits)?;
        Ok(Self { path, file })
    }

    pub(crate) fn write(&self, commits: u64, disk: &Disk) -> io::Result<()> {
        let text = format!("{commits:020}\n");
        disk.write(&self.file, &self.path, 0, [text.as_bytes(), &[]])
    }
}

fn number(file: &mut File) -> io::Result<u64> {
    let mut text = String::new();
    file.take(SIZE as u64).read_to_string(&mut text)?;
    // If the file does not contain a number, a crash of the machine damaged it.
    Ok(text.trim_end().parse().unwrap_or(0))
}
