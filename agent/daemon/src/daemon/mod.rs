//! Agent of a home: runs the node and the control socket, and holds the lock that makes it the only one.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use delivery::{
    held_erasures,
    mirror::NodeMirror,
    rounds::gossip::{Call, Gossip, Responder, Role},
};
use holders::{
    copies::{Environment, background::Background},
    erasure::answer,
    holding::{AgentParts, HolderThreads, PeerError},
    repair::scrubber,
};
use jiff::Span;
use libp2p::Multiaddr;
use network::{
    lock::{LOCK_TIMEOUT, Lock, StartError, lock_until, threads},
    logs,
    node::{self, Budgets, NodeOptions},
    shared_blocks::SharedBlocks,
    sharing::SharingError,
};
use protocol::log::{checkpoint::Origin, replica::limits::PEERS_MAX};
use snapshot::{
    federation::{Federation, FederationError},
    home::Home,
};
use store::Store;
use system::sockets;
use tlog::{
    LogError, OwnLog, confirm_before_start,
    follower::{self, FollowerThread},
    key_history, now_ms, open_own, signing_key,
    threads::{archiver::Archiver, cosigner::Cosigner, recorder::Recorder},
};
use tokio::{
    runtime::Runtime,
    sync::{oneshot, watch},
    task::JoinHandle,
};

use self::{
    periodic::Periodic,
    server::{Service, Socket},
};
use crate::http::{HttpError, HttpOptions, Server};

mod periodic;
mod promises;
mod server;
mod subscriptions;

/// Time for a node that stops after a fatal error to notify its peers.
const FORK_PROOF_DELAY: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub struct Daemon {
    // The fields are dropped in this order. The socket comes late, so that no command connects to an agent
    // whose node is gone.
    copies: Background,
    holder_threads: HolderThreads,
    periodic: Vec<Periodic>,
    _gossip: Gossip,
    node: JoinHandle<()>,
    service: Arc<Service>,
    addresses: Vec<Multiaddr>,
    http: Option<Server>,
    cosigner: Cosigner,
    follower_thread: FollowerThread,
    _archiver: Option<Archiver>,
    error_receiver: oneshot::Receiver<LogError>,
    socket: Socket,
    runtime: Runtime,
    _lock: Lock,
}

/// Error when an agent starts or runs.
#[derive(Debug, thiserror::Error)]
pub enum DaemonError {
    #[error(transparent)]
    Start(#[from] StartError),
    #[error("cannot use the log of the agent")]
    Log(#[from] LogError),
    #[error(transparent)]
    Http(#[from] HttpError),
    #[error(transparent)]
    Clock(#[from] snapshot::clock::NoHttpDate),
    /// The access rights of snapshots cannot be read.
    #[error(transparent)]
    Sharing(#[from] SharingError),
    /// The members of the federation cannot be read.
    #[error(transparent)]
    Federation(#[from] FederationError),
    #[error(transparent)]
    Holder(#[from] PeerError),
    #[error("the node stopped unexpectedly")]
    Ended,
}

impl Daemon {
    /// Starts an agent, which listens and answers commands. It archives log entries that are older than
    /// `archive_log`, and reads all blocks again at the interval `scrub`.
    ///
    /// # Errors
    /// Another agent is running, the options are invalid, or a resource cannot be used.
    pub fn start(
        home: &Home,
        options: &NodeOptions,
        http: Option<&HttpOptions>,
        archive_log: Option<Span>,
        scrub: Option<Span>,
        environment: Environment,
        session: [u8; 16],
    ) -> Result<Self, DaemonError> {
        if http.is_some() {
            snapshot::clock::check_http_date()?;
        }
        let has_no_members = Federation::load(home.path())?.members().next().is_none();
        let confirmed = confirm_before_start(home);
        if has_no_members {
            confirmed?;
        }
        let lock = lock_until(home.path(), Instant::now() + LOCK_TIMEOUT)?;
        let store = Store::open_read(home.path(), "agent").map_err(StartError::from)?;
        let store = Arc::new(store);
        let origin = match OwnLog::new(home, session).record(now_ms(), &[]) {
            Ok(recorded) => Origin::new(recorded.vkey.name()).map_err(LogError::from)?,
            // Start anyway: members may have the missing entries.
            Err(LogError::Behind { .. } | LogError::ClaimedNewer { .. } | LogError::Copied)
                if !has_no_members =>
            {
                let own = open_own(home.path())
                    .map_err(StartError::from)?
                    .ok_or(LogError::Empty)?;
                let keys = key_history(&own)?;
                signing_key(home, &keys)?;
                keys.origin().clone()
            }
            Err(error) => return Err(error.into()),
        };
        let runtime = threads()?;
        let (follower_channel, node_channel) = {
            let _entered = runtime.enter();
            logs::channel()
        };
        let (follower, commands) = follower::commands();
        let (states, received_states) = crossbeam_channel::bounded(PEERS_MAX);
        let received_states = (!has_no_members).then_some(received_states);
        let recorder = Recorder::start(home, session, received_states, follower.clone())?;
        let shared_blocks = Arc::new(SharedBlocks::recorded(
            store,
            Box::new(move |peer, cid| recorder.served(peer.to_string(), *cid)),
        ));
        shared_blocks.refresh()?;
        let witness = home.witness_key().map_err(LogError::Key)?.key().clone();
        let budgets = Budgets::new(&options.rates);
        let http = http.map(|http| {
            let witness = Some((witness, node_channel.cosign_queue.clone()));
            let (shared_blocks, upload) = (shared_blocks.clone(), budgets.upload.clone());
            runtime.block_on(Server::bind(
                home.path(),
                http,
                shared_blocks,
                upload,
                witness,
            ))
        });
        let http = http.transpose()?;
        let (node, addresses, task) = runtime
            .block_on(node::start(
                home.node_key(),
                options,
                &budgets,
                shared_blocks.clone(),
                Some(node_channel),
                lock.after_kill,
            ))
            .map_err(StartError::from)?;
        let (end, error_receiver) = oneshot::channel();
        let (size, grown) = watch::channel(0);
        let follower_thread = {
            let _entered = runtime.enter();
            let commands = (follower.clone(), commands);
            FollowerThread::start(home, &origin, follower_channel, commands, states, end, size)?
        };
        let archiver = archive_log.map(|age| Archiver::start(home, session, age, follower.clone()));
        let cosigner = {
            let _entered = runtime.enter();
            Cosigner::start(
                home.path().to_owned(),
                node.clone(),
                follower.clone(),
                grown.clone(),
            )?
        };
        let parts = AgentParts {
            session,
            node: node.clone(),
            runtime: runtime.handle().clone(),
            shared_blocks: shared_blocks.clone(),
            follower: follower.clone(),
        };
        let holder_threads = HolderThreads::start(home, parts)?;
        answer_nodes(home, &node, &runtime)?;
        runtime.block_on(node.changed(shared_blocks.public_roots()));
        let socket = {
            let _entered = runtime.enter();
            Socket::bind(home.path()).map_err(|cause| StartError::Io {
                path: home.path().join("agent.sock"),
                cause,
            })?
        };
        tracing::info!(peer = %home.peer_id(), "agent started");
        let periodic = start_periodic((home, session, &environment), scrub)?;
        let copies = Background::start(home, session, environment, grown, held_erasures::catch_up)
            .map_err(StartError::Threads)?;
        Ok(Self {
            copies,
            holder_threads,
            periodic,
            _gossip: Gossip::start(home.path(), Role::Follower)?,
            node: task,
            service: Arc::new(Service {
                home: home.path().to_owned(),
                node,
                shared_blocks,
                follower,
            }),
            cosigner,
            follower_thread,
            _archiver: archiver.transpose()?,
            error_receiver,
            addresses,
            http,
            socket,
            runtime,
            _lock: lock,
        })
    }

    /// Returns the listening addresses of the node, with its peer id.
    #[must_use]
    pub fn addresses(&self) -> &[Multiaddr] {
        &self.addresses
    }

    /// Returns the URL of the HTTP server, if there is one.
    #[must_use]
    pub fn http_url(&self) -> Option<String> {
        self.http.as_ref().map(Server::url)
    }

    /// Runs until `stop` becomes readable, then stops cleanly.
    ///
    /// # Errors
    /// The node stopped by itself, or the log cannot be written.
    pub fn run(self, stop: sockets::Stream) -> Result<(), DaemonError> {
        let Self {
            copies,
            holder_threads,
            periodic,
            mut node,
            service,
            http,
            cosigner,
            follower_thread,
            error_receiver,
            socket,
            runtime,
            ..
        } = self;
        let result = runtime.block_on(async {
            let stop = sockets::into_async(stop).map_err(StartError::Threads)?;
            tokio::select! {
                () = socket.serve(service.clone()) => Err(DaemonError::Ended),
                () = serve(http.as_ref()) => Err(DaemonError::Ended),
                _ = &mut node => Err(DaemonError::Ended),
                error = error_receiver => Err(error.map_or(DaemonError::Ended, DaemonError::Log)),
                readable = stop.readable() => Ok(readable.map_err(StartError::Threads)?),
            }
        });
        // Its threads use the socket as commands do, so the socket answers until they have ended.
        runtime.block_on(async {
            tokio::select! {
                () = socket.serve(service.clone()) => {}
                _ = tokio::task::spawn_blocking(move || drop((copies, periodic))) => {}
            }
        });
        drop((http, socket, cosigner));
        drop(holder_threads);
        if matches!(result, Err(DaemonError::Ended | DaemonError::Start(_))) {
            drop(follower_thread);
            return result;
        }
        if matches!(result, Err(DaemonError::Log(LogError::Forked { .. }))) {
            // Give the node time to send the fork proof to its peers.
            runtime.block_on(async { tokio::time::sleep(FORK_PROOF_DELAY).await });
        }
        // This also ends a running pull. The received blocks are committed.
        runtime.block_on(async {
            service.node.stop().await;
            if let Err(error) = node.await {
                tracing::warn!(%error, "the node did not stop cleanly");
            }
        });
        drop(follower_thread);
        tracing::info!("agent stopped");
        result
    }
}

/// Starts the threads that answer the erasures of members, get deliveries, and scrub the store.
fn start_periodic(
    agent: (&Home, [u8; 16], &Environment),
    scrub: Option<Span>,
) -> Result<Vec<Periodic>, DaemonError> {
    let mut positions = answer::Positions::default();
    let erasures = Periodic::start(
        "answer erasures",
        agent,
        answer::POLL_INTERVAL,
        move |caller| answer::answer_all(caller, &mut positions),
    );
    let scrubber = scrub.map(|interval| {
        Periodic::start(
            "scrub the store",
            agent,
            scrubber::POLL_INTERVAL,
            move |caller| scrubber::scrub(caller, interval),
        )
    });
    let mut subscriptions = subscriptions::Subscriptions::default();
    let deliveries = Periodic::start(
        "get deliveries",
        agent,
        subscriptions::POLL_INTERVAL,
        move |caller| {
            subscriptions.supervise(caller.home.path());
            Ok(())
        },
    );
    let promises = Periodic::start(
        "watch promises",
        agent,
        promises::POLL_INTERVAL,
        promises::watch(),
    );
    [erasures, deliveries, promises]
        .into_iter()
        .chain(scrubber)
        .collect()
}

/// Answers gossip about rounds, and the nodes that use this one as a mirror.
fn answer_nodes(home: &Home, node: &node::Handle, runtime: &Runtime) -> Result<(), DaemonError> {
    let gossip = Responder::new(home.path(), Role::Follower);
    let mirror = NodeMirror::new(Home::open(home.path()).map_err(LogError::Key)?);
    let _entered = runtime.enter();
    node.answer_as_server(move |request| {
        let gossip = gossip.clone();
        let mirror = mirror.clone();
        async move {
            match Call::parse(&request) {
                Some(call) => gossip.answer(call).await,
                None => mirror.answer(request).await,
            }
        }
    });
    Ok(())
}

async fn serve(http: Option<&Server>) {
    match http {
        Some(http) => http.serve().await,
        None => std::future::pending().await,
    }
}
