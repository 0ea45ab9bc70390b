//! Adds entries that come from others to a log on this disk: to a copy, or to an own log that has lost them.
//!
//! Only signatures of the log count. Entries become readable with their checkpoint, once all have arrived.

use std::{
    io::{self, BufReader, Read, Seek, Write},
    path::Path,
};

use protocol::log::{
    chain::Chain,
    checkpoint::{CheckpointError, SignedCheckpoint, UnverifiedCheckpoint},
};
use store::log::{LogReader, LogWriter};

use crate::{
    LogError,
    excerpt::Excerpt,
    key_history,
    state::{continue_chain, is_control},
};

/// Size in bytes up to which a download waits in memory.
const SPOOL_MEMORY_MAX: usize = 1 << 20;
/// Number of downloaded entries that are staged at once.
const BATCH_LEN: u64 = 4096;

/// Signatures that stay on a stored checkpoint.
#[derive(Clone, Copy, Debug)]
pub enum Keep {
    All,
    /// Strangers can add any number of others.
    OnlyOwn,
}

/// Stages the entries that somebody offers. Returns the index of the first one that the log lacks.
///
/// Writes nothing unless the excerpt has a signed entry beyond the stored checkpoint.
pub fn take(directory: &Path, excerpt: &Excerpt) -> Result<u64, LogError> {
    let (mut writer, mut staged) = LogWriter::open(directory, is_control)?;
    let size = writer.size();
    let offered = excerpt.entries_from(size.max(excerpt.first));
    let start = excerpt.first.saturating_sub(size);
    if offered.is_empty() || start > staged.len() as u64 {
        return Ok(size);
    }

    let start = start as usize;
    let pairs = staged[start..].iter().zip(offered);
    let same = pairs.take_while(|(old, new)| old == new).count();
    // An excerpt that only repeats staged entries must not cut off later ones.
    let mut needed = start + same;
    if same < offered.len() {
        staged.truncate(start);
        staged.extend_from_slice(offered);
        needed += 1;
    }

    let mut chain = chain_of(writer.reader()?.as_ref())?;
    let valid = continue_chain(&mut chain, staged, u64::MAX)?;
    let checkpoint = &excerpt.checkpoint;
    let Some(chain) = chain.filter(|chain| valid.len() >= needed && is_of(chain, checkpoint))
    else {
        return Ok(size);
    };

    let missing = excerpt.size().saturating_sub(size);
    let (covered, later) = valid.split_at(valid.len().min(missing as usize));
    for entries in [covered, later].into_iter().filter(|all| !all.is_empty()) {
        writer.stage(entries)?;
        publish(&mut writer, &chain, checkpoint, Keep::OnlyOwn)?;
    }
    Ok(writer.size())
}

/// Fetches all entries up to a checkpoint, and returns it if it is now that of the log. `ask` returns entries from an index on.
///
/// The entries wait outside the log, so that a slow source blocks no other.
pub fn download<E: From<LogError>>(
    directory: &Path,
    checkpoint: &UnverifiedCheckpoint,
    keep: Keep,
    mut ask: impl FnMut(u64) -> Result<Vec<Vec<u8>>, E>,
) -> Result<Option<SignedCheckpoint>, E> {
    let failed = |cause| LogError::io("keep entries in", directory, cause);
    let size = checkpoint.checkpoint_unverified().size();
    let mut chain = chain_of(open(directory)?.as_ref())?;
    let first = chain.as_ref().map_or(0, Chain::next);
    let mut spool = tempfile::spooled_tempfile_in(SPOOL_MEMORY_MAX, directory);

    let mut next = first;
    while next < size {
        let entries = continue_chain(&mut chain, ask(next)?, size - next)?;
        if entries.is_empty() || !chain.as_ref().is_some_and(|chain| is_of(chain, checkpoint)) {
            return Ok(None);
        }
        spool.write_all(&with_lengths(&entries)).map_err(failed)?;
        next += entries.len() as u64;
    }
    let Some(chain) = chain else {
        return Ok(None);
    };

    spool.rewind().map_err(failed)?;
    let mut spool = BufReader::new(spool);
    let (mut writer, _) = LogWriter::open(directory, is_control).map_err(LogError::from)?;
    if writer.size() >= size {
        return Ok(None);
    }
    // Another source can have brought some meanwhile.
    for _ in first..writer.size() {
        read_entry(&mut spool).map_err(failed)?;
    }
    while writer.size() < size {
        let batch = (0..BATCH_LEN.min(size - writer.size())).map(|_| read_entry(&mut spool));
        let batch: Vec<_> = batch.collect::<Result<_, _>>().map_err(failed)?;
        writer.stage(&batch).map_err(LogError::from)?;
    }
    Ok(publish(&mut writer, &chain, checkpoint, keep)?)
}

/// Creates the directory of a copy, or repairs it after a crash. Returns `None` before its first checkpoint.
pub fn open(directory: &Path) -> Result<Option<LogReader>, LogError> {
    Ok(LogWriter::open(directory, is_control)?.0.reader()?)
}

fn chain_of(log: Option<&LogReader>) -> Result<Option<Chain>, LogError> {
    Ok(log.map(key_history).transpose()?.map(Chain::resume))
}

fn is_of(chain: &Chain, checkpoint: &UnverifiedCheckpoint) -> bool {
    chain.keys().origin() == checkpoint.checkpoint_unverified().origin()
}

/// Publishes a checkpoint if it is signed, and covers exactly the staged entries.
fn publish(
    writer: &mut LogWriter,
    chain: &Chain,
    checkpoint: &UnverifiedCheckpoint,
    keep: Keep,
) -> Result<Option<SignedCheckpoint>, LogError> {
    let stated = checkpoint.checkpoint_unverified();
    if (stated.size(), *stated.root()) != (writer.size(), writer.root()) {
        return Ok(None);
    }
    let Ok((key, signed)) = chain.keys().verify(checkpoint) else {
        return Ok(None);
    };

    let signed = match keep {
        Keep::All => signed,
        Keep::OnlyOwn => signed.only(key).map_err(CheckpointError::from)?,
    };
    writer.publish(signed.to_string().as_bytes())?;
    Ok(Some(signed))
}

fn with_lengths(entries: &[Vec<u8>]) -> Vec<u8> {
    let mut bytes = Vec::new();
    for entry in entries {
        bytes.extend(entry.len().to_ne_bytes());
        bytes.extend(entry);
    }
    bytes
}

fn read_entry(spool: &mut impl Read) -> io::Result<Vec<u8>> {
    let mut len = [0; size_of::<usize>()];
    spool.read_exact(&mut len)?;
    let mut entry = vec![0; usize::from_ne_bytes(len)];
    spool.read_exact(&mut entry)?;
    Ok(entry)
}
