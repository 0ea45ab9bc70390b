//! Finds the keys of logs that this home knows: its own, and those of its federation and its subscriptions.

use delivery::rounds::{RoundLog, gossip};
use protocol::{log::keys::KeyHistory, note::VerifierKey};
use snapshot::{federation::Federation, home::Home, name::Name};
use store::log::LogReader;
use tlog::{LogError, SourceError};

use super::log_option::parse_origin;
use crate::{Error, Session};

/// Returns true if a log is the home's own, or that of a member of its federation.
pub(super) fn is_known(session: &Session, origin: &str) -> bool {
    known_log(session, origin).is_some()
}

/// A log whose key this home knows.
pub(super) struct KnownLog {
    /// The key that is the home's own, or came with the invite of the member.
    pub(super) key: VerifierKey,
    /// The copy in the home, if there is one, and the keys that it has had.
    pub(super) copy: Option<(LogReader, KeyHistory)>,
}

/// Finds a log among the home's own and those of its federation. A home that cannot be read knows none.
pub(super) fn known_log(session: &Session, origin: &str) -> Option<KnownLog> {
    let home = session.open_home_if_any().ok()??;
    let own = own_key(&home).ok().filter(|key| key.name() == origin);
    let rounds = RoundLog::open(home.path())
        .ok()
        .flatten()
        .filter(|log| log.origin() == origin);
    let (key, reader) = match (own, rounds) {
        (Some(key), _) => (key, tlog::open_own(home.path())),
        (None, Some(log)) => (log.key().clone(), tlog::open_own(log.path())),
        (None, None) => {
            let federation = Federation::load(home.path()).ok()?;
            let members = federation.members().map(|member| member.invite.log.clone());
            let subscriptions = delivery::subscription::list(home.path()).unwrap_or_default();
            let operators = subscriptions.iter().filter_map(|one| one.log.parse().ok());
            let followed = gossip::followed(home.path()).unwrap_or_default();
            let rounds = subscriptions
                .iter()
                .map(|one| &one.standing.log)
                .chain(followed.iter().map(|one| &one.key));
            let rounds = rounds.filter_map(|key| key.as_ref()?.parse().ok());
            let key = members
                .chain(operators)
                .chain(rounds)
                .find(|key| key.name() == origin)?;
            (
                key,
                tlog::open_followed(home.path(), &parse_origin(origin).ok()?),
            )
        }
    };
    let copy = reader.ok().flatten().and_then(|reader| {
        let keys = tlog::key_history(&reader).ok()?;
        Some((reader, keys))
    });
    Some(KnownLog { key, copy })
}

/// Returns the latest known key of the log of a named peer.
pub(super) fn peer_key(session: &Session, name: &Name) -> Result<VerifierKey, Error> {
    let invited = session.named_peer(name)?.log;
    let copy = known_log(session, invited.name()).and_then(|known| known.copy);
    Ok(copy.map_or(invited, |(_, keys)| keys.key().clone()))
}

/// Returns the latest key of the home's own log.
pub(super) fn own_key(home: &Home) -> Result<VerifierKey, Error> {
    let reader = tlog::open_own(home.path())?;
    let reader = reader.ok_or_else(|| Error::failed("this home has no log yet"))?;
    let keys = tlog::key_history(&reader).map_err(|error| match error {
        // Damaged files have the same exit code here as when all entries are verified.
        LogError::Store(cause) => Error::from(SourceError::from(cause)),
        other => other.into(),
    })?;
    let ours = home.log_key(keys.epoch())?;
    if ours.public() != *keys.key().public() {
        return Err(Error::unverified(
            "the log in this home was not signed with the log key in this home",
        ));
    }
    Ok(keys.key().clone())
}
