//! Sends requests to a peer: through the running agent, with a temporary node of the home, or as a guest.

use std::{
    io,
    path::PathBuf,
    sync::{Arc, atomic::Ordering},
    thread,
    time::{Duration, Instant},
};

use cid::Cid;
use libp2p::{Multiaddr, PeerId, core::upgrade::NegotiationError};
use libp2p_identity::Keypair;
use libp2p_stream::OpenStreamError;
use network::{
    control::{
        Client,
        hold::{Answer, Refusal, Request},
    },
    lock::{LOCK_TIMEOUT, Lock, StartError, lock_until, threads},
    node::{self, Budgets, Dht, Handle, Listen, NodeOptions, Providers, SwarmKey},
    shared_blocks::{Loan, SharedBlocks},
};
use protocol::{
    bitswap::{Rates, Schedule},
    block::Block,
};
use snapshot::{blocks::arrivals::Arrivals, clock, home::Home, progress::Progress};
use store::Store;
use tokio::{
    runtime::{self, Runtime},
    task::JoinHandle,
};

use super::{
    PeerError,
    error::{from_agent, from_pull},
};
use crate::{
    holder::CopyError,
    pull::{Destination, NamedSources, PullError, PullReport, Scope, blocks_from, from_sources},
};

/// Interval for checking whether the user wants to stop, and for asking a busy peer again.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Time limit for a peer that is busy, or that waits for a log entry.
const BUSY_TIMEOUT: Duration = Duration::from_secs(10);

/// Peer with its addresses.
#[derive(Clone, Debug)]
pub(super) struct Remote {
    pub(super) peer: PeerId,
    pub(super) addresses: Vec<Multiaddr>,
}

/// Sender of requests.
#[derive(Debug)]
pub(super) enum Link {
    /// The agent of this home.
    Agent(PathBuf),
    Node(Box<TemporaryNode>),
}

/// Node that listens on no address, and runs until it is dropped.
#[derive(Debug)]
pub(super) struct TemporaryNode {
    pub(super) peer: PeerId,
    handle: Handle,
    task: JoinHandle<()>,
    shared_blocks: Arc<SharedBlocks>,
    runtime: Runtime,
    _lock: Option<Lock>,
}

impl Link {
    /// Returns a sender with the peer id of a home. Without an agent, drop it before appending to the log, which needs the node.
    pub(super) fn open(home: &Home, upload: Schedule) -> Result<Self, CopyError> {
        let path = home.path();
        let has_agent = || Client::connect(path).is_some();
        if has_agent() {
            return Ok(Self::Agent(path.to_owned()));
        }
        let lock = match lock_until(path, Instant::now() + LOCK_TIMEOUT) {
            Err(StartError::Running { .. }) if has_agent() => {
                return Ok(Self::Agent(path.to_owned()));
            }
            lock => lock.map_err(PeerError::from)?,
        };
        let options = NodeOptions {
            rates: Rates {
                upload,
                ..Rates::default()
            },
            ..NodeOptions::default()
        };
        let blocks = SharedBlocks::new(Arc::new(Store::open_read(path, "copy")?));
        let node = TemporaryNode::start(home.node_key(), options, blocks, Some(lock));
        Ok(Self::Node(Box::new(node.map_err(PeerError::from)?)))
    }

    /// Sends a request. A refusal is an error.
    pub(super) fn ask(
        &self,
        remote: &Remote,
        request: &Request,
        progress: &Progress,
    ) -> Result<Answer, CopyError> {
        match self {
            Self::Node(node) => node.ask(remote, request, progress),
            Self::Agent(home) => until_ready(|| {
                let agent = Client::connect(home).ok_or_else(|| from_pull(PullError::Stopped))?;
                let answer = agent.ask_holder(remote.peer, &remote.addresses, request, progress);
                Ok(answer.map_err(from_agent)?.ok_or(PeerError::Unexpected)?)
            }),
        }
    }

    /// Lets a peer fetch a snapshot of the home.
    pub(super) fn lend(&self, root: &Cid, to: PeerId) -> Result<(), CopyError> {
        let (root, sponsor) = (*root, to);
        match self {
            Self::Node(node) => Ok(node.shared_blocks.lend(Loan { root, to, sponsor }, None)?),
            Self::Agent(home) => {
                let agent = Client::connect(home).ok_or_else(|| from_pull(PullError::Stopped))?;
                agent.lend(root, to).map_err(from_agent)
            }
        }
    }

    /// Fetches the missing and damaged blocks of a snapshot from a peer that lends it.
    ///
    /// A guest fetches them, because the agent cannot write to a store that this process has open.
    pub(super) fn fetch(
        &self,
        remote: &Remote,
        root: &Cid,
        into: &Store,
        progress: &Progress,
    ) -> Result<PullReport, CopyError> {
        let guest = TemporaryNode::guest(None)?;
        let (root, to) = (*root, guest.peer);
        self.ask(remote, &Request::Lend { root, to }, progress)?;
        guest.pull(remote, &root, &Scope::Whole, into, progress)
    }
}

impl TemporaryNode {
    /// Starts a node with a random key and no blocks.
    pub(super) fn guest(private: Option<SwarmKey>) -> Result<Self, CopyError> {
        let options = NodeOptions {
            private,
            ..NodeOptions::default()
        };
        let key = Keypair::generate_ed25519();
        Ok(Self::start(&key, options, SharedBlocks::none(), None).map_err(PeerError::from)?)
    }

    fn start(
        key: &Keypair,
        options: NodeOptions,
        blocks: SharedBlocks,
        lock: Option<Lock>,
    ) -> Result<Self, StartError> {
        let options = NodeOptions {
            listen: Listen::Nowhere,
            dht: Dht::Off,
            ..options
        };
        let shared_blocks = Arc::new(blocks);
        let (runtime, budgets) = (threads()?, Budgets::new(&options.rates));
        let after_kill = lock.as_ref().is_some_and(|lock| lock.after_kill);
        let blocks = shared_blocks.clone();
        let start = node::start(key, &options, &budgets, blocks, None, after_kill);
        let (handle, _, task) = runtime.block_on(start)?;
        Ok(Self {
            peer: key.public().to_peer_id(),
            handle,
            task,
            shared_blocks,
            runtime,
            _lock: lock,
        })
    }

    /// Sends a request. A refusal is an error.
    pub(super) fn ask(
        &self,
        remote: &Remote,
        request: &Request,
        progress: &Progress,
    ) -> Result<Answer, CopyError> {
        let asks_for_copies = matches!(request, Request::Nonces { .. });
        let request = request.encode();
        let stopped = || async {
            while !progress.stop.load(Ordering::Relaxed) {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        };
        until_ready(|| {
            let answer = self.runtime.block_on(async {
                tokio::select! {
                    answer = self.handle.ask_holder(remote.peer, &remote.addresses, &request) => Ok(answer),
                    () = stopped() => Err(CopyError::Interrupted),
                }
            })?;
            let answer = answer.map_err(|error| {
                // Other IPFS software holds no copies, but can have the blocks.
                if asks_for_copies && is_unsupported(&error) {
                    PeerError::NoIdentity
                } else {
                    PeerError::Unreachable(error.to_string())
                }
            })?;
            Ok(Answer::decode(&answer).ok_or(PeerError::Unexpected)?)
        })
    }

    /// Returns those of the blocks that a peer has, and lets this node fetch.
    pub(super) fn blocks(
        &self,
        remote: &Remote,
        cids: &[Cid],
        progress: &Progress,
    ) -> Result<Vec<Block>, CopyError> {
        let peers = remote
            .addresses
            .iter()
            .map(|address| (remote.peer, address.clone()));
        let session = self.handle.open_session(Providers::Named(peers.collect()));
        let session = session.map_err(|_| from_pull(PullError::Stopped))?;
        blocks_from(&session, cids, progress).map_err(from_pull)
    }

    pub(super) fn pull(
        &self,
        remote: &Remote,
        root: &Cid,
        scope: &Scope,
        into: &Store,
        progress: &Progress,
    ) -> Result<PullReport, CopyError> {
        let node = (&self.handle, self.runtime.handle());
        remote.pull(node, root, scope, into, progress)
    }
}

impl Drop for TemporaryNode {
    fn drop(&mut self) {
        self.runtime.block_on(async {
            self.handle.stop().await;
            if let Err(error) = (&mut self.task).await {
                tracing::warn!(%error, "the node did not stop cleanly");
            }
        });
    }
}

impl Remote {
    /// Pulls a snapshot or a part of it from this peer.
    pub(super) fn pull(
        &self,
        (node, threads): (&Handle, &runtime::Handle),
        root: &Cid,
        scope: &Scope,
        store: &Store,
        progress: &Progress,
    ) -> Result<PullReport, CopyError> {
        let addresses = self.addresses.iter().cloned();
        let named = NamedSources {
            node: Some(node),
            peers: addresses.map(|address| (self.peer, address)).collect(),
            gateways: &[],
            redirects: Default::default(),
            download: node.download().clone(),
            threads,
        };
        let into = Destination {
            store,
            created: &clock::now_text(),
            arrivals: &Arrivals::default(),
            progress,
        };
        from_sources(named, *root, scope, into).map_err(from_pull)
    }
}

/// Repeats a request while the peer is not ready for it.
fn until_ready(ask: impl Fn() -> Result<Answer, CopyError>) -> Result<Answer, CopyError> {
    let began = Instant::now();
    loop {
        match ask()? {
            Answer::Refused(Refusal::Busy | Refusal::LogBehind)
                if began.elapsed() < BUSY_TIMEOUT =>
            {
                thread::sleep(POLL_INTERVAL);
            }
            Answer::Refused(refusal) => return Err(refusal.into()),
            answer => return Ok(answer),
        }
    }
}

/// Returns true if a peer has refused the protocol: when the stream was opened, or after the request, which does not wait for that.
fn is_unsupported(error: &io::Error) -> bool {
    error.get_ref().is_some_and(|cause| {
        matches!(
            cause.downcast_ref(),
            Some(OpenStreamError::UnsupportedProtocol(_))
        ) || matches!(cause.downcast_ref(), Some(NegotiationError::Failed))
    })
}
