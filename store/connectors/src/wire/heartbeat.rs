//! Shows a server that this process is alive, so that the server can end the session of a frozen one, and free its locks.
//!
//! A healthy export can leave a connection alone for any time, while it encrypts or waits for its output. One thread then sends
//! an empty request on an idle connection, and reads a little of an answer that is under way.

use std::{
    collections::VecDeque,
    io::{self, BufReader, Read, Write},
    sync::{Arc, Mutex, MutexGuard, PoisonError, Weak},
    thread,
    time::Duration,
};

use rustls::ClientConnection;
use socket2::Socket;

/// Time after which a server should give up a silent session, in seconds.
pub(crate) const SILENCE_MAX_S: u32 = 60;
const INTERVAL: Duration = Duration::from_secs(5);
/// Bytes to read ahead in one beat. A smaller gap does not open the window of TCP again.
const STEP_SIZE: u64 = 1 << 20;
/// Bounds the memory. It lasts for an output that takes nothing for 40 minutes.
const AHEAD_SIZE_MAX: usize = 512 << 20;

/// Connections with a heartbeat. `None` until the thread runs.
static LINKS: Mutex<Option<Vec<Weak<Mutex<Link>>>>> = Mutex::new(None);

/// Request without an effect.
pub(crate) struct Beat {
    pub(crate) request: &'static [u8],
    /// Kind or number of the last message of its answer.
    pub(crate) answer: u8,
}

/// The parts of a connection that its client shares with the heartbeat.
pub(super) struct Link {
    pub(super) input: BufReader<Input>,
    pub(super) tls: Option<Box<ClientConnection>>,
    pub(super) beat: Option<&'static Beat>,
    /// True while the server waits for a request.
    pub(super) is_idle: bool,
    /// True if the client has used the connection since the last beat.
    pub(super) is_used: bool,
    /// Number of beats whose answers are unread.
    pub(super) unanswered: u32,
}

pub(super) struct Input {
    pub(super) socket: Arc<Socket>,
    /// Bytes that the heartbeat has taken from the socket.
    pub(super) ahead: VecDeque<u8>,
}

impl Read for Input {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        if self.ahead.is_empty() {
            (&*self.socket).read(out)
        } else {
            self.ahead.read(out)
        }
    }
}

pub(super) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Keeps a connection alive until it is dropped.
pub(super) fn start(link: &Arc<Mutex<Link>>, beat: &'static Beat) -> io::Result<()> {
    if lock(link).beat.replace(beat).is_some() {
        return Ok(());
    }
    let mut links = lock(&LINKS);
    if links.is_none() {
        thread::Builder::new()
            .name("heartbeat".to_owned())
            .stack_size(256 << 10)
            .spawn(run)?;
    }
    links.get_or_insert_default().push(Arc::downgrade(link));
    Ok(())
}

fn run() {
    loop {
        thread::sleep(INTERVAL);
        lock(&LINKS).get_or_insert_default().retain(|link| {
            let Some(link) = link.upgrade() else {
                return false;
            };
            // The client meets the same error at its next use of the socket.
            let _ = lock(&link).beat();
            true
        });
    }
}

impl Link {
    fn beat(&mut self) -> io::Result<()> {
        let was_used = std::mem::take(&mut self.is_used);
        let Some(beat) = self.beat.filter(|_| !was_used) else {
            return Ok(());
        };
        let Input { socket, ahead } = self.input.get_mut();
        let mut socket = &**socket;
        if ahead.len() < AHEAD_SIZE_MAX {
            // This ends with `WouldBlock` if less has arrived.
            let _ = io::copy(&mut socket.take(STEP_SIZE), ahead);
        }
        if !self.is_idle {
            return Ok(());
        }

        self.unanswered += 1;
        match &mut self.tls {
            Some(tls) => {
                tls.writer().write_all(beat.request)?;
                tls.write_tls(&mut socket).map(drop)
            }
            None => socket.write_all(beat.request),
        }
    }
}
