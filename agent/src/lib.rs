//! The agent of a home: its daemon, its audit log, and everything that it does over the network.

pub mod cluster;
pub mod copies;
pub mod daemon;
pub mod drill;
pub mod erasure;
pub mod holding;
pub mod http;
pub mod kubo;
pub mod log;
pub mod migrate;
pub mod pinning;
pub mod pull;
pub mod puller;
pub mod recovery;
pub mod repair;
