//! Compares the logs of rounds that a home follows with the copies of others, and judges the result.

use std::path::Path;

use delivery::{
    rounds::{
        Replica,
        audit::watch,
        gossip::{self, Dialer, Followed},
    },
    subscription,
};
use snapshot::home::Home;

use crate::{Error, ErrorCode, Session, text::Printable};

/// Returns true if a home follows a log of rounds, and has no subscription.
pub fn only_follows(home: &Path) -> Result<bool, Error> {
    Ok(!subscription::has_any(home) && !gossip::followed(home)?.is_empty())
}

/// Meets the peers of each log, or of that of the subscription `name`. Goes on after a failure, and returns the first one.
pub fn meet_all(session: &Session, home: &Home, name: Option<&str>) -> Result<(), Error> {
    let home = home.path();
    let subscriptions = subscription::list(home)?;
    let is_wanted = |log: &Followed| {
        name.is_none_or(|name| {
            subscriptions
                .iter()
                .any(|one| one.has_name(name) && one.standing.origin() == Some(&log.origin))
        })
    };
    let mut result = Ok(());
    for followed in gossip::followed(home)?.iter().filter(|one| is_wanted(one)) {
        result = result.and(meet(session, home, followed));
    }
    result
}

pub(crate) fn meet(session: &Session, home: &Path, followed: &Followed) -> Result<(), Error> {
    let (answered, missed) =
        gossip::meet(home, followed, &Dialer::new(session.progress.stop.clone())?)?;
    session.stop_if_interrupted()?;
    for one in &missed {
        let text = format!(
            "cannot compare the log of rounds with {}: {}",
            one.peer, one.reason
        );
        session.caution("round-not-compared", Printable(&text))?;
    }
    let replica = Replica::in_home(home, &followed.origin)?;
    if replica.fork()?.is_some() {
        let (what, hint) = fork_problem(&followed.origin);
        return Err(Error::unverified(what)
            .with_code(ErrorCode::LogForked)
            .with_hint(hint));
    }
    if answered == 0 && followed.server.is_empty() && !followed.peers.is_empty() {
        return Err(Error::failed(format!("no peer has answered for the log {}", followed.origin))
            .with_hint("this home follows it all the same; `souverain sync` asks again, and `souverain log follow KEY --peer ADDRESS` adds a peer"));
    }
    if let (Some(given), Some(log)) = (&followed.key, replica.reader()?)
        && tlog::key_history(&log)?
            .keys()
            .all(|key| key.to_string() != *given)
    {
        return Err(Error::unverified(format!(
            "the log of rounds, as its peers have it, never had the key {given}"
        ))
        .with_hint("ask the operator for the key, and run `souverain log follow` with it"));
    }
    Ok(watch::look_once(home, followed, &session.progress.stop)?)
}

/// Returns the message and the hint for a followed log that has two histories.
pub fn fork_problem(origin: &str) -> (&'static str, String) {
    (
        "the operator's log of rounds is forked: it signed two different histories",
        format!(
            "`souverain log fork` prints the proof; once the operator has begun a new log, `souverain log forget {origin}` ends this alarm, and `souverain log follow KEY --peer ADDRESS` follows the new one"
        ),
    )
}
