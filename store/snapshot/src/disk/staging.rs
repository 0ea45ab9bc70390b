//! Private directories for incomplete output, next to its final place.
//!
//! A staging directory contains a marker file, which its process keeps locked. If the process is killed, the next
//! one that creates a staging directory in the same place finds the marker unlocked, and deletes the directory.
//! While a staging directory holds the only copy of files of the user, its marker has another text: later commands
//! then only warn about the directory.

use std::{
    fs::{self, File},
    io::{self, Write},
    path::{Path, PathBuf},
    thread,
    time::Duration,
};

use system::{
    access,
    files::FileExt,
    locks::{self, Access},
};

use crate::disk::{
    file_tree::{self, Step},
    protected,
    staging_marker::{KEEP_TEXT, MARKER, MARKER_TEXT, PREFIX, lock_marked, open_marker},
};

/// Maximum number of further attempts to remove a directory that still contains deleted files.
const REMOVALS_MAX: u32 = 100;
const REMOVAL_PAUSE: Duration = Duration::from_millis(10);

/// A new directory that only its owner can enter, deleted when it is dropped.
#[derive(Debug)]
pub struct StagingDirectory {
    path: PathBuf,
    /// `None` once the directory is deleted.
    marker: Option<File>,
    is_protected: bool,
}

impl StagingDirectory {
    /// Creates a directory in `parent`, after deleting those that killed processes left there. `purpose` becomes a
    /// part of its name.
    pub fn create(parent: &Path, purpose: &str) -> io::Result<Self> {
        delete_stale(parent);
        let directory =
            access::private_temporary_directory(&format!("{PREFIX}{purpose}-"), parent)?;
        let mut marker = File::create_new(directory.path().join(MARKER))?;
        // Lock the marker before writing its text. On file systems without locks, such as some network file
        // systems, the marker stays empty, and the directory never counts as stale.
        if locks::lock(&marker, Access::Exclusive).is_ok() {
            marker.write_all(MARKER_TEXT)?;
        }
        Ok(Self {
            path: directory.keep(),
            marker: Some(marker),
            is_protected: false,
        })
    }

    /// Returns the path of the directory.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Prevents the deletion of the directory, even after this process is killed: it is about to hold the only copy
    /// of files of the user.
    pub fn protect(&mut self) -> io::Result<()> {
        mark(self.marker(), KEEP_TEXT)?;
        self.is_protected = true;
        Ok(())
    }

    /// Undoes [`StagingDirectory::protect`].
    pub fn unprotect(&mut self) {
        self.is_protected = false;
        mark_or_log(self.marker(), MARKER_TEXT);
    }

    /// Deletes the directory with the replaced files of the user in it. Warns if some of them cannot be deleted.
    pub fn delete_replaced(mut self) {
        if let Some(marker) = self.marker.take() {
            delete(&self.path, marker);
        }
    }

    fn marker(&self) -> &File {
        self.marker.as_ref().expect("only the deletion takes it")
    }
}

impl Drop for StagingDirectory {
    fn drop(&mut self) {
        if !self.is_protected
            && let Err(error) = remove(&self.path, &mut self.marker)
        {
            tracing::warn!(path = %self.path.display(), %error, "cannot delete a staging directory");
        }
    }
}

/// Lock of a staging directory. Nothing deletes the directory before the lock is dropped.
#[derive(Debug)]
pub struct StagingLock(#[expect(dead_code, reason = "holds the lock")] File);

/// Locks the staging directories of killed processes that contain `file`, because this process reads it. Returns an
/// empty list if there are none.
pub fn lock_around(file: &Path) -> Vec<StagingLock> {
    let Ok(file) = fs::canonicalize(file) else {
        return Vec::new();
    };
    let markers = file.ancestors().filter_map(open_marker);
    // Shared, because several processes may read the same file.
    let is_locked = |marker: &File| locks::is_granted(marker, Access::Shared);
    markers.filter(is_locked).map(StagingLock).collect()
}

/// Returns true if the process of a staging directory was killed, and the directory can be deleted.
pub fn is_stale(directory: &Path) -> bool {
    let marker = lock_marked(directory, MARKER_TEXT);
    marker.is_some_and(|_locked| protected::check(directory, &mut |_, _| {}).is_ok())
}

/// Deletes the staging directories in `parent` whose processes were killed. Warns about those that hold files of
/// the user.
pub fn delete_stale(parent: &Path) {
    for entry in fs::read_dir(parent).into_iter().flatten().flatten() {
        let path = entry.path();
        if let Some(marker) = lock_marked(&path, MARKER_TEXT) {
            delete(&path, marker);
        } else if lock_marked(&path, KEEP_TEXT).is_some() {
            tracing::warn!(
                path = %path.display(),
                "an interrupted import left files of the user here: move those that you need elsewhere, then delete the directory"
            );
        }
    }
}

/// Deletes a staging directory whose marker is locked, with the files and directories that a restored tree has
/// replaced. A restored SQLite database replaces the old file when it is renamed, and does not need this function.
///
/// If some of the contents must be kept, nothing is deleted. The marker then prevents later commands from deleting
/// the rest.
fn delete(path: &Path, marker: File) {
    let checked = protected::check(path, &mut |step, entry| {
        if step == Step::Enter {
            // If this fails, the check fails as well.
            let _ = entry.allow_reading();
        }
    });
    if checked.is_ok() {
        // The next command may complete a deletion that was interrupted.
        mark_or_log(&marker, MARKER_TEXT);
    }
    let (checked, mut marker) = (checked.map_err(io::Error::other), Some(marker));
    if let Err(error) = checked.and_then(|()| remove(path, &mut marker)) {
        if let Some(marker) = &marker {
            mark_or_log(marker, KEEP_TEXT);
        }
        tracing::warn!(path = %path.display(), %error, "cannot delete replaced files: the remaining ones stay there");
    }
}

/// Removes a staging directory, unless its marker is gone. Closes the marker if that is necessary.
fn remove(path: &Path, marker: &mut Option<File>) -> io::Result<()> {
    if marker.is_none() {
        return Ok(());
    }
    let mut result = file_tree::remove(path);
    // FUSE and NFS keep a deleted file under another name until shortly after it is closed.
    let is_delayed = |cause: &io::Error| {
        use io::ErrorKind::{DirectoryNotEmpty, NotFound, ResourceBusy};
        matches!(cause.kind(), DirectoryNotEmpty | NotFound | ResourceBusy) && path.exists()
    };
    for _ in 0..REMOVALS_MAX {
        if !result.as_ref().is_err_and(is_delayed) {
            break;
        }
        *marker = None;
        thread::sleep(REMOVAL_PAUSE);
        result = file_tree::remove(path);
    }
    result
}

/// Replaces the text of a marker. On a full disk, the marker stays empty: then only this process deletes the directory.
fn mark(marker: &File, text: &[u8]) -> io::Result<()> {
    marker.set_len(0)?;
    if let Err(error) = marker.write_all_at(text, 0) {
        tracing::debug!(%error, "cannot write the marker of a staging directory");
    }
    marker.sync_all()
}

fn mark_or_log(marker: &File, text: &[u8]) {
    if let Err(error) = mark(marker, text) {
        tracing::debug!(%error, "cannot change the marker of a staging directory");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::staging_marker::is_in_use;

    #[test]
    fn a_stale_directory_stays_while_a_file_in_it_is_read() {
        let parent = tempfile::tempdir().expect("a directory");
        let stale = parent.path().join(".souverain-import-killed");
        fs::create_dir_all(stale.join("new")).expect("creates");
        fs::write(stale.join(MARKER), MARKER_TEXT).expect("writes");
        let file = stale.join("new/key.txt");
        fs::write(&file, "key").expect("writes");
        let locks = [lock_around(&file), lock_around(&file)];
        assert!(locks.iter().all(|locks| locks.len() == 1));
        delete_stale(parent.path());
        assert!(file.exists() && !is_stale(&stale));
        drop(locks);
        delete_stale(parent.path());
        assert!(!stale.exists());
    }

    #[test]
    fn is_deleted_unless_it_holds_files_of_the_user() {
        let parent = tempfile::tempdir().expect("a directory");
        let mut staging = StagingDirectory::create(parent.path(), "test").expect("creates");
        let path = staging.path().to_owned();
        assert!(is_in_use(&path) && !is_stale(&path));
        staging.protect().expect("writes");
        drop(staging);
        assert!(path.exists() && !is_in_use(&path) && !is_stale(&path));
        let mut staging = StagingDirectory::create(parent.path(), "test").expect("creates");
        staging.protect().expect("writes");
        staging.unprotect();
        drop(staging);
        let left: Vec<_> = fs::read_dir(parent.path()).expect("reads").collect();
        assert_eq!(left.len(), 1);
    }
}
