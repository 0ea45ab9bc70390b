//! The libp2p node: exchanges blocks with peers, controls access to them, and fetches blocks from gateways.

pub mod buffers;
pub mod control;
pub mod cosign_queue;
pub mod fetch;
mod gateway_url;
pub mod gateways;
pub mod ip;
pub mod links;
pub mod lock;
pub mod logs;
pub mod node;
pub mod redirects;
pub mod retry;
pub mod shared_blocks;
pub mod sharing;
pub mod web;
