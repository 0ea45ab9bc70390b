use std::{
    fs,
    io::{self, ErrorKind, Read, Write},
    net::{Ipv4Addr, SocketAddr, TcpListener},
    os::windows::io::{AsSocket, BorrowedSocket},
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
        mpsc::{self, Receiver, SyncSender},
    },
    thread,
    time::Duration,
};

use crate::{OsError, access, files};

pub type Stream = std::net::TcpStream;
pub type AsyncStream = tokio::net::TcpStream;
pub type ReadHalf = tokio::net::tcp::OwnedReadHalf;
pub type WriteHalf = tokio::net::tcp::OwnedWriteHalf;

const SECRET_LEN: usize = 16;
/// Time for a client to send its secret. Other clients wait meanwhile.
const GREETING_TIMEOUT: Duration = Duration::from_secs(1);
/// Time for the server to answer with its secret.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);
/// Windows would try a closed port of a killed process for 2 s.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(500);
/// Maximum number of connections that wait to be accepted.
const BACKLOG: usize = 128;

/// The place of a socket.
#[derive(Debug)]
pub struct Address(PathBuf);

/// A thread checks the secrets of clients, so that they can connect before their connections are accepted.
#[derive(Debug)]
pub struct Listener {
    /// Has one byte for each waiting connection.
    bell: Stream,
    queue: Queue,
}

#[derive(Debug)]
pub struct AsyncListener {
    bell: AsyncStream,
    queue: Queue,
}

/// Connections whose secret was right. Dropping it ends the thread.
#[derive(Debug)]
struct Queue {
    connections: Mutex<Receiver<Stream>>,
    port: u16,
    is_closed: Arc<AtomicBool>,
}

/// Content of the file.
#[derive(Clone, Copy)]
struct Pass {
    port: u16,
    of_client: [u8; SECRET_LEN],
    of_server: [u8; SECRET_LEN],
}

impl Address {
    pub fn new(directory: &Path, name: &str) -> io::Result<Self> {
        Ok(Self(directory.join(name)))
    }

    /// Creates the socket for this user. The caller removes its file in the end.
    pub fn bind(&self) -> io::Result<Listener> {
        let listener = TcpListener::bind(loopback(0))?;
        let pass = Pass::new(listener.local_addr()?.port())?;
        let directory = self.0.parent().unwrap_or(&self.0);
        let mut file = access::private_temporary_file(&mut tempfile::Builder::new(), directory)?;
        file.write_all(&pass.encode())?;
        let (bell, ringer) = pair()?;
        let (sender, connections) = mpsc::sync_channel(BACKLOG);
        let queue = Queue {
            connections: Mutex::new(connections),
            port: pass.port,
            is_closed: Arc::default(),
        };
        let is_closed = queue.is_closed.clone();
        thread::Builder::new()
            .spawn(move || admit(&listener, pass, (&sender, &ringer), &is_closed))?;
        files::persist(file.into_temp_path(), &self.0)?;
        Ok(Listener { bell, queue })
    }

    /// Fails unless the other side knows the secret. The port of a killed process can belong to anybody.
    pub fn connect(&self) -> io::Result<Stream> {
        let pass = Pass::parse(&fs::read(&self.0)?).ok_or(ErrorKind::ConnectionRefused)?;
        let mut stream = Stream::connect_timeout(&loopback(pass.port), CONNECT_TIMEOUT)?;
        stream.write_all(&pass.of_client)?;
        expect(&stream, pass.of_server, ANSWER_TIMEOUT).map(|()| stream)
    }
}

impl Listener {
    pub fn accept(&self) -> io::Result<Stream> {
        (&self.bell).read_exact(&mut [0])?;
        self.queue.take()
    }

    /// Makes [`Listener::accept`] fail instead of waiting.
    pub fn set_nonblocking(&self) -> io::Result<()> {
        self.bell.set_nonblocking(true)
    }

    /// Hands the listener to the runtime of Tokio in which this is called.
    pub fn into_async(self) -> io::Result<AsyncListener> {
        Ok(AsyncListener {
            bell: super::into_async(self.bell)?,
            queue: self.queue,
        })
    }
}

impl AsSocket for Listener {
    fn as_socket(&self) -> BorrowedSocket<'_> {
        self.bell.as_socket()
    }
}

impl AsyncListener {
    /// Waits for a connection. Cancelling the wait loses none.
    pub async fn accept(&self) -> io::Result<AsyncStream> {
        loop {
            self.bell.readable().await?;
            match self.bell.try_read(&mut [0]) {
                Err(cause) if cause.kind() == ErrorKind::WouldBlock => {}
                rung => return rung.and_then(|_| super::into_async(self.queue.take()?)),
            }
        }
    }
}

impl Queue {
    fn take(&self) -> io::Result<Stream> {
        let connections = self.connections.lock().expect("no panic while it is held");
        connections.try_recv().map_err(io::Error::other)
    }
}

impl Drop for Queue {
    fn drop(&mut self) {
        self.is_closed.store(true, Ordering::SeqCst);
        let _wakes_the_thread = Stream::connect_timeout(&loopback(self.port), CONNECT_TIMEOUT);
    }
}

impl Pass {
    fn new(port: u16) -> io::Result<Self> {
        let mut secrets = [[0; SECRET_LEN]; 2];
        getrandom::fill(secrets.as_flattened_mut())
            .map_err(|_| io::Error::other("the system gives no random bytes"))?;
        let [of_client, of_server] = secrets;
        Ok(Self {
            port,
            of_client,
            of_server,
        })
    }

    fn encode(self) -> Vec<u8> {
        [
            &self.port.to_be_bytes()[..],
            &self.of_client,
            &self.of_server,
        ]
        .concat()
    }

    fn parse(bytes: &[u8]) -> Option<Self> {
        let (port, secrets) = bytes.split_first_chunk()?;
        let (of_client, of_server) = secrets.split_first_chunk()?;
        Some(Self {
            port: u16::from_be_bytes(*port),
            of_client: *of_client,
            of_server: of_server.try_into().ok()?,
        })
    }
}

/// Passes on the connections of clients with the secret, and rings for each.
fn admit(
    listener: &TcpListener,
    pass: Pass,
    (queue, mut ringer): (&SyncSender<Stream>, &Stream),
    is_closed: &AtomicBool,
) {
    let incoming = listener.incoming();
    for mut stream in (incoming.take_while(|_| !is_closed.load(Ordering::SeqCst))).flatten() {
        let greeted = expect(&stream, pass.of_client, GREETING_TIMEOUT)
            .and_then(|()| stream.write_all(&pass.of_server));
        if greeted.is_ok() && queue.try_send(stream).is_ok() && ringer.write_all(&[0]).is_err() {
            return;
        }
    }
}

/// Reads the secret of the other side.
fn expect(mut stream: &Stream, secret: [u8; SECRET_LEN], timeout: Duration) -> io::Result<()> {
    let mut found = [0; SECRET_LEN];
    stream.set_nodelay(true)?;
    stream.set_read_timeout(Some(timeout))?;
    stream.read_exact(&mut found)?;
    // Comparing two numbers takes the same time wherever they differ.
    if u128::from_ne_bytes(found) != u128::from_ne_bytes(secret) {
        return Err(ErrorKind::ConnectionRefused.into());
    }
    stream.set_read_timeout(None)
}

fn loopback(port: u16) -> SocketAddr {
    (Ipv4Addr::LOCALHOST, port).into()
}

/// Returns two streams that are connected to each other.
pub fn pair() -> io::Result<(Stream, Stream)> {
    let listener = TcpListener::bind(loopback(0))?;
    let first = Stream::connect(listener.local_addr()?)?;
    loop {
        // Another program can connect first.
        let (second, peer) = listener.accept()?;
        if peer == first.local_addr()? {
            first.set_nodelay(true)?;
            return second.set_nodelay(true).map(|()| (first, second));
        }
    }
}

/// Returns true: each side has shown that it can read the file of the socket.
pub fn is_trusted(_stream: &impl AsSocket) -> bool {
    true
}

pub fn peer_user(_stream: &impl AsSocket) -> io::Result<u32> {
    Err(OsError::NOT_SUPPORTED.into())
}
