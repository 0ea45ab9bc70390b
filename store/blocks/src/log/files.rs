//! Formats of the files of a log.

use std::{
    fs::File,
    io,
    path::{Path, PathBuf},
};

use system::files::FileExt;

use crate::{
    disk::{Disk, private_file},
    error::{StoreError, io_error},
};

/// Number of entries in a bundle, and of hashes in a tile.
pub const BUNDLE_WIDTH: u64 = 256;
/// Maximum size of an entry in bytes. Its length is stored in two bytes.
pub const ENTRY_SIZE_MAX: usize = u16::MAX as usize;
/// Number of tile levels. Each covers eight levels of the tree, which is enough for any number of entries.
pub(super) const LEVELS: usize = 8;
/// Maximum size of a checkpoint with its signatures, in bytes.
pub(super) const CHECKPOINT_SIZE_MAX: u64 = 1 << 20;
/// Maximum number of entries that are staged at a time, and that a crash can therefore leave.
pub(super) const RECOVERED_MAX: usize = 1 << 16;
/// Maximum number of bytes to read at once.
const READ_SIZE_MAX: u64 = 4 << 20;
/// Maximum number of marked entries in a log.
pub(super) const MARKS_MAX: u64 = 1 << 17;
pub(super) const HASH_SIZE: u64 = 32;
pub(super) const OFFSET_SIZE: u64 = 8;

/// Append-only files of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FileKind {
    /// Entries, each after its length in two bytes. This is a sequence of C2SP tlog-tiles bundles.
    Entries,
    /// Offset of each bundle in the file of entries.
    Bundles,
    /// Indices of the marked entries.
    Marks,
    /// Hashes of one tile level.
    Tree(usize),
}

/// An append-only file.
#[derive(Debug)]
pub(super) struct LogFile {
    pub(super) file: File,
    pub(super) path: PathBuf,
}

pub(super) fn path(dir: &Path, kind: FileKind) -> PathBuf {
    match kind {
        FileKind::Entries => dir.join("entries"),
        FileKind::Bundles => dir.join("bundles"),
        FileKind::Marks => dir.join("marks"),
        FileKind::Tree(level) => dir.join(format!("tree{level}")),
    }
}

/// Returns the number of hashes in a tile level, for a tree of `size` entries.
pub(super) fn hashes_at(level: usize, size: u64) -> u64 {
    size >> (8 * level)
}

/// Returns the number of bundles for `size` entries.
pub(super) fn bundles_of(size: u64) -> u64 {
    size.div_ceil(BUNDLE_WIDTH)
}

impl LogFile {
    pub(super) fn open(dir: &Path, kind: FileKind) -> Result<Self, StoreError> {
        let path = path(dir, kind);
        let file = File::open(&path).map_err(|e| io_error("open", &path, e))?;
        Ok(Self { file, path })
    }

    /// Opens the file for writing, and creates it if it is missing. A small tree does not have files for all levels
    /// yet.
    pub(super) fn open_to_write(
        dir: &Path,
        kind: FileKind,
        disk: &Disk,
    ) -> Result<Self, StoreError> {
        let path = path(dir, kind);
        let file = match private_file().read(true).open(&path) {
            Err(e) if e.kind() == io::ErrorKind::NotFound => disk
                .create_file(&path)
                .map_err(|e| io_error("create", &path, e))?,
            opened => opened.map_err(|e| io_error("open", &path, e))?,
        };
        Ok(Self { file, path })
    }

    pub(super) fn len(&self) -> Result<u64, StoreError> {
        let metadata = self.file.metadata();
        Ok(metadata.map_err(|e| io_error("read", &self.path, e))?.len())
    }

    /// Reads exactly `size` bytes at an offset.
    pub(super) fn read(&self, offset: u64, size: usize) -> Result<Vec<u8>, StoreError> {
        let mut bytes = vec![0; size];
        let read = self.file.read_exact_at(&mut bytes, offset);
        read.map_err(|e| match e.kind() {
            io::ErrorKind::UnexpectedEof => self.damaged("it ends too early"),
            _ => io_error("read", &self.path, e),
        })?;
        Ok(bytes)
    }

    pub(super) fn read_number(&self, index: u64) -> Result<u64, StoreError> {
        let bytes = self.read(index * OFFSET_SIZE, OFFSET_SIZE as usize)?;
        Ok(u64::from_be_bytes(bytes.try_into().expect("eight bytes")))
    }

    /// Returns true if the file contains `bytes` at this offset.
    pub(super) fn contains(&self, begin: u64, bytes: &[u8]) -> bool {
        // Treat a read error as a mismatch: the caller then rewrites the bytes.
        self.read(begin, bytes.len())
            .is_ok_and(|there| there == bytes)
    }

    /// Reads the first entries from an offset on. Returns at most `most` entries, and a few MiB.
    pub(super) fn read_entries(&self, begin: u64, most: u64) -> Result<Vec<Vec<u8>>, StoreError> {
        let left = self.len()?.saturating_sub(begin);
        let size = left
            .min(most * (2 + ENTRY_SIZE_MAX as u64))
            .min(READ_SIZE_MAX);
        let bytes = self.read(begin, size as usize)?;
        let (entries, _) = split_entries(&bytes, most);
        Ok(entries.into_iter().map(<[u8]>::to_vec).collect())
    }

    /// Returns the number and the total size of the entries from an offset on. Stops after `most` entries of one
    /// bundle.
    pub(super) fn bundle_at(&self, begin: u64, most: u64) -> Result<(u64, u64), StoreError> {
        let left = self.len()?.saturating_sub(begin);
        let size = left.min(most * (2 + ENTRY_SIZE_MAX as u64));
        let bytes = self.read(begin, size as usize)?;
        let (entries, taken) = split_entries(&bytes, most);
        Ok((entries.len() as u64, taken as u64))
    }

    /// Reads all complete entries from an offset to the end of the file.
    pub(super) fn read_tail(&self, begin: u64) -> Result<Vec<Vec<u8>>, StoreError> {
        let (mut all, mut at) = (Vec::new(), begin);
        loop {
            let more = self.read_entries(at, BUNDLE_WIDTH)?;
            if more.is_empty() || all.len() > RECOVERED_MAX {
                return Ok(all);
            }
            at += more.iter().map(|entry| entry.len() as u64 + 2).sum::<u64>();
            all.extend(more);
        }
    }

    pub(super) fn damaged(&self, what: &str) -> StoreError {
        StoreError::Damaged {
            path: self.path.clone(),
            what: what.to_owned(),
        }
    }
}

/// Splits bytes into at most `most` entries, and also returns the number of bytes that they take. Ignores an
/// incomplete entry at the end.
pub(super) fn split_entries(bytes: &[u8], most: u64) -> (Vec<&[u8]>, usize) {
    let mut entries = Vec::new();
    let mut taken = 0;
    while (entries.len() as u64) < most
        && let Some((entry, len)) = first_entry(&bytes[taken..])
    {
        entries.push(entry);
        taken += len;
    }
    (entries, taken)
}

fn first_entry(bytes: &[u8]) -> Option<(&[u8], usize)> {
    let (size, rest) = bytes.split_first_chunk::<2>()?;
    let size = usize::from(u16::from_be_bytes(*size));
    // A crash may leave zeros that were never overwritten.
    let entry = rest.get(..size).filter(|entry| !entry.is_empty())?;
    Some((entry, size + 2))
}
