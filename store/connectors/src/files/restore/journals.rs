//! Keeps a merge from putting an SQLite database beside the journal of another one.
//!
//! SQLite applies a `-wal` or `-journal` file to whichever database has the matching name, which then has wrong rows or is
//! corrupt.

use std::{collections::HashSet, io, path::Path};

use snapshot::{disk::dirs::Root, target::TargetError};
use system::{FileKind, files::FileExt, locks, names};

use crate::{files::SQLITE_MAGIC, sqlite::locks::GuardedFile};

const MOVE_AWAY: &str = "stop the program that uses the database, and move the database away together with its -wal, \
     -shm and -journal files, which can contain its last changes; then restore all of these that the snapshot has";
const JOURNALS: [&str; 2] = ["-wal", "-journal"];
/// Suffix of the shared memory of a database. SQLite builds it anew, unless another process has it open.
const SHARED_MEMORY: &str = "-shm";

/// Databases and journals among the files of a merge.
#[derive(Default)]
pub(super) struct Journals {
    /// Paths of the new files.
    new: HashSet<Vec<u8>>,
    /// Paths of databases, each with a journal. At least one of the two is new.
    pairs: Vec<(Vec<u8>, Vec<u8>)>,
    /// Path of a new database whose predecessor is open.
    in_use: Option<Vec<u8>>,
}

impl Journals {
    /// Adds a file that the merge puts at `path` in `target`. `is_new_database` looks at its content, and is only called
    /// if that matters.
    pub(super) fn add(
        &mut self,
        target: &mut Root,
        path: &[u8],
        size: u64,
        is_new_database: impl FnOnce() -> Result<bool, TargetError>,
    ) -> Result<(), TargetError> {
        self.new.insert(path.to_vec());
        for suffix in JOURNALS {
            if let Some(database) = path.strip_suffix(suffix.as_bytes())
                && size > 0
                && is_database(target, database).unwrap_or(false)
            {
                self.pairs.push((database.to_vec(), path.to_vec()));
            }
        }
        let beside = |suffix: &str| [path, suffix.as_bytes()].concat();
        let is_open =
            open(target, &beside(SHARED_MEMORY)).is_ok_and(|file| locks::has_record_lock(&file));
        let mut journals = JOURNALS.map(beside).to_vec();
        journals.retain(|journal| target.stat(journal).is_ok_and(|stat| stat.size > 0));
        if (!is_open && journals.is_empty()) || !is_new_database()? {
            return Ok(());
        }
        if is_open {
            self.in_use = Some(path.to_vec());
        }
        let pairs = journals.into_iter().map(|journal| (path.to_vec(), journal));
        self.pairs.extend(pairs);
        Ok(())
    }

    /// Fails if the merge into `target` replaces an open database, or only one of a database and its journal.
    pub(super) fn check(&self, target: &Path) -> Result<(), TargetError> {
        let full = |path: &[u8]| target.join(names::os_str(path));
        let refusal = |database: &[u8], cause: String, hint: &str| TargetError::Database {
            what: format!(
                "cannot merge the SQLite database {}",
                full(database).display()
            ),
            hint: Some(format!("nothing was changed; {hint}")),
            cause: cause.into(),
        };
        if let Some(database) = &self.in_use {
            let cause = "another program has this SQLite database open".to_owned();
            return Err(refusal(database, cause, "stop that program first"));
        }
        let mut pairs = self.pairs.iter();
        let is_split =
            |(one, other): &&(Vec<u8>, Vec<u8>)| self.new.contains(one) != self.new.contains(other);
        let Some((database, journal)) = pairs.find(is_split) else {
            return Ok(());
        };
        let cause = format!(
            "SQLite would apply {} to another version of it",
            full(journal).display()
        );
        Err(refusal(database, cause, MOVE_AWAY))
    }
}

/// Returns true if the file at `path` begins like an SQLite database.
pub(super) fn is_database(root: &mut Root, path: &[u8]) -> io::Result<bool> {
    let mut start = [0; SQLITE_MAGIC.len()];
    let file = open(root, path)?;
    Ok(file.read_exact_at(&mut start, 0).is_ok() && start == *SQLITE_MAGIC)
}

/// Opens a regular file. Opening a device could have effects.
fn open(root: &mut Root, path: &[u8]) -> io::Result<GuardedFile> {
    if root.stat(path)?.kind() != FileKind::File {
        return Err(io::ErrorKind::NotFound.into());
    }
    let (directory, name) = root.parent(path)?;
    Ok(directory.open_file(name)?.into())
}
