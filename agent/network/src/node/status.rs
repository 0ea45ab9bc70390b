//! Status report of a node.

use serde::{Deserialize, Serialize};

/// Status of a running node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Status {
    /// Peer id.
    pub peer: String,
    pub version: String,
    /// Process id.
    pub pid: u32,
    /// Seconds since the start.
    pub uptime_s: u64,
    /// Listening addresses, with the peer id.
    pub listening: Vec<String>,
    /// Confirmed addresses at which other peers reach the node.
    pub external: Vec<String>,
    /// Bytes received on all streams.
    pub bytes_received: u64,
    /// Bytes sent on all streams.
    pub bytes_sent: u64,
    /// Number of snapshots announced in the DHT.
    pub provided: usize,
    /// Connected peers.
    pub peers: Vec<PeerStatus>,
}

/// Status of a connected peer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerStatus {
    /// Peer id.
    pub peer: String,
    /// Remote address of the first connection.
    pub address: String,
    /// True if the peer opened this connection.
    pub inbound: bool,
    /// Number of connections.
    pub connections: usize,
    /// Agent name that the peer reported.
    pub agent: Option<String>,
    /// Round-trip time in microseconds, if measured.
    pub rtt_us: Option<u64>,
    /// Number of blocks sent to the peer.
    pub blocks_sent: u64,
    /// Bytes of these blocks.
    pub block_bytes_sent: u64,
    /// Number of wanted blocks received from the peer.
    pub blocks_received: u64,
    /// Bytes of these blocks.
    pub block_bytes_received: u64,
}
