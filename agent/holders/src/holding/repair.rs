//! Repairs the copies that this node holds for others.

use std::collections::BTreeMap;

use cid::Cid;
use libp2p::{Multiaddr, PeerId};
use network::node::peer_of;
use protocol::{bitswap::Schedule, log::entry::Action};
use store::Store;
use tlog::Event;

use super::{
    Account,
    blocks::restore,
    link::{Link, Remote},
};
use crate::{
    holder::{Caller, CopyError},
    pull::PullReport,
};

/// Verifies all blocks of a held snapshot, and fetches the missing and damaged ones: from the owner, and then from the owner's
/// other holders. Returns their number, and records a repair in the log.
///
/// # Errors
/// [`CopyError::NotListed`] if this node does not hold the snapshot.
pub fn repair(caller: Caller<'_>, root: &Cid) -> Result<u64, CopyError> {
    let mut fetched = None;
    for account in Account::list(caller.home.path())? {
        if account.roots().is_ok_and(|roots| roots.contains(root)) {
            // The snapshot was accepted, so it is repaired even if the quota has shrunk.
            let locked = account.lock_store(None, caller.progress)?;
            let fetch = || fetch(caller, &account, root, &locked.store);
            *fetched.get_or_insert(0) +=
                restore(&locked.store, root, caller.progress, fetch)?.blocks;
        }
    }
    let blocks = fetched.ok_or(CopyError::NotListed(*root))?;
    if blocks > 0 {
        caller.record(Event {
            subject: vec![*root],
            details: vec![("blocks", blocks.to_string())],
            ..Event::success(Action::REPAIR)
        })?;
    }
    Ok(blocks)
}

/// Asks one source after the other. Each can provide some of the blocks. Returns the error of the owner if all fail.
fn fetch(
    caller: Caller<'_>,
    account: &Account,
    root: &Cid,
    into: &Store,
) -> Result<PullReport, CopyError> {
    let link = Link::open(caller.home, Schedule::default())?;
    let owner = Remote {
        peer: account.terms.owner.peer,
        addresses: account.terms.owner.addresses.clone(),
    };
    let error = match link.fetch(&owner, root, into, caller.progress) {
        Ok(report) => return Ok(report),
        Err(error) => error,
    };
    let mut holders: BTreeMap<PeerId, Vec<Multiaddr>> = BTreeMap::new();
    for address in account.ledger()?.holders {
        if let Ok(peer) = peer_of(&address) {
            holders.entry(peer).or_default().push(address);
        }
    }
    for (peer, addresses) in holders {
        caller.stop_if_interrupted()?;
        match link.fetch(&Remote { peer, addresses }, root, into, caller.progress) {
            Ok(report) => return Ok(report),
            Err(error) => tracing::info!(%peer, %error, "cannot repair a copy from another holder"),
        }
    }
    Err(error)
}
