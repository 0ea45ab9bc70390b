//! Summary that the operator reviews before confirming a restore.

use std::{collections::BTreeSet, fmt, path::Path};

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
            awaited: awaited(home.path(), pause, recap)?,
        })
    }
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

fn awaited(home: &Path, pause: &Pause, recap: &Recap) -> Result<Vec<Awaited>, DeliveryError> {
    let mut awaited = Vec::from_iter(recap.was_removed.then_some(Awaited::Removed));
    if pause.is_forked {
        awaited.push(Awaited::Forked);
        return Ok(awaited);
    }
    if pause.proven > recap.size {
        let entries = pause.proven - recap.size;
        awaited.push(Awaited::Proven { entries });
    }
    // A tenant that has left may never answer, and needs no further entry.
    if recap.history.left.is_some() {
        return Ok(awaited);
    }
    for node in recap.nodes().into_iter().map(str::to_owned) {
        match (pause.heard.get(&node)).map(|size| size.saturating_sub(recap.size)) {
            None => awaited.push(Awaited::Silent { node }),
            Some(0) => {}
            Some(entries) => awaited.push(Awaited::Claimed { node, entries }),
        }
    }
    let unread = pause.unread_mirrors.iter().cloned();
    awaited.extend(unread.map(|holder| Awaited::Mirror { holder }));
    if !pause.has_read_bucket && bucket::find(home)?.is_some() {
        awaited.push(Awaited::Bucket);
    }
    Ok(awaited)
}
