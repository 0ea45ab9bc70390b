//! The daemon of a home: its control socket, its HTTP server and its background work.

pub mod daemon;
mod hints;
pub mod http;
