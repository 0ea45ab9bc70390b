//! QUIC transport with large socket buffers.
//!
//! libp2p keeps the default of the system, 208 KiB on Linux. Such buffers overflow during a fast pull, and QUIC takes this for
//! congestion. libp2p does not give access to its sockets.

use std::{
    pin::Pin,
    task::{Context, Poll},
};

use libp2p::{
    Multiaddr, Transport,
    core::transport::{DialOpts, ListenerId, TransportError, TransportEvent},
    multiaddr::Protocol,
    quic::{Config, Error, tokio::Transport as Inner},
};
use system::sockets;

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
    if !is_quic(&address) {
        return open(address);
    }
    sockets::tuning::with_large_buffers(BUFFER_SIZE, || open(address))
}
#[cfg(test)]
mod tests {
    use std::net::UdpSocket;

    use rustix::net::sockopt;

    use super::*;

    #[test]
    fn new_sockets_get_large_buffers_unless_system_calls_are_filtered() {
        let bind = || UdpSocket::bind("127.0.0.1:0").expect("a free port");
        let size = |socket| sockopt::socket_recv_buffer_size(socket).expect("a socket");
        let expected = bind();
        if sockets::tuning::may_copy_descriptors() {
            sockopt::set_socket_recv_buffer_size(&expected, BUFFER_SIZE).expect("a socket");
        }
        let address = "/ip4/127.0.0.1/udp/0/quic-v1".parse().expect("an address");
        let socket = with_large_buffers(address, |_| bind());
        assert_eq!(size(&socket), size(&expected));
    }
}
