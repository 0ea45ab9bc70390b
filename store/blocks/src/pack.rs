//! Packs: append-only files of blocks, each of which is a valid CAR file without roots.
//!
//! A pack that is not in the index contains no committed blocks.

use std::{
    collections::{BTreeMap, VecDeque},
    fs::File,
    io::{self, Read},
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
    time::SystemTime,
};

use cid::Cid;
use protocol::block::{Block, FOREIGN_BLOCK_SIZE_MAX};
use system::files::FileExt;

use crate::{
    disk::{Disk, private_file},
    error::{StoreError, io_error},
    index::{Location, Packs, checksum},
    limits::PENDING_BLOCKS_MAX,
};

/// Start of each pack: the CARv1 header `{roots: [], version: 1}`.
pub(crate) const HEADER: [u8; 18] = *b"\x11\xa2\x65roots\x80\x67version\x01";
/// Maximum length of a CID in a frame, in bytes.
const CID_SIZE_MAX: usize = 128;
/// Maximum number of packs that are kept open for reading.
const OPEN_PACKS_MAX: usize = 16;
/// Maximum number of files in the directory of packs.
const PACKS_MAX: usize = 1 << 20;

pub(crate) fn pack_path(dir: &Path, number: u32) -> PathBuf {
    dir.join(format!("{number:08}.car"))
}

/// Returns the bytes before a block: the length of the CID and the block, and the CID.
pub(crate) fn frame_head(cid: &Cid, size: usize) -> Vec<u8> {
    let cid = cid.to_bytes();
    let mut buffer = unsigned_varint::encode::u64_buffer();
    let mut head = unsigned_varint::encode::u64((cid.len() + size) as u64, &mut buffer).to_vec();
    head.extend_from_slice(&cid);
    head
}

/// Returns the current time in hours since 1970.
pub(crate) fn hour() -> u32 {
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
    let hours = now.map_or(0, |now| now.as_secs() / 3600);
    u32::try_from(hours).unwrap_or(u32::MAX)
}

/// Handling of uncommitted data in packs.
#[derive(Debug)]
pub(crate) enum Uncommitted<'a> {
    /// Leave it in place. Readers ignore it.
    Ignore,
    Remove,
    /// Keep the complete blocks in it and return them, so that the next commit includes them.
    Salvage(&'a mut Vec<Salvaged>),
}

/// A block that is in a pack, but not in the index yet.
#[derive(Clone, Debug)]
pub(crate) struct StagedBlock {
    pub(crate) cid: Cid,
    pub(crate) location: Location,
    /// True if the block replaces a damaged copy, which the index counts already.
    pub(crate) replaces: bool,
}

/// Uncommitted blocks at the end of a pack.
#[derive(Debug)]
pub(crate) struct Salvaged {
    pub(crate) pack: u32,
    /// Length of the pack up to the end of the last block.
    pub(crate) len: u64,
    pub(crate) blocks: Vec<StagedBlock>,
}

/// Checks every pack against its durable length, and handles uncommitted data and packs as `beyond` says.
///
/// # Errors
/// Fails if a pack is missing, truncated or not a pack, or if there is one that no crash can leave.
pub(crate) fn recover(
    dir: &Path,
    packs: &Packs,
    disk: &Disk,
    mut uncommitted: Uncommitted<'_>,
) -> Result<(), StoreError> {
    let files = list_packs(dir)?;
    let next = packs.next();
    for (number, path) in files.range(..next) {
        if packs.lengths.contains_key(number) {
            continue;
        }
        if !packs.retired.contains(number) {
            let what = "the index lists later packs, but not this one".to_owned();
            return Err(damaged(path, what));
        }
        if !matches!(uncommitted, Uncommitted::Ignore) {
            disk.remove(path).map_err(|e| io_error("remove", path, e))?;
        }
    }
    for (&number, &len) in &packs.lengths {
        let path = pack_path(dir, number);
        // Only the last pack can have new blocks at its end. In others, these are blocks that a prune has moved.
        match &mut uncommitted {
            Uncommitted::Salvage(_) if number + 1 < next => {
                recover_pack(&path, number, len, disk, &mut Uncommitted::Remove)?;
            }
            uncommitted => recover_pack(&path, number, len, disk, uncommitted)?,
        }
    }
    let mut is_consecutive = true;
    for (expected, (_, path)) in (next..).zip(files.range(next..)) {
        match &mut uncommitted {
            Uncommitted::Ignore => continue,
            Uncommitted::Remove => {}
            // Uncommitted packs are numbered without gaps.
            Uncommitted::Salvage(found) if is_consecutive && *path == pack_path(dir, expected) => {
                if salvage_pack(path, expected, disk, found)? {
                    continue;
                }
                is_consecutive = false;
            }
            Uncommitted::Salvage(_) => {}
        }
        tracing::info!(path = %path.display(), "uncommitted pack removed");
        disk.remove(path).map_err(|e| io_error("remove", path, e))?;
    }
    Ok(())
}

/// Keeps the complete blocks of a pack that is not in the index. Returns false if there are none.
fn salvage_pack(
    path: &Path,
    number: u32,
    disk: &Disk,
    found: &mut Vec<Salvaged>,
) -> Result<bool, StoreError> {
    let begin = HEADER.len() as u64;
    let file = private_file().read(true).open(path);
    let file = file.map_err(|e| io_error("open", path, e))?;
    let mut header = [0; HEADER.len()];
    if file.read_exact_at(&mut header, 0).is_err() || header != HEADER {
        return Ok(false);
    }
    let salvaged = salvage(&file, number, begin);
    let len = salvaged.len;
    if len == begin {
        return Ok(false);
    }
    found.push(salvaged);
    disk.truncate(&file, len)
        .map_err(|e| io_error("truncate", path, e))?;
    Ok(true)
}

fn recover_pack(
    path: &Path,
    number: u32,
    mut len: u64,
    disk: &Disk,
    uncommitted: &mut Uncommitted<'_>,
) -> Result<(), StoreError> {
    let mut file = private_file()
        .read(true)
        .write(!matches!(uncommitted, Uncommitted::Ignore))
        .open(path)
        .map_err(|e| match e.kind() {
            io::ErrorKind::NotFound => damaged(path, "it is missing".to_owned()),
            _ => io_error("open", path, e),
        })?;
    let found = file
        .metadata()
        .map_err(|e| io_error("read", path, e))?
        .len();
    if found < len {
        return Err(damaged(
            path,
            format!("it has only {found} of {len} durable bytes"),
        ));
    }
    let mut header = [0; HEADER.len()];
    file.read_exact(&mut header)
        .map_err(|e| io_error("read", path, e))?;
    if header != HEADER {
        return Err(damaged(path, "it is not a pack".to_owned()));
    }
    if let Uncommitted::Salvage(all) = uncommitted
        && found > len
    {
        let salvaged = salvage(&file, number, len);
        if salvaged.len > len {
            len = salvaged.len;
            all.push(salvaged);
        }
    }
    if found > len && !matches!(uncommitted, Uncommitted::Ignore) {
        tracing::info!(path = %path.display(), bytes = found - len, "uncommitted bytes removed");
        disk.truncate(&file, len)
            .map_err(|e| io_error("truncate", path, e))?;
    }
    Ok(())
}

/// Finds the complete blocks from an offset on, up to the first one that is truncated or damaged.
fn salvage(file: &File, pack: u32, offset: u64) -> Salvaged {
    let mut salvaged = Salvaged {
        pack,
        len: offset,
        blocks: Vec::new(),
    };
    while salvaged.blocks.len() < PENDING_BLOCKS_MAX
        && let Some((block, next)) = frame(file, salvaged.len)
    {
        let size = u32::try_from(block.bytes().len()).expect("a block is at most 2 MiB");
        let location = Location {
            pack,
            offset: next - u64::from(size),
            size,
            codec: block.cid().codec(),
            checksum: Some(checksum(block.bytes())),
            hour: hour(),
        };
        let cid = *block.cid();
        salvaged.blocks.push(StagedBlock {
            cid,
            location,
            replaces: false,
        });
        salvaged.len = next;
    }
    salvaged
}

/// Reads the block in the frame at an offset, and also returns the offset of the next frame.
fn frame(file: &File, offset: u64) -> Option<(Block, u64)> {
    let mut start = [0; 10];
    let mut filled = 0;
    while filled < start.len() {
        match file
            .read_at(&mut start[filled..], offset + filled as u64)
            .ok()?
        {
            0 => break,
            read => filled += read,
        }
    }
    let (len, rest) = unsigned_varint::decode::usize(&start[..filled]).ok()?;
    if len > FOREIGN_BLOCK_SIZE_MAX + CID_SIZE_MAX {
        return None;
    }
    let begin = offset + (filled - rest.len()) as u64;
    let mut body = vec![0; len];
    file.read_exact_at(&mut body, begin).ok()?;
    let mut bytes = body.as_slice();
    let cid = Cid::read_bytes(&mut bytes).ok()?;
    let block = Block::verify(cid, bytes.to_vec()).ok()?;
    Some((block, begin + len as u64))
}

/// Lists the files of packs by their number.
pub(crate) fn list_packs(dir: &Path) -> Result<BTreeMap<u32, PathBuf>, StoreError> {
    let mut found = BTreeMap::new();
    for entry in std::fs::read_dir(dir)
        .map_err(|e| io_error("read", dir, e))?
        .take(PACKS_MAX)
    {
        let entry = entry.map_err(|e| io_error("read", dir, e))?;
        let name = entry.file_name();
        let number = name
            .to_str()
            .and_then(|name| name.strip_suffix(".car"))
            .and_then(|digits| digits.parse::<u32>().ok());
        if let Some(number) = number {
            found.insert(number, entry.path());
        }
    }
    Ok(found)
}

/// Returns true if a directory contains any pack.
pub(crate) fn has_packs(dir: &Path) -> Result<bool, StoreError> {
    Ok(!list_packs(dir)?.is_empty())
}

/// Reads blocks from packs, and keeps a few packs open.
#[derive(Debug)]
pub(crate) struct PackFiles {
    dir: PathBuf,
    open: Mutex<VecDeque<(u32, Arc<File>)>>,
}

impl PackFiles {
    pub(crate) fn new(dir: PathBuf) -> Self {
        Self {
            dir,
            open: Mutex::default(),
        }
    }

    /// Reads the bytes at a location. `buffer` receives their number, and returns a vector to store them in.
    ///
    /// # Errors
    /// Fails if the pack cannot be read, or ends before the block.
    pub(crate) fn read(
        &self,
        location: &Location,
        buffer: impl FnOnce(usize) -> Vec<u8>,
    ) -> Result<Vec<u8>, StoreError> {
        let path = pack_path(&self.dir, location.pack);
        let size = location.size as usize;
        if size > FOREIGN_BLOCK_SIZE_MAX {
            return Err(damaged(
                &path,
                format!("the index lists a block of {size} bytes in it, which is too large"),
            ));
        }
        let file = self.file(location.pack)?;
        let mut bytes = buffer(size);
        bytes.resize(size, 0);
        file.read_exact_at(&mut bytes, location.offset)
            .map_err(|e| match e.kind() {
                io::ErrorKind::UnexpectedEof => damaged(
                    &path,
                    format!(
                        "the index lists a block at offset {}, after its end",
                        location.offset
                    ),
                ),
                _ => io_error("read", &path, e),
            })?;
        Ok(bytes)
    }

    /// Lets the next read open a pack anew. Returns false if it was not open.
    pub(crate) fn close(&self, number: u32) -> bool {
        let mut open = self.open.lock().expect("no panic while it is held");
        let place = open.iter().position(|(own, _)| *own == number);
        place.and_then(|place| open.remove(place)).is_some()
    }

    fn file(&self, number: u32) -> Result<Arc<File>, StoreError> {
        let mut open = self.open.lock().expect("no panic while it is held");
        if let Some(place) = open.iter().position(|(n, _)| *n == number) {
            let found = open.remove(place).expect("it was just found");
            open.push_front(found);
        } else {
            let path = pack_path(&self.dir, number);
            let file = File::open(&path).map_err(|e| match e.kind() {
                io::ErrorKind::NotFound => damaged(&path, "it is missing".to_owned()),
                _ => io_error("open", &path, e),
            })?;
            open.truncate(OPEN_PACKS_MAX - 1);
            open.push_front((number, Arc::new(file)));
        }
        Ok(open[0].1.clone())
    }
}

fn damaged(path: &Path, what: String) -> StoreError {
    StoreError::Damaged {
        path: path.to_owned(),
        what,
    }
}
