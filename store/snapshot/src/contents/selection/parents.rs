//! Finds the directories above selected files, so that they are restored with their owners and permissions.

use std::{collections::BTreeSet, ops::Range};

use protocol::{
    manifest::Stream,
    paths::{PathEntry, PathKind},
};

use crate::contents::{
    ContentsError,
    entries::{IndexPart, read_part},
    search::locate,
};
use crate::{blocks::Blocks, open::OpenSnapshot, progress::Progress};

/// Maximum number of directories to search for one by one. For more, reading the whole index is faster.
const SEARCHES_MAX: usize = 16;

/// Paths of the directories above some entries, without the root.
#[derive(Default)]
pub(super) struct Parents {
    paths: BTreeSet<Vec<u8>>,
    /// Path of the last directory among the entries.
    last_directory: Option<Vec<u8>>,
}

impl Parents {
    pub(super) fn add(&mut self, entry: &PathEntry) {
        let path = &entry.path;
        let last = self.last_directory.as_ref();
        if last.is_some_and(|directory| path.starts_with(directory)) {
            return;
        }
        if entry.kind == PathKind::Directory {
            self.last_directory = Some(path.clone());
        }
        let above = memchr::memchr_iter(b'/', path).map(|slash| &path[..=slash]);
        let above = above.filter(|above| *above != b"./" && above != path);
        self.paths.extend(above.map(<[u8]>::to_vec));
    }

    pub(super) fn append(&mut self, mut other: Self) {
        self.paths.append(&mut other.paths);
    }

    /// Returns the places of the directories in the archive.
    pub(super) fn ranges(
        mut self,
        blocks: &dyn Blocks,
        snapshot: &OpenSnapshot,
        tree: &Stream,
        progress: &Progress,
    ) -> Result<Vec<Range<u64>>, ContentsError> {
        let mut ranges = Vec::new();
        let mut read = |part: &IndexPart, wanted: &mut BTreeSet<Vec<u8>>| {
            read_part(blocks, snapshot, tree, part, progress, |entries| {
                while !wanted.is_empty()
                    && let Some(entry) = entries.next_entry()?
                {
                    if wanted.remove(&entry.entry.path) {
                        ranges.push(entry.range());
                    }
                }
                Ok::<_, ContentsError>(())
            })
        };
        if self.paths.len() > SEARCHES_MAX {
            read(&IndexPart::ALL, &mut self.paths)?;
            return Ok(ranges);
        }
        for path in self.paths {
            // With the slash at the end of the path, this finds the directory without its content.
            let part = locate(blocks, snapshot, tree, &path, progress)?;
            read(&part, &mut BTreeSet::from([path]))?;
        }
        Ok(ranges)
    }
}
