//! Peers that hold copies for each other. `docs/holders.md` describes the protocol.
//!
//! The holder has an [`Account`] for each owner, with a store of its own. So no command of the holder sees the copies among its
//! own snapshots, no owner reaches the blocks of another, and the size of that store is what counts against the quota.
//!
//! | side | modules |
//! |---|---|
//! | owner | `owner`, `check` |
//! | holder | `service`, `account`, `ledger`, `repair` |
//! | owner without its home | `recovery` |

mod account;
mod blocks;
mod check;
mod erasures;
mod error;
mod ledger;
mod link;
mod owner;
mod recovery;
mod repair;
mod service;

use cid::Cid;
use jiff::{SignedDuration, Timestamp};
use protocol::log::keys::ORIGIN_PREFIX;
use snapshot::federation::Invite;

pub use self::{
    account::{Account, Terms},
    ledger::{Attempt, HeldCopy, Ledger},
    recovery::{Guest, LogPart, RecoveredOwner, Recovery},
    repair::repair,
};
pub use self::{
    owner::PeerHolder,
    service::{AgentParts, HolderThreads},
};
pub use crate::holder::PeerError;
pub use network::control::hold::HeldSnapshot;

/// Returns the CID of the first entry of a node's log.
#[must_use]
pub fn genesis(invite: &Invite) -> Cid {
    let genesis = invite.log.name().strip_prefix(ORIGIN_PREFIX);
    let genesis = genesis.and_then(|cid| cid.parse().ok());
    genesis.expect("checked when the invite was made")
}

/// Returns the number of seconds from `now` until `end`, rounded up; 0 if the end has passed.
fn seconds_until(now: Timestamp, end: Timestamp) -> u64 {
    let left = end.duration_since(now).max(SignedDuration::ZERO);
    left.as_secs().unsigned_abs() + u64::from(left.subsec_nanos() > 0)
}

/// Returns the time some seconds after `now`, or the latest possible one.
fn seconds_after(now: Timestamp, seconds: u64) -> Timestamp {
    let duration = std::time::Duration::from_secs(seconds);
    now.checked_add(duration).unwrap_or(Timestamp::MAX)
}

fn random<const N: usize>() -> Result<[u8; N], PeerError> {
    let mut bytes = [0; N];
    getrandom::fill(&mut bytes).map_err(|_| PeerError::Random)?;
    Ok(bytes)
}
