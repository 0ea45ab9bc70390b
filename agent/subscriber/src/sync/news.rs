//! Tells the tenant of other subscribers, and of promises that became weaker.

use common::{Error, Session, text::Printable};
use delivery::{TenantLog, account::is_node, subscription::Subscription};

/// `own` is the peer id of the home.
pub(super) fn warn_of_subscribers(
    session: &Session,
    subscription: &Subscription,
    history: &TenantLog,
    own: &str,
) -> Result<(), Error> {
    let Subscription {
        tenant, handled, ..
    } = subscription;
    let all = &history.subscribers;
    let joined = all
        .iter()
        .find(|one| one.node == own)
        .map_or(0, |one| one.seq);
    for other in all
        .iter()
        .filter(|one| one.seq >= *handled && one.node != own)
    {
        let is_change = other.seq > joined && all.iter().any(|one| one.ended == Some(other.seq));
        let what = if is_change {
            "another node has changed its keys for"
        } else if is_node(&other.node) {
            "another node has subscribed to"
        } else {
            "a key from the portal was added to"
        };
        let end = match other.ended {
            None => "",
            Some(_) if other.seq < joined => continue,
            // Report a former subscriber too: it could read the deliveries in between.
            Some(_) => "; it was revoked or replaced since",
        };
        let text = format!(
            "{what} {tenant}, with the fingerprint {}{end}",
            other.fingerprint
        );
        session.caution("other-subscriber", text)?;
    }
    Ok(())
}

/// `handled` is the number of entries that the tenant knows.
pub(super) fn warn_of_promises(
    session: &Session,
    history: &TenantLog,
    handled: u64,
) -> Result<(), Error> {
    for (at, new) in history.promises.iter().enumerate() {
        let old = history.promises[..at]
            .iter()
            .rfind(|old| old.plan == new.plan);
        let old = old
            .and_then(|old| old.promise)
            .filter(|_| handled > 0 && new.seq >= handled);
        let change = match (old, new.promise) {
            (Some(_), None) => "has ended".to_owned(),
            (Some(old), Some(new)) if new.max_age_s > old.max_age_s => {
                format!("now allows an age of {} hours", new.max_age_s / 3600)
            }
            _ => continue,
        };
        let text = format!("the promise of the plan {} {change}", Printable(&new.plan));
        session.caution("promise-changed", text)?;
    }
    Ok(())
}
