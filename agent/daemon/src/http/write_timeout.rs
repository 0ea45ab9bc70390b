//! TCP stream whose writes fail if the client stops reading.

use std::{
    io::{self, IoSlice},
    pin::Pin,
    task::{Context, Poll, ready},
    time::Duration,
};

use system::sockets;
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    net::TcpStream,
    time::{Instant, Sleep, sleep_until},
};

use super::limits::{STEP_SIZE, UNSENT_SIZE_MAX};

/// TCP stream that fails with [`io::ErrorKind::TimedOut`] if a step of a response is not taken in time.
#[derive(Debug)]
pub(super) struct WriteTimeoutStream {
    stream: TcpStream,
    progress: StepProgress,
    /// Wakes the task at the deadline of the step.
    timer: Option<Pin<Box<Sleep>>>,
}

/// Progress of a client that reads slower than the server writes.
#[derive(Debug)]
struct StepProgress {
    step_wait: Duration,
    /// Time by which the client has to take the current step, if it is slow.
    deadline: Option<Instant>,
    /// Bytes of the step that the client took.
    taken: usize,
}

impl StepProgress {
    fn new(step_wait: Duration) -> Self {
        Self {
            step_wait,
            deadline: None,
            taken: 0,
        }
    }

    /// Counts bytes that the socket accepted, out of those that were offered.
    fn took(&mut self, taken: usize, offered: usize) {
        self.taken += taken;
        // A client that takes everything is not slow.
        if taken == offered || self.taken >= STEP_SIZE {
            *self = Self::new(self.step_wait);
        }
    }

    /// Returns the time until which the client may take nothing.
    fn blocked(&mut self, now: Instant) -> Instant {
        *self.deadline.get_or_insert(now + self.step_wait)
    }
}

impl WriteTimeoutStream {
    /// Wraps a stream whose client has to take each step of [`STEP_SIZE`] within `step_wait`.
    pub(super) fn new(stream: TcpStream, step_wait: Duration) -> Self {
        if let Err(error) = limit_unsent(&stream) {
            tracing::debug!(%error, "cannot limit the unsent data of an HTTP connection");
        }
        Self {
            stream,
            progress: StepProgress::new(step_wait),
            timer: None,
        }
    }

    fn wrote(
        &mut self,
        context: &mut Context<'_>,
        offered: usize,
        written: Poll<io::Result<usize>>,
    ) -> Poll<io::Result<usize>> {
        match written {
            Poll::Ready(Ok(taken)) => {
                self.progress.took(taken, offered);
                self.timer = None;
            }
            Poll::Ready(Err(_)) => {}
            Poll::Pending => {
                let deadline = self.progress.blocked(Instant::now());
                let timer = self
                    .timer
                    .get_or_insert_with(|| Box::pin(sleep_until(deadline)));
                ready!(timer.as_mut().poll(context));
                return Poll::Ready(Err(io::ErrorKind::TimedOut.into()));
            }
        }
        written
    }
}

/// Limits the unsent data in the kernel. Otherwise the kernel could buffer megabytes, and the server would
/// not notice for minutes that a slow client is still reading. Data in flight is not limited, so connections
/// with high latency stay fast.
fn limit_unsent(stream: &TcpStream) -> io::Result<()> {
    sockets::tuning::limit_unsent(stream, UNSENT_SIZE_MAX)
}

impl AsyncRead for WriteTimeoutStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl AsyncWrite for WriteTimeoutStream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write(context, bytes);
        self.wrote(context, bytes.len(), written)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffers: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write_vectored(context, buffers);
        let len = buffers.iter().map(|buffer| buffer.len()).sum();
        self.wrote(context, len, written)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use tokio::{io::AsyncWriteExt, net::TcpListener};

    use super::{super::limits::STEP_TIMEOUT, *};

    #[test]
    fn only_stalled_clients_time_out() {
        let mut now = Instant::now();
        let mut progress = StepProgress::new(STEP_TIMEOUT);
        for _ in 0..100 {
            // 4 KiB/s, in the bursts in which a large receive window opens.
            let deadline = progress.blocked(now);
            now += Duration::from_secs(30);
            assert!(now < deadline);
            progress.took(120 << 10, 1 << 20);
        }
        let deadline = progress.blocked(now);
        assert_eq!(deadline, now + STEP_TIMEOUT);
        for _ in 0..100 {
            now += Duration::from_secs(1);
            progress.took(1, 1 << 20);
            assert_eq!(progress.blocked(now), deadline, "a drip is no progress");
        }
    }

    #[tokio::test]
    async fn times_out_soon_after_the_client_stops_reading() {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("listens");
        let address = listener.local_addr().expect("an address");
        let client = TcpStream::connect(address).await.expect("connects");
        let (stream, _) = listener.accept().await.expect("accepts");
        let mut paced = WriteTimeoutStream::new(stream, Duration::from_millis(200));
        let bytes = vec![0; 1 << 20];
        let mut buffered = 0;
        let error = loop {
            match paced.write(&bytes).await {
                Ok(written) => buffered += written,
                Err(error) => break error,
            }
        };
        assert_eq!(error.kind(), io::ErrorKind::TimedOut);
        assert!(buffered > 0);
        assert!(buffered < 1 << 20, "{buffered} bytes hide what it reads");
        drop(client);
    }
}
