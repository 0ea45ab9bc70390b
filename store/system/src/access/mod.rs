//! Permissions, and the files and directories that only their owner may use.
//!
//! A *mode* has the bits of Unix. On Windows, a mode without rights for others stands for an access list that names only the user,
//! and every other mode for the list that the directory above passes on.

#[cfg(unix)]
mod unix;
#[cfg(windows)]
mod windows;

use std::{fs::OpenOptions, io, path::Path};

use tempfile::{Builder, NamedTempFile, TempDir};

#[cfg(unix)]
use self::unix as os;
#[cfg(windows)]
use self::windows as os;
pub use os::{
    allows_changes, allows_writing, are_modes_stored, command_to_protect, create_directories,
    create_private_directory, file_options, mode, mode_of_file, set_mode, set_owner,
    temporary_file,
};

/// Creates a directory that only its owner can enter, and its missing parents. Keeps an existing one as it is.
pub fn create_private_directories(path: impl AsRef<Path>) -> io::Result<()> {
    create_directories(path.as_ref(), 0o700)
}

/// Returns options to write a file of a home. They do not follow a symbolic link, which could lead to another file of the user, and
/// only the owner can read a file that they create.
#[must_use]
pub fn private_file() -> OpenOptions {
    let mut options = file_options(0o600);
    crate::files::refuse_links(options.write(true));
    options
}

/// Creates a temporary file that only its owner can read.
pub fn private_temporary_file(
    builder: &mut Builder<'_, '_>,
    directory: &Path,
) -> io::Result<NamedTempFile> {
    temporary_file(builder, directory, 0o600)
}

/// Creates a temporary directory that only its owner can enter.
pub fn private_temporary_directory(prefix: &str, parent: &Path) -> io::Result<TempDir> {
    os::private_temporary_directory(Builder::new().prefix(prefix), parent)
}
