//! Reads the requests of one connection, within the limits for their heads.
//!
//! hyper has one timeout for both an idle connection and an unfinished head. The first must be long, and the second should be short.

use std::{
    convert::Infallible,
    error::Error,
    io::{self, IoSlice},
    pin::Pin,
    sync::{Arc, Mutex, MutexGuard},
    task::{Context, Poll, ready},
};

use hyper::{
    Request, Response,
    body::{Body, Incoming},
    server::conn::http1,
    service::service_fn,
};
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    time::{Sleep, sleep},
};

use super::limits::{HEAD_SIZE_MAX, HEADER_TIMEOUT, HEADERS_MAX, IDLE_TIMEOUT};

enum Phase {
    Idle,
    /// A head has begun, and must end before this timer.
    Head(Pin<Box<Sleep>>),
    Answering,
}

/// Stream that fails if a head does not end in time.
struct Timed<S> {
    stream: S,
    phase: Arc<Mutex<Phase>>,
}

/// Answers requests until the connection ends.
pub(super) fn answer_all<B, F>(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send,
    answer: impl Fn(Request<Incoming>) -> F + Send,
) -> impl Future<Output = hyper::Result<()>> + Send
where
    B: Body<Data: Send, Error: Into<Box<dyn Error + Send + Sync>>> + Send + 'static,
    F: Future<Output = Response<B>> + Send,
{
    let phase = Arc::new(Mutex::new(Phase::Idle));
    let stream = Timed {
        stream,
        phase: phase.clone(),
    };
    let service = service_fn(move |request: Request<Incoming>| {
        *lock(&phase) = Phase::Answering;
        let phase = phase.clone();
        let has_body = !request.body().is_end_stream();
        let response = answer(request);
        async move {
            let response = response.await;
            // The rest of an unread body must not count as the start of a head.
            if !has_body {
                *lock(&phase) = Phase::Idle;
            }
            Ok::<_, Infallible>(response)
        }
    });
    http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(IDLE_TIMEOUT)
        .max_buf_size(HEAD_SIZE_MAX)
        .max_headers(HEADERS_MAX)
        .serve_connection(TokioIo::new(stream), service)
}

fn lock(phase: &Mutex<Phase>) -> MutexGuard<'_, Phase> {
    phase.lock().expect("no panic while it is held")
}

impl<S: AsyncRead + Unpin> AsyncRead for Timed<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let read = Pin::new(&mut self.stream).poll_read(context, buffer);
        let mut phase = lock(&self.phase);
        match &mut *phase {
            Phase::Idle if read.is_ready() => *phase = Phase::Head(Box::pin(sleep(HEADER_TIMEOUT))),
            Phase::Head(timer) if read.is_pending() => {
                ready!(timer.as_mut().poll(context));
                return Poll::Ready(Err(io::ErrorKind::TimedOut.into()));
            }
            _ => {}
        }
        read
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Timed<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(context, parts)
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
