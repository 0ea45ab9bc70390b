//! Transfers over a stream that end if the peer is too slow.

use std::{
    future::Future,
    io,
    pin::pin,
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};

use libp2p::futures::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::time::timeout;

use super::limits::{STREAM_STEP_BYTES_MIN, STREAM_STEP_TIMEOUT};

/// Bytes that are read or written in one step.
pub(super) const STEP_SIZE: usize = 64 << 10;

/// Number of bytes that streams have carried in one direction.
#[derive(Debug, Default)]
pub(super) struct ByteCounter(AtomicU64);

impl ByteCounter {
    pub(super) fn add(&self, bytes: usize) {
        self.0.fetch_add(bytes as u64, Ordering::Relaxed);
    }

    pub(super) fn total(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

/// Runs a transfer, and fails if less than [`STREAM_STEP_BYTES_MIN`] move within [`STREAM_STEP_TIMEOUT`].
///
/// `moved` counts all streams of the connection, because a slow link may serve them in turn.
pub(super) async fn fail_if_slow<T>(
    counter: &ByteCounter,
    transfer: impl Future<Output = io::Result<T>>,
) -> io::Result<T> {
    fail_if_slower_than(STREAM_STEP_TIMEOUT, counter, transfer).await
}

async fn fail_if_slower_than<T>(
    step_wait: Duration,
    counter: &ByteCounter,
    transfer: impl Future<Output = io::Result<T>>,
) -> io::Result<T> {
    let mut transfer = pin!(transfer);
    loop {
        let before = counter.total();
        match timeout(step_wait, &mut transfer).await {
            Ok(done) => return done,
            Err(_) if counter.total() - before >= STREAM_STEP_BYTES_MIN => {}
            Err(slow) => return Err(slow.into()),
        }
    }
}

/// Fills a buffer from a stream.
pub(super) async fn read_exact(
    stream: &mut (impl AsyncRead + Unpin),
    bytes: &mut [u8],
    counter: &ByteCounter,
) -> io::Result<()> {
    let mut filled = 0;
    while filled < bytes.len() {
        let read = stream.read(&mut bytes[filled..]).await?;
        if read == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        filled += read;
        counter.add(read);
    }
    Ok(())
}

/// Writes all bytes in steps, so that `moved` grows while they go.
pub(super) async fn write_all(
    stream: &mut (impl AsyncWrite + Unpin),
    mut bytes: &[u8],
    counter: &ByteCounter,
) -> io::Result<()> {
    while !bytes.is_empty() {
        let written = stream.write(&bytes[..bytes.len().min(STEP_SIZE)]).await?;
        if written == 0 {
            return Err(io::ErrorKind::WriteZero.into());
        }
        bytes = &bytes[written..];
        counter.add(written);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::future::{pending, poll_fn};

    use libp2p::futures::FutureExt;

    use super::*;

    const STEP_TIMEOUT: Duration = Duration::from_millis(1);

    #[tokio::test]
    async fn aborts_transfers_over_stalled_connections() {
        let counter = ByteCounter::default();
        let trickle = poll_fn(|cx| {
            counter.add(1);
            pending::<io::Result<()>>().poll_unpin(cx)
        });
        let ended = fail_if_slower_than(STEP_TIMEOUT, &counter, trickle).await;
        assert_eq!(ended.expect_err("slow").kind(), io::ErrorKind::TimedOut);
    }

    #[tokio::test]
    async fn waits_while_the_connection_carries_other_data() {
        let counter = ByteCounter::default();
        let mut steps = 0;
        // In each step, other transfers move enough bytes.
        let waiting = poll_fn(|cx| {
            steps += 1;
            counter.add(STREAM_STEP_BYTES_MIN as usize);
            if steps > 10 {
                return std::task::Poll::Ready(Ok(()));
            }
            pending().poll_unpin(cx)
        });
        let done = fail_if_slower_than(STEP_TIMEOUT, &counter, waiting).await;
        done.expect("it is not too slow");
    }
}
