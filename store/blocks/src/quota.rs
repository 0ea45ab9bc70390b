//! Limits the size of all blocks of a store. The file `quota` in the home contains the limit, such as `500GiB`.

use std::{fs, io, path::Path};

use protocol::{size, text};

use crate::{
    disk::Disk,
    error::{StoreError, io_error},
};

/// Returns the limit in bytes, if there is one.
pub fn read(home: &Path) -> Result<Option<u64>, StoreError> {
    let path = home.join("quota");
    let text = match fs::read(&path).and_then(|bytes| Ok(text::decode(&bytes)?)) {
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => return Ok(None),
        read => read.map_err(|cause| io_error("read", &path, cause))?,
    };
    let invalid = |cause| io_error("read", &path, io::Error::other(cause));
    size::parse(&text).map(Some).map_err(invalid)
}

/// Sets or removes the limit. Processes that have the store open keep the old one.
pub fn set(home: &Path, bytes: Option<u64>) -> Result<(), StoreError> {
    let (path, disk) = (home.join("quota"), Disk::default());
    let written = match bytes {
        Some(bytes) => disk.replace(&path, format!("{bytes}\n").as_bytes()),
        None if path.exists() => disk.remove(&path),
        None => Ok(()),
    };
    written.map_err(|cause| io_error("write", &path, cause))
}
