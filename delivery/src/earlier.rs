//! Asks for the deliveries from before a subscription, if the tenant has a key that opens them.
//!
//! A server offers only those for the recipients of the node. But a tenant that replaces a lost home can have the old key beside a new one.

use std::collections::HashSet;

use cid::Cid;
use protocol::{
    block::UnverifiedBlock,
    capsule::Capsule,
    snapshot::{Damage, SnapshotFiles},
};
use snapshot::{home::Home, keys::Identities};

use crate::{
    DeliveryError,
    client::{Client, unexpected},
    follow,
    format::wire::{Answer, Ask, Refusal},
    subscription::Subscription,
};

/// Number of the newest earlier deliveries on which the keys are tried.
const TRIED_MAX: usize = 64;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Earlier {
    /// The node lacks none, or has no key to try.
    Nothing,
    /// The next sync fetches them.
    Wanted,
    /// The keys open none that the server still has.
    Closed,
}

/// Changes the subscription, but does not save it. `identities` is called only if the node lacks earlier deliveries.
pub fn want<E: From<DeliveryError>>(
    home: &Home,
    subscription: &mut Subscription,
    client: &Client,
    identities: impl FnOnce() -> Result<Option<Identities>, E>,
) -> Result<Earlier, E> {
    let (log, since) = follow::update(home.path(), subscription, client)?;
    let end = since.min(log.head().size);
    // A delivery that the tenant has forgotten must not return.
    let tried = subscription.mirrors.wanted_from()..subscription.handled;
    let own = home.peer_id().to_string();
    let mut history = subscription.history(home.path())?;
    let passed = 0..end.min(tried.start).min(tried.end);
    if history.has_frequent() && !passed.is_empty() {
        history.recall(&log, passed, Some(kept(client)?))?;
    }
    let mut lacking = Vec::from_iter(&history.deliveries);
    lacking.retain(|one| {
        one.seq < end
            && !tried.contains(&one.seq)
            && one.receipts.iter().all(|receipt| receipt.node != own)
    });
    if lacking.is_empty() {
        return Ok(Earlier::Nothing);
    }
    let Some(identities) = identities()? else {
        return Ok(Earlier::Nothing);
    };
    for delivery in lacking.iter().rev().take(TRIED_MAX) {
        if capsule(client, delivery.root)?
            .is_some_and(|sealed| Capsule::open(identities.iter(), &sealed).is_ok())
        {
            let passed = lacking
                .iter()
                .map(|one| one.seq)
                .filter(|seq| *seq < subscription.handled);
            subscription.mirrors.missed.extend(passed);
            subscription.mirrors.last_for_earlier_key = Some(end - 1);
            if history.has_frequent() {
                history.write_cache(home.path(), &log)?;
            }
            return Ok(Earlier::Wanted);
        }
    }
    Ok(Earlier::Closed)
}

/// Returns the deliveries that the server has.
fn kept(client: &Client) -> Result<HashSet<Cid>, DeliveryError> {
    match client.ask(Ask::Kept)? {
        Answer::Kept(roots) => Ok(HashSet::from_iter(roots)),
        _ => Err(unexpected()),
    }
}

/// Returns `None` if the delivery is gone or damaged.
fn capsule(client: &Client, root: Cid) -> Result<Option<Vec<u8>>, DeliveryError> {
    enum Stop {
        Damage,
        Failure(Box<DeliveryError>),
    }
    impl From<Damage> for Stop {
        fn from(_: Damage) -> Self {
            Self::Damage
        }
    }
    let files = SnapshotFiles::read(&root, &mut |&cid| match client.ask(Ask::Blocks {
        root,
        cids: vec![cid],
    }) {
        Ok(Answer::Blocks(mut blocks)) => Ok(blocks.pop().map(|bytes| UnverifiedBlock {
            cid,
            bytes: bytes.into_vec(),
        })),
        Ok(_) => Err(Stop::Failure(unexpected().into())),
        Err(DeliveryError::Refused(Refusal::Gone | Refusal::Damaged)) => Ok(None),
        Err(error) => Err(Stop::Failure(error.into())),
    });
    match files {
        Ok(files) => Ok(files.capsule),
        Err(Stop::Damage) => Ok(None),
        Err(Stop::Failure(error)) => Err(*error),
    }
}
