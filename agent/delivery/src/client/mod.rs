//! Sends the requests of a subscriber: over libp2p if possible, and otherwise over HTTP.

pub(crate) mod http;

use std::{
    cell::{Cell, OnceCell, RefCell},
    error::Error,
    iter,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::Duration,
};

use cid::Cid;
use libp2p_identity::Keypair;
use network::{
    lock::{StartError, threads},
    node::{Handle, Listen, Multiaddr, peer_of},
    retry::Backoff,
    web::{Cause, printable},
};
use reqwest::Url;
use snapshot::home::Home;
use tokio::runtime::Runtime;

use crate::{
    Address, DeliveryError, MirrorError,
    format::wire::{Answer, Ask, Refusal, Request},
    node::start_node,
    subscription::{Brought, Subscription},
};

const POLL_INTERVAL: Duration = Duration::from_millis(50);
const BUSY_DELAY_MIN: Duration = Duration::from_millis(125);
const BUSY_DELAY_MAX: Duration = Duration::from_millis(500);
const BUSY_RETRIES_MAX: usize = 21;

/// Connection of a home to the server of one subscription. Its methods block the thread.
pub struct Client {
    key: Keypair,
    tenant: String,
    origin: String,
    routes: Vec<Route>,
    /// Answers in place of the server.
    mirror: Option<AnswerAsk>,
    brought: RefCell<Brought>,
    /// True if nodes without a key of the home use it as a mirror.
    has_guests: bool,
    /// Last proof of a leaf that has arrived.
    proof: Cell<Option<Vec<u8>>>,
    /// Position of the route that answered last.
    preferred: Cell<usize>,
    stop: Arc<AtomicBool>,
    /// The node has a key of its own, so it works beside the agent of the home. Signatures authenticate the requests.
    node: OnceCell<Handle>,
    web: OnceCell<reqwest::Client>,
    runtime: Runtime,
}

type AnswerAsk = Box<dyn Fn(Ask) -> Result<Answer, DeliveryError>>;

enum Route {
    /// Addresses of one peer, which are tried at the same time.
    Peer(Vec<Multiaddr>),
    Web(Url),
}

impl Client {
    /// Connects only with the first request.
    pub fn new(
        home: &Home,
        subscription: &Subscription,
        stop: Arc<AtomicBool>,
    ) -> Result<Self, DeliveryError> {
        let groups = subscription.routes().into_iter();
        let routes = groups.flat_map(Route::all_of).collect();
        Ok(Self {
            key: home.node_key().clone(),
            tenant: subscription.tenant.clone(),
            origin: subscription.origin().to_owned(),
            routes,
            mirror: None,
            brought: RefCell::new(Brought::of(home.path(), subscription)),
            has_guests: !subscription.mirrors.confirmed.is_empty(),
            proof: Cell::new(None),
            preferred: Cell::new(0),
            stop,
            node: OnceCell::new(),
            web: OnceCell::new(),
            runtime: threads()?,
        })
    }

    pub(crate) fn at_mirror(self, mirror: AnswerAsk) -> Self {
        Self {
            routes: Vec::new(),
            mirror: Some(mirror),
            ..self
        }
    }

    /// Returns the answer of the first route that has one. A refusal is an error.
    pub fn ask(&self, ask: Ask) -> Result<Answer, DeliveryError> {
        let answer = match &self.mirror {
            Some(mirror) => mirror(ask)?,
            None => self.ask_server(ask)?,
        };
        if let Answer::Leaf {
            proof: Some(proof), ..
        } = &answer
        {
            self.proof.set(Some(proof.to_vec()));
        }
        Ok(answer)
    }

    pub(crate) fn take_proof(&self) -> Option<Vec<u8>> {
        self.proof.take()
    }

    /// Makes an error about the answer of a mirror blame that mirror, and not the server.
    #[must_use]
    pub fn attribute(&self, error: DeliveryError) -> DeliveryError {
        match error {
            _ if self.is_at_server() => error,
            DeliveryError::Invalid(what) => MirrorError::Invalid(what).into(),
            DeliveryError::Refused(Refusal::Damaged) => {
                MirrorError::Invalid("a delivery with missing or damaged blocks").into()
            }
            DeliveryError::Refused(_) => {
                MirrorError::Lacks("the newest delivery, or a file that the log names").into()
            }
            error => error,
        }
    }

    fn ask_server(&self, ask: Ask) -> Result<Answer, DeliveryError> {
        let request = Request {
            tenant: self.tenant.clone(),
            log: self.origin.clone(),
            node: self.key.public().to_peer_id().to_string(),
            ask,
        };
        let request = request.sign(&self.key);
        for delay in Backoff::new(BUSY_DELAY_MIN, BUSY_DELAY_MAX).take(BUSY_RETRIES_MAX) {
            match self.ask_routes(&request) {
                Err(DeliveryError::Refused(Refusal::Busy)) => thread::sleep(delay),
                answer => return answer,
            }
        }
        self.ask_routes(&request)
    }

    /// Sends a request whose answer has no content.
    pub fn tell(&self, ask: Ask) -> Result<(), DeliveryError> {
        match self.ask(ask)? {
            Answer::Done => Ok(()),
            _ => Err(unexpected()),
        }
    }

    /// Returns true if the answers come from the operator, and not from a mirror.
    #[must_use]
    pub fn is_at_server(&self) -> bool {
        self.mirror.is_none()
    }

    /// Returns true if the server must send a block or file that the home has, before the home may pass it on.
    pub(crate) fn must_bring(&self, cid: &Cid) -> Result<bool, DeliveryError> {
        Ok(self.has_guests
            && self.is_at_server()
            && !self.brought.borrow_mut().all()?.contains(cid))
    }

    /// Records verified blocks or files. Those of a mirror do not count: it can have more than the operator.
    pub(crate) fn note_brought(&self, cids: &[Cid]) -> Result<(), DeliveryError> {
        if self.is_at_server() {
            self.brought.borrow_mut().add(cids)?;
        }
        Ok(())
    }

    /// Returns true if the last answer may have come from one of these addresses.
    #[must_use]
    pub fn uses_any_of(&self, addresses: &[Address]) -> bool {
        let route = self.routes.get(self.preferred.get());
        addresses.iter().any(|address| match (route, address) {
            (Some(Route::Peer(own)), Address::Peer(address)) => own.contains(address),
            (Some(Route::Web(own)), Address::Web(url)) => own == url,
            _ => false,
        })
    }

    fn ask_routes(&self, request: &[u8]) -> Result<Answer, DeliveryError> {
        let (count, first) = (self.routes.len(), self.preferred.get());
        let mut reasons = Vec::new();
        let mut refused = None;
        for position in (first..count).chain(0..first) {
            let answer = self.send(&self.routes[position], request)?;
            let parse = |bytes: Vec<u8>| Answer::parse(&bytes).ok_or("not a server".into());
            match answer.and_then(parse) {
                // An address such as 127.0.0.1 can lead to another server.
                Ok(Answer::Refused(Refusal::Unknown)) => {
                    refused = refused.or(Some(Refusal::Unknown))
                }
                // The home of the tenant may have moved to the server at another address.
                Ok(Answer::Refused(Refusal::Failed)) => refused = Some(Refusal::Failed),
                Ok(answer) => {
                    self.preferred.set(position);
                    return match answer {
                        Answer::Refused(refusal) => Err(refusal.into()),
                        answer => Ok(answer),
                    };
                }
                Err(cause) => reasons.push(self.routes[position].describe(&*cause)),
            }
        }
        Err(match refused {
            Some(refusal) => refusal.into(),
            None => DeliveryError::Unreachable(reasons.join("; ")),
        })
    }

    /// The inner error concerns only this route.
    fn send(&self, route: &Route, request: &[u8]) -> Result<Result<Vec<u8>, Cause>, DeliveryError> {
        let sent = async {
            match route {
                Route::Peer(addresses) => {
                    let (node, peer) = (self.node().await?, peer_of(&addresses[0])?);
                    Ok(node.ask_server(peer, addresses, request).await?)
                }
                Route::Web(url) => self.post(url, request).await,
            }
        };
        let stopped = async {
            while !self.stop.load(Ordering::Relaxed) {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        };
        self.runtime.block_on(async {
            tokio::select! {
                biased;
                () = stopped => Err(DeliveryError::Interrupted),
                answer = sent => Ok(answer),
            }
        })
    }

    async fn node(&self) -> Result<&Handle, StartError> {
        if let Some(node) = self.node.get() {
            return Ok(node);
        }
        let (node, _) = start_node(&Keypair::generate_ed25519(), Listen::Nowhere).await?;
        Ok(self.node.get_or_init(|| node))
    }

    async fn post(&self, server: &Url, request: &[u8]) -> Result<Vec<u8>, Cause> {
        let client = match self.web.get() {
            Some(client) => client,
            None => {
                let client = http::client()?;
                self.web.get_or_init(|| client)
            }
        };
        http::post(client, server, request).await
    }
}

impl Route {
    /// Returns the routes over libp2p first.
    fn all_of(addresses: Vec<Address>) -> Vec<Self> {
        let mut peer = Vec::new();
        let mut web = Vec::new();
        for address in addresses {
            match address {
                Address::Peer(address) => peer.push(address),
                Address::Web(url) => web.push(Self::Web(url)),
            }
        }
        let peers = peer.chunk_by(|a, b| peer_of(a).ok() == peer_of(b).ok());
        peers
            .map(|same| Self::Peer(same.to_vec()))
            .chain(web)
            .collect()
    }

    fn describe(&self, error: &(dyn Error + 'static)) -> String {
        let causes = iter::successors(Some(error), |&error| error.source());
        let cause = causes.last().unwrap_or(error).to_string();
        let cause = cause.split(" (os error ").next().unwrap_or_default();
        printable(&match self {
            // The reason names the addresses.
            Self::Peer(_) => cause.to_owned(),
            Self::Web(url) => format!("{cause} at {}", Address::Web(url.clone())),
        })
    }
}

pub(crate) fn unexpected() -> DeliveryError {
    DeliveryError::Invalid("the answer to another request")
}
