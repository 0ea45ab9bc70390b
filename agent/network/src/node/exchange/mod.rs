//! Block exchange: connects the Bitswap engine to libp2p.
//!
//! This module owns the engine and its timer, and chooses the connection for each message. It sends
//! [`Event`]s to the node's task to query the store and the access rights, and passes the answers to the
//! engine.

mod handler;
mod memory;
mod stream;

use std::{
    collections::{HashMap, VecDeque},
    future::Future,
    pin::Pin,
    sync::{Arc, Weak},
    task::{Context, Poll},
    time::Instant,
};

use cid::Cid;
use libp2p::{
    Multiaddr, PeerId,
    core::{Endpoint, transport::PortUse},
    multiaddr::Protocol as Part,
    swarm::{
        CloseConnection, ConnectionDenied, ConnectionId, FromSwarm, NetworkBehaviour,
        NotifyHandler, THandler, THandlerInEvent, THandlerOutEvent, ToSwarm,
    },
};
use protocol::block::Block;
use tokio::time::Sleep;

use super::{
    NodeError, NodeOptions,
    budget::Budgets,
    clock::Clock,
    limits::{CONNECTION_BUSY_DURATION, TICK_MIN},
};
use handler::{Handler, HandlerEvent, OutboundMessage};
use memory::{Memory, PeerMemory};
use protocol::bitswap::{
    Config, Effect, Engine, Input, MessageId, Misbehaviour, PeerCounts, Protocol, SessionId,
    Ticket, WantError,
    message::{Entry, Request},
};

/// Query or notification for the node's task.
#[derive(Debug)]
pub(super) enum Event {
    /// Look up access rights and presence of blocks for a peer.
    Lookup {
        ticket: Ticket,
        peer: PeerId,
        cids: Vec<Cid>,
    },
    /// Read blocks for a peer with access.
    Load {
        ticket: Ticket,
        peer: PeerId,
        cids: Vec<Cid>,
    },
    /// A wanted block was received.
    Block {
        session: SessionId,
        peer: Option<PeerId>,
        block: Block,
    },
    /// A block cannot be requested.
    Refused {
        session: SessionId,
        cid: Cid,
        reason: WantError,
    },
    /// All connected peers of the session answered that they lack these blocks.
    Missing { session: SessionId, cids: Vec<Cid> },
    /// A peer can be asked for blocks.
    Ready { peer: PeerId },
    /// A peer violated the protocol.
    Misbehaved { peer: PeerId, reason: Misbehaviour },
}

/// Block exchange with all peers.
pub(super) struct Exchange {
    engine: Engine,
    peers: HashMap<PeerId, Vec<Connection>>,
    /// Bitswap versions of the connected peers.
    protocols: HashMap<PeerId, Protocol>,
    /// Messages that were passed to a connection.
    sending: HashMap<MessageId, Sending>,
    memory: Memory,
    /// Memory of each connected peer.
    memories: HashMap<PeerId, Weak<PeerMemory>>,
    clock: Clock,
    timer: Option<Pin<Box<Sleep>>>,
    ticked: Option<Instant>,
    events: VecDeque<ToSwarm<Event, OutboundMessage>>,
}

/// Connection that can carry messages.
#[derive(Debug)]
struct Connection {
    id: ConnectionId,
    kind: TransportKind,
    /// Bytes of blocks that were passed to the connection but not sent yet.
    unsent_bytes: usize,
    established: Instant,
    /// Time when it last finished sending blocks.
    served: Option<Instant>,
}

/// Transport of a connection, the best one first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum TransportKind {
    Tcp,
    Quic,
    /// Connection through a relay, which is slow and limited.
    Relayed,
}

impl TransportKind {
    fn of(address: &Multiaddr) -> Self {
        let has = |wanted: Part<'_>| address.iter().any(|part| part == wanted);
        if has(Part::P2pCircuit) {
            Self::Relayed
        } else if has(Part::QuicV1) {
            Self::Quic
        } else {
            Self::Tcp
        }
    }
}

/// Message that was passed to a connection.
#[derive(Debug)]
struct Sending {
    peer: PeerId,
    connection: ConnectionId,
    /// Bytes of its blocks.
    bytes: usize,
}

impl Exchange {
    /// Starts the engine. It shares the token buckets of `budgets` with other transfers.
    pub(super) fn start(
        options: &NodeOptions,
        budgets: &Budgets,
        after_kill: bool,
    ) -> Result<Self, NodeError> {
        let mut seed = [0; 8];
        getrandom::fill(&mut seed).map_err(|_| NodeError::Random)?;
        let config = Config {
            seed: u64::from_be_bytes(seed),
            rates: options.rates.clone(),
            uploads: budgets.upload.bucket.clone(),
            downloads: budgets.download.bucket.clone(),
            after_kill,
        };
        Ok(Self {
            engine: Engine::new(config),
            peers: HashMap::new(),
            protocols: HashMap::new(),
            sending: HashMap::new(),
            memory: Memory::default(),
            memories: HashMap::new(),
            clock: budgets.clock.clone(),
            timer: None,
            ticked: None,
            events: VecDeque::new(),
        })
    }

    /// Passes an input to the engine.
    pub(super) fn handle(&mut self, input: Input) {
        self.engine.handle(self.clock.now(), input);
    }

    /// Returns the transfer statistics of a peer.
    pub(super) fn counts(&self, peer: &PeerId) -> PeerCounts {
        self.engine.counts(peer).unwrap_or_default()
    }

    /// Returns the time since when a connection has carried no blocks to the peer; `None` if it is in use.
    pub(super) fn idle_since(&self, peer: &PeerId, id: ConnectionId) -> Option<Instant> {
        let mut connections = self.peers.get(peer)?.iter();
        let connection = connections.find(|connection| connection.id == id)?;
        let is_busy = connection.unsent_bytes > 0
            || connection
                .served
                .is_some_and(|at| at.elapsed() < CONNECTION_BUSY_DURATION);
        (!is_busy).then(|| connection.served.unwrap_or(connection.established))
    }

    fn handler(&mut self, peer: PeerId) -> Handler {
        let known = self.memories.get(&peer).and_then(Weak::upgrade);
        let memory = known.unwrap_or_else(|| {
            self.memories.retain(|_, memory| memory.strong_count() > 0);
            let memory = Arc::new(PeerMemory::new(self.memory.clone()));
            self.memories.insert(peer, Arc::downgrade(&memory));
            memory
        });
        Handler::new(memory, self.protocols.get(&peer).copied())
    }

    fn connected(&mut self, peer: PeerId, id: ConnectionId, address: &Multiaddr) {
        let kind = TransportKind::of(address);
        let connections = self.peers.entry(peer).or_default();
        let connection = Connection {
            id,
            kind,
            unsent_bytes: 0,
            established: Instant::now(),
            served: None,
        };
        // Direct connections come first, the oldest at the front.
        let place = connections
            .iter()
            .position(|other| {
                other.kind == TransportKind::Relayed && kind != TransportKind::Relayed
            })
            .unwrap_or(connections.len());
        connections.insert(place, connection);
    }

    fn disconnected(&mut self, peer: PeerId, id: ConnectionId) {
        let lost: Vec<MessageId> = self
            .sending
            .iter()
            .filter(|(_, sending)| sending.connection == id)
            .map(|(message, _)| *message)
            .collect();
        for message in &lost {
            self.sending.remove(message);
        }
        let Some(connections) = self.peers.get_mut(&peer) else {
            return;
        };
        connections.retain(|connection| connection.id != id);
        if connections.is_empty() {
            self.peers.remove(&peer);
            self.protocols.remove(&peer);
            self.handle(Input::Disconnected { peer });
            return;
        }
        for message in lost {
            self.handle(Input::SendFailed { peer, message });
        }
    }

    /// Executes the effects of the engine.
    fn drain(&mut self) {
        while let Some(effect) = self.engine.effect() {
            let event = match effect {
                Effect::Send {
                    peer,
                    id,
                    message,
                    again,
                } => {
                    self.send(peer, OutboundMessage { id, message, again });
                    continue;
                }
                Effect::Silent { peer } => {
                    tracing::debug!(%peer, "a peer did not answer in time");
                    continue;
                }
                Effect::Stalled { peer } => {
                    tracing::warn!(%peer, "disconnecting a peer that does not read requested blocks");
                    self.events.push_back(ToSwarm::CloseConnection {
                        peer_id: peer,
                        connection: CloseConnection::All,
                    });
                    continue;
                }
                Effect::Lookup { ticket, peer, cids } => Event::Lookup { ticket, peer, cids },
                Effect::Load { ticket, peer, cids } => Event::Load { ticket, peer, cids },
                Effect::Block {
                    session,
                    peer,
                    block,
                } => Event::Block {
                    session,
                    peer,
                    block,
                },
                Effect::Refused {
                    session,
                    cid,
                    reason,
                } => Event::Refused {
                    session,
                    cid,
                    reason,
                },
                Effect::Missing { session, cids } => Event::Missing { session, cids },
                Effect::Misbehaved { peer, reason } => Event::Misbehaved { peer, reason },
            };
            self.events.push_back(ToSwarm::GenerateEvent(event));
        }
    }

    fn send(&mut self, peer: PeerId, outbound: OutboundMessage) {
        let Some(connections) = self.peers.get_mut(&peer) else {
            let message = outbound.id;
            return self.handle(Input::SendFailed { peer, message });
        };
        let wants = |entry: &Entry| entry.request != Request::Cancel;
        if outbound.message.wantlist.entries.iter().any(wants)
            && let Some(memory) = self.memories.get(&peer).and_then(Weak::upgrade)
        {
            memory.expect_blocks();
        }
        // Use another connection than the one on which the peer was silent.
        if outbound.again && connections.len() > 1 && connections[1].kind != TransportKind::Relayed
        {
            connections.rotate_left(1);
        }
        let bytes = outbound.message.blocks.iter().map(|b| b.bytes.len()).sum();
        // Spread blocks over all connections of this kind. Send other messages over one, to keep their order.
        let kind = connections[0].kind;
        let same_kind = connections
            .iter_mut()
            .take(if bytes == 0 { 1 } else { usize::MAX })
            .filter(|connection| connection.kind == kind);
        let Some(chosen) = same_kind.min_by_key(|connection| connection.unsent_bytes) else {
            return;
        };
        chosen.unsent_bytes += bytes;
        let connection = chosen.id;
        let sending = Sending {
            peer,
            connection,
            bytes,
        };
        self.sending.insert(outbound.id, sending);
        self.events.push_back(ToSwarm::NotifyHandler {
            peer_id: peer,
            handler: NotifyHandler::One(connection),
            event: outbound,
        });
    }

    /// Records that a connection has sent or lost a message.
    fn done(&mut self, message: MessageId) {
        let Some(done) = self.sending.remove(&message) else {
            return;
        };
        let connections = self.peers.get_mut(&done.peer);
        let mut connections = connections.into_iter().flatten();
        if let Some(connection) = connections.find(|c| c.id == done.connection) {
            connection.unsent_bytes -= done.bytes;
            if done.bytes > 0 {
                connection.served = Some(Instant::now());
            }
        }
    }

    /// Returns true if the engine's deadline was reached.
    fn poll_timer(&mut self, cx: &mut Context<'_>) -> bool {
        let Some(deadline) = self.engine.deadline() else {
            self.timer = None;
            return false;
        };
        let soonest = self.ticked.map_or(self.clock.started(), |at| at + TICK_MIN);
        let deadline = (self.clock.started() + deadline).max(soonest);
        let deadline = tokio::time::Instant::from_std(deadline);
        let timer = self
            .timer
            .get_or_insert_with(|| Box::pin(tokio::time::sleep_until(deadline)));
        if timer.deadline() != deadline {
            timer.as_mut().reset(deadline);
        }
        timer.as_mut().poll(cx).is_ready()
    }
}

impl NetworkBehaviour for Exchange {
    type ConnectionHandler = Handler;
    type ToSwarm = Event;

    fn handle_established_inbound_connection(
        &mut self,
        _: ConnectionId,
        peer: PeerId,
        _: &Multiaddr,
        _: &Multiaddr,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        Ok(self.handler(peer))
    }

    fn handle_established_outbound_connection(
        &mut self,
        _: ConnectionId,
        peer: PeerId,
        _: &Multiaddr,
        _: Endpoint,
        _: PortUse,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        Ok(self.handler(peer))
    }

    fn on_swarm_event(&mut self, event: FromSwarm<'_>) {
        match event {
            FromSwarm::ConnectionEstablished(made) => {
                let address = made.endpoint.get_remote_address();
                self.connected(made.peer_id, made.connection_id, address);
            }
            FromSwarm::ConnectionClosed(closed) => {
                self.disconnected(closed.peer_id, closed.connection_id);
            }
            _ => {}
        }
    }

    fn on_connection_handler_event(
        &mut self,
        peer: PeerId,
        _: ConnectionId,
        event: THandlerOutEvent<Self>,
    ) {
        let input = match event {
            HandlerEvent::ProtocolKnown(protocol) => {
                self.protocols.insert(peer, protocol);
                let event = Event::Ready { peer };
                self.events.push_back(ToSwarm::GenerateEvent(event));
                Input::Connected { peer, protocol }
            }
            HandlerEvent::Message(message) => Input::Message { peer, message },
            HandlerEvent::Malformed(error) => Input::Malformed { peer, error },
            HandlerEvent::Receiving => Input::Receiving { peer },
            HandlerEvent::Sending => Input::Sending { peer },
            HandlerEvent::Sent(message) => {
                self.done(message);
                Input::Sent { peer, message }
            }
            HandlerEvent::SendFailed(message) => {
                self.done(message);
                Input::SendFailed { peer, message }
            }
        };
        self.handle(input);
    }

    fn poll(
        &mut self,
        cx: &mut Context<'_>,
    ) -> Poll<ToSwarm<Self::ToSwarm, THandlerInEvent<Self>>> {
        loop {
            self.drain();
            if let Some(event) = self.events.pop_front() {
                return Poll::Ready(event);
            }
            if !self.poll_timer(cx) {
                return Poll::Pending;
            }
            self.timer = None;
            self.ticked = Some(Instant::now());
            self.handle(Input::Tick);
        }
    }
}
