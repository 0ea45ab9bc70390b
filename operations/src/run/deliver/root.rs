//! Ties a round to the log of rounds. Trouble with that log delays no delivery.

use std::path::Path;

use delivery::{
    roster::Roster,
    rounds::{self, RoundLog, Sealed, gossip::Dialer, witness::ROUND_TIMEOUT},
};

use crate::{Error, Session, text::Printable};

/// Returns the log that the tenants of a round join. Replaces one that is forked.
pub(super) fn open(session: &Session, server: &Path) -> Result<RoundLog, Error> {
    let id = session.id.into_bytes();
    let log = RoundLog::open_or_create(server, id)?;
    if log.replica().fork()?.is_none() {
        return Ok(log);
    }
    let log = log.replace(id)?;
    let text = format!(
        "the log of rounds had two histories, so a new one begins; give your auditors and witnesses its key {}",
        log.key()
    );
    session.caution("rounds-replaced", text)?;
    Ok(log)
}

/// Signs the root over all tenants.
pub(super) fn seal(session: &Session, log: &RoundLog) -> Result<(), Error> {
    match rounds::seal(log, &Roster::open(log.server())?, session.id.into_bytes())? {
        Sealed::Round(_) => cosign(session, log),
        Sealed::Held(hold) => session.caution("round-held", hold),
    }
}

/// Asks the witnesses, and warns if those that failed leave no quorum. One without an address comes by itself.
fn cosign(session: &Session, log: &RoundLog) -> Result<(), Error> {
    let ask = || -> Result<Vec<String>, Error> {
        let Some(policy) = log.policy()? else {
            return Ok(Vec::new());
        };
        let replies =
            log.ask_witnesses(&Dialer::new(session.progress.stop.clone())?, ROUND_TIMEOUT)?;
        let failure = |index: usize| {
            let reply = replies
                .get(index)
                .filter(|reply| reply.witness.url.is_some())?;
            Some(format!(
                "{}: {}",
                String::from_utf8_lossy(&reply.witness.name),
                reply.error.as_ref()?
            ))
        };
        if policy.policy().is_quorum(|index| failure(index).is_none()) {
            return Ok(Vec::new());
        }
        Ok((0..replies.len()).filter_map(failure).collect())
    };
    let failures = ask().unwrap_or_else(|error| vec![error.to_string()]);
    if failures.is_empty() {
        return Ok(());
    }
    let text = format!(
        "the round is not yet witnessed ({}); the server and the next run ask again",
        failures.join("; ")
    );
    session.caution("round-not-witnessed", Printable(&text))
}
