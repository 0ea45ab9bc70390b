//! Pulls snapshots from peers and gateways into the store. Verifies each block, and commits regularly.
//!
//! The directories of a snapshot link to all of its blocks. Blocks in the store are not requested again, so
//! an interrupted pull can be resumed. The snapshot is listed when it is complete.

use std::{
    collections::{HashMap, HashSet},
    sync::atomic::Ordering,
    thread,
    time::{Duration, Instant},
};

use cid::Cid;
use crossbeam_channel::{Sender, TrySendError, bounded};
use network::{links, node::SessionEvent};
use protocol::{
    bitswap::{WantError, Wanted},
    block::{Block, CODEC_DAG_PB},
    snapshot::OBJECTS,
    unixfs::Link,
};
use snapshot::{blocks::arrivals::Arrivals, catalog, listing, progress::Progress};
use store::{Store, StoreError};

mod blocks;
mod car;
mod peers;
mod report;
mod sources;

pub use network::control::pull::{PeerShare, PullReport, PullRequest, Scope};
use peers::{Peers, Provider};
use report::NODES_MAX;
pub use report::PullError;
pub use sources::NamedSources;
use sources::Sources;

pub(crate) use blocks::blocks_from;
pub(crate) use car::CarPull;

/// Maximum number of requested blocks.
const REQUESTED_BLOCKS_MAX: usize = 2048;
/// Number of received bytes after which the store commits.
const COMMIT_EVERY: u64 = 64 << 20;
/// Bytes counted per block on top of its size, so that many small blocks also trigger a commit.
const COMMIT_COST: u64 = 16 << 10;
/// Maximum time between commits.
const COMMIT_AFTER: Duration = Duration::from_secs(1);
/// Interval for checking whether the user wants to stop.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Destination of pulled blocks, with the receivers of notifications.
#[derive(Clone, Copy)]
pub struct Destination<'a> {
    pub store: &'a Store,
    /// Time for the list of snapshots.
    pub created: &'a str,
    /// Notifies threads that wait for blocks.
    pub arrivals: &'a Arrivals,
    pub progress: &'a Progress,
}

/// Pulls a snapshot or a part of it from the named sources. If none are named, asks known peers and searches
/// for others. Blocks the thread.
pub fn from_sources(
    named: NamedSources<'_>,
    root: Cid,
    scope: &Scope,
    into: Destination<'_>,
) -> Result<PullReport, PullError> {
    let sources = Sources::open(named, root)?;
    let Destination {
        store,
        created,
        arrivals,
        progress,
    } = into;
    catalog::begin_pull(store, &root)?;
    let (commit_requests, requests) = bounded::<()>(1);
    let (fetched, committed) = thread::scope(|threads| {
        let committer = threads.spawn(move || requests.iter().try_for_each(|()| store.commit()));
        let mut pull = Pull {
            store,
            peers: Peers::new(&sources.gateways(), sources.has_peers()),
            sources,
            arrivals,
            progress,
            commit_requests,
            skipped_entry: matches!(scope, Scope::Top).then_some(OBJECTS),
            skips_leaves: matches!(scope, Scope::Directories),
            nodes: Vec::new(),
            known: HashSet::new(),
            leaves: Vec::new(),
            wanted: HashMap::new(),
            uncommitted: 0,
            committed_at: Instant::now(),
            report: PullReport::default(),
        };
        let fetched = pull.run(root, scope);
        let report = pull.end();
        let committed = committer.join().unwrap_or(Err(StoreError::Stopped));
        (fetched.map(|()| report), committed)
    });
    // Commit the received blocks even after an error.
    committed.and_then(|()| store.commit())?;
    let report = fetched?;
    let unlisted = match scope {
        Scope::Whole => listing::list_if_complete(store, &root, created, progress)?,
        Scope::Directories => listing::list_partial(store, &root, created, progress)?,
        Scope::Top | Scope::Objects(_) => None,
    };
    match unlisted {
        None => Ok(report),
        Some(unlisted) => Err(PullError::NotSnapshot {
            root,
            reason: unlisted.to_string(),
        }),
    }
}

struct Pull<'a> {
    store: &'a Store,
    sources: Sources,
    arrivals: &'a Arrivals,
    progress: &'a Progress,
    /// Requests a commit from the committing thread.
    commit_requests: Sender<()>,
    /// Directory entry that is skipped.
    skipped_entry: Option<&'static str>,
    /// Skips segments, lists and other raw blocks.
    skips_leaves: bool,
    peers: Peers,
    /// Stored nodes whose links were not processed yet.
    nodes: Vec<Cid>,
    /// All nodes found so far.
    known: HashSet<[u8; 16]>,
    /// Leaves to request, unless they are in the store.
    leaves: Vec<Link>,
    /// Requested blocks that have not arrived.
    wanted: HashMap<[u8; 16], Cid>,
    uncommitted: u64,
    committed_at: Instant,
    report: PullReport,
}

impl Pull<'_> {
    fn run(&mut self, root: Cid, scope: &Scope) -> Result<(), PullError> {
        let mut asked = Vec::new();
        let link = |cid: &Cid| Link {
            cid: *cid,
            tsize: 0,
        };
        match scope {
            Scope::Whole | Scope::Top | Scope::Directories => {
                self.request_if_missing(link(&root), &mut asked)?
            }
            // The list is processed from its end.
            Scope::Objects(objects) => self.leaves.extend(objects.iter().rev().map(link)),
        }
        loop {
            if self.progress.stop.load(Ordering::Relaxed) {
                return Err(PullError::Interrupted);
            }
            self.fill(&mut asked)?;
            if !asked.is_empty() {
                self.sources.want(std::mem::take(&mut asked))?;
            }
            if self.wanted.is_empty() {
                return Ok(());
            }
            match self.sources.next(POLL_INTERVAL)? {
                Some(event) => self.on_event(event)?,
                None => {
                    let now = Instant::now();
                    if self.sources.is_rate_limited() {
                        self.peers.restart_timeout(now);
                    }
                    self.peers.check(now, &root)?;
                }
            }
            self.commit_in_time()?;
        }
    }

    /// Finds more blocks to request, up to the limit.
    fn fill(&mut self, asked: &mut Vec<Wanted>) -> Result<(), PullError> {
        while self.wanted.len() < REQUESTED_BLOCKS_MAX {
            if let Some(leaf) = self.leaves.pop() {
                self.request_if_missing(leaf, asked)?;
            } else if let Some(node) = self.nodes.pop() {
                self.expand(node, asked)?;
            } else {
                return Ok(());
            }
        }
        Ok(())
    }

    /// Processes the links of a stored node.
    fn expand(&mut self, cid: Cid, asked: &mut Vec<Wanted>) -> Result<(), PullError> {
        let missing = PullError::Missing { cid };
        let block = self.verified(&cid)?;
        let links = links::links_except(&block.ok_or(missing)?, self.skipped_entry)
            .map_err(|cause| PullError::Node { cid, cause })?;
        if self.known.len() == 1 {
            // The first node is the root. Its links contain the total size.
            let total = links.iter().map(|link| link.tsize).sum();
            self.progress.bytes_total.store(total, Ordering::Relaxed);
        }
        let (nodes, leaves): (Vec<Link>, Vec<Link>) = links
            .into_iter()
            .partition(|link| link.cid.codec() == CODEC_DAG_PB);
        if !self.skips_leaves {
            // The list is processed from its end.
            self.leaves.extend(leaves.into_iter().rev());
        }
        nodes
            .into_iter()
            .try_for_each(|node| self.request_if_missing(node, asked))
    }

    fn verified(&self, cid: &Cid) -> Result<Option<Block>, StoreError> {
        Ok(self.store.get(cid)?.and_then(|block| block.verify().ok()))
    }

    /// Requests a block, unless it is in the store or was already requested.
    fn request_if_missing(&mut self, link: Link, asked: &mut Vec<Wanted>) -> Result<(), PullError> {
        let cid = link.cid;
        let is_node = cid.codec() == CODEC_DAG_PB;
        let short = links::short_digest(&cid).ok_or(PullError::Refused {
            cid,
            reason: WantError::UnsupportedHash,
        })?;
        if self.wanted.contains_key(&short) || (is_node && !self.known.insert(short)) {
            return Ok(());
        }
        if self.known.len() > NODES_MAX {
            return Err(PullError::TooManyNodes);
        }
        // Fetch blocks again that a verification found damaged.
        if catalog::contains_undamaged(self.store, &cid)?
            && let Some(len) = self.store.block_len(&cid)?
            // No verification finds damage below a damaged directory, so a directory can be damaged without a mark.
            && (!is_node || !self.sources.has_peers() || self.verified(&cid)?.is_some())
        {
            self.report.blocks_kept += 1;
            self.progress.bytes_read.fetch_add(len, Ordering::Relaxed);
            if is_node {
                self.nodes.push(cid);
            }
            return Ok(());
        }
        self.wanted.insert(short, cid);
        let size = links::size(&link);
        asked.push(Wanted { cid, size });
        Ok(())
    }

    fn on_event(&mut self, event: SessionEvent) -> Result<(), PullError> {
        match event {
            SessionEvent::Block { peer, block } => {
                let from = peer.map(Provider::Peer);
                self.peers.sent(Instant::now(), from, block.bytes().len());
                self.keep(block)
            }
            SessionEvent::Fetched(fetched) => {
                self.peers.on_fetched(Instant::now(), &fetched);
                fetched.outcome.map_or(Ok(()), |block| self.keep(block))
            }
            SessionEvent::Refused { cid, reason } => Err(PullError::Refused { cid, reason }),
            other => {
                self.peers.on_event(Instant::now(), other);
                Ok(())
            }
        }
    }

    fn keep(&mut self, block: Block) -> Result<(), PullError> {
        let cid = *block.cid();
        let known =
            links::short_digest(&cid).is_some_and(|short| self.wanted.remove(&short).is_some());
        if !known {
            return Ok(());
        }
        let len = block.bytes().len() as u64;
        self.store.put_checked(block)?;
        self.arrivals.notify();
        self.report.blocks += 1;
        self.report.bytes += len;
        self.progress.bytes_read.fetch_add(len, Ordering::Relaxed);
        self.uncommitted += len + COMMIT_COST;
        if cid.codec() == CODEC_DAG_PB {
            self.nodes.push(cid);
        }
        Ok(())
    }

    fn commit_in_time(&mut self) -> Result<(), PullError> {
        let due = self.uncommitted >= COMMIT_EVERY || self.committed_at.elapsed() > COMMIT_AFTER;
        if !due || self.uncommitted == 0 {
            return Ok(());
        }
        match self.commit_requests.try_send(()) {
            Ok(()) => {
                self.uncommitted = 0;
                self.committed_at = Instant::now();
                Ok(())
            }
            Err(TrySendError::Full(())) => Ok(()),
            // The committing thread failed, and returns the reason.
            Err(TrySendError::Disconnected(())) => Err(PullError::Interrupted),
        }
    }

    /// Returns the result. Dropping `self` lets the committing thread end.
    fn end(self) -> PullReport {
        PullReport {
            peers: self.peers.shares(),
            ..self.report
        }
    }
}
