//! Keeps the evidence that members and witnesses have a newer or different version of the own log, and asks the guard.
//!
//! Three files in `HOME/log/own/` record the reasons:
//!
//! - `behind`: a newer checkpoint of the log. An agent deletes the file when it has fetched the missing entries.
//! - `forked`: a proof that the log has two histories.
//! - `doubts`: claims of witnesses without a proof, one per line: that they cosigned more entries than the home has, or
//!   different ones. A claim counts until the witness withdraws it, or is no longer in the policy.

use std::{
    fmt,
    fs::File,
    io::{self, Read},
    path::{Path, PathBuf},
};

use protocol::log::{
    checkpoint::{SignedCheckpoint, UnverifiedCheckpoint},
    cosignature::CosignerKey,
    fork::Fork,
    guard::{Consent, Evidence, Signing, guard},
    tree,
};
use snapshot::disk::durable_file;
use store::StoreError;

use crate::{
    Answers, CosignError, LogError, OwnPolicy, Witness,
    cache::{refresh, visit},
    file::{read_start, remove_if_present},
    fork_proofs, hosted,
    paths::{open_own, own_dir},
};

/// Maximum size of a checkpoint in bytes.
const CHECKPOINT_SIZE_MAX: u64 = 1 << 20;
/// Maximum size of the claims in bytes: one line for each witness that a policy can name.
const CLAIMS_SIZE_MAX: u64 = 1 << 20;

/// Stores a newer checkpoint of the own log that others have.
pub(crate) fn record_newer(home: &Path, seen: &SignedCheckpoint) -> Result<(), LogError> {
    // Another server can have signed it since this one read the log.
    if store::backing::of(home).is_some() {
        refresh(home)?;
        let seen = seen.checkpoint();
        if let Some(log) = open_own(home)?
            && seen.size() <= log.head().size
            && tree::root(seen.size(), |level, index| log.node(level, index))? == *seen.root()
        {
            return Ok(());
        }
    }
    if hosted::is_hosted(home) {
        hosted::pause(home)?;
    }
    write(&own_dir(home).join("behind"), &seen.to_string())
}

/// Deletes the `behind` marker, so that the node can sign again.
pub(crate) fn clear_newer(home: &Path) -> Result<(), LogError> {
    let path = own_dir(home).join("behind");
    remove_if_present(&path).map_err(|cause| LogError::io("remove", &path, cause))
}

/// Stores the newer checkpoints, fork proofs and claims in the answers of witnesses. Deletes the earlier claim of each
/// witness that cosigned the log or sent a proof.
pub fn record_witness_answers(
    home: &Path,
    witnesses: &[Witness],
    answers: &Answers,
) -> Result<(), LogError> {
    let mut claims = claims(home)?;
    let before = claims.clone();
    for (Witness { key, .. }, answer) in witnesses.iter().zip(answers) {
        let claim = match answer {
            Ok(_) => None,
            Err(CosignError::Behind {
                shown: Some(shown), ..
            }) => {
                let known = newer_checkpoint(home)?;
                let known = known.map_or(0, |known| known.checkpoint_unverified().size());
                if shown.checkpoint().size() > known {
                    record_newer(home, shown)?;
                }
                None
            }
            Err(CosignError::Forked {
                proof: Some(proof), ..
            }) => {
                let (_, fork) = &**proof;
                record_fork(home, fork)?;
                fork_proofs::store_own(home, fork)?;
                None
            }
            Err(CosignError::Behind { seen, .. }) => Some((ClaimKind::MoreEntries, *seen)),
            Err(CosignError::Forked { seen, .. }) => Some((ClaimKind::OtherEntries, *seen)),
            Err(_) => continue,
        };
        claims.retain(|claim| claim.witness != *key);
        claims.extend(claim.map(|(kind, seen)| Claim {
            kind,
            seen,
            witness: key.clone(),
        }));
    }
    if claims == before {
        return Ok(());
    }
    let lines = claims.iter().map(Claim::to_string);
    write(&claims_file(home), &lines.collect::<String>())
}

/// Entries that a witness claims to have cosigned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ClaimKind {
    /// More entries than the home has.
    MoreEntries,
    /// Different entries.
    OtherEntries,
}

/// Claim of a witness without a proof.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Claim {
    kind: ClaimKind,
    seen: u64,
    witness: CosignerKey,
}

impl fmt::Display for Claim {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = match self.kind {
            ClaimKind::MoreEntries => "more",
            ClaimKind::OtherEntries => "other",
        };
        writeln!(f, "{kind} {} {}", self.seen, self.witness)
    }
}

impl Claim {
    fn parse(line: &str) -> Option<Self> {
        let mut words = line.split(' ');
        let kind = match words.next()? {
            "more" => ClaimKind::MoreEntries,
            "other" => ClaimKind::OtherEntries,
            _ => return None,
        };
        let claim = Self {
            kind,
            seen: words.next()?.parse().ok()?,
            witness: words.next()?.parse().ok()?,
        };
        // Accept only the canonical form.
        (claim.to_string().trim_end() == line).then_some(claim)
    }
}

fn claims(home: &Path) -> Result<Vec<Claim>, LogError> {
    let path = claims_file(home);
    let mut text = String::new();
    match File::open(&path) {
        Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        opened => opened
            .and_then(|file| file.take(CLAIMS_SIZE_MAX).read_to_string(&mut text))
            .map_err(|cause| LogError::io("read", &path, cause))?,
    };
    let claims: Option<Vec<_>> = text.lines().map(Claim::parse).collect();
    claims.ok_or_else(|| {
        let what = "a line is malformed".to_owned();
        LogError::Store(StoreError::Damaged { path, what })
    })
}

fn claims_file(home: &Path) -> PathBuf {
    own_dir(home).join("doubts")
}

/// Returns a claim that contradicts a log of this size, by a witness of the policy.
fn contradicting_claim(home: &Path, size: u64) -> Result<Option<Claim>, LogError> {
    let mut claims = claims(home)?;
    claims.retain(|claim| claim.kind == ClaimKind::OtherEntries || claim.seen > size);
    if claims.is_empty() {
        return Ok(None);
    }
    let policy = OwnPolicy::read_home(home).map_err(LogError::Policy)?;
    let named = |claim: &Claim| {
        let witnesses = policy.iter().flat_map(|policy| policy.policy().witnesses());
        witnesses
            .into_iter()
            .any(|witness| witness.key == claim.witness)
    };
    Ok(claims.into_iter().find(named))
}

/// Returns the size of the own log according to others, if it is larger than `size`.
pub(crate) fn newer_size(home: &Path, size: u64) -> Result<Option<u64>, LogError> {
    let proven = newer_checkpoint(home)?.map(|seen| seen.checkpoint_unverified().size());
    let claim =
        contradicting_claim(home, size)?.filter(|claim| claim.kind == ClaimKind::MoreEntries);
    let newer = proven.max(claim.map(|claim| claim.seen));
    Ok(newer.filter(|newer| *newer > size))
}

/// Checks that the node may sign entries after the first `size` ones.
///
/// # Errors
/// Others have a newer version of the log, or the log was forked or is [paused](hosted).
pub fn check_may_sign(home: &Path, size: u64) -> Result<(), LogError> {
    let _visit = visit(home)?;
    check(home, size, Consent::given_if(!hosted::is_paused(home)?))
}

/// Checks that no member or witness contradicts a log of this size, and that a restore has its consent.
pub(crate) fn check(home: &Path, size: u64, consent: Consent) -> Result<(), LogError> {
    match guard(size, read(home, size)?, consent) {
        Signing::Clear => Ok(()),
        Signing::Behind(reasons) => Err(reasons.into_iter().next().unwrap_or(LogError::Paused)),
        Signing::Forked(reason) => Err(reason),
    }
}

fn read(home: &Path, size: u64) -> Result<Vec<Evidence<LogError>>, LogError> {
    let mut all = Vec::new();
    all.extend(forked(home).map(|proof| Evidence::Fork(LogError::Forked { proof })));
    if let Some(checkpoint) = newer_checkpoint(home)? {
        let seen = checkpoint.checkpoint_unverified().size();
        all.push(Evidence::Size(seen, LogError::Behind { seen, size }));
    }
    if let Some(claim) = contradicting_claim(home, size)? {
        let witness = claim.witness.name().to_owned();
        let seen = claim.seen;
        all.push(match claim.kind {
            ClaimKind::MoreEntries => Evidence::Size(
                seen,
                LogError::ClaimedNewer {
                    witness,
                    seen,
                    size,
                },
            ),
            ClaimKind::OtherEntries => Evidence::Open(LogError::ClaimedFork { witness, seen }),
        });
    }
    Ok(all)
}

/// Stores a proof that the own log was forked.
pub(crate) fn record_fork(home: &Path, proof: &Fork) -> Result<(), LogError> {
    write(&forked_file(home), &proof.to_string())
}

/// Returns the newer checkpoint of the own log that others have, if there is one.
fn newer_checkpoint(home: &Path) -> Result<Option<UnverifiedCheckpoint>, LogError> {
    let path = own_dir(home).join("behind");
    let note = read_start(&path, CHECKPOINT_SIZE_MAX);
    let note = note.map_err(|cause| LogError::io("read", &path, cause))?;
    Ok(note
        .as_deref()
        .map(UnverifiedCheckpoint::parse)
        .transpose()?)
}

/// Returns the path of the fork proof, if it exists.
fn forked(home: &Path) -> Option<PathBuf> {
    Some(forked_file(home)).filter(|path| path.exists())
}

/// Returns the path for a proof that the own log was forked.
pub(crate) fn forked_file(home: &Path) -> PathBuf {
    own_dir(home).join("forked")
}

fn write(path: &Path, text: &str) -> Result<(), LogError> {
    durable_file::replace(path, text.as_bytes()).map_err(|cause| LogError::io("write", path, cause))
}

#[cfg(test)]
mod tests {
    use snapshot::keys::log::WitnessKey;
    use zeroize::Zeroizing;

    use super::*;

    #[test]
    fn witness_claim_has_one_encoding() {
        let key = WitnessKey::new("witness.example", &Zeroizing::new([2; 32])).expect("a key");
        for kind in [ClaimKind::MoreEntries, ClaimKind::OtherEntries] {
            let claim = Claim {
                kind,
                seen: 7,
                witness: key.key().clone(),
            };
            let line = claim.to_string();
            let line = line.trim_end();
            assert_eq!(Claim::parse(line), Some(claim));
            for bad in [
                line.replace(" 7 ", " 07 "),
                line.replace(" 7 ", " +7 "),
                line.replace(" 7 ", "  7 "),
                line.replace("witness", "another"),
                format!("{line} "),
                format!(" {line}"),
                line[1..].to_owned(),
            ] {
                assert_eq!(Claim::parse(&bad), None, "{bad}");
            }
        }
    }
}
