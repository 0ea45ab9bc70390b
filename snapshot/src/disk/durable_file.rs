//! Puts files in place atomically: after a crash, there is either the old file or the new one.

use std::{
    fs::{File, Permissions},
    io::{self, Write},
    os::unix::fs::PermissionsExt,
    path::Path,
};

use rustix::io::Errno;
use store::backing;
use tempfile::TempPath;

/// Replaces a file durably. Only its owner can read the new file.
///
/// # Errors
/// On an error, the old file is still there, unless only syncing the directory failed.
pub fn replace(path: &Path, content: &[u8]) -> io::Result<()> {
    let _visit = backing::visit(path)?;
    let directory = path.parent().unwrap_or(path);
    let mut file = tempfile::Builder::new()
        .permissions(Permissions::from_mode(0o600))
        .tempfile_in(directory)?;
    file.write_all(content)?;
    backing::sync_before(file.as_file(), path)?;
    file.persist(path).map_err(|failed| failed.error)?;
    backing::sync(&File::open(directory)?, path)
}

/// Moves a temporary file to a path that must be free. The caller syncs the file and the directory.
///
/// # Errors
/// [`io::ErrorKind::AlreadyExists`] if the path is taken.
pub fn persist_new(file: TempPath, path: &Path) -> io::Result<()> {
    let Err(failed) = file.persist_noclobber(path) else {
        return Ok(());
    };
    let cause = Errno::from_io_error(&failed.error);
    if !matches!(cause, Some(Errno::PERM | Errno::NOSYS | Errno::NOTSUP)) {
        return Err(failed.error);
    }
    // Some file systems have neither an exclusive rename nor hard links, such as exFAT with FUSE.
    match path.symlink_metadata() {
        Ok(_) => Err(Errno::EXIST.into()),
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => Ok(failed.path.persist(path)?),
        Err(cause) => Err(cause),
    }
}
