//! Requests blocks from peers, gateways, or both.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use cid::Cid;
use libp2p::{Multiaddr, PeerId};
use network::{
    fetch::{Fetched, GatewayUrl},
    gateways::Gateways,
    node::{Budget, Handle, Inbox, Providers, Session, SessionEvent, Stopped},
    redirects::Redirects,
};
use protocol::bitswap::Wanted;
use tokio::runtime;

use super::report::PullError;

/// Interval for checking for slow and missing blocks.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Named sources of a pull.
pub struct NamedSources<'a> {
    /// Node for asking peers. Not used if only gateways are named.
    pub node: Option<&'a Handle>,
    pub peers: Vec<(PeerId, Multiaddr)>,
    pub gateways: &'a [GatewayUrl],
    pub redirects: Redirects,
    /// Download budget that peers and gateways share.
    pub download: Budget,
    /// Runtime for the requests to gateways.
    pub threads: &'a runtime::Handle,
}

/// Sources of a running pull.
pub(super) struct Sources {
    session: Option<Session>,
    gateways: Option<Gateways>,
    download: Budget,
    inbox: Arc<Inbox>,
    checked_at: Instant,
}

impl Sources {
    /// Connects to the named peers. Without named peers and gateways, the node asks known peers and searches
    /// for others. Without a node either, the pull fails at the first missing block.
    pub(super) fn open(named: NamedSources<'_>, root: Cid) -> Result<Self, PullError> {
        let providers = match (named.peers.is_empty(), named.gateways.is_empty()) {
            (true, true) => named.node.map(|_| Providers::Known(root)),
            (true, false) => None,
            (false, _) => Some(Providers::Named(named.peers)),
        };
        let session = match providers {
            Some(from) => Some(named.node.ok_or(PullError::Stopped)?.open_session(from)?),
            None => None,
        };
        let inbox = session.as_ref().map_or_else(Arc::default, Session::inbox);
        let gateways = if named.gateways.is_empty() {
            None
        } else {
            let has_peers = session.is_some();
            let (urls, inbox) = (named.gateways, inbox.clone());
            let download = named.download.clone();
            Some(Gateways::new(
                urls,
                named.redirects,
                named.threads,
                inbox,
                download,
                has_peers,
            )?)
        };
        Ok(Self {
            session,
            gateways,
            download: named.download,
            inbox,
            checked_at: Instant::now(),
        })
    }

    /// Returns the gateway URLs, in order.
    pub(super) fn gateways(&self) -> Vec<String> {
        let gateways = self.gateways.as_ref();
        gateways.map_or_else(Vec::new, |all| {
            all.urls().map(ToString::to_string).collect()
        })
    }

    /// Returns true if the download rate limit currently prevents requests.
    pub(super) fn is_rate_limited(&mut self) -> bool {
        self.download.check().is_err()
    }

    /// Returns true if the pull uses peers.
    pub(super) fn has_peers(&self) -> bool {
        self.session.is_some()
    }

    /// Requests more blocks.
    pub(super) fn want(&mut self, wants: Vec<Wanted>) -> Result<(), PullError> {
        match (&mut self.gateways, &self.session) {
            (Some(gateways), _) => {
                gateways.want(wants);
                self.ask()?;
            }
            (None, Some(session)) => session.want(wants)?,
            (None, None) => {
                if let Some(Wanted { cid, .. }) = wants.first() {
                    return Err(PullError::NoSource { cid: *cid });
                }
            }
        }
        Ok(())
    }

    /// Waits for the next event. Returns `None` after the time `wait`.
    pub(super) fn next(&mut self, wait: Duration) -> Result<Option<SessionEvent>, Stopped> {
        let event = match &self.session {
            Some(session) => session.next(wait)?,
            None => self.inbox.take(wait).0,
        };
        let Some(gateways) = &mut self.gateways else {
            return Ok(event);
        };
        let event = event.and_then(|event| notify_gateways(gateways, event));
        self.ask()?;
        if event.is_none() && self.checked_at.elapsed() > POLL_INTERVAL {
            self.checked_at = Instant::now();
            let missing = self.gateways.as_ref().map(Gateways::missing);
            return Ok(missing
                .filter(|cids| !cids.is_empty())
                .map(SessionEvent::Missing));
        }
        Ok(event)
    }

    fn ask(&mut self) -> Result<(), Stopped> {
        let Some(gateways) = &mut self.gateways else {
            return Ok(());
        };
        let for_peers = gateways.send_requests();
        match &self.session {
            Some(session) if !for_peers.is_empty() => session.want(for_peers),
            _ => Ok(()),
        }
    }
}

/// Passes an event to the gateways. Returns it if the caller must also process it.
fn notify_gateways(gateways: &mut Gateways, event: SessionEvent) -> Option<SessionEvent> {
    match &event {
        SessionEvent::Block { block, .. } => gateways.remove_want(block.cid()),
        SessionEvent::Fetched(fetched) => {
            gateways.record_result(fetched);
            if let Fetched {
                outcome: Ok(block), ..
            } = fetched
            {
                gateways.remove_want(block.cid());
            }
        }
        SessionEvent::Connected(_) => gateways.count_peer(true),
        SessionEvent::Disconnected(_) => gateways.count_peer(false),
        SessionEvent::Missing(cids) => {
            // Gateways may have these blocks.
            gateways.record_missing_at_peers(cids);
            return None;
        }
        _ => {}
    }
    Some(event)
}
