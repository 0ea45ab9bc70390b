//! Closes idle connections to make room for new inbound ones.

use std::collections::HashSet;

use libp2p::{PeerId, relay, swarm::ConnectionId};

use super::Task;

/// Peers that use this node as a relay.
#[derive(Debug, Default)]
pub(super) struct Relayed {
    /// Peers with a reservation, which can be reached through this node.
    reserved: HashSet<PeerId>,
    /// Both ends of each relayed connection.
    circuits: Vec<(PeerId, PeerId)>,
}

impl Relayed {
    pub(super) fn on_event(&mut self, event: &relay::Event) {
        match event {
            relay::Event::ReservationReqAccepted { src_peer_id, .. } => {
                self.reserved.insert(*src_peer_id);
            }
            relay::Event::ReservationClosed { src_peer_id }
            | relay::Event::ReservationTimedOut { src_peer_id } => {
                self.reserved.remove(src_peer_id);
            }
            relay::Event::CircuitReqAccepted {
                src_peer_id,
                dst_peer_id,
            } => self.circuits.push((*src_peer_id, *dst_peer_id)),
            relay::Event::CircuitClosed {
                src_peer_id,
                dst_peer_id,
                ..
            } => {
                let ends = (*src_peer_id, *dst_peer_id);
                if let Some(place) = self.circuits.iter().position(|other| *other == ends) {
                    self.circuits.swap_remove(place);
                }
            }
            _ => {}
        }
    }

    fn has(&self, peer: &PeerId) -> bool {
        let mut ends = self.circuits.iter().flat_map(|(from, to)| [from, to]);
        self.reserved.contains(peer) || ends.any(|end| end == peer)
    }
}

impl Task {
    /// Closes an idle inbound connection if few free ones are left. Keeps connections to members of the
    /// federation, configured peers, peers of sessions, and users of the relay.
    pub(super) fn close_idle_connection(&mut self, newest: ConnectionId) {
        let behaviour = self.swarm.behaviour_mut();
        let (admission, exchange) = (&mut behaviour.admission, &behaviour.exchange);
        let (named, sessions, relayed) = (&self.named, &self.sessions, &self.relayed);
        let messenger = self.messenger.as_ref();
        admission.close_idle_connection(newest, |peer, connection| {
            let is_needed = named.contains(peer)
                || sessions.has(peer)
                || relayed.has(peer)
                || messenger.is_some_and(|messenger| messenger.member(peer).is_some());
            (!is_needed).then(|| exchange.idle_since(peer, connection))?
        });
    }
}
