//! Addresses to give to the program where no real server is needed.

use std::{
    io::{ErrorKind, Read},
    net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream},
    os::{fd::OwnedFd, unix::net::UnixListener},
    path::{Path, PathBuf},
    sync::{
        Arc, LazyLock,
        atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst},
    },
    thread,
};

use rustix::net::{self, AddressFamily, SocketFlags, SocketType};

/// Returns an address that refuses connections. No other program can take it while the tests run.
#[must_use]
pub fn closed() -> SocketAddr {
    static BOUND: LazyLock<(OwnedFd, SocketAddr)> = LazyLock::new(|| {
        let (family, kind) = (AddressFamily::INET, SocketType::STREAM);
        let socket = net::socket_with(family, kind, SocketFlags::CLOEXEC, None).expect("a socket");
        net::bind(&socket, &SocketAddr::from((Ipv4Addr::LOCALHOST, 0))).expect("binds");
        let address = net::getsockname(&socket).expect("is bound");
        (socket, address.try_into().expect("an IP address"))
    });
    BOUND.1
}

/// Returns [`closed`] as a multiaddr.
#[must_use]
pub fn closed_multiaddr() -> String {
    format!("/ip4/127.0.0.1/tcp/{}", closed().port())
}

/// TCP listener that the program must not contact. It closes each connection, so that the program does not wait for an answer.
#[derive(Debug)]
pub struct Trap {
    pub address: SocketAddr,
    connections: Arc<AtomicUsize>,
    is_stopped: Arc<AtomicBool>,
}

impl Trap {
    #[must_use]
    pub fn start() -> Self {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("binds");
        let trap = Self {
            address: listener.local_addr().expect("is bound"),
            connections: Arc::default(),
            is_stopped: Arc::default(),
        };
        let (connections, is_stopped) = (trap.connections.clone(), trap.is_stopped.clone());
        thread::spawn(move || {
            for _connection in listener.incoming().take_while(|_| !is_stopped.load(SeqCst)) {
                connections.fetch_add(1, SeqCst);
            }
        });
        trap
    }

    #[track_caller]
    pub fn assert_unused(self) {
        assert_eq!(self.count(), 0, "the program contacted {}", self.address);
    }

    fn count(&self) -> usize {
        // Connections are accepted in order. When this one ends, all earlier ones are counted.
        let mut last = TcpStream::connect(self.address).expect("connects");
        last.read_to_end(&mut Vec::new()).expect("is closed");
        self.connections.fetch_sub(1, SeqCst) - 1
    }
}

impl Drop for Trap {
    fn drop(&mut self) {
        self.is_stopped.store(true, SeqCst);
        let _wakes_the_thread = TcpStream::connect(self.address);
    }
}

/// Unix socket that the program must not contact.
#[derive(Debug)]
pub struct SocketTrap {
    path: PathBuf,
    listener: UnixListener,
}

impl SocketTrap {
    #[must_use]
    pub fn at(path: &Path) -> Self {
        let listener = UnixListener::bind(path).expect("binds");
        listener.set_nonblocking(true).expect("sets");
        let path = path.to_owned();
        Self { path, listener }
    }

    #[track_caller]
    pub fn assert_unused(self) {
        let next = self.listener.accept().map_err(|error| error.kind());
        assert!(
            matches!(next, Err(ErrorKind::WouldBlock)),
            "the program contacted {}",
            self.path.display()
        );
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::net::UnixStream;

    use super::*;

    #[test]
    fn closed_address_refuses_connections_and_listeners() {
        let refused = TcpStream::connect(closed()).expect_err("nothing listens");
        assert_eq!(refused.kind(), ErrorKind::ConnectionRefused);
        assert!(TcpListener::bind(closed()).is_err());
    }

    #[test]
    #[should_panic(expected = "the program contacted")]
    fn trap_notices_a_connection_without_data() {
        let trap = Trap::start();
        drop(TcpStream::connect(trap.address).expect("connects"));
        trap.assert_unused();
    }

    #[test]
    #[should_panic(expected = "the program contacted")]
    fn socket_trap_notices_a_connection_without_data() {
        let directory = tempfile::tempdir().expect("a directory");
        let trap = SocketTrap::at(&directory.path().join("socket"));
        drop(UnixStream::connect(&trap.path).expect("connects"));
        trap.assert_unused();
    }
}
