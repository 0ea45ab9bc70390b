//! Tracks the peers and gateways of a pull, and decides when to give up.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use cid::Cid;
use libp2p::PeerId;
use network::{
    fetch::{FetchError, Fetched},
    node::SessionEvent,
};

use super::{PeerShare, report::PullError};

/// Timeout without a connection, if there has never been one.
const UNREACHABLE_TIMEOUT: Duration = Duration::from_secs(5);
/// Timeout without a connection, after an earlier one.
const DISCONNECTED_TIMEOUT: Duration = Duration::from_secs(30);
/// Timeout without received data while peers are connected.
const STALL_TIMEOUT: Duration = Duration::from_secs(120);
/// Timeout for a missing block after all peers were asked.
const MISSING_TIMEOUT: Duration = Duration::from_secs(1);
/// Maximum time to wait for the first result of each peer.
const FIRST_RESULT_TIMEOUT: Duration = Duration::from_secs(15);

/// Peer, or gateway by its index.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Provider {
    Peer(PeerId),
    Gateway(usize),
}

/// Peers and gateways of a pull.
#[derive(Debug)]
pub(super) struct Peers {
    peers: BTreeMap<Provider, Peer>,
    /// True while more peers may be found.
    searching: bool,
    began: Instant,
    /// Time of the last received block, or of the last change of a connection.
    progress_at: Instant,
    was_connected: bool,
    missing: Option<(Instant, Cid)>,
}

#[derive(Debug, Default)]
struct Peer {
    state: State,
    share: PeerShare,
}

#[derive(Debug, Default)]
enum State {
    #[default]
    Unknown,
    Connected,
    /// Disconnected or unreachable, with the reason.
    Unavailable(String),
    /// Banned, with the reason.
    Banned(String),
}

impl Peer {
    fn new(name: String) -> Self {
        let share = PeerShare {
            peer: name,
            ..PeerShare::default()
        };
        let state = State::Unknown;
        Self { state, share }
    }
}

impl Peers {
    /// Starts with the given gateways. `searching` is true if the pull also uses peers.
    pub(super) fn new(gateways: &[String], searching: bool) -> Self {
        let now = Instant::now();
        let gateway =
            |(number, url): (usize, &String)| (Provider::Gateway(number), Peer::new(url.clone()));
        Self {
            peers: gateways.iter().enumerate().map(gateway).collect(),
            searching,
            began: now,
            progress_at: now,
            was_connected: false,
            missing: None,
        }
    }

    /// Records a received block.
    pub(super) fn sent(&mut self, now: Instant, from: Option<Provider>, len: usize) {
        self.progress_at = now;
        self.missing = None;
        if let Some(peer) = from.and_then(|peer| self.peers.get_mut(&peer)) {
            peer.share.blocks += 1;
            peer.share.bytes += len as u64;
        }
    }

    /// Records an event of the session.
    pub(super) fn on_event(&mut self, now: Instant, event: SessionEvent) {
        match event {
            SessionEvent::Found(id) => {
                let peer = || Peer::new(id.to_string());
                self.peers.entry(Provider::Peer(id)).or_insert_with(peer);
            }
            SessionEvent::Searched => self.searching = false,
            SessionEvent::Connected(peer) => {
                self.progress_at = now;
                self.was_connected = true;
                // The new peer has not been asked yet.
                self.missing = None;
                self.set(&peer, State::Connected);
            }
            SessionEvent::Disconnected(peer) => {
                self.progress_at = now;
                tracing::debug!(%peer, "a peer disconnected");
                self.set(&peer, State::Unavailable("disconnected".to_owned()));
            }
            SessionEvent::Unreachable { peer, why } => {
                let state = self
                    .peers
                    .get(&Provider::Peer(peer))
                    .map(|peer| &peer.state);
                // A failed second connection does not affect the first.
                if !matches!(state, Some(State::Connected)) {
                    self.set(&peer, State::Unavailable(why));
                }
            }
            SessionEvent::Misbehaved { peer, reason } => {
                self.set(&peer, State::Banned(reason.to_string()));
            }
            SessionEvent::Missing(cids) => {
                if let (None, Some(cid)) = (self.missing, cids.first()) {
                    self.missing = Some((now, *cid));
                }
            }
            SessionEvent::Block { .. }
            | SessionEvent::Fetched(_)
            | SessionEvent::Refused { .. }
            | SessionEvent::Stopped => {}
        }
    }

    /// Records the result of a request to a gateway.
    pub(super) fn on_fetched(&mut self, now: Instant, fetched: &Fetched) {
        let from = Provider::Gateway(fetched.gateway);
        let state = match &fetched.outcome {
            Ok(block) => {
                self.sent(now, Some(from), block.bytes().len());
                State::Connected
            }
            Err(FetchError::Missing | FetchError::Busy(_)) => State::Connected,
            Err(FetchError::Failed(why)) => State::Unavailable(why.clone()),
            Err(FetchError::Refused(why)) => State::Banned((*why).to_owned()),
        };
        if matches!(state, State::Connected) {
            self.was_connected = true;
        }
        self.set_provider(&from, state);
    }

    fn set(&mut self, peer: &PeerId, state: State) {
        self.set_provider(&Provider::Peer(*peer), state);
    }

    fn set_provider(&mut self, provider: &Provider, state: State) {
        if let Some(peer) = self.peers.get_mut(provider)
            && !matches!(peer.state, State::Banned(_))
        {
            peer.state = state;
        }
    }

    /// Restarts the timeout, because the download rate limit prevents requests: the peers are not to blame.
    pub(super) fn restart_timeout(&mut self, now: Instant) {
        self.progress_at = now;
    }

    /// Returns an error if the pull should give up.
    pub(super) fn check(&self, now: Instant, root: &Cid) -> Result<(), PullError> {
        if self.peers.is_empty() {
            return match self.searching {
                true => Ok(()),
                false => Err(PullError::NoProvider { root: *root }),
            };
        }
        if self.count(|state| matches!(state, State::Banned(_))) == self.peers.len() {
            return Err(PullError::Unreachable {
                why: self.reasons(),
            });
        }
        let idle = now.saturating_duration_since(self.progress_at);
        let connected = self.count(|state| matches!(state, State::Connected));
        let unknown = self.count(|state| matches!(state, State::Unknown));
        let asked_all = unknown == 0 && !self.searching;
        let settled = asked_all || now.saturating_duration_since(self.began) > FIRST_RESULT_TIMEOUT;
        if connected == 0 && settled {
            let wait = if self.was_connected {
                DISCONNECTED_TIMEOUT
            } else {
                UNREACHABLE_TIMEOUT
            };
            if idle > wait {
                return Err(PullError::Unreachable {
                    why: self.reasons(),
                });
            }
        }
        if let Some((since, cid)) = self.missing
            && settled
            && connected > 0
            && now.saturating_duration_since(since) > MISSING_TIMEOUT
        {
            return Err(PullError::Missing { cid });
        }
        if idle > STALL_TIMEOUT {
            return Err(PullError::Stalled { after: idle });
        }
        Ok(())
    }

    /// Returns the contribution of each peer and gateway.
    pub(super) fn shares(self) -> Vec<PeerShare> {
        self.peers.into_values().map(|peer| peer.share).collect()
    }

    fn count(&self, is: impl Fn(&State) -> bool) -> usize {
        self.peers.values().filter(|peer| is(&peer.state)).count()
    }

    fn reasons(&self) -> Vec<String> {
        self.peers
            .values()
            .map(|peer| match (&peer.share.peer, &peer.state) {
                (name, State::Unavailable(why) | State::Banned(why)) => format!("{name}: {why}"),
                (name, State::Unknown | State::Connected) => format!("{name}: no answer"),
            })
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use protocol::bitswap::Misbehaviour;

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn two() -> (Peers, PeerId, PeerId, Instant) {
        let (one, other) = (PeerId::random(), PeerId::random());
        let mut peers = Peers::new(&[], true);
        let start = peers.began;
        assert!(
            peers.check(start + 60 * SECOND, &root()).is_ok(),
            "searching"
        );
        peers.on_event(start, SessionEvent::Found(one));
        peers.on_event(start, SessionEvent::Found(other));
        peers.on_event(start, SessionEvent::Searched);
        (peers, one, other, start)
    }

    fn root() -> Cid {
        protocol::block::raw_cid(&[9; 32])
    }

    #[test]
    fn gives_up_if_no_peer_is_found() {
        let mut peers = Peers::new(&[], true);
        let start = peers.began;
        assert!(peers.check(start, &root()).is_ok());
        peers.on_event(start, SessionEvent::Searched);
        let error = peers.check(start, &root()).expect_err("no hope");
        assert!(matches!(error, PullError::NoProvider { .. }), "{error}");
    }

    fn unreachable(peer: PeerId) -> SessionEvent {
        let why = "refused".to_owned();
        SessionEvent::Unreachable { peer, why }
    }

    #[test]
    fn gives_up_if_no_peer_is_reachable() {
        let (mut peers, one, other, start) = two();
        peers.on_event(start, unreachable(one));
        assert!(
            peers.check(start + 9 * SECOND, &root()).is_ok(),
            "one is not known"
        );
        peers.on_event(start, unreachable(other));
        assert!(peers.check(start + 4 * SECOND, &root()).is_ok());
        let error = peers
            .check(start + 6 * SECOND, &root())
            .expect_err("no hope");
        assert!(error.to_string().contains("refused"), "{error}");

        peers.on_event(start, SessionEvent::Connected(one));
        peers.on_event(start, unreachable(one));
        assert!(
            peers.check(start + 60 * SECOND, &root()).is_ok(),
            "it is connected"
        );
        peers.on_event(start, SessionEvent::Disconnected(one));
        assert!(
            peers.check(start + 29 * SECOND, &root()).is_ok(),
            "it may come back"
        );
        assert!(peers.check(start + 31 * SECOND, &root()).is_err());
    }

    #[test]
    fn gives_up_at_once_if_all_peers_are_banned() {
        let (mut peers, one, other, start) = two();
        for peer in [one, other] {
            assert!(peers.check(start, &root()).is_ok());
            let reason = Misbehaviour::WrongBlock;
            peers.on_event(start, SessionEvent::Misbehaved { peer, reason });
            peers.on_event(start, SessionEvent::Disconnected(peer));
        }
        let error = peers.check(start, &root()).expect_err("no hope");
        assert!(error.to_string().contains("another block"), "{error}");
    }

    #[test]
    fn gives_up_if_no_peer_has_the_block() {
        let (mut peers, one, other, start) = two();
        let cid = protocol::block::raw_cid(&[1; 32]);
        let missing = || SessionEvent::Missing(vec![cid]);
        peers.on_event(start, SessionEvent::Connected(one));
        peers.on_event(start, missing());
        assert!(
            peers.check(start + 3 * SECOND, &root()).is_ok(),
            "the other may have it"
        );
        peers.on_event(start + 3 * SECOND, SessionEvent::Connected(other));
        assert!(
            peers.check(start + 6 * SECOND, &root()).is_ok(),
            "it is being asked"
        );
        peers.on_event(start + 6 * SECOND, missing());
        assert!(peers.check(start + 6 * SECOND, &root()).is_ok());
        let error = peers
            .check(start + 8 * SECOND, &root())
            .expect_err("no hope");
        assert!(matches!(error, PullError::Missing { cid: which } if which == cid));
        peers.sent(start + 8 * SECOND, Some(Provider::Peer(other)), 7);
        assert!(
            peers.check(start + 8 * SECOND, &root()).is_ok(),
            "something came"
        );
        assert!(
            peers.check(start + 200 * SECOND, &root()).is_err(),
            "nothing comes"
        );
        let bytes: Vec<u64> = peers.shares().iter().map(|share| share.bytes).collect();
        assert_eq!(bytes.iter().sum::<u64>(), 7);
    }
}
