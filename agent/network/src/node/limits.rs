//! Resource limits of a node. `docs/network.md` has an overview.

use std::{num::NonZeroUsize, time::Duration};

use protocol::bitswap::limits::{BLOCK_SIZE_MAX, MESSAGE_SIZE_MAX};

/// Maximum number of connections.
pub const CONNECTIONS_MAX: u32 = 640;
/// Maximum number of inbound connections. Peers can therefore not use up all connections.
pub const CONNECTIONS_INBOUND_MAX: u32 = 512;
/// Maximum number of inbound connections from one address (IPv4, or IPv6 /64). Many nodes can share an
/// address, but none can use up all connections.
pub const CONNECTIONS_PER_ADDRESS_MAX: usize = 256;
/// Number of free connections below each limit that the node maintains by closing idle ones.
pub const CONNECTIONS_INBOUND_SPARE: usize = 64;
/// Time for which a connection counts as busy after a block was sent on it.
pub const CONNECTION_BUSY_DURATION: Duration = Duration::from_secs(10);
/// Maximum number of connections with one peer.
pub const CONNECTIONS_PER_PEER_MAX: u32 = 10;
/// Maximum number of inbound connections that are not authenticated yet. Further ones replace the oldest one
/// of the network with the most.
pub const HANDSHAKES_MAX: usize = 256;
/// Maximum number of outbound connections that are not authenticated yet.
pub const CONNECTIONS_PENDING_OUTBOUND_MAX: u32 = 64;
/// Number of connections of one kind to a distant peer for fetching blocks. Each has its own window and its
/// own packet losses.
pub const CONNECTIONS_DISTANT: usize = 8;
/// Minimum round-trip time of a distant peer.
pub const DISTANT_RTT_MIN: Duration = Duration::from_millis(20);
/// Maximum number of streams of a connection in each direction.
pub const STREAMS_MAX: u32 = 512;
/// Maximum number of inbound streams of a connection that still negotiate their protocol.
pub const STREAMS_NEGOTIATING_MAX: usize = 128;
/// Memory use of the process in bytes above which the node accepts no connections.
pub const MEMORY_MAX: usize = 1 << 30;

/// Timeout for authenticating a connection.
pub const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// Time after which an unused connection is closed.
pub const IDLE_TIMEOUT: Duration = Duration::from_secs(60);

/// Flow-control window of a QUIC stream in bytes: allows 160 MB/s at a latency of 100 ms.
pub const QUIC_STREAM_WINDOW: u32 = 16 << 20;
/// Flow-control window of a QUIC connection in bytes.
pub const QUIC_CONNECTION_WINDOW: u32 = 24 << 20;

/// Maximum size in bytes of an inbound yamux frame. Longer frames are split.
pub const YAMUX_FRAME_MAX: u32 = 64 << 10;

/// Maximum number of outbound bytes collected for one write: four full TLS records.
pub const WRITE_BUFFER_MAX: usize = 64 << 10;
/// Maximum number of bytes read from a socket at once.
pub const READ_AHEAD_MAX: usize = 128 << 10;
/// Maximum number of unused read buffers to keep.
pub const READ_AHEAD_SPARE_MAX: usize = 4;

/// Burst of inbound connections that are accepted from one address.
pub const ADDRESS_BURST: u32 = 256;
/// Inbound connections per second that are accepted from one address after the burst.
pub const ADDRESS_PER_SECOND: u32 = 32;
/// Burst of connections that one peer can open.
pub const PEER_BURST: u32 = 64;
/// Connections per second that one peer can open after the burst.
pub const PEER_PER_SECOND: u32 = 1;
/// Maximum number of addresses, and of peers, whose rates are tracked.
pub const RATES_MAX: usize = 4096;

/// Duration of a ban for a protocol violation.
pub const BAN_DURATION: Duration = Duration::from_secs(600);
/// Maximum number of bans. Further ones replace the oldest.
pub const BANS_MAX: usize = 1024;

/// Maximum number of addresses to remember per peer.
pub const ADDRESSES_PER_PEER_MAX: usize = 8;
/// Maximum number of characters of a peer's agent name.
pub const AGENT_NAME_LEN_MAX: usize = 64;

/// Maximum number of DHT records stored for others.
pub const DHT_RECORDS_MAX: usize = 64;
/// Maximum size of a DHT record in bytes.
pub const DHT_RECORD_SIZE_MAX: usize = 1 << 10;
/// Maximum number of DHT keys whose providers are stored.
pub const DHT_PROVIDED_MAX: usize = 4096;
/// Timeout for a DHT query.
pub const DHT_QUERY_TIMEOUT: Duration = Duration::from_secs(30);

/// Maximum number of commands in the queue to the node.
pub const COMMANDS_MAX: usize = 64;
/// Maximum number of events in the queues between a connection and the swarm.
pub const EVENTS_PER_CONNECTION: NonZeroUsize = NonZeroUsize::new(32).expect("it is not zero");
/// Timeout for a new listener to report its address.
pub const LISTEN_TIMEOUT: Duration = Duration::from_secs(10);
/// Timeout for closing connections when the node stops.
pub const STOP_TIMEOUT: Duration = Duration::from_secs(2);
/// Delay before the first redial of a configured peer. It doubles with each further attempt.
pub const REDIAL_FIRST: Duration = Duration::from_secs(1);
/// Maximum delay between redials.
pub const REDIAL_MAX: Duration = Duration::from_secs(60);

/// Maximum number of inbound streams of a connection that are read. Further ones are dropped.
pub const INBOUND_STREAMS_MAX: usize = 64;
/// Maximum number of bytes of messages that are being read, for all peers that this node has asked for
/// blocks.
pub const EXPECTED_BYTES_MAX: usize = 48 << 20;
/// Part of [`EXPECTED_BYTES_MAX`] that one peer can use: a message on each of [`CONNECTIONS_DISTANT`].
pub const EXPECTED_BYTES_PER_PEER_MAX: usize = 10 << 20;
/// Maximum number of bytes of messages that are being read, for all other peers. These only send requests.
pub const UNEXPECTED_BYTES_MAX: usize = 16 << 20;
/// Part of [`UNEXPECTED_BYTES_MAX`] that one peer can use: the largest message.
pub const UNEXPECTED_BYTES_PER_PEER_MAX: usize = MESSAGE_SIZE_MAX;
/// Bytes reserved for each peer that was asked for blocks, in case the shared memory is used up: the largest
/// block with its overhead.
pub const EXPECTED_BYTES_RESERVED: usize = BLOCK_SIZE_MAX + (64 << 10);
/// Bytes reserved for small messages of each peer, in case the shared memory is used up: 1,024 wants.
pub const SMALL_MESSAGE_BYTES_RESERVED: usize = 64 << 10;
/// Maximum time that a message waits for memory that other messages of its peer use.
pub const MEMORY_TIMEOUT: Duration = Duration::from_secs(60);
/// Maximum time between two messages on an inbound stream.
pub const STREAM_IDLE_TIMEOUT: Duration = Duration::from_secs(120);
/// Time in which a connection that transfers messages must transfer at least [`STREAM_STEP_BYTES_MIN`].
pub const STREAM_STEP_TIMEOUT: Duration = Duration::from_secs(30);
/// Minimum number of bytes in that time, for all streams of a connection in one direction: about 1 KiB per
/// second.
pub const STREAM_STEP_BYTES_MIN: u64 = 32 << 10;
/// Timeout for opening a stream.
pub const STREAM_OPEN_TIMEOUT: Duration = Duration::from_secs(10);
/// Minimum interval between reports about transfer progress.
pub const ACTIVITY_INTERVAL: Duration = Duration::from_millis(250);

/// Number of bytes in the queue of a session above which it requests no more blocks.
pub const SESSION_BYTES_PAUSE: usize = 48 << 20;
/// Number of bytes in the queue of a session below which it resumes its requests. A disk writes this much
/// during a long round trip.
pub const SESSION_BYTES_RESUME: usize = 40 << 20;
/// Minimum interval between ticks of the engine.
pub const TICK_MIN: Duration = Duration::from_millis(1);
/// Maximum duration of a relayed connection.
pub const RELAYED_TIME_MAX: Duration = Duration::from_secs(60 * 60);
/// Maximum number of bytes of a relayed connection.
pub const RELAYED_BYTES_MAX: u64 = 16 << 30;

/// Maximum number of bytes of log messages in the queue, for all members.
pub const LOG_BYTES_MAX: usize = 64 << 20;
/// Maximum number of unsent log messages for one member.
pub const LOG_MESSAGES_MAX: usize = 64;
/// Maximum number of inbound log streams per member. Further ones replace the oldest.
pub const LOG_STREAMS_MAX: usize = 2;
/// Number of penalty points at which a member is banned. One point expires per second.
pub const PENALTY_MAX: u32 = 100;
/// Maximum number of cosignature requests from members in progress. Further ones are dropped.
pub const COSIGNING_MAX: usize = 32;
/// Maximum number of cosignature requests in progress per member. Further ones are dropped.
pub const COSIGNING_PER_MEMBER_MAX: usize = 4;

/// Timeout for connecting to a holder or a server of deliveries.
pub const DIAL_TIMEOUT: Duration = Duration::from_secs(15);
/// Maximum size of a request to a holder or a server of deliveries, in bytes.
pub const REQUEST_SIZE_MAX: usize = 56 << 10;
/// Maximum size of an answer to such a request, in bytes.
pub const ANSWER_SIZE_MAX: usize = 4 << 20;
/// Maximum number of requests in progress that one peer has sent to this node. Further ones are dropped.
pub const REQUESTS_PER_PEER_MAX: usize = 3;
/// Maximum number of requests that this holder answers at the same time. Further ones wait.
pub const HOLD_ANSWERING_MAX: usize = 4;
