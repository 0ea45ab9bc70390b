//! The libp2p node. One task owns the swarm, and everything else uses a [`Handle`] to it.
//!
//! This module manages connections, their limits and access to them. It knows nothing about the content of
//! snapshots. `docs/network.md` explains the limits.

mod admission;
mod behaviour;
mod budget;
mod clock;
mod cosign_stream;
mod dial_all;
mod exchange;
mod frames;
mod handshakes;
pub mod limits;
mod log_messages;
mod metrics;
mod quic;
mod rate_limiter;
mod read_ahead;
mod redialer;
mod requests;
mod security;
mod session;
mod status;
mod swarm_key;
mod task;
mod tcp;
mod traffic;
mod transfer;
mod transport;
mod write_buffer;

use snapshot::clock::is_before_1970;
use std::{io, sync::Arc};

use cid::Cid;
use libp2p::{multiaddr::Protocol, noise, tls};
use protocol::bitswap::{Rates, SessionId, Wanted};
use tokio::sync::{mpsc, oneshot};

pub use budget::{Budget, Budgets};
pub use libp2p::{Multiaddr, PeerId};
pub use requests::AnswerRequest;
pub use security::NoTls;
pub use session::{Inbox, Session, SessionEvent};
pub use status::{PeerStatus, Status};
pub use swarm_key::{SwarmKey, SwarmKeyError};
pub use task::{relay_of, start};

/// DHT that a node joins.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Dht {
    Off,
    /// DHT of Souverain nodes.
    #[default]
    Own,
    /// Public DHT of IPFS.
    Public,
}

/// Listening addresses of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Listen {
    /// 127.0.0.1, on free ports.
    #[default]
    Loopback,
    At(Vec<Multiaddr>),
    /// No address: the node only dials.
    Nowhere,
}

/// Options of a node.
#[derive(Clone, Debug, Default)]
pub struct NodeOptions {
    pub listen: Listen,
    /// Peers to stay connected to. Each address must end with a peer id.
    pub peers: Vec<Multiaddr>,
    pub dht: Dht,
    /// Enables mDNS, to find peers on the local network and to be found there.
    pub mdns: bool,
    /// Relays connections between peers that cannot reach each other.
    pub relay: bool,
    /// Key of the private network, if the node is in one.
    pub private: Option<SwarmKey>,
    pub rates: Rates,
}

/// Reason why a node cannot be started.
#[derive(Debug, thiserror::Error)]
pub enum NodeError {
    /// QUIC does not support private networks.
    #[error("cannot use {address}: private networks do not support QUIC")]
    QuicInPrivate { address: Multiaddr },
    /// QUIC needs TLS.
    #[error("cannot use {address}")]
    QuicWithoutTls {
        address: Multiaddr,
        #[source]
        cause: NoTls,
    },
    /// An address of a peer lacks its peer id.
    #[error("{address} does not end with a peer id, `/p2p/…`")]
    NoPeerId { address: Multiaddr },
    #[error("cannot listen on {address}")]
    Listen {
        address: Multiaddr,
        #[source]
        cause: io::Error,
    },
    /// A listener did not get an address in time.
    #[error("cannot listen on {address}: timeout")]
    ListenTimeout { address: Multiaddr },
    /// The system clock is before 1970. libp2p-relay panics if it makes a reservation then.
    #[error("cannot listen on {address}: the system clock shows a year before 1970")]
    Clock {
        /// Address through a relay.
        address: Multiaddr,
    },
    #[error("cannot use the node's key")]
    Noise(#[source] noise::Error),
    #[error("cannot use the node's key for TLS")]
    Tls(#[source] tls::certificate::GenError),
    #[error("cannot read the DNS configuration")]
    Resolver(#[source] io::Error),
    #[error("cannot get random bytes from the operating system")]
    Random,
    #[error("cannot search for peers on the local network")]
    Mdns(#[source] io::Error),
}

impl NodeOptions {
    /// Returns the listening addresses, after checking them.
    fn listen(&self) -> Result<Vec<Multiaddr>, NodeError> {
        let default = || {
            let tcp = "/ip4/127.0.0.1/tcp/0";
            let quic = "/ip4/127.0.0.1/udp/0/quic-v1";
            let has_quic = self.private.is_none() && security::check_tls().is_ok();
            let all = [Some(tcp), has_quic.then_some(quic)];
            all.into_iter()
                .flatten()
                .map(|text| text.parse().expect("it is an address"))
                .collect()
        };
        match &self.listen {
            Listen::Loopback => Ok(default()),
            Listen::Nowhere => Ok(Vec::new()),
            Listen::At(addresses) => addresses
                .iter()
                .map(|address| {
                    let is_relayed = address.iter().any(|part| part == Protocol::P2pCircuit);
                    if is_relayed && is_before_1970() {
                        return Err(NodeError::Clock {
                            address: address.clone(),
                        });
                    }
                    self.check(address).map(|()| address.clone())
                })
                .collect(),
        }
    }

    /// Returns the configured peers with their addresses, after checking them.
    fn peers(&self) -> Result<Vec<(PeerId, Multiaddr)>, NodeError> {
        self.peers_at(&self.peers)
    }

    /// Returns the peers of some addresses, after checking the addresses.
    pub fn peers_at(&self, addresses: &[Multiaddr]) -> Result<Vec<(PeerId, Multiaddr)>, NodeError> {
        addresses.iter().map(|a| self.peer(a)).collect()
    }

    fn peer(&self, address: &Multiaddr) -> Result<(PeerId, Multiaddr), NodeError> {
        self.check(address)?;
        Ok((peer_of(address)?, address.clone()))
    }

    fn check(&self, address: &Multiaddr) -> Result<(), NodeError> {
        if !quic::is_quic(address) {
            return Ok(());
        }
        let address = address.clone();
        if self.private.is_some() {
            return Err(NodeError::QuicInPrivate { address });
        }
        security::check_tls().map_err(|cause| NodeError::QuicWithoutTls { address, cause })
    }
}

/// Returns the peer id at the end of an address.
///
/// # Errors
/// The address does not end with a peer id.
pub fn peer_of(address: &Multiaddr) -> Result<PeerId, NodeError> {
    match address.iter().last() {
        Some(Protocol::P2p(peer)) => Ok(peer),
        _ => Err(NodeError::NoPeerId {
            address: address.clone(),
        }),
    }
}

/// Command to the task that owns the swarm.
#[derive(Debug)]
pub(crate) enum Command {
    /// Report the status of the node.
    Status(oneshot::Sender<Status>),
    Metrics(oneshot::Sender<String>),
    /// Open a session.
    OpenSession {
        from: Providers,
        reply: oneshot::Sender<(SessionId, Arc<Inbox>)>,
    },
    /// Request more blocks for a session.
    Want {
        session: SessionId,
        wants: Vec<Wanted>,
    },
    /// Resume the requests of a session, because its consumer has caught up.
    Resume {
        session: SessionId,
    },
    CloseSession {
        session: SessionId,
    },
    /// Look up waiting wants again, and announce exactly these snapshots in the DHT.
    Changed {
        public: Vec<Cid>,
    },
    /// Request a cosignature from a member. The reply contains a status code and a body.
    Cosign {
        peer: PeerId,
        body: Vec<u8>,
        reply: oneshot::Sender<io::Result<(u16, Vec<u8>)>>,
    },
    /// Connect to a peer, unless it is connected. The reply contains the reason of a failure.
    Connect {
        peer: PeerId,
        addresses: Vec<Multiaddr>,
        reply: oneshot::Sender<Result<(), String>>,
    },
    /// Disconnect from all peers, and end.
    Stop,
}

/// Peers that a session asks.
#[derive(Debug)]
pub enum Providers {
    /// These peers. The node dials them.
    Named(Vec<(PeerId, Multiaddr)>),
    /// All connected peers, and the providers of the snapshot in the DHT.
    Known(Cid),
}

/// Handle to the task that owns the swarm. The node stops when the last handle is dropped.
#[derive(Clone, Debug)]
pub struct Handle {
    commands: mpsc::Sender<Command>,
    download: Budget,
    streams: requests::Streams,
}

/// Error when the node has stopped.
#[derive(Clone, Copy, Debug, thiserror::Error)]
#[error("the node has stopped")]
pub struct Stopped;

impl Handle {
    /// Returns the download budget of the node, which all transfers share.
    pub fn download(&self) -> &Budget {
        &self.download
    }

    /// Returns the metrics of libp2p in the text format of OpenMetrics.
    pub async fn metrics(&self) -> Result<String, Stopped> {
        let (reply, answer) = oneshot::channel();
        let sent = self.commands.send(Command::Metrics(reply)).await;
        sent.map_err(|_| Stopped)?;
        answer.await.map_err(|_| Stopped)
    }

    /// Returns the status of the node.
    pub async fn status(&self) -> Result<Status, Stopped> {
        let (reply, answer) = oneshot::channel();
        self.commands
            .send(Command::Status(reply))
            .await
            .map_err(|_| Stopped)?;
        answer.await.map_err(|_| Stopped)
    }

    /// Reports that blocks or access rights have changed, with the roots of all public snapshots. The node
    /// announces these in the DHT, and answers waiting peers.
    pub async fn changed(&self, public: Vec<Cid>) {
        // A stopped node announces nothing, so an error is harmless.
        let _ = self.commands.send(Command::Changed { public }).await;
    }

    /// Requests a cosignature from a connected member of the federation. Returns the status code and the body
    /// of its answer.
    pub async fn cosign(&self, peer: PeerId, body: Vec<u8>) -> io::Result<(u16, Vec<u8>)> {
        let (reply, answer) = oneshot::channel();
        let command = Command::Cosign { peer, body, reply };
        self.commands
            .send(command)
            .await
            .map_err(|_| io::Error::other(Stopped))?;
        answer.await.map_err(|_| io::ErrorKind::NotConnected)?
    }

    /// Stops the node after it has disconnected from its peers, even if other handles exist.
    pub async fn stop(&self) {
        // An error means that the node has already stopped.
        let _ = self.commands.send(Command::Stop).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn addresses(texts: &[&str]) -> Vec<Multiaddr> {
        texts
            .iter()
            .map(|text| text.parse().expect("an address"))
            .collect()
    }

    fn private() -> Option<SwarmKey> {
        let text = format!("/key/swarm/psk/1.0.0/\n/base16/\n{}\n", "07".repeat(32));
        Some(SwarmKey::parse(&text).expect("a key"))
    }

    #[test]
    fn listens_on_loopback_by_default() {
        let listen = NodeOptions::default().listen().expect("addresses");
        let expected = addresses(&["/ip4/127.0.0.1/tcp/0", "/ip4/127.0.0.1/udp/0/quic-v1"]);
        assert_eq!(listen, expected);
        let options = NodeOptions {
            private: private(),
            ..NodeOptions::default()
        };
        assert_eq!(options.listen().expect("addresses"), expected[..1]);
    }

    #[test]
    fn rejects_quic_in_a_private_network() {
        for quic in ["/ip4/127.0.0.1/udp/0/quic-v1", "/ip6/::1/udp/9/quic"] {
            let options = NodeOptions {
                listen: Listen::At(addresses(&["/ip4/127.0.0.1/tcp/0", quic])),
                private: private(),
                ..NodeOptions::default()
            };
            assert!(matches!(
                options.listen(),
                Err(NodeError::QuicInPrivate { .. })
            ));
        }
    }

    #[test]
    fn peer_address_must_end_with_a_peer_id() {
        let peer = PeerId::random();
        let with = format!("/ip4/127.0.0.1/tcp/9/p2p/{peer}");
        assert_eq!(peer_of(&addresses(&[&with])[0]).expect("a peer"), peer);
        for without in ["/ip4/127.0.0.1/tcp/9", &format!("{with}/p2p-circuit")] {
            let options = NodeOptions {
                peers: addresses(&[without]),
                ..NodeOptions::default()
            };
            assert!(matches!(options.peers(), Err(NodeError::NoPeerId { .. })));
        }
    }
}
