//! Ports for servers that cannot choose a free one themselves.

use std::{
    net::{Ipv4Addr, SocketAddr},
    os::fd::OwnedFd,
    sync::Mutex,
};

use rustix::net::{self, AddressFamily, SocketFlags, SocketType, sockopt};

use crate::namespace;

/// Returns a port that this process holds until it ends, so that no other test gets it while its server is down.
/// The server must set `SO_REUSEADDR`.
pub(crate) fn reserve() -> u16 {
    static HELD: Mutex<Vec<OwnedFd>> = Mutex::new(Vec::new());
    // SeaweedFS names sockets in `/tmp` after its ports, and network namespaces share that folder.
    let mut ports = if namespace::is_isolated() {
        let offset = u16::try_from(std::process::id() % 500 * 16).expect("below 8,000");
        11_000 + offset..20_000
    } else {
        20_000..32_000
    };
    let (family, kind) = (AddressFamily::INET, SocketType::STREAM);
    let socket = net::socket_with(family, kind, SocketFlags::CLOEXEC, None).expect("a socket");
    let bind = |port| net::bind(&socket, &SocketAddr::from((Ipv4Addr::LOCALHOST, port)));
    let port = ports.find(|&port| bind(port).is_ok()).expect("a free port");
    // Before `bind`, this option would let two tests reserve one port.
    sockopt::set_socket_reuseaddr(&socket, true).expect("sets");
    HELD.lock().expect("not poisoned").push(socket);
    port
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
