//! Requests with one answer, one on each stream: to peers that hold copies (`docs/holders.md`), and to servers of deliveries.
//!
//! The client writes the request and closes its side, and the server does the same with the answer.

use std::{collections::HashMap, fmt, io, sync::Arc, time::Duration};

use libp2p::{
    Multiaddr, PeerId, Stream, StreamProtocol,
    futures::{AsyncReadExt, AsyncWriteExt, StreamExt},
};
use libp2p_stream::Control;
use tokio::{
    sync::{Semaphore, oneshot},
    task::spawn_blocking,
    time::timeout,
};

use super::{
    Command, Handle, Stopped,
    cosign_stream::read_all,
    limits::{
        ANSWER_SIZE_MAX, DIAL_TIMEOUT, HOLD_ANSWERING_MAX, REQUEST_SIZE_MAX, REQUESTS_PER_PEER_MAX,
        STREAM_OPEN_TIMEOUT, STREAM_STEP_TIMEOUT,
    },
    transfer::{self, ByteCounter, STEP_SIZE, fail_if_slow},
};
use crate::retry::Backoff;

const HOLD_PROTOCOL: StreamProtocol = StreamProtocol::new("/souverain/hold/1");
const DELIVERY_PROTOCOL: StreamProtocol = StreamProtocol::new("/souverain/delivery/1");
/// Delay before a request is sent again. libp2p drops a stream that arrives together with another one.
const RETRY_DELAY_MIN: Duration = Duration::from_millis(100);
const RETRY_DELAY_MAX: Duration = Duration::from_millis(300);
const ATTEMPTS_MAX: u32 = 4;

/// Returns the answer to the request of a peer. It can block the thread.
pub type AnswerRequest = Arc<dyn Fn(PeerId, &[u8]) -> Vec<u8> + Send + Sync>;

/// Opens and accepts the streams of a node.
#[derive(Clone)]
pub(super) struct Streams(pub(super) Control);

impl fmt::Debug for Streams {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Streams")
    }
}

impl Handle {
    /// Sends a request to a holder, and returns its answer. Connects to it if necessary. The holder can get the request
    /// more than once.
    pub async fn ask_holder(
        &self,
        peer: PeerId,
        addresses: &[Multiaddr],
        request: &[u8],
    ) -> io::Result<Vec<u8>> {
        self.ask(HOLD_PROTOCOL, peer, addresses, request).await
    }

    /// Does the same as [`Handle::ask_holder`] with a server of deliveries.
    pub async fn ask_server(
        &self,
        peer: PeerId,
        addresses: &[Multiaddr],
        request: &[u8],
    ) -> io::Result<Vec<u8>> {
        self.ask(DELIVERY_PROTOCOL, peer, addresses, request).await
    }

    /// Accepts requests from now on, and answers them until the runtime ends. Must be called within a runtime, and only once.
    pub fn answer_as_holder(&self, answer: AnswerRequest) {
        let answering = Arc::new(Semaphore::new(HOLD_ANSWERING_MAX));
        self.accept(HOLD_PROTOCOL, move |peer, request| {
            let (answer, answering) = (answer.clone(), answering.clone());
            async move {
                let _permit = timeout(STREAM_STEP_TIMEOUT, answering.acquire()).await?;
                Ok(spawn_blocking(move || answer(peer, &request)).await?)
            }
        });
    }

    /// Does the same as [`Handle::answer_as_holder`] for the requests of subscribers.
    pub fn answer_as_server<F: Future<Output = Vec<u8>> + Send + 'static>(
        &self,
        answer: impl Fn(Vec<u8>) -> F + Send + Sync + 'static,
    ) {
        self.accept(DELIVERY_PROTOCOL, move |_, request| {
            let answer = answer(request);
            async move { Ok(answer.await) }
        });
    }

    async fn ask(
        &self,
        protocol: StreamProtocol,
        peer: PeerId,
        addresses: &[Multiaddr],
        request: &[u8],
    ) -> io::Result<Vec<u8>> {
        let mut attempts = 1;
        let mut backoff = Backoff::new(RETRY_DELAY_MIN, RETRY_DELAY_MAX);
        loop {
            self.connect(peer, addresses.to_vec()).await?;
            match exchange(self.streams.0.clone(), protocol.clone(), peer, request).await {
                Err(error)
                    if error.kind() != io::ErrorKind::TimedOut && attempts < ATTEMPTS_MAX =>
                {
                    tokio::time::sleep(backoff.next_delay()).await;
                    attempts += 1;
                }
                answer => return answer,
            }
        }
    }

    fn accept<F: Future<Output = io::Result<Vec<u8>>> + Send>(
        &self,
        protocol: StreamProtocol,
        answer: impl Fn(PeerId, Vec<u8>) -> F + Send + Sync + 'static,
    ) {
        let accepted = self.streams.0.clone().accept(protocol);
        let (mut incoming, answer) = (accepted.expect("it is accepted once"), Arc::new(answer));
        tokio::spawn(async move {
            // Each running request has a clone of the value of its peer.
            let mut running: HashMap<PeerId, Arc<()>> = HashMap::new();
            while let Some((peer, mut stream)) = incoming.next().await {
                running.retain(|_, requests| Arc::strong_count(requests) > 1);
                let requests = running.entry(peer).or_default();
                if Arc::strong_count(requests) > REQUESTS_PER_PEER_MAX {
                    continue;
                }
                let (place, answer) = (requests.clone(), answer.clone());
                tokio::spawn(async move {
                    let serve = async {
                        let request = read_all(&mut stream, REQUEST_SIZE_MAX).await?;
                        let answer = answer(peer, request).await?;
                        write_all(&mut stream, &answer).await
                    };
                    if let Err(error) = serve.await {
                        tracing::debug!(%peer, %error, "cannot answer a request");
                    }
                    drop(place);
                });
            }
        });
    }

    pub(super) async fn connect(&self, peer: PeerId, addresses: Vec<Multiaddr>) -> io::Result<()> {
        let (reply, connected) = oneshot::channel();
        let command = Command::Connect {
            peer,
            addresses,
            reply,
        };
        let sent = self.commands.send(command).await;
        sent.map_err(|_| io::Error::other(Stopped))?;
        let connected = timeout(DIAL_TIMEOUT, connected).await?;
        connected
            .map_err(|_| io::Error::other(Stopped))?
            .map_err(io::Error::other)
    }
}

async fn exchange(
    mut control: Control,
    protocol: StreamProtocol,
    peer: PeerId,
    request: &[u8],
) -> io::Result<Vec<u8>> {
    let opened = timeout(STREAM_OPEN_TIMEOUT, control.open_stream(peer, protocol)).await?;
    let mut stream = opened.map_err(io::Error::other)?;
    write_all(&mut stream, request).await?;
    let received = ByteCounter::default();
    fail_if_slow(&received, read_answer(&mut stream, &received)).await
}

async fn read_answer(stream: &mut Stream, received: &ByteCounter) -> io::Result<Vec<u8>> {
    let (mut answer, mut part) = (Vec::new(), vec![0; STEP_SIZE]);
    loop {
        match stream.read(&mut part).await? {
            0 if answer.is_empty() => return Err(io::ErrorKind::UnexpectedEof.into()),
            0 => return Ok(answer),
            len if answer.len() + len > ANSWER_SIZE_MAX => {
                return Err(io::ErrorKind::FileTooLarge.into());
            }
            len => {
                answer.extend_from_slice(&part[..len]);
                received.add(len);
            }
        }
    }
}

/// Writes a message, and closes this side of the stream.
async fn write_all(stream: &mut Stream, message: &[u8]) -> io::Result<()> {
    let sent = ByteCounter::default();
    fail_if_slow(&sent, async {
        transfer::write_all(stream, message, &sent).await?;
        stream.close().await
    })
    .await
}
