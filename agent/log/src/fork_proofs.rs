//! Fork proofs of a home, about its own log and followed logs.

use std::{
    fs::{self, File},
    io::{self, Read},
    path::{Path, PathBuf},
};

use cid::Cid;
use data_encoding::HEXLOWER;
use protocol::log::{
    checkpoint::Origin,
    fork::{Blame, FORK_SIZE_MAX, Fork, Signer, UnverifiedFork},
    keys::origin_of,
};
use sha2::{Digest, Sha256};
use store::{Disk, log::LogReader};

use super::{
    LogError,
    paths::{make_dir, own_dir},
    state::key_history,
};

/// Maximum number of fork proofs to read per log.
const FORKS_READ_MAX: usize = 64;

/// Stored fork proof. It was verified before it was stored.
#[derive(Clone, Debug)]
pub struct StoredFork {
    pub origin: Origin,
    pub path: PathBuf,
    pub fork: UnverifiedFork,
    /// True if the proof accuses the log itself, from which the node then accepts no more entries. False if
    /// it accuses a witness or a revoked key.
    pub accuses_log: bool,
}

/// Returns all fork proofs of a home.
pub fn stored_forks(home: &Path) -> Result<Vec<StoredFork>, LogError> {
    let logs = home.join("log");
    let failed = |cause| LogError::io("read", &logs, cause);
    let listed = match fs::read_dir(&logs) {
        Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        listed => listed.map_err(failed)?,
    };
    let mut found = Vec::new();
    for one in listed {
        let dir = one.map_err(failed)?.path();
        let genesis = dir
            .file_name()
            .and_then(|name| name.to_str()?.parse::<Cid>().ok());
        if genesis.is_none() && dir != own_dir(home) {
            continue;
        }
        let proofs = read_forks(&dir)?;
        if proofs.is_empty() {
            continue;
        }
        let keys = match LogReader::open(&dir)? {
            Some(reader) => Some(key_history(&reader)?),
            None => None,
        };
        let origin = match (&keys, genesis) {
            (Some(keys), _) => keys.origin().clone(),
            (None, Some(genesis)) => origin_of(&genesis),
            (None, None) => continue,
        };
        let known: Vec<Signer> = keys
            .iter()
            .flat_map(|keys| keys.keys())
            .cloned()
            .map(Signer::Log)
            .collect();
        for (path, fork) in proofs {
            let verified = fork.clone().verify(&known).ok();
            let blame = verified
                .zip(keys.as_ref())
                .map(|(fork, keys)| fork.blame(keys));
            found.push(StoredFork {
                origin: origin.clone(),
                path,
                fork,
                accuses_log: blame == Some(Blame::Log),
            });
        }
    }
    found.sort_by(|a, b| a.path.cmp(&b.path));
    Ok(found)
}

/// Stores a fork proof permanently, next to the log in `dir`.
pub fn store(disk: &Disk, dir: &Path, fork: &Fork) -> io::Result<()> {
    make_dir(disk, dir)?;
    make_dir(disk, &dir.join("forks"))?;
    let text = fork.to_string();
    let name = HEXLOWER.encode(&Sha256::digest(&text)[..16]);
    let path = dir.join("forks").join(format!("{name}.txt"));
    disk.replace(&path, text.as_bytes())
}

/// Stores a fork proof about the node's own log, in the same place as proofs from members.
pub(crate) fn store_own(home: &Path, fork: &Fork) -> Result<(), LogError> {
    store(&Disk::default(), &own_dir(home), fork)
        .map_err(|cause| LogError::io("keep a fork proof in", &own_dir(home), cause))
}

/// Returns true if a file is complete, and not a temporary one that is being written or was left by a crash.
pub(crate) fn is_complete(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "txt")
}

/// Returns the fork proofs next to a log, with their files. Skips invalid ones.
pub fn read_forks(dir: &Path) -> Result<Vec<(PathBuf, UnverifiedFork)>, LogError> {
    let dir = dir.join("forks");
    let failed = |cause| LogError::io("use", &dir, cause);
    let listed = match fs::read_dir(&dir) {
        Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        listed => listed.map_err(failed)?,
    };
    let mut found = Vec::new();
    for file in listed.take(FORKS_READ_MAX) {
        let path = file.map_err(failed)?.path();
        if !is_complete(&path) {
            continue;
        }
        let mut text = Vec::new();
        File::open(&path)
            .and_then(|file| file.take(FORK_SIZE_MAX as u64 + 1).read_to_end(&mut text))
            .map_err(failed)?;
        match UnverifiedFork::parse(&text) {
            Ok(fork) => found.push((path, fork)),
            Err(error) => tracing::warn!(path = %path.display(), %error, "not a fork proof"),
        }
    }
    found.sort_by(|a, b| a.0.cmp(&b.0));
    Ok(found)
}
