//! Reads and removes small files that need not exist.

use std::{
    fs::{self, File},
    io::{self, Read},
    path::Path,
};

/// Reads at most `size_max` bytes from the start of a file. Returns `None` if it does not exist.
pub(crate) fn read_start(path: &Path, size_max: u64) -> io::Result<Option<Vec<u8>>> {
    let file = match File::open(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        opened => opened?,
    };
    let mut bytes = Vec::new();
    file.take(size_max).read_to_end(&mut bytes)?;
    Ok(Some(bytes))
}

pub(crate) fn remove_if_present(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}
