//! Lock of a store. The lock file names the process that holds it.

use std::{
    fs::File,
    io,
    path::Path,
    time::{Duration, Instant},
};

use system::{
    Status,
    files::FileExt,
    locks::{self, Access},
};

use crate::{
    disk::Disk,
    error::{StoreError, io_error},
    file_lock::try_lock,
};

/// Maximum number of bytes that are read from or written to the lock file.
const HOLDER_SIZE_MAX: usize = 256;
/// Time to wait for the holder of the lock to write its name into an empty lock file.
const HOLDER_TIMEOUT: Duration = Duration::from_millis(100);

/// Exclusive lock of a store, held until this value is dropped.
#[derive(Debug)]
pub(crate) struct Lock {
    /// `None` after the lock was passed to another process.
    file: Option<File>,
}

impl Lock {
    /// Takes the lock without waiting.
    ///
    /// # Errors
    /// Fails with [`StoreError::InUse`] if another process, or this one, holds the lock.
    pub(crate) fn take(home: &Path, purpose: &str, disk: &Disk) -> Result<Self, StoreError> {
        let path = home.join("lock");
        let (file, is_locked) = try_lock(&path).map_err(|e| io_error("lock", &path, e))?;
        match is_locked {
            true => Self::write_holder(file, &path, purpose, disk),
            false => Err(in_use_error(&file)),
        }
    }

    /// Takes a shared lock, which keeps writers away until the file is closed. Needs no permission to write.
    ///
    /// Returns `None` if there is no lock file, because no process has the store open then.
    ///
    /// # Errors
    /// Fails with [`StoreError::InUse`] if another process holds the lock.
    pub(crate) fn share(home: &Path) -> Result<Option<File>, StoreError> {
        let path = home.join("lock");
        let file = match File::open(&path) {
            Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(None),
            opened => opened.map_err(|e| io_error("open", &path, e))?,
        };
        match locks::try_lock(&file, Access::Shared) {
            Ok(true) => Ok(Some(file)),
            Ok(false) => Err(in_use_error(&file)),
            Err(e) => Err(io_error("lock", &path, e)),
        }
    }

    /// Takes over a lock that another process, or another part of this one, passed on.
    ///
    /// # Errors
    /// Fails with [`StoreError::InUse`] if the lock belongs to another home, or is no longer held.
    pub(crate) fn adopt(
        file: File,
        home: &Path,
        purpose: &str,
        disk: &Disk,
    ) -> Result<Self, StoreError> {
        let path = home.join("lock");
        let read = |e| io_error("read", &path, e);
        let same =
            Status::of_file(&file).map_err(read)?.id() == Status::of(&path).map_err(read)?.id();
        // The lock comes with the file descriptor. Checking it anyway is cheap.
        if !same || !locks::is_granted(&file, Access::Exclusive) {
            return Err(in_use_error(&file));
        }
        Self::write_holder(file, &path, purpose, disk)
    }

    /// Returns the file that holds the lock. The lock is released when all copies of its descriptor are closed.
    pub(crate) fn into_file(mut self) -> Option<File> {
        let file = self.file.take();
        if let Some(file) = &file {
            let _ = file.set_len(0);
        }
        file
    }

    /// Writes the process id and `purpose` into the lock file.
    fn write_holder(
        file: File,
        path: &Path,
        purpose: &str,
        disk: &Disk,
    ) -> Result<Self, StoreError> {
        let purpose: String = purpose
            .chars()
            .filter(|c| !c.is_control())
            .take(HOLDER_SIZE_MAX / 8)
            .collect();
        let lock = Self { file: Some(file) };
        disk.execute(|_| {
            let file = lock.file.as_ref().expect("it was not handed over");
            file.set_len(0)?;
            file.write_all_at(format!("{} {purpose}\n", std::process::id()).as_bytes(), 0)
        })
        .map_err(|e| io_error("write", path, e))?;
        Ok(lock)
    }
}

impl Drop for Lock {
    fn drop(&mut self) {
        if let Some(file) = &self.file {
            // Empty the file before unlocking, so that it never names a process that no longer holds the lock.
            let _ = file.set_len(0);
            locks::unlock(file);
        }
    }
}

fn in_use_error(file: &File) -> StoreError {
    let began = Instant::now();
    loop {
        let mut bytes = [0; HOLDER_SIZE_MAX];
        let len = file.read_at(&mut bytes, 0).unwrap_or(0);
        let text = String::from_utf8_lossy(&bytes[..len]);
        if let Some((pid, purpose)) = text.strip_suffix('\n').and_then(|t| t.split_once(' ')) {
            return StoreError::InUse {
                pid: pid.parse().unwrap_or(0),
                purpose: purpose.to_owned(),
            };
        }
        if began.elapsed() > HOLDER_TIMEOUT {
            return StoreError::InUse {
                pid: 0,
                purpose: "just starting or ending".to_owned(),
            };
        }
        std::thread::sleep(Duration::from_millis(5));
    }
}

#[cfg(test)]
mod tests {
    use crate::Store;

    #[test]
    fn never_writes_through_symbolic_links() {
        let directory = tempfile::tempdir().unwrap();
        let (home, other) = (
            directory.path().join("home"),
            directory.path().join("other"),
        );
        drop(Store::open(&home, "test").unwrap());
        std::fs::write(&other, "4711").unwrap();
        for name in ["lock", "head"] {
            let (path, away) = (home.join(name), home.join("away"));
            std::fs::rename(&path, &away).unwrap();
            std::os::unix::fs::symlink(&other, &path).unwrap();
            assert!(Store::open(&home, "test").is_err(), "{name}");
            assert_eq!(std::fs::read(&other).unwrap(), b"4711", "{name}");
            std::fs::rename(&away, &path).unwrap();
        }
        drop(Store::open(&home, "test").unwrap());
    }
}
