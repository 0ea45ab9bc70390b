//! Whole files in one folder of a directory or bucket.

use std::{collections::BTreeSet, io::ErrorKind, sync::Arc, time::Duration};

use snapshot::progress::Progress;

use super::{
    Address, AddressError, CopyError, Environment, Options, StorageError,
    storage::{READ_SIZE_MAX, Stamp, Storage},
};

/// Time without progress after which a request to a bucket fails.
const TIMEOUT: Duration = Duration::from_secs(20);

#[derive(Clone, Debug)]
pub struct Folder {
    storage: Arc<Storage>,
    /// Empty, or ends with a slash.
    prefix: String,
}

impl Folder {
    /// Sends no request yet.
    pub fn open(
        address: &Address,
        options: &Options,
        environment: &Environment,
        progress: &Progress,
    ) -> Result<Self, CopyError> {
        let storage = Storage::open(address, options, environment, &progress.uncounted())?;
        let storage = storage.ok_or_else(|| AddressError::Malformed(address.to_string()))?;
        storage.set_timeout(TIMEOUT);
        Ok(Self {
            storage: Arc::new(storage),
            prefix: String::new(),
        })
    }

    /// Returns a subfolder, or this one for an empty name.
    #[must_use]
    pub fn join(&self, name: &str) -> Self {
        let slash = if name.is_empty() { "" } else { "/" };
        Self {
            storage: self.storage.clone(),
            prefix: self.path(name) + slash,
        }
    }

    /// Returns the relative paths of the files, or `None` without the permission to list them.
    pub fn list(&self) -> Result<Option<BTreeSet<String>>, CopyError> {
        let folder = self.prefix.trim_end_matches('/');
        let listed = match *self.storage {
            // This goes on after a folder of somebody else that cannot be read.
            Storage::Directory(_) => self
                .storage
                .list_versions(folder)
                .map(|listing| listing.files),
            Storage::Bucket(_) => self.storage.list(folder),
        };
        let files = match listed {
            Err(StorageError::Denied { .. }) => return Ok(None),
            Err(StorageError::Io { cause, .. }) if cause.kind() == ErrorKind::NotFound => {
                Vec::new()
            }
            files => files?,
        };
        let names = files
            .iter()
            .filter_map(|(name, _)| name.strip_prefix(&self.prefix));
        Ok(Some(names.map(str::to_owned).collect()))
    }

    /// Reads at most `len` bytes from the start of a file. Returns `None` if the file is missing.
    pub fn read(&self, name: &str, len: u64) -> Result<Option<Vec<u8>>, CopyError> {
        let path = self.path(name);
        let stamp = match self.storage.head(&path) {
            Ok(Some(stamp)) => stamp,
            Ok(None) | Err(StorageError::Unmounted(_)) => return Ok(None),
            Err(error) => return Err(error.into()),
        };
        let end = stamp.size.min(len);
        let mut bytes = Vec::new();
        for start in (0..end).step_by(READ_SIZE_MAX as usize) {
            let Some(part) =
                self.storage
                    .get_listed(&path, &stamp, start..end.min(start + READ_SIZE_MAX))?
            else {
                return Ok(None);
            };
            bytes.extend_from_slice(&part);
        }
        Ok(Some(bytes))
    }

    pub fn put(&self, name: &str, bytes: Vec<u8>) -> Result<(), CopyError> {
        self.storage.put(&self.path(name), bytes.into(), None)?;
        Ok(())
    }

    pub(crate) fn delete(&self, name: &str) -> Result<(), CopyError> {
        self.storage.delete(&self.path(name), &Stamp::default())?;
        Ok(())
    }

    fn path(&self, name: &str) -> String {
        format!("{}{name}", self.prefix)
    }
}
