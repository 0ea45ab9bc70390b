//! Reads the indexes of packs for a [`Finder`].

use std::collections::BTreeSet;

use cid::Cid;

use super::{
    Finder, Skipped,
    format::{BLOCKS_MAX, Index, pack_file, parse_pack_file},
    parallel::{LARGE_REQUESTS, SMALL_REQUESTS, parallel},
};
use crate::copies::{
    CopyError,
    storage::{Stamp, StorageError},
};

impl Finder {
    /// Reads the indexes of the packs that the records of some snapshots name.
    pub(super) fn read_indexes(
        &mut self,
        is_wanted: impl Fn(&Cid) -> bool,
    ) -> Result<(), CopyError> {
        let mut unread = BTreeSet::new();
        for ((folder, _), versions) in self.records.iter().filter(|((_, root), _)| is_wanted(root))
        {
            let packs = versions.iter().flat_map(|(_, record)| &record.packs);
            unread.extend(packs.map(|(name, blocks)| (pack_file(folder, name), Some(*blocks))));
        }
        unread.retain(|(file, _)| !self.packs.contains_key(file));
        self.read_packs(SMALL_REQUESTS, unread)
    }

    /// Reads the indexes of all packs in the folders that have a record of a snapshot. Returns false if there were no more.
    pub(super) fn read_other_indexes(&mut self, root: &Cid) -> Result<bool, CopyError> {
        let is_unread = |file: &&String| {
            let folder = parse_pack_file(file).map(|(folder, _)| (folder.to_owned(), *root));
            folder.is_some_and(|key| self.records.contains_key(&key))
                && !self.packs.contains_key(*file)
        };
        let files = self.files.iter().flat_map(|files| files.keys());
        let unread: BTreeSet<_> = files
            .filter(is_unread)
            .map(|file| (file.clone(), None))
            .collect();
        let has_more = !unread.is_empty();
        self.read_packs(LARGE_REQUESTS, unread)?;
        Ok(has_more)
    }

    /// Reads every version of packs, each with its number of blocks if that is known.
    fn read_packs(
        &mut self,
        threads: usize,
        packs: BTreeSet<(String, Option<u32>)>,
    ) -> Result<(), CopyError> {
        let read = parallel(threads, packs.into_iter(), |(file, blocks)| {
            let (mut valid, mut skipped) = (Vec::new(), Vec::new());
            for stamp in self.versions(&file)? {
                match self.read_index(&file, &stamp, blocks, &mut skipped) {
                    Err(error) if error.is_unreadable_file() => {
                        skipped.push(Skipped::refused(&file, &error))
                    }
                    index => valid.extend(index?.map(|index| (stamp, index))),
                }
            }
            Ok((file, valid, skipped))
        })?;
        for (file, mut valid, skipped) in read {
            let known = self.packs.entry(file.clone()).or_default();
            valid.retain(|one| !known.contains(one));
            for (stamp, index) in &valid {
                self.locations.add(file.clone(), stamp.clone(), index);
            }
            known.extend(valid);
            self.skipped.extend(skipped);
        }
        Ok(())
    }

    /// Reads the whole pack if its index is damaged. Returns `None` if it finds no block.
    fn read_index(
        &self,
        file: &str,
        stamp: &Stamp,
        blocks: Option<u32>,
        skipped: &mut Vec<Skipped>,
    ) -> Result<Option<Index>, StorageError> {
        let get = |range| self.storage.get_listed(file, stamp, range);
        let most = blocks.unwrap_or(BLOCKS_MAX as u32);
        // One more entry has room for the CID of the index, which proves it.
        let tail = get(Index::range(stamp.size, most + 1))?;
        if let Some(index) = tail.and_then(|tail| Index::find(&tail)) {
            return Ok(Some(index));
        }
        // The number in a record can be wrong too.
        let pack = get(0..stamp.size)?.unwrap_or_default();
        if let Some(index) = Index::find(&pack) {
            return Ok(Some(index));
        }
        let index = Some(Index::scan(&pack, BLOCKS_MAX as u32)).filter(|index| index.count() > 0);
        let state = match index {
            Some(_) => "has a damaged index; its blocks are searched",
            None => "is damaged",
        };
        skipped.push(Skipped::damaged("pack", file, state));
        Ok(index)
    }
}
