//! Continues the log of a lost home from the copies of its members, with the recovery key.
//!
//! If anybody has an entry that the new home lacks, the next entry contradicts it. So all members must hand over their
//! copies first. The old key signs nothing here: if a member lies, its proof involves a former key, and does not count
//! against the log.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
};

use protocol::log::{
    checkpoint::UnverifiedCheckpoint,
    entry::{Action, Outcome, UnverifiedEntry},
    keys::{origin_of, recovery_commitment},
};
use snapshot::{
    home::{Home, log_keys::read_log_key},
    progress::Progress,
};
use store::log::LogReader;
use system::files;
use tlog::{
    LogError, OwnLog, Recorded, entries_with, key_history, now_ms, open_own,
    paths::own_dir,
    replica::{self, Keep},
};

use super::{NewHome, RecoveryError};
use crate::{
    holder::settings::create_directory,
    holding::{RecoveredOwner, Recovery},
};

/// Maximum number of entries of a log. A peer could invent an endless one.
const ENTRIES_MAX: u64 = 1 << 24;

/// Copy of a log that no member can contradict. Dropping it deletes the fetched copies.
#[derive(Debug)]
pub struct ConfirmedLog {
    scratch: PathBuf,
    longest: PathBuf,
}

impl ConfirmedLog {
    /// Fetches the log of the node `owner` from the first peer, and the same log from the others.
    ///
    /// # Errors
    /// The recovery key does not fit, or somebody who was not asked can have later entries.
    pub fn fetch(
        home: &NewHome,
        peers: &[&Recovery],
        owner: &str,
        recovery_key: &Path,
        progress: &Progress,
    ) -> Result<Self, RecoveryError> {
        let commitment = recovery_commitment(read_log_key(recovery_key)?.public().as_bytes());
        let mut owners = peers.iter().take(1).flat_map(|peer| &peer.owners);
        let owner = owners.find(|one| one.invite.peer.to_string() == owner);
        let origin = owner.ok_or(RecoveryError::NoLog)?.invite.origin();
        let mut confirmed = Self {
            scratch: home.scratch(),
            longest: PathBuf::new(),
        };
        confirmed.remove_scratch();
        let (mut copies, mut asked) = (Vec::new(), BTreeSet::new());
        for (number, peer) in peers.iter().enumerate() {
            let Some(owner) = peer.owners.iter().find(|one| one.invite.origin() == origin) else {
                continue;
            };
            let directory = confirmed.scratch.join(number.to_string());
            create_directory(&directory)?;
            let copy = download(peer, owner, &directory, progress)?;
            copies.extend(copy.map(|copy| (directory, copy)));
            asked.insert(peer.holder.log.name().to_owned());
        }
        copies.sort_by_key(|(_, copy)| copy.head().size);
        let (directory, longest) = copies.pop().ok_or(RecoveryError::NoLog)?;
        for (_, shorter) in &copies {
            // Each entry links to the one before it.
            let last = shorter.head().size - 1;
            if shorter.entry(last)? != longest.entry(last)? {
                return Err(RecoveryError::Forked);
            }
        }
        if *key_history(&longest)?.commitment() != commitment {
            return Err(RecoveryError::NoLog);
        }
        check_all_asked(&longest, &asked)?;
        confirmed.longest = directory;
        Ok(confirmed)
    }

    fn remove_scratch(&self) {
        if let Err(error) = fs::remove_dir_all(&self.scratch) {
            tracing::debug!(%error, "cannot remove fetched copies of a log");
        }
    }
}

impl Drop for ConfirmedLog {
    fn drop(&mut self) {
        self.remove_scratch();
    }
}

/// Makes a confirmed log that of a new home, and gives it a new key. Also finishes this after a kill.
pub fn continue_log(
    home: &Home,
    session: [u8; 16],
    confirmed: Option<ConfirmedLog>,
    recovery_key: &Path,
) -> Result<Recorded, RecoveryError> {
    if let Some(confirmed) = confirmed {
        let (own, parent) = (own_dir(home.path()), home.path().join("log"));
        create_directory(&parent)?;
        system::files::rename(&confirmed.longest, &own)
            .and_then(|()| files::sync_directory(parent))
            .map_err(RecoveryError::io("create", &own))?;
    }
    let reader = open_own(home.path())?.ok_or(RecoveryError::NoLog)?;
    let genesis = UnverifiedEntry::parse(&reader.entry(0)?);
    let genesis = genesis.map_err(|reason| LogError::Entry { index: 0, reason })?;
    if genesis.fields_unverified().actor == home.peer_id().to_string() {
        return Err(RecoveryError::LogBegun);
    }
    let log = OwnLog::new(home, session);
    match log.record(now_ms(), &[]) {
        Err(LogError::NoKey { .. }) => {
            Ok(log.recover_key(now_ms(), reader.head().size, Some(recovery_key))?)
        }
        recorded => Ok(recorded?),
    }
}

/// Verifies a peer's copy of a log, and writes it to an empty directory. Returns `None` if the peer has no copy.
fn download(
    peer: &Recovery,
    owner: &RecoveredOwner,
    directory: &Path,
    progress: &Progress,
) -> Result<Option<LogReader>, RecoveryError> {
    let Some((note, _)) = peer.log(owner, 0, progress)? else {
        return Ok(None);
    };
    let checkpoint = UnverifiedCheckpoint::parse(&note).map_err(LogError::from)?;
    let stated = checkpoint.checkpoint_unverified();
    if *stated.origin() != owner.invite.origin() || stated.size() > ENTRIES_MAX {
        return Err(RecoveryError::InvalidLog);
    }

    let entries = |next| -> Result<_, RecoveryError> {
        let part = peer.log(owner, next, progress)?;
        Ok(part.map(|(_, entries)| entries).unwrap_or_default())
    };
    replica::download(directory, &checkpoint, Keep::All, entries)?
        .ok_or(RecoveryError::InvalidLog)?;
    Ok(LogReader::open(directory)?)
}

/// Fails if the log names a witness policy, or a member whose origin is not in `asked`.
fn check_all_asked(log: &LogReader, asked: &BTreeSet<String>) -> Result<(), RecoveryError> {
    let done = |action| -> Result<Vec<_>, LogError> {
        let entries = entries_with(log, 0, &action, usize::MAX)?.into_iter();
        let entries = entries.map(|(_, entry)| entry);
        Ok(entries.filter(|one| one.outcome == Outcome::Ok).collect())
    };
    // The witnesses are in the details of the entry, which were lost with the home.
    if !done(Action::POLICY)?.is_empty() {
        return Err(RecoveryError::Witnessed);
    }
    let mut members = BTreeSet::new();
    for entry in done(Action::FEDERATION)? {
        let origins = entry.subject.iter().map(origin_of);
        for origin in origins.map(|origin| origin.as_str().to_owned()) {
            if entry.commit.contains_key("removed") {
                members.remove(&origin);
            } else if entry.commit.contains_key("member") {
                members.insert(origin);
            }
        }
    }
    match members.difference(asked).next() {
        Some(member) => Err(RecoveryError::MemberNotAsked(member.clone())),
        None => Ok(()),
    }
}
