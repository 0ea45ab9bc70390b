//! Formats of deliveries. No files, sockets or clocks.

pub mod announcement;
pub mod audit;
pub mod contents;
pub mod entries;
pub mod fingerprint;
mod mail;
pub mod mirror;
pub(crate) mod pairs;
pub mod round;
pub mod ticket;
pub mod wire;

use libp2p_identity::Keypair;

/// Signs a message with the key of a node.
pub(crate) fn sign(key: &Keypair, message: &[u8]) -> Vec<u8> {
    key.sign(message).expect("Ed25519 keys sign any message")
}

/// Returns true if the node with this peer id has signed a message.
pub(crate) fn has_signed(node: &str, message: &[u8], signature: &[u8]) -> bool {
    let key = tlog::statement::migration::verifier(node);
    key.is_ok_and(|key| key.public().has_signed(message, signature))
}
