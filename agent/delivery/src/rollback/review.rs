//! Summary that the operator reviews before confirming a restore.

use std::{collections::BTreeSet, fmt, path::Path};

use protocol::log::guard::{Consent, Evidence, Signing, guard};
use snapshot::home::Home;

use crate::{
    DeliveryError, Fingerprint,
    account::{State, Subscriber},
    bucket, files,
    pause::{Pause, Reason},
    recap::Recap,
};

#[derive(Clone, Debug)]
pub struct Review {
    pub reason: &'static str,
    /// Subscribers and keys that get the next delivery.
    pub subscribers: Vec<Subscriber>,
    pub recipients: Vec<String>,
    /// Subscribers of the backup that were revoked or replaced later.
    pub revoked: BTreeSet<Fingerprint>,
    /// Later subscribers, whose keys the home does not know.
    pub unknown: Vec<Fingerprint>,
    /// Number of open tickets and pending requests that the confirmation revokes.
    pub tickets: usize,
    /// Number of entries that have come back.
    pub returned: u64,
    /// Number of further entries that the roster has counted.
    pub missing: u64,
    /// Actions of returned entries that the operator has to repeat.
    pub to_repeat: BTreeSet<String>,
    /// True if the tenant has left after the backup, and so gets no further delivery.
    pub has_left: bool,
    pub awaited: Vec<Awaited>,
    /// True if the pause may end.
    pub(super) is_clear: bool,
}

/// Reason why the next signature could contradict a copy of the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Awaited {
    Silent {
        node: String,
    },
    Claimed {
        node: String,
        entries: u64,
    },
    Proven {
        entries: u64,
    },
    Bucket,
    Mirror {
        holder: String,
    },
    Forked,
    /// The tenant was removed, and only the operator can take it back.
    Removed,
}

impl Review {
    /// Describes a home for which [`is_stopped`](super::is_stopped) holds. Changes nothing.
    pub fn read(home: &Path) -> Result<Self, DeliveryError> {
        let _visit = files::visit(home)?;
        let pause = Pause::read(home)?;
        Self::new(&Home::open(home)?, &pause, &Recap::read(home, &pause)?)
    }

    pub(super) fn new(home: &Home, pause: &Pause, recap: &Recap) -> Result<Self, DeliveryError> {
        let state = State::read(home.path())?;
        let reason = pause.reason(home.path())?;
        let (subscribers, ended): (Vec<_>, Vec<_>) =
            (state.subscribers.iter().cloned()).partition(|one| recap.is_active(one.fingerprint));
        let mut recipients = Vec::new();
        if !home.lacks_recipients() {
            recipients.extend(home.default_recipients()?.strings().map(str::to_owned));
        }
        recipients.retain(|key| {
            subscribers.iter().any(|one| one.recipients.contains(key))
                || !ended.iter().any(|one| one.brought.contains(key))
        });
        let mut unknown = Vec::from_iter(recap.active().map(|(_, fingerprint)| fingerprint));
        unknown.retain(|logged| subscribers.iter().all(|one| one.fingerprint != *logged));
        let mut revoked = pause.revoked.clone();
        revoked.extend(ended.iter().map(|one| one.fingerprint));
        let consent = Consent::given_if(pause.is_confirmed);
        let signing = guard(recap.size, evidence(home.path(), pause, recap)?, consent);
        let open = state.revocable();
        Ok(Self {
            reason: reason.text(),
            subscribers,
            recipients,
            revoked,
            unknown,
            tickets: if reason == Reason::Claim {
                0
            } else {
                open.tickets + open.requests
            },
            returned: recap.size.saturating_sub(pause.from),
            missing: recap.size_in_roster.unwrap_or(0).saturating_sub(recap.size),
            to_repeat: recap.to_repeat.clone(),
            has_left: recap.has_left && state.left().is_none(),
            is_clear: signing == Signing::Clear,
            awaited: match signing {
                Signing::Clear => Vec::new(),
                Signing::Behind(awaited) => awaited,
                Signing::Forked(forked) => vec![forked],
            },
        })
    }
}

/// Returns true while a restored home can have subscribers that were revoked. A mere claim of a node is no sign of a restore.
pub(crate) fn awaits_review(home: &Path) -> Result<bool, DeliveryError> {
    Ok(tlog::hosted::is_paused(home)? && Pause::read(home)?.reason(home)? != Reason::Claim)
}

impl fmt::Display for Awaited {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Silent { node } => write!(f, "the node {node} has not synced since"),
            Self::Claimed { node, entries } => {
                write!(f, "the node {node} claims further entries: {entries}")
            }
            Self::Proven { entries } => write!(f, "a checkpoint proves further entries: {entries}"),
            Self::Bucket => f.write_str("the log in the tenant's bucket has not been read"),
            Self::Mirror { holder } => write!(f, "the mirror at {holder} cannot be read"),
            Self::Removed => f.write_str("the tenant was removed, and returns only by force"),
            Self::Forked => f.write_str("the two histories cannot be joined: remove the tenant and invite it again. Force revokes all its subscribers, and no node with the other history can subscribe again"),
        }
    }
}

/// Returns all that the nodes, the bucket and the mirrors have said since the pause began, and who has yet to answer.
fn evidence(
    home: &Path,
    pause: &Pause,
    recap: &Recap,
) -> Result<Vec<Evidence<Awaited>>, DeliveryError> {
    let entries = pause.proven.saturating_sub(recap.size);
    let mut seen = vec![Evidence::Size(pause.proven, Awaited::Proven { entries })];
    seen.extend(pause.is_forked.then_some(Evidence::Fork(Awaited::Forked)));
    seen.extend(
        recap
            .was_removed
            .then_some(Evidence::Open(Awaited::Removed)),
    );
    // A tenant that has left may never answer, and needs no further entry.
    if recap.history.left.is_some() {
        return Ok(seen);
    }

    for node in recap.nodes().into_iter().map(str::to_owned) {
        seen.push(match pause.heard.get(&node) {
            Some(&size) => {
                let entries = size.saturating_sub(recap.size);
                Evidence::Size(size, Awaited::Claimed { node, entries })
            }
            None => Evidence::Open(Awaited::Silent { node }),
        });
    }
    let unread = pause.unread_mirrors.iter().cloned();
    seen.extend(unread.map(|holder| Evidence::Open(Awaited::Mirror { holder })));
    if !pause.has_read_bucket && bucket::find(home)?.is_some() {
        seen.push(Evidence::Open(Awaited::Bucket));
    }
    Ok(seen)
}
