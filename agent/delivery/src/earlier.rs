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
use store::log::LogReader;

use crate::{
    DeliveryError,
    client::{Client, unexpected},
    format::wire::{Answer, Ask, Refusal},
    rules::Gap,
    subscription::Subscription,
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Earlier {
    /// The node lacks none, or has no key to try.
    Nothing,
    /// The next sync fetches them.
    Wanted,
    /// The keys open none that the server or mirror still has.
    Closed,
}

/// Takes the result of [`follow::update`](crate::follow::update), and changes the subscription, but does not save it.
///
/// `identities` is called only if the node lacks earlier deliveries.
pub fn want<E: From<DeliveryError>>(
    home: &Home,
    subscription: &mut Subscription,
    client: &Client,
    (log, since): (&LogReader, u64),
    identities: impl FnOnce() -> Result<Option<Identities>, E>,
) -> Result<Earlier, E> {
    let end = since.min(log.head().size);
    // A delivery that the tenant has forgotten must not return.
    let tried = subscription.mirrors.wanted_from()..subscription.handled;
    let own = home.peer_id().to_string();
    let mut history = subscription.history(home.path())?;
    let passed = 0..end.min(tried.start).min(tried.end);
    if history.has_frequent() && !passed.is_empty() {
        history.recall(log, passed, kept(client)?.as_ref())?;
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
    let kept = kept(client)?;
    let is_kept = |root| kept.as_ref().is_none_or(|all| all.contains(root));
    for delivery in lacking.iter().rev().filter(|one| is_kept(&one.root)) {
        if capsule(client, delivery.root)?
            .is_some_and(|sealed| Capsule::open(identities.iter(), &sealed).is_ok())
        {
            for passed in lacking.iter().filter(|one| one.seq < subscription.handled) {
                subscription.arrivals.miss(passed, Gap::Open);
            }
            subscription.mirrors.last_for_earlier_key = Some(end - 1);
            subscription.mirrors.untried.clear();
            if history.has_frequent() {
                history.write_cache(home.path(), log)?;
            }
            return Ok(Earlier::Wanted);
        }
    }
    Ok(Earlier::Closed)
}

/// Returns the deliveries that the server has, unless it refuses to list them.
fn kept(client: &Client) -> Result<Option<HashSet<Cid>>, DeliveryError> {
    match client.ask(Ask::Kept) {
        Ok(Answer::Kept(roots)) => Ok(Some(HashSet::from_iter(roots))),
        Ok(_) => Err(unexpected()),
        Err(DeliveryError::Refused(_)) => Ok(None),
        Err(error) => Err(error),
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
