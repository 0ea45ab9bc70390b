//! TCP transport that dials from a new port if the port of its listener cannot be reused.

use std::{
    io,
    pin::Pin,
    task::{Context, Poll},
};

use libp2p::{
    Multiaddr, Transport,
    core::transport::{DialOpts, ListenerId, PortUse, TransportError, TransportEvent},
    futures::FutureExt,
    tcp::{self, tokio::Transport as Inner},
};

/// Wraps libp2p's transport, which binds the port on all addresses before it dials. That fails if another program
/// uses the port on any of them.
pub(super) struct Tcp {
    config: tcp::Config,
    inner: Inner,
}

impl Tcp {
    pub(super) fn new(config: tcp::Config) -> Self {
        let inner = Inner::new(config.clone());
        Self { config, inner }
    }
}

impl Transport for Tcp {
    type Output = <Inner as Transport>::Output;
    type Error = io::Error;
    type ListenerUpgrade = <Inner as Transport>::ListenerUpgrade;
    type Dial = <Inner as Transport>::Dial;

    fn listen_on(
        &mut self,
        id: ListenerId,
        address: Multiaddr,
    ) -> Result<(), TransportError<io::Error>> {
        self.inner.listen_on(id, address)
    }

    fn remove_listener(&mut self, id: ListenerId) -> bool {
        self.inner.remove_listener(id)
    }

    fn dial(
        &mut self,
        address: Multiaddr,
        options: DialOpts,
    ) -> Result<Self::Dial, TransportError<io::Error>> {
        let dial = self.inner.dial(address.clone(), options)?;
        let config = self.config.clone();
        let fallback = DialOpts {
            port_use: PortUse::New,
            ..options
        };
        let dial = async move {
            match dial.await {
                Err(error) if error.kind() == io::ErrorKind::AddrInUse => {
                    tracing::debug!(%address, "cannot reuse the port of the listener: dialling from a new port");
                    let dial = Inner::new(config).dial(address, fallback);
                    dial.map_err(io::Error::other)?.await
                }
                dialled => dialled,
            }
        };
        Ok(dial.boxed())
    }

    fn poll(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<TransportEvent<Self::ListenerUpgrade, io::Error>> {
        Pin::new(&mut self.inner).poll(context)
    }
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use libp2p::{core::Endpoint, futures::future::poll_fn, multiaddr::Protocol};

    use super::*;

    #[tokio::test]
    async fn dials_although_another_address_uses_the_port() {
        let mut tcp = Tcp::new(tcp::Config::default());
        let address = "/ip4/127.0.0.1/tcp/0".parse().expect("an address");
        tcp.listen_on(ListenerId::next(), address).expect("listens");
        let event = poll_fn(|context| Pin::new(&mut tcp).poll(context)).await;
        let TransportEvent::NewAddress { listen_addr, .. } = event else {
            panic!("{event:?}");
        };
        let Some(Protocol::Tcp(port)) = listen_addr.iter().last() else {
            panic!("{listen_addr}");
        };
        let _other = TcpListener::bind(("127.0.0.2", port)).expect("a free port");
        let peer = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let port = peer.local_addr().expect("an address").port();
        let peer: Multiaddr = format!("/ip4/127.0.0.1/tcp/{port}").parse().expect("valid");
        let options = DialOpts {
            role: Endpoint::Dialer,
            port_use: PortUse::Reuse,
        };
        let plain = tcp.inner.dial(peer.clone(), options).expect("an address");
        let error = plain
            .await
            .expect_err("libp2p binds the port on all addresses");
        assert_eq!(error.kind(), io::ErrorKind::AddrInUse);
        let dial = tcp.dial(peer, options).expect("an address");
        dial.await.expect("connects from a new port");
    }
}
