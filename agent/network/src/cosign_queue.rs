//! Forwards cosignature requests from HTTP and libp2p to the thread that answers them.
//!
//! Both transports pass the same request bytes to [`answer_request`]. The thread that owns the replica receives the
//! requests from the channel.

use protocol::{
    log::{
        replica::{AddCheckpoint, Refusal},
        witness::Answer,
    },
    note::SignatureLine,
};
use tokio::sync::{mpsc, oneshot};

/// Cosignature request, with the channel for its answer.
pub type CosignRequest = (
    AddCheckpoint,
    oneshot::Sender<Result<SignatureLine, Refusal>>,
);

/// Sender for cosignature requests.
#[derive(Clone, Debug)]
pub struct CosignQueue {
    /// Bounded queue to the thread that answers. If it is full, requests are refused at once.
    pub calls: mpsc::Sender<CosignRequest>,
}

impl CosignQueue {
    /// Requests a cosignature for a checkpoint, and waits for the answer. If the future is dropped, the
    /// checkpoint may still be cosigned.
    ///
    /// # Errors
    /// The request is refused, the queue is full, or the answering thread has ended.
    pub async fn add_checkpoint(&self, request: AddCheckpoint) -> Result<SignatureLine, Refusal> {
        let (answer, answered) = oneshot::channel();
        let sent = self.calls.try_send((request, answer));
        sent.map_err(|_| Refusal::Busy)?;
        answered.await.unwrap_or(Err(Refusal::Busy))
    }
}

/// Parses and answers a cosignature request.
pub async fn answer_request(cosign_queue: &CosignQueue, body: &[u8]) -> Answer {
    match AddCheckpoint::parse(body) {
        Ok(request) => cosign_queue.add_checkpoint(request).await.into(),
        Err(reason) => Answer::malformed(&reason),
    }
}
