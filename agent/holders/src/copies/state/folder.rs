//! The state in a directory or bucket, in `FOLDER/state/`.

use std::{io::ErrorKind, time::Duration};

use jiff::Timestamp;

use super::{FILE_SIZE_MAX, Sizes, StateHolder};
use crate::copies::{
    AddressError, Caller, CopyError, Settings, StorageError,
    packs::parallel::{SMALL_REQUESTS, parallel},
    storage::{Stamp, Storage},
};

pub(super) const NAME: &str = "state";

pub(super) struct Folder {
    storage: Storage,
    path: String,
    settings: Settings,
}

impl Folder {
    pub(super) fn open(
        caller: Caller<'_>,
        settings: Settings,
        timeout: Duration,
    ) -> Result<Self, CopyError> {
        let storage = Storage::open(
            &settings.address,
            &settings.options,
            caller.environment,
            caller.progress,
        )?
        .ok_or_else(|| AddressError::Malformed(settings.address.to_string()))?;
        storage.set_timeout(timeout);
        Ok(Self {
            storage,
            path: format!("{}/{NAME}", settings.folder(caller.home)),
            settings,
        })
    }

    fn file(&self, name: &str) -> String {
        format!("{}/{name}", self.path)
    }

    fn name<'a>(&self, file: &'a str) -> Option<&'a str> {
        file.strip_prefix(&self.path)?.strip_prefix('/')
    }
}

impl StateHolder for Folder {
    fn list(&mut self) -> Result<Option<Sizes>, CopyError> {
        let files = match self.storage.list(&self.path) {
            Err(StorageError::Denied { .. }) => return Ok(None),
            Err(StorageError::Io { cause, .. }) if cause.kind() == ErrorKind::NotFound => {
                Vec::new()
            }
            files => files?,
        };
        let sizes = files
            .iter()
            .filter_map(|(file, stamp)| Some((self.name(file)?.to_owned(), stamp.size)));
        Ok(Some(sizes.collect()))
    }

    fn get(&self, name: &str, size: u64) -> Result<Option<Vec<u8>>, CopyError> {
        let range = 0..size.min(FILE_SIZE_MAX as u64);
        Ok(self
            .storage
            .get(&self.file(name), &Stamp::default(), range)?
            .map(Vec::from))
    }

    fn put(
        &mut self,
        name: &str,
        bytes: Vec<u8>,
        needed_until: Timestamp,
    ) -> Result<(), CopyError> {
        let file = self.file(name);
        let until = self
            .settings
            .kept_until(needed_until)
            .filter(|_| self.storage.can_lock());
        let bytes = bytes::Bytes::from(bytes);
        let stamp = self.storage.put(&file, bytes.clone(), until)?;
        // All later files depend on this one.
        if self.storage.get(&file, &stamp, 0..stamp.size)? != Some(bytes) {
            return Err(StorageError::Changed(file).into());
        }
        Ok(())
    }

    fn commit(&mut self, _files: &Sizes) -> Result<(), CopyError> {
        Ok(())
    }

    fn clean_up(&mut self, files: &[&str]) -> Result<(), CopyError> {
        if files.is_empty() {
            return Ok(());
        }
        let mut versions = match self.storage.list_versions(&self.path) {
            Err(StorageError::Denied { .. }) => files
                .iter()
                .map(|name| (self.file(name), Stamp::default()))
                .collect(),
            listing => listing?.files,
        };
        versions.retain(|(file, _)| self.name(file).is_some_and(|name| files.contains(&name)));
        // The first lock ends the work, and older files have earlier locks.
        versions.sort_by(|a, b| a.0.cmp(&b.0));
        parallel(SMALL_REQUESTS, versions.iter(), |(file, stamp)| {
            Ok(self.storage.delete(file, stamp)?)
        })
        .map(drop)
    }
}
