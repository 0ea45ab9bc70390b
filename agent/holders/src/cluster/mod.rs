//! Client for the REST API of IPFS Cluster, with limits for size and time.
//!
//! The API takes blocks and pins, and reports which peers have them. It returns no blocks.

pub mod answer;

use std::{
    io,
    sync::{Arc, atomic::AtomicBool},
};

use bytes::Bytes;
use cid::Cid;
use libp2p::{Multiaddr, PeerId, futures::stream};
use network::web::{self, Cause, LastProgress, WaitError};
use reqwest::{Body, Client, Method, RequestBuilder, Url, header::CONTENT_TYPE};
use tokio::runtime::Runtime;

use self::answer::{Pin, Replicas};
use crate::{
    kubo::{Credentials, form::Boundary},
    meter::Meter,
};

/// Maximum size of an answer in bytes: the list of a thousand peers.
const ANSWER_SIZE_MAX: usize = 64 << 20;
/// Number of bytes to send at once.
const PART_SIZE: usize = 64 << 10;

#[derive(Debug, thiserror::Error)]
pub enum ClusterError {
    /// No threads, or no random numbers.
    #[error("cannot start the HTTP client")]
    Client(#[source] Cause),
    #[error("cannot reach the cluster")]
    Unreachable(#[source] Cause),
    #[error("the cluster denies access (HTTP status {status})")]
    Refused { status: u16 },
    #[error("the cluster reports an error: {message} (HTTP status {status})")]
    Reported { status: u16, message: String },
    #[error("the answer of the cluster is invalid: {0}")]
    Malformed(String),
    #[error("the cluster has {} of {} required replicas{}", .0.pinned, .0.required, crate::pinning::suffix(&.0.error))]
    TooFew(Replicas),
    #[error("interrupted")]
    Interrupted,
}

/// Connection to one peer of a cluster. All methods block the thread.
#[derive(Debug)]
pub(crate) struct Cluster {
    url: Url,
    credentials: Option<Credentials>,
    client: Client,
    runtime: &'static Runtime,
    stop: Arc<AtomicBool>,
}

impl Cluster {
    /// Prepares requests. Setting `stop` interrupts them.
    pub(crate) fn open(
        url: Url,
        credentials: Option<Credentials>,
        stop: Arc<AtomicBool>,
    ) -> Result<Self, ClusterError> {
        let runtime = web::runtime();
        let client = web::client().build();
        Ok(Self {
            url,
            credentials,
            client: client.map_err(|error| ClusterError::Client(Box::new(error)))?,
            runtime: runtime.map_err(|error| ClusterError::Client(Box::new(error)))?,
            stop,
        })
    }

    /// Returns the addresses of the Kubo nodes of all peers.
    pub(crate) fn daemon_addresses(&self) -> Result<Vec<Multiaddr>, ClusterError> {
        let json = self.send(self.request(Method::GET, &["peers"]))?;
        answer::daemon_addresses(&json).map_err(ClusterError::Malformed)
    }

    /// Returns the entry of a root in the pinset.
    pub(crate) fn find(&self, root: &Cid) -> Result<Option<Pin>, ClusterError> {
        let request = self.request(Method::GET, &["allocations", &root.to_string()]);
        let json = match self.send(request) {
            Err(ClusterError::Reported { status: 404, .. }) => return Ok(None),
            json => json?,
        };
        let pin = Pin::parse(&json, root);
        pin.map(Some).map_err(ClusterError::Malformed)
    }

    /// Makes each peer ask its Kubo node for a pin.
    pub(crate) fn replicas(&self, pin: &Pin) -> Result<Replicas, ClusterError> {
        let json = self.send(self.request(Method::GET, &["pins", &pin.root.to_string()]))?;
        Replicas::parse(&json, pin).map_err(ClusterError::Malformed)
    }

    /// Adds a pin, or replaces it and its failed peers. Its allocations are only a preference. For factors of 0, the
    /// cluster uses its own.
    pub(crate) fn pin(&self, wanted: &Pin) -> Result<Pin, ClusterError> {
        let (min, max) = wanted.factors;
        let request = self
            .request(Method::POST, &["pins", &wanted.root.to_string()])
            .query(&[("name", &wanted.name)])
            .query(&[("replication-min", min), ("replication-max", max)])
            .query(&preferred(&wanted.allocations));
        Pin::parse(&self.send(request)?, &wanted.root).map_err(ClusterError::Malformed)
    }

    /// Makes the peers that failed to pin a root try again.
    pub(crate) fn recover(&self, root: &Cid) -> Result<(), ClusterError> {
        let path = ["pins", &root.to_string(), "recover"];
        self.send(self.request(Method::POST, &path)).map(drop)
    }

    pub(crate) fn unpin(&self, root: &Cid) -> Result<(), ClusterError> {
        let request = self.request(Method::DELETE, &["pins", &root.to_string()]);
        self.send(request).map(drop)
    }

    /// Sends a CAR with some blocks of `root`, preferably to `peers`, and pins nothing. Returns the peers that got it.
    pub(crate) fn add(
        &self,
        root: &Cid,
        car: Vec<u8>,
        peers: &[PeerId],
        meter: &Meter,
    ) -> Result<Vec<PeerId>, ClusterError> {
        let boundary = Boundary::random().map_err(|error| ClusterError::Client(Box::new(error)))?;
        let car = Bytes::from(car);
        let parts: Vec<Bytes> = [boundary.head().into()]
            .into_iter()
            .chain(car.chunks(PART_SIZE).map(|part| car.slice_ref(part)))
            .chain([boundary.tail().into()])
            .collect();
        let body = stream::unfold(
            (parts.into_iter(), meter.clone()),
            |(mut parts, meter)| async {
                let part = parts.next()?;
                while let Err(pause) = meter.take(part.len()) {
                    tokio::time::sleep(pause).await;
                }
                Some((Ok::<_, io::Error>(part), (parts, meter)))
            },
        );
        // A streamed answer would report errors only in a trailer, which proxies drop.
        let options = [("no-pin", true), ("stream-channels", false)];
        let request = self
            .request(Method::POST, &["add"])
            .query(&[("format", "car")])
            .query(&options)
            .query(&preferred(peers))
            .header(CONTENT_TYPE, boundary.content_type())
            .body(Body::wrap_stream(body));
        meter.last_progress.update();
        let json = self.send_with(request, &meter.last_progress)?;
        answer::receivers(&json, root).map_err(ClusterError::Malformed)
    }

    fn request(&self, method: Method, path: &[&str]) -> RequestBuilder {
        let mut url = self.url.clone();
        url.path_segments_mut()
            .expect("an HTTP URL has a path")
            .pop_if_empty()
            .extend(path);
        let request = self.client.request(method, url);
        match &self.credentials {
            Some(credentials) => credentials.authorize(request),
            None => request,
        }
    }

    fn send(&self, request: RequestBuilder) -> Result<Vec<u8>, ClusterError> {
        self.send_with(request, &LastProgress::default())
    }

    /// Sends a request, and returns the body of a successful answer.
    fn send_with(
        &self,
        request: RequestBuilder,
        last_progress: &LastProgress,
    ) -> Result<Vec<u8>, ClusterError> {
        let broken = |error: reqwest::Error| ClusterError::Unreachable(error.without_url().into());
        // The answer counts as no progress, so that a server cannot drag it out.
        let exchange = async {
            let mut response = request.send().await.map_err(broken)?;
            let mut body = Vec::new();
            while let Some(part) = response.chunk().await.map_err(broken)? {
                if body.len() + part.len() > ANSWER_SIZE_MAX {
                    let what = format!("longer than {ANSWER_SIZE_MAX} bytes");
                    return Err(ClusterError::Malformed(what));
                }
                body.extend_from_slice(&part);
            }
            Ok((response.status().as_u16(), body))
        };
        let waited = web::wait_unless_stalled(&self.stop, last_progress, exchange);
        match self.runtime.block_on(waited)?? {
            (200..300, body) => Ok(body),
            (status @ (401 | 403), _) => Err(ClusterError::Refused { status }),
            (status, body) => Err(match answer::message(&body) {
                Some(message) => ClusterError::Reported { status, message },
                None => ClusterError::Malformed(format!("HTTP status {status}")),
            }),
        }
    }
}

impl From<WaitError> for ClusterError {
    fn from(error: WaitError) -> Self {
        match error {
            WaitError::Interrupted => Self::Interrupted,
            WaitError::Stalled(after) => {
                Self::Unreachable(format!("no progress for {} s", after.as_secs()).into())
            }
        }
    }
}

/// Returns the query that asks the cluster to choose these peers first.
fn preferred(peers: &[PeerId]) -> [(&'static str, String); 1] {
    let peers: Vec<String> = peers.iter().map(ToString::to_string).collect();
    [("user-allocations", peers.join(","))]
}
