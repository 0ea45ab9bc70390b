//! A Bitswap peer that sends any messages, including invalid ones.

use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use libp2p::{
    Multiaddr, PeerId, Stream, StreamProtocol, Swarm, SwarmBuilder,
    futures::{AsyncReadExt, AsyncWriteExt, StreamExt},
    identify,
    identity::Keypair,
    noise,
    swarm::{NetworkBehaviour, SwarmEvent, dial_opts::DialOpts},
    tcp, yamux,
};
use protocol::bitswap::{PROTOCOLS, message::WireMessage};
use tokio::{runtime::Runtime, sync::mpsc};

const PROTOCOL: StreamProtocol = StreamProtocol::new(PROTOCOLS[0]);
/// Maximum number of attempts of one dial.
const DIALS_MAX: usize = 5;

#[derive(NetworkBehaviour)]
struct Behaviour {
    identify: identify::Behaviour,
    streams: libp2p_stream::Behaviour,
}

/// A peer that the test controls.
pub struct RawPeer {
    runtime: Runtime,
    control: libp2p_stream::Control,
    dials: mpsc::Sender<Multiaddr>,
    connections: Arc<AtomicUsize>,
    /// Number of dials that succeeded or failed, plus inbound connections.
    settled: Arc<AtomicUsize>,
    pub id: PeerId,
    /// Listening address, including the peer id.
    pub address: String,
}

impl std::fmt::Debug for RawPeer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "RawPeer({})", self.address)
    }
}

impl RawPeer {
    /// Starts a peer. `answer` returns the encoded replies to each message, without length prefixes. Each reply is
    /// sent on its own stream.
    #[must_use]
    pub fn start(answer: impl Fn(WireMessage) -> Vec<Vec<u8>> + Send + Sync + 'static) -> Self {
        let runtime = Runtime::new().expect("a runtime");
        let (mut swarm, address) = runtime.block_on(listening(|key| Behaviour {
            identify: identify(key),
            streams: libp2p_stream::Behaviour::new(),
        }));
        let id = *swarm.local_peer_id();
        let mut control = swarm.behaviour().streams.new_control();
        let incoming = control.accept(PROTOCOL).expect("nobody else accepts it");
        let (dials, mut dialled) = mpsc::channel::<Multiaddr>(64);
        let connections = Arc::new(AtomicUsize::new(0));
        let settled = Arc::new(AtomicUsize::new(0));
        let (counted, attempts) = (connections.clone(), settled.clone());
        runtime.spawn(async move {
            loop {
                tokio::select! {
                    event = swarm.select_next_some() => match event {
                        SwarmEvent::ConnectionEstablished { .. } => {
                            counted.fetch_add(1, Ordering::Relaxed);
                            attempts.fetch_add(1, Ordering::Relaxed);
                        }
                        SwarmEvent::OutgoingConnectionError { error, .. } => {
                            crate::program::note(format_args!("a dial failed: {error}"));
                            attempts.fetch_add(1, Ordering::Relaxed);
                        }
                        SwarmEvent::ConnectionClosed { .. } => {
                            counted.fetch_sub(1, Ordering::Relaxed);
                        }
                        _ => {}
                    },
                    Some(address) = dialled.recv() => {
                        // Binding the listening port a second time can fail with "Address already in use".
                        let dial = DialOpts::unknown_peer_id().address(address).allocate_new_port();
                        swarm.dial(dial.build()).expect("an address");
                    }
                }
            }
        });
        runtime.spawn(serve(incoming, control.clone(), Arc::new(answer)));
        Self {
            runtime,
            control,
            dials,
            connections,
            settled,
            id,
            address: format!("{address}/p2p/{id}"),
        }
    }

    /// Dials an address, and waits for the connection. Repeats a failed dial: on a busy machine, it can time out.
    pub fn dial(&self, address: &str) {
        let address: Multiaddr = address.parse().expect("an address");
        let before = self.connections();
        for _ in 0..DIALS_MAX {
            let settled = self.settled.load(Ordering::Relaxed);
            self.dials.blocking_send(address.clone()).expect("it runs");
            self.wait_for(|_| self.settled.load(Ordering::Relaxed) > settled);
            if self.connections() > before {
                return;
            }
        }
        panic!("{address} does not accept connections");
    }

    /// Dials an address `count` times at intervals of `every`, and waits until all attempts have succeeded or failed.
    pub fn dial_often(&self, address: &str, count: usize, every: Duration) {
        let address: Multiaddr = address.parse().expect("an address");
        let settled = self.settled.load(Ordering::Relaxed) + count;
        for _ in 0..count {
            self.dials.blocking_send(address.clone()).expect("it runs");
            std::thread::sleep(every);
        }
        self.wait_for(|_| self.settled.load(Ordering::Relaxed) >= settled);
    }

    /// Waits until the number of connections meets the condition.
    pub fn wait_for(&self, expected: impl Fn(usize) -> bool) {
        let began = std::time::Instant::now();
        while !expected(self.connections()) {
            assert!(began.elapsed() < Duration::from_secs(60));
            std::thread::sleep(Duration::from_millis(1));
        }
    }

    /// Returns the number of open connections.
    #[must_use]
    pub fn connections(&self) -> usize {
        self.connections.load(Ordering::Relaxed)
    }

    /// Opens a stream and sends these bytes unchanged. Returns `None` if the peer refuses them. The stream stays open
    /// until the result is dropped.
    pub fn send_raw(&self, to: PeerId, bytes: &[u8]) -> Option<Stream> {
        self.send_by(to, PROTOCOL, bytes)
    }

    /// Blocks a peer with unfinished messages: sends all but the last 100 bytes of a message of `size` bytes on each
    /// of `streams` streams at once, then one byte at intervals of `every`.
    ///
    /// Returns when the peer accepts no more data. The result counts the streams that the peer has closed since then.
    pub fn stall(
        &self,
        to: PeerId,
        streams: usize,
        size: usize,
        every: Duration,
    ) -> Arc<AtomicUsize> {
        /// More than the memory that a node reserves for incoming messages.
        const FULL: usize = 60 << 20;
        let [sent, settled, given_up] = [(); 3].map(|()| Arc::new(AtomicUsize::new(0)));
        for _ in 0..streams {
            let mut control = self.control.clone();
            let (sent, settled, given_up) = (sent.clone(), settled.clone(), given_up.clone());
            self.runtime.spawn(async move {
                let begun = begin_message(&mut control, to, size, &sent).await;
                settled.fetch_add(1, Ordering::Relaxed);
                if let Some(stream) = begun {
                    trickle(stream, every).await;
                    given_up.fetch_add(1, Ordering::Relaxed);
                }
            });
        }
        self.wait_for(|_| {
            sent.load(Ordering::Relaxed) >= FULL || settled.load(Ordering::Relaxed) == streams
        });
        given_up
    }

    /// Like [`RawPeer::send_raw`], on a stream of any protocol.
    pub fn send_by(&self, to: PeerId, protocol: StreamProtocol, bytes: &[u8]) -> Option<Stream> {
        let mut control = self.control.clone();
        self.runtime.block_on(async move {
            let mut stream = control.open_stream(to, protocol).await.ok()?;
            stream.write_all(bytes).await.ok()?;
            stream.flush().await.ok()?;
            Some(stream)
        })
    }

    /// Opens a stream and sends a message with its length prefix. Returns `None` if the peer refuses it.
    pub fn send(&self, to: PeerId, message: &[u8]) -> Option<Stream> {
        self.send_raw(to, &framed(message))
    }
}

/// Starts a swarm on loopback, and returns it with its address.
pub(crate) async fn listening<B: NetworkBehaviour>(
    behaviour: impl FnOnce(&Keypair) -> B,
) -> (Swarm<B>, Multiaddr) {
    let builder = SwarmBuilder::with_new_identity()
        .with_tokio()
        .with_tcp(
            tcp::Config::default(),
            noise::Config::new,
            yamux::Config::default,
        )
        .expect("TCP");
    let mut swarm = builder
        .with_behaviour(|key| behaviour(key))
        .expect("a behaviour")
        .with_swarm_config(|config| config.with_idle_connection_timeout(Duration::from_secs(600)))
        .build();
    let address = "/ip4/127.0.0.1/tcp/0".parse().expect("an address");
    swarm.listen_on(address).expect("listens");
    loop {
        if let SwarmEvent::NewListenAddr { address, .. } = swarm.select_next_some().await {
            return (swarm, address);
        }
    }
}

/// Returns the `identify` behaviour of a test peer.
pub(crate) fn identify(key: &Keypair) -> identify::Behaviour {
    let config = identify::Config::new("ipfs/0.1.0".to_owned(), key.public());
    identify::Behaviour::new(config)
}

/// Sends all but the last 100 bytes of a message, and adds the sent bytes to `sent`.
async fn begin_message(
    control: &mut libp2p_stream::Control,
    to: PeerId,
    size: usize,
    sent: &AtomicUsize,
) -> Option<Stream> {
    let mut stream = control.open_stream(to, PROTOCOL).await.ok()?;
    let message = framed(&vec![0; size]);
    for part in message[..message.len() - 100].chunks(64 << 10) {
        stream.write_all(part).await.ok()?;
        sent.fetch_add(part.len(), Ordering::Relaxed);
    }
    stream.flush().await.ok()?;
    Some(stream)
}

/// Sends one byte at a time until the peer closes the stream.
async fn trickle(stream: Stream, every: Duration) {
    let (mut from, mut to) = stream.split();
    let send = async {
        while to.write_all(&[0]).await.is_ok() && to.flush().await.is_ok() {
            tokio::time::sleep(every).await;
        }
    };
    let mut answer = [0];
    tokio::select! {
        () = send => {}
        _ = from.read(&mut answer) => {}
    }
}

async fn serve(
    mut incoming: libp2p_stream::IncomingStreams,
    control: libp2p_stream::Control,
    answer: Arc<impl Fn(WireMessage) -> Vec<Vec<u8>> + Send + Sync + 'static>,
) {
    while let Some((peer, mut stream)) = incoming.next().await {
        let (mut control, answer) = (control.clone(), answer.clone());
        tokio::spawn(async move {
            while let Some(message) = next(&mut stream).await {
                for reply in answer(message) {
                    let Ok(mut back) = control.open_stream(peer, PROTOCOL).await else {
                        return;
                    };
                    if back.write_all(&framed(&reply)).await.is_err() {
                        return;
                    }
                    let _ = back.close().await;
                }
            }
        });
    }
}

async fn next(stream: &mut Stream) -> Option<WireMessage> {
    let mut length = Vec::new();
    loop {
        let mut byte = [0];
        stream.read_exact(&mut byte).await.ok()?;
        length.push(byte[0]);
        if byte[0] & 0x80 == 0 {
            break;
        }
    }
    let (length, _) = unsigned_varint::decode::usize(&length).ok()?;
    let mut body = vec![0; length];
    stream.read_exact(&mut body).await.ok()?;
    WireMessage::decode(Bytes::from(body)).ok()
}

/// Adds the length prefix to a message.
#[must_use]
pub fn framed(message: &[u8]) -> Vec<u8> {
    let mut buffer = unsigned_varint::encode::usize_buffer();
    [
        unsigned_varint::encode::usize(message.len(), &mut buffer),
        message,
    ]
    .concat()
}

/// Encodes a message, without a length prefix.
#[must_use]
pub fn encoded(message: &WireMessage) -> Vec<u8> {
    message.encode().concat()
}
