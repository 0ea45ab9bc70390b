//! Local control socket, over which commands talk to the agent of the same home.
//!
//! The socket is `HOME/agent.sock`. Only the same user can connect. Each request and each reply is one line
//! of JSON, and a connection carries one request. Both sides limit the size of lines, the number of
//! connections and the waiting time.

mod client;
pub mod hold;
mod message;
pub mod pull;

use std::time::Duration;

pub use client::{Client, ControlError};
pub use message::FailureKind;
pub use message::{Reply, Request};

/// Maximum size of a request in bytes.
pub const REQUEST_SIZE_MAX: u64 = 64 << 10;
/// Maximum size of a reply line in bytes.
pub(crate) const REPLY_SIZE_MAX: u64 = 1 << 20;
/// Maximum number of connections.
pub const CONNECTIONS_MAX: usize = 64;
/// Delay before the next connection is accepted after an error.
pub const ACCEPT_RETRY_DELAY: Duration = Duration::from_secs(1);
/// Timeout for receiving a request, and for sending a reply line.
pub const LINE_TIMEOUT: Duration = Duration::from_secs(10);
/// Interval between progress reports.
pub const PROGRESS_INTERVAL: Duration = Duration::from_millis(200);

/// File name of the socket in the home.
pub const SOCKET: &str = "agent.sock";
