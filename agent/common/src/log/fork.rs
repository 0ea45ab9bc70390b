//! Lists and verifies proofs that a log has two contradictory histories.

use std::path::{Path, PathBuf};

use delivery::rounds::{Replica, RoundLog, gossip};
use protocol::log::fork::{Evidence, FORK_SIZE_MAX, Signer, UnverifiedFork};
use serde::Serialize;

use super::known_logs::peer_key;
use crate::{
    Error, Session,
    input::{OrName, read_signed},
};

/// Fork proof in the home. It accuses the log itself, or else a former key or a witness.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct StoredFork {
    pub origin: String,
    pub kind: &'static str,
    pub accuses_log: bool,
    pub file: PathBuf,
}

/// Verified fork proof. Unless it is `vouched`, nothing confirms that its signers speak for the log.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct ProvenFork {
    pub origin: String,
    pub kind: &'static str,
    pub signers: Vec<String>,
    pub vouched: bool,
    /// Earlier name of `vouched`.
    pub trusted: bool,
}

/// Verifies the fork proof in a file. Unless `vkeys` is empty, its signers must be among them.
pub fn verify(
    session: &Session,
    path: &Path,
    vkeys: &[OrName<Signer>],
) -> Result<ProvenFork, Error> {
    let text = read_signed(path, FORK_SIZE_MAX)?;
    let fork = UnverifiedFork::parse(&text)?;
    let signers = fork.signers_unverified().clone();
    let mut required = Vec::new();
    for given in vkeys {
        match given {
            OrName::Value(signer) => required.push(signer.clone()),
            OrName::Name(name) => {
                required.push(Signer::Log(peer_key(session, name)?));
                required.extend(session.named_peer(name)?.witness.map(Signer::Witness));
            }
        }
    }
    let known: &[Signer] = if vkeys.is_empty() {
        &signers
    } else {
        &required
    };
    let fork = fork.verify(known)?;
    let mut signers: Vec<String> = signers.iter().map(Signer::to_string).collect();
    signers.dedup();
    Ok(ProvenFork {
        origin: fork.origin().to_owned(),
        kind: kind(fork.evidence()),
        signers,
        vouched: !vkeys.is_empty(),
        trusted: !vkeys.is_empty(),
    })
}

/// Returns the fork proofs in the home.
pub fn list(session: &Session) -> Result<Vec<StoredFork>, Error> {
    let home = session.open_home()?;
    let mut all = Vec::new();
    for stored in tlog::stored_forks(home.path())? {
        let rounds = Replica::in_home(home.path(), stored.origin.as_str())?;
        let is_forgotten = !rounds.exists() && gossip::is_forked(home.path(), rounds.origin())?;
        all.push(StoredFork {
            origin: stored.origin.to_string(),
            kind: kind(stored.fork.evidence_unverified()),
            accuses_log: stored.accuses_log
                || is_forgotten
                || (rounds.exists() && rounds.is_accused_by(stored.fork)?),
            file: stored.path,
        });
    }
    let own = RoundLog::open(home.path())?;
    for rounds in own
        .iter()
        .flat_map(|log| log.former().into_iter().chain([log.replica()]))
    {
        for (file, fork) in tlog::read_forks(rounds.directory())? {
            all.push(StoredFork {
                origin: rounds.origin().to_owned(),
                kind: kind(fork.evidence_unverified()),
                accuses_log: rounds.is_accused_by(fork)?,
                file,
            });
        }
    }
    Ok(all)
}

fn kind(evidence: &Evidence) -> &'static str {
    match evidence {
        Evidence::Entries(_) => "entries",
        Evidence::Roots(_) => "roots",
        Evidence::Growth { .. } => "growth",
    }
}
