//! Adds a holder to a home.

use std::time::Duration;

use cid::Cid;
use jiff::Timestamp;

use super::{
    Address, Caller, CopyError, Records, Settings, StorageError, connect,
    packs::{Finder, format::parse_record_file},
    storage::{READ_SIZE_MAX, Storage},
};
use crate::holder::settings::create_directory;

impl Settings {
    /// Tests a holder, and adds it to the home or changes its options. A new directory or bucket can have copies from an earlier
    /// time, which are used again. Returns warnings for the user.
    pub fn add(&mut self, caller: Caller<'_>) -> Result<Vec<String>, CopyError> {
        let home = caller.home.path();
        let folder = self.folder(caller.home);
        if let Address::Directory(path) = &self.address {
            // Other missing directories may be the mount point of a disk.
            let parent = path.parent().unwrap_or(path);
            if !parent.is_dir() {
                return Err(StorageError::Unmounted(parent.to_owned()).into());
            }
            if self.options.folder.is_some() && !path.join(&folder).exists() {
                // The holder is known, but this disk is new.
                Records::update(home, &self.name, Records::start_again)?;
            }
            create_directory(&path.join(&folder))?;
        }
        let mut warnings = connect(caller, self)?.test()?;
        match self.address {
            Address::Directory(_) | Address::Bucket(_) if self.options.folder.is_none() => {
                let mut finder = Finder::open(
                    &self.address,
                    &self.options,
                    self.environment(caller.home, caller.environment),
                    caller.progress,
                )?;
                finder.adopt(home, self, &folder)?;
                warnings.extend(finder.take_skipped().iter().map(ToString::to_string));
            }
            _ => self.save(home)?,
        }
        Ok(warnings)
    }

    /// Writes files beside the copies in a directory or bucket. Does nothing at other holders.
    pub fn put_files(
        &self,
        caller: Caller<'_>,
        files: Vec<(String, Vec<u8>)>,
    ) -> Result<(), CopyError> {
        let (address, options) = (&self.address, &self.options);
        let environment = self.environment(caller.home, caller.environment);
        let Some(storage) = Storage::open(address, options, environment, caller.progress)? else {
            return Ok(());
        };
        let folder = self.folder(caller.home);
        for (name, bytes) in files {
            let path = format!("{folder}/{name}");
            storage.put(path.trim_start_matches('/'), bytes.into(), None)?;
        }
        Ok(())
    }

    /// Lists the snapshots of this home in a directory or bucket, with their times by the holder's clock. Other holders list none.
    pub fn list_snapshots(
        &self,
        caller: Caller<'_>,
        timeout: Duration,
    ) -> Result<Vec<(Cid, Option<Timestamp>)>, CopyError> {
        let environment = self.environment(caller.home, caller.environment);
        let storage = Storage::open(&self.address, &self.options, environment, caller.progress)?;
        let Some(storage) = storage else {
            return Ok(Vec::new());
        };
        storage.set_timeout(timeout);
        let files = storage.list(&format!("{}/snapshots", self.folder(caller.home)))?;
        let records = files
            .iter()
            .filter_map(|(file, stamp)| Some((parse_record_file(file)?.1, stamp.changed)));
        Ok(records.collect())
    }

    /// Reads up to `len` bytes, and at most 64 MiB, of a file from [`put_files`](Self::put_files). A missing file has none.
    pub fn read_file_start(
        &self,
        caller: Caller<'_>,
        name: &str,
        len: u64,
        timeout: Duration,
    ) -> Result<Vec<u8>, CopyError> {
        let environment = self.environment(caller.home, caller.environment);
        let storage = Storage::open(&self.address, &self.options, environment, caller.progress)?;
        let Some(storage) = storage else {
            return Ok(Vec::new());
        };
        storage.set_timeout(timeout);
        let path = format!("{}/{name}", self.folder(caller.home));
        let path = path.trim_start_matches('/');
        let Some(stamp) = storage.head(path)? else {
            return Ok(Vec::new());
        };
        let bytes = storage.get_listed(path, &stamp, 0..stamp.size.min(len).min(READ_SIZE_MAX))?;
        Ok(bytes.unwrap_or_default().to_vec())
    }
}
