//! Keeps the last cosignature of each witness for the own log. The log itself drops cosignatures when it grows.

use std::{
    fs,
    io::{self, Write},
    path::{Path, PathBuf},
};

use data_encoding::HEXLOWER;
use protocol::{
    block::sha256,
    log::{
        checkpoint::{SignedCheckpoint, UnverifiedCheckpoint},
        cosignature::{self, CosignerKey},
        policy::Policy,
        tree,
    },
};
use store::{Disk, log::LogReader};

use super::{key_history, paths::make_dir};

/// Returns the latest time, in seconds since 1970, since which a quorum of witnesses has cosigned this log.
#[must_use]
pub fn last_quorum_s(home: &Path, reader: &LogReader, policy: &Policy) -> Option<u64> {
    let witnesses = policy.witnesses().iter();
    let times: Vec<_> = witnesses
        .map(|witness| last_time_s(home, reader, &witness.key))
        .collect();
    let is_quorum = |since: &u64| policy.is_quorum(|witness| times[witness] >= Some(*since));
    times.iter().flatten().copied().filter(is_quorum).max()
}

/// Keeps a checkpoint that a witness has cosigned. Does not sync it: without the file, the cosignature only looks older.
pub(crate) fn keep(
    home: &Path,
    witness: &CosignerKey,
    checkpoint: &SignedCheckpoint,
) -> io::Result<()> {
    make_dir(&Disk::default(), &directory(home))?;
    let mut new = tempfile::NamedTempFile::new_in(directory(home))?;
    new.write_all(checkpoint.to_string().as_bytes())?;
    system::files::persist(new.into_temp_path(), file(home, witness))
}

/// Ignores a checkpoint that is not an earlier state of this log.
fn last_time_s(home: &Path, reader: &LogReader, witness: &CosignerKey) -> Option<u64> {
    let kept = UnverifiedCheckpoint::parse(&fs::read(file(home, witness)).ok()?).ok()?;
    let checkpoint = kept.checkpoint_unverified();
    if checkpoint.size() > reader.head().size
        || checkpoint.origin() != key_history(reader).ok()?.origin()
    {
        return None;
    }
    let node = |level, index| reader.node(level, index);
    let root = tree::root(checkpoint.size(), node).ok()?;
    cosignature::verify(kept.note(), witness)
        .ok()
        .filter(|_| root == *checkpoint.root())
}

fn directory(home: &Path) -> PathBuf {
    home.join("log").join("cosignatures")
}

fn file(home: &Path, witness: &CosignerKey) -> PathBuf {
    let name = HEXLOWER.encode(&sha256(witness.to_string().as_bytes())[..16]);
    directory(home).join(format!("{name}.txt"))
}
