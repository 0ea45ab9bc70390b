//! Connects the running agent to the nodes of a service, so that they can fetch a snapshot from behind a NAT.

use std::path::Path;

use libp2p::Multiaddr;
use network::{control::Client, node::peer_of};

use super::PinRequest;

/// Number of addresses in one request to the agent, whose size is limited.
const BATCH_LEN: usize = 128;
/// Maximum number of addresses to dial for one pin. The API allows 20, but services name more.
const DIALS_MAX: usize = 512;

impl PinRequest {
    /// Returns the delegates that are addresses with a peer id.
    #[must_use]
    pub fn nodes(&self) -> Vec<Multiaddr> {
        let parsed = self.delegates.iter().flat_map(|text| text.parse());
        parsed.filter(|address| peer_of(address).is_ok()).collect()
    }
}

/// Asks the agent of a home to dial the delegates. A failure is no error: the service may find the blocks in another way.
pub(super) fn dial(home: &Path, request: &PinRequest) {
    let mut nodes = request.nodes();
    nodes.truncate(DIALS_MAX);
    for batch in nodes.chunks(BATCH_LEN) {
        if let Some(Err(error)) = Client::connect(home).map(|agent| agent.dial(batch)) {
            tracing::debug!(%error, "cannot dial the delegates of a pinning service");
        }
    }
}
