//! Collects small writes, to save system calls and to fill whole TLS records.
//!
//! Yamux writes each 12-byte frame header and up to 16 KiB of the body separately, and flushes after each
//! frame. This module buffers the data until there is enough, or until the writer is idle.

use std::{
    io,
    pin::Pin,
    task::{Context, Poll, ready},
};

use libp2p::futures::{AsyncRead, AsyncWrite};

use super::limits::WRITE_BUFFER_MAX;

/// Connection with buffered writes.
///
/// The first flush after a write only wakes the writing task again. If the task has nothing more to write,
/// its next flush takes effect.
#[derive(Debug)]
pub(super) struct WriteBuffer<C> {
    inner: C,
    /// Buffered data. Allocates memory only while it is not empty.
    buffered: Vec<u8>,
    /// Number of buffered bytes that the connection has already taken.
    flushed: usize,
    /// True if there was a write since the last flush.
    written: bool,
}

impl<C> WriteBuffer<C> {
    pub(super) fn new(inner: C) -> Self {
        Self {
            inner,
            buffered: Vec::new(),
            flushed: 0,
            written: false,
        }
    }
}

impl<C: AsyncWrite + Unpin> WriteBuffer<C> {
    /// Writes the buffered data to the connection.
    fn poll_drain(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while self.flushed < self.buffered.len() {
            let rest = &self.buffered[self.flushed..];
            match ready!(Pin::new(&mut self.inner).poll_write(cx, rest))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                written => self.flushed += written,
            }
        }
        self.buffered.clear();
        self.flushed = 0;
        Poll::Ready(Ok(()))
    }
}

impl<C: AsyncWrite + Unpin> AsyncWrite for WriteBuffer<C> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        if self.buffered.len() == WRITE_BUFFER_MAX {
            ready!(self.poll_drain(cx))?;
        }
        if self.buffered.capacity() == 0 {
            self.buffered.reserve_exact(WRITE_BUFFER_MAX);
        }
        let len = buf.len().min(WRITE_BUFFER_MAX - self.buffered.len());
        self.buffered.extend_from_slice(&buf[..len]);
        self.written = true;
        Poll::Ready(Ok(len))
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if std::mem::take(&mut self.written) {
            cx.waker().wake_by_ref();
            return Poll::Ready(Ok(()));
        }
        ready!(self.poll_drain(cx))?;
        self.buffered = Vec::new();
        Pin::new(&mut self.inner).poll_flush(cx)
    }

    fn poll_close(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_drain(cx))?;
        Pin::new(&mut self.inner).poll_close(cx)
    }
}

impl<C: AsyncRead + Unpin> AsyncRead for WriteBuffer<C> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut [u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.inner).poll_read(cx, buf)
    }
}

#[cfg(test)]
mod tests {
    use std::task::Waker;

    use super::*;

    /// Writer that blocks after a number of bytes, and records each write.
    #[derive(Debug, Default)]
    struct Sink {
        writes: Vec<Vec<u8>>,
        room: usize,
        flushes: usize,
        closed: bool,
    }

    impl AsyncWrite for Sink {
        fn poll_write(
            mut self: Pin<&mut Self>,
            _: &mut Context<'_>,
            buf: &[u8],
        ) -> Poll<io::Result<usize>> {
            let len = buf.len().min(self.room);
            if len == 0 {
                return Poll::Pending;
            }
            self.room -= len;
            self.writes.push(buf[..len].to_vec());
            Poll::Ready(Ok(len))
        }

        fn poll_flush(mut self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
            self.flushes += 1;
            Poll::Ready(Ok(()))
        }

        fn poll_close(mut self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
            self.closed = true;
            Poll::Ready(Ok(()))
        }
    }

    fn gathered(room: usize) -> WriteBuffer<Sink> {
        WriteBuffer::new(Sink {
            room,
            ..Sink::default()
        })
    }

    /// Writes until the connection blocks. Returns the number of bytes written.
    fn write(to: &mut WriteBuffer<Sink>, mut bytes: &[u8]) -> usize {
        let mut cx = Context::from_waker(Waker::noop());
        let all = bytes.len();
        while !bytes.is_empty()
            && let Poll::Ready(written) = Pin::new(&mut *to).poll_write(&mut cx, bytes)
        {
            bytes = &bytes[written.expect("a sink does not fail")..];
        }
        all - bytes.len()
    }

    fn flush(to: &mut WriteBuffer<Sink>) -> bool {
        let mut cx = Context::from_waker(Waker::noop());
        match Pin::new(to).poll_flush(&mut cx) {
            Poll::Ready(done) => {
                done.expect("a sink does not fail");
                true
            }
            Poll::Pending => false,
        }
    }

    #[test]
    fn combines_consecutive_frames_into_one_write() {
        let mut to = gathered(usize::MAX);
        for frame in [b"one".as_slice(), b"two", b"three"] {
            assert_eq!(write(&mut to, frame), frame.len());
            assert!(flush(&mut to));
        }
        assert!(to.inner.writes.is_empty(), "more may come");
        assert!(flush(&mut to));
        assert_eq!(to.inner.writes, [b"onetwothree"]);
        assert_eq!(to.inner.flushes, 1);
        assert_eq!(to.buffered.capacity(), 0, "who is idle holds no memory");
    }

    #[test]
    fn limits_the_buffered_bytes() {
        let mut to = gathered(2 * WRITE_BUFFER_MAX);
        let bytes: Vec<u8> = (0..4 * WRITE_BUFFER_MAX).map(|n| (n % 251) as u8).collect();
        let flushed = write(&mut to, &bytes);
        assert_eq!(
            flushed,
            3 * WRITE_BUFFER_MAX,
            "two in the sink, one held back"
        );
        assert!(flush(&mut to) && !flush(&mut to), "the sink is full");
        to.inner.room = usize::MAX;
        assert_eq!(write(&mut to, &bytes[flushed..]), WRITE_BUFFER_MAX);
        assert!(flush(&mut to) && flush(&mut to));
        assert!(
            to.inner
                .writes
                .iter()
                .all(|one| one.len() == WRITE_BUFFER_MAX)
        );
        assert!(to.inner.writes.concat() == bytes);
    }

    #[test]
    fn close_flushes_buffered_bytes() {
        let mut to = gathered(2);
        write(&mut to, b"last");
        let mut cx = Context::from_waker(Waker::noop());
        assert!(Pin::new(&mut to).poll_close(&mut cx).is_pending());
        assert!(!to.inner.closed);
        to.inner.room = 2;
        assert!(Pin::new(&mut to).poll_close(&mut cx).is_ready());
        assert!(to.inner.closed);
        assert_eq!(to.inner.writes.concat(), b"last");
    }
}
