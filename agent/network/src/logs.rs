//! Channels between the node and the follower of logs: the node reports events, and executes commands.

use std::collections::HashMap;

use libp2p::{Multiaddr, PeerId};
use protocol::log::replica::{Message, Misbehaviour};
use sha2::{Digest, Sha256};
use tokio::sync::{OwnedSemaphorePermit, mpsc};

use crate::cosign_queue::{CosignQueue, CosignRequest};

/// Maximum number of cosignature requests in the queue.
const CALLS_MAX: usize = 16;
/// Maximum number of commands in the queue to the node.
const COMMANDS_MAX: usize = 1024;

/// Event that the node reports to the follower of logs.
#[derive(Debug)]
pub enum NodeEvent {
    Connected {
        peer: PeerId,
        /// True if the peer was connected before it became a member.
        late: bool,
    },
    /// The last connection to a member was closed.
    Disconnected(PeerId),
    /// A member sent a message.
    Message {
        peer: PeerId,
        message: Box<Message>,
        /// Id of the message, if it was gossiped.
        gossip: Option<GossipId>,
        /// Permit for the memory that the message uses.
        permit: OwnedSemaphorePermit,
    },
    /// A member sent a malformed message.
    Malformed(PeerId),
    /// A peer or HTTP client requests a cosignature for a checkpoint.
    Cosign(CosignRequest),
}

/// Id of a gossiped message: a truncated hash of its bytes.
pub type GossipId = [u8; 20];

/// Returns the id of a gossiped message.
pub fn gossip_id(bytes: &[u8]) -> GossipId {
    let mut id = [0; 20];
    id.copy_from_slice(&Sha256::digest(bytes)[..20]);
    id
}

/// Command of the follower of logs to the node.
#[derive(Debug)]
pub enum NodeCommand {
    /// Send a message to a member.
    Send { peer: PeerId, bytes: Vec<u8> },
    /// Gossip a new message.
    Publish(Vec<u8>),
    /// Report the validation result of a gossiped message, so that the node forwards or drops it.
    ReportValidation {
        gossip: GossipId,
        /// Member that forwarded the message.
        from: PeerId,
        validity: Validity,
    },
    /// Replace the members and their addresses.
    Members(HashMap<PeerId, Vec<Multiaddr>>),
    /// Report a protocol violation by a member.
    ReportMisbehaviour(PeerId, Misbehaviour),
}

/// Validation result of a gossiped message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Validity {
    /// The message is valid, and its content was stored.
    Valid,
    /// The message can be neither confirmed nor refuted.
    Unknown,
    /// The message is false. The member that forwarded it is to blame.
    Invalid,
}

/// The node's ends of the channels.
#[derive(Debug)]
pub struct NodeChannel {
    pub events: mpsc::UnboundedSender<NodeEvent>,
    pub commands: mpsc::Receiver<NodeCommand>,
    pub cosign_queue: CosignQueue,
}

/// The follower's ends of the channels.
#[derive(Debug)]
pub struct FollowerChannel {
    pub events: mpsc::UnboundedReceiver<NodeEvent>,
    pub commands: mpsc::Sender<NodeCommand>,
}

/// Returns the two ends of new channels. Must be called within a runtime.
#[must_use]
pub fn channel() -> (FollowerChannel, NodeChannel) {
    #[expect(
        clippy::disallowed_methods,
        reason = "messages are limited by their permits, other events by the connections"
    )]
    let (sender, events) = mpsc::unbounded_channel();
    let (commands, receiver) = mpsc::channel(COMMANDS_MAX);
    let follower = FollowerChannel { events, commands };
    let node = NodeChannel {
        cosign_queue: cosign_queue(sender.clone()),
        events: sender,
        commands: receiver,
    };
    (follower, node)
}

/// Forwards requests for cosignatures to the follower.
fn cosign_queue(events: mpsc::UnboundedSender<NodeEvent>) -> CosignQueue {
    let (calls, mut called) = mpsc::channel(CALLS_MAX);
    tokio::spawn(async move {
        while let Some(call) = called.recv().await {
            if events.send(NodeEvent::Cosign(call)).is_err() {
                return;
            }
        }
    });
    CosignQueue { calls }
}
