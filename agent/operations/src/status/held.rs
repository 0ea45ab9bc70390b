//! Finds the state of the copies that this node holds for others.

use common::{Error, peer::Hold};
use holders::holding::{Account, Attempt};
use jiff::Timestamp;
use serde::Serialize;
use snapshot::home::Home;

use super::{Event, OnEvent};

/// Copies that this node holds for one owner.
#[derive(Serialize)]
#[non_exhaustive]
pub struct Held {
    pub owner: String,
    pub peer: String,
    pub ok: bool,
    #[serde(flatten)]
    pub hold: Hold,
    /// Attempt to release a copy too early.
    pub attempt: Option<Attempt>,
    pub over_quota_since: Option<Timestamp>,
    /// True if the owner has forgotten the snapshots of all its copies.
    pub all_forgotten: bool,
}

/// Account whose owner is unknown.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Unreadable {
    pub ok: bool,
    pub damage: String,
}

/// Reports each owner. Returns the error for the first damaged or frozen account.
pub(super) fn report(home: &Home, on_event: OnEvent<'_>) -> Result<Option<Error>, Error> {
    let mut problem = None;
    for account in Account::list(home.path())? {
        let ledger = account.ledger().unwrap_or_default();
        let (hold, damage) = Hold::of(&account);
        let held = Held {
            owner: account.label(),
            peer: account.terms.owner.peer.to_string(),
            ok: ledger.attempt.is_none() && damage.is_none(),
            hold,
            attempt: ledger.attempt,
            over_quota_since: ledger.over_quota_since,
            all_forgotten: account.is_all_forgotten(home.path()).unwrap_or(false),
        };
        problem = problem.or(damage);
        let owner = &held.owner;
        if held.attempt.is_some() {
            problem.get_or_insert_with(|| {
                Error::failed(format!("{owner} tried to release a copy before its minimum time"))
                    .with_hint(format!(
                        "all its copies stay; ask its owner whether the node was taken over, and if it is safe, run `souverain peer unfreeze {owner}`"
                    ))
            });
        }
        on_event(Event::Held(&held))?;
    }
    for error in Account::unreadable(home.path())? {
        let error = Error::from(error);
        let json = Unreadable {
            ok: false,
            damage: error.to_string(),
        };
        on_event(Event::Unreadable(&json))?;
        problem.get_or_insert(error);
    }
    Ok(problem)
}
