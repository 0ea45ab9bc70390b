//! Limits of the HTTP server. `docs/network.md` has an overview.
//!
//! If a limit is "shared", one address can use at most half of it: see `quota.rs`.

use std::time::Duration;

/// Maximum number of connections.
pub const CONNECTIONS_MAX: usize = 256;
/// Maximum number of connections from one address (IPv4, or IPv6 /64).
pub const CONNECTIONS_PER_ADDRESS_MAX: usize = 64;
/// Timeout for an idle connection. Load balancers keep one for 60 s, and answer 502 if the server closes it as they use it.
pub const IDLE_TIMEOUT: Duration = Duration::from_secs(75);
/// Timeout for receiving the head of a request, from its first byte on.
pub const HEADER_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum size of the head of a request in bytes.
pub const HEAD_SIZE_MAX: usize = 16 << 10;
/// Maximum number of header fields in a request.
pub const HEADERS_MAX: usize = 64;
/// Time in which a client must take a step of a response. Clients with a receive buffer of 32 MiB take
/// nothing until 2 MiB of it are free, so a shorter time would disconnect steady clients.
pub const STEP_TIMEOUT: Duration = Duration::from_secs(60);
/// Size of such a step in bytes.
pub const STEP_SIZE: usize = 64 << 10;
/// Maximum number of unsent bytes of a response in the kernel's buffer.
pub const UNSENT_SIZE_MAX: u32 = 128 << 10;
/// Delay before accepting connections again after an error.
pub const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);

/// Maximum number of concurrent reads of blocks for HTTP.
pub const READS_MAX: usize = 8;
/// Maximum number of bytes of blocks that wait to be sent, shared.
pub const BLOCK_BYTES_MAX: usize = 64 << 20;
/// Maximum time that a request waits for this memory.
pub const BLOCK_BYTES_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum time that a block waits for the upload rate limit.
pub const BLOCK_RATE_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum time that a running CAR download waits for the upload rate limit, before it is aborted.
pub const CAR_RATE_TIMEOUT: Duration = Duration::from_secs(120);
/// Maximum number of concurrent CAR downloads. If all are in use, addresses with several must make room: see
/// `connections.rs`.
pub const CARS_MAX: usize = 16;
/// Maximum number of concurrent CAR downloads of one address.
pub const CARS_PER_ADDRESS_MAX: usize = CARS_MAX / 2;
/// Number of bytes of a CAR to create at a time. The last block can exceed it.
pub const CAR_STEP_SIZE: usize = 256 << 10;
/// Maximum number of links that the walk of a CAR keeps to follow later.
pub const CAR_LINKS_MAX: usize = 64 << 10;
/// Maximum number of times that the walk of a CAR revisits a block it has already sent.
pub const CAR_REVISITS_MAX: usize = 64 << 10;
/// Maximum number of log tiles and bundles that are being read or sent, shared.
pub const LOG_READS_MAX: usize = 32;
/// Maximum number of witness requests in progress, shared.
pub const WITNESS_CALLS_MAX: usize = 32;
/// Timeout for receiving the body of a request.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
