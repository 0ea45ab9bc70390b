//! The libp2p node of a server or of its client.

use std::sync::Arc;

use libp2p_identity::Keypair;
use network::{
    lock::StartError,
    node::{self, Budgets, Dht, Handle, Listen, Multiaddr, NodeOptions},
    shared_blocks::SharedBlocks,
};

/// Starts a node that has no blocks, and joins no DHT.
pub(crate) async fn start_node(
    key: &Keypair,
    listen: Listen,
) -> Result<(Handle, Vec<Multiaddr>), StartError> {
    let options = NodeOptions {
        listen,
        dht: Dht::Off,
        ..NodeOptions::default()
    };
    let budgets = Budgets::new(&options.rates);
    let blocks = Arc::new(SharedBlocks::none());
    let (node, addresses, _) = node::start(key, &options, &budgets, blocks, None, false).await?;
    Ok((node, addresses))
}
