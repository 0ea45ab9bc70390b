//! Ties a round to the log of rounds. Trouble with that log delays no delivery.

use std::path::Path;

use common::{Error, Session, lost_erasures, text::Printable};
use delivery::{
    roster::Roster,
    rounds::{self, RoundLog, Sealed, gossip::Dialer, witness::ROUND_TIMEOUT},
    state::{self, Extent},
};
use snapshot::{clock::now_ms, home::Home};

use super::glance;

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
    let roster = Roster::open(log.server())?;
    match rounds::seal_with(
        log,
        &roster,
        &glance::take_growths(),
        session.id.into_bytes(),
    )? {
        Sealed::Round(_) => cosign(session, log),
        Sealed::Held(hold) => session.caution("round-held", hold),
    }
}

/// Gives the holders the state with this round, before their mirrors show it. The end of the command tries again, and reports a failure.
/// Returns the holders that are left with an earlier state.
pub(super) fn save(session: &Session, server: &Home) -> Vec<String> {
    let began_ms = now_ms();
    if session.stop_if_interrupted().is_ok()
        && let Err(error) = state::save(session.caller(server), Extent::Changes)
    {
        tracing::info!(%error, "cannot copy the state before the mirrors");
    }
    outdated_holders(server.path(), began_ms)
}

/// Returns the holders that have only an earlier state, because the update that began at this time has failed.
pub(super) fn outdated_holders(server: &Path, began_ms: u64) -> Vec<String> {
    let mut copies = state::last_copies(server);
    copies.retain(|_, copy| {
        copy.problem.is_some() && copy.time_ms.is_some_and(|time_ms| time_ms < began_ms)
    });
    copies.into_keys().collect()
}

pub(super) fn warn_of_lost_erasures(session: &Session, server: &Path) -> Result<(), Error> {
    let lost = lost_erasures::describe(&Roster::open(server)?.tenants()?);
    lost.map_or(Ok(()), |text| {
        session.warn("erasures-lost", format!("{text}; {}", lost_erasures::HINT))
    })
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
