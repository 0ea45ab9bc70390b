//! QUIC transport with large socket buffers.
//!
//! libp2p keeps the default of the system, 208 KiB on Linux. Such buffers overflow during a fast pull, and QUIC takes this for
//! congestion. libp2p does not give access to its sockets, so this module finds them among the descriptors of the process.

use std::{
    collections::BTreeSet,
    fs, io,
    os::fd::RawFd,
    pin::Pin,
    task::{Context, Poll},
};

use libp2p::{
    Multiaddr, Transport,
    core::transport::{DialOpts, ListenerId, TransportError, TransportEvent},
    multiaddr::Protocol,
    quic::{Config, Error, tokio::Transport as Inner},
};
use rustix::{
    net::{SocketType, sockopt},
    process::{PidfdFlags, PidfdGetfdFlags, getpid, pidfd_getfd, pidfd_open},
};

/// Size in bytes of each buffer of a socket. Linux grants as much as `net.core.rmem_max` and `wmem_max` allow.
const BUFFER_SIZE: usize = 4 << 20;

pub(super) struct Quic(Inner);

impl Quic {
    pub(super) fn new(config: Config) -> Self {
        Self(Inner::new(config))
    }
}

impl Transport for Quic {
    type Output = <Inner as Transport>::Output;
    type Error = Error;
    type ListenerUpgrade = <Inner as Transport>::ListenerUpgrade;
    type Dial = <Inner as Transport>::Dial;

    fn listen_on(
        &mut self,
        id: ListenerId,
        address: Multiaddr,
    ) -> Result<(), TransportError<Error>> {
        with_large_buffers(address, |address| self.0.listen_on(id, address))
    }

    fn remove_listener(&mut self, id: ListenerId) -> bool {
        self.0.remove_listener(id)
    }

    fn dial(
        &mut self,
        address: Multiaddr,
        options: DialOpts,
    ) -> Result<Self::Dial, TransportError<Error>> {
        with_large_buffers(address, |address| self.0.dial(address, options))
    }

    fn poll(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<TransportEvent<Self::ListenerUpgrade, Error>> {
        Pin::new(&mut self.0).poll(context)
    }
}

pub(super) fn is_quic(address: &Multiaddr) -> bool {
    let mut parts = address.iter();
    parts.any(|part| matches!(part, Protocol::Quic | Protocol::QuicV1))
}

/// Enlarges the buffers of the UDP sockets that `open` creates, if the system allows it.
fn with_large_buffers<T>(address: Multiaddr, open: impl FnOnce(Multiaddr) -> T) -> T {
    if !is_quic(&address) || !may_copy_descriptors() {
        return open(address);
    }
    let before = sockets();
    let opened = open(address);
    for (descriptor, _) in sockets().difference(&before) {
        if let Err(error) = enlarge_buffers(*descriptor) {
            tracing::debug!(%error, "cannot enlarge the buffers of a socket");
        }
    }
    opened
}

/// Returns false under a filter of system calls, which may kill a process that calls `pidfd_getfd`.
fn may_copy_descriptors() -> bool {
    fs::read_to_string("/proc/thread-self/status").is_ok_and(|text| !text.contains("Seccomp:\t2"))
}

/// Returns the descriptors and inodes of all sockets of this process.
fn sockets() -> BTreeSet<(RawFd, String)> {
    let socket = |entry: fs::DirEntry| {
        let target = fs::read_link(entry.path()).ok()?;
        let inode = target.to_str()?.strip_prefix("socket:")?.to_owned();
        Some((entry.file_name().to_str()?.parse().ok()?, inode))
    };
    let entries = fs::read_dir("/proc/self/fd").into_iter().flatten();
    entries.flatten().filter_map(socket).collect()
}

fn enlarge_buffers(descriptor: RawFd) -> io::Result<()> {
    let process = pidfd_open(getpid(), PidfdFlags::empty())?;
    let socket = pidfd_getfd(process, descriptor, PidfdGetfdFlags::empty())?;
    // Another thread may have opened a TCP socket, whose buffers Linux would then stop tuning.
    if sockopt::socket_type(&socket)? == SocketType::DGRAM {
        sockopt::set_socket_recv_buffer_size(&socket, BUFFER_SIZE)?;
        sockopt::set_socket_send_buffer_size(&socket, BUFFER_SIZE)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::net::UdpSocket;

    use super::*;

    #[test]
    fn new_sockets_get_large_buffers_unless_system_calls_are_filtered() {
        let bind = || UdpSocket::bind("127.0.0.1:0").expect("a free port");
        let size = |socket| sockopt::socket_recv_buffer_size(socket).expect("a socket");
        let expected = bind();
        if may_copy_descriptors() {
            sockopt::set_socket_recv_buffer_size(&expected, BUFFER_SIZE).expect("a socket");
        }
        let address = "/ip4/127.0.0.1/udp/0/quic-v1".parse().expect("an address");
        let socket = with_large_buffers(address, |_| bind());
        assert_eq!(size(&socket), size(&expected));
    }
}
