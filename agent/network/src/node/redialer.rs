//! Redials configured peers, with increasing delays.

use std::collections::HashMap;

use libp2p::{Multiaddr, PeerId};
use tokio::time::Instant;

use super::limits::{ADDRESSES_PER_PEER_MAX, REDIAL_FIRST, REDIAL_MAX};
use crate::retry::Backoff;

/// Peers to stay connected to.
#[derive(Debug, Default)]
pub(super) struct Redialer {
    peers: HashMap<PeerId, Target>,
}

#[derive(Debug)]
struct Target {
    addresses: Vec<Multiaddr>,
    /// Time of the next dial, or `None` while connected.
    next: Option<Instant>,
    backoff: Backoff,
}

impl Redialer {
    /// Adds an address of a peer to stay connected to. Dials it at once if the address is new and the peer is
    /// not connected.
    pub(super) fn want(&mut self, now: Instant, peer: PeerId, address: Multiaddr, connected: bool) {
        let target = self.peers.entry(peer).or_insert(Target {
            addresses: Vec::new(),
            next: (!connected).then_some(now),
            backoff: Backoff::new(REDIAL_FIRST, REDIAL_MAX),
        });
        if target.addresses.len() < ADDRESSES_PER_PEER_MAX && !target.addresses.contains(&address) {
            target.addresses.push(address);
            if !connected {
                target.next = Some(now);
                target.backoff.reset();
            }
        }
    }

    /// Stops redialling a peer.
    pub(super) fn forget(&mut self, peer: &PeerId) {
        self.peers.remove(peer);
    }

    /// Returns the time of the next dial.
    pub(super) fn next(&self) -> Option<Instant> {
        self.peers.values().filter_map(|target| target.next).min()
    }

    /// Returns the peers to dial now with their addresses, and schedules their next attempts.
    pub(super) fn due(&mut self, now: Instant) -> Vec<(PeerId, Vec<Multiaddr>)> {
        let mut due = Vec::new();
        for (peer, target) in &mut self.peers {
            if target.next.is_some_and(|next| next <= now) {
                target.next = Some(now + target.backoff.next_delay());
                due.push((*peer, target.addresses.clone()));
            }
        }
        due
    }

    /// Records that a peer connected.
    pub(super) fn connected(&mut self, peer: &PeerId) {
        if let Some(target) = self.peers.get_mut(peer) {
            target.next = None;
            target.backoff.reset();
        }
    }

    /// Records that the last connection to a peer was closed.
    pub(super) fn disconnected(&mut self, now: Instant, peer: &PeerId) {
        if let Some(target) = self.peers.get_mut(peer) {
            target.next = Some(now + REDIAL_FIRST);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn redials_with_growing_delays_until_connected() {
        let (mut redialer, start, peer) = (Redialer::default(), Instant::now(), PeerId::random());
        let address: Multiaddr = "/ip4/127.0.0.1/tcp/1".parse().expect("an address");
        redialer.want(start, peer, address.clone(), false);
        let mut now = start;
        let mut waits = Vec::new();
        for _ in 0..10 {
            assert_eq!(redialer.due(now), [(peer, vec![address.clone()])]);
            assert!(redialer.due(now).is_empty());
            let next = redialer.next().expect("not connected yet");
            waits.push(next - now);
            now = next;
        }
        assert_eq!((waits[0], waits[9]), (REDIAL_FIRST, REDIAL_MAX));
        redialer.connected(&peer);
        assert_eq!(redialer.next(), None);
        redialer.disconnected(now, &peer);
        assert_eq!(redialer.next(), Some(now + REDIAL_FIRST));
        // New addresses are tried at once.
        redialer.want(now, peer, address.clone(), false);
        assert_eq!(redialer.next(), Some(now + REDIAL_FIRST));
        let other: Multiaddr = "/ip4/127.0.0.1/tcp/2".parse().expect("an address");
        redialer.want(now, peer, other.clone(), false);
        assert_eq!(redialer.due(now), [(peer, vec![address, other])]);
    }
}
