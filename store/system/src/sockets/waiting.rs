//! Waits until sockets of any kind are ready. The end of a connection makes a socket readable.

use std::{io, time::Duration};

pub use rustix::fd::{AsFd as Socket, BorrowedFd as BorrowedSocket};
use rustix::{
    event::{PollFd, PollFlags, Timespec, poll},
    io::Errno,
};

/// Operation for which a socket must be ready.
#[derive(Clone, Copy, Debug)]
pub enum Interest {
    Read,
    Write,
    Either,
}

/// Returns false after the timeout, or after a signal.
pub fn is_ready(socket: &impl Socket, interest: Interest, timeout: Duration) -> io::Result<bool> {
    let events = match interest {
        Interest::Read => PollFlags::IN,
        Interest::Write => PollFlags::OUT,
        Interest::Either => PollFlags::IN | PollFlags::OUT,
    };
    let timeout = Timespec::try_from(timeout).ok();
    match poll(&mut [PollFd::new(socket, events)], timeout.as_ref()) {
        Err(Errno::INTR) => Ok(false),
        ready => Ok(ready? > 0),
    }
}

/// Works like [`is_ready`], and returns false after an error.
pub fn is_readable(socket: &impl Socket, timeout: Duration) -> bool {
    is_ready(socket, Interest::Read, timeout).unwrap_or(false)
}

pub fn borrow(socket: &impl Socket) -> BorrowedSocket<'_> {
    socket.as_fd()
}

/// Waits until any socket is readable, or for a signal. Returns for each socket if it is.
pub fn readable(sockets: &[BorrowedSocket<'_>]) -> io::Result<Vec<bool>> {
    let mut polled = Vec::from_iter(sockets.iter().map(|one| PollFd::new(one, PollFlags::IN)));
    match poll(&mut polled, None) {
        Ok(_) | Err(Errno::INTR) => {
            Ok(polled.iter().map(|one| !one.revents().is_empty()).collect())
        }
        Err(cause) => Err(cause.into()),
    }
}

/// Returns true if the error of a socket that does not block means that it is still connecting.
#[must_use]
pub fn is_connecting(error: &io::Error) -> bool {
    let pending = if cfg!(windows) {
        Errno::WOULDBLOCK
    } else {
        Errno::INPROGRESS
    };
    Errno::from_io_error(error) == Some(pending)
}
