//! Reads and writes the Bitswap streams of one connection.
//!
//! Kubo opens a stream for each message, in bursts. All inbound streams are read, up to a limit. For sending
//! there are two permanent streams: one for wants and answers, one for blocks. Small messages therefore do
//! not wait behind large ones.

use std::{
    collections::VecDeque,
    convert::Infallible,
    future::Ready,
    sync::{Arc, atomic::Ordering},
    task::{Context, Poll},
    time::Instant,
};

use libp2p::{
    Stream, StreamProtocol,
    core::upgrade::{InboundUpgrade, OutboundUpgrade, UpgradeInfo},
    futures::{FutureExt, StreamExt, future::BoxFuture, stream::FuturesUnordered},
    swarm::{
        ConnectionHandler, ConnectionHandlerEvent, SubstreamProtocol,
        handler::{
            ConnectionEvent, FullyNegotiatedInbound, FullyNegotiatedOutbound, ProtocolsChange,
        },
    },
};

use super::{
    memory::PeerMemory,
    stream::{Activity, Received, next_message, write_message},
};
use crate::node::{
    limits::{ACTIVITY_INTERVAL, INBOUND_STREAMS_MAX, STREAM_OPEN_TIMEOUT},
    transfer::ByteCounter,
};
use protocol::bitswap::{
    MessageId, PROTOCOLS, Protocol,
    message::{MessageError, VerifiedMessage, WireMessage},
};

/// Message to send on a connection.
#[derive(Debug)]
pub(crate) struct OutboundMessage {
    pub(super) id: MessageId,
    pub(super) message: WireMessage,
    /// True to use a new stream.
    pub(super) again: bool,
}

/// Event of a connection.
#[derive(Debug)]
pub(crate) enum HandlerEvent {
    /// The Bitswap version of the peer became known.
    ProtocolKnown(Protocol),
    Message(VerifiedMessage),
    Malformed(MessageError),
    /// A part of a message was received.
    Receiving,
    /// The transport took a part of a message.
    Sending,
    /// The transport took a whole message.
    Sent(MessageId),
    SendFailed(MessageId),
}

/// Protocol negotiation of a stream. If the version of the peer is known, offers only this one: the first
/// message can then be sent with the offer, without waiting for a round trip.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ProtocolUpgrade {
    known: Option<Protocol>,
}

impl UpgradeInfo for ProtocolUpgrade {
    type Info = StreamProtocol;
    type InfoIter = std::vec::IntoIter<StreamProtocol>;

    fn protocol_info(&self) -> Self::InfoIter {
        let mut names: Vec<StreamProtocol> = PROTOCOLS.map(StreamProtocol::new).into();
        names.retain(|name| self.known.is_none_or(|known| version(name) == known));
        names.into_iter()
    }
}

impl InboundUpgrade<Stream> for ProtocolUpgrade {
    type Output = (Stream, Protocol);
    type Error = Infallible;
    type Future = Ready<Result<Self::Output, Infallible>>;

    fn upgrade_inbound(self, stream: Stream, name: StreamProtocol) -> Self::Future {
        std::future::ready(Ok((stream, version(&name))))
    }
}

impl OutboundUpgrade<Stream> for ProtocolUpgrade {
    type Output = (Stream, Protocol);
    type Error = Infallible;
    type Future = Ready<Result<Self::Output, Infallible>>;

    fn upgrade_outbound(self, stream: Stream, name: StreamProtocol) -> Self::Future {
        std::future::ready(Ok((stream, version(&name))))
    }
}

fn version(name: &StreamProtocol) -> Protocol {
    if name.as_ref() == PROTOCOLS[0] {
        Protocol::V1_2
    } else {
        Protocol::V1_1
    }
}

/// Outbound stream of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Lane {
    /// For wants and answers.
    Requests,
    /// For blocks.
    Blocks,
}

/// Handles the Bitswap streams of one connection.
pub(crate) struct Handler {
    inbound: FuturesUnordered<BoxFuture<'static, (Received, Stream)>>,
    requests: Outbound,
    blocks: Outbound,
    activity: Arc<Activity>,
    reported_at: Instant,
    /// Received and sent bytes at the time of the last activity report.
    reported_bytes: [u64; 2],
    memory: Arc<PeerMemory>,
    events: VecDeque<HandlerEvent>,
    protocol: Option<Protocol>,
}

/// Outbound stream with its queue.
struct Outbound {
    queue: VecDeque<OutboundMessage>,
    state: State,
}

enum State {
    Closed,
    Opening,
    Idle(Stream),
    Writing(BoxFuture<'static, (MessageId, Option<Stream>)>),
}

impl Handler {
    /// Returns the handler for a new connection. `protocol` is the version of the peer, if known.
    pub(super) fn new(memory: Arc<PeerMemory>, protocol: Option<Protocol>) -> Self {
        let outbound = || Outbound {
            queue: VecDeque::new(),
            state: State::Closed,
        };
        Self {
            inbound: FuturesUnordered::new(),
            requests: outbound(),
            blocks: outbound(),
            activity: Arc::default(),
            reported_at: Instant::now(),
            reported_bytes: [0; 2],
            memory,
            events: VecDeque::new(),
            protocol,
        }
    }

    fn lane(&mut self, lane: Lane) -> &mut Outbound {
        match lane {
            Lane::Requests => &mut self.requests,
            Lane::Blocks => &mut self.blocks,
        }
    }

    /// Records the Bitswap version of a peer. Keeps the highest version seen.
    fn set_protocol(&mut self, protocol: Protocol) {
        if self.protocol != Some(protocol) && self.protocol != Some(Protocol::V1_2) {
            self.protocol = Some(protocol);
            self.events.push_back(HandlerEvent::ProtocolKnown(protocol));
        }
    }

    fn read(&mut self, mut stream: Stream) {
        let (activity, memory) = (self.activity.clone(), self.memory.clone());
        let reading = async move {
            let received = next_message(&mut stream, &activity, &memory).await;
            (received, stream)
        };
        self.inbound.push(reading.boxed());
    }

    fn accept(&mut self, mut stream: Stream, protocol: Protocol) {
        self.set_protocol(protocol);
        if self.inbound.len() >= INBOUND_STREAMS_MAX {
            tracing::debug!("dropped a stream: the peer has too many");
            return;
        }
        stream.ignore_for_keep_alive();
        self.read(stream);
    }

    /// Returns the next event of the inbound streams.
    fn poll_inbound(&mut self, cx: &mut Context<'_>) -> Option<HandlerEvent> {
        loop {
            match self.inbound.poll_next_unpin(cx) {
                Poll::Ready(Some((Received::Message(message), stream))) => {
                    self.read(stream);
                    return Some(HandlerEvent::Message(message));
                }
                Poll::Ready(Some((Received::Malformed(error), _))) => {
                    return Some(HandlerEvent::Malformed(error));
                }
                Poll::Ready(Some((Received::Ended, _))) => {}
                Poll::Ready(None) | Poll::Pending => return None,
            }
        }
    }

    /// Returns a periodic activity report, if bytes were transferred since the last one.
    fn poll_activity(&mut self) -> Option<HandlerEvent> {
        if self.reported_at.elapsed() < ACTIVITY_INTERVAL {
            return None;
        }
        let [received, sent] = &mut self.reported_bytes;
        let event = if has_moved(&self.activity.received, received) {
            HandlerEvent::Receiving
        } else if has_moved(&self.activity.sent, sent) {
            HandlerEvent::Sending
        } else {
            return None;
        };
        self.reported_at = Instant::now();
        Some(event)
    }
}

/// Returns true if bytes were transferred since the last call. `before` contains the total of that call.
fn has_moved(moved: &ByteCounter, before: &mut u64) -> bool {
    let total = moved.total();
    std::mem::replace(before, total) != total
}

impl Outbound {
    /// Continues writing. Returns true if a new stream is needed.
    fn poll(
        &mut self,
        cx: &mut Context<'_>,
        activity: &Arc<Activity>,
        events: &mut VecDeque<HandlerEvent>,
    ) -> bool {
        loop {
            if let State::Writing(writing) = &mut self.state {
                let Poll::Ready((id, stream)) = writing.poll_unpin(cx) else {
                    return false;
                };
                events.push_back(match stream {
                    Some(_) => HandlerEvent::Sent(id),
                    None => HandlerEvent::SendFailed(id),
                });
                self.state = stream.map_or(State::Closed, State::Idle);
            }
            let Some(next) = self.queue.front() else {
                return false;
            };
            if next.again && matches!(self.state, State::Idle(_)) {
                self.state = State::Closed;
            }
            match std::mem::replace(&mut self.state, State::Opening) {
                State::Idle(stream) => {
                    let next = self.queue.pop_front().expect("there is one at the front");
                    self.state = State::Writing(write(stream, next, activity.clone()));
                }
                State::Closed => return true,
                other => {
                    self.state = other;
                    return false;
                }
            }
        }
    }

    /// Starts using a new stream.
    fn opened(&mut self, mut stream: Stream) {
        stream.ignore_for_keep_alive();
        if let Some(next) = self.queue.front_mut() {
            next.again = false;
        }
        self.state = State::Idle(stream);
    }

    /// Reports all queued messages as lost, because no stream could be opened.
    fn failed(&mut self, events: &mut VecDeque<HandlerEvent>) {
        self.state = State::Closed;
        events.extend(
            self.queue
                .drain(..)
                .map(|lost| HandlerEvent::SendFailed(lost.id)),
        );
    }

    fn is_busy(&self) -> bool {
        !self.queue.is_empty() || matches!(self.state, State::Writing(_))
    }
}

fn write(
    mut stream: Stream,
    next: OutboundMessage,
    activity: Arc<Activity>,
) -> BoxFuture<'static, (MessageId, Option<Stream>)> {
    async move {
        match write_message(&mut stream, &next.message, &activity).await {
            Ok(()) => (next.id, Some(stream)),
            Err(error) => {
                tracing::debug!(%error, "cannot send a message");
                (next.id, None)
            }
        }
    }
    .boxed()
}

impl ConnectionHandler for Handler {
    type FromBehaviour = OutboundMessage;
    type ToBehaviour = HandlerEvent;
    type InboundProtocol = ProtocolUpgrade;
    type OutboundProtocol = ProtocolUpgrade;
    type InboundOpenInfo = ();
    type OutboundOpenInfo = Lane;

    fn listen_protocol(&self) -> SubstreamProtocol<ProtocolUpgrade> {
        SubstreamProtocol::new(ProtocolUpgrade { known: None }, ())
    }

    fn connection_keep_alive(&self) -> bool {
        self.requests.is_busy()
            || self.blocks.is_busy()
            || self.activity.reading.load(Ordering::Relaxed) > 0
    }

    fn poll(
        &mut self,
        cx: &mut Context<'_>,
    ) -> Poll<ConnectionHandlerEvent<ProtocolUpgrade, Lane, HandlerEvent>> {
        for lane in [Lane::Requests, Lane::Blocks] {
            let (activity, mut events) = (self.activity.clone(), VecDeque::new());
            let open = self.lane(lane).poll(cx, &activity, &mut events);
            self.events.append(&mut events);
            if open {
                let known = self.protocol;
                let protocol = SubstreamProtocol::new(ProtocolUpgrade { known }, lane);
                let protocol = protocol.with_timeout(STREAM_OPEN_TIMEOUT);
                return Poll::Ready(ConnectionHandlerEvent::OutboundSubstreamRequest { protocol });
            }
        }
        let event = self
            .events
            .pop_front()
            .or_else(|| self.poll_inbound(cx))
            .or_else(|| self.poll_activity());
        match event {
            Some(event) => Poll::Ready(ConnectionHandlerEvent::NotifyBehaviour(event)),
            None => Poll::Pending,
        }
    }

    fn on_behaviour_event(&mut self, outbound: OutboundMessage) {
        let lane = if outbound.message.blocks.is_empty() {
            Lane::Requests
        } else {
            Lane::Blocks
        };
        self.lane(lane).queue.push_back(outbound);
    }

    fn on_connection_event(
        &mut self,
        event: ConnectionEvent<'_, ProtocolUpgrade, ProtocolUpgrade, (), Lane>,
    ) {
        match event {
            ConnectionEvent::FullyNegotiatedInbound(FullyNegotiatedInbound {
                protocol: (stream, protocol),
                ..
            }) => self.accept(stream, protocol),
            ConnectionEvent::FullyNegotiatedOutbound(FullyNegotiatedOutbound {
                protocol: (stream, protocol),
                info: lane,
            }) => {
                self.set_protocol(protocol);
                self.lane(lane).opened(stream);
            }
            ConnectionEvent::DialUpgradeError(error) => {
                tracing::debug!(error = %error.error, "cannot open a stream");
                let mut events = VecDeque::new();
                self.lane(error.info).failed(&mut events);
                self.events.append(&mut events);
            }
            ConnectionEvent::RemoteProtocolsChange(ProtocolsChange::Added(added)) => {
                let names: Vec<&StreamProtocol> = added.collect();
                let has = |name: &str| names.iter().any(|n| n.as_ref() == name);
                if has(PROTOCOLS[0]) {
                    self.set_protocol(Protocol::V1_2);
                } else if has(PROTOCOLS[1]) {
                    self.set_protocol(Protocol::V1_1);
                }
            }
            _ => {}
        }
    }
}
