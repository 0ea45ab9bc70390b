//! Changes since the last commit, and the pack to which new blocks are written.

use std::{
    collections::{BTreeMap, HashMap},
    fs::File,
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use protocol::block::Block;

use crate::{
    disk::{Disk, private_file},
    error::{StoreError, io_error, is_full},
    index::{BlockTotals, Location, Packs, Table, Value, checksum},
    pack::{HEADER, Salvaged, StagedBlock, frame_head, hour, pack_path},
};

/// Portion of the staged changes that a commit makes durable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Portion {
    All,
    /// Blocks, and the records that describe them. Transactions stay staged.
    Blocks,
}

/// Changes that become durable together.
#[derive(Clone, Debug, Default)]
pub(crate) struct StagedChanges {
    pub(crate) blocks: HashMap<Vec<u8>, StagedBlock>,
    pub(crate) values: BTreeMap<(Table, Vec<u8>), Option<Vec<u8>>>,
    pub(crate) values_size: usize,
    /// Number of values that describe blocks.
    pub(crate) records: usize,
    /// Length of each pack up to the end of its last block in this set.
    pub(crate) packs: BTreeMap<u32, u64>,
}

impl StagedChanges {
    pub(crate) fn is_empty(&self) -> bool {
        self.blocks.is_empty() && self.values.is_empty()
    }

    /// Returns the size in bytes that all keys and values would have after staging `new`.
    pub(crate) fn values_size_with(&self, new: &Value<'_>) -> usize {
        let old = self
            .values
            .get_key_value(&(new.table, new.key.to_vec()))
            .map_or(0, |(place, value)| entry_size(place, value.as_ref()));
        self.values_size - old + new.size()
    }

    /// Stages a value, or the removal of a key.
    pub(crate) fn set(&mut self, new: &Value<'_>) {
        self.values_size = self.values_size_with(new);
        let place = (new.table, new.key.to_vec());
        let old = self.values.insert(place, new.value.map(<[u8]>::to_vec));
        self.records += usize::from(old.is_none() && new.table.describes_blocks());
    }

    /// Returns true if [`Portion::Blocks`] contains anything.
    pub(crate) fn has_blocks_portion(&self) -> bool {
        !self.blocks.is_empty() || self.records > 0
    }

    /// Returns true if anything is staged that is not in [`Portion::Blocks`].
    fn has_transaction(&self) -> bool {
        self.values.len() > self.records
    }

    /// Removes and returns a portion.
    pub(crate) fn take(&mut self, portion: Portion) -> Self {
        let mut taken = std::mem::take(self);
        if portion == Portion::Blocks {
            (taken.values, self.values) = std::mem::take(&mut taken.values)
                .into_iter()
                .partition(|((table, _), _)| table.describes_blocks());
            self.values_size = (self.values.iter())
                .map(|(place, value)| entry_size(place, value.as_ref()))
                .sum();
            taken.values_size -= self.values_size;
        }
        taken
    }

    /// Puts back a set that was staged before this one. Newer values take precedence.
    pub(crate) fn put_back(&mut self, older: Self) {
        self.blocks.extend(older.blocks);
        for (number, len) in older.packs {
            self.packs.entry(number).or_insert(len);
        }
        for (place, value) in older.values {
            let size = entry_size(&place, value.as_ref());
            if let std::collections::btree_map::Entry::Vacant(vacant) = self.values.entry(place) {
                self.records += usize::from(vacant.key().0.describes_blocks());
                vacant.insert(value);
                self.values_size += size;
            }
        }
    }
}

fn entry_size((_, key): &(Table, Vec<u8>), value: Option<&Vec<u8>>) -> usize {
    key.len() + value.map_or(0, Vec::len)
}

/// The current pack, or another one that was written since the last commit.
#[derive(Clone, Debug)]
pub(crate) struct OpenPack {
    pub(crate) number: u32,
    pub(crate) path: PathBuf,
    pub(crate) file: Arc<File>,
    /// Length up to the end of the last complete frame, in bytes.
    pub(crate) len: u64,
}

/// Files that must be synced before the index may refer to staged blocks.
#[derive(Debug, Default)]
pub(crate) struct Unsynced {
    pub(crate) packs: BTreeMap<u32, OpenPack>,
    /// True if a pack was created since the last sync of the directory.
    pub(crate) has_new_pack: bool,
    /// True if a sync failed, so that pending blocks must be written again.
    pub(crate) must_rewrite: bool,
}

impl Unsynced {
    pub(crate) fn put_back(&mut self, older: Self) {
        for (number, pack) in older.packs {
            self.packs.entry(number).or_insert(pack);
        }
        self.has_new_pack |= older.has_new_pack;
        self.must_rewrite |= older.must_rewrite;
    }
}

/// Error of appending a block.
#[derive(Debug)]
pub(crate) struct AppendError {
    pub(crate) path: PathBuf,
    pub(crate) cause: io::Error,
    /// True if a partial write could not be undone.
    pub(crate) is_torn: bool,
}

/// Process that can write.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Turn {
    /// This process has the lock.
    #[default]
    Own,
    /// This process commits the staged changes and stages nothing else, to pass the lock on.
    Ending,
    /// The lock was passed on. Nothing is staged.
    Ended,
}

/// State of the writer that is not in the index.
#[derive(Debug, Default)]
pub(crate) struct WriterState {
    pub(crate) pending: StagedChanges,
    /// Changes that the running commit makes durable.
    pub(crate) committing: Option<Arc<StagedChanges>>,
    pub(crate) current: Option<OpenPack>,
    pub(crate) pack_next: u32,
    pub(crate) unsynced: Unsynced,
    /// Number and size of durable blocks.
    pub(crate) durable: BlockTotals,
    /// Number of bytes written since the last check of the free space.
    pub(crate) unchecked_bytes: u64,
    /// True if the state of the disk is unknown after a failed write.
    pub(crate) stopped: bool,
    pub(crate) turn: Turn,
    /// Number of callers that keep other processes from writing.
    pub(crate) turns_kept: usize,
}

impl WriterState {
    /// Returns the error of a failed write, which differs if the disk is full.
    pub(crate) fn write_error(
        &self,
        what: &'static str,
        path: &Path,
        cause: io::Error,
    ) -> StoreError {
        if is_full(&cause) {
            self.full_error(cause)
        } else {
            io_error(what, path, cause)
        }
    }

    pub(crate) fn full_error(&self, cause: io::Error) -> StoreError {
        let committing = self.committing.as_ref().map_or(0, |set| set.blocks.len());
        StoreError::Full {
            blocks_durable: self.durable.count,
            blocks_pending: (self.pending.blocks.len() + committing) as u64,
            cause,
        }
    }

    /// Continues after the last commit. `packs` contains the durable length of each pack.
    pub(crate) fn load(dir: &Path, packs: &Packs, durable: BlockTotals) -> io::Result<Self> {
        let mut state = Self {
            durable,
            ..Self::default()
        };
        if let Some((&number, &len)) = packs.lengths.last_key_value() {
            let path = pack_path(dir, number);
            let file = private_file().read(true).open(&path)?;
            state.current = Some(OpenPack {
                number,
                path,
                file: Arc::new(file),
                len,
            });
        }
        state.pack_next = packs.next();
        Ok(state)
    }

    /// Stages uncommitted blocks that were found in packs, as if they had just been stored.
    pub(crate) fn salvage(&mut self, dir: &Path, found: Vec<Salvaged>) -> io::Result<()> {
        for salvaged in found {
            let (number, len) = (salvaged.pack, salvaged.len);
            let path = pack_path(dir, number);
            let file = private_file().read(true).open(&path)?;
            let pack = OpenPack {
                number,
                path,
                file: Arc::new(file),
                len,
            };
            self.unsynced.has_new_pack |= number >= self.pack_next;
            self.pack_next = self.pack_next.max(number + 1);
            self.pending.packs.insert(number, len);
            self.unsynced.packs.insert(number, pack.clone());
            for block in salvaged.blocks {
                let multihash = block.cid.hash().to_bytes();
                self.pending.blocks.insert(multihash, block);
            }
            self.current = Some(pack);
        }
        Ok(())
    }

    /// Returns true if another process can write as soon as the staged blocks are committed.
    pub(crate) fn can_end_turn(&self) -> bool {
        self.turn == Turn::Own
            && !self.stopped
            && self.turns_kept == 0
            && !self.pending.has_transaction()
    }

    /// Returns true if another process can write at once.
    pub(crate) fn is_idle(&self) -> bool {
        self.can_end_turn() && self.pending.is_empty() && self.committing.is_none()
    }

    pub(crate) fn block(&self, multihash: &[u8]) -> Option<&StagedBlock> {
        self.pending.blocks.get(multihash).or_else(|| {
            self.committing
                .as_ref()
                .and_then(|set| set.blocks.get(multihash))
        })
    }

    /// Returns the staged value of a key, if there is one. `Some(None)` means that the key will be removed.
    pub(crate) fn value(&self, table: Table, key: &[u8]) -> Option<Option<Vec<u8>>> {
        let place = (table, key.to_vec());
        self.pending
            .values
            .get(&place)
            .or_else(|| {
                self.committing
                    .as_ref()
                    .and_then(|set| set.values.get(&place))
            })
            .cloned()
    }

    /// Appends a block that is missing in the store, or whose stored copy is damaged.
    pub(crate) fn append(
        &mut self,
        dir: &Path,
        block: &Block,
        replaces: bool,
        disk: &Disk,
    ) -> Result<(), AppendError> {
        let head = frame_head(block.cid(), block.bytes().len());
        let frame_size = (head.len() + block.bytes().len()) as u64;
        let fits = |pack: &OpenPack| pack.len + frame_size <= disk.pack_size_max;
        if !self.current.as_ref().is_some_and(fits) {
            self.begin_pack(dir, disk)?;
        }
        let pack = self
            .current
            .as_mut()
            .expect("rolling leaves a current pack");
        disk.write(&pack.file, &pack.path, pack.len, [&head, block.bytes()])
            .map_err(|cause| AppendError {
                is_torn: disk.truncate(&pack.file, pack.len).is_err(),
                path: pack.path.clone(),
                cause,
            })?;
        let location = Location {
            pack: pack.number,
            offset: pack.len + head.len() as u64,
            size: u32::try_from(block.bytes().len()).expect("a block is at most 2 MiB"),
            codec: block.cid().codec(),
            checksum: Some(checksum(block.bytes())),
            hour: hour(),
        };
        pack.len += frame_size;
        self.unchecked_bytes += frame_size;
        self.pending.packs.insert(pack.number, pack.len);
        self.unsynced.packs.insert(pack.number, pack.clone());
        self.pending.blocks.insert(
            block.cid().hash().to_bytes(),
            StagedBlock {
                cid: *block.cid(),
                location,
                replaces,
            },
        );
        Ok(())
    }

    /// Creates a pack for the next blocks, and returns it.
    pub(crate) fn begin_pack(&mut self, dir: &Path, disk: &Disk) -> Result<OpenPack, AppendError> {
        let path = pack_path(dir, self.pack_next);
        let failed = |is_torn, cause| AppendError {
            path: path.clone(),
            cause,
            is_torn,
        };
        let file = disk.create_file(&path).map_err(|e| failed(false, e))?;
        if let Err(cause) = disk.write(&file, &path, 0, [&HEADER, &[]]) {
            return Err(failed(disk.remove(&path).is_err(), cause));
        }
        let pack = OpenPack {
            number: self.pack_next,
            path,
            file: Arc::new(file),
            len: HEADER.len() as u64,
        };
        self.current = Some(pack.clone());
        self.pack_next += 1;
        self.unsynced.has_new_pack = true;
        Ok(pack)
    }
}
