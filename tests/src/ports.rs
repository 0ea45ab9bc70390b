//! Keeps the TCP port of a server from other programs while the server is down.

use std::{
    collections::VecDeque,
    net::{Ipv4Addr, SocketAddr},
    os::fd::OwnedFd,
    sync::Mutex,
};

use rustix::net::{self, AddressFamily, SocketFlags, SocketType, sockopt};

use crate::namespace;

/// Number of ports that [`keep`] holds at a time. Each takes a file descriptor.
const KEPT_MAX: usize = 128;

/// Returns a port that this process holds until it ends, so that no other test gets it while its server is down.
/// The server must set `SO_REUSEADDR`.
#[must_use]
pub fn reserve() -> u16 {
    static HELD: Mutex<Vec<OwnedFd>> = Mutex::new(Vec::new());
    // SeaweedFS names sockets in `/tmp` after its ports, and network namespaces share that folder.
    let mut ports = if namespace::is_isolated() {
        let offset = u16::try_from(std::process::id() % 500 * 16).expect("below 8,000");
        11_000 + offset..20_000
    } else {
        20_000..32_000
    };
    let socket = tcp_socket();
    let bind = |port| net::bind(&socket, &SocketAddr::from((Ipv4Addr::LOCALHOST, port)));
    let port = ports.find(|&port| bind(port).is_ok()).expect("a free port");
    // Before `bind`, this option would let two tests reserve one port.
    sockopt::set_socket_reuseaddr(&socket, true).expect("sets");
    HELD.lock().expect("not poisoned").push(socket);
    port
}

/// Holds the port of a server that has ended, because its clients may still dial it. A new server can listen there.
pub(crate) fn keep(port: u16) {
    static KEPT: Mutex<VecDeque<OwnedFd>> = Mutex::new(VecDeque::new());
    let socket = tcp_socket();
    sockopt::set_socket_reuseaddr(&socket, true).expect("sets");
    // This fails if the next server already listens.
    if net::bind(&socket, &SocketAddr::from((Ipv4Addr::LOCALHOST, port))).is_ok() {
        let mut kept = KEPT.lock().expect("not poisoned");
        kept.push_front(socket);
        kept.truncate(KEPT_MAX);
    }
}

fn tcp_socket() -> OwnedFd {
    net::socket_with(
        AddressFamily::INET,
        SocketType::STREAM,
        SocketFlags::CLOEXEC,
        None,
    )
    .expect("a socket")
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    #[test]
    fn port_stays_reserved_after_its_server_ends() {
        let port = reserve();
        drop(TcpListener::bind((Ipv4Addr::LOCALHOST, port)).expect("listens"));
        assert_ne!(reserve(), port);
    }
}
