use std::{
    fs::{self, DirBuilder, File, OpenOptions, Permissions},
    io,
    os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt, PermissionsExt, chown},
    path::Path,
};

use rustix::fs::{Access, access};
use tempfile::{Builder, NamedTempFile, TempDir};

/// Returns the permissions of a file. Follows a symbolic link.
pub fn mode(path: &Path) -> io::Result<u32> {
    Ok(path.metadata()?.mode() & 0o7777)
}

pub fn mode_of_file(file: &File) -> io::Result<u32> {
    Ok(file.metadata()?.mode() & 0o7777)
}

pub fn set_mode(path: impl AsRef<Path>, mode: u32) -> io::Result<()> {
    fs::set_permissions(path, Permissions::from_mode(mode))
}

pub fn set_owner(path: &Path, user: u32, group: u32) -> io::Result<()> {
    chown(path, Some(user), Some(group))
}

/// Returns the command with which the user gives a file a private mode.
#[must_use]
pub fn command_to_protect(path: &Path, mode: u32) -> String {
    format!("chmod {mode:o} {}", path.display())
}

/// Returns options that create a file with this mode.
#[must_use]
pub fn file_options(mode: u32) -> OpenOptions {
    let mut options = OpenOptions::new();
    options.mode(mode);
    options
}

/// Creates a directory and its missing parents with a mode. Keeps an existing one as it is.
pub fn create_directories(path: &Path, mode: u32) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(mode).create(path)
}

/// Creates a directory that only its owner can enter. Fails if it exists.
pub fn create_private_directory(path: impl AsRef<Path>) -> io::Result<()> {
    DirBuilder::new().mode(0o700).create(path)
}

pub fn temporary_file(
    builder: &mut Builder<'_, '_>,
    directory: &Path,
    mode: u32,
) -> io::Result<NamedTempFile> {
    let builder = builder.permissions(Permissions::from_mode(mode));
    builder.tempfile_in(directory)
}

pub(super) fn private_temporary_directory(
    builder: &mut Builder<'_, '_>,
    parent: &Path,
) -> io::Result<TempDir> {
    let builder = builder.permissions(Permissions::from_mode(0o700));
    builder.tempdir_in(parent)
}

/// Checks that this user may write to a file or directory.
pub fn allows_writing(path: &Path) -> io::Result<()> {
    Ok(access(path, Access::WRITE_OK)?)
}

/// Checks that this user may create and delete entries in a directory.
pub fn allows_changes(directory: &Path) -> io::Result<()> {
    Ok(access(directory, Access::WRITE_OK | Access::EXEC_OK)?)
}

/// Returns false on file systems without permissions, such as FAT. Makes `directory` private, which must be the caller's own.
#[must_use]
pub fn are_modes_stored(directory: &Path) -> bool {
    // Such a file system shows one mode for everything, which can be either of these.
    [0o710, 0o700].into_iter().all(|wanted| {
        let found = set_mode(directory, wanted).and_then(|()| mode(directory));
        found.is_ok_and(|found| found & 0o777 == wanted)
    })
}
