//! Task that owns the swarm.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    error::Error,
    io,
    sync::Arc,
    time::Duration,
};

use libp2p::{
    Multiaddr, PeerId, Swarm, TransportError,
    core::{ConnectedPoint, transport::ListenerId, upgrade::Version},
    futures::{FutureExt, StreamExt, stream::FuturesUnordered},
    gossipsub, identify,
    identity::Keypair,
    mdns,
    multiaddr::Protocol,
    ping,
    swarm::{ConnectionId, DialError, SwarmEvent, dial_opts::DialOpts},
};
use tokio::{
    sync::mpsc,
    task::JoinHandle,
    time::{Instant, sleep_until, timeout},
};

mod blocks;
mod dials;
mod eviction;
mod extra_connections;
mod logs;
mod providers;
mod reservations;

use dials::DialReply;
use eviction::Relayed;
use logs::{next_log_command, next_stream};
use providers::Provided;
use reservations::Reservations;
pub use reservations::relay_of;

use super::Listen;
use super::{
    Command, Handle, NodeError, NodeOptions, PeerStatus, Status,
    behaviour::{Behaviour, BehaviourEvent, PUBLIC_DHT, SOUVERAIN_DHT},
    budget::Budgets,
    exchange::Exchange,
    limits::{
        ADDRESSES_PER_PEER_MAX, AGENT_NAME_LEN_MAX, COMMANDS_MAX, EVENTS_PER_CONNECTION,
        IDLE_TIMEOUT, LISTEN_TIMEOUT, STOP_TIMEOUT, STREAMS_NEGOTIATING_MAX,
    },
    log_messages::{Incoming, LogMessenger},
    metrics::NodeMetrics,
    redialer::Redialer,
    requests::Streams,
    session::{SessionEvent, Sessions},
    traffic::Traffic,
    transport,
};
use crate::{
    logs::{NodeChannel, NodeCommand},
    shared_blocks::SharedBlocks,
};
use protocol::bitswap::Input;

/// Starts a node. Returns when it listens, with its addresses. Must be called within a runtime. `after_kill`
/// must be true if the previous run of this node was killed.
///
/// # Errors
/// The options are invalid, or the node cannot listen on an address.
pub async fn start(
    key: &Keypair,
    options: &NodeOptions,
    budgets: &Budgets,
    shared_blocks: Arc<SharedBlocks>,
    channel: Option<NodeChannel>,
    after_kill: bool,
) -> Result<(Handle, Vec<Multiaddr>, JoinHandle<()>), NodeError> {
    let listen = options.listen()?;
    let peers = options.peers()?;
    let traffic = Arc::new(Traffic::default());
    let (transport, relay_client) =
        transport::build(key, options.private.as_ref(), traffic.clone())?;
    let exchange = Exchange::start(options, budgets, after_kill)?;
    let behaviour = Behaviour::new(key, relay_client, options, channel.is_some(), exchange)?;
    let control = behaviour.streams.new_control();
    let streams = Streams(control.clone());
    let (messenger, log_commands, incoming) = match channel
        .map(|channel| LogMessenger::new(channel, control))
    {
        Some((messenger, commands, incoming)) => (Some(messenger), Some(commands), Some(incoming)),
        None => (None, None, None),
    };
    let config = libp2p::swarm::Config::with_tokio_executor()
        .with_idle_connection_timeout(IDLE_TIMEOUT)
        .with_max_negotiating_inbound_streams(STREAMS_NEGOTIATING_MAX)
        .with_substream_upgrade_protocol_override(Version::V1Lazy)
        .with_notify_handler_buffer_size(EVENTS_PER_CONNECTION)
        .with_per_connection_event_buffer_size(EVENTS_PER_CONNECTION.get());
    let (commands, receiver) = mpsc::channel(COMMANDS_MAX);
    let mut task = Task {
        swarm: Swarm::new(transport, behaviour, key.public().to_peer_id(), config),
        commands: receiver,
        redialer: Redialer::default(),
        dials: Vec::new(),
        named: peers.iter().map(|(peer, _)| *peer).collect(),
        sessions: Sessions::default(),
        provided: Provided::default(),
        shared_blocks,
        work: FuturesUnordered::new(),
        peers: HashMap::new(),
        relayed: Relayed::default(),
        reservations: Reservations::default(),
        traffic,
        metrics: NodeMetrics::new(),
        started: Instant::now(),
        messenger,
        log_commands,
        incoming,
    };
    task.listen(listen, matches!(options.listen, Listen::Loopback))
        .await?;
    if options.relay {
        // A relay needs an external address: without one, it cannot offer reservations.
        let reached: Vec<Multiaddr> = task.swarm.listeners().cloned().collect();
        for address in reached {
            task.swarm.add_external_address(address);
        }
    }
    for (peer, address) in peers {
        task.redialer.want(Instant::now(), peer, address, false);
    }
    let addresses = task.addresses();
    let download = budgets.download.clone();
    let handle = Handle {
        commands,
        download,
        streams,
    };
    Ok((handle, addresses, tokio::spawn(task.run())))
}

struct Task {
    swarm: Swarm<Behaviour>,
    commands: mpsc::Receiver<Command>,
    redialer: Redialer,
    /// Requests that wait for a connection.
    dials: Vec<(PeerId, DialReply)>,
    /// Configured peers, to which the node always stays connected.
    named: HashSet<PeerId>,
    sessions: Sessions,
    provided: Provided,
    shared_blocks: Arc<SharedBlocks>,
    /// Running queries to the store. The engine limits their number.
    work: FuturesUnordered<JoinHandle<Input>>,
    peers: HashMap<PeerId, Peer>,
    relayed: Relayed,
    reservations: Reservations,
    traffic: Arc<Traffic>,
    metrics: NodeMetrics,
    started: Instant,
    /// State for log messages, if this node follows any logs.
    messenger: Option<LogMessenger>,
    log_commands: Option<mpsc::Receiver<NodeCommand>>,
    incoming: Option<Incoming>,
}

/// Connected peer.
#[derive(Debug, Default)]
struct Peer {
    connections: BTreeMap<ConnectionId, ConnectedPoint>,
    agent: Option<String>,
    rtt: Option<Duration>,
    /// True if the peer can be asked for blocks.
    can_exchange: bool,
    /// True if additional connections were opened because the peer is distant.
    has_extra_connections: bool,
}

impl Task {
    /// Starts the listeners, and waits until each has an address. A relay that is down is no error: it may return.
    ///
    /// Of the default addresses, that of QUIC is left out if the system refuses its socket.
    async fn listen(
        &mut self,
        addresses: Vec<Multiaddr>,
        are_default: bool,
    ) -> Result<(), NodeError> {
        let mut awaited: HashMap<ListenerId, Multiaddr> = HashMap::new();
        for address in addresses {
            if self.reservations.add_spare(&address) {
                continue;
            }
            let listening = self.swarm.listen_on(address.clone());
            if let Err(error) = &listening
                && are_default
                && super::quic::is_quic(&address)
            {
                tracing::info!(?error, "listens without QUIC");
                continue;
            }
            let id = listening.map_err(|error| NodeError::Listen {
                address: address.clone(),
                cause: match error {
                    TransportError::Other(cause) => cause,
                    TransportError::MultiaddrNotSupported(_) => io::Error::new(
                        io::ErrorKind::Unsupported,
                        "this type of address is not supported",
                    ),
                },
            })?;
            self.reservations.add(id, &address);
            awaited.insert(id, address);
        }
        let deadline = Instant::now() + LISTEN_TIMEOUT;
        while !awaited.is_empty() {
            let Ok(event) = tokio::time::timeout_at(deadline, self.swarm.select_next_some()).await
            else {
                match awaited
                    .into_values()
                    .find(|address| relay_of(address).is_none())
                {
                    Some(address) => return Err(NodeError::ListenTimeout { address }),
                    None => break,
                }
            };
            match &event {
                SwarmEvent::NewListenAddr { listener_id, .. } => {
                    awaited.remove(listener_id);
                }
                SwarmEvent::ListenerClosed { listener_id, .. } => {
                    if let Some(address) = awaited.remove(listener_id)
                        && relay_of(&address).is_none()
                    {
                        return Err(NodeError::ListenTimeout { address });
                    }
                }
                _ => {}
            }
            self.on_event(event);
        }
        // A listener on all interfaces reports several addresses.
        while let Some(Some(event)) = self.swarm.next().now_or_never() {
            self.on_event(event);
        }
        Ok(())
    }

    /// Runs until it receives [`Command::Stop`], or all handles are dropped.
    async fn run(mut self) {
        loop {
            let (redial, announce) = (self.redialer.next(), self.provided.next());
            let reserve = self.reservations.next();
            tokio::select! {
                event = self.swarm.select_next_some() => self.on_event(event),
                command = self.commands.recv() => match command {
                    Some(Command::Stop) | None => break,
                    Some(command) => self.on_command(command),
                },
                Some(done) = self.work.next() => match done {
                    Ok(input) => self.exchange().handle(input),
                    Err(error) => tracing::error!(%error, "a query to the store failed"),
                },
                Some(command) = next_log_command(&mut self.log_commands) => self.execute(command),
                Some(stream) = next_stream(&mut self.incoming) => self.on_inbound_stream(stream),
                () = due(redial) => self.redial(),
                () = due(reserve) => self.reserve_again(),
                () = due(announce) => self.announce(),
            }
        }
        self.close().await;
    }

    /// Disconnects from all peers.
    async fn close(mut self) {
        // Notify the sessions first.
        self.sessions = Sessions::default();
        self.commands.close();
        let connected: Vec<PeerId> = self.swarm.connected_peers().copied().collect();
        for peer in connected {
            // Disconnecting fails only if the peer is already gone.
            let _ = self.swarm.disconnect_peer_id(peer);
        }
        let closed = async {
            while self.swarm.network_info().num_peers() > 0 {
                self.swarm.select_next_some().await;
            }
        };
        if timeout(STOP_TIMEOUT, closed).await.is_err() {
            tracing::debug!("some connections did not close in time");
        }
    }

    fn redial(&mut self) {
        for (peer, addresses) in self.redialer.due(Instant::now()) {
            let dial = DialOpts::peer_id(peer).addresses(addresses).build();
            if let Err(error) = self.swarm.dial(dial) {
                tracing::debug!(%peer, %error, "cannot dial a peer");
            }
        }
    }

    fn on_command(&mut self, command: Command) {
        match command {
            // Sending fails if the caller no longer waits for the answer.
            Command::Status(reply) => drop(reply.send(self.status())),
            Command::Metrics(reply) => drop(reply.send(self.metrics.text())),
            Command::OpenSession { from, reply } => self.open_session(from, reply),
            Command::Changed { public } => {
                self.provide(public);
                self.exchange().handle(Input::Changed);
            }
            Command::Want { session, wants } => {
                self.exchange().handle(Input::Want { session, wants });
            }
            Command::Resume { session } => self.exchange().handle(Input::SetPaused {
                session,
                paused: false,
            }),
            Command::CloseSession { session } => self.close_session(session),
            Command::Cosign { peer, body, reply } => self.cosign(peer, body, reply),
            Command::Connect {
                peer,
                addresses,
                reply,
            } => self.connect(peer, addresses, reply),
            // The main loop handles this command.
            Command::Stop => {}
        }
    }

    fn on_event(&mut self, event: SwarmEvent<BehaviourEvent>) {
        self.metrics.record(&event);
        match event {
            SwarmEvent::ConnectionEstablished {
                peer_id,
                connection_id,
                endpoint,
                ..
            } => {
                tracing::debug!(peer = %peer_id, address = %endpoint.get_remote_address(), "connected");
                self.redialer.connected(&peer_id);
                self.finish_dials(&peer_id, &Ok(()));
                let peer = self.peers.entry(peer_id).or_default();
                let is_first = peer.connections.is_empty();
                peer.connections.insert(connection_id, endpoint);
                self.close_idle_connection(connection_id);
                if is_first {
                    self.on_first_connection(peer_id, false);
                }
            }
            SwarmEvent::ConnectionClosed {
                peer_id,
                connection_id,
                num_established,
                cause,
                ..
            } => {
                tracing::debug!(peer = %peer_id, ?cause, "connection closed");
                if num_established == 0 {
                    self.peers.remove(&peer_id);
                    self.on_last_disconnection(peer_id);
                    self.redialer.disconnected(Instant::now(), &peer_id);
                    self.sessions
                        .notify_sessions_of(&peer_id, || SessionEvent::Disconnected(peer_id));
                } else if let Some(peer) = self.peers.get_mut(&peer_id) {
                    peer.connections.remove(&connection_id);
                    peer.has_extra_connections = false;
                }
            }
            SwarmEvent::IncomingConnectionError {
                send_back_addr,
                error,
                ..
            } => tracing::debug!(address = %send_back_addr, %error, "connection refused"),
            SwarmEvent::OutgoingConnectionError { peer_id, error, .. } => {
                tracing::debug!(peer = ?peer_id, %error, "cannot connect");
                if let Some(peer) = peer_id {
                    let why = describe(&error);
                    self.finish_dials(&peer, &Err(why.clone()));
                    self.sessions
                        .notify_sessions_of(&peer, || SessionEvent::Unreachable {
                            peer,
                            why: why.clone(),
                        });
                }
            }
            SwarmEvent::NewListenAddr { listener_id, .. } => {
                self.reservations.accepted(listener_id)
            }
            SwarmEvent::ListenerClosed {
                listener_id,
                addresses,
                reason: result,
            } => {
                let why =
                    result.map_or_else(|error| reason(&error), |()| "no connection".to_owned());
                if !self.reservations.lost(listener_id, &why) {
                    tracing::error!(?addresses, reason = why, "stopped listening");
                }
            }
            SwarmEvent::ListenerError { error, .. } => {
                tracing::warn!(%error, "cannot accept a connection");
            }
            SwarmEvent::Behaviour(event) => self.on_behaviour(event),
            _ => {}
        }
    }

    fn on_behaviour(&mut self, event: BehaviourEvent) {
        match event {
            BehaviourEvent::Exchange(event) => self.on_exchange(event),
            BehaviourEvent::Identify(identify::Event::Received { peer_id, info, .. }) => {
                self.identified(peer_id, info);
            }
            BehaviourEvent::Ping(ping::Event {
                peer: peer_id,
                result: Ok(rtt),
                ..
            }) => {
                if let Some(peer) = self.peers.get_mut(&peer_id) {
                    peer.rtt = Some(rtt);
                }
                self.open_extra_connections(peer_id);
            }
            BehaviourEvent::Dht(event) => self.on_dht(event),
            BehaviourEvent::Relay(event) => self.relayed.on_event(&event),
            BehaviourEvent::Gossip(gossipsub::Event::Message {
                propagation_source,
                message_id,
                message,
            }) => self.on_gossip(propagation_source, &message_id, &message.data),
            BehaviourEvent::Mdns(mdns::Event::Discovered(found)) => self.discovered(found),
            _ => {}
        }
    }

    fn identified(&mut self, id: PeerId, info: identify::Info) {
        if let Some(peer) = self.peers.get_mut(&id) {
            let printable = |c: &char| !c.is_control();
            let name = info.agent_version.chars().filter(printable);
            peer.agent = Some(name.take(AGENT_NAME_LEN_MAX).collect());
        }
        self.open_extra_connections(id);
        if let Some(dht) = self.swarm.behaviour_mut().dht.as_mut()
            && dht.protocol_names().iter().any(|own| {
                (*own == SOUVERAIN_DHT || *own == PUBLIC_DHT) && info.protocols.contains(own)
            })
        {
            for address in info.listen_addrs.into_iter().take(ADDRESSES_PER_PEER_MAX) {
                dht.add_address(&id, address);
            }
        }
    }

    /// Connects to peers that were found on the local network.
    fn discovered(&mut self, found: Vec<(PeerId, Multiaddr)>) {
        let mut addresses: HashMap<PeerId, Vec<Multiaddr>> = HashMap::new();
        for (peer, address) in found {
            addresses.entry(peer).or_default().push(address);
        }
        for (peer, mut addresses) in addresses {
            if self.peers.contains_key(&peer) {
                continue;
            }
            addresses.truncate(ADDRESSES_PER_PEER_MAX);
            let dial = DialOpts::peer_id(peer).addresses(addresses).build();
            if let Err(error) = self.swarm.dial(dial) {
                tracing::debug!(%peer, %error, "cannot dial a peer");
            }
        }
    }

    /// Returns the listening addresses, with the peer id.
    fn addresses(&self) -> Vec<Multiaddr> {
        let own = *self.swarm.local_peer_id();
        let unique: HashSet<Multiaddr> = self
            .swarm
            .listeners()
            .map(|address| with_peer(address.clone(), own))
            .collect();
        let mut addresses: Vec<Multiaddr> = unique.into_iter().collect();
        addresses.sort_by_key(ToString::to_string);
        addresses
    }

    fn status(&self) -> Status {
        let mut peers: Vec<PeerStatus> = self
            .peers
            .iter()
            .filter_map(|(id, peer)| {
                let first = peer.connections.values().next()?;
                let counts = self.swarm.behaviour().exchange.counts(id);
                Some(PeerStatus {
                    peer: id.to_string(),
                    address: first.get_remote_address().to_string(),
                    inbound: first.is_listener(),
                    connections: peer.connections.len(),
                    agent: peer.agent.clone(),
                    rtt_us: peer.rtt.map(|rtt| rtt.as_micros() as u64),
                    blocks_sent: counts.sent_blocks,
                    block_bytes_sent: counts.sent_bytes,
                    blocks_received: counts.received_blocks,
                    block_bytes_received: counts.received_bytes,
                })
            })
            .collect();
        peers.sort_by(|a, b| a.peer.cmp(&b.peer));
        let texts = |addresses: Vec<Multiaddr>| addresses.iter().map(ToString::to_string).collect();
        Status {
            peer: self.swarm.local_peer_id().to_string(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            pid: std::process::id(),
            uptime_s: self.started.elapsed().as_secs(),
            listening: texts(self.addresses()),
            external: texts(self.swarm.external_addresses().cloned().collect()),
            bytes_received: self.traffic.received(),
            bytes_sent: self.traffic.sent(),
            provided: self.provided(),
            peers,
        }
    }
}

/// Waits until the given time, or forever if there is none.
async fn due(at: Option<Instant>) {
    match at {
        Some(at) => sleep_until(at).await,
        None => std::future::pending().await,
    }
}

/// Returns an address that ends with the peer id.
fn with_peer(address: Multiaddr, peer: PeerId) -> Multiaddr {
    match address.iter().last() {
        Some(Protocol::P2p(last)) if last == peer => address,
        _ => address.with(Protocol::P2p(peer)),
    }
}

/// Returns the reason why a peer cannot be reached, in one line: `Connection refused at /ip4/127.0.0.1/tcp/4001`.
fn describe(error: &DialError) -> String {
    let DialError::Transport(failures) = error else {
        let texts: Vec<String> = causes(error).map(|cause| cause.to_string()).collect();
        return texts.join(": ");
    };
    let failures: Vec<String> = failures
        .iter()
        .map(|(address, error)| format!("{} at {}", reason(error), without_peer(address)))
        .collect();
    failures.join(", ")
}

/// Returns the innermost cause of an error, without the number that the system has for it.
fn reason(error: &(dyn Error + 'static)) -> String {
    let text = causes(error).last().map(|cause| cause.to_string());
    let text = text.unwrap_or_default();
    // libp2p lists the errors of all addresses of a name, one a line.
    let line = text.lines().last().unwrap_or_default();
    let line = line.trim_start_matches(" - ");
    line.split(" (os error ")
        .next()
        .unwrap_or_default()
        .to_owned()
}

/// Iterates over an error and its causes.
fn causes<'a>(error: &'a (dyn Error + 'static)) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    std::iter::successors(Some(error), |&error| error.source())
}

/// Returns an address without the peer id at its end.
fn without_peer(address: &Multiaddr) -> Multiaddr {
    let mut address = address.clone();
    let has_peer = matches!(address.iter().last(), Some(Protocol::P2p(_)));
    if has_peer {
        address.pop();
    }
    address
}
