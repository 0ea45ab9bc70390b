//! The daemon of a home: its control socket, its HTTP server and its background work.

pub mod daemon;
mod hints;
pub mod http;
mod options;

pub use options::{DhtChoice, Options, PeerRate, PeerRateError, ScrubInterval};
