//! Protocols of the node, combined into one libp2p behaviour.

use libp2p::{
    Multiaddr, StreamProtocol, autonat,
    connection_limits::{self, ConnectionLimits},
    dcutr, gossipsub, identify,
    identity::Keypair,
    kad::{self, store::MemoryStore, store::MemoryStoreConfig},
    mdns, memory_connection_limits, ping, relay,
    swarm::{NetworkBehaviour, behaviour::toggle::Toggle},
};

use super::{
    Dht, Listen, NodeError, NodeOptions,
    admission::Admission,
    exchange::Exchange,
    limits::{
        CONNECTIONS_INBOUND_MAX, CONNECTIONS_MAX, CONNECTIONS_PENDING_OUTBOUND_MAX,
        CONNECTIONS_PER_PEER_MAX, DHT_PROVIDED_MAX, DHT_QUERY_TIMEOUT, DHT_RECORD_SIZE_MAX,
        DHT_RECORDS_MAX, MEMORY_MAX, RELAYED_BYTES_MAX, RELAYED_TIME_MAX,
    },
    log_messages,
};
use snapshot::clock;

/// DHT protocol of Souverain nodes.
pub(super) const SOUVERAIN_DHT: StreamProtocol = StreamProtocol::new("/souverain/kad/1.0.0");
/// Public DHT protocol of IPFS.
pub(super) const PUBLIC_DHT: StreamProtocol = StreamProtocol::new("/ipfs/kad/1.0.0");
/// Prefix of the agent name in the identify protocol. The program's version follows it.
pub(super) const AGENT: &str = "souverain/";
/// Protocol family in the identify protocol.
const PROTOCOL_VERSION: &str = "ipfs/0.1.0";

/// All protocols. Those that can refuse connections come first.
#[derive(NetworkBehaviour)]
pub(super) struct Behaviour {
    limits: connection_limits::Behaviour,
    memory: memory_connection_limits::Behaviour,
    pub(super) admission: Admission,
    pub(super) exchange: Exchange,
    identify: identify::Behaviour,
    ping: ping::Behaviour,
    pub(super) dht: Toggle<kad::Behaviour<MemoryStore>>,
    mdns: Toggle<mdns::tokio::Behaviour>,
    relay_client: relay::client::Behaviour,
    relay: Toggle<relay::Behaviour>,
    hole_punching: dcutr::Behaviour,
    reachability: autonat::v2::client::Behaviour,
    reachability_server: autonat::v2::server::Behaviour,
    pub(super) gossip: Toggle<gossipsub::Behaviour>,
    pub(super) streams: libp2p_stream::Behaviour,
}

impl Behaviour {
    /// Returns the combined protocols. `follows_logs` enables gossip about logs.
    pub(super) fn new(
        key: &Keypair,
        relay_client: relay::client::Behaviour,
        options: &NodeOptions,
        follows_logs: bool,
        exchange: Exchange,
    ) -> Result<Self, NodeError> {
        let peer = key.public().to_peer_id();
        let mdns = options
            .mdns
            .then(|| mdns::tokio::Behaviour::new(mdns::Config::default(), peer))
            .transpose()
            .map_err(NodeError::Mdns)?;
        let relay = options
            .relay
            .then(|| relay::Behaviour::new(peer, relayed()));
        let identify = identify::Config::new(PROTOCOL_VERSION.to_owned(), key.public())
            .with_agent_version(format!("{AGENT}{}", env!("CARGO_PKG_VERSION")))
            .with_push_listen_addr_updates(true);
        Ok(Self {
            limits: connection_limits::Behaviour::new(connection_limits()),
            memory: memory_connection_limits::Behaviour::with_max_bytes(MEMORY_MAX),
            admission: Admission::default(),
            exchange,
            identify: identify::Behaviour::new(identify),
            ping: ping::Behaviour::new(ping::Config::new()),
            dht: dht(peer, options).into(),
            mdns: mdns.into(),
            relay_client,
            relay: relay.into(),
            hole_punching: dcutr::Behaviour::new(peer),
            reachability: autonat::v2::client::Behaviour::default(),
            reachability_server: autonat::v2::server::Behaviour::default(),
            gossip: follows_logs.then(log_messages::gossip).into(),
            streams: libp2p_stream::Behaviour::new(),
        })
    }
}

/// Configures the relay with limits that let whole snapshots through.
fn relayed() -> relay::Config {
    let mut config = relay::Config {
        max_circuit_duration: RELAYED_TIME_MAX,
        max_circuit_bytes: RELAYED_BYTES_MAX,
        ..relay::Config::default()
    };
    // libp2p-relay panics if it accepts a reservation before 1970.
    let has_valid_clock = |_, _: &Multiaddr, _| !clock::is_before_1970();
    let limiters = &mut config.reservation_rate_limiters;
    limiters.push(Box::new(has_valid_clock));
    config
}

/// Limits connections, except unfinished inbound handshakes: the transport limits these.
fn connection_limits() -> ConnectionLimits {
    ConnectionLimits::default()
        .with_max_established(Some(CONNECTIONS_MAX))
        .with_max_established_incoming(Some(CONNECTIONS_INBOUND_MAX))
        .with_max_established_per_peer(Some(CONNECTIONS_PER_PEER_MAX))
        .with_max_pending_outgoing(Some(CONNECTIONS_PENDING_OUTBOUND_MAX))
}

fn dht(peer: libp2p::PeerId, options: &NodeOptions) -> Option<kad::Behaviour<MemoryStore>> {
    let mut config = kad::Config::new(match options.dht {
        Dht::Off => return None,
        Dht::Own => SOUVERAIN_DHT,
        Dht::Public => PUBLIC_DHT,
    });
    config
        .set_query_timeout(DHT_QUERY_TIMEOUT)
        .set_kbucket_inserts(kad::BucketInserts::OnConnected);
    let store = MemoryStoreConfig {
        max_records: DHT_RECORDS_MAX,
        max_value_bytes: DHT_RECORD_SIZE_MAX,
        max_provided_keys: DHT_PROVIDED_MAX,
        ..MemoryStoreConfig::default()
    };
    let store = MemoryStore::with_config(peer, store);
    let mut dht = kad::Behaviour::with_config(peer, store, config);
    // A public DHT node is a client until its reachability is confirmed. In our own DHT, all listening nodes
    // are servers.
    if options.dht == Dht::Own && options.listen != Listen::Nowhere {
        dht.set_mode(Some(kad::Mode::Server));
    }
    Some(dht)
}
