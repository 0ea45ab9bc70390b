//! Collects warnings about files that cannot be exported completely, or fails the export.

use std::{
    ffi::OsStr,
    io,
    os::unix::ffi::OsStrExt,
    path::{Path, PathBuf},
};

use snapshot::{disk::dirs::split, source::SourceError};

/// Maximum number of warnings to keep. Further ones are only counted.
const WARNINGS_MAX: usize = 1000;

/// Collected warnings.
pub(super) struct Warnings {
    root: PathBuf,
    skip_unreadable: bool,
    texts: Vec<String>,
    omitted: u64,
}

impl Warnings {
    pub(super) fn new(root: &Path, skip_unreadable: bool) -> Self {
        Self {
            root: root.to_owned(),
            skip_unreadable,
            texts: Vec::new(),
            omitted: 0,
        }
    }

    /// Adds a warning about the entry at `path`.
    pub(super) fn add(&mut self, path: &[u8], what: &str) {
        if self.texts.len() < WARNINGS_MAX {
            let path = String::from_utf8_lossy(path);
            self.texts.push(format!("./{path} {what}"));
        } else {
            self.omitted += 1;
        }
    }

    /// Warns that a copy of an SQLite database may be inconsistent, because a part of its data is in a side file.
    pub(super) fn add_side_file(&mut self, path: &[u8], ending: &str) {
        let name = String::from_utf8_lossy(split(path).1);
        let what = format!(
            "is a SQLite database with further data in {name}{ending}: export it as `sqlite:PATH` to \
             get a consistent copy, and leave out its files with `--exclude`"
        );
        self.add(path, &what);
    }

    /// Reports an entry that is left out because it cannot be read. Fails unless unreadable entries may be
    /// skipped.
    pub(super) fn add_unreadable(
        &mut self,
        path: &[u8],
        cause: io::Error,
    ) -> Result<(), SourceError> {
        let what = format!("cannot be read, and is left out: {cause}");
        self.add_or_fail(path, cause, &what)
    }

    /// Reports a file that cannot be read from `at` on. Fails unless unreadable entries may be skipped.
    pub(super) fn add_unreadable_from(
        &mut self,
        path: &[u8],
        at: u64,
        cause: io::Error,
    ) -> Result<(), SourceError> {
        let what = format!("cannot be read from byte {at} on, and is filled with zeros: {cause}");
        self.add_or_fail(path, cause, &what)
    }

    fn add_or_fail(
        &mut self,
        path: &[u8],
        cause: io::Error,
        what: &str,
    ) -> Result<(), SourceError> {
        if self.skip_unreadable {
            self.add(path, what);
            return Ok(());
        }
        let path = match path {
            b"" => self.root.clone(),
            path => self.root.join(OsStr::from_bytes(path)),
        };
        Err(SourceError::Io { path, cause })
    }

    /// Returns all warnings.
    pub(super) fn finish(mut self) -> Vec<String> {
        if self.omitted > 0 {
            self.texts.push(format!("and {} more", self.omitted));
        }
        self.texts
    }
}
