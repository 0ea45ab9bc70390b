//! Collects warnings about files that cannot be exported completely, or fails the export.

use std::{
    io,
    path::{Path, PathBuf},
};

use protocol::manifest::{SourceWarning, WarningKind};
use snapshot::{
    disk::{dirs::split, names::name_text},
    source::SourceError,
};
use system::{OsError, names};

/// Maximum number of warnings to keep about unreadable entries, and about others. Further ones are only counted.
const WARNINGS_MAX: usize = 1000;

/// Collected warnings.
pub(super) struct Warnings {
    root: PathBuf,
    skip_unreadable: bool,
    texts: Vec<SourceWarning>,
    /// Number of the `texts` about unreadable entries. An import needs their paths to protect them.
    unreadable: usize,
    omitted: u64,
}

impl Warnings {
    pub(super) fn new(root: &Path, skip_unreadable: bool) -> Self {
        Self {
            root: root.to_owned(),
            skip_unreadable,
            texts: Vec::new(),
            unreadable: 0,
            omitted: 0,
        }
    }

    /// Adds a warning about the entry at `path`.
    pub(super) fn add(&mut self, kind: WarningKind, path: &[u8], what: &str) {
        if self.texts.len() - self.unreadable < WARNINGS_MAX {
            self.texts
                .push(kind.with(format!("./{} {what}", name_text(path))));
        } else {
            self.omitted += 1;
        }
    }

    /// Warns that a copy of an SQLite database may be inconsistent, because a part of its data is in a side file.
    pub(super) fn add_side_file(&mut self, path: &[u8], ending: &str) {
        let name = name_text(split(path).1);
        let what = format!(
            "is a SQLite database with further data in {name}{ending}: export it as `sqlite:PATH` to \
             get a consistent copy, and leave out its files with `--exclude`"
        );
        self.add(WarningKind::OpenDatabase, path, &what);
    }

    /// Reports an entry that is left out because it cannot be read. Fails unless unreadable entries may be
    /// skipped.
    pub(super) fn add_unreadable(
        &mut self,
        path: &[u8],
        cause: io::Error,
    ) -> Result<(), SourceError> {
        let what = format!("cannot be read, and is left out: {cause}");
        let kind = match OsError::of(&cause) {
            Some(OsError::DENIED) => WarningKind::Denied,
            _ => WarningKind::Unreadable,
        };
        self.add_or_fail(kind, path, cause, &what)
    }

    /// Reports a file that cannot be read from `at` on. Fails unless unreadable entries may be skipped.
    pub(super) fn add_unreadable_from(
        &mut self,
        path: &[u8],
        at: u64,
        cause: io::Error,
    ) -> Result<(), SourceError> {
        let what = format!("cannot be read from byte {at} on, and is filled with zeros: {cause}");
        self.add_or_fail(WarningKind::Unreadable, path, cause, &what)
    }

    fn add_or_fail(
        &mut self,
        kind: WarningKind,
        path: &[u8],
        cause: io::Error,
        what: &str,
    ) -> Result<(), SourceError> {
        if self.skip_unreadable {
            if self.unreadable < WARNINGS_MAX {
                let mut warning = kind.with(format!("./{} {what}", name_text(path)));
                warning.path = Some(name_text(path).into_owned());
                self.texts.push(warning);
                self.unreadable += 1;
            } else {
                self.omitted += 1;
            }
            return Ok(());
        }
        let path = match path {
            b"" => self.root.clone(),
            path => self.root.join(names::os_str(path)),
        };
        Err(SourceError::Io { path, cause })
    }

    /// Returns all warnings.
    pub(super) fn finish(mut self) -> Vec<SourceWarning> {
        if self.omitted > 0 {
            self.texts.push(SourceWarning::more(self.omitted));
        }
        self.texts
    }
}
