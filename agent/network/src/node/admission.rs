//! Decides which inbound connections are accepted, and which idle ones are closed to make room.

use std::{
    cmp::Reverse,
    collections::HashMap,
    convert::Infallible,
    net::IpAddr,
    task::{Context, Poll},
    time::Instant,
};

use libp2p::{
    Multiaddr, PeerId,
    core::{ConnectedPoint, Endpoint, transport::PortUse},
    multiaddr::Protocol,
    swarm::{
        CloseConnection, ConnectionDenied, ConnectionId, FromSwarm, NetworkBehaviour, THandler,
        THandlerInEvent, THandlerOutEvent, ToSwarm, behaviour::ConnectionEstablished, dummy,
    },
};

use super::{
    limits::{
        ADDRESS_BURST, ADDRESS_PER_SECOND, BAN_DURATION, BANS_MAX, CONNECTIONS_INBOUND_MAX,
        CONNECTIONS_INBOUND_SPARE, CONNECTIONS_PER_ADDRESS_MAX, PEER_BURST, PEER_PER_SECOND,
        RATES_MAX,
    },
    rate_limiter::RateLimiter,
};

/// Reason why a connection is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Refused {
    #[error("too many new connections from this address")]
    Address,
    #[error("too many open connections from this address")]
    Connections,
    #[error("too many new connections from this peer")]
    Peer,
    #[error("the peer is banned")]
    Banned,
}

/// Refuses connections, and closes those of banned peers.
#[derive(Debug)]
pub(super) struct Admission {
    addresses: RateLimiter<IpAddr>,
    peers: RateLimiter<PeerId>,
    bans: HashMap<PeerId, Instant>,
    inbound: HashMap<ConnectionId, Inbound>,
    /// Connections to close: a single one, or all of a peer.
    closing: Vec<(PeerId, CloseConnection)>,
}

/// Inbound connection that is not being closed.
#[derive(Clone, Copy, Debug)]
struct Inbound {
    peer: PeerId,
    address: IpAddr,
}

impl Default for Admission {
    fn default() -> Self {
        Self {
            addresses: RateLimiter::new(ADDRESS_BURST, ADDRESS_PER_SECOND, RATES_MAX),
            peers: RateLimiter::new(PEER_BURST, PEER_PER_SECOND, RATES_MAX),
            bans: HashMap::new(),
            inbound: HashMap::new(),
            closing: Vec::new(),
        }
    }
}

impl Admission {
    /// Closes the connections of a peer, and refuses new ones for the duration of the ban. Returns true if
    /// the peer was not banned yet.
    pub(super) fn ban(&mut self, peer: PeerId) -> bool {
        let now = Instant::now();
        self.bans.retain(|_, until| *until > now);
        if self.bans.len() >= BANS_MAX
            && !self.bans.contains_key(&peer)
            && let Some(oldest) = self.bans.iter().min_by_key(|(_, until)| **until)
        {
            let oldest = *oldest.0;
            self.bans.remove(&oldest);
        }
        let new = self.bans.insert(peer, now + BAN_DURATION).is_none();
        if new {
            self.closing.push((peer, CloseConnection::All));
        }
        new
    }

    /// Closes an idle connection if `newest` has taken one of the last places, so that the next one finds a place too.
    ///
    /// `idle_since` returns `None` for connections that must stay. The address with the most connections loses the one
    /// that has been idle for longest.
    pub(super) fn close_idle_connection(
        &mut self,
        newest: ConnectionId,
        idle_since: impl Fn(&PeerId, ConnectionId) -> Option<Instant>,
    ) {
        let Some(own) = self.inbound.get(&newest).map(|inbound| inbound.address) else {
            return;
        };
        let mut counts: HashMap<IpAddr, usize> = HashMap::new();
        for inbound in self.inbound.values() {
            *counts.entry(inbound.address).or_default() += 1;
        }
        let is_full = |count: usize, limit: usize| count + CONNECTIONS_INBOUND_SPARE > limit;
        let all = is_full(self.inbound.len(), CONNECTIONS_INBOUND_MAX as usize);
        if !all && !is_full(counts[&own], CONNECTIONS_PER_ADDRESS_MAX) {
            return;
        }
        let idle = self.inbound.iter().filter_map(|(id, inbound)| {
            let since = idle_since(&inbound.peer, *id)?;
            let may_go = all || inbound.address == own;
            may_go.then_some((
                (counts[&inbound.address], Reverse(since)),
                *id,
                inbound.peer,
            ))
        });
        if let Some((_, id, peer)) = idle.max_by_key(|(order, ..)| *order) {
            tracing::debug!(%peer, "closing an idle connection to make room for others");
            self.inbound.remove(&id);
            self.closing.push((peer, CloseConnection::One(id)));
        }
    }

    fn check(&self, peer: &PeerId) -> Result<(), ConnectionDenied> {
        match self.bans.get(peer) {
            Some(until) if *until > Instant::now() => Err(ConnectionDenied::new(Refused::Banned)),
            _ => Ok(()),
        }
    }
}

/// Returns the address that an inbound connection counts for: the remote one, or that of the relay in between.
pub(super) fn source(local: &Multiaddr, remote: &Multiaddr) -> Option<IpAddr> {
    let is_relayed = local.iter().any(|part| part == Protocol::P2pCircuit);
    network(if is_relayed { local } else { remote })
}

/// Returns the IP address of an address. For IPv6, returns the /64 network, because a host usually has all of
/// it.
fn network(address: &Multiaddr) -> Option<IpAddr> {
    address.iter().find_map(|part| match part {
        Protocol::Ip4(ip) => Some(ip.into()),
        Protocol::Ip6(ip) => {
            let network = u128::from(ip) >> 64 << 64;
            Some(std::net::Ipv6Addr::from(network).into())
        }
        _ => None,
    })
}

impl NetworkBehaviour for Admission {
    type ConnectionHandler = dummy::ConnectionHandler;
    type ToSwarm = Infallible;

    fn handle_pending_inbound_connection(
        &mut self,
        _: ConnectionId,
        local: &Multiaddr,
        remote: &Multiaddr,
    ) -> Result<(), ConnectionDenied> {
        let Some(address) = source(local, remote) else {
            return Ok(());
        };
        if !self.addresses.allows(Instant::now(), address) {
            return Err(ConnectionDenied::new(Refused::Address));
        }
        Ok(())
    }

    fn handle_established_inbound_connection(
        &mut self,
        _: ConnectionId,
        peer: PeerId,
        local: &Multiaddr,
        remote: &Multiaddr,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        self.check(&peer)?;
        let address = source(local, remote);
        let open = self
            .inbound
            .values()
            .filter(|other| Some(other.address) == address);
        if open.count() >= CONNECTIONS_PER_ADDRESS_MAX {
            return Err(ConnectionDenied::new(Refused::Connections));
        }
        if !self.peers.allows(Instant::now(), peer) {
            return Err(ConnectionDenied::new(Refused::Peer));
        }
        Ok(dummy::ConnectionHandler)
    }

    fn handle_established_outbound_connection(
        &mut self,
        _: ConnectionId,
        peer: PeerId,
        _: &Multiaddr,
        _: Endpoint,
        _: PortUse,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        self.check(&peer)?;
        Ok(dummy::ConnectionHandler)
    }

    fn on_swarm_event(&mut self, event: FromSwarm<'_>) {
        match event {
            FromSwarm::ConnectionEstablished(ConnectionEstablished {
                peer_id,
                connection_id,
                endpoint:
                    ConnectedPoint::Listener {
                        local_addr,
                        send_back_addr,
                    },
                ..
            }) => {
                if let Some(address) = source(local_addr, send_back_addr) {
                    let inbound = Inbound {
                        peer: peer_id,
                        address,
                    };
                    self.inbound.insert(connection_id, inbound);
                }
            }
            FromSwarm::ConnectionClosed(closed) => {
                self.inbound.remove(&closed.connection_id);
            }
            _ => {}
        }
    }

    fn on_connection_handler_event(
        &mut self,
        _: PeerId,
        _: ConnectionId,
        event: THandlerOutEvent<Self>,
    ) {
        match event {}
    }

    fn poll(&mut self, _: &mut Context<'_>) -> Poll<ToSwarm<Self::ToSwarm, THandlerInEvent<Self>>> {
        match self.closing.pop() {
            Some((peer_id, connection)) => Poll::Ready(ToSwarm::CloseConnection {
                peer_id,
                connection,
            }),
            None => Poll::Pending,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_an_ipv6_network_as_one_address() {
        let of = |text: &str| network(&text.parse().expect("an address"));
        assert_eq!(
            of("/ip6/2001:db8::1/tcp/1"),
            of("/ip6/2001:db8::ffff:2/udp/9/quic-v1")
        );
        assert_ne!(
            of("/ip6/2001:db8::1/tcp/1"),
            of("/ip6/2001:db8:0:1::1/tcp/1")
        );
        assert_ne!(of("/ip4/10.0.0.1/tcp/1"), of("/ip4/10.0.0.2/tcp/1"));
        assert_eq!(of("/memory/1"), None);
    }

    #[test]
    fn counts_relayed_connections_for_the_relay() {
        let parse = |text: &str| text.parse::<Multiaddr>().expect("an address");
        let (peer, relay) = (PeerId::random(), PeerId::random());
        let local = parse(&format!("/ip4/10.0.0.9/tcp/1/p2p/{relay}/p2p-circuit"));
        let remote = parse(&format!("/p2p/{peer}"));
        assert_eq!(source(&local, &remote), network(&parse("/ip4/10.0.0.9")));
        let direct = source(&parse("/ip4/10.0.0.1/tcp/1"), &parse("/ip4/10.0.0.2/tcp/1"));
        assert_eq!(direct, network(&parse("/ip4/10.0.0.2")));
    }

    #[test]
    fn refuses_banned_peers_and_limits_the_number_of_bans() {
        let mut admission = Admission::default();
        let peer = PeerId::random();
        assert!(admission.check(&peer).is_ok());
        assert!(admission.ban(peer));
        assert!(!admission.ban(peer));
        assert!(admission.check(&peer).is_err());
        for _ in 0..BANS_MAX + 9 {
            admission.ban(PeerId::random());
        }
        assert_eq!(admission.bans.len(), BANS_MAX);
    }

    #[test]
    fn limits_the_connection_rate_of_an_address() {
        let mut admission = Admission::default();
        let local: Multiaddr = "/ip4/127.0.0.1/tcp/1".parse().expect("an address");
        let accepted = (0..1000)
            .filter(|_| {
                admission
                    .handle_pending_inbound_connection(
                        ConnectionId::new_unchecked(1),
                        &local,
                        &local,
                    )
                    .is_ok()
            })
            .count();
        assert!(
            (ADDRESS_BURST as usize..2 * ADDRESS_BURST as usize).contains(&accepted),
            "{accepted}"
        );
    }

    /// Opens a connection from an address. Returns `None` if it is refused.
    fn open(admission: &mut Admission, id: usize, from: &str) -> Option<ConnectionId> {
        let (id, peer) = (ConnectionId::new_unchecked(id), PeerId::random());
        let remote: Multiaddr = from.parse().expect("an address");
        admission
            .handle_established_inbound_connection(id, peer, &remote, &remote)
            .ok()?;
        let endpoint = ConnectedPoint::Listener {
            local_addr: remote.clone(),
            send_back_addr: remote,
        };
        admission.on_swarm_event(FromSwarm::ConnectionEstablished(ConnectionEstablished {
            peer_id: peer,
            connection_id: id,
            endpoint: &endpoint,
            failed_addresses: &[],
            other_established: 0,
        }));
        Some(id)
    }

    /// Returns the connections that were chosen to be closed.
    fn closed(admission: &mut Admission) -> Vec<ConnectionId> {
        let closing = admission.closing.drain(..);
        let one = |(_, closing)| match closing {
            CloseConnection::One(id) => id,
            CloseConnection::All => panic!("no peer is banned"),
        };
        closing.map(one).collect()
    }

    const MANY: &str = "/ip6/2001:db8::1/tcp/1";
    const OTHER: &str = "/ip4/10.0.0.1/tcp/1";

    #[test]
    fn limits_the_connections_of_an_address() {
        let mut admission = Admission::default();
        let opened = (0..1000).filter_map(|id| open(&mut admission, id, MANY));
        assert_eq!(opened.count(), CONNECTIONS_PER_ADDRESS_MAX);
        assert!(open(&mut admission, 1000, OTHER).is_some());
    }

    #[test]
    fn evicts_longest_idle_connection_of_the_busiest_address() {
        let mut admission = Admission::default();
        let started = Instant::now();
        let first = CONNECTIONS_PER_ADDRESS_MAX - CONNECTIONS_INBOUND_SPARE;
        let busy = ConnectionId::new_unchecked(0);
        // Later connections have been idle for longer.
        let idle_since = |_: &PeerId, id: ConnectionId| {
            let number: u32 = id.to_string().parse().expect("a number");
            (id != busy).then(|| started - std::time::Duration::from_nanos(number.into()))
        };
        for id in 0..first {
            let id = open(&mut admission, id, MANY).expect("accepted");
            admission.close_idle_connection(id, idle_since);
        }
        assert_eq!(closed(&mut admission), [], "there is room");
        let newest = open(&mut admission, first, MANY).expect("accepted");
        admission.close_idle_connection(newest, |_, _| None);
        assert_eq!(closed(&mut admission), [], "all are in use");
        admission.close_idle_connection(newest, idle_since);
        assert_eq!(closed(&mut admission), [newest]);
        // If other addresses fill the node, the address with the most connections loses one.
        for id in 1000.. {
            let from = format!("/ip4/10.0.{}.1/tcp/1", id % 200);
            let id = open(&mut admission, id, &from).expect("accepted");
            admission.close_idle_connection(id, idle_since);
            if let [closed] = closed(&mut admission)[..] {
                assert_eq!(closed, ConnectionId::new_unchecked(first - 1));
                break;
            }
        }
        let limit = CONNECTIONS_INBOUND_MAX as usize - CONNECTIONS_INBOUND_SPARE;
        assert_eq!(admission.inbound.len(), limit);
    }
}
