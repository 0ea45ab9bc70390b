//! Limits the files that all sources of this process can read.
//!
//! The check is on the opened file, so it holds whatever symbolic links somebody creates or swaps meanwhile. Sources never follow links
//! below the directory that they have opened.

use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::OnceLock,
};

use snapshot::disk::dirs::Root;
use system::files;

/// `application_id` of SQLite databases that no limited process may read. SQLite opens its files itself, so it needs Landlock for
/// all other files outside of the roots.
pub const PRIVATE_DATABASE: i32 = i32::from_be_bytes(*b"Svrn");

static ROOTS: OnceLock<Vec<PathBuf>> = OnceLock::new();

/// Allows only sources below these paths, which contain no symbolic links. Only the first call has an effect.
pub fn limit_to(roots: Vec<PathBuf>) {
    ROOTS.get_or_init(|| roots);
}

pub(crate) fn open_directory(path: &Path) -> io::Result<Root> {
    let mut root = Root::open(path)?;
    let opened = root.dir(b"")?;
    check_path(|| opened.real_path()).map(|()| root)
}

pub(crate) fn check(opened: &fs::File) -> io::Result<()> {
    check_path(|| files::real_path(opened))
}

fn check_path(real_path: impl FnOnce() -> io::Result<PathBuf>) -> io::Result<()> {
    let Some(roots) = ROOTS.get() else {
        return Ok(());
    };
    let path = real_path()?;
    roots
        .iter()
        .any(|root| path.starts_with(root))
        .then_some(())
        .ok_or_else(outside)
}

pub(crate) fn is_limited() -> bool {
    ROOTS.get().is_some()
}

pub(crate) fn outside() -> io::Error {
    io::Error::new(
        io::ErrorKind::PermissionDenied,
        "it is outside of the roots of the tenant",
    )
}
