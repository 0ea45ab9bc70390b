//! The threads with which an agent or a server stays in touch with its peers: one for each peer of each log.
//!
//! A link gives news as soon as the copy changes. In between, it has a call waiting at the peer, so news also reaches a node behind a NAT.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use network::{lock::StartError, retry::Backoff};

use super::{
    following::{Followed, followed},
    holder::{Holder, PEER_TIMEOUT},
    responder::{Role, WAIT_MAX},
};
use crate::{
    Address, DeliveryError,
    format::round::{Call, Part},
    replica::Stamp,
    rounds::{
        RoundLog,
        peers::{self, Dialer, POLL_INTERVAL, Peer},
    },
};

/// Interval for looking for new logs and peers.
const SUPERVISE_INTERVAL: Duration = Duration::from_secs(1);

/// Interval at which two copies are compared although neither has news.
const COMPARE_INTERVAL: Duration = Duration::from_secs(300);

/// Delays after a meeting that brought nothing. Those of a passive subscriber grow up to [`COMPARE_INTERVAL`].
const DELAY_MIN: Duration = Duration::from_millis(100);
const DELAY_MAX: Duration = Duration::from_secs(30);

/// Running gossip of a home. Dropping this waits for its end.
#[derive(Debug)]
pub struct Gossip {
    _supervisor: Threads,
}

#[derive(Debug, Default)]
struct Threads {
    stop: Arc<AtomicBool>,
    all: Vec<JoinHandle<()>>,
}

struct Supervisor {
    home: PathBuf,
    role: Role,
    logs: BTreeMap<String, Links>,
}

/// The links of one log.
struct Links {
    followed: Option<Followed>,
    holder: Arc<Holder>,
    stamp: Option<Stamp>,
    peers: Vec<Peer>,
    has_alerted: bool,
    threads: Threads,
}

impl Gossip {
    pub fn start(home: &Path, role: Role) -> Result<Self, StartError> {
        let mut supervisor = Supervisor {
            home: home.to_owned(),
            role,
            logs: BTreeMap::new(),
        };
        let mut threads = Threads::default();
        let stop = threads.stop.clone();
        threads.spawn(move || {
            let mut last = None;
            while !stop.load(Ordering::Relaxed) {
                let error = supervisor.update().err().map(|error| error.to_string());
                if let Some(error) = error.as_ref().filter(|_| error != last) {
                    tracing::warn!(error, "cannot gossip about rounds");
                }
                last = error;
                thread::park_timeout(SUPERVISE_INTERVAL);
            }
        })?;
        Ok(Self {
            _supervisor: threads,
        })
    }
}

impl Threads {
    fn spawn(&mut self, work: impl FnOnce() + Send + 'static) -> Result<(), StartError> {
        let thread = thread::Builder::new().name("gossip".to_owned()).spawn(work);
        self.all.push(thread.map_err(StartError::Threads)?);
        Ok(())
    }
}

impl Drop for Threads {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        for thread in self.all.drain(..) {
            thread.thread().unpark();
            if thread.join().is_err() {
                tracing::error!("a thread of the gossip panicked");
            }
        }
    }
}

impl Supervisor {
    fn update(&mut self) -> Result<(), DeliveryError> {
        if self.role == Role::Follower {
            let all = followed(&self.home)?;
            self.logs
                .retain(|_, links| links.followed.as_ref().is_some_and(|one| all.contains(one)));
            for one in all {
                if !self.logs.contains_key(&one.origin) {
                    self.add(Holder::follower(&self.home, one.clone())?, Some(one));
                }
            }
        } else if !self.logs.values().any(Links::is_current)
            && let Some(log) = RoundLog::open(&self.home)?
            && !self.logs.contains_key(log.origin())
        {
            self.logs.clear();
            self.add(Holder::server(log), None);
        }
        let mut result = Ok(());
        for links in self.logs.values_mut().filter(|links| !links.is_current()) {
            result = result.and(links.update());
        }
        result
    }

    fn add(&mut self, holder: Holder, followed: Option<Followed>) {
        let origin = holder.replica.origin().to_owned();
        self.logs.insert(
            origin,
            Links {
                followed,
                holder: Arc::new(holder),
                stamp: None,
                peers: Vec::new(),
                has_alerted: false,
                threads: Threads::default(),
            },
        );
    }
}

impl Links {
    fn is_current(&self) -> bool {
        self.stamp == Some(self.holder.replica.stamp())
    }

    fn update(&mut self) -> Result<(), DeliveryError> {
        let replica = &self.holder.replica;
        let stamp = replica.stamp();
        if !self.has_alerted && replica.fork()?.is_some() {
            self.has_alerted = true;
            tracing::error!(
                origin = replica.origin(),
                "the log of rounds is forked: it signed two different histories; `souverain log fork` prints the proof"
            );
        }
        let prepared = self.holder.prepare();
        let peers = self.holder.peers()?;
        if peers != self.peers {
            self.threads = Threads::default();
            let dialer = Arc::new(Dialer::new(self.threads.stop.clone())?);
            for peer in &peers {
                let peer = peer.clone();
                let holder = self.holder.clone();
                let dialer = dialer.clone();
                self.threads
                    .spawn(move || keep_up(&holder, &dialer, &peer))?;
            }
            self.peers = peers;
        }
        prepared?;
        self.stamp = Some(stamp);
        Ok(())
    }
}

fn keep_up(holder: &Holder, dialer: &Dialer, peer: &Peer) {
    let mut backoff = Backoff::new(
        DELAY_MIN,
        if holder.is_passive() {
            COMPARE_INTERVAL
        } else {
            DELAY_MAX
        },
    );
    let mut has_failed = false;
    while !dialer.is_stopped() {
        let stamp = holder.replica.stamp();
        let has_news = || dialer.is_stopped() || holder.replica.stamp() != stamp;
        let met = holder.meet(dialer, peer, PEER_TIMEOUT);
        if let Err(error) = &met
            && !has_failed
            && !dialer.is_stopped()
        {
            tracing::info!(%peer, error = peers::reason(error), "cannot compare rounds with a peer");
        }
        if has_failed && met.is_ok() {
            backoff.reset();
        }
        has_failed = met.is_err();
        pause(
            if matches!(met, Ok(None)) {
                COMPARE_INTERVAL
            } else {
                backoff.next_delay()
            },
            &has_news,
        );
        let has_waited = match (met, peer) {
            (Ok(Some(last)), Peer::Node(addresses)) => wait_at(dialer, addresses, &last, &has_news),
            _ => false,
        };
        if has_waited || has_news() {
            backoff.reset();
        }
    }
}

/// Waits until either side has news. Returns false if the peer kept no call waiting.
fn wait_at(
    dialer: &Dialer,
    addresses: &[Address],
    last: &Part,
    has_news: &dyn Fn() -> bool,
) -> bool {
    let call = Call {
        rounds: Part {
            origin: last.origin.clone(),
            wanted: last.wanted,
            ..Part::default()
        },
        seen: Some(last.state()),
    };
    let began = Instant::now();
    while began.elapsed() < COMPARE_INTERVAL {
        let asked = Instant::now();
        let answer = dialer.call(addresses, &call, 3 * WAIT_MAX, has_news);
        if answer.ok().map(|part| part.state()) != call.seen || asked.elapsed() < WAIT_MAX / 2 {
            break;
        }
    }
    began.elapsed() >= WAIT_MAX / 2
}

fn pause(time: Duration, is_over: &dyn Fn() -> bool) {
    let began = Instant::now();
    while began.elapsed() < time && !is_over() {
        thread::park_timeout(POLL_INTERVAL.min(time));
    }
}
