//! Appends to the files of a log, and makes the changes durable.

use std::{
    io,
    path::{Path, PathBuf},
};

use protocol::log::tree::{Edge, leaf_hash};

use super::files::{BUNDLE_WIDTH, ENTRY_SIZE_MAX, FileKind, LEVELS, LogFile, path};
use crate::{
    disk::Disk,
    error::{StoreError, io_error},
};

/// Files of a log, each with its length including staged entries.
#[derive(Debug)]
pub(super) struct LogFiles {
    pub(super) entries: (LogFile, u64),
    pub(super) bundles: (LogFile, u64),
    pub(super) marks: (LogFile, u64),
    pub(super) tree: Vec<(LogFile, u64)>,
}

/// Data to append to each file.
#[derive(Debug, Default)]
pub(super) struct NewBytes {
    pub(super) entries: Vec<u8>,
    pub(super) bundles: Vec<u8>,
    pub(super) marks: Vec<u8>,
    pub(super) tree: [Vec<u8>; LEVELS],
}

impl NewBytes {
    /// Adds an entry. `end` is the length of the file of entries without the added ones.
    pub(super) fn entry(
        &mut self,
        entry: &[u8],
        end: u64,
        edge: &mut Edge,
        is_marked: fn(&[u8]) -> bool,
    ) -> Result<(), StoreError> {
        let len = u16::try_from(entry.len()).ok().filter(|len| *len > 0);
        let len = len.ok_or(StoreError::TooLarge {
            what: "an entry",
            size: entry.len(),
            limit: ENTRY_SIZE_MAX,
        })?;
        let seq = edge.size();
        if seq.is_multiple_of(BUNDLE_WIDTH) {
            let begin = end + self.entries.len() as u64;
            self.bundles.extend_from_slice(&begin.to_be_bytes());
        }
        if is_marked(entry) {
            self.marks.extend_from_slice(&seq.to_be_bytes());
        }
        self.entries.extend_from_slice(&len.to_be_bytes());
        self.entries.extend_from_slice(entry);
        edge.push_with(leaf_hash(entry), |level, _, hash| {
            if level % 8 == 0 {
                self.tree[usize::from(level / 8)].extend_from_slice(hash);
            }
        })?;
        Ok(())
    }
}

/// Path and error of a failed write.
pub(super) type WriteFailure = (PathBuf, io::Error);

impl LogFiles {
    pub(super) fn open(dir: &Path, disk: &Disk) -> Result<Self, StoreError> {
        let open = |kind| LogFile::open_to_write(dir, kind, disk).map(|file| (file, 0));
        let missing = !path(dir, FileKind::Tree(LEVELS - 1)).exists();
        let files = Self {
            entries: open(FileKind::Entries)?,
            bundles: open(FileKind::Bundles)?,
            marks: open(FileKind::Marks)?,
            tree: (0..LEVELS)
                .map(|level| open(FileKind::Tree(level)))
                .collect::<Result<_, _>>()?,
        };
        if missing {
            disk.sync_dir_before(dir)
                .map_err(|e| io_error("sync", dir, e))?;
        }
        Ok(files)
    }

    fn derived(&mut self) -> impl Iterator<Item = &mut (LogFile, u64)> {
        [&mut self.bundles, &mut self.marks]
            .into_iter()
            .chain(&mut self.tree)
    }

    /// Appends to all files, entries first, and makes them durable.
    pub(super) fn append(&mut self, added: &NewBytes, disk: &Disk) -> Result<(), WriteFailure> {
        let parts = [
            (&mut self.entries, &added.entries),
            (&mut self.bundles, &added.bundles),
            (&mut self.marks, &added.marks),
        ];
        let parts = parts
            .into_iter()
            .chain(self.tree.iter_mut().zip(&added.tree));
        let mut grown = Vec::new();
        for ((file, len), bytes) in parts {
            if bytes.is_empty() {
                continue;
            }
            // Do not write recovered entries again: a crash during the write could destroy them.
            if !file.contains(*len, bytes) {
                disk.write(&file.file, &file.path, *len, [&[], bytes])
                    .map_err(|cause| (file.path.clone(), cause))?;
            }
            disk.sync(&file.file, &file.path)
                .map_err(|cause| (file.path.clone(), cause))?;
            grown.push((len, bytes.len() as u64));
        }
        // Update the lengths only after all files are complete.
        for (len, by) in grown {
            *len += by;
        }
        Ok(())
    }

    /// Appends to the files that are derived from the entries. The entries themselves are already in their file.
    pub(super) fn append_derived(
        &mut self,
        added: &mut NewBytes,
        disk: &Disk,
    ) -> Result<(), WriteFailure> {
        self.entries.1 += std::mem::take(&mut added.entries).len() as u64;
        self.append(added, disk)
    }

    /// Truncates all files to their recorded lengths.
    pub(super) fn truncate(&mut self, disk: &Disk) -> Result<(), StoreError> {
        truncate(&mut self.entries, disk)?;
        self.truncate_derived(disk)
    }

    pub(super) fn truncate_derived(&mut self, disk: &Disk) -> Result<(), StoreError> {
        self.derived().try_for_each(|file| truncate(file, disk))
    }

    pub(super) fn reset_lengths(&mut self) {
        self.entries.1 = 0;
        self.derived().for_each(|file| file.1 = 0);
    }
}

fn truncate((file, len): &mut (LogFile, u64), disk: &Disk) -> Result<(), StoreError> {
    if file.len()? > *len {
        disk.truncate(&file.file, *len)
            .map_err(|e| io_error("truncate", &file.path, e))?;
    }
    Ok(())
}
