//! Removes blocks from the index, and then deletes or shortens the packs that contain them.
//!
//! Each step survives a crash at any point: a removed block leaves only unused bytes in its pack, and a pack is deleted or
//! shortened after a commit says that no block is in that part of the file. A pack in a bucket can only be deleted.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
};

use protocol::block::{FOREIGN_BLOCK_SIZE_MAX, HashedBlock, raw_cid};

use crate::{
    digests::SHA2_256,
    disk::{free_space, private_file},
    error::{StoreError, io_error},
    index::{BlockTotals, Changes, Compaction, Location, Table, Value},
    pack::pack_path,
    staged::{Portion, WriterState},
    store::Store,
    stored_block::{PackedBlock, StoredBlock},
    uses::{InUse, InUseElsewhere, UsesReader},
    writer::{COMMIT_RESERVE, Writer},
};

/// Free disk space in bytes that must remain after copying blocks. It is less than exports leave free, so that a prune can
/// make room after an export has filled the disk.
const COPY_RESERVE: u64 = 2 * COMMIT_RESERVE;
/// Free disk space in bytes that is needed to copy any block.
pub const COPY_SPACE_MIN: u64 = COPY_RESERVE + FOREIGN_BLOCK_SIZE_MAX as u64 + (1 << 10);

/// Result of [`Store::move_blocks`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Moved {
    /// Number of bytes that were written to other packs.
    pub copied: u64,
    /// Size in bytes of the rest of the pack; 0 if it was deleted.
    pub pack_len: u64,
    /// True if a damaged block stays, with everything before it.
    pub is_damaged: bool,
}

impl Store {
    /// Returns blocks in the order of their digests, after a given one or from the first. Returns an empty list at the
    /// end.
    pub fn stored_blocks(
        &self,
        after: Option<&StoredBlock>,
    ) -> Result<Vec<StoredBlock>, StoreError> {
        let after = after.map(|block| block.multihash.as_slice());
        let page = self.catalog.block_page(after)?;
        let blocks = page.entries.into_iter().map(|(multihash, location)| {
            let location = Location::from_bytes(&location)?;
            Some(StoredBlock {
                multihash,
                location,
            })
        });
        blocks
            .collect::<Option<_>>()
            .ok_or_else(|| StoreError::Damaged {
                path: self.home().join("index"),
                what: "it holds a block in a form that is not known".to_owned(),
            })
    }

    /// Returns the present state of a block that was read in an earlier turn, or `None` if it was removed.
    pub fn find_again(&self, block: &StoredBlock) -> Result<Option<StoredBlock>, StoreError> {
        let multihash = block.multihash.clone();
        let found = self.catalog.locate(&multihash)?;
        Ok(found.map(|location| StoredBlock {
            multihash,
            location,
        }))
    }

    /// Returns the number and size in bytes of each pack, without uncommitted data at its end.
    ///
    /// A killed process leaves such data, and the next process that writes removes them.
    pub fn pack_sizes(&self) -> Result<BTreeMap<u32, u64>, StoreError> {
        let packs = self.catalog.packs()?.entries.into_iter();
        let packs = packs.map(|(number, len)| {
            let number = number.try_into().ok().map(u32::from_be_bytes)?;
            Some((number, len.try_into().ok().map(u64::from_be_bytes)?))
        });
        packs
            .collect::<Option<_>>()
            .ok_or_else(|| StoreError::Damaged {
                path: self.home().join("index"),
                what: "it holds a pack in a form that is not known".to_owned(),
            })
    }

    /// Marks a snapshot as in use, so that no prune deletes its blocks, until the returned value is dropped. Returns
    /// `None` if the home is not writable.
    #[must_use]
    pub fn hold(&self, root: &cid::Cid) -> Option<InUse> {
        let held = InUse::snapshot(self.home(), root);
        held.inspect_err(|error| tracing::debug!(%error, "cannot mark the snapshot as in use"))
            .ok()
    }

    /// Returns what other processes use, and did not use at the last call.
    pub fn in_use_elsewhere(&self, reader: &mut UsesReader) -> Result<InUseElsewhere, StoreError> {
        reader.read(self.home())
    }

    /// Removes blocks. Durable on return. The caller must keep its turn since it has read them with
    /// [`Store::stored_blocks`].
    pub fn remove_blocks(&self, blocks: &[StoredBlock]) -> Result<(), StoreError> {
        let removed = || blocks.iter().map(|block| block.multihash.as_slice());
        let marks = removed().map(|key| Value {
            table: Table::Damaged,
            key,
            value: None,
        });
        let changes = Changes {
            removed: removed().collect(),
            values: marks.collect(),
            ..Changes::default()
        };
        let size: u64 = blocks.iter().map(StoredBlock::size).sum();
        self.writer()?.change(changes, |total| BlockTotals {
            count: total.count.saturating_sub(blocks.len() as u64),
            size_bytes: total.size_bytes.saturating_sub(size),
        })
    }

    /// Begins a pack, unless the current one comes after `last`, so that no block is added to the packs before it any
    /// more. Returns the number of the current pack.
    ///
    /// The number can be `last` or less, if that pack was not committed.
    pub fn begin_pack(&self, last: u32) -> Result<u32, StoreError> {
        self.writer()?.begin_pack(last)
    }

    /// Returns the number of bytes that can be copied after `freed` bytes were freed, so that all of them can be committed.
    #[must_use]
    pub fn space_to_copy(&self, freed: u64) -> u64 {
        let free = free_space(self.home()).saturating_add(freed);
        free.saturating_sub(COPY_RESERVE)
    }

    /// Removes the end of a pack, in which no block is left. Needs little free disk space. The pack must not be the last one.
    pub fn shorten_pack(&self, pack: u32, to: u64) -> Result<(), StoreError> {
        let writer = self.writer()?;
        writer.refuse_current(pack)?;
        let _kept = writer.keep_turn()?;
        match self.pack_sizes()?.get(&pack) {
            Some(&from) => writer.shorten_pack(pack, from, to),
            // Another prune has deleted it.
            None => Ok(()),
        }
    }

    /// Returns true if a block can be read from its pack, and is undamaged.
    pub fn is_undamaged(&self, block: &PackedBlock) -> Result<bool, StoreError> {
        Ok(self.read_packed(block)?.is_some())
    }

    /// Moves the last blocks of a pack to other packs, and then shortens the pack, or deletes it if it is empty. Durable on
    /// return. The caller must keep its turn.
    ///
    /// `blocks` begins with the last block of the pack. `before` is the block before them, if there is one. Stops at a
    /// damaged block, because a copy of it would be no better.
    pub fn move_blocks(
        &self,
        pack: u32,
        blocks: &[PackedBlock],
        before: Option<&PackedBlock>,
    ) -> Result<Moved, StoreError> {
        let writer = self.writer()?;
        writer.refuse_current(pack)?;
        let Some(len) = writer.pack_len(pack)? else {
            // Another prune has deleted it.
            return Ok(Moved::default());
        };
        let mut moved = Moved::default();
        let mut last = before;
        // Another prune has moved the blocks behind the end.
        for block in blocks.iter().filter(|block| block.end() <= len) {
            let Some(bytes) = self.read_packed(block)? else {
                moved.is_damaged = true;
                last = Some(block);
                break;
            };
            moved.copied += self.move_block(bytes, block)?;
        }
        writer.commit_staged(&writer.lock_commits(), Portion::All)?;
        match last {
            Some(last) => {
                moved.pack_len = last.end().min(len);
                writer.shorten_pack(pack, len, moved.pack_len)?;
            }
            None => self.delete_packs(&BTreeSet::from([pack]))?,
        }
        Ok(moved)
    }

    /// Reads a block. Returns `None` if it is damaged or unreadable.
    fn read_packed(&self, block: &PackedBlock) -> Result<Option<HashedBlock>, StoreError> {
        let location = Location {
            pack: block.pack,
            offset: u64::from(block.offset),
            size: block.size,
            codec: 0,
            checksum: None,
            hour: 0,
        };
        let hashed = match self.read_at(&location, |size| vec![0; size]) {
            Ok(bytes) => HashedBlock::new(bytes.into()).ok(),
            Err(outage @ StoreError::Unavailable(_)) => return Err(outage),
            Err(error) => {
                tracing::debug!(%error, "cannot read a block");
                None
            }
        };
        Ok(hashed.filter(|hashed| hashed.digest().starts_with(&block.digest)))
    }

    /// Copies a block to the current pack, and returns the number of written bytes.
    fn move_block(&self, block: HashedBlock, from: &PackedBlock) -> Result<u64, StoreError> {
        let multihash = [SHA2_256.as_slice(), block.digest()].concat();
        let is_here =
            |found: &Location| (found.pack, found.offset) == (from.pack, u64::from(from.offset));
        // Another process may have removed or replaced the block.
        let Some(found) = self.catalog.locate(&multihash)?.filter(is_here) else {
            return Ok(0);
        };
        let hash = raw_cid(block.digest()).hash().to_owned();
        let cid = cid::Cid::new_v1(found.codec, hash);
        let block = block.into_block(&cid).expect("it has this digest");
        let mut state = self.reserve(1, None)?;
        self.write_block(&mut state, &block, true)?;
        if let Some(moved) = state.pending.blocks.get_mut(&multihash) {
            // Blocks of interrupted commands must not get younger.
            moved.location.hour = found.hour;
        }
        Ok(from.size_in_pack())
    }

    /// Frees unused disk space of the index.
    pub fn compact_index(&self) -> Result<(), StoreError> {
        self.compact(Compaction::IfMostlyUnused).map(drop)
    }

    /// Writes the index anew, so that its files no longer contain removed values. Returns false if there is too little space, or
    /// if the file system cannot exchange directories.
    pub fn rewrite_index(&self) -> Result<bool, StoreError> {
        self.compact(Compaction::Always)
    }

    fn compact(&self, when: Compaction) -> Result<bool, StoreError> {
        let writer = self.writer()?;
        let _kept = writer.keep_turn()?;
        let _committing = writer.lock_commits();
        let failed = |cause| io_error("compact", &self.home().join("index"), cause);
        writer.catalog.compact(when).map_err(failed)
    }

    /// Deletes packs that contain no blocks. None of them can be the last pack. Needs little free disk space.
    pub fn delete_packs(&self, packs: &BTreeSet<u32>) -> Result<(), StoreError> {
        self.writer()?.delete_packs(packs)
    }
}

impl Writer {
    /// Applies changes at once, after everything that is staged.
    fn change(
        &self,
        changes: Changes<'_>,
        total: impl FnOnce(BlockTotals) -> BlockTotals,
    ) -> Result<(), StoreError> {
        let _kept = self.keep_turn()?;
        let committing = self.lock_commits();
        self.commit_staged(&committing, Portion::All)?;
        self.apply(&mut self.state(), changes, total)
    }

    fn apply(
        &self,
        state: &mut WriterState,
        changes: Changes<'_>,
        total: impl FnOnce(BlockTotals) -> BlockTotals,
    ) -> Result<(), StoreError> {
        let total = total(state.durable);
        let changes = Changes { total, ..changes };
        match self.catalog.commit(&changes) {
            Ok(()) => {
                state.durable = total;
                Ok(())
            }
            Err(cause) => {
                let error = state.write_error("write", &self.home, cause);
                state.stopped |= !matches!(error, StoreError::Full { .. });
                Err(error)
            }
        }
    }

    /// Returns the length of a pack in bytes, or `None` if it was deleted.
    fn pack_len(&self, pack: u32) -> Result<Option<u64>, StoreError> {
        if let Some(bucket) = &self.catalog.bucket {
            return bucket.pack_len(pack);
        }
        let path = pack_path(&self.packs_dir, pack);
        match path.metadata() {
            Ok(metadata) => Ok(Some(metadata.len())),
            Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(e) => Err(io_error("read", &path, e)),
        }
    }

    /// Fails if blocks can still be added to a pack.
    fn refuse_current(&self, pack: u32) -> Result<(), StoreError> {
        let state = self.state_in_turn()?;
        match &state.current {
            Some(current) if current.number > pack => Ok(()),
            None if self.catalog.bucket.is_some() => Ok(()),
            _ => {
                let cause = io::Error::other("it is the current pack");
                let path = pack_path(&self.packs_dir, pack);
                Err(io_error("replace", &path, cause))
            }
        }
    }

    fn begin_pack(&self, last: u32) -> Result<u32, StoreError> {
        let _kept = self.keep_turn()?;
        let committing = self.lock_commits();
        self.commit_staged(&committing, Portion::All)?;
        let mut state = self.state();
        if self.catalog.bucket.is_some() {
            // Each commit ends its packs.
            return Ok(state
                .current
                .as_ref()
                .map_or(state.pack_next, |pack| pack.number));
        }
        let current = state.current.clone().filter(|pack| pack.number > last);
        if let Some(pack) = &current
            && !state.unsynced.has_new_pack
        {
            return Ok(pack.number);
        }
        let pack = match current.map_or_else(|| state.begin_pack(&self.packs_dir, &self.disk), Ok) {
            Ok(pack) => pack,
            Err(failure) => {
                state.stopped |= failure.is_torn;
                return Err(state.write_error("write", &failure.path, failure.cause));
            }
        };
        // The current pack may not be durable yet.
        self.disk
            .sync(&pack.file, &pack.path)
            .and_then(|()| self.disk.sync_dir(&self.packs_dir))
            .map_err(|cause| {
                state.stopped = true;
                state.write_error("sync", &pack.path, cause)
            })?;
        let changes = Changes {
            packs: vec![(pack.number, pack.len)],
            ..Changes::default()
        };
        self.apply(&mut state, changes, |total| total)?;
        state.unsynced.has_new_pack = false;
        Ok(pack.number)
    }

    /// Removes the end of a pack, in which no block is left.
    fn shorten_pack(&self, pack: u32, from: u64, to: u64) -> Result<(), StoreError> {
        if to >= from || self.catalog.bucket.is_some() {
            return Ok(());
        }
        // The index first: the next opening removes bytes that it does not know, but refuses a pack that is too short.
        let changes = Changes {
            packs: vec![(pack, to)],
            ..Changes::default()
        };
        self.change(changes, |total| total)?;
        let path = pack_path(&self.packs_dir, pack);
        private_file()
            .open(&path)
            .and_then(|file| self.disk.truncate(&file, to))
            .map_err(|e| io_error("truncate", &path, e))
    }

    fn delete_packs(&self, packs: &BTreeSet<u32>) -> Result<(), StoreError> {
        let Some(last) = packs.last() else {
            return Ok(());
        };
        self.refuse_current(*last)?;
        let _kept = self.keep_turn()?;
        // Another prune may have deleted some.
        let is_there = |pack: &&u32| !matches!(self.pack_len(**pack), Ok(None));
        let packs: BTreeSet<u32> = packs.iter().filter(is_there).copied().collect();
        if packs.is_empty() {
            return Ok(());
        }
        let changes = Changes {
            retired: packs.iter().copied().collect(),
            ..Changes::default()
        };
        self.change(changes, |total| total)?;
        if self.catalog.bucket.is_some() {
            return Ok(());
        }
        for pack in &packs {
            let path = pack_path(&self.packs_dir, *pack);
            // Truncate first: another process may keep the file open for a long time.
            private_file()
                .open(&path)
                .and_then(|file| self.disk.truncate(&file, 0))
                .and_then(|()| self.disk.remove(&path))
                .map_err(|e| io_error("remove", &path, e))?;
        }
        self.disk
            .sync_dir(&self.packs_dir)
            .map_err(|e| io_error("sync", &self.packs_dir, e))?;
        let changes = Changes {
            deleted: packs.iter().copied().collect(),
            ..Changes::default()
        };
        self.change(changes, |total| total)
    }
}
