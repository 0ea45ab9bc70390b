//! Connects to a peer once, for a request that waits for the result.

use libp2p::{
    Multiaddr, PeerId,
    swarm::{DialError, dial_opts::DialOpts},
};
use tokio::sync::oneshot;

use super::{Task, describe};

/// Receives the result of a dial: nothing, or the reason why the peer cannot be reached.
pub(super) type DialReply = oneshot::Sender<Result<(), String>>;

impl Task {
    pub(super) fn connect(&mut self, peer: PeerId, addresses: Vec<Multiaddr>, reply: DialReply) {
        self.dials.retain(|(_, reply)| !reply.is_closed());
        self.dials.push((peer, reply));
        if self.peers.contains_key(&peer) {
            return self.finish_dials(&peer, &Ok(()));
        }
        let dial = DialOpts::peer_id(peer).addresses(addresses).build();
        match self.swarm.dial(dial) {
            // The condition is false if another dial is running. Its result counts for this one too.
            Ok(()) | Err(DialError::DialPeerConditionFalse(_)) => {}
            Err(error) => self.finish_dials(&peer, &Err(describe(&error))),
        }
    }

    pub(super) fn finish_dials(&mut self, peer: &PeerId, result: &Result<(), String>) {
        for (_, reply) in self.dials.extract_if(.., |(other, _)| other == peer) {
            // Sending fails if the caller no longer waits.
            let _ = reply.send(result.clone());
        }
    }
}
