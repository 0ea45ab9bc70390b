//! Handles the log messages for the task: members, streams and gossip.

use std::io;

use libp2p::{
    Multiaddr, PeerId,
    gossipsub::{self, MessageId},
    multiaddr::Protocol,
};
use tokio::{
    sync::{mpsc, oneshot},
    time::Instant,
};

use super::Task;
use crate::{
    logs::NodeCommand,
    node::log_messages::{self, InboundStream, Incoming, LogMessenger},
};

impl Task {
    fn messenger(&mut self) -> Option<(&mut LogMessenger, &mut gossipsub::Behaviour)> {
        let gossip = self.swarm.behaviour_mut().gossip.as_mut()?;
        Some((self.messenger.as_mut()?, gossip))
    }

    /// Handles the first connection to a peer. `late` is true if a connected peer has just become a member.
    pub(super) fn on_first_connection(&mut self, peer: PeerId, late: bool) {
        let Some((messenger, gossip)) = self.messenger() else {
            return;
        };
        match messenger.member(&peer) {
            Some(_) => messenger.connected(peer, late, gossip),
            None => messenger.non_member_connected(peer, gossip),
        }
    }

    /// Handles the end of the last connection to a peer.
    pub(super) fn on_last_disconnection(&mut self, peer: PeerId) {
        if let Some(messenger) = self.messenger.as_mut()
            && messenger.member(&peer).is_some()
        {
            messenger.disconnected(peer);
        }
    }

    pub(super) fn on_gossip(&mut self, from: PeerId, id: &MessageId, bytes: &[u8]) {
        if let Some((messenger, gossip)) = self.messenger() {
            messenger.on_gossip(from, id, bytes, gossip);
        }
    }

    pub(super) fn on_inbound_stream(&mut self, stream: InboundStream) {
        if let Some(messenger) = &mut self.messenger {
            match stream {
                InboundStream::Messages(peer, stream) => messenger.read_messages(peer, stream),
                InboundStream::Request(peer, stream) => messenger.cosign(peer, stream),
            }
        }
    }

    pub(super) fn cosign(
        &mut self,
        peer: PeerId,
        body: Vec<u8>,
        reply: oneshot::Sender<io::Result<(u16, Vec<u8>)>>,
    ) {
        let connected = self.peers.contains_key(&peer);
        if let Some(messenger) = self.messenger.as_ref().filter(|_| connected) {
            messenger.request_cosignature(peer, body, reply);
        }
    }

    pub(super) fn execute(&mut self, command: NodeCommand) {
        let Some((messenger, gossip)) = self.messenger() else {
            return;
        };
        match command {
            NodeCommand::Send { peer, bytes } => messenger.send(peer, bytes),
            NodeCommand::Publish(bytes) => messenger.publish(bytes, gossip),
            NodeCommand::ReportValidation {
                gossip: id,
                from,
                validity,
            } => log_messages::report_validation(&id, &from, validity, gossip),
            NodeCommand::ReportMisbehaviour(peer, reason) => {
                if messenger.add_penalty(peer, reason, gossip)
                    && self.swarm.behaviour_mut().admission.ban(peer)
                {
                    tracing::warn!(%peer, "banned a member of the federation");
                }
            }
            NodeCommand::Members(members) => {
                let (new, moved, gone) = messenger.members(members);
                for peer in new {
                    self.on_new_member(peer);
                }
                for peer in moved {
                    self.forget(peer);
                    self.keep_connected(peer);
                }
                for peer in gone {
                    self.on_removed_member(peer);
                }
            }
        }
    }

    /// Handles a new member: connects to it.
    fn on_new_member(&mut self, peer: PeerId) {
        self.keep_connected(peer);
        if self.peers.contains_key(&peer) {
            self.on_first_connection(peer, true);
        }
    }

    /// Keeps a connection to a member, at its listed addresses.
    fn keep_connected(&mut self, peer: PeerId) {
        let connected = self.peers.contains_key(&peer);
        let addresses = self
            .messenger
            .as_ref()
            .and_then(|messenger| messenger.member(&peer));
        let addresses: Vec<Multiaddr> = addresses
            .into_iter()
            .flatten()
            .filter(|address| has_transport_address(address))
            .cloned()
            .collect();
        if !addresses.is_empty()
            && self.named.insert(peer)
            && let Some(messenger) = &mut self.messenger
        {
            messenger.dialled.insert(peer);
        }
        for address in addresses {
            self.redialer.want(Instant::now(), peer, address, connected);
        }
    }

    /// Stops dialling a member, unless it is also configured as a peer.
    fn forget(&mut self, peer: PeerId) {
        if self
            .messenger
            .as_mut()
            .is_some_and(|messenger| messenger.dialled.remove(&peer))
        {
            self.redialer.forget(&peer);
            self.named.remove(&peer);
        }
    }

    /// Handles a removed member. Its connections stay open, because others may need them.
    fn on_removed_member(&mut self, peer: PeerId) {
        self.forget(peer);
        if self.peers.contains_key(&peer)
            && let Some((messenger, gossip)) = self.messenger()
        {
            messenger.disconnected(peer);
            messenger.non_member_connected(peer, gossip);
        }
    }
}

/// Returns true if an address contains more than a peer id.
fn has_transport_address(address: &Multiaddr) -> bool {
    address.iter().any(|part| !matches!(part, Protocol::P2p(_)))
}

/// Waits for the next command of the follower, if this node follows any logs.
pub(super) async fn next_log_command(
    commands: &mut Option<mpsc::Receiver<NodeCommand>>,
) -> Option<NodeCommand> {
    match commands {
        Some(commands) => commands.recv().await,
        None => None,
    }
}

/// Waits for the next inbound stream of a member, if this node follows any logs.
pub(super) async fn next_stream(incoming: &mut Option<Incoming>) -> Option<InboundStream> {
    match incoming {
        Some(incoming) => incoming.next().await,
        None => None,
    }
}
