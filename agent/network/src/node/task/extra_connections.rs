//! Opens additional connections to distant peers.

use libp2p::{
    PeerId,
    core::ConnectedPoint,
    swarm::dial_opts::{DialOpts, PeerCondition},
};

use super::Task;
use crate::node::{
    behaviour::AGENT,
    limits::{CONNECTIONS_DISTANT, DISTANT_RTT_MIN},
};

impl Task {
    /// Opens additional connections to a distant peer that blocks are requested from. The window and packet
    /// losses limit the throughput of each connection. Only Souverain nodes use several connections for
    /// sending.
    pub(super) fn open_extra_connections(&mut self, id: PeerId) {
        let Some(peer) = self.peers.get_mut(&id) else {
            return;
        };
        let is_ours = |agent: &String| agent.starts_with(AGENT);
        if peer.has_extra_connections
            || peer.rtt.is_none_or(|rtt| rtt < DISTANT_RTT_MIN)
            || !peer.agent.as_ref().is_some_and(is_ours)
            || !self.sessions.has(&id)
        {
            return;
        }
        let dialled = peer.connections.values().find_map(|point| match point {
            ConnectedPoint::Dialer { address, .. } if !point.is_relayed() => Some(address.clone()),
            _ => None,
        });
        let Some(address) = dialled else {
            return;
        };
        peer.has_extra_connections = true;
        for _ in peer.connections.len()..CONNECTIONS_DISTANT {
            let dial = DialOpts::peer_id(id)
                .condition(PeerCondition::Always)
                .addresses(vec![address.clone()])
                .allocate_new_port()
                .build();
            if let Err(error) = self.swarm.dial(dial) {
                tracing::debug!(peer = %id, %error, "cannot dial a peer");
            }
        }
    }
}
