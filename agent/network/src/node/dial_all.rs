//! Connects to many peers of which nothing is asked, so that they can ask this node.

use std::{collections::BTreeMap, time::Duration};

use libp2p::{
    Multiaddr, PeerId,
    futures::{StreamExt, stream},
};
use tokio::time::timeout;

use super::{Handle, peer_of};

/// Number of dials that are awaited at once. With [`TURN`], this leaves room below the limit of pending connections.
const CONCURRENCY: usize = 8;
/// Time after which the next dial begins, while a slow one continues.
const TURN: Duration = Duration::from_secs(3);
/// Time after which the remaining peers are left out.
const TOTAL_TIMEOUT: Duration = Duration::from_secs(60);

impl Handle {
    /// Dials each peer that is not connected. Ignores failures, and addresses without a peer id.
    pub async fn dial_all(self, addresses: Vec<Multiaddr>) {
        let mut peers: BTreeMap<PeerId, Vec<Multiaddr>> = BTreeMap::new();
        for address in addresses {
            if let Ok(peer) = peer_of(&address) {
                peers.entry(peer).or_default().push(address);
            }
        }
        let node = &self;
        let dials =
            stream::iter(peers).for_each_concurrent(CONCURRENCY, |(peer, addresses)| async move {
                if let Ok(Err(error)) = timeout(TURN, node.connect(peer, addresses)).await {
                    tracing::debug!(%peer, %error, "cannot connect to a peer");
                }
            });
        let _ = timeout(TOTAL_TIMEOUT, dials).await;
    }
}
