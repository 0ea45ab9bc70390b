//! Puts files in place atomically: after a crash, there is either the old file or the new one.

use std::{
    io::{self, Write},
    path::Path,
};

use store::backing;
use system::{OsError, access, files};
use tempfile::TempPath;

/// Replaces a file durably. Only its owner can read the new file.
///
/// # Errors
/// On an error, the old file is still there, unless only syncing the directory failed.
pub fn replace(path: &Path, content: &[u8]) -> io::Result<()> {
    let _visit = backing::visit(path)?;
    let directory = path.parent().unwrap_or(path);
    let mut file = access::private_temporary_file(&mut tempfile::Builder::new(), directory)?;
    file.write_all(content)?;
    backing::sync_before(file.as_file(), path)?;
    files::persist(file.into_temp_path(), path)?;
    backing::sync_directory_before(directory)?;
    backing::commit(path)
}

/// Moves a temporary file to a path that must be free. The caller syncs the file and the directory.
///
/// # Errors
/// [`io::ErrorKind::AlreadyExists`] if the path is taken.
pub fn persist_new(file: TempPath, path: &Path) -> io::Result<()> {
    let Err(failed) = file.persist_noclobber(path) else {
        return Ok(());
    };
    let cause = OsError::of(&failed.error);
    if !matches!(
        cause,
        Some(OsError::NOT_PERMITTED | OsError::NOT_IMPLEMENTED | OsError::NOT_SUPPORTED)
    ) {
        return Err(failed.error);
    }
    // Some file systems have neither an exclusive rename nor hard links, such as exFAT with FUSE.
    match path.symlink_metadata() {
        Ok(_) => Err(OsError::EXISTS.into()),
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => Ok(failed.path.persist(path)?),
        Err(cause) => Err(cause),
    }
}
