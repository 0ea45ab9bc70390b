use std::{
    fs::{self, File, OpenOptions},
    io,
    os::windows::fs::OpenOptionsExt,
    path::Path,
};

use tempfile::{Builder, NamedTempFile, TempDir};
use windows_sys::Win32::Storage::FileSystem::{
    FILE_ADD_FILE, FILE_FLAG_BACKUP_SEMANTICS, FILE_READ_ATTRIBUTES, READ_CONTROL, WRITE_DAC,
};

use crate::{OsError, windows};

/// Rights of the group and of other users.
const OTHERS: u32 = 0o077;

/// Returns the permissions of a file. Follows a symbolic link.
pub fn mode(path: &Path) -> io::Result<u32> {
    mode_of_file(&open(path, READ_CONTROL)?)
}

pub fn mode_of_file(file: &File) -> io::Result<u32> {
    let mode = if file.metadata()?.is_dir() {
        0o755
    } else {
        0o644
    };
    Ok(if windows::is_private(file)? {
        mode & !OTHERS
    } else {
        mode
    })
}

pub fn set_mode(path: impl AsRef<Path>, mode: u32) -> io::Result<()> {
    if mode & OTHERS != 0 {
        return Ok(());
    }
    let file = open(path.as_ref(), READ_CONTROL | WRITE_DAC)?;
    match windows::make_private(&file).map_err(OsError::from) {
        // FAT has no access lists. Callers that store keys check the result with `mode`.
        Err(OsError::NOT_SUPPORTED | OsError::NOT_IMPLEMENTED) => Ok(()),
        result => Ok(result?),
    }
}

pub fn set_owner(_path: &Path, _user: u32, _group: u32) -> io::Result<()> {
    Err(OsError::NOT_SUPPORTED.into())
}

/// Returns the command with which the user gives a file a private mode.
#[must_use]
pub fn command_to_protect(path: &Path, _mode: u32) -> String {
    let user = std::env::var("USERNAME").unwrap_or_else(|_| "USER".to_owned());
    let inherited = if path.is_dir() { "(OI)(CI)" } else { "" };
    let path = path.display();
    format!(
        r#"icacls "{path}" /reset; icacls "{path}" /inheritance:r /grant:r "{user}:{inherited}F""#
    )
}

/// Returns options that create a file. It gets the access list of its directory.
#[must_use]
pub fn file_options(_mode: u32) -> OpenOptions {
    OpenOptions::new()
}

/// Creates a directory and its missing parents with a mode. Keeps an existing one as it is.
pub fn create_directories(path: &Path, mode: u32) -> io::Result<()> {
    let is_missing = |one: &&Path| !one.as_os_str().is_empty() && !one.is_dir();
    let missing = Vec::from_iter(path.ancestors().take_while(is_missing));
    for directory in missing.into_iter().rev() {
        match fs::create_dir(directory) {
            Ok(()) => set_mode(directory, mode)?,
            // Another process was faster.
            Err(_) if directory.is_dir() => {}
            Err(cause) => return Err(cause),
        }
    }
    Ok(())
}

/// Creates a directory that only its owner can enter. Fails if it exists.
pub fn create_private_directory(path: impl AsRef<Path>) -> io::Result<()> {
    fs::create_dir(&path)?;
    set_mode(path, 0o700)
}

pub fn temporary_file(
    builder: &mut Builder<'_, '_>,
    directory: &Path,
    mode: u32,
) -> io::Result<NamedTempFile> {
    let file = builder.tempfile_in(directory)?;
    set_mode(file.path(), mode).map(|()| file)
}

pub(super) fn private_temporary_directory(
    builder: &mut Builder<'_, '_>,
    parent: &Path,
) -> io::Result<TempDir> {
    let directory = builder.tempdir_in(parent)?;
    set_mode(directory.path(), 0o700).map(|()| directory)
}

/// Checks that this user may write to a file or directory.
pub fn allows_writing(path: &Path) -> io::Result<()> {
    // For a file, the same bit allows writing its data.
    open(path, FILE_ADD_FILE).map(drop)
}

/// Checks that this user may create and delete entries in a directory.
pub fn allows_changes(directory: &Path) -> io::Result<()> {
    // Users may add only directories to the root of a drive.
    use windows_sys::Win32::Storage::FileSystem::FILE_ADD_SUBDIRECTORY;
    allows_writing(directory).or_else(|_| open(directory, FILE_ADD_SUBDIRECTORY).map(drop))
}

/// Returns false on file systems without permissions, such as FAT. Makes `directory` private, which must be the caller's own.
#[must_use]
pub fn are_modes_stored(directory: &Path) -> bool {
    let found = set_mode(directory, 0o700).and_then(|()| mode(directory));
    found.is_ok_and(|found| found & OTHERS == 0)
}

fn open(path: &Path, rights: u32) -> io::Result<File> {
    File::options()
        .access_mode(rights | FILE_READ_ATTRIBUTES)
        .custom_flags(FILE_FLAG_BACKUP_SEMANTICS)
        .open(path)
}
