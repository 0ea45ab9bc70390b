//! Copies the files of the index, and removes those that sled cannot read.

use std::{
    env,
    ffi::OsStr,
    fs, io,
    path::{Path, PathBuf},
};

use system::{access, disks::SHARED_MEMORY};
use tempfile::TempDir;

use crate::{
    completion::Completion,
    disk::{Disk, free_space},
    error::StoreError,
};

/// Free space in bytes that must remain after copying. sled writes up to a few MiB when it opens the copy.
const COPY_RESERVE: u64 = 8 << 20;

/// Copies the index in `dir` to a temporary directory with enough space.
pub(crate) fn copy_files(dir: &Path) -> Result<TempDir, StoreError> {
    let path = env::temp_dir();
    copy_to(dir, &path)
        .or_else(|cause| copy_to(dir, Path::new(SHARED_MEMORY)).map_err(|_| cause))
        .map_err(|cause| StoreError::NoCopy { path, cause })
}

/// Deletes the files of a copy. They stay readable while they are open.
pub(crate) fn remove_files(copy: &Path) -> io::Result<()> {
    for entry in fs::read_dir(copy)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            fs::remove_dir(entry.path())?;
        } else {
            fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}

fn copy_to(dir: &Path, place: &Path) -> io::Result<TempDir> {
    let files = files(dir)?;
    let size: u64 = files.iter().map(|(_, size)| size).sum();
    if free_space(place) < size + COPY_RESERVE {
        return Err(io::ErrorKind::StorageFull.into());
    }
    let copy = access::private_temporary_directory("souverain-index-", place)?;
    for (path, _) in files {
        let name = path.file_name().expect("it was listed");
        // Do not use `fs::copy`, which would also copy the permissions of a read-only file.
        let mut new = fs::File::create_new(copy.path().join(name))?;
        io::copy(&mut fs::File::open(&path)?, &mut new)?;
    }
    Ok(copy)
}

/// Lists the files of the index with their sizes. The directory `blobs` is always empty, because no value is large
/// enough.
fn files(dir: &Path) -> io::Result<Vec<(PathBuf, u64)>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        let metadata = entry.metadata()?;
        if metadata.is_file() && !is_unfinished(&entry.file_name()) {
            files.push((entry.path(), metadata.len()));
        }
    }
    Ok(files)
}

/// Deletes a directory with an index, if it exists.
pub(crate) fn remove_dir(dir: &Path, disk: &Disk) -> io::Result<()> {
    disk.execute(|completion| match completion {
        Completion::Half => Ok(()),
        Completion::Whole => match fs::remove_dir_all(dir) {
            Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed,
        },
    })
}

/// Deletes an unfinished snapshot of sled, which a killed process left behind.
///
/// sled 0.34.7 writes a snapshot under this name before renaming it, but treats such a file as a damaged snapshot
/// when it opens the index. Nothing is lost: sled uses the previous snapshot, or reads its whole log.
pub(crate) fn remove_unfinished(dir: &Path, disk: &Disk) -> io::Result<()> {
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        let name = entry.file_name();
        if is_unfinished(&name) {
            tracing::info!(?name, "an unfinished snapshot of the index is removed");
            disk.remove(&entry.path())?;
        }
    }
    Ok(())
}

/// Returns true for a file that [`remove_unfinished`] removes.
fn is_unfinished(name: &OsStr) -> bool {
    let name = name.as_encoded_bytes();
    name.starts_with(b"snap.") && name.ends_with(b".generating")
}
