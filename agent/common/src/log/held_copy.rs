//! Compares a verified file of a log with each copy of that log in the home.

use std::path::{Path, PathBuf};

use delivery::{
    roster::Roster,
    rounds::{RoundLog, gossip},
};
use protocol::log::{
    bundle::{Bundle, BundleError, VerifiedBundle},
    checkpoint::SignedCheckpoint,
    fork::{Blame, Fork, Signer},
    policy::Policy,
};
use store::{Disk, StoreError, log::LogReader};
use tlog::{
    PartialTree,
    comparison::{Comparison, Shown},
    paths,
};

use super::parse_origin;
use crate::{Error, ErrorCode, Session, types::VerifierKey};

/// Result of a comparison that found no fork.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Held {
    /// True if the home has the log.
    pub(super) is_known: bool,
    /// Number of entries in the home, if that is more than the log of the file had.
    pub(super) later_size: Option<u64>,
}

/// Fails if the log has two histories, and keeps the proof. Without a home, there is nothing to compare.
pub(super) fn compare(session: &Session, shown: &Shown<'_>) -> Result<Held, Error> {
    let mut held = Held::default();
    let Ok(home) = session.home() else {
        return Ok(held);
    };
    let origin = shown.signer.name();
    // A damaged home must not keep anybody from verifying a file.
    let unreadable = |error: Error| {
        session.caution(
            "not-compared",
            format!("cannot compare the file with this home: {error}"),
        )
    };
    let mut directories = vec![
        paths::own_dir(&home),
        paths::own_dir(&RoundLog::path_in(&home)),
    ];
    directories.extend(parse_origin(origin).map(|genesis| paths::followed_dir(&home, &genesis)));
    if let Ok(Some(rounds)) = RoundLog::open(&home) {
        directories.extend(rounds.former().iter().map(|log| log.directory().to_owned()));
    }
    match hosted_logs(&home, origin) {
        Ok(hosted) => directories.extend(hosted),
        Err(error) => unreadable(error)?,
    }
    for directory in directories {
        let (log, comparison) = match compare_in(&directory, shown) {
            Ok(Some(compared)) => compared,
            Ok(None) => continue,
            Err(error) => {
                unreadable(error)?;
                continue;
            }
        };
        held.is_known = true;
        match comparison {
            Comparison::Forked(fork) => return Err(keep(&directory, &log, &fork)),
            Comparison::Older => held.later_size = held.later_size.max(Some(log.head().size)),
            Comparison::Unconnected => session.note(format!(
                "the file does not show that it continues the {} entries in this home; a bundle of the whole log would",
                log.head().size
            )),
            Comparison::Current => {}
        }
    }
    if holds_proof(&home, shown).or_else(|error| unreadable(error).map(|()| false))? {
        return Err(forked(origin)
            .with_hint("trust none of its entries; `souverain log fork` prints the proof"));
    }
    if let Some(later) = held.later_size.filter(|_| shown.tree.is_some()) {
        let size = shown.checkpoint.checkpoint().size();
        session.note(format!("the bundle is older than the log in this home, and agrees with it: {size} of {later} entries"));
    }
    Ok(held)
}

/// Compares the bundle of one log. Also returns the tree of its entries.
pub(super) fn compare_bundle(
    session: &Session,
    verified: &VerifiedBundle,
    bundle: &Bundle,
) -> Result<(Held, PartialTree), Error> {
    let mut tree = PartialTree::before(bundle.first, &bundle.range).map_err(StoreError::Tree)?;
    for (entry, _) in &verified.entries {
        tree.push(entry.leaf_hash()).map_err(StoreError::Tree)?;
    }
    let shown = Shown {
        checkpoint: &verified.checkpoint,
        signer: &verified.vkey,
        tree: Some(&tree),
        range: bundle.first..bundle.first + bundle.count,
        entry: &|index| {
            Some(
                verified
                    .entries
                    .get((index - bundle.first) as usize)?
                    .0
                    .bytes()
                    .to_vec(),
            )
        },
    };
    let held = compare(session, &shown)?;
    Ok((held, tree))
}

/// Compares the verified proof of the entry with an index.
pub(super) fn compare_proof(
    session: &Session,
    checkpoint: &SignedCheckpoint,
    signer: &VerifierKey,
    index: u64,
    entry: &[u8],
) -> Result<Held, Error> {
    compare(
        session,
        &Shown {
            checkpoint,
            signer,
            tree: None,
            range: index..index + 1,
            entry: &|_| Some(entry.to_vec()),
        },
    )
}

/// Returns the witnesses of a bundle, and fails without a quorum. Compare first: a second history rarely has one.
pub(super) fn require_quorum(
    checkpoint: &SignedCheckpoint,
    policy: Option<&Policy>,
) -> Result<Vec<(usize, u64)>, BundleError> {
    policy.map_or(Ok(Vec::new()), |policy| {
        Ok(policy.verify_quorum(checkpoint.clone())?.cosigned)
    })
}

pub(super) fn forked(origin: &str) -> Error {
    Error::unverified(format!(
        "the log {origin} is forked: it signed two different histories"
    ))
    .with_code(ErrorCode::LogForked)
}

/// Returns `None` if the directory has no copy of the log. A stored proof counts, even if the file agrees with the copy.
fn compare_in(
    directory: &Path,
    shown: &Shown<'_>,
) -> Result<Option<(LogReader, Comparison)>, Error> {
    let Some(log) =
        LogReader::open(directory)?.filter(|log| is_of(&log.head().note, shown.signer.name()))
    else {
        return Ok(None);
    };
    let keys = tlog::key_history(&log)?;
    let signers = [Signer::Log(keys.key().clone())];
    let mut stored = tlog::read_forks(directory)?
        .into_iter()
        .filter_map(|(_, fork)| fork.verify(&signers).ok());
    let comparison = match stored.find(|fork| fork.blame(&keys) == Blame::Log) {
        Some(fork) => Comparison::Forked(Box::new(fork)),
        None => shown.compare(&log)?,
    };
    Ok(Some((log, comparison)))
}

/// Returns true for a proof that outlasts a change of the key, or `log forget`.
fn holds_proof(home: &Path, shown: &Shown<'_>) -> Result<bool, Error> {
    let origin = shown.signer.name();
    let Ok(genesis) = parse_origin(origin) else {
        return Ok(false);
    };
    if gossip::is_forked(home, origin)? {
        return Ok(true);
    }
    let directory = paths::followed_dir(home, &genesis);
    let signers = [Signer::Log(shown.signer.clone())];
    let has_signed_both = tlog::read_forks(&directory)?
        .into_iter()
        .any(|(_, fork)| fork.verify(&signers).is_ok());
    Ok(has_signed_both && LogReader::open(&directory)?.is_none())
}

fn hosted_logs(home: &Path, origin: &str) -> Result<Vec<PathBuf>, Error> {
    let Some(roster) = Roster::current(home)? else {
        return Ok(Vec::new());
    };
    let mut tenants = roster.tenants()?;
    tenants.retain(|tenant| {
        tenant
            .checkpoint
            .as_ref()
            .is_some_and(|head| is_of(&head.note, origin))
    });
    Ok(tenants
        .iter()
        .map(|tenant| paths::own_dir(&tenant.path))
        .collect())
}

fn is_of(note: &[u8], origin: &str) -> bool {
    note.split(|byte| *byte == b'\n').next() == Some(origin.as_bytes())
}

/// Stores a proof, and returns the error for it.
fn keep(directory: &Path, log: &LogReader, fork: &Fork) -> Error {
    let place = match tlog::store_fork(&Disk::default(), directory, fork) {
        Ok(()) => format!(
            "the proof is in {}, and `souverain log fork FILE` verifies it",
            directory.join("forks").display()
        ),
        Err(cause) => format!("keep the file, because this home cannot store the proof: {cause}"),
    };
    if tlog::key_history(log).is_ok_and(|keys| fork.blame(&keys) == Blame::Log) {
        return forked(fork.origin()).with_hint(format!("trust none of its entries; {place}"));
    }
    Error::unverified(format!(
        "the file and this home have different histories of the log {}",
        fork.origin()
    ))
    .with_code(ErrorCode::LogForked)
    .with_hint(format!(
        "a replaced key signed one of them, so ask the owner whether it was stolen; {place}"
    ))
}
