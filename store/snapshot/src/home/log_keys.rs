//! Keys of a home for its log: signing keys, recovery keys and the witness key.
//!
//! Only the writer of the log creates and deletes its keys. So in a shared state, they need no lease and no commit of their own.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use super::{
    Home, WITNESS_KEY,
    error::{HomeError, io_error},
    files::{random, read_or_create_seed, read_seed, sync_directory, write_once},
};
use crate::keys::log::{LogKey, WitnessKey, witness_name};

impl Home {
    /// Reads the log key with this number.
    pub fn log_key(&self, epoch: u64) -> Result<LogKey, HomeError> {
        read_log_key(&self.log_key_path(epoch))
    }

    fn log_key_path(&self, epoch: u64) -> PathBuf {
        self.path.join(format!("log-{epoch}.key"))
    }

    /// Returns true if the home has a log key with any number.
    pub fn has_log_key(&self) -> Result<bool, HomeError> {
        let failed = |cause| io_error("read", &self.path, cause);
        for entry in fs::read_dir(&self.path).map_err(failed)? {
            let name = entry.map_err(failed)?.file_name();
            let name = name.to_string_lossy();
            let number = name
                .strip_prefix("log-")
                .and_then(|rest| rest.strip_suffix(".key"));
            if number.is_some_and(|number| number.parse::<u64>().is_ok()) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns the log key with this number, and creates it if it is missing.
    pub fn new_log_key(&self, epoch: u64) -> Result<LogKey, HomeError> {
        write_once(&self.log_key_path(epoch), random)?;
        self.log_key(epoch)
    }

    /// Deletes the log keys with numbers below `epoch`. The log no longer needs them, but a thief could use them to
    /// show a forged log to readers who know only an old key.
    pub fn delete_log_keys_before(&self, epoch: u64) -> Result<(), HomeError> {
        let mut deleted = false;
        for old in 1..epoch {
            let path = self.log_key_path(old);
            match fs::remove_file(&path) {
                Ok(()) => deleted = true,
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(cause) => return Err(io_error("delete", &path, cause)),
            }
        }
        match deleted {
            true => sync_directory(&self.path),
            false => Ok(()),
        }
    }

    /// Returns the recovery key that belongs to the log key with this number, and creates it if it is missing.
    pub fn new_log_recovery_key(&self, epoch: u64) -> Result<LogKey, HomeError> {
        let path = self.log_recovery_path(epoch);
        write_once(&path, random)?;
        read_log_key(&path)
    }

    /// Returns the path of the recovery key that belongs to the log key with this number. The owner may have moved
    /// the file away.
    #[must_use]
    pub fn log_recovery_path(&self, epoch: u64) -> PathBuf {
        self.path.join(format!("log-recovery-{epoch}.key"))
    }

    /// Returns the key that cosigns the logs of others, and creates it if it is missing.
    pub fn witness_key(&self) -> Result<WitnessKey, HomeError> {
        let path = self.path.join(WITNESS_KEY);
        let seed = read_or_create_seed(&path)?;
        let name = witness_name(&self.peer_id());
        // A valid name is guaranteed: a peer id consists of letters and digits.
        WitnessKey::new(&name, &seed).map_err(|_| HomeError::Damaged { path })
    }
}

/// Reads a secret log key from a private file.
///
/// # Errors
/// The file cannot be read, is open to other users, or does not contain a key.
pub fn read_log_key(path: &Path) -> Result<LogKey, HomeError> {
    Ok(LogKey::new(&read_seed(path)?))
}
