//! Server side of the control socket.

use std::{
    collections::VecDeque,
    io,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use cid::Cid;
use holders::pull::{self, NamedSources, PullError, PullReport, Scope};
use network::{
    control::{
        ACCEPT_RETRY_DELAY, CONNECTIONS_MAX, FailureKind, LINE_TIMEOUT, PROGRESS_INTERVAL,
        REQUEST_SIZE_MAX, Reply, Request, SOCKET, hold,
    },
    fetch::GatewayUrl,
    node::{self, Handle, Multiaddr, PeerId},
    redirects::Redirects,
    shared_blocks::{Loan, SharedBlocks},
};
use snapshot::{blocks::arrivals::Arrivals, progress::Progress};
use store::{Store, WaitLimit};
use system::sockets::{self, AsyncListener, AsyncStream, ReadHalf, WriteHalf};
use tlog::follower::{FollowerCommand, FollowerSender};
use tokio::{
    io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader},
    runtime,
    sync::{Semaphore, oneshot},
    task::{AbortHandle, spawn_blocking},
    time::timeout,
};

/// Listening socket. Its file is removed when dropped.
#[derive(Debug)]
pub(crate) struct Socket {
    listener: AsyncListener,
    path: PathBuf,
}

/// State for answering requests.
#[derive(Debug)]
pub(crate) struct Service {
    pub(crate) home: PathBuf,
    pub(crate) node: Handle,
    pub(crate) shared_blocks: Arc<SharedBlocks>,
    pub(crate) follower: FollowerSender,
}

impl Socket {
    /// Binds the socket of the home. Replaces the socket file of an earlier agent, so the caller must hold
    /// the agent lock. Must be called within a runtime.
    pub(crate) fn bind(home: &Path) -> io::Result<Self> {
        let path = home.join("agent.sock");
        match std::fs::remove_file(&path) {
            Err(e) if e.kind() != io::ErrorKind::NotFound => return Err(e),
            _ => {}
        }
        let listener = sockets::Address::new(home, SOCKET)?.bind()?.into_async()?;
        Ok(Self { listener, path })
    }

    /// Answers requests for as long as it is polled. If there are too many connections, closes the oldest one
    /// without a complete request.
    pub(crate) async fn serve(&self, service: Arc<Service>) {
        let places = Arc::new(Semaphore::new(CONNECTIONS_MAX));
        let mut reading: VecDeque<AbortHandle> = VecDeque::new();
        loop {
            let stream = match self.listener.accept().await {
                Ok(stream) => stream,
                Err(error) => {
                    tracing::warn!(%error, "cannot accept a command");
                    tokio::time::sleep(ACCEPT_RETRY_DELAY).await;
                    continue;
                }
            };
            if !sockets::is_trusted(&stream) {
                tracing::warn!("another user tried to control the agent");
                continue;
            }
            reading.retain(|call| !call.is_finished());
            if places.available_permits() == 0
                && let Some(oldest) = reading.pop_front()
            {
                oldest.abort();
            }
            let place = places.clone().acquire_owned().await;
            let place = place.expect("the semaphore is never closed");
            let call = tokio::spawn(read_request(stream));
            reading.push_back(call.abort_handle());
            let service = service.clone();
            tokio::spawn(async move {
                let answered = match call.await {
                    Ok(Ok(call)) => answer(call, &service).await,
                    Ok(Err(error)) => Err(error),
                    Err(closed) => Err(closed.into()),
                };
                if let Err(error) = answered {
                    tracing::debug!(%error, "a command disconnected");
                }
                drop(place);
            });
        }
    }
}

impl Drop for Socket {
    fn drop(&mut self) {
        let _ = std::fs::remove_file(&self.path);
    }
}

/// Parameters of a pull request.
struct Wanted {
    root: String,
    scope: Scope,
    peers: Vec<Multiaddr>,
    gateways: Vec<GatewayUrl>,
    redirects: Redirects,
    created: String,
}

/// Connection whose request has arrived.
struct Call {
    request: Vec<u8>,
    read: ReadHalf,
    write: WriteHalf,
}

async fn read_request(stream: AsyncStream) -> io::Result<Call> {
    let (read, write) = stream.into_split();
    let mut request = Vec::new();
    let mut bounded = BufReader::new(read.take(REQUEST_SIZE_MAX));
    timeout(LINE_TIMEOUT, bounded.read_until(b'\n', &mut request)).await??;
    Ok(Call {
        request,
        read: bounded.into_inner().into_inner(),
        write,
    })
}

async fn answer(mut call: Call, service: &Service) -> io::Result<()> {
    let reply = match serde_json::from_slice(&call.request) {
        Ok(Request::Status) => service.status().await,
        Ok(Request::Metrics) => match service.node.metrics().await {
            Ok(text) => Reply::Metrics(text),
            Err(stopped) => Reply::failed(&stopped, FailureKind::Other),
        },
        Ok(Request::Refresh) => service.refresh().await,
        Ok(Request::Grew) => service.command(FollowerCommand::LogGrew),
        Ok(Request::Federation) => service.federation().await,
        Ok(Request::Pull {
            root,
            scope,
            peers,
            gateways,
            redirects,
            created,
        }) => {
            let wanted = Wanted {
                root,
                scope,
                peers,
                gateways,
                redirects,
                created,
            };
            service
                .pull(wanted, &mut call.read, &mut call.write)
                .await?
        }
        Ok(Request::AskHolder {
            peer,
            addresses,
            request,
        }) => {
            let write = &mut call.write;
            service
                .ask_holder(peer, &addresses, &request, write)
                .await?
        }
        Ok(Request::Dial { addresses }) => {
            tokio::spawn(service.node.clone().dial_all(addresses));
            Reply::Done
        }
        Ok(Request::Lend { root, to }) => service.lend(root, to).await,
        Err(error) => Reply::failed(&error, FailureKind::Other),
    };
    say(&mut call.write, &reply).await
}

async fn say(to: &mut WriteHalf, reply: &Reply) -> io::Result<()> {
    let mut line = serde_json::to_vec(reply).expect("plain structures serialize");
    line.push(b'\n');
    timeout(LINE_TIMEOUT, to.write_all(&line)).await?
}

impl Service {
    async fn status(&self) -> Reply {
        match self.node.status().await {
            Ok(status) => Reply::Status(Box::new(status)),
            Err(stopped) => Reply::failed(&stopped, FailureKind::Other),
        }
    }

    async fn refresh(&self) -> Reply {
        let shared_blocks = self.shared_blocks.clone();
        match spawn_blocking(move || shared_blocks.refresh()).await {
            Ok(Ok(())) => {
                self.node.changed(self.shared_blocks.public_roots()).await;
                Reply::Done
            }
            Ok(Err(error)) => Reply::failed(&error, FailureKind::Other),
            Err(error) => Reply::failed(&error, FailureKind::Other),
        }
    }

    /// Sends a request to a holder. Notifies the client regularly, so that it can stop waiting.
    async fn ask_holder(
        &self,
        peer: PeerId,
        addresses: &[Multiaddr],
        request: &hold::Request,
        write: &mut WriteHalf,
    ) -> io::Result<Reply> {
        let request = request.encode();
        let mut asking = std::pin::pin!(self.node.ask_holder(peer, addresses, &request));
        loop {
            match timeout(PROGRESS_INTERVAL, &mut asking).await {
                Ok(Ok(answer)) => {
                    return Ok(Reply::Answered(hold::Answer::decode(&answer).map(Box::new)));
                }
                Ok(Err(error)) => return Ok(Reply::failed(&error, FailureKind::Unreachable)),
                Err(_) => say(write, &Reply::Waiting).await?,
            }
        }
    }

    async fn lend(&self, root: Cid, to: PeerId) -> Reply {
        let (shared_blocks, sponsor) = (self.shared_blocks.clone(), to);
        match spawn_blocking(move || shared_blocks.lend(Loan { root, to, sponsor }, None)).await {
            Ok(Ok(())) => Reply::Done,
            Ok(Err(error)) => Reply::failed(&error, FailureKind::Other),
            Err(error) => Reply::failed(&error, FailureKind::Other),
        }
    }

    fn command(&self, command: FollowerCommand) -> Reply {
        match self.follower.send(command) {
            Ok(()) => Reply::Done,
            Err(_) => Reply::failed(&node::Stopped, FailureKind::Other),
        }
    }

    async fn federation(&self) -> Reply {
        let (reply, answer) = oneshot::channel();
        if self
            .follower
            .send(FollowerCommand::FederationChanged(reply))
            .is_err()
        {
            return Reply::failed(&node::Stopped, FailureKind::Other);
        }
        match answer.await {
            Ok(Ok(())) => Reply::Done,
            Ok(Err(error)) => Reply::failed(&error, FailureKind::Other),
            Err(_) => Reply::failed(&node::Stopped, FailureKind::Other),
        }
    }

    /// Pulls a snapshot, and sends progress reports. Stops if the client disconnects.
    async fn pull(
        &self,
        wanted: Wanted,
        read: &mut ReadHalf,
        write: &mut WriteHalf,
    ) -> io::Result<Reply> {
        let root: Cid = match wanted.root.parse() {
            Ok(root) => root,
            Err(error) => return Ok(Reply::failed(&error, FailureKind::Other)),
        };
        let mut named = Vec::new();
        for address in wanted.peers {
            match node::peer_of(&address) {
                Ok(peer) => named.push((peer, address)),
                Err(error) => return Ok(Reply::failed(&error, FailureKind::Other)),
            }
        }
        let progress = Progress::default();
        let _stop = StopOnDrop(progress.stop.clone());
        let (home, node, shown) = (self.home.clone(), self.node.clone(), progress.clone());
        let mut pulling = spawn_blocking(move || {
            let (scope, created) = (&wanted.scope, &wanted.created);
            let named = NamedSources {
                node: Some(&node),
                peers: named,
                gateways: &wanted.gateways,
                redirects: wanted.redirects.clone(),
                download: node.download().clone(),
                threads: &runtime::Handle::current(),
            };
            blocking_pull(&home, named, root, scope, created, &shown)
        });
        loop {
            tokio::select! {
                done = &mut pulling => return Ok(match done {
                    Ok(Ok(report)) => {
                        self.node.changed(self.shared_blocks.public_roots()).await;
                        Reply::Pulled(report)
                    }
                    Ok(Err(error)) => {
                        Reply::failed(&error, kind(&error))
                    }
                    Err(error) => Reply::failed(&error, FailureKind::Other),
                }),
                () = gone(read) => return Err(io::ErrorKind::ConnectionAborted.into()),
                () = tokio::time::sleep(PROGRESS_INTERVAL) => {
                    let reply = Reply::Progress {
                        bytes: progress.bytes_read.load(Ordering::Relaxed),
                        total: progress.bytes_total.load(Ordering::Relaxed),
                    };
                    say(write, &reply).await?;
                }
            }
        }
    }
}

fn kind(error: &PullError) -> FailureKind {
    match error {
        PullError::Missing { .. } | PullError::NoProvider { .. } => FailureKind::Missing,
        PullError::Unreachable { .. } => FailureKind::Unreachable,
        PullError::NotSnapshot { .. } | PullError::Node { .. } => FailureKind::Unverified,
        PullError::Store(store::StoreError::OverQuota { .. }) => FailureKind::OverQuota,
        _ => FailureKind::Other,
    }
}

/// Pulls a snapshot on a blocking thread. Takes turns with other processes that write to the store.
fn blocking_pull(
    home: &Path,
    named: NamedSources<'_>,
    root: Cid,
    scope: &Scope,
    created: &str,
    progress: &Progress,
) -> Result<PullReport, PullError> {
    let limit = WaitLimit {
        stop: Some(progress.stop.clone()),
        ..WaitLimit::default()
    };
    let (store, _) = Store::open_salvaging(home, "pull", &limit)?;
    let into = pull::Destination {
        store: &store,
        created,
        arrivals: &Arrivals::default(),
        progress,
    };
    pull::from_sources(named, root, scope, into)
}

/// Waits until the client disconnects. Clients send nothing after their request.
async fn gone(read: &mut ReadHalf) {
    let mut byte = [0];
    while matches!(read.read(&mut byte).await, Ok(1..)) {}
}

/// Sets a stop flag when dropped.
struct StopOnDrop(Arc<AtomicBool>);

impl Drop for StopOnDrop {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}
