//! Shows a file tree. Item 0 is its root, and the other items follow from the offsets of the entries in the archive.

use std::{
    collections::HashMap,
    sync::{Arc, OnceLock},
    time::{Duration, SystemTime},
};

use connectors::tree::ArchivedFile;
use fuser::{FileAttr, FileType, INodeNo};
use protocol::paths::{PathEntry, PathKind};
use snapshot::{
    contents::IndexedEntry,
    seeking::{SeekableIndex, SeekableSnapshot, SeekableStream},
};

use super::node::{Failure, NOT_FOUND, attributes};
use crate::{Error, hard_links};

const ROOT: &[u8] = b".";
/// Maximum number of MiB of the archive that are read to count the names of files.
const LINK_REGIONS_MAX: usize = 64;
/// The setuid and setgid bits.
const SET_ID: u32 = 0o6000;

pub(super) struct Tree {
    index: SeekableIndex,
    archive: Arc<SeekableStream>,
    /// Number of names of each file that has several, by its offset.
    link_counts: OnceLock<HashMap<u64, u32>>,
}

impl Tree {
    pub(super) fn open(snapshot: &Arc<SeekableSnapshot>, stream: usize) -> Result<Self, Error> {
        let stream = &snapshot.snapshot.manifest.streams[stream];
        Ok(Self {
            index: SeekableIndex::open(snapshot, stream)?,
            archive: SeekableStream::new(snapshot, &stream.meta.name, &stream.lists),
            link_counts: OnceLock::new(),
        })
    }

    /// Returns the item with a name. A hard link is the same item as its file.
    pub(super) fn lookup(&self, directory: u64, name: &[u8]) -> Result<u64, Failure> {
        let path = [&self.path(directory)?[..], b"/", name].concat();
        let found = self.index.find(&path)?.ok_or(NOT_FOUND)?;
        Ok(item_of(&hard_links::follow(
            &self.index,
            &self.archive,
            found,
        )?))
    }

    /// Passes the entries of a directory that follow the item `after` to `add`, until it returns true.
    pub(super) fn list(
        &self,
        directory: u64,
        after: u64,
        mut add: impl FnMut(u64, FileType, &[u8]) -> Result<bool, Failure>,
    ) -> Result<(), Failure> {
        let path = self.path(directory)?;
        let mut previous = (after > 0).then(|| self.entry(after)).transpose()?;
        while let Some(next) = self.index.next_in(&path, previous.as_ref())? {
            let name = &next.entry.path[path.len() + 1..];
            if add(item_of(&next), kind_of(&next.entry), name)? {
                break;
            }
            previous = Some(next);
        }
        Ok(())
    }

    /// Returns `None` for the root of a single file, which has no entry.
    pub(super) fn attributes(&self, ino: INodeNo, item: u64) -> Result<Option<FileAttr>, Failure> {
        let found = match item {
            0 => (self.index.entry_at(0)?).filter(|first| {
                first.entry.path == ROOT && first.entry.kind == PathKind::Directory
            }),
            _ => Some(self.entry(item)?),
        };
        let Some(IndexedEntry { entry, offset }) = &found else {
            return Ok(None);
        };
        let (mut size, mut mode, mut nlink) = (entry.size, entry.mode, 1);
        match entry.kind {
            PathKind::Symlink => size = self.file(item)?.link.len() as u64,
            PathKind::File | PathKind::HardLink => {
                // All files seem to belong to the user, so `cp -p` would give the user's rights to a program of somebody else.
                mode &= !SET_ID;
                let counts = self.link_counts.get_or_init(|| self.count_links());
                nlink = counts.get(offset).copied().unwrap_or(1);
            }
            PathKind::Directory | PathKind::Fifo => {}
        }
        Ok(Some(FileAttr {
            perm: u16::try_from(mode).expect("a mode has 12 bits"),
            nlink,
            ..attributes(ino, kind_of(entry), size, time_of(entry))
        }))
    }

    pub(super) fn file(&self, item: u64) -> Result<ArchivedFile, Failure> {
        Ok(ArchivedFile::open(&self.archive, &self.entry(item)?)?)
    }

    fn entry(&self, item: u64) -> Result<IndexedEntry, Failure> {
        let offset = item.checked_sub(1).ok_or(NOT_FOUND)? * SeekableIndex::ALIGNMENT;
        self.index.entry_at(offset)?.ok_or(NOT_FOUND)
    }

    fn path(&self, item: u64) -> Result<Vec<u8>, Failure> {
        match item {
            0 => Ok(ROOT.to_vec()),
            _ => Ok(self.entry(item)?.entry.path),
        }
    }

    /// Only the header of a hard link names its file. Counts nothing if that would read a large part of the archive.
    fn count_links(&self) -> HashMap<u64, u32> {
        let (links, mut counts) = (self.index.hard_links(), HashMap::new());
        if links.chunk_by(|a, b| a >> 20 == b >> 20).count() > LINK_REGIONS_MAX {
            return counts;
        }
        for &offset in links {
            // A damaged link fails when it is looked up.
            if let Ok(Some(link)) = self.index.entry_at(offset)
                && let Ok(file) = hard_links::follow(&self.index, &self.archive, link)
            {
                let own_name = !self.index.is_erased(&file);
                *counts.entry(file.offset).or_insert(own_name.into()) += 1;
            }
        }
        counts
    }
}

fn item_of(entry: &IndexedEntry) -> u64 {
    entry.offset / SeekableIndex::ALIGNMENT + 1
}

fn kind_of(entry: &PathEntry) -> FileType {
    match entry.kind {
        PathKind::Directory => FileType::Directory,
        PathKind::File | PathKind::HardLink => FileType::RegularFile,
        PathKind::Symlink => FileType::Symlink,
        PathKind::Fifo => FileType::NamedPipe,
    }
}

fn time_of(entry: &PathEntry) -> SystemTime {
    let seconds = Duration::from_secs(entry.seconds.unsigned_abs());
    let time = match entry.seconds < 0 {
        true => SystemTime::UNIX_EPOCH.checked_sub(seconds),
        false => SystemTime::UNIX_EPOCH.checked_add(seconds),
    };
    time.and_then(|time| time.checked_add(Duration::new(0, entry.nanos)))
        .unwrap_or(SystemTime::UNIX_EPOCH)
}
