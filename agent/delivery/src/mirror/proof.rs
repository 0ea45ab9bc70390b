//! The last proof that a tenant's log is in a round, which a node keeps for the other nodes.

use std::path::{Path, PathBuf};

use store::log::LogReader;

use crate::{
    DeliveryError,
    client::Client,
    files,
    format::round::LeafProof,
    rounds::{Replica, reading},
    subscription::Subscription,
};

/// Keeps the proof that a client has received, if the subscription has accepted it.
pub fn keep_proof(
    home: &Path,
    subscription: &Subscription,
    client: &Client,
) -> Result<(), DeliveryError> {
    let standing = &subscription.standing;
    if let Some(proof) = client.take_proof()
        && kept(home, subscription)?.as_ref() != Some(&proof)
        && let Some(rounds) = standing.origin()
        && let Some(round) = signed_round(home, subscription, rounds, &proof)?
        && standing.round == Some(round)
    {
        files::write(&path(home, subscription), &proof)?;
    }
    Ok(())
}

pub(super) fn kept(
    home: &Path,
    subscription: &Subscription,
) -> Result<Option<Vec<u8>>, DeliveryError> {
    files::read(&path(home, subscription))
}

/// Returns the round of a proof, if the operator has signed its leaf, and the home has the entries to judge it.
pub(super) fn signed_round(
    home: &Path,
    subscription: &Subscription,
    rounds: &str,
    proof: &[u8],
) -> Result<Option<u64>, DeliveryError> {
    let logs = LogReader::open(&subscription.log_directory(home))?
        .zip(Replica::in_home(home, rounds)?.reader()?);
    let Some((log, replica)) = logs else {
        return Ok(None);
    };
    let label = reading::label(rounds, &log)?;
    let Ok(leaf) = LeafProof::parse(proof).and_then(|proof| proof.open(&label)) else {
        return Ok(None);
    };
    let seq = leaf.round.seq;
    Ok((leaf.size <= log.head().size
        && seq < replica.head().size
        && replica.entry(seq)? == leaf.entry.bytes())
    .then_some(seq))
}

fn path(home: &Path, subscription: &Subscription) -> PathBuf {
    files::path(home, "proofs").join(subscription.genesis())
}
