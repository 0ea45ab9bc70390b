//! Limits inbound connections that are not authenticated yet, so that no network can hold all places.

use std::{
    cmp::Reverse,
    collections::HashMap,
    io,
    net::IpAddr,
    pin::Pin,
    task::{Context, Poll, ready},
};

use libp2p::{
    Multiaddr, Transport,
    core::transport::{Boxed, DialOpts, ListenerId, TransportError, TransportEvent},
    futures::FutureExt,
};
use tokio::sync::oneshot;

use super::{admission::source, limits::HANDSHAKES_MAX};

/// Transport that closes the oldest unfinished inbound handshake of the busiest network when there are too many.
///
/// The swarm can only refuse new connections, and would keep out honest peers while others hold all places.
pub(super) struct LimitedHandshakes<T> {
    inner: Boxed<T>,
    handshakes: Handshakes,
}

impl<T> LimitedHandshakes<T> {
    pub(super) fn new(inner: Boxed<T>) -> Self {
        let handshakes = Handshakes::default();
        Self { inner, handshakes }
    }
}

impl<T: Send + 'static> Transport for LimitedHandshakes<T> {
    type Output = T;
    type Error = io::Error;
    type ListenerUpgrade = <Boxed<T> as Transport>::ListenerUpgrade;
    type Dial = <Boxed<T> as Transport>::Dial;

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
        self.inner.dial(address, options)
    }

    fn poll(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<TransportEvent<Self::ListenerUpgrade, io::Error>> {
        let event = ready!(Pin::new(&mut self.inner).poll(context));
        let TransportEvent::Incoming {
            listener_id,
            upgrade,
            local_addr,
            send_back_addr,
        } = event
        else {
            return Poll::Ready(event);
        };
        let evicted = self.handshakes.begin(source(&local_addr, &send_back_addr));
        let upgrade = async move {
            tokio::select! {
                connection = upgrade => connection,
                _ = evicted => Err(io::Error::other("too many unfinished handshakes")),
            }
        };
        Poll::Ready(TransportEvent::Incoming {
            listener_id,
            upgrade: upgrade.boxed(),
            local_addr,
            send_back_addr,
        })
    }
}

/// Unfinished inbound handshakes, oldest first.
#[derive(Debug, Default)]
struct Handshakes(Vec<Handshake>);

#[derive(Debug)]
struct Handshake {
    network: Option<IpAddr>,
    /// Closed when the handshake ends. Dropping it ends the handshake.
    running: oneshot::Sender<()>,
}

impl Handshakes {
    /// Adds a handshake, which has to end when the result resolves.
    fn begin(&mut self, address: Option<IpAddr>) -> oneshot::Receiver<()> {
        self.0.retain(|handshake| !handshake.running.is_closed());
        if self.0.len() >= HANDSHAKES_MAX {
            self.evict();
        }
        let (running, evicted) = oneshot::channel();
        let network = address.map(network);
        self.0.push(Handshake { network, running });
        evicted
    }

    /// Ends the oldest handshake of the network that has most.
    fn evict(&mut self) {
        let mut counts: HashMap<Option<IpAddr>, usize> = HashMap::new();
        for handshake in &self.0 {
            *counts.entry(handshake.network).or_default() += 1;
        }
        let order = |index: &usize| (counts[&self.0[*index].network], Reverse(*index));
        if let Some(oldest) = (0..self.0.len()).max_by_key(order) {
            self.0.remove(oldest);
        }
    }
}

/// Returns the network of an address: IPv4 /24 or IPv6 /48, which often belongs to one party as a whole.
fn network(address: IpAddr) -> IpAddr {
    match address {
        IpAddr::V4(ip) => IpAddr::V4((u32::from(ip) >> 8 << 8).into()),
        IpAddr::V6(ip) => IpAddr::V6((u128::from(ip) >> 80 << 80).into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(text: &str) -> Option<IpAddr> {
        Some(text.parse().expect("an address"))
    }

    #[test]
    fn evicts_oldest_handshake_of_the_busiest_network() {
        let mut handshakes = Handshakes::default();
        let mut other = handshakes.begin(address("192.0.2.1"));
        let mut busiest: Vec<_> = (1..HANDSHAKES_MAX)
            .map(|n| handshakes.begin(address(&format!("10.0.0.{}", n % 8))))
            .collect();
        let mut newest = handshakes.begin(address("2001:db8::1"));
        let is_running = |handshake: &mut oneshot::Receiver<()>| {
            handshake.try_recv() == Err(oneshot::error::TryRecvError::Empty)
        };
        assert!(is_running(&mut other) && is_running(&mut newest));
        assert!(!is_running(&mut busiest[0]));
        assert!(busiest[1..].iter_mut().all(is_running));
    }

    #[test]
    fn finished_handshakes_free_their_slots() {
        let mut handshakes = Handshakes::default();
        let mut first = handshakes.begin(address("10.0.0.1"));
        for _ in 0..2 * HANDSHAKES_MAX {
            drop(handshakes.begin(address("10.0.0.1")));
        }
        assert!(first.try_recv() == Err(oneshot::error::TryRecvError::Empty));
    }

    #[test]
    fn counts_neighbouring_addresses_as_one_network() {
        let of = |text: &str| address(text).map(network);
        assert_eq!(of("10.0.0.1"), of("10.0.0.255"));
        assert_ne!(of("10.0.0.1"), of("10.0.1.1"));
        assert_eq!(of("2001:db8:1:2::1"), of("2001:db8:1:3::1"));
        assert_ne!(of("2001:db8:1::1"), of("2001:db8:2::1"));
    }
}
