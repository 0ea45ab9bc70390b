//! Limits of a replica.

use crate::log::fork::FORK_HEADER;

/// Maximum size of a message in bytes. This is enough for a range with its proofs.
pub const MESSAGE_SIZE_MAX: usize = 2 << 20;
/// Maximum size of a gossip message in bytes, which contains a checkpoint or a fork proof.
pub const GOSSIP_SIZE_MAX: usize = 32 << 10;
/// Maximum size of a checkpoint with its signatures in a message, in bytes. This is enough for four cosignatures with ML-DSA-44.
pub const HEAD_SIZE_MAX: usize = 16 << 10;
/// Maximum size of a fork proof in a message, in bytes. This is enough for two entries of maximum size.
pub const FORK_MESSAGE_SIZE_MAX: usize = (16 << 10) + FORK_HEADER.len();
/// Maximum number of checkpoints in a message.
pub const HEADS_PER_MESSAGE_MAX: usize = 1024;
/// Total size of checkpoints at which a message is full, in bytes.
pub const HEADS_SIZE_MAX: usize = 1 << 20;
/// Maximum number of entries in a range.
pub const RANGE_ENTRIES_MAX: usize = 4096;
/// Minimum number of entries to request from a slow peer.
pub const RANGE_ENTRIES_MIN: u64 = 64;
/// Maximum total size of the entries in a range, in bytes.
pub const RANGE_SIZE_MAX: usize = 1 << 20;
/// Maximum number of later entries in a range, which are included because they change the log's keys.
pub const CHANGES_MAX: usize = 64;

/// Maximum number of followed logs.
pub const ORIGINS_MAX: usize = 4096;
/// Maximum number of members that are witnesses.
pub const WITNESSES_MAX: usize = 256;
/// Maximum number of connected peers. Further ones are ignored.
pub const PEERS_MAX: usize = 512;
/// Maximum number of checkpoints of a log that wait for a comparison with its stored entries.
pub const UNCOMPARED_PER_ORIGIN_MAX: usize = 4;
/// Maximum number of checkpoints of a log that are remembered as compared.
pub const COMPARED_PER_ORIGIN_MAX: usize = 16;
/// Maximum number of peers of which the replica remembers how many entries of a log they have.
pub const HOLDERS_PER_ORIGIN_MAX: usize = 8;
/// Maximum number of stored fork proofs about a log, besides the one that froze it.
pub const FORKS_PER_ORIGIN_MAX: usize = 4;
/// Maximum number of fork proofs that cannot be verified until more keys of their logs are known.
pub const UNVERIFIED_FORKS_MAX: usize = 64;

/// Maximum number of unanswered requests.
pub const REQUESTS_MAX: usize = 32;
/// Maximum number of unanswered requests to one peer.
pub const REQUESTS_PER_PEER_MAX: usize = 4;
/// Maximum time for an answer, in milliseconds. Then another peer is asked.
pub const ANSWER_TIMEOUT_MS: u64 = 5_000;
/// Maximum number of ranges that are being read for peers.
pub const READS_MAX: usize = 64;
/// Maximum number of ranges that are being read for one peer. Its further requests are not answered.
pub const READS_PER_PEER_MAX: usize = 8;
/// Average number of checks per second that a peer may cause: checkpoints, fork proofs and requests.
pub const CHECKS_PER_SECOND_MAX: u64 = 256;
/// Maximum number of checks that a peer can save up.
pub const CHECKS_BURST_MAX: u64 = 4_096;

/// Minimum and maximum interval between exchanges of checkpoints, in milliseconds.
pub const EXCHANGE_INTERVAL_MS: [u64; 2] = [25_000, 35_000];
/// Interval between exchanges if entries are missing that no known peer has, in milliseconds.
pub const EXCHANGE_SOON_INTERVAL_MS: u64 = 10_000;
/// Number of peers in each exchange.
pub const EXCHANGE_PEERS: usize = 2;
/// Time before a peer is notified of the same fork again, in milliseconds.
pub const FORK_RESEND_INTERVAL_MS: u64 = 10_000;
/// Maximum number of checkpoints that a witness is storing before it cosigns them.
pub const COSIGNING_MAX: usize = 256;
