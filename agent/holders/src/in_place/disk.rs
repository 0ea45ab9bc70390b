//! Keeps encrypted blocks in a directory for later commands, each in a file that is named after its CID.
//!
//! A reader checks each file. So the cache needs no locks and no flushes, and a kill or a full disk only costs a download.

use std::{
    fs::{self, File},
    io::{self, Read, Write},
    path::{Path, PathBuf},
    sync::atomic::{AtomicU64, Ordering},
};

use bytes::Bytes;
use cid::Cid;
use protocol::block::{FOREIGN_BLOCK_SIZE_MAX, raw_cid, sha256};
use system::{access, disks};

use super::Digest;

/// Maximum size of the cache in bytes.
const SIZE_MAX: u64 = 128 << 20;
/// Size in bytes to which opening shrinks the cache, so that there is room for new blocks.
const SIZE_KEPT: u64 = 96 << 20;
/// Free bytes that the cache leaves on its disk.
const FREE_MIN: u64 = 1 << 30;
const PAGE_SIZE: u64 = 4096;
const SUFFIX: &str = ".cached";

#[derive(Debug)]
pub struct DiskCache {
    directory: PathBuf,
    /// Number of bytes that this process may still add.
    room: AtomicU64,
}

impl DiskCache {
    /// Opens or creates a cache, and deletes its oldest blocks. It leaves `reserved` more bytes free, for a restore.
    pub fn open(directory: &Path, reserved: u64) -> io::Result<Self> {
        access::create_private_directories(directory)?;
        let files = fs::read_dir(directory)?.flatten().filter_map(|entry| {
            entry
                .file_name()
                .to_str()?
                .strip_suffix(SUFFIX)?
                .parse::<Cid>()
                .ok()?;
            let metadata = entry.metadata().ok()?;
            Some((
                metadata.modified().ok()?,
                size_on_disk(metadata.len()),
                entry.path(),
            ))
        });
        let mut files = Vec::from_iter(files);
        files.sort();
        let mut size = 0;
        for (_, len, path) in files.into_iter().rev() {
            if size + len <= SIZE_KEPT || fs::remove_file(path).is_err() {
                size += len;
            }
        }
        let disk = disks::space(directory)?;
        let free = disk.available;
        let room = free.saturating_sub(FREE_MIN.saturating_add(reserved));
        Ok(Self {
            directory: directory.to_owned(),
            room: AtomicU64::new(room.min(SIZE_MAX.saturating_sub(size))),
        })
    }

    pub(super) fn contains(&self, digest: &Digest) -> bool {
        self.path(digest).is_file()
    }

    /// Returns a checked block. Deletes a damaged one.
    pub(super) fn read(&self, digest: &Digest) -> Option<Bytes> {
        let path = Some(self.path(digest)).filter(|path| path.is_file())?;
        let mut bytes = Vec::new();
        let read = File::open(&path)
            .ok()?
            .take(FOREIGN_BLOCK_SIZE_MAX as u64)
            .read_to_end(&mut bytes);
        if read.is_ok() && sha256(&bytes) == *digest {
            return Some(bytes.into());
        }
        let _ = fs::remove_file(path);
        None
    }

    /// Adds a block if there is room.
    pub(super) fn write(&self, digest: &Digest, bytes: &[u8]) {
        let take = |room: u64| room.checked_sub(size_on_disk(bytes.len() as u64));
        let path = self.path(digest);
        if self
            .room
            .fetch_update(Ordering::Relaxed, Ordering::Relaxed, take)
            .is_ok()
            && let Ok(mut file) = File::create_new(&path)
            && let Err(error) = file.write_all(bytes)
        {
            tracing::debug!(%error, "cannot add to the cache");
            self.room.store(0, Ordering::Relaxed);
            let _ = fs::remove_file(path);
        }
    }

    fn path(&self, digest: &Digest) -> PathBuf {
        self.directory.join(format!("{}{SUFFIX}", raw_cid(digest)))
    }
}

fn size_on_disk(len: u64) -> u64 {
    len.max(1).next_multiple_of(PAGE_SIZE)
}
