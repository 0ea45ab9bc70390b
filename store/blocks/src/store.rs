//! Public interface of the store.

use std::{
    path::{Path, PathBuf},
    sync::{Arc, MutexGuard, atomic::Ordering},
};

use cid::Cid;
use protocol::block::{Block, UnverifiedBlock, check};

use crate::{
    backing, bucket,
    catalog::Catalog,
    disk::Disk,
    error::StoreError,
    index::{BlockTotals, Location, Table, Value, checksum},
    limits::{KEY_SIZE_MAX, PENDING_BLOCKS_MAX, VALUE_SIZE_MAX},
    load::packs_dir,
    pack::{PackFiles, Uncommitted},
    scan::Scan,
    staged::{Portion, WriterState},
    turns::{KeptTurn, SharedWriter},
    waiting::WaitLimit,
    writer::Writer,
};

/// Durable state of a node. All threads of a process share one instance.
///
/// Several processes can have a store open for writing. They take turns: after each commit, a process lets another
/// one write if it waits. See [`Store::keep_turn`] if a change depends on stored data, and [`Store::generation`] for
/// caches.
///
/// Dropping it discards uncommitted changes.
#[derive(Debug)]
pub struct Store {
    home: PathBuf,
    pub(crate) catalog: Arc<Catalog>,
    files: PackFiles,
    writer: Option<SharedWriter>,
}

/// Bytes of a stored block.
struct Found {
    bytes: Vec<u8>,
    /// `None` if the block has no checksum.
    is_sound: Option<bool>,
}

impl Found {
    fn is_damaged(&self) -> bool {
        self.is_sound == Some(false)
    }
}

impl Store {
    /// Opens the store in `home` for writing, and creates it if it is missing. Waits while other processes write.
    /// Processes that wait for this one show `purpose` to their users.
    ///
    /// # Errors
    /// Fails if another process does not let this one write, if the store is damaged or has an unknown schema, or if
    /// files cannot be read or created.
    pub fn open(home: &Path, purpose: &str) -> Result<Self, StoreError> {
        Self::open_within(home, purpose, &WaitLimit::default())
    }

    /// Opens the store like [`Store::open`], with another limit for waiting.
    pub fn open_within(home: &Path, purpose: &str, limit: &WaitLimit) -> Result<Self, StoreError> {
        let (store, _) = Self::open_on(home, purpose, Disk::default(), limit, false)?;
        Ok(store)
    }

    /// Opens the store like [`Store::open_within`], but keeps complete blocks that were stored before a crash and
    /// not committed. Returns their number.
    ///
    /// The blocks are readable at once, and durable after the next commit. This avoids fetching them again. They
    /// are lost if the store was opened with [`Store::open`] after the crash.
    pub fn open_salvaging(
        home: &Path,
        purpose: &str,
        limit: &WaitLimit,
    ) -> Result<(Self, u64), StoreError> {
        Self::open_on(home, purpose, Disk::default(), limit, true)
    }

    /// Opens the store in `home` for reading committed data, even while another process writes.
    ///
    /// # Errors
    /// Fails for the same reasons as [`Store::open`], or if there is no store.
    pub fn open_read(home: &Path, purpose: &str) -> Result<Self, StoreError> {
        let catalog = Catalog::open_read(home, purpose, Arc::new(Disk::default()))?;
        Ok(Self::new(home, Arc::new(catalog), None))
    }

    /// Opens the store for writing, with injected faults.
    #[cfg(feature = "fault")]
    pub fn open_with_faults(
        home: &Path,
        purpose: &str,
        faults: Arc<crate::fault::Faults>,
    ) -> Result<Self, StoreError> {
        let (disk, limit) = (Disk::faulty(faults), WaitLimit::default());
        let (store, _) = Self::open_on(home, purpose, disk, &limit, false)?;
        Ok(store)
    }

    /// Opens the store for writing, and returns the number of salvaged blocks.
    fn open_on(
        home: &Path,
        purpose: &str,
        mut disk: Disk,
        limit: &WaitLimit,
        salvages: bool,
    ) -> Result<(Self, u64), StoreError> {
        if backing::of(home).is_some() {
            disk.pack_size_max = bucket::PACK_SIZE_MAX;
        }
        let disk = Arc::new(disk);
        let mut salvaged = Vec::new();
        let uncommitted = match salvages {
            true => Uncommitted::Salvage(&mut salvaged),
            false => Uncommitted::Remove,
        };
        let (catalog, loaded) = Catalog::open(home, purpose, disk.clone(), uncommitted, limit)?;
        let count = salvaged.iter().map(|one| one.blocks.len() as u64).sum();
        let catalog = Arc::new(catalog);
        let mut writer = Writer::open(home, disk, catalog.clone(), &loaded, salvaged)?;
        writer.stop.clone_from(&limit.stop);
        let store = Self::new(home, catalog, Some(SharedWriter::new(writer)));
        Ok((store, count))
    }

    fn new(home: &Path, catalog: Arc<Catalog>, writer: Option<SharedWriter>) -> Self {
        Self {
            home: home.to_owned(),
            files: PackFiles::new(packs_dir(home)),
            catalog,
            writer,
        }
    }

    /// Waits until this process can write, and keeps other processes from writing until the returned value is
    /// dropped.
    ///
    /// Use it to read data and make a change that depends on them. Once the change is staged, it also keeps others
    /// from writing until it is committed, except in [`Table::Chunks`], [`Table::Units`] and [`Table::Damaged`].
    pub fn keep_turn(&self) -> Result<KeptTurn<'_>, StoreError> {
        self.writer()?.keep_turn()
    }

    /// Returns a number that changes when other processes begin or cease to have the opportunity to write.
    ///
    /// Others can add and remove blocks and values. If the number has changed, drop caches of stored data. It stays
    /// the same while a value of [`Store::keep_turn`] exists.
    #[must_use]
    pub fn generation(&self) -> u64 {
        let writer = self.writer.as_ref().map(|shared| &shared.writer);
        writer.map_or(0, |writer| writer.generation.load(Ordering::Acquire))
    }

    /// Stores a block. Returns false if it was stored already.
    ///
    /// The block is readable at once, and durable after the next [`Store::commit`].
    ///
    /// # Errors
    /// After an error, for example because the disk is full, the block is not stored.
    pub fn put(&self, block: Block) -> Result<bool, StoreError> {
        self.append(block, None, false)
    }

    /// Stores a block like [`Store::put`], but checks an existing copy first, and replaces it if it is damaged. The
    /// block is then also removed from [`Table::Damaged`].
    pub fn put_checked(&self, block: Block) -> Result<bool, StoreError> {
        let cid = *block.cid();
        if !self.contains(&cid)? || self.is_sound(&cid)? {
            return self.put(block);
        }
        self.append(block, None, true)?;
        self.remove(Table::Damaged, &cid.hash().to_bytes())?;
        Ok(true)
    }

    /// Returns true if the stored copy of a block matches its CID.
    fn is_sound(&self, cid: &Cid) -> Result<bool, StoreError> {
        match self.get(cid) {
            Ok(found) => Ok(found.is_some_and(|block| block.verify().is_ok())),
            // The disk has a bad sector, or the pack is truncated.
            Err(StoreError::Io { .. } | StoreError::Damaged { .. }) => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Stores a block, and stages a value that describes it. Both become durable in the same commit, because a
    /// block without its record would be sealed again.
    pub fn put_with(
        &self,
        block: Block,
        table: Table,
        key: &[u8],
        value: &[u8],
    ) -> Result<bool, StoreError> {
        let value = Some(value);
        self.append(block, Some(Value { table, key, value }), false)
    }

    /// Stages a value. It becomes durable with the next [`Store::commit`], together with all earlier changes.
    ///
    /// [`Store::value`] returns the value at once, but other processes only see it when it is durable. If too much
    /// is staged, this call waits for a commit that makes room.
    ///
    /// # Errors
    /// Fails if the key or value is too large, if that commit fails, or if one transaction stages more than
    /// [`crate::PENDING_VALUES_SIZE_MAX`].
    pub fn set(&self, table: Table, key: &[u8], value: &[u8]) -> Result<(), StoreError> {
        let value = Some(value);
        self.stage(&Value { table, key, value })
    }

    /// Stages the removal of a value, like [`Store::set`].
    pub fn remove(&self, table: Table, key: &[u8]) -> Result<(), StoreError> {
        let value = None;
        self.stage(&Value { table, key, value })
    }

    /// Makes all changes durable that any thread made before the call.
    ///
    /// Other threads can make further changes in the meantime. After a crash, either all changes of a commit are
    /// there, or none of them. Only blocks, and records that describe blocks, may become durable earlier; see
    /// [`PENDING_BLOCKS_MAX`].
    ///
    /// # Errors
    /// After [`StoreError::Full`], nothing is lost and a later commit can succeed. After any other error, it is
    /// unknown if the changes are durable, and the store stops.
    pub fn commit(&self) -> Result<(), StoreError> {
        self.writer()?.commit(Portion::All)
    }

    /// Lets small commits share a transaction with the next log entry, in a [shared state](crate::backing). Does nothing on a disk.
    ///
    /// Their blocks are still uploaded at once. They are durable with any later commit of the home, and before another process writes.
    pub fn postpone_small_commits(&self) {
        if let Some(bucket) = &self.catalog.bucket {
            bucket.postpone_small_commits();
        }
    }

    /// Returns true if a block is stored, even if it is not durable yet.
    ///
    /// If the store is open for writing, other processes do not remove the block while it is open. So a new snapshot
    /// can rely on the block.
    pub fn contains(&self, cid: &Cid) -> Result<bool, StoreError> {
        let Some(SharedWriter { writer, .. }) = &self.writer else {
            return Ok(self.locate(cid)?.is_some());
        };
        // Only the process that can write knows what others remove.
        let state = match writer.state_in_turn() {
            // Nothing can rely on the block any more.
            Err(StoreError::Stopped) => return Ok(self.locate(cid)?.is_some()),
            state => state?,
        };
        let multihash = cid.hash().to_bytes();
        let is_stored =
            state.block(&multihash).is_some() || self.catalog.locate(&multihash)?.is_some();
        if is_stored {
            writer.uses.add(&multihash);
        }
        Ok(is_stored)
    }

    /// Returns the size of a stored block in bytes.
    pub fn block_len(&self, cid: &Cid) -> Result<Option<u64>, StoreError> {
        Ok(self.locate(cid)?.map(|location| u64::from(location.size)))
    }

    /// Returns the number of the pack of a stored block, and its offset there.
    pub fn position(&self, cid: &Cid) -> Result<Option<(u32, u64)>, StoreError> {
        Ok(self
            .locate(cid)?
            .map(|location| (location.pack, location.offset)))
    }

    /// Returns a stored block, without checking it against its CID. Notes damage for [`Store::mark_damage`].
    pub fn get(&self, cid: &Cid) -> Result<Option<UnverifiedBlock>, StoreError> {
        let found = self.read(cid, |size| vec![0; size])?;
        Ok(found.map(|Found { bytes, .. }| UnverifiedBlock { cid: *cid, bytes }))
    }

    /// Returns the bytes of a stored block, after comparing them with their checksum.
    ///
    /// This is faster than checking the CID, and detects damage but no forgery. It is meant for sending blocks to
    /// others, who check the CID themselves. Blocks of older versions have no checksum, and are checked against
    /// their CID.
    ///
    /// `buffer` receives the size of the block, and returns a vector to store the bytes in. Its content does not
    /// matter.
    ///
    /// # Errors
    /// Fails with [`StoreError::DamagedBlock`] if the stored copy is damaged.
    pub fn get_checked(
        &self,
        cid: &Cid,
        buffer: impl FnOnce(usize) -> Vec<u8>,
    ) -> Result<Option<Vec<u8>>, StoreError> {
        let Some(Found { bytes, is_sound }) = self.read(cid, buffer)? else {
            return Ok(None);
        };
        if !is_sound.unwrap_or_else(|| check(cid, &bytes).is_ok()) {
            self.note_damage(cid);
            return Err(StoreError::DamagedBlock { cid: *cid });
        }
        Ok(Some(bytes))
    }

    /// Returns a value of a table, including staged changes.
    pub fn value(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        if let Some(SharedWriter { writer, .. }) = &self.writer
            && let Some(staged) = writer.state().value(table, key)
        {
            return Ok(staged);
        }
        self.catalog.value(table, key)
    }

    /// Iterates over the committed entries of a table, in the order of their keys. The result may include changes
    /// that are committed during the scan.
    #[must_use]
    pub fn scan(&self, table: Table) -> Scan<'_> {
        Scan::new(&self.catalog, table)
    }

    /// Returns the number and size of durable blocks.
    pub fn blocks(&self) -> Result<BlockTotals, StoreError> {
        self.catalog.blocks()
    }

    fn append(
        &self,
        block: Block,
        value: Option<Value<'_>>,
        replaces: bool,
    ) -> Result<bool, StoreError> {
        let multihash = block.cid().hash().to_bytes();
        let mut state = self.reserve(1, value.as_ref())?;
        let durable = self.catalog.locate(&multihash)?.is_some();
        let is_new = replaces || !(durable || state.block(&multihash).is_some());
        if is_new {
            // A home over its quota can still repair damage.
            if !durable {
                self.writer()?.check_quota(&state, block.bytes().len())?;
            }
            self.writer()?.check_space(&mut state)?;
            self.write_block(&mut state, &block, durable)?;
        }
        self.writer()?.uses.add(&multihash);
        if let Some(value) = &value {
            state.pending.set(value);
        }
        Ok(is_new)
    }

    /// Writes a block to the current pack. `replaces` is true if the index counts the block already.
    pub(crate) fn write_block(
        &self,
        state: &mut WriterState,
        block: &Block,
        replaces: bool,
    ) -> Result<(), StoreError> {
        let writer = self.writer()?;
        let appended = state.append(&writer.packs_dir, block, replaces, &writer.disk);
        appended.map_err(|failure| {
            state.stopped |= failure.is_torn;
            state.write_error("write", &failure.path, failure.cause)
        })
    }

    /// Locks the state as soon as this process can write, and there is room for `blocks` more blocks and a value.
    ///
    /// If there is no room, this commits staged changes first, or waits for the running commit. This limits the
    /// memory for staged changes, no matter how slow the disk is.
    pub(crate) fn reserve(
        &self,
        blocks: usize,
        value: Option<&Value<'_>>,
    ) -> Result<MutexGuard<'_, WriterState>, StoreError> {
        if let Some(Value { key, value, .. }) = value {
            check_size("a key", key.len(), KEY_SIZE_MAX)?;
            check_size("a value", value.map_or(0, <[u8]>::len), VALUE_SIZE_MAX)?;
        }
        let writer = self.writer()?;
        loop {
            let state = writer.state_in_turn()?;
            let pending = &state.pending;
            let limit = writer.disk.pending_values_size_max;
            let values_fit = value.is_none_or(|value| pending.values_size_with(value) <= limit);
            let records = usize::from(value.is_some_and(|value| value.table.describes_blocks()));
            let entries = pending.blocks.len() + pending.records + blocks + records;
            let packs_fit =
                !self.is_shared() || pending.packs.values().sum::<u64>() < bucket::STAGED_SIZE_MAX;
            if values_fit && packs_fit && entries <= PENDING_BLOCKS_MAX {
                return Ok(state);
            }
            if !pending.has_blocks_portion() {
                return Err(StoreError::TooMuchPending { limit });
            }
            drop(state);
            writer.commit(Portion::Blocks)?;
        }
    }

    pub(crate) fn home(&self) -> &Path {
        &self.home
    }

    /// Fails if the store is open for reading only.
    pub(crate) fn disk_to_write(&self) -> Result<&Disk, StoreError> {
        Ok(&self.writer()?.disk)
    }

    pub(crate) fn writer(&self) -> Result<&Writer, StoreError> {
        let shared = self.writer.as_ref().ok_or(StoreError::ReadOnly)?;
        Ok(&shared.writer)
    }

    fn stage(&self, value: &Value<'_>) -> Result<(), StoreError> {
        self.reserve(0, Some(value))?.pending.set(value);
        Ok(())
    }

    /// Reads the bytes of a block, and notes damage.
    fn read(
        &self,
        cid: &Cid,
        buffer: impl FnOnce(usize) -> Vec<u8>,
    ) -> Result<Option<Found>, StoreError> {
        let Some(mut location) = self.locate(cid)? else {
            return Ok(None);
        };
        let mut read = self.find_at(&location, buffer);
        // The file that is open can belong to a store that has been moved away since.
        if read.as_ref().map_or(true, Found::is_damaged) && self.files.close(location.pack) {
            read = self.find_at(&location, |size| vec![0; size]);
        }
        // A prune in another process may have moved the block since it was located.
        while let Err(StoreError::Damaged { .. } | StoreError::Io { .. }) = read {
            match self.locate(cid)? {
                None => return Ok(None),
                Some(found) if found == location => break,
                Some(found) => location = found,
            }
            read = self.find_at(&location, |size| vec![0; size]);
        }
        if (read.as_ref()).map_or_else(StoreError::is_decay, Found::is_damaged) {
            self.note_damage(cid);
        }
        read.map(Some)
    }

    fn find_at(
        &self,
        location: &Location,
        buffer: impl FnOnce(usize) -> Vec<u8>,
    ) -> Result<Found, StoreError> {
        let bytes = self.read_at(location, buffer)?;
        let is_sound = location.checksum.map(|sum| sum == checksum(&bytes));
        Ok(Found { bytes, is_sound })
    }

    pub(crate) fn read_at(
        &self,
        location: &Location,
        buffer: impl FnOnce(usize) -> Vec<u8>,
    ) -> Result<Vec<u8>, StoreError> {
        match &self.catalog.bucket {
            Some(bucket) => bucket.read(location),
            None => self.files.read(location, buffer),
        }
    }

    fn locate(&self, cid: &Cid) -> Result<Option<Location>, StoreError> {
        let multihash = cid.hash().to_bytes();
        if let Some(SharedWriter { writer, .. }) = &self.writer
            && let Some(staged) = writer.state().block(&multihash)
        {
            return Ok(Some(staged.location));
        }
        self.catalog.locate(&multihash)
    }
}

fn check_size(what: &'static str, size: usize, limit: usize) -> Result<(), StoreError> {
    if size > limit {
        return Err(StoreError::TooLarge { what, size, limit });
    }
    Ok(())
}
