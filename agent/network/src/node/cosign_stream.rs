//! Cosignatures between members of a federation: the C2SP `tlog-witness` protocol on a libp2p stream instead
//! of HTTP.
//!
//! The client writes the request body and closes its side. The answer is a status code in two bytes,
//! big-endian, followed by the body.

use std::io;

use libp2p::{
    PeerId, Stream, StreamProtocol,
    futures::{AsyncReadExt, AsyncWriteExt},
};
use libp2p_stream::Control;
use protocol::log::witness::{ANSWER_SIZE_MAX, REQUEST_SIZE_MAX};
use tokio::time::timeout;

use super::limits::{STREAM_OPEN_TIMEOUT, STREAM_STEP_TIMEOUT};
use crate::cosign_queue::{CosignQueue, answer_request};

/// Protocol name of the streams.
pub(super) const WITNESS_PROTOCOL: StreamProtocol = StreamProtocol::new("/souverain/witness/1");
/// Size of the status code in bytes.
const STATUS_SIZE: usize = 2;

/// Answers the request on a stream.
pub(super) async fn serve(mut stream: Stream, cosign_queue: &CosignQueue) -> io::Result<()> {
    let body = read_all(&mut stream, REQUEST_SIZE_MAX).await?;
    let answer = answer_request(cosign_queue, &body).await;
    timeout(STREAM_STEP_TIMEOUT, async {
        stream.write_all(&answer.status.to_be_bytes()).await?;
        stream.write_all(&answer.body).await?;
        stream.close().await
    })
    .await?
}

/// Requests a cosignature from a connected member. Returns the status code and the body of its answer.
pub(super) async fn request_cosignature(
    mut control: Control,
    peer: PeerId,
    body: &[u8],
) -> io::Result<(u16, Vec<u8>)> {
    let opened = timeout(
        STREAM_OPEN_TIMEOUT,
        control.open_stream(peer, WITNESS_PROTOCOL),
    )
    .await?;
    let mut stream = opened.map_err(io::Error::other)?;
    timeout(STREAM_STEP_TIMEOUT, async {
        stream.write_all(body).await?;
        stream.close().await
    })
    .await??;
    let mut answer = read_all(&mut stream, STATUS_SIZE + ANSWER_SIZE_MAX).await?;
    let body = answer.split_off(STATUS_SIZE.min(answer.len()));
    let status = answer
        .try_into()
        .map_err(|_| io::ErrorKind::UnexpectedEof)?;
    Ok((u16::from_be_bytes(status), body))
}

/// Reads until the end of the stream. Fails if there are more than `limit` bytes.
pub(super) async fn read_all(stream: &mut Stream, limit: usize) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    let mut limited = stream.take(limit as u64 + 1);
    timeout(STREAM_STEP_TIMEOUT, limited.read_to_end(&mut bytes)).await??;
    match bytes.len() <= limit {
        true => Ok(bytes),
        false => Err(io::ErrorKind::FileTooLarge.into()),
    }
}
