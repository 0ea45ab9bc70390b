//! Fetches blocks from trustless gateways: distributes requests, and handles failures.
//!
//! Each gateway gets several requests at once. If a gateway lacks a block or is slow, another one is asked. A
//! gateway that sends invalid data is not used again.

use std::{
    collections::{HashMap, VecDeque},
    sync::Arc,
    time::{Duration, Instant},
};

use cid::Cid;
use tokio::{runtime, task::JoinSet};

use crate::{
    fetch::{Client, FetchError, Fetched, GatewayUrl},
    node::{Budget, Inbox, SessionEvent},
    redirects::Redirects,
    retry::Backoff,
};
use protocol::bitswap::Wanted;

/// Maximum number of gateways of a pull.
pub const GATEWAYS_MAX: usize = 16;
/// Maximum number of concurrent requests per gateway: enough for 100 MB/s at a latency of 100 ms.
const WINDOW: usize = 32;
/// Maximum number of concurrent requests to all gateways, unless this gives a gateway less than
/// [`WINDOW_MIN`].
const WINDOW_TOTAL: usize = 96;
/// Minimum window of each gateway.
const WINDOW_MIN: usize = 4;
/// Assumed size in bytes of a block of unknown size. Such blocks are directories, or the first block of a
/// file.
const SIZE_EXPECTED: u64 = 64 << 10;
/// Maximum number of blocks that peers are asked for while gateways fetch others.
const PEER_REQUESTS_MAX: usize = 256;
/// Time after which a block is also requested elsewhere, if there is nothing else to request.
const SLOW_AFTER: Duration = Duration::from_secs(3);
/// Delay after the first failure. It doubles with each further failure.
const PAUSE_MIN: Duration = Duration::from_secs(1);
/// Maximum delay after a failure.
const PAUSE_MAX: Duration = Duration::from_secs(30);
/// Number of consecutive failures after which a gateway no longer counts as a possible source.
const FAILURES_MAX: u32 = 5;

/// Reason why no gateway can be used.
#[derive(Debug, thiserror::Error)]
pub enum GatewaysError {
    /// More than [`GATEWAYS_MAX`] gateways were named.
    #[error("too many gateways: the limit is {GATEWAYS_MAX}")]
    TooMany,
    /// The HTTP client cannot be created.
    #[error("cannot start the HTTP client for gateways")]
    Client(#[source] reqwest::Error),
}

/// Gateways of a pull, and the wanted blocks.
#[derive(Debug)]
pub struct Gateways {
    client: Arc<Client>,
    threads: runtime::Handle,
    inbox: Arc<Inbox>,
    download: Budget,
    /// Bytes reserved from the download budget for requests in flight.
    drawn: u64,
    /// Requests in flight. Dropping this value cancels them.
    tasks: JoinSet<()>,
    gateways: Vec<Gateway>,
    window: usize,
    wants: HashMap<Cid, Want>,
    /// Wanted blocks that nobody is asked for. Can contain blocks that are no longer wanted.
    waiting: VecDeque<Cid>,
    /// Number of connected peers, or `None` if the pull uses no peers.
    peers: Option<usize>,
    /// Number of blocks that peers are asked for.
    peer_requests: usize,
}

#[derive(Debug)]
struct Gateway {
    url: GatewayUrl,
    in_flight: usize,
    /// Consecutive failures.
    failures: u32,
    backoff: Backoff,
    paused_until: Option<Instant>,
    is_banned: bool,
}

#[derive(Debug)]
struct Want {
    wanted: Wanted,
    /// Bit set of the gateways with a request in flight.
    requested: u32,
    /// Bit set of the gateways without the block.
    lacking: u32,
    peers: PeerRequests,
    since: Instant,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum PeerRequests {
    None,
    Sent,
    Lacking,
}

/// Best source for a wanted block.
enum BestSource {
    Gateway(usize),
    Peers,
    /// No source has room now.
    None,
}

impl Gateways {
    /// Prepares the gateways. Results are put into `inbox`.
    pub fn new(
        urls: &[GatewayUrl],
        redirects: Redirects,
        threads: &runtime::Handle,
        inbox: Arc<Inbox>,
        download: Budget,
        has_peers: bool,
    ) -> Result<Self, GatewaysError> {
        let mut gateways: Vec<Gateway> = Vec::new();
        for url in urls {
            if gateways.iter().all(|gateway| gateway.url != *url) {
                gateways.push(Gateway {
                    url: url.clone(),
                    in_flight: 0,
                    failures: 0,
                    backoff: Backoff::new(PAUSE_MIN, PAUSE_MAX),
                    paused_until: None,
                    is_banned: false,
                });
            }
        }
        if gateways.len() > GATEWAYS_MAX {
            return Err(GatewaysError::TooMany);
        }
        Ok(Self {
            client: Arc::new(Client::new(WINDOW, redirects).map_err(GatewaysError::Client)?),
            threads: threads.clone(),
            inbox,
            download,
            drawn: 0,
            tasks: JoinSet::new(),
            window: (WINDOW_TOTAL / gateways.len().max(1)).clamp(WINDOW_MIN, WINDOW),
            gateways,
            wants: HashMap::new(),
            waiting: VecDeque::new(),
            peers: has_peers.then_some(0),
            peer_requests: 0,
        })
    }

    /// Returns the gateway URLs, in order.
    pub fn urls(&self) -> impl Iterator<Item = &GatewayUrl> {
        self.gateways.iter().map(|gateway| &gateway.url)
    }

    /// Adds wanted blocks.
    pub fn want(&mut self, wants: Vec<Wanted>) {
        let since = Instant::now();
        for wanted in wants {
            let want = Want {
                wanted,
                requested: 0,
                lacking: 0,
                peers: PeerRequests::None,
                since,
            };
            self.waiting.push_back(want.wanted.cid);
            self.wants.insert(want.wanted.cid, want);
        }
    }

    /// Removes a received block from the wanted ones, whichever source sent it.
    pub fn remove_want(&mut self, cid: &Cid) {
        if let Some(want) = self.wants.remove(cid)
            && want.peers == PeerRequests::Sent
        {
            self.peer_requests -= 1;
        }
    }

    /// Counts a peer that connected or disconnected.
    pub fn count_peer(&mut self, connected: bool) {
        if let Some(peers) = &mut self.peers {
            *peers = match connected {
                true => *peers + 1,
                false => peers.saturating_sub(1),
            };
        }
    }

    /// Records that no peer has these blocks, so that gateways are asked for them.
    pub fn record_missing_at_peers(&mut self, cids: &[Cid]) {
        for cid in cids {
            let Some(want) = self.wants.get_mut(cid) else {
                continue;
            };
            if want.peers == PeerRequests::Sent {
                self.peer_requests -= 1;
            }
            want.peers = PeerRequests::Lacking;
            if want.requested == 0 {
                self.waiting.push_back(*cid);
            }
        }
    }

    /// Records the result of a request.
    pub fn record_result(&mut self, fetched: &Fetched) {
        let now = Instant::now();
        let bit = 1 << fetched.gateway;
        let gateway = &mut self.gateways[fetched.gateway];
        gateway.in_flight -= 1;
        self.drawn -= fetched.drawn;
        match &fetched.outcome {
            Ok(block) => {
                gateway.succeed();
                self.download.refund(fetched.drawn);
                self.download.draw(block.bytes().len() as u64);
            }
            Err(FetchError::Missing) => {
                gateway.succeed();
                self.download.refund(fetched.drawn);
            }
            Err(FetchError::Busy(wait)) => {
                gateway.pause(now, *wait);
                self.download.refund(fetched.drawn);
            }
            // Keep the reserved bytes: the number of received bytes is unknown.
            Err(FetchError::Failed(_)) => gateway.fail(now),
            Err(FetchError::Refused(reason)) => {
                if !gateway.is_banned {
                    tracing::warn!(gateway = %gateway.url, %reason, "banned a gateway");
                }
                gateway.is_banned = true;
            }
        }
        let Some(want) = self.wants.get_mut(&fetched.cid) else {
            return;
        };
        want.requested &= !bit;
        if matches!(fetched.outcome, Err(FetchError::Missing)) {
            want.lacking |= bit;
        }
        if fetched.outcome.is_err() && want.requested == 0 && want.peers != PeerRequests::Sent {
            self.waiting.push_front(fetched.cid);
        }
    }

    /// Starts requests to all gateways with room. Returns the blocks to request from peers.
    pub fn send_requests(&mut self) -> Vec<Wanted> {
        while self.tasks.try_join_next().is_some() {}
        let now = Instant::now();
        let (mut for_peers, mut later) = (Vec::new(), Vec::new());
        loop {
            let gateways = self.gateways_have_room(now);
            if !gateways && !self.peers_have_room() {
                break;
            }
            let Some(cid) = self.waiting.pop_front() else {
                break;
            };
            let Some(want) = self.wants.get(&cid) else {
                continue;
            };
            if want.requested != 0 || want.peers == PeerRequests::Sent {
                continue;
            }
            match self.best_source(want, gateways, now) {
                BestSource::Gateway(gateway) => self.fetch(gateway, cid, now),
                BestSource::Peers => {
                    let want = self.wants.get_mut(&cid).expect("it was just found");
                    (want.peers, want.since) = (PeerRequests::Sent, now);
                    self.peer_requests += 1;
                    for_peers.push(want.wanted);
                }
                BestSource::None => later.push(cid),
            }
        }
        self.waiting.extend(later);
        self.retry_slow(now);
        for_peers
    }

    /// Returns the blocks that no usable source has. The result can change: call this repeatedly.
    pub fn missing(&self) -> Vec<Cid> {
        let is_missing = |want: &&Want| {
            let mut gateways = self.gateways.iter().enumerate();
            let none_has_it = gateways.all(|(index, gateway)| {
                let lacks_it = want.lacking >> index & 1 == 1;
                lacks_it || gateway.is_banned || gateway.failures >= FAILURES_MAX
            });
            let peers_may =
                want.peers != PeerRequests::Lacking && self.peers.is_some_and(|n| n > 0);
            want.requested == 0 && none_has_it && !peers_may
        };
        let missing = self.wants.values().filter(is_missing);
        missing.map(|want| want.wanted.cid).collect()
    }

    /// Returns true if any gateway can take a request.
    fn gateways_have_room(&mut self, now: Instant) -> bool {
        let window = self.window;
        self.gateways.iter().any(|g| g.has_room(window, now)) && self.download.check().is_ok()
    }

    fn peers_have_room(&self) -> bool {
        self.peers.is_some_and(|connected| connected > 0) && self.peer_requests < PEER_REQUESTS_MAX
    }

    fn best_source(&self, want: &Want, gateways: bool, now: Instant) -> BestSource {
        let mut best: Option<usize> = None;
        for (index, gateway) in self.gateways.iter().enumerate() {
            let is_candidate = gateways && (want.lacking | want.requested) >> index & 1 == 0;
            if is_candidate
                && gateway.has_room(self.window, now)
                && best.is_none_or(|best| gateway.in_flight < self.gateways[best].in_flight)
            {
                best = Some(index);
            }
        }
        let may_peers = want.peers == PeerRequests::None && self.peers_have_room();
        match best {
            // Balance the load: leave a part of the blocks to the peers.
            Some(index) if !may_peers || self.peer_requests >= self.gateways[index].in_flight => {
                BestSource::Gateway(index)
            }
            _ if may_peers => BestSource::Peers,
            _ => BestSource::None,
        }
    }

    /// Requests slow blocks from a second gateway that is idle.
    fn retry_slow(&mut self, now: Instant) {
        if !self.gateways_have_room(now) {
            return;
        }
        let is_slow = |want: &&Want| {
            now.saturating_duration_since(want.since) > SLOW_AFTER
                && want.requested.count_ones() < 2
        };
        let slow: Vec<Cid> = self
            .wants
            .values()
            .filter(is_slow)
            .map(|w| w.wanted.cid)
            .collect();
        for cid in slow {
            let gateways = self.gateways_have_room(now);
            let want = self.wants.get(&cid).expect("it was just found");
            if let BestSource::Gateway(gateway) = self.best_source(want, gateways, now) {
                self.fetch(gateway, cid, now);
            }
        }
    }

    fn fetch(&mut self, index: usize, cid: Cid, now: Instant) {
        let gateway = &mut self.gateways[index];
        gateway.in_flight += 1;
        let mut drawn = SIZE_EXPECTED;
        if let Some(want) = self.wants.get_mut(&cid) {
            want.requested |= 1 << index;
            want.since = now;
            drawn = want.wanted.size.map_or(SIZE_EXPECTED, u64::from);
        }
        self.download.draw(drawn);
        self.drawn += drawn;
        let (client, url, inbox) = (self.client.clone(), gateway.url.clone(), self.inbox.clone());
        let fetch = async move {
            let outcome = client.fetch(&url, &cid).await;
            // The inbox is bounded by the requests in flight, which count until their results are taken.
            inbox.put(SessionEvent::Fetched(Fetched {
                gateway: index,
                cid,
                drawn,
                outcome,
            }));
        };
        self.tasks.spawn_on(fetch, &self.threads);
    }
}

impl Drop for Gateways {
    fn drop(&mut self) {
        // Requests in flight are cancelled, so their reserved bytes are free.
        self.download.refund(self.drawn);
    }
}

impl Gateway {
    fn has_room(&self, window: usize, now: Instant) -> bool {
        // After a failure, a single request tests whether the gateway works again.
        let window = if self.failures > 0 { 1 } else { window };
        !self.is_banned
            && self.in_flight < window
            && self.paused_until.is_none_or(|until| until <= now)
    }

    fn succeed(&mut self) {
        self.failures = 0;
        self.backoff.reset();
    }

    fn fail(&mut self, now: Instant) {
        if self.paused_until.is_none_or(|until| until <= now) {
            let pause = self.backoff.next_delay();
            self.failures = self.failures.saturating_add(1);
            self.pause(now, pause);
        }
    }

    fn pause(&mut self, now: Instant, wait: Duration) {
        self.paused_until = Some(now + wait.min(PAUSE_MAX));
    }
}
