//! Keeps each cosigned checkpoint of a log for good, so that a witnessed time stays witnessed.
//!
//! The file `witnessed` in the directory of the log has one note in Base64 on each line. A record begins with its line
//! break, so a torn write spoils no later record.

use std::{
    fs::File,
    io::{self, BufRead, BufReader, Read, Seek, SeekFrom, Write},
    iter,
    path::Path,
};

use data_encoding::BASE64;
use protocol::log::{
    checkpoint::{CHECKPOINT_SIZE_MAX, UnverifiedCheckpoint},
    policy::Policy,
    tree,
};
use store::{
    Disk,
    backing::{self, Lease},
    log::LogReader,
    private_file,
};
use system::locks::{self, Access};

use super::{
    LogError,
    state::key_history,
    witnessed_times::{Cosignature, WitnessedTimes},
};

const FILE: &str = "witnessed";
const LINE_LEN_MAX: u64 = 2 * CHECKPOINT_SIZE_MAX as u64;
/// Number of bytes at the end of the file that [`recent`] reads.
const RECENT_LEN: u64 = 256 << 10;
/// Number of bytes at the end of the file in which [`append`] looks for the same witnesses.
const REPETITION_LEN: u64 = 16 << 10;

/// Keeps a checkpoint, unless it adds no witness to a recent one. Verifies nothing. Durable on return.
pub fn append(dir: &Path, note: &[u8]) -> Result<(), LogError> {
    let checkpoint = UnverifiedCheckpoint::parse(note)?;
    let mut new = Cosignature::all_of(&checkpoint);
    if new.is_empty() {
        return Ok(());
    }
    let path = dir.join(FILE);
    let failed = |cause| LogError::io("write", &path, cause);
    let _lease = Lease::wait(&path.with_extension("lock")).map_err(failed)?;
    let mut file = private_file()
        .read(true)
        .create(true)
        .append(true)
        .open(&path)
        .map_err(failed)?;
    locks::lock(&file, Access::Exclusive).map_err(failed)?;
    let mut is_first = true;
    for kept in read_end(dir, REPETITION_LEN)? {
        let kept = kept?;
        is_first = false;
        if kept.checkpoint_unverified() == checkpoint.checkpoint_unverified() {
            let old = Cosignature::all_of(&kept);
            new.retain(|one| old.iter().all(|old| old.key_id() != one.key_id()));
        }
    }
    if new.is_empty() {
        return Ok(());
    }
    file.write_all(format!("\n{}", BASE64.encode(note)).as_bytes())
        .map_err(failed)?;
    Disk::default()
        .sync_data_before(&file, &path)
        .map_err(failed)?;
    if is_first {
        Disk::default().sync_dir_before(dir).map_err(failed)?;
    }
    backing::commit(dir).map_err(failed)
}

/// Iterates over all checkpoints in the order of their arrival. Skips damaged ones.
pub fn read(
    dir: &Path,
) -> Result<impl Iterator<Item = Result<UnverifiedCheckpoint, LogError>> + use<>, LogError> {
    read_end(dir, u64::MAX)
}

/// Returns the last few hundred checkpoints.
pub fn recent(dir: &Path) -> Result<Vec<UnverifiedCheckpoint>, LogError> {
    read_end(dir, RECENT_LEN)?.collect()
}

/// Returns all kept cosignatures and those of the note `head`, sorted.
pub fn cosignatures(dir: &Path, head: &[u8]) -> Result<Vec<Cosignature>, LogError> {
    let mut all = Cosignature::all_of(&UnverifiedCheckpoint::parse(head)?);
    for checkpoint in read(dir)? {
        all.extend(Cosignature::all_of(&checkpoint?));
    }
    all.sort_unstable();
    all.dedup();
    Ok(all)
}

impl WitnessedTimes {
    /// Verifies the kept cosignatures of the log in a directory.
    pub fn read(policy: &Policy, dir: &Path, log: &LogReader) -> Result<Self, LogError> {
        let all = cosignatures(dir, &log.head().note)?;
        let root = |size| tree::root(size, |level, index| log.node(level, index)).ok();
        Ok(Self::verify(policy, key_history(log)?.origin(), &all, root))
    }
}

fn read_end(
    dir: &Path,
    len: u64,
) -> Result<impl Iterator<Item = Result<UnverifiedCheckpoint, LogError>> + use<>, LogError> {
    let path = dir.join(FILE);
    let open = || -> io::Result<_> {
        let mut file = BufReader::new(File::open(&path)?);
        let start = file.get_ref().metadata()?.len().saturating_sub(len);
        file.seek(SeekFrom::Start(start))?;
        file.skip_until(b'\n')?;
        Ok(file)
    };
    let mut file = match open() {
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => None,
        opened => Some(opened.map_err(|cause| LogError::io("read", &path, cause))?),
    };
    Ok(iter::from_fn(move || {
        let next = next_record(file.as_mut()?);
        if next.is_err() {
            file = None;
        }
        next.map_err(|cause| LogError::io("read", &path, cause))
            .transpose()
    }))
}

fn next_record(file: &mut BufReader<File>) -> io::Result<Option<UnverifiedCheckpoint>> {
    let mut line = Vec::new();
    while file
        .by_ref()
        .take(LINE_LEN_MAX)
        .read_until(b'\n', &mut line)?
        > 0
    {
        // A power failure can leave zeros in place of the next record.
        let record = line
            .split(|byte| matches!(byte, b'\n' | 0))
            .next()
            .unwrap_or_default();
        if let Ok(note) = BASE64.decode(record)
            && let Ok(checkpoint) = UnverifiedCheckpoint::parse(&note)
        {
            return Ok(Some(checkpoint));
        }
        line.clear();
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keeps_each_witness_once_and_survives_a_torn_write() {
        let dir = tempfile::tempdir().expect("creates");
        let add = |size: u64, witness: u8| {
            let root = BASE64.encode(&[1; 32]);
            let note = format!(
                "log\n{size}\n{root}\n\n\u{2014} w {}\n",
                BASE64.encode(&[witness; 76])
            );
            append(dir.path(), note.as_bytes()).expect("appends");
        };
        for witness in [1, 1, 2] {
            add(5, witness);
        }
        let mut file = File::options()
            .append(true)
            .open(dir.path().join(FILE))
            .expect("opens");
        file.write_all(b"\0\0\nbG9nCj").expect("writes");
        add(6, 1);
        let kept = recent(dir.path()).expect("reads");
        assert_eq!(
            Vec::from_iter(kept.iter().map(|one| one.checkpoint_unverified().size())),
            [5, 5, 6]
        );
    }
}
