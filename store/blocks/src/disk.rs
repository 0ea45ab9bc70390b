//! Write operations of the store. Tests can make each of them fail.
//!
//! All durable changes go through this module. Without the feature `fault`, the operations are simply executed.

use std::{fs::File, io, path::Path};

pub use system::access::private_file;
use system::{
    access, contents, disks,
    files::{self, FileExt},
};

use crate::{
    backing,
    completion::Completion,
    limits::{PACK_SIZE_MAX, PENDING_VALUES_SIZE_MAX},
};

/// Returns the number of bytes that this user can write below `path`, or `u64::MAX` if it is unknown.
pub fn free_space(path: &Path) -> u64 {
    disks::space(path).map_or(u64::MAX, |space| space.available)
}

/// Executes write operations, for this crate and for other files in the home.
#[derive(Debug)]
pub struct Disk {
    /// Size in bytes at which a pack is full.
    pub(crate) pack_size_max: u64,
    /// Maximum size in bytes of the keys and values that wait for a commit.
    pub(crate) pending_values_size_max: usize,
    #[cfg(feature = "fault")]
    faults: Option<std::sync::Arc<crate::fault::Faults>>,
}

impl Default for Disk {
    fn default() -> Self {
        Self {
            pack_size_max: PACK_SIZE_MAX,
            pending_values_size_max: PENDING_VALUES_SIZE_MAX,
            #[cfg(feature = "fault")]
            faults: None,
        }
    }
}

impl Disk {
    /// Returns a disk whose writes fail as configured in `faults`.
    #[cfg(feature = "fault")]
    #[must_use]
    pub fn faulty(faults: std::sync::Arc<crate::fault::Faults>) -> Self {
        Self {
            pack_size_max: faults.pack_size_max().unwrap_or(PACK_SIZE_MAX),
            pending_values_size_max: faults
                .pending_values_size_max()
                .unwrap_or(PENDING_VALUES_SIZE_MAX),
            faults: Some(faults),
        }
    }

    /// Executes an operation. Tests can make it fail or stop halfway.
    #[cfg(not(feature = "fault"))]
    #[expect(clippy::unused_self, reason = "it does have faults with the feature")]
    pub(crate) fn execute(
        &self,
        operation: impl FnOnce(Completion) -> io::Result<()>,
    ) -> io::Result<()> {
        operation(Completion::Whole)
    }

    #[cfg(feature = "fault")]
    pub(crate) fn execute(
        &self,
        operation: impl FnOnce(Completion) -> io::Result<()>,
    ) -> io::Result<()> {
        match &self.faults {
            Some(faults) => faults.execute(operation),
            None => operation(Completion::Whole),
        }
    }

    /// Creates a directory that only its owner can access, and its missing parents.
    pub fn create_dir(&self, path: &Path) -> io::Result<()> {
        self.execute(|completion| match completion {
            Completion::Whole => access::create_private_directories(path),
            Completion::Half => Ok(()),
        })
    }

    /// Creates a file that only its owner can access. Fails if it exists.
    pub(crate) fn create_file(&self, path: &Path) -> io::Result<File> {
        let mut created = None;
        self.execute(|completion| {
            if completion == Completion::Half {
                return Ok(());
            }
            created = Some(private_file().read(true).create_new(true).open(path)?);
            #[cfg(feature = "fault")]
            self.notify_faults(|faults| faults.created(path));
            Ok(())
        })?;
        created.ok_or_else(|| io::Error::other("the file was not created"))
    }

    /// Writes `parts` one after the other at `offset`.
    pub(crate) fn write(
        &self,
        file: &File,
        path: &Path,
        offset: u64,
        parts: [&[u8]; 2],
    ) -> io::Result<()> {
        let _ = path;
        self.execute(|completion| {
            #[cfg(feature = "fault")]
            self.notify_faults(|faults| faults.wrote(path, offset));
            let [head, body] = parts;
            let body = match completion {
                Completion::Whole => body,
                Completion::Half => &body[..body.len() / 2],
            };
            file.write_all_at(head, offset)?;
            file.write_all_at(body, offset + head.len() as u64)
        })
    }

    /// Makes the content of a file durable. In a cache, the next commit of its home does that.
    pub(crate) fn sync(&self, file: &File, path: &Path) -> io::Result<()> {
        self.execute(|completion| {
            if completion == Completion::Whole {
                backing::sync_before(file, path)?;
                #[cfg(feature = "fault")]
                self.notify_faults(|faults| faults.synced(path));
            }
            Ok(())
        })
    }

    /// Makes the data of a file durable, without its times. In a cache, the next commit of its home does that.
    pub fn sync_data_before(&self, file: &File, path: &Path) -> io::Result<()> {
        self.execute(|_| backing::of(path).map_or_else(|| file.sync_data(), |_| Ok(())))
    }

    /// Makes the entries of a directory durable.
    ///
    /// # Errors
    /// After an error, it is unknown if the entries are durable.
    pub fn sync_dir(&self, path: &Path) -> io::Result<()> {
        self.sync_dir_before(path)?;
        backing::commit(path)
    }

    /// Like [`Disk::sync_dir`], but leaves a directory in a cache to the next commit of its home.
    pub fn sync_dir_before(&self, path: &Path) -> io::Result<()> {
        self.execute(|completion| {
            if completion == Completion::Whole {
                backing::sync_directory_before(path)?;
                #[cfg(feature = "fault")]
                self.notify_faults(|faults| faults.dir_synced(path));
            }
            Ok(())
        })
    }

    /// Truncates a file to `len` bytes.
    pub(crate) fn truncate(&self, file: &File, len: u64) -> io::Result<()> {
        self.execute(|completion| match completion {
            Completion::Whole => file.set_len(len),
            Completion::Half => Ok(()),
        })
    }

    /// Returns a part of a file to the file system. It reads as zeros afterwards.
    pub(crate) fn punch(&self, file: &File, offset: u64, len: u64) -> io::Result<()> {
        self.execute(|completion| match completion {
            Completion::Whole => contents::punch(file, offset, len),
            Completion::Half => Ok(()),
        })
    }

    /// Replaces a file durably. Only its owner can read the new file.
    ///
    /// After a crash, either the old or the new file exists in full. The new content is first written to a file
    /// beside it, with the extension `.new`.
    ///
    /// # Errors
    /// After an error, it is unknown which of the two files is durable.
    pub fn replace(&self, path: &Path, bytes: &[u8]) -> io::Result<()> {
        let _visit = backing::visit(path)?;
        let new = path.with_extension("new");
        let mut created = None;
        self.execute(|completion| {
            if completion == Completion::Whole {
                created = Some(private_file().create(true).truncate(true).open(&new)?);
            }
            Ok(())
        })?;
        let file = created.ok_or_else(|| io::Error::other("the file was not created"))?;
        self.write(&file, &new, 0, [bytes, &[]])?;
        self.sync(&file, &new)?;
        self.execute(|completion| {
            if completion == Completion::Whole {
                #[cfg(feature = "fault")]
                self.notify_faults(|faults| faults.replaced(path));
                files::rename(&new, path)?;
            }
            Ok(())
        })?;
        self.sync_dir(path.parent().unwrap_or(path))
    }

    /// Exchanges two directories: after a crash, either both or none have changed places. Not all file systems can.
    pub(crate) fn exchange(&self, one: &Path, other: &Path) -> io::Result<()> {
        self.execute(|completion| match completion {
            Completion::Whole => Ok(files::exchange(one, other)?),
            Completion::Half => Ok(()),
        })
    }

    pub fn remove(&self, path: &Path) -> io::Result<()> {
        self.execute(|completion| match completion {
            Completion::Whole => std::fs::remove_file(path),
            Completion::Half => Ok(()),
        })
    }

    #[cfg(feature = "fault")]
    fn notify_faults(&self, notify: impl FnOnce(&crate::fault::Faults)) {
        if let Some(faults) = &self.faults {
            notify(faults);
        }
    }
}
