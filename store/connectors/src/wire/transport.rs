//! Socket to a server, with or without TLS, which carries the messages of its protocol.
//!
//! The socket never blocks. So each wait can end at a deadline or on request, and a write also reads: a server that sends many
//! notices during a COPY would otherwise stop reading.

use std::{
    collections::VecDeque,
    io::{self, BufReader, ErrorKind, Read, Write},
    ops::Range,
    sync::{
        Arc, Mutex, MutexGuard,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use rustls::ClientConnection;
use socket2::{SockAddr, Socket, TcpKeepalive, Type};
use system::sockets::waiting::{self, Interest};
use tables::rows::memory;

use super::{
    heartbeat::{self, Beat, Input, Link},
    pace::Pace,
};

const KEEPALIVE: TcpKeepalive = TcpKeepalive::new()
    .with_time(Duration::from_secs(60))
    .with_interval(Duration::from_secs(15));
const KEEPALIVE_RETRIES: u32 = 4;
/// Interval for checking the deadline and the stop flags.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
const BUFFER_SIZE: usize = 64 << 10;
/// Maximum size of a message before the login has succeeded.
const LOGIN_MESSAGE_SIZE_MAX: usize = 64 << 10;
/// Maximum size of later messages. The server has the same limit.
const MESSAGE_SIZE_MAX: usize = 1 << 30;

/// Flags that end all waiting when one of them is set.
#[derive(Clone, Debug, Default)]
pub(crate) struct Stop(pub(crate) Vec<Arc<AtomicBool>>);

impl Stop {
    pub(crate) fn is_set(&self) -> bool {
        self.0.iter().any(|flag| flag.load(Ordering::Relaxed))
    }
}

/// Way in which a protocol divides bytes into messages.
pub(crate) struct Framing {
    /// Name of the engine, for errors.
    pub(crate) server: &'static str,
    pub(crate) header_len: usize,
    pub(crate) parse_header: fn(&[u8]) -> Option<Header>,
}

/// Kind or number of a message, and the length of its body.
type Header = (u8, usize);

impl Framing {
    pub(crate) fn unexpected(&self) -> io::Error {
        let what = format!("the server does not follow the protocol of {}", self.server);
        io::Error::new(ErrorKind::InvalidData, what)
    }
}

pub(crate) struct Transport {
    framing: &'static Framing,
    socket: Arc<Socket>,
    link: Arc<Mutex<Link>>,
    buffer: Vec<u8>,
    /// Received bytes in `buffer` that were not taken yet.
    unread: Range<usize>,
    /// Body of the last message in `buffer`.
    body: Range<usize>,
    pace: Pace,
    /// Time at which waiting fails. It is only set for connecting and closing.
    pub(crate) deadline: Option<Instant>,
    /// Maximum duration of each wait for the socket.
    pub(crate) silence_max: Option<Duration>,
    pub(crate) stop: Stop,
}

impl Transport {
    pub(crate) fn connect(
        address: &SockAddr,
        framing: &'static Framing,
        timeout: Duration,
        stop: &Stop,
    ) -> io::Result<Self> {
        let socket = Socket::new(address.domain(), Type::STREAM, None)?;
        socket.set_nonblocking(true)?;
        if !address.is_unix() {
            socket.set_tcp_nodelay(true)?;
            // Early versions of Windows 10 have a fixed number of retries.
            (socket.set_tcp_keepalive(&KEEPALIVE.with_retries(KEEPALIVE_RETRIES)))
                .or_else(|_| socket.set_tcp_keepalive(&KEEPALIVE))?;
        }
        let socket = Arc::new(socket);
        let input = Input {
            socket: socket.clone(),
            ahead: VecDeque::new(),
        };
        let link = Link {
            input: BufReader::with_capacity(BUFFER_SIZE, input),
            tls: None,
            beat: None,
            is_idle: false,
            is_used: true,
            unanswered: 0,
        };
        let transport = Self {
            framing,
            socket,
            link: Arc::new(Mutex::new(link)),
            buffer: vec![0; BUFFER_SIZE],
            unread: 0..0,
            body: 0..0,
            pace: Pace::default(),
            deadline: Some(Instant::now() + timeout),
            silence_max: None,
            stop: stop.clone(),
        };
        match transport.socket().connect(address) {
            Err(error) if waiting::is_connecting(&error) => {
                transport.wait(Interest::Write)?;
            }
            connected => connected?,
        }
        transport.socket().take_error()?.map_or(Ok(transport), Err)
    }

    pub(crate) fn socket(&self) -> &Socket {
        &self.socket
    }

    /// Returns `None` for a connection without TLS.
    pub(crate) fn with_tls<T>(&self, read: impl FnOnce(&ClientConnection) -> T) -> Option<T> {
        self.link().tls.as_deref().map(read)
    }

    /// Keeps the session alive from now on, for as long as this process runs.
    pub(crate) fn start_heartbeat(&self, beat: &'static Beat) -> io::Result<()> {
        heartbeat::start(&self.link, beat)
    }

    /// Says that the server waits for a request, so that a heartbeat may send one.
    pub(crate) fn rest(&self) {
        self.link().is_idle = true;
    }

    fn link(&self) -> MutexGuard<'_, Link> {
        let mut link = heartbeat::lock(&self.link);
        link.is_used = true;
        link
    }

    /// Takes the connection back from the heartbeat, and skips the answers to its requests.
    fn end_rest(&mut self) -> io::Result<()> {
        let mut link = self.link();
        link.is_idle = false;
        let unanswered = std::mem::take(&mut link.unanswered);
        let answer = link.beat.map(|beat| beat.answer);
        drop(link);

        for _ in 0..unanswered {
            while Some(self.next()?) != answer {}
        }
        Ok(())
    }

    /// Returns the server's answer to a request for TLS.
    pub(crate) fn answer(&mut self) -> io::Result<u8> {
        while self.unread.is_empty() {
            self.receive()?;
        }
        if self.unread.len() > 1 {
            return Err(self.framing.unexpected());
        }
        Ok(self.buffer[std::mem::take(&mut self.unread).start])
    }

    /// Makes the handshake. Errors of TLS contain a [`rustls::Error`].
    pub(crate) fn begin_tls(&mut self, connection: ClientConnection) -> io::Result<()> {
        // Earlier bytes would count as if TLS had protected them.
        if !self.unread.is_empty() {
            return Err(self.framing.unexpected());
        }
        self.link().tls = Some(Box::new(connection));
        loop {
            self.send(&[])?;
            if self.with_tls(|tls| tls.is_handshaking()) != Some(true) {
                return Ok(());
            }
            if !self.try_decrypt()? {
                self.wait(Interest::Read)?;
            }
        }
    }

    pub(crate) fn send(&mut self, mut bytes: &[u8]) -> io::Result<()> {
        self.end_rest()?;
        self.pace.begin_answer();
        loop {
            let mut socket = &*self.socket;
            let sent = match &mut self.link().tls {
                Some(tls) if tls.wants_write() => tls.write_tls(&mut socket).map(|_| 0),
                _ if bytes.is_empty() => return Ok(()),
                Some(tls) => tls.writer().write(bytes),
                None => socket.write(bytes),
            };
            match sent {
                Ok(len) => bytes = &bytes[len..],
                Err(error) if error.kind() == ErrorKind::WouldBlock => {
                    self.wait(Interest::Either)?;
                    self.try_receive()?;
                }
                Err(error) => return Err(error),
            }
        }
    }

    /// Waits for the next message, and returns its kind.
    pub(crate) fn next(&mut self) -> io::Result<u8> {
        loop {
            if let Some(kind) = self.take_message()? {
                return Ok(kind);
            }
            self.receive()?;
        }
    }

    /// Returns the kind of the next message if it has arrived.
    pub(crate) fn try_next(&mut self) -> io::Result<Option<u8>> {
        match self.take_message()? {
            None if self.try_receive()? => self.take_message(),
            taken => Ok(taken),
        }
    }

    /// Returns the body of the last message.
    pub(crate) fn body(&self) -> &[u8] {
        &self.buffer[self.body.clone()]
    }

    /// Returns the kind of the next message, and its length with its header, once the header has arrived.
    #[inline]
    fn next_header(&self) -> io::Result<Option<(u8, usize)>> {
        let Some(header) = self.buffer[self.unread.clone()].get(..self.framing.header_len) else {
            return Ok(None);
        };
        let limit = match self.deadline {
            Some(_) => LOGIN_MESSAGE_SIZE_MAX,
            None => MESSAGE_SIZE_MAX,
        };
        match (self.framing.parse_header)(header) {
            Some((kind, len)) if len <= limit => Ok(Some((kind, header.len() + len))),
            _ => Err(self.framing.unexpected()),
        }
    }

    #[inline]
    fn take_message(&mut self) -> io::Result<Option<u8>> {
        let Some((kind, len)) = self
            .next_header()?
            .filter(|(_, len)| *len <= self.unread.len())
        else {
            return Ok(None);
        };
        let start = self.unread.start;
        self.body = start + self.framing.header_len..start + len;
        self.unread.start += len;
        Ok(Some(kind))
    }

    fn receive(&mut self) -> io::Result<()> {
        while !self.try_receive()? {
            match self.pace.pause() {
                Some(pause) if !self.stop.is_set() => std::thread::sleep(pause),
                _ => self.wait(Interest::Read)?,
            }
        }
        Ok(())
    }

    /// Returns false if nothing has arrived.
    fn try_receive(&mut self) -> io::Result<bool> {
        self.make_room()?;
        loop {
            let room = &mut self.buffer[self.unread.end..];
            let mut link = heartbeat::lock(&self.link);
            link.is_used = true;
            let read = match &mut link.tls {
                Some(tls) => tls.reader().read(room),
                None => link.input.get_mut().read(room),
            };
            drop(link);
            match read {
                Ok(0) => return Err(ErrorKind::UnexpectedEof.into()),
                Ok(len) => {
                    self.unread.end += len;
                    self.pace.count(len);
                    return Ok(true);
                }
                Err(error) if error.kind() != ErrorKind::WouldBlock => return Err(error),
                Err(_) if self.try_decrypt()? => {}
                Err(_) => return Ok(false),
            }
        }
    }

    /// Passes received bytes to TLS. Returns false if there are none.
    fn try_decrypt(&mut self) -> io::Result<bool> {
        let mut link = self.link();
        let Link {
            tls: Some(tls),
            input,
            ..
        } = &mut *link
        else {
            return Ok(false);
        };
        match tls.read_tls(input) {
            Ok(0) => Err(ErrorKind::UnexpectedEof.into()),
            Ok(_) => match tls.process_new_packets() {
                Ok(_) => Ok(true),
                Err(error) => {
                    // The alert tells the server why. The connection ends anyway.
                    let _ = tls.write_tls(&mut &*self.socket);
                    Err(io::Error::new(ErrorKind::InvalidData, error))
                }
            },
            Err(error) if error.kind() == ErrorKind::WouldBlock => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Moves the unread bytes to the start of the buffer, and gives the buffer the size that the next message needs.
    fn make_room(&mut self) -> io::Result<()> {
        let least = self.unread.len() + 1;
        let size = self
            .next_header()?
            .map_or(0, |(_, len)| len)
            .max(BUFFER_SIZE);
        let size = if size < least { 2 * least } else { size };
        if self.unread.start > 0 {
            self.buffer.copy_within(self.unread.clone(), 0);
            self.unread = 0..self.unread.len();
        }
        self.body = 0..0;
        if size > self.buffer.len() || size < self.buffer.len() / 16 {
            let more = size.saturating_sub(self.buffer.len());
            memory::reserve(&mut self.buffer, more)?;
            self.buffer.resize(size, 0);
            self.buffer.shrink_to_fit();
        }
        Ok(())
    }

    fn wait(&self, interest: Interest) -> io::Result<()> {
        let deadline = self
            .deadline
            .or_else(|| self.silence_max.map(|limit| Instant::now() + limit));
        loop {
            if self.stop.is_set() {
                return Err(io::Error::other("stopped"));
            }
            if deadline.is_some_and(|end| Instant::now() >= end) {
                return Err(ErrorKind::TimedOut.into());
            }
            let has_arrived = !self.link().input.get_ref().ahead.is_empty();
            if has_arrived || waiting::is_ready(self.socket(), interest, POLL_INTERVAL)? {
                return Ok(());
            }
        }
    }
}
