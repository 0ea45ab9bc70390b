//! Pulls through the running agent of the home, or with a temporary node.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use libp2p::{Multiaddr, PeerId};
use libp2p_identity::Keypair;
use network::{
    control::{Client, ControlError},
    lock::{Lock, StartError, lock, threads},
    node::{self, Budget, Budgets, Dht, Handle, Listen, NodeOptions},
    redirects::Redirects,
    shared_blocks::SharedBlocks,
};
use snapshot::{blocks::arrivals::Arrivals, clock, home::Home, progress::Progress};
use store::{Store, StoreError, WaitLimit};
use tokio::{runtime::Runtime, task::JoinHandle};

use crate::pull::{
    Destination, NamedSources, PullError, PullReport, PullRequest, Scope, from_sources,
};

mod streams;

pub use streams::pull_streams;

/// Pulls one snapshot, completely or in parts.
#[derive(Debug)]
pub struct Puller {
    wanted: PullRequest,
    backend: Backend,
}

#[derive(Debug)]
enum Backend {
    /// Another node with the same key would receive some of the agent's messages, so a running agent must do
    /// the pull.
    Agent {
        home: PathBuf,
    },
    TemporaryNode(Box<TemporaryNode>),
}

#[derive(Debug)]
struct TemporaryNode {
    store: Arc<Store>,
    peers: Vec<(PeerId, Multiaddr)>,
    download: Budget,
    /// Node for asking peers, if there are any. Runs until this is dropped.
    node: Option<(Handle, JoinHandle<()>)>,
    runtime: Runtime,
    _lock: Lock,
}

/// Error of a pull.
#[derive(Debug, thiserror::Error)]
pub enum PullerError {
    #[error(transparent)]
    Start(#[from] StartError),
    #[error(transparent)]
    Pull(#[from] PullError),
    #[error(transparent)]
    Agent(#[from] ControlError),
}

impl Puller {
    /// Prepares a pull. Without a running agent, starts a node if peers are named. It does not listen, unless
    /// `options` say so. Without any named peer or gateway, a pull succeeds only if the home already has all
    /// blocks.
    ///
    /// # Errors
    /// An agent is just starting, the node cannot be started, or the store cannot be opened for writing.
    pub fn start(
        home: &Home,
        options: &NodeOptions,
        wanted: PullRequest,
        limit: &WaitLimit,
    ) -> Result<Self, PullerError> {
        if Client::connect(home.path()).is_none() {
            return Self::in_directory(home.path(), home.node_key(), options, wanted, limit);
        }
        let home = home.path().to_owned();
        let backend = Backend::Agent { home };
        Ok(Self { wanted, backend })
    }

    /// Prepares a pull into the store in `directory`, with a temporary node that has this key.
    pub fn in_directory(
        directory: &Path,
        key: &Keypair,
        options: &NodeOptions,
        wanted: PullRequest,
        limit: &WaitLimit,
    ) -> Result<Self, PullerError> {
        let node = TemporaryNode::start(directory, key, options, &wanted, limit)?;
        let backend = Backend::TemporaryNode(Box::new(node));
        Ok(Self { wanted, backend })
    }

    /// Returns the root of the snapshot.
    #[must_use]
    pub fn root(&self) -> cid::Cid {
        self.wanted.root
    }

    /// Returns true if the running agent does the pull.
    #[must_use]
    pub fn uses_agent(&self) -> bool {
        matches!(self.backend, Backend::Agent { .. })
    }

    /// Returns the store that receives the blocks.
    pub fn store(&self) -> Result<Arc<Store>, StoreError> {
        match &self.backend {
            Backend::Agent { home } => Ok(Arc::new(Store::open_read(home, "pull")?)),
            Backend::TemporaryNode(node) => Ok(node.store.clone()),
        }
    }

    /// Pulls the given part of the snapshot. The received blocks are durable on return. Notifies threads that
    /// wait at `arrivals` of each block, unless the agent does the pull.
    ///
    /// # Errors
    /// See [`PullError`]. The agent may also fail to answer.
    pub fn pull(
        &self,
        scope: &Scope,
        created: &str,
        arrivals: &Arrivals,
        progress: &Progress,
    ) -> Result<PullReport, PullerError> {
        match &self.backend {
            Backend::Agent { home } => {
                let agent = Client::connect(home).ok_or(PullError::Stopped)?;
                Ok(agent.pull(&self.wanted, scope, created, progress)?)
            }
            Backend::TemporaryNode(node) => {
                let into = Destination {
                    store: &node.store,
                    created,
                    arrivals,
                    progress,
                };
                let named = node.sources(&self.wanted);
                Ok(from_sources(named, self.wanted.root, scope, into)?)
            }
        }
    }
}

/// Pulls a snapshot into any store, with a node that has a new key, does not listen, and connects only to `peers`.
pub(crate) fn pull_anonymously(
    peers: Vec<Multiaddr>,
    root: cid::Cid,
    store: &Store,
    progress: &Progress,
) -> Result<PullReport, PullerError> {
    let options = NodeOptions {
        listen: Listen::Nowhere,
        dht: Dht::Off,
        mdns: false,
        ..NodeOptions::default()
    };
    let wanted = PullRequest {
        root,
        peers,
        gateways: Vec::new(),
        redirects: Redirects::default(),
    };
    // The node needs a store of its own, which stays empty.
    let directory = tempfile::tempdir().map_err(|cause| StartError::Io {
        path: std::env::temp_dir(),
        cause,
    })?;
    let (key, limit) = (Keypair::generate_ed25519(), WaitLimit::default());
    let node = TemporaryNode::start(directory.path(), &key, &options, &wanted, &limit)?;
    let into = Destination {
        store,
        created: &clock::now_text(),
        arrivals: &Arrivals::default(),
        progress,
    };
    Ok(from_sources(
        node.sources(&wanted),
        root,
        &Scope::Whole,
        into,
    )?)
}

impl TemporaryNode {
    fn sources<'a>(&'a self, wanted: &'a PullRequest) -> NamedSources<'a> {
        NamedSources {
            node: self.node.as_ref().map(|(node, _)| node),
            peers: self.peers.clone(),
            gateways: &wanted.gateways,
            redirects: wanted.redirects.clone(),
            download: self.download.clone(),
            threads: self.runtime.handle(),
        }
    }

    fn start(
        directory: &Path,
        key: &Keypair,
        options: &NodeOptions,
        wanted: &PullRequest,
        limit: &WaitLimit,
    ) -> Result<Self, StartError> {
        let lock = lock(directory)?;
        let peers = options.peers_at(&wanted.peers)?;
        let (store, _) = Store::open_salvaging(directory, "pull", limit)?;
        let store = Arc::new(store);
        let shared_blocks = Arc::new(SharedBlocks::new(store.clone()));
        let runtime = threads()?;
        let budgets = Budgets::new(&options.rates);
        let node = if peers.is_empty() {
            None
        } else {
            let start = node::start(key, options, &budgets, shared_blocks, None, lock.after_kill);
            let (node, _, task) = runtime.block_on(start)?;
            Some((node, task))
        };
        Ok(Self {
            store,
            peers,
            download: budgets.download,
            node,
            runtime,
            _lock: lock,
        })
    }
}

impl Drop for TemporaryNode {
    fn drop(&mut self) {
        let Some((node, task)) = self.node.take() else {
            return;
        };
        // Without a handle, the node disconnects from its peers and ends.
        drop(node);
        if let Err(error) = self.runtime.block_on(task) {
            tracing::warn!(%error, "the node did not stop cleanly");
        }
    }
}
