//! Files with the changes of rounds: one for each round, and from the first short promise on, packs.
//!
//! A pack begins with a slot for each of its rounds, which has an offset and a length. Changes are only appended. A torn write
//! does no harm: the round is signed afterwards, and a reader checks the digest in its entry.

use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
};

use store::{Disk, backing, private_file};
use system::files::FileExt;
use tlog::statement::stored::digest;

use crate::{
    DeliveryError, files,
    format::round::{CHANGES_SIZE_MAX, Changes, Round},
};

const FILES_PER_DIRECTORY: u64 = 1000;
const ROUNDS_PER_PACK: u64 = 256;
const SLOT_LEN: u64 = 16;
pub(crate) const SLOTS_LEN: u64 = ROUNDS_PER_PACK * SLOT_LEN;

/// Returns the changes of a round, unless they are missing or damaged.
pub(super) fn read(directory: &Path, round: &Round) -> Result<Option<Vec<u8>>, DeliveryError> {
    let is_true = |bytes: &Vec<u8>| digest(bytes) == round.changes;
    match read_packed(directory, round.seq)?.filter(is_true) {
        None => Ok(files::read(&single_path(directory, round.seq))?.filter(is_true)),
        packed => Ok(packed),
    }
}

/// Returns the bytes that were last written for an index.
pub fn read_unverified(directory: &Path, seq: u64) -> Result<Option<Vec<u8>>, DeliveryError> {
    match read_packed(directory, seq)? {
        None => files::read(&single_path(directory, seq)),
        packed => Ok(packed),
    }
}

pub(super) fn has(directory: &Path, seq: u64) -> bool {
    matches!(locate(&pack_path(directory, seq), seq), Ok(Some(_)))
        || single_path(directory, seq).exists()
}

/// Returns the file in which the changes of a round are, or should be.
pub(super) fn path(directory: &Path, seq: u64) -> PathBuf {
    let single = single_path(directory, seq);
    if uses_packs(directory, seq) && !single.exists() {
        pack_path(directory, seq)
    } else {
        single
    }
}

/// Durable on return.
pub fn write(directory: &Path, seq: u64, bytes: &[u8]) -> Result<(), DeliveryError> {
    if !uses_packs(directory, seq) && !Changes::parse(bytes).is_ok_and(|one| !one.fresh.is_empty())
    {
        return files::write(&single_path(directory, seq), bytes);
    }
    let path = pack_path(directory, seq);
    // Taking a lease can replace the pack with a newer one.
    let lock = backing::of(&path).map_or(path.clone(), |_| directory.join("changes/packs.lock"));
    let _lock = files::lock(&lock)?;
    let append = || -> io::Result<()> {
        let file = private_file().create(true).truncate(false).open(&path)?;
        let size = file.metadata()?.len();
        if size == 0 {
            Disk::default().sync_dir(&directory.join("changes"))?;
        }
        let offset = size.max(SLOTS_LEN);
        let slot = [offset, bytes.len() as u64].map(u64::to_be_bytes);
        file.write_all_at(bytes, offset)?;
        file.write_all_at(slot.as_flattened(), seq % ROUNDS_PER_PACK * SLOT_LEN)?;
        backing::of(&path).map_or_else(|| file.sync_data(), |it| it.commit(&path))
    };
    append().map_err(DeliveryError::io("write", &path))
}

/// Returns true if any round has had a short promise.
pub(crate) fn has_packs(directory: &Path) -> bool {
    let mut entries = fs::read_dir(directory.join("changes"))
        .into_iter()
        .flatten()
        .flatten();
    entries.any(|entry| entry.path().extension().is_some_and(|one| one == "pack"))
}

fn uses_packs(directory: &Path, seq: u64) -> bool {
    [seq, seq.saturating_sub(ROUNDS_PER_PACK)]
        .iter()
        .any(|seq| pack_path(directory, *seq).exists())
}

fn read_packed(directory: &Path, seq: u64) -> Result<Option<Vec<u8>>, DeliveryError> {
    let path = pack_path(directory, seq);
    let read = || -> io::Result<_> {
        let Some((file, offset, len)) = locate(&path, seq)? else {
            return Ok(None);
        };
        let mut bytes = vec![0; len];
        file.read_exact_at(&mut bytes, offset)?;
        Ok(Some(bytes))
    };
    read().map_err(DeliveryError::io("read", &path))
}

/// Opens a pack, and returns the offset and length in a slot, if they lie within the file.
fn locate(path: &Path, seq: u64) -> io::Result<Option<(File, u64, usize)>> {
    let file = match File::open(path) {
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => return Ok(None),
        opened => opened?,
    };
    let size = file.metadata()?.len();
    if size < SLOTS_LEN {
        return Ok(None);
    }
    let mut slot = [[0; 8]; 2];
    file.read_exact_at(slot.as_flattened_mut(), seq % ROUNDS_PER_PACK * SLOT_LEN)?;
    let [offset, len] = slot.map(u64::from_be_bytes);
    let fits = offset.saturating_add(len) <= size;
    let len = usize::try_from(len).unwrap_or(0);
    Ok((fits && (1..=CHANGES_SIZE_MAX).contains(&len)).then_some((file, offset, len)))
}

fn pack_path(directory: &Path, seq: u64) -> PathBuf {
    directory.join(format!("changes/{}.pack", seq / ROUNDS_PER_PACK))
}

fn single_path(directory: &Path, seq: u64) -> PathBuf {
    directory.join(format!("changes/{}/{seq}", seq / FILES_PER_DIRECTORY))
}
