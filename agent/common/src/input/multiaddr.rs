//! Addresses of nodes on the command line.

use network::node::Multiaddr;

use super::OrName;

/// Parses an address to listen on.
pub fn listen_address(text: &str) -> Result<Multiaddr, String> {
    parse(text, "/ip4/127.0.0.1/tcp/4001")
}

/// Parses the address or the name of a peer.
pub fn peer_address(text: &str) -> Result<OrName<Multiaddr>, String> {
    OrName::new(text, parse(text, "/ip4/127.0.0.1/tcp/4001/p2p/PEER"))
}

fn parse(text: &str, example: &str) -> Result<Multiaddr, String> {
    text.parse::<Multiaddr>()
        .map_err(|error| format!("{error}; write it as {example}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_shows_an_example() {
        assert!(listen_address("/ip4/127.0.0.1/tcp/4001").is_ok());
        let error = peer_address("127.0.0.1:4001").expect_err("not a multiaddr");
        assert!(error.ends_with("/tcp/4001/p2p/PEER"), "{error}");
    }
}
