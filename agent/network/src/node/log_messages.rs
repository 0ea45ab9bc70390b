//! Messages about logs between members of a federation, over streams and gossip. Other peers are ignored.
//!
//! On a stream, each message follows its length in four bytes, big-endian. Each member has one stream to each
//! other member, and reopens it after a failure. The next exchange of frontiers replaces lost messages.

use std::{
    collections::{HashMap, HashSet, VecDeque},
    io,
    sync::Arc,
    time::{Duration, Instant},
};

use libp2p::{
    Multiaddr, PeerId, Stream, StreamProtocol,
    futures::{AsyncReadExt, AsyncWriteExt, StreamExt},
    gossipsub::{self, IdentTopic, MessageAcceptance, MessageId, TopicHash},
};
use libp2p_stream::{Control, IncomingStreams};
use protocol::log::replica::{
    Message, Misbehaviour,
    limits::{GOSSIP_SIZE_MAX, MESSAGE_SIZE_MAX},
};
use tokio::{
    sync::{Semaphore, mpsc, oneshot},
    task::AbortHandle,
    time::timeout,
};

use super::{
    cosign_stream::{self, WITNESS_PROTOCOL},
    limits::{
        COSIGNING_MAX, COSIGNING_PER_MEMBER_MAX, LOG_BYTES_MAX, LOG_MESSAGES_MAX, LOG_STREAMS_MAX,
        PENALTY_MAX, STREAM_OPEN_TIMEOUT,
    },
    transfer::{ByteCounter, fail_if_slow, read_exact, write_all},
};
use crate::{
    cosign_queue::CosignQueue,
    logs::{GossipId, NodeChannel, NodeCommand, NodeEvent, Validity, gossip_id},
};

/// Protocol name of the streams.
pub(super) const LOG_PROTOCOL: StreamProtocol = StreamProtocol::new("/souverain/log/1");
/// Gossip topic.
const TOPIC: &str = "souverain/log/1";
/// Unit in bytes in which memory for messages is counted.
const MEMORY_UNIT: usize = 1 << 10;
/// Maximum number of gossiped messages to remember.
const GOSSIPED_MAX: usize = 1024;
/// Gossip score of peers that are not members. It is below the threshold at which gossip is ignored.
const NON_MEMBER_SCORE: f64 = -1000.0;

/// State for exchanging log messages with members.
pub(super) struct LogMessenger {
    events: mpsc::UnboundedSender<NodeEvent>,
    cosign_queue: CosignQueue,
    /// Limits the cosignature requests in progress.
    cosigning: Arc<Semaphore>,
    /// Running tasks for cosignature requests, by member.
    requests: HashMap<PeerId, Vec<AbortHandle>>,
    control: Control,
    members: HashMap<PeerId, Vec<Multiaddr>>,
    memory: Arc<Semaphore>,
    senders: HashMap<PeerId, mpsc::Sender<Vec<u8>>>,
    readers: HashMap<PeerId, Vec<AbortHandle>>,
    penalties: HashMap<PeerId, (u32, Instant)>,
    /// Peers that the node only dials because they are members.
    pub(super) dialled: HashSet<PeerId>,
    /// Ids of recent gossip of this node and others, the latest last.
    gossiped: VecDeque<GossipId>,
}

/// Listeners for inbound streams.
pub(super) struct Incoming {
    messages: IncomingStreams,
    requests: IncomingStreams,
}

/// Inbound stream of another peer.
pub(super) enum InboundStream {
    /// Stream with log messages.
    Messages(PeerId, Stream),
    /// Stream with a cosignature request.
    Request(PeerId, Stream),
}

impl Incoming {
    /// Waits for the next stream.
    pub(super) async fn next(&mut self) -> Option<InboundStream> {
        tokio::select! {
            next = self.messages.next() => next.map(|(peer, s)| InboundStream::Messages(peer, s)),
            next = self.requests.next() => next.map(|(peer, s)| InboundStream::Request(peer, s)),
        }
    }
}

impl LogMessenger {
    /// Returns the state, the commands of the follower, and the listeners for inbound streams.
    pub(super) fn new(
        channel: NodeChannel,
        mut control: Control,
    ) -> (Self, mpsc::Receiver<NodeCommand>, Incoming) {
        let mut accept = |protocol| control.accept(protocol).expect("it is accepted once");
        let incoming = Incoming {
            messages: accept(LOG_PROTOCOL),
            requests: accept(WITNESS_PROTOCOL),
        };
        let messenger = Self {
            events: channel.events,
            cosign_queue: channel.cosign_queue,
            cosigning: Arc::new(Semaphore::new(COSIGNING_MAX)),
            requests: HashMap::new(),
            control,
            members: HashMap::new(),
            memory: Arc::new(Semaphore::new(LOG_BYTES_MAX / MEMORY_UNIT)),
            senders: HashMap::new(),
            readers: HashMap::new(),
            penalties: HashMap::new(),
            dialled: HashSet::new(),
            gossiped: VecDeque::new(),
        };
        (messenger, channel.commands, incoming)
    }

    /// Replaces the members. Returns the new ones, those with changed addresses, and the removed ones.
    pub(super) fn members(
        &mut self,
        members: HashMap<PeerId, Vec<Multiaddr>>,
    ) -> (Vec<PeerId>, Vec<PeerId>, Vec<PeerId>) {
        let before = std::mem::replace(&mut self.members, members);
        let (mut new, mut moved) = (Vec::new(), Vec::new());
        for (peer, addresses) in &self.members {
            match before.get(peer) {
                None => new.push(*peer),
                Some(before) if before != addresses => moved.push(*peer),
                Some(_) => {}
            }
        }
        let gone = before.into_keys();
        let gone = gone.filter(|peer| !self.members.contains_key(peer));
        (new, moved, gone.collect())
    }

    /// Returns the addresses of a member, or `None` for other peers.
    pub(super) fn member(&self, peer: &PeerId) -> Option<&[Multiaddr]> {
        self.members.get(peer).map(Vec::as_slice)
    }

    /// Records that a member connected. `late` is true if the peer was connected before it became a member.
    pub(super) fn connected(
        &mut self,
        peer: PeerId,
        late: bool,
        gossip: &mut gossipsub::Behaviour,
    ) {
        let points = self.penalties.get(&peer).map_or(0, |(points, _)| *points);
        gossip.set_application_score(&peer, -f64::from(points));
        self.report(NodeEvent::Connected { peer, late });
    }

    /// Records that a peer connected that is not a member.
    pub(super) fn non_member_connected(&self, peer: PeerId, gossip: &mut gossipsub::Behaviour) {
        gossip.set_application_score(&peer, NON_MEMBER_SCORE);
    }

    /// Records that a member disconnected or was removed.
    pub(super) fn disconnected(&mut self, peer: PeerId) {
        self.senders.remove(&peer);
        let tasks = [&mut self.readers, &mut self.requests].map(|tasks| tasks.remove(&peer));
        for task in tasks.into_iter().flatten().flatten() {
            task.abort();
        }
        self.report(NodeEvent::Disconnected(peer));
    }

    /// Queues a message for a member. Drops it if the queue is full.
    pub(super) fn send(&mut self, peer: PeerId, bytes: Vec<u8>) {
        if !self.members.contains_key(&peer) {
            return;
        }
        let control = &self.control;
        let sender = self.senders.entry(peer).or_insert_with(|| {
            let (sender, messages) = mpsc::channel(LOG_MESSAGES_MAX);
            tokio::spawn(send_queued(peer, control.clone(), messages));
            sender
        });
        if sender.try_send(bytes).is_err() {
            tracing::debug!(%peer, "dropped a log message: the queue is full");
        }
    }

    /// Starts reading an inbound stream with log messages.
    pub(super) fn read_messages(&mut self, peer: PeerId, stream: Stream) {
        if !self.members.contains_key(&peer) {
            return;
        }
        let readers = self.readers.entry(peer).or_default();
        readers.retain(|reader| !reader.is_finished());
        if readers.len() >= LOG_STREAMS_MAX {
            // The oldest stream is probably broken: this side learns about failures late.
            readers.remove(0).abort();
        }
        let (events, memory) = (self.events.clone(), self.memory.clone());
        let reading = tokio::spawn(async move {
            if let Err(error) = read_stream(peer, stream, &events, &memory).await {
                tracing::debug!(%peer, %error, "a stream with log messages ended");
            }
        });
        readers.push(reading.abort_handle());
    }

    /// Answers a cosignature request. Drops it if too many are in progress, of this member or of all members.
    pub(super) fn cosign(&mut self, peer: PeerId, stream: Stream) {
        if !self.members.contains_key(&peer) {
            return;
        }
        let requests = self.requests.entry(peer).or_default();
        requests.retain(|request| !request.is_finished());
        if requests.len() >= COSIGNING_PER_MEMBER_MAX {
            return;
        }
        let Ok(place) = self.cosigning.clone().try_acquire_owned() else {
            return;
        };
        let cosign_queue = self.cosign_queue.clone();
        let answering = tokio::spawn(async move {
            if let Err(error) = cosign_stream::serve(stream, &cosign_queue).await {
                tracing::debug!(%peer, %error, "cannot answer a cosignature request");
            }
            drop(place);
        });
        requests.push(answering.abort_handle());
    }

    /// Requests a cosignature from a member.
    pub(super) fn request_cosignature(
        &self,
        peer: PeerId,
        body: Vec<u8>,
        reply: oneshot::Sender<io::Result<(u16, Vec<u8>)>>,
    ) {
        let control = self.control.clone();
        tokio::spawn(async move {
            // Sending fails if the caller no longer waits for the answer.
            let _ = reply.send(cosign_stream::request_cosignature(control, peer, &body).await);
        });
    }

    /// Processes received gossip. It is only forwarded after the follower has validated it.
    pub(super) fn on_gossip(
        &mut self,
        from: PeerId,
        id: &MessageId,
        bytes: &[u8],
        gossip: &mut gossipsub::Behaviour,
    ) {
        let validity = if !self.members.contains_key(&from) {
            MessageAcceptance::Ignore
        } else if let Some(message) = decode_gossip(bytes) {
            let units = units(bytes.len());
            match self.memory.clone().try_acquire_many_owned(units) {
                Ok(permit) => {
                    self.remember_gossip(gossip_id(bytes));
                    return self.report(NodeEvent::Message {
                        peer: from,
                        message: Box::new(message),
                        gossip: Some(gossip_id(bytes)),
                        permit,
                    });
                }
                Err(_) => MessageAcceptance::Ignore,
            }
        } else {
            self.report(NodeEvent::Malformed(from));
            MessageAcceptance::Reject
        };
        gossip.report_message_validation_result(id, &from, validity);
    }

    /// Gossips a message, unless it was gossiped recently.
    pub(super) fn publish(&mut self, bytes: Vec<u8>, gossip: &mut gossipsub::Behaviour) {
        let id = gossip_id(&bytes);
        if self.gossiped.contains(&id) {
            return;
        }
        match gossip.publish(topic(), bytes) {
            Ok(_) => self.remember_gossip(id),
            Err(error) => tracing::debug!(%error, "cannot gossip a message"),
        }
    }

    fn remember_gossip(&mut self, id: GossipId) {
        self.gossiped.push_back(id);
        if self.gossiped.len() > GOSSIPED_MAX {
            self.gossiped.pop_front();
        }
    }

    /// Adds penalty points for a protocol violation. Returns true if the member must be banned.
    pub(super) fn add_penalty(
        &mut self,
        peer: PeerId,
        reason: Misbehaviour,
        gossip: &mut gossipsub::Behaviour,
    ) -> bool {
        let weight = match reason {
            Misbehaviour::Silent => return false,
            Misbehaviour::Flood => 10,
            Misbehaviour::ForgedCheckpoint | Misbehaviour::WrongFork | Misbehaviour::WrongRange => {
                25
            }
        };
        tracing::warn!(%peer, ?reason, "a member of the federation violated the protocol");
        let now = Instant::now();
        let (points, since) = self.penalties.entry(peer).or_insert((0, now));
        // One point expires per second.
        let forgiven = u32::try_from(since.elapsed().as_secs()).unwrap_or(u32::MAX);
        *points = points.saturating_sub(forgiven) + weight;
        *since = now;
        let is_banned = *points >= PENALTY_MAX;
        gossip.set_application_score(&peer, -f64::from(*points));
        if is_banned {
            self.penalties.remove(&peer);
        }
        is_banned
    }

    fn report(&self, event: NodeEvent) {
        // Sending fails only if the follower thread has ended, and then the agent stops too.
        let _ = self.events.send(event);
    }
}

/// Reports the validation result of a gossiped message, so that gossipsub forwards or drops it.
pub(super) fn report_validation(
    id: &[u8],
    from: &PeerId,
    validity: Validity,
    gossip: &mut gossipsub::Behaviour,
) {
    let acceptance = match validity {
        Validity::Valid => MessageAcceptance::Accept,
        Validity::Unknown => MessageAcceptance::Ignore,
        Validity::Invalid => MessageAcceptance::Reject,
    };
    gossip.report_message_validation_result(&MessageId::new(id), from, acceptance);
}

/// Returns a gossip protocol that forwards messages only after their validation.
pub(super) fn gossip() -> gossipsub::Behaviour {
    let config = gossipsub::ConfigBuilder::default()
        .validation_mode(gossipsub::ValidationMode::Anonymous)
        .validate_messages()
        .max_transmit_size(2 * GOSSIP_SIZE_MAX)
        .message_id_fn(|message| MessageId::new(&gossip_id(&message.data)))
        .duplicate_cache_time(Duration::from_secs(120))
        .build()
        .expect("its constants go together");
    let authenticity = gossipsub::MessageAuthenticity::Anonymous;
    let mut gossip = gossipsub::Behaviour::new(authenticity, config).expect("it needs no key");
    let topic_params = gossipsub::TopicScoreParams {
        topic_weight: 1.0,
        time_in_mesh_weight: 0.0,
        first_message_deliveries_weight: 0.0,
        // Members may legitimately be silent for a long time.
        mesh_message_deliveries_weight: 0.0,
        mesh_failure_penalty_weight: 0.0,
        // False messages already lower the application score. If they counted twice, gossip of the sender
        // would be ignored before it has enough penalty points for a ban.
        invalid_message_deliveries_weight: 0.0,
        ..gossipsub::TopicScoreParams::default()
    };
    let params = gossipsub::PeerScoreParams {
        topics: HashMap::from([(topic_hash(), topic_params)]),
        app_specific_weight: 1.0,
        // Members are authenticated by their keys, and several can share an address.
        ip_colocation_factor_weight: 0.0,
        ..gossipsub::PeerScoreParams::default()
    };
    gossip
        .with_peer_score(params, gossipsub::PeerScoreThresholds::default())
        .expect("it is set once, with good constants");
    gossip
        .subscribe(&IdentTopic::new(TOPIC))
        .expect("nothing filters topics");
    gossip
}

fn topic() -> IdentTopic {
    IdentTopic::new(TOPIC)
}

fn topic_hash() -> TopicHash {
    topic().hash()
}

/// Decodes a gossiped message. Returns `None` if it is malformed or of a type that must not be gossiped.
fn decode_gossip(bytes: &[u8]) -> Option<Message> {
    let message = Message::decode(bytes.get(..bytes.len().min(GOSSIP_SIZE_MAX + 1))?).ok()?;
    let may = matches!(message, Message::Announce(_) | Message::Fork(_));
    (may && bytes.len() <= GOSSIP_SIZE_MAX).then_some(message)
}

fn units(bytes: usize) -> u32 {
    u32::try_from(bytes.div_ceil(MEMORY_UNIT).max(1)).unwrap_or(u32::MAX)
}

/// Sends queued messages to a member, in order.
async fn send_queued(peer: PeerId, mut control: Control, mut messages: mpsc::Receiver<Vec<u8>>) {
    let mut stream: Option<Stream> = None;
    while let Some(message) = messages.recv().await {
        // Retry once on a new stream: the old one may have failed since the last message.
        for _ in 0..2 {
            let sent = send_message(peer, &mut control, stream.take(), &message).await;
            match sent {
                Ok(open) => {
                    stream = Some(open);
                    break;
                }
                Err(error) => tracing::debug!(%peer, %error, "cannot send a log message"),
            }
        }
    }
}

async fn send_message(
    peer: PeerId,
    control: &mut Control,
    stream: Option<Stream>,
    message: &[u8],
) -> io::Result<Stream> {
    let mut stream = match stream {
        Some(stream) => stream,
        None => timeout(STREAM_OPEN_TIMEOUT, control.open_stream(peer, LOG_PROTOCOL))
            .await?
            .map_err(io::Error::other)?,
    };
    let length = u32::try_from(message.len()).map_err(io::Error::other)?;
    let counter = ByteCounter::default();
    let write = async {
        write_all(&mut stream, &length.to_be_bytes(), &counter).await?;
        write_all(&mut stream, message, &counter).await?;
        stream.flush().await
    };
    fail_if_slow(&counter, write).await?;
    Ok(stream)
}

/// Reads messages from a member until the stream ends.
async fn read_stream(
    peer: PeerId,
    mut stream: Stream,
    events: &mpsc::UnboundedSender<NodeEvent>,
    memory: &Arc<Semaphore>,
) -> io::Result<()> {
    loop {
        let mut length = [0; 4];
        stream.read_exact(&mut length).await?;
        let length = u32::from_be_bytes(length) as usize;
        let message = if length <= MESSAGE_SIZE_MAX {
            let permit = memory.clone().acquire_many_owned(units(length)).await;
            let permit = permit.expect("the semaphore is never closed");
            let mut bytes = vec![0; length];
            let counter = ByteCounter::default();
            fail_if_slow(&counter, read_exact(&mut stream, &mut bytes, &counter)).await?;
            Message::decode(&bytes)
                .ok()
                .map(|message| (message, permit))
        } else {
            None
        };
        let event = match message {
            Some((message, permit)) => NodeEvent::Message {
                peer,
                message: Box::new(message),
                gossip: None,
                permit,
            },
            None => NodeEvent::Malformed(peer),
        };
        let is_malformed = matches!(event, NodeEvent::Malformed(_));
        if events.send(event).is_err() || is_malformed {
            return Ok(());
        }
    }
}
