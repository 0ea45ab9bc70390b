//! Secrets that can be destroyed: each is a file of its own, because sled keeps old values in its log.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use crate::{
    disk::private_file,
    error::{StoreError, io_error},
    links::SECRETS,
    store::Store,
};

/// Size of a secret in bytes.
pub const SECRET_SIZE: usize = 32;
const EXTENSION: &str = "key";
/// Maximum number of secrets in a home.
const SECRETS_MAX: usize = 1 << 16;

impl Store {
    /// Returns the secret of this name, or `None` if it does not exist or was destroyed.
    pub fn secret(&self, name: &str) -> Result<Option<[u8; SECRET_SIZE]>, StoreError> {
        let path = self.secret_path(name);
        match fs::read(&path) {
            // A crash during the destruction can leave another size.
            Ok(bytes) => Ok(<[u8; SECRET_SIZE]>::try_from(bytes)
                .ok()
                .filter(|bytes| *bytes != [0; SECRET_SIZE])),
            Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(e) => Err(io_error("read", &path, e)),
        }
    }

    /// Stores a secret. It is durable on return, independently of commits.
    pub fn set_secret(&self, name: &str, secret: &[u8; SECRET_SIZE]) -> Result<(), StoreError> {
        let disk = self.disk_to_write()?;
        let dir = self.home().join(SECRETS);
        if !dir.is_dir() {
            disk.create_dir(&dir)
                .and_then(|()| disk.sync_dir(self.home()))
                .map_err(|e| io_error("create", &dir, e))?;
        }
        let path = self.secret_path(name);
        disk.replace(&path, secret)
            .map_err(|e| io_error("write", &path, e))
    }

    /// Overwrites a secret with zeros, and then removes its file. Durable on return. Does nothing if there is no such
    /// secret.
    ///
    /// Copies in backups survive, and so can the old bytes on flash storage and on file systems that never write in
    /// place.
    pub fn destroy_secret(&self, name: &str) -> Result<(), StoreError> {
        let disk = self.disk_to_write()?;
        let path = self.secret_path(name);
        // `Disk::replace` leaves the second file if it is interrupted.
        for path in [path.with_extension("new"), path] {
            let file = match private_file().open(&path) {
                Ok(file) => file,
                Err(e) if e.kind() == io::ErrorKind::NotFound => continue,
                Err(e) => return Err(io_error("open", &path, e)),
            };
            disk.write(&file, &path, 0, [&[0; SECRET_SIZE], &[]])
                .and_then(|()| disk.sync(&file, &path))
                .and_then(|()| disk.remove(&path))
                .map_err(|e| io_error("destroy", &path, e))?;
        }
        let dir = self.home().join(SECRETS);
        if !dir.is_dir() {
            return Ok(());
        }
        disk.sync_dir(&dir).map_err(|e| io_error("sync", &dir, e))
    }

    /// Returns the names of all secrets.
    pub fn secrets(&self) -> Result<Vec<String>, StoreError> {
        secret_names(self.home())
    }

    fn secret_path(&self, name: &str) -> PathBuf {
        self.home()
            .join(SECRETS)
            .join(format!("{name}.{EXTENSION}"))
    }
}

pub(crate) fn secret_names(home: &Path) -> Result<Vec<String>, StoreError> {
    let dir = home.join(SECRETS);
    let entries = match fs::read_dir(&dir) {
        Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries.map_err(|e| io_error("read", &dir, e))?,
    };
    let mut names = Vec::new();
    for entry in entries.take(SECRETS_MAX) {
        let path = entry.map_err(|e| io_error("read", &dir, e))?.path();
        if path.extension().is_some_and(|found| found == EXTENSION)
            && let Some(name) = path.file_stem().and_then(|name| name.to_str())
        {
            names.push(name.to_owned());
        }
    }
    names.sort();
    Ok(names)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn destroys_secrets_and_keeps_others() {
        let home = tempfile::tempdir().unwrap();
        let store = Store::open(home.path(), "test").unwrap();
        assert_eq!(store.secret("1").unwrap(), None);
        store.destroy_secret("1").unwrap();
        for name in ["1", "2"] {
            store.set_secret(name, &[7; SECRET_SIZE]).unwrap();
        }
        assert_eq!(store.secrets().unwrap(), ["1", "2"]);
        let link = home.path().join("link");
        fs::hard_link(home.path().join("erasable/1.key"), &link).unwrap();
        store.destroy_secret("1").unwrap();
        assert_eq!(fs::read(link).unwrap(), [0; SECRET_SIZE]);
        assert_eq!(store.secret("1").unwrap(), None);
        assert_eq!(store.secret("2").unwrap(), Some([7; SECRET_SIZE]));
        assert_eq!(store.secrets().unwrap(), ["2"]);
    }
}
