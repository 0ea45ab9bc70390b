//! Notes about the parts of a tree that were not restored.

use snapshot::disk::names::name_text;

/// Maximum number of notes to keep. Further ones are only counted.
const NOTES_MAX: usize = 1000;

/// Collected notes.
#[derive(Debug, Default)]
pub(super) struct Skipped {
    notes: Vec<String>,
    omitted: u64,
    /// Number of the `notes` about entries that the file system cannot store as they are.
    pub(super) unfit: usize,
}

impl Skipped {
    /// Adds a note about the entry at `path`.
    pub(super) fn add_entry(&mut self, path: &[u8], what: &str) {
        let path = name_text(path);
        self.add(format!("./{path} {what}"));
    }

    /// Adds a note about an entry that the file system cannot store as it is.
    pub(super) fn add_unfit(&mut self, path: &[u8], what: &str) {
        self.unfit += usize::from(self.notes.len() < NOTES_MAX);
        self.add_entry(path, what);
    }

    pub(super) fn add(&mut self, note: String) {
        if self.notes.len() < NOTES_MAX {
            self.notes.push(note);
        } else {
            self.omitted += 1;
        }
    }

    /// Removes and returns all notes.
    pub(super) fn take(&mut self) -> Vec<String> {
        let mut notes = std::mem::take(&mut self.notes);
        if self.omitted > 0 {
            notes.push(format!("and {} more", self.omitted));
        }
        notes
    }
}

/// Files and directories whose setuid bits, setgid bits and capabilities were not restored.
#[derive(Debug, Default)]
pub(super) struct WithheldPrivileges {
    count: u64,
    first: String,
}

impl WithheldPrivileges {
    /// Adds the file or directory at `path`.
    pub(super) fn add(&mut self, path: &[u8]) {
        if self.count == 0 {
            self.first = format!("./{}", name_text(path));
        }
        self.count += 1;
    }

    /// Returns a note for the user, unless everything was restored.
    pub(super) fn note(&self) -> Option<String> {
        let files = match self.count {
            0 => return None,
            1 => self.first.clone(),
            count => format!("{count} files and directories, such as {}", self.first),
        };
        Some(format!(
            "left out the setuid and setgid bits and capabilities of {files}: they are only restored from snapshots of this \
             node, or with `--trust-snapshot`"
        ))
    }
}
