//! Finds and reads the text of `plans.toml`.

use std::{
    fs::File,
    io,
    path::{Path, PathBuf},
};

use crate::Error;

/// Maximum size of the file in bytes.
pub(crate) const SIZE_MAX: usize = 1 << 20;

/// Returns the path of the file with the plans of a home.
pub(crate) fn path(home: &Path) -> PathBuf {
    home.join("plans.toml")
}

/// Returns the text of the file, or an empty one if there is no file.
pub(crate) fn text(path: &Path) -> Result<String, Error> {
    match File::open(path).and_then(|file| protocol::text::read(file, SIZE_MAX)) {
        Ok(text) => Ok(text.to_string()),
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => Ok(String::new()),
        Err(cause) => Err(Error::cannot_read(path, &cause)),
    }
}
