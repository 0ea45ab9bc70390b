//! Requests to peers that hold copies, one on each stream. `docs/holders.md` describes their content.
//!
//! The client writes the request and closes its side, and the server does the same with the answer.

use std::{collections::HashMap, fmt, io, sync::Arc, time::Duration};

use libp2p::{
    Multiaddr, PeerId, Stream, StreamProtocol,
    futures::{AsyncWriteExt, StreamExt},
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
        DIAL_TIMEOUT, HOLD_ANSWER_SIZE_MAX, HOLD_ANSWERING_MAX, HOLD_REQUEST_SIZE_MAX,
        HOLD_STREAMS_PER_PEER_MAX, STREAM_OPEN_TIMEOUT, STREAM_STEP_TIMEOUT,
    },
};

const HOLD_PROTOCOL: StreamProtocol = StreamProtocol::new("/souverain/hold/1");
/// Delay before a request is sent again. libp2p drops a stream that arrives together with another one.
const RETRY_DELAY: Duration = Duration::from_millis(100);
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
        let mut attempts = 1;
        loop {
            self.connect(peer, addresses.to_vec()).await?;
            match exchange(self.streams.0.clone(), peer, request).await {
                Err(error)
                    if error.kind() != io::ErrorKind::TimedOut && attempts < ATTEMPTS_MAX =>
                {
                    tokio::time::sleep(RETRY_DELAY * attempts).await;
                    attempts += 1;
                }
                answer => return answer,
            }
        }
    }

    /// Accepts requests from now on, and answers them until the runtime ends. Must be called within a runtime, and only once.
    pub fn answer_as_holder(&self, answer: AnswerRequest) {
        let accepted = self.streams.0.clone().accept(HOLD_PROTOCOL);
        let mut incoming = accepted.expect("it is accepted once");
        let answering = Arc::new(Semaphore::new(HOLD_ANSWERING_MAX));
        tokio::spawn(async move {
            // Each running request has a clone of the value of its peer.
            let mut running: HashMap<PeerId, Arc<()>> = HashMap::new();
            while let Some((peer, stream)) = incoming.next().await {
                running.retain(|_, requests| Arc::strong_count(requests) > 1);
                let requests = running.entry(peer).or_default();
                if Arc::strong_count(requests) > HOLD_STREAMS_PER_PEER_MAX {
                    continue;
                }
                let (place, answer, answering) =
                    (requests.clone(), answer.clone(), answering.clone());
                tokio::spawn(async move {
                    if let Err(error) = serve(peer, stream, answer, &answering).await {
                        tracing::debug!(%peer, %error, "cannot answer a request about copies");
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

async fn exchange(mut control: Control, peer: PeerId, request: &[u8]) -> io::Result<Vec<u8>> {
    let opened = timeout(
        STREAM_OPEN_TIMEOUT,
        control.open_stream(peer, HOLD_PROTOCOL),
    )
    .await?;
    let mut stream = opened.map_err(io::Error::other)?;
    write_all(&mut stream, request).await?;
    let answer = read_all(&mut stream, HOLD_ANSWER_SIZE_MAX).await?;
    match answer.is_empty() {
        true => Err(io::ErrorKind::UnexpectedEof.into()),
        false => Ok(answer),
    }
}

async fn serve(
    peer: PeerId,
    mut stream: Stream,
    answer: AnswerRequest,
    answering: &Semaphore,
) -> io::Result<()> {
    let request = read_all(&mut stream, HOLD_REQUEST_SIZE_MAX).await?;
    let permit = timeout(STREAM_STEP_TIMEOUT, answering.acquire()).await?;
    let answer = spawn_blocking(move || answer(peer, &request)).await?;
    drop(permit);
    write_all(&mut stream, &answer).await
}

/// Writes a message, and closes this side of the stream.
async fn write_all(stream: &mut Stream, message: &[u8]) -> io::Result<()> {
    timeout(STREAM_STEP_TIMEOUT, async {
        stream.write_all(message).await?;
        stream.close().await
    })
    .await?
}
