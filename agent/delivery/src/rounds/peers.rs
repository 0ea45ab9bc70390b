//! Reaches the other holders of a log of rounds.

use std::{
    error::Error,
    fmt, iter,
    panic::resume_unwind,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    thread,
    time::{Duration, Instant},
};

use data_encoding::HEXLOWER;
use libp2p_identity::Keypair;
use network::{
    lock::StartError,
    node::{Handle, Listen, peer_of},
    web::{self, Cause, printable},
};
use protocol::{
    block::sha256,
    log::{checkpoint::CHECKPOINT_SIZE_MAX, policy::PolicyWitness},
};
use reqwest::{StatusCode, Url};
use tlog::Witness;
use tokio::{runtime::Runtime, sync::OnceCell};

use super::Replica;
use crate::{
    Address, DeliveryError,
    client::{http, unexpected},
    format::{
        round::{Call, Part},
        wire::{Answer, Refusal},
    },
    node::start_node,
    replica::Take,
};

pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(200);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Peer {
    /// An agent or a server, with its addresses.
    Node(Vec<Address>),
    /// A witness that speaks C2SP's protocol. It has no entries.
    Witness(Box<Witness>),
}

/// Sender of requests. Its node has a random key and joins no DHT, through which the tenants of a witness would find each other.
pub struct Dialer {
    stop: Arc<AtomicBool>,
    runtime: &'static Runtime,
    node: OnceCell<Handle>,
    web: OnceCell<reqwest::Client>,
    /// Counter that chooses the first route to a peer that has several. It advances when that route fails.
    turn: AtomicUsize,
}

impl Peer {
    pub(super) fn of_witness(witness: &PolicyWitness) -> Option<Self> {
        Some(
            match std::str::from_utf8(witness.url.as_ref()?)
                .ok()?
                .parse()
                .ok()?
            {
                Address::Web(url) => Self::Witness(Box::new(Witness {
                    key: witness.key.clone(),
                    url,
                })),
                node @ Address::Peer(_) => Self::Node(vec![node]),
            },
        )
    }

    pub(super) fn is_loopback(&self) -> bool {
        match self {
            Self::Node(addresses) => addresses.iter().any(Address::is_loopback),
            Self::Witness(witness) => Address::Web(witness.url.clone()).is_loopback(),
        }
    }

    /// Compares a copy with that of the peer, within `timeout`. Returns the last answer of a node, without its entries.
    pub(super) fn meet(
        &self,
        dialer: &Dialer,
        replica: &Replica,
        take: Take<'_>,
        timeout: Duration,
    ) -> Result<Option<Part>, DeliveryError> {
        let began = Instant::now();
        let mut last = None;
        match self {
            Self::Node(addresses) => replica.exchange_with(take, &mut |rounds| {
                let answer = dialer.call(
                    addresses,
                    &Call { rounds, seen: None },
                    timeout.saturating_sub(began.elapsed()),
                    &|| false,
                )?;
                last = Some(Part {
                    entries: Vec::new(),
                    ..answer.clone()
                });
                Ok(answer)
            })?,
            Self::Witness(witness) => {
                if let Some(note) = dialer.wait(
                    dialer.cosigned(&witness.url, replica.origin()),
                    timeout,
                    &|| false,
                )? {
                    take(&Part::of_checkpoint(note))?;
                }
            }
        }
        Ok(last)
    }
}

impl fmt::Display for Peer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Node(addresses) => addresses
                .first()
                .map_or(Ok(()), |first| write!(f, "{first}")),
            Self::Witness(witness) => write!(f, "{}", witness.url),
        }
    }
}

impl Dialer {
    /// Connects only with the first request.
    pub fn new(stop: Arc<AtomicBool>) -> Result<Self, DeliveryError> {
        Ok(Self {
            stop,
            runtime: web::runtime().map_err(StartError::Threads)?,
            node: OnceCell::new(),
            web: OnceCell::new(),
            turn: AtomicUsize::new(0),
        })
    }

    /// Returns the answer of a peer from the first of its addresses that has one. A refusal is an error. Blocks the thread.
    pub fn send(
        &self,
        addresses: &[Address],
        request: &[u8],
        timeout: Duration,
    ) -> Result<Answer, DeliveryError> {
        self.send_until(addresses, request, timeout, &|| false)
    }

    pub(super) fn call(
        &self,
        addresses: &[Address],
        call: &Call,
        timeout: Duration,
        is_over: &dyn Fn() -> bool,
    ) -> Result<Part, DeliveryError> {
        match self.send_until(addresses, &call.encode(), timeout, is_over)? {
            Answer::Rounds(part) => Ok(part),
            _ => Err(unexpected()),
        }
    }

    pub(super) fn is_stopped(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }

    fn send_until(
        &self,
        addresses: &[Address],
        request: &[u8],
        timeout: Duration,
        is_over: &dyn Fn() -> bool,
    ) -> Result<Answer, DeliveryError> {
        let routes = Vec::from_iter(addresses.chunk_by(|a, b| matches!((a, b), (Address::Peer(a), Address::Peer(b)) if peer_of(a).ok() == peer_of(b).ok())));
        let began = Instant::now();
        let mut error = DeliveryError::Unreachable("it has no address".to_owned());
        let first = self.turn.load(Ordering::Relaxed);
        for turn in first..first + routes.len() {
            // A route that swallows packets leaves time for the others.
            let share = timeout.saturating_sub(began.elapsed())
                / (first + routes.len() - turn).min(2) as u32;
            error = match self.wait(
                self.ask(routes[turn % routes.len()], request),
                share,
                is_over,
            ) {
                Ok(Answer::Refused(refusal)) => refusal.into(),
                Err(error @ DeliveryError::Unreachable(_)) => error,
                done => return done,
            };
            if routes.len() > 1 {
                self.turn.store(turn + 1, Ordering::Relaxed);
            }
        }
        Err(error)
    }

    async fn ask(&self, route: &[Address], request: &[u8]) -> Result<Answer, Cause> {
        let bytes = match &route[0] {
            Address::Web(url) => http::post(self.web().await?, url, request).await?,
            Address::Peer(first) => {
                let start = || async {
                    start_node(&Keypair::generate_ed25519(), Listen::Nowhere)
                        .await
                        .map(|(node, _)| node)
                };
                let all = Vec::from_iter(route.iter().filter_map(|address| match address {
                    Address::Peer(address) => Some(address.clone()),
                    Address::Web(_) => None,
                }));
                self.node
                    .get_or_try_init(start)
                    .await?
                    .ask_server(peer_of(first)?, &all, request)
                    .await?
            }
        };
        Ok(Answer::parse(&bytes).ok_or("its answer is malformed")?)
    }

    /// Returns the checkpoint that a witness cosigned last. Not each witness shows it.
    async fn cosigned(&self, witness: &Url, origin: &str) -> Result<Option<String>, Cause> {
        let hash = HEXLOWER.encode(&sha256(origin.as_bytes()));
        let url = format!(
            "{}/{hash}/checkpoint",
            witness.as_str().trim_end_matches('/')
        );
        let mut response = self.web().await?.get(url).send().await?;
        if response.status() != StatusCode::OK {
            return Ok(None);
        }
        let mut note = Vec::new();
        while note.len() <= CHECKPOINT_SIZE_MAX
            && let Some(chunk) = response.chunk().await?
        {
            note.extend_from_slice(&chunk);
        }
        Ok(String::from_utf8(note).ok())
    }

    async fn web(&self) -> reqwest::Result<&reqwest::Client> {
        self.web.get_or_try_init(|| async { http::client() }).await
    }

    fn wait<T>(
        &self,
        work: impl Future<Output = Result<T, Cause>>,
        timeout: Duration,
        is_over: &dyn Fn() -> bool,
    ) -> Result<T, DeliveryError> {
        let stopped = async {
            while !self.is_stopped() && !is_over() {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        };
        self.runtime.block_on(async {
            tokio::select! {
                biased;
                () = stopped => Err(DeliveryError::Interrupted),
                () = tokio::time::sleep(timeout) => Err(DeliveryError::Unreachable("it did not answer in time".to_owned())),
                done = work => done.map_err(|cause| unreachable(&*cause)),
            }
        })
    }
}

/// Does some work for all peers at the same time, and returns the results in their order.
pub(super) fn at_once<T: Sync, R: Send>(peers: &[T], work: impl Fn(&T) -> R + Sync) -> Vec<R> {
    thread::scope(|scope| {
        let threads = Vec::from_iter(peers.iter().map(|peer| scope.spawn(|| work(peer))));
        threads
            .into_iter()
            .map(|thread| thread.join().unwrap_or_else(|panic| resume_unwind(panic)))
            .collect()
    })
}

pub(super) fn unreachable(error: &(dyn Error + 'static)) -> DeliveryError {
    let cause = iter::successors(Some(error), |&error| error.source()).last();
    DeliveryError::Unreachable(printable(&cause.unwrap_or(error).to_string()))
}

/// Describes a failure without calling the peer a server.
pub(super) fn reason(error: &DeliveryError) -> String {
    match error {
        DeliveryError::Unreachable(reason) => reason.clone(),
        DeliveryError::Refused(Refusal::Gone | Refusal::Unknown | Refusal::Malformed) => {
            "it does not offer this log; a node does after `souverain log follow`".to_owned()
        }
        other => other.to_string(),
    }
}
