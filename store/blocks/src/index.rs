//! Index of the store: locations of blocks, lengths of packs, and tables. Only this module uses sled.
//!
//! All keys are in one tree, so that a batch is atomic. sled moves nodes with large values to files that it never
//! syncs. Values are therefore split into parts, which keep every node small.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::File,
    io,
    ops::Bound,
    path::Path,
    time::{Duration, Instant, SystemTime},
};

use system::{
    OsError, access, files,
    locks::{self, Access},
};

pub(crate) use crate::pack_list::Packs;
use crate::{
    completion::Completion,
    disk::{Disk, free_space},
    error::{StoreError, io_error},
    index_batch::Batch,
    index_files::{copy_files, remove_dir, remove_files, remove_unfinished},
    limits::VALUE_SIZE_MAX,
};

/// Maximum size of a part of a value in bytes. sled splits a large node at 17 entries, so that it stays below the
/// 128 KiB at which sled moves it to a separate file.
const PART_SIZE_MAX: usize = 4 << 10;
/// Approximate size in bytes of the entries in one page of a scan.
pub(crate) const PAGE_SIZE: usize = 256 << 10;
/// Size in bytes of an entry in a page, in addition to its key and value.
pub(crate) const ENTRY_OVERHEAD: usize = 6;
/// Cache size of sled in bytes on disk. In memory, small entries take several times as much.
const CACHE_SIZE: u64 = 4 << 20;
/// Version of the format of the index and the packs.
pub(crate) const SCHEMA: u32 = 3;
/// Oldest supported version, whose blocks have no checksums. Since version 3, blocks have a time, and packs can be
/// deleted. The first commit upgrades the store.
pub(crate) const SCHEMA_OLDEST: u32 = 1;
/// Time to wait until the background threads of sled release its file.
const RELEASE_WAIT: Duration = Duration::from_secs(10);

/// Condition for writing the index anew.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Compaction {
    IfMostlyUnused,
    Always,
}

/// A smaller index is not worth compacting.
const COMPACT_SIZE_MIN: u64 = 4 << 20;
/// An index is compacted if its file is larger than its keys and values by this factor.
const UNUSED_FACTOR: u64 = 4;

const BLOCK: u8 = b'b';
const PACK: u8 = b'p';
/// Packs that no block is in any more. Their files may still exist.
const RETIRED: u8 = b'd';
const VALUE: u8 = b't';
const PART: u8 = b'v';
const META_SCHEMA: &[u8] = b"mschema";
const META_BLOCKS: &[u8] = b"mblocks";
const META_COMMITS: &[u8] = b"mcommits";

/// Tables of the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum Table {
    /// Segments that contain a chunk, by the keyed hash of the chunk.
    Chunks = 1,
    /// Segments of units that can be reused without reading them again, by unit key.
    Units = 2,
    /// Finished snapshots, by root.
    Snapshots = 3,
    /// Epochs of erasure classes, with their capsules.
    Epochs = 4,
    /// All other settings and state of the node.
    Config = 5,
    /// Damaged blocks, by multihash. Storing a good copy removes the entry.
    Damaged = 6,
    /// Segments, by digest, with what their source uses of them.
    Segments = 7,
    /// Chunks of each stream in the last snapshot of its source.
    Outlines = 8,
}

impl Table {
    /// Returns true if the records of the table only describe blocks. Like the blocks, they may become durable
    /// before the next commit. The other tables change in whole transactions.
    pub(crate) fn describes_blocks(self) -> bool {
        matches!(
            self,
            Self::Chunks | Self::Units | Self::Damaged | Self::Segments | Self::Outlines
        )
    }

    pub(crate) fn from_byte(byte: u8) -> Option<Self> {
        [
            Self::Chunks,
            Self::Units,
            Self::Snapshots,
            Self::Epochs,
            Self::Config,
            Self::Damaged,
            Self::Segments,
            Self::Outlines,
        ]
        .into_iter()
        .find(|table| *table as u8 == byte)
    }
}

/// Number and size of the blocks in a store.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BlockTotals {
    pub count: u64,
    /// Total size without frames, in bytes.
    pub size_bytes: u64,
}

/// Location of a block in the packs, with a checksum of its bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Location {
    pub(crate) pack: u32,
    pub(crate) offset: u64,
    pub(crate) size: u32,
    pub(crate) codec: u64,
    /// Result of [`checksum`]; `None` in entries of the oldest schema.
    pub(crate) checksum: Option<u64>,
    /// Time when the block was first stored, in hours since 1970; 0 in entries of older schemas.
    pub(crate) hour: u32,
}

impl Location {
    pub(crate) fn to_bytes(self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(36);
        bytes.extend_from_slice(&self.pack.to_be_bytes());
        bytes.extend_from_slice(&self.offset.to_be_bytes());
        bytes.extend_from_slice(&self.size.to_be_bytes());
        bytes.extend_from_slice(&self.codec.to_be_bytes());
        if let Some(checksum) = self.checksum {
            bytes.extend_from_slice(&checksum.to_be_bytes());
            if self.hour > 0 {
                bytes.extend_from_slice(&self.hour.to_be_bytes());
            }
        }
        bytes
    }

    pub(crate) fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let (bytes, rest) = bytes.split_first_chunk::<24>()?;
        let (checksum, hour) = match rest.split_first_chunk::<8>() {
            None if rest.is_empty() => (None, 0),
            None => return None,
            Some((checksum, [])) => (Some(u64::from_be_bytes(*checksum)), 0),
            Some((checksum, hour)) => {
                let hour = u32::from_be_bytes(hour.try_into().ok()?);
                (Some(u64::from_be_bytes(*checksum)), hour)
            }
        };
        Some(Self {
            pack: u32::from_be_bytes(bytes[..4].try_into().ok()?),
            offset: u64::from_be_bytes(bytes[4..12].try_into().ok()?),
            size: u32::from_be_bytes(bytes[12..16].try_into().ok()?),
            codec: u64::from_be_bytes(bytes[16..].try_into().ok()?),
            checksum,
            hour,
        })
    }
}

/// Returns a checksum that detects accidental damage, but not forgery.
pub(crate) fn checksum(bytes: &[u8]) -> u64 {
    xxhash_rust::xxh3::xxh3_64(bytes)
}

impl BlockTotals {
    pub(crate) fn to_bytes(self) -> [u8; 16] {
        let mut bytes = [0; 16];
        bytes[..8].copy_from_slice(&self.count.to_be_bytes());
        bytes[8..].copy_from_slice(&self.size_bytes.to_be_bytes());
        bytes
    }

    pub(crate) fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let bytes: &[u8; 16] = bytes.try_into().ok()?;
        Some(Self {
            count: u64::from_be_bytes(bytes[..8].try_into().ok()?),
            size_bytes: u64::from_be_bytes(bytes[8..].try_into().ok()?),
        })
    }
}

/// Changes of one commit.
#[derive(Debug, Default)]
pub(crate) struct Changes<'a> {
    pub(crate) blocks: Vec<(&'a [u8], Location)>,
    /// Multihashes of blocks to remove.
    pub(crate) removed: Vec<&'a [u8]>,
    pub(crate) values: Vec<Value<'a>>,
    pub(crate) packs: Vec<(u32, u64)>,
    /// Packs whose files will be deleted after the commit, because no block is in them.
    pub(crate) retired: Vec<u32>,
    /// Retired packs whose files were deleted.
    pub(crate) deleted: Vec<u32>,
    pub(crate) total: BlockTotals,
}

/// A key with its new value. `None` removes the key.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Value<'a> {
    pub(crate) table: Table,
    pub(crate) key: &'a [u8],
    pub(crate) value: Option<&'a [u8]>,
}

impl Value<'_> {
    /// Size of key and value in bytes.
    pub(crate) fn size(&self) -> usize {
        self.key.len() + self.value.map_or(0, <[u8]>::len)
    }
}

/// Consecutive entries of a table, in the order of their keys.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Page {
    pub(crate) entries: Vec<(Vec<u8>, Vec<u8>)>,
    /// True if there may be further entries.
    pub(crate) has_more: bool,
}

/// The open index.
pub(crate) struct Index {
    db: sled::Db,
    file: File,
}

impl std::fmt::Debug for Index {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Index")
    }
}

impl Index {
    /// Opens the index in an existing directory.
    pub(crate) fn open(dir: &Path, disk: &Disk) -> io::Result<Self> {
        require_clock().map_err(io::Error::other)?;
        remove_unfinished(dir, disk)?;
        let began = Instant::now();
        let mut db = None;
        disk.execute(|_| {
            db = Some(loop {
                match config(dir).open() {
                    Err(e) if is_held(&e) && began.elapsed() < RELEASE_WAIT => {
                        std::thread::sleep(Duration::from_millis(2));
                    }
                    other => break other.map_err(to_io_error)?,
                }
            });
            Ok(())
        })?;
        let db = db.ok_or_else(|| io::Error::other("the index was not opened"))?;
        restrict(dir)?;
        let file = files::open_to_sync(dir.join("db"))?;
        Ok(Self { db, file })
    }

    /// Opens a private copy of the index in `dir` for reading, because sled writes to an index when it opens one.
    pub(crate) fn open_copy(dir: &Path) -> Result<Self, StoreError> {
        require_clock()?;
        let copy = copy_files(dir)?;
        let failed = |e| io_error("open", copy.path(), e);
        let db = config(copy.path()).temporary(true).open();
        let db = db.map_err(to_io_error).map_err(failed)?;
        let file = File::open(copy.path().join("db")).map_err(failed)?;
        // sled keeps its file open, and removes the directory at the end. Delete the files now, so that a killed
        // process leaves only an empty directory.
        remove_files(copy.path()).map_err(failed)?;
        let _ = copy.keep();
        Ok(Self { db, file })
    }

    /// Writes all entries to a new index in `dir`, if this one consists mostly of bytes that sled no longer uses. Returns
    /// false if nothing was written.
    pub(crate) fn copy_used(&self, dir: &Path, when: Compaction, disk: &Disk) -> io::Result<bool> {
        let len = self.file.metadata()?.len();
        let mut used = 0;
        for entry in self.db.iter() {
            if when == Compaction::IfMostlyUnused
                && len < COMPACT_SIZE_MIN.max(UNUSED_FACTOR * used)
            {
                return Ok(false);
            }
            let (key, value) = entry.map_err(to_io_error)?;
            used += (key.len() + value.len()) as u64;
        }
        if free_space(dir.parent().unwrap_or(dir)) < UNUSED_FACTOR * used + COMPACT_SIZE_MIN {
            return Ok(false);
        }
        remove_dir(dir, disk)?;
        disk.create_dir(dir)?;
        let new = Self::open(dir, disk)?;
        let mut batch = Batch::default();
        let mut size = 0;
        for entry in self.db.iter() {
            let (key, value) = entry.map_err(to_io_error)?;
            size += key.len() + value.len();
            batch.insert(key, value);
            if size >= PAGE_SIZE {
                size = 0;
                std::mem::take(&mut batch)
                    .write(&new.db)
                    .map_err(to_io_error)?;
            }
        }
        new.apply(batch, disk)?;
        let conf = dir.join("conf");
        disk.sync(&files::open_to_sync(&conf)?, &conf)?;
        disk.sync_dir(dir)?;
        let file = new.close();
        wait_until_closed(&file)?;
        Ok(true)
    }

    /// Closes the index, and returns its file. See [`wait_until_closed`].
    pub(crate) fn close(self) -> File {
        self.file
    }

    /// Returns the recorded schema, or `None` for a new index.
    pub(crate) fn schema(&self) -> io::Result<Option<Vec<u8>>> {
        self.get(META_SCHEMA)
    }

    /// Returns true if the index has no entries.
    pub(crate) fn is_empty(&self) -> bool {
        self.db.is_empty()
    }

    /// Records the schema in a new index.
    pub(crate) fn record_schema(&self, schema: u32, disk: &Disk) -> io::Result<()> {
        let mut batch = Batch::default();
        batch.insert(META_SCHEMA, &schema.to_be_bytes());
        self.apply(batch, disk)
    }

    /// Returns all packs.
    pub(crate) fn packs(&self) -> io::Result<Packs> {
        let mut lengths = BTreeMap::new();
        for entry in self.db.scan_prefix([PACK]) {
            let (key, value) = entry.map_err(to_io_error)?;
            let number = key[1..].try_into().map(u32::from_be_bytes);
            let len = value.as_ref().try_into().map(u64::from_be_bytes);
            let (Ok(number), Ok(len)) = (number, len) else {
                return Err(malformed("the length of a pack"));
            };
            lengths.insert(number, len);
        }
        let retired = self.retired()?;
        Ok(Packs {
            lengths,
            retired,
            uploaded: 0,
        })
    }

    /// Returns the number and the durable length of each pack, both in big-endian bytes.
    pub(crate) fn pack_page(&self) -> io::Result<Page> {
        let packs = self.packs()?.lengths.into_iter();
        let entries = packs.map(|(number, len)| {
            let (number, len) = (number.to_be_bytes(), len.to_be_bytes());
            (number.to_vec(), len.to_vec())
        });
        Ok(Page {
            entries: entries.collect(),
            has_more: false,
        })
    }

    fn retired(&self) -> io::Result<BTreeSet<u32>> {
        let keys = self.db.scan_prefix([RETIRED]).keys();
        keys.map(|key| {
            let number = key.map_err(to_io_error)?[1..].try_into();
            let number = number.map(u32::from_be_bytes);
            number.map_err(|_| malformed("a retired pack"))
        })
        .collect()
    }

    /// Returns the number and size of all blocks.
    pub(crate) fn blocks(&self) -> io::Result<BlockTotals> {
        match self.get(META_BLOCKS)? {
            None => Ok(BlockTotals::default()),
            Some(bytes) => {
                BlockTotals::from_bytes(&bytes).ok_or_else(|| malformed("the block count"))
            }
        }
    }

    /// Returns the number of commits so far.
    pub(crate) fn commits(&self) -> io::Result<u64> {
        match self.get(META_COMMITS)? {
            None => Ok(0),
            Some(bytes) => <[u8; 8]>::try_from(bytes)
                .map(u64::from_be_bytes)
                .map_err(|_| malformed("the number of commits")),
        }
    }

    /// Returns the location of the block with this multihash.
    pub(crate) fn locate(&self, multihash: &[u8]) -> io::Result<Option<Location>> {
        self.get(&block_key(multihash))?
            .map(|bytes| Location::from_bytes(&bytes).ok_or_else(|| malformed("a block")))
            .transpose()
    }

    /// Returns blocks and their locations, in the order of their multihashes, after one of them or from the first.
    pub(crate) fn block_page(&self, after: Option<&[u8]>) -> io::Result<Page> {
        let from = match after {
            Some(multihash) => Bound::Excluded(block_key(multihash)),
            None => Bound::Included(vec![BLOCK]),
        };
        let mut page = Page::default();
        let mut size = 0;
        for entry in self.db.range((from, Bound::Excluded(vec![BLOCK + 1]))) {
            let (key, location) = entry.map_err(to_io_error)?;
            if size >= PAGE_SIZE {
                page.has_more = true;
                break;
            }
            size += ENTRY_OVERHEAD + key.len() + location.len();
            page.entries.push((key[1..].to_vec(), location.to_vec()));
        }
        Ok(page)
    }

    pub(crate) fn value(&self, table: Table, key: &[u8]) -> io::Result<Option<Vec<u8>>> {
        self.get(&value_key(table, key))?
            .map(|record| self.read_value(table, key, &record))
            .transpose()
    }

    /// Returns the entries after a key, or the first ones.
    pub(crate) fn page(&self, table: Table, after: Option<&[u8]>) -> io::Result<Page> {
        let from = match after {
            Some(key) => Bound::Excluded(value_key(table, key)),
            None => Bound::Included(value_key(table, &[])),
        };
        let to = Bound::Excluded(vec![VALUE, table as u8 + 1]);
        let mut page = Page::default();
        let mut size = 0;
        for entry in self.db.range((from, to)) {
            let (key, record) = entry.map_err(to_io_error)?;
            if size >= PAGE_SIZE {
                page.has_more = true;
                break;
            }
            let key = key[2..].to_vec();
            let value = self.read_value(table, &key, &record)?;
            size += ENTRY_OVERHEAD + key.len() + value.len();
            page.entries.push((key, value));
        }
        Ok(page)
    }

    /// Applies all changes atomically and durably. Returns the new number of commits.
    pub(crate) fn commit(&self, changes: &Changes<'_>, disk: &Disk) -> io::Result<u64> {
        let commits = self.commits()? + 1;
        let mut batch = Batch::default();
        for (multihash, location) in &changes.blocks {
            batch.insert(block_key(multihash), location.to_bytes());
        }
        for multihash in &changes.removed {
            batch.remove(block_key(multihash));
        }
        for (number, len) in &changes.packs {
            batch.insert(pack_key(PACK, *number), &len.to_be_bytes());
        }
        for number in &changes.retired {
            batch.remove(pack_key(PACK, *number));
            batch.insert(pack_key(RETIRED, *number), &[]);
        }
        for number in &changes.deleted {
            batch.remove(pack_key(RETIRED, *number));
        }
        for Value { table, key, value } in changes.values.iter().copied() {
            let old = match self.get(&value_key(table, key))? {
                Some(record) => parts(&record)?.0,
                None => 0,
            };
            let new = insert_value(&mut batch, table, key, value);
            for part in new..old {
                batch.remove(part_key(table, key, part));
            }
        }
        batch.insert(META_SCHEMA, &SCHEMA.to_be_bytes());
        batch.insert(META_BLOCKS, &changes.total.to_bytes());
        batch.insert(META_COMMITS, &commits.to_be_bytes());
        self.apply(batch, disk)?;
        Ok(commits)
    }

    fn apply(&self, batch: Batch, disk: &Disk) -> io::Result<()> {
        disk.execute(|completion| {
            batch.write(&self.db).map_err(to_io_error)?;
            if completion == Completion::Whole {
                self.db.flush().map_err(to_io_error)?;
                // On Linux, sled flushes with `sync_file_range`, which syncs neither the length of the file nor the
                // cache of the drive.
                self.file.sync_all()?;
            }
            Ok(())
        })
    }

    fn get(&self, key: &[u8]) -> io::Result<Option<Vec<u8>>> {
        let found = self.db.get(key).map_err(to_io_error)?;
        Ok(found.map(|value| value.to_vec()))
    }

    /// Returns the value of a record, which contains the value or refers to its parts.
    fn read_value(&self, table: Table, key: &[u8], record: &[u8]) -> io::Result<Vec<u8>> {
        let (parts, size) = parts(record)?;
        if parts == 0 {
            return Ok(record[1..].to_vec());
        }
        let mut value = Vec::with_capacity(size);
        for part in 0..parts {
            let bytes = self
                .get(&part_key(table, key, part))?
                .ok_or_else(|| malformed("a value without its parts"))?;
            value.extend_from_slice(&bytes);
        }
        if value.len() != size {
            return Err(malformed("a value whose parts have another size"));
        }
        Ok(value)
    }
}

const RECORD_WHOLE: u8 = 0;
const RECORD_PARTS: u8 = 1;

/// Returns the number of parts (0 if the record contains the value), and the size of the value.
fn parts(record: &[u8]) -> io::Result<(u32, usize)> {
    match record.split_first() {
        Some((&RECORD_WHOLE, value)) => Ok((0, value.len())),
        Some((&RECORD_PARTS, size)) => {
            let size = size
                .try_into()
                .map(u32::from_be_bytes)
                .ok()
                .filter(|size| *size as usize <= VALUE_SIZE_MAX)
                .ok_or_else(|| malformed("the size of a value"))?;
            Ok((size.div_ceil(PART_SIZE_MAX as u32), size as usize))
        }
        _ => Err(malformed("a value")),
    }
}

/// Adds a value to a batch, and returns the number of its parts.
fn insert_value(batch: &mut Batch, table: Table, key: &[u8], value: Option<&[u8]>) -> u32 {
    let Some(value) = value else {
        batch.remove(value_key(table, key));
        return 0;
    };
    let mut record = Vec::with_capacity(1 + value.len().min(PART_SIZE_MAX));
    if value.len() <= PART_SIZE_MAX {
        record.push(RECORD_WHOLE);
        record.extend_from_slice(value);
        batch.insert(value_key(table, key), record);
        return 0;
    }
    let size = u32::try_from(value.len()).expect("a value is at most VALUE_SIZE_MAX");
    record.push(RECORD_PARTS);
    record.extend_from_slice(&size.to_be_bytes());
    batch.insert(value_key(table, key), record);
    let mut count = 0;
    for part in value.chunks(PART_SIZE_MAX) {
        batch.insert(part_key(table, key, count), part);
        count += 1;
    }
    count
}

fn block_key(multihash: &[u8]) -> Vec<u8> {
    [&[BLOCK], multihash].concat()
}

fn pack_key(kind: u8, number: u32) -> Vec<u8> {
    [&[kind], number.to_be_bytes().as_slice()].concat()
}

fn value_key(table: Table, key: &[u8]) -> Vec<u8> {
    [&[VALUE, table as u8], key].concat()
}

fn part_key(table: Table, key: &[u8], part: u32) -> Vec<u8> {
    let len = u16::try_from(key.len()).expect("a key is at most KEY_SIZE_MAX");
    [
        &[PART, table as u8],
        len.to_be_bytes().as_slice(),
        key,
        &part.to_be_bytes(),
    ]
    .concat()
}

/// Restricts files to their owner that sled creates as readable for everyone. (`snap.*`, which it creates later,
/// contain no values.)
fn restrict(dir: &Path) -> io::Result<()> {
    for (name, mode) in [("conf", 0o600), ("db", 0o600), ("blobs", 0o700)] {
        access::set_mode(dir.join(name), mode)?;
    }
    Ok(())
}

/// Refuses a clock before 1970, at which sled panics when it opens an index.
pub fn require_clock() -> Result<(), StoreError> {
    match SystemTime::now() < SystemTime::UNIX_EPOCH {
        true => Err(StoreError::Clock),
        false => Ok(()),
    }
}

fn config(dir: &Path) -> sled::Config {
    // Disable periodic flushes: only commits may make changes durable.
    sled::Config::new()
        .path(dir)
        .cache_capacity(CACHE_SIZE)
        .flush_every_ms(None)
}

/// Waits until the background threads of sled have closed the file of an index. Until then, they can write to its
/// directory.
pub(crate) fn wait_until_closed(file: &File) -> io::Result<()> {
    let began = Instant::now();
    while !locks::try_lock(file, Access::Exclusive)? {
        if began.elapsed() >= RELEASE_WAIT {
            return Err(OsError::WOULD_BLOCK.into());
        }
        std::thread::sleep(Duration::from_millis(2));
    }
    Ok(())
}

fn is_held(error: &sled::Error) -> bool {
    matches!(error, sled::Error::Io(e) if e.to_string().contains("could not acquire lock"))
}

fn to_io_error(error: sled::Error) -> io::Error {
    match error {
        sled::Error::Io(e) => e,
        // Removes the access of other users to the files of sled, which sled makes readable for everyone.
        // (`snap.*`, which it creates later, contain no values.)
        other => {
            tracing::debug!(error = %other, "sled refuses the index");
            let what = match other {
                sled::Error::Corruption { .. } => "it does not match its checksums",
                _ => "its format is unknown",
            };
            io::Error::new(io::ErrorKind::InvalidData, what)
        }
    }
}

fn malformed(what: &str) -> io::Error {
    io::Error::new(
        io::ErrorKind::InvalidData,
        format!("the index has a malformed record: {what}"),
    )
}
