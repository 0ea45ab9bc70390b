//! Trustless gateway: serves blocks and CARs of public snapshots over HTTP.
//!
//! The gateway only serves content that clients can verify. It answers requests for private blocks as if the
//! blocks did not exist. Blocks are verified before they are sent, and a CAR with a damaged block is aborted.

mod car;
mod cors;

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use car::{CarFailure, Walk};
use cid::Cid;
use http_body_util::{BodyExt, StreamBody};
use hyper::{
    Method, Request, Response, StatusCode, Version,
    body::{Body as _, Frame, Incoming},
    header::{self, HeaderName},
};
use libp2p::futures::stream;
use network::{node::Budget, shared_blocks::SharedBlocks};
use protocol::{
    block::HASH_IDENTITY,
    gateway::{CarRequest, GatewayRequest, MEDIA_RAW, PREFIX, Refusal},
};
use tokio::{
    sync::Semaphore,
    task::spawn_blocking,
    time::{Instant, sleep_until, timeout},
};

use super::{
    connections::{Busy, Download},
    limits::{
        BLOCK_BYTES_MAX, BLOCK_BYTES_TIMEOUT, BLOCK_RATE_TIMEOUT, CAR_RATE_TIMEOUT, CAR_STEP_SIZE,
        READS_MAX,
    },
    quota::Quota,
    responses::{Body, BodyError, IMMUTABLE, SentBytes, error_response, matches_etag, set, whole},
};

const MEDIA_CAR_SERVED: &str = "application/vnd.ipld.car; version=1; order=dfs; dups=n";
/// Unit in bytes in which memory for blocks is counted.
const UNIT: usize = 1 << 10;
const X_IPFS_PATH: HeaderName = HeaderName::from_static("x-ipfs-path");

const BUSY: Refusal = Refusal {
    status: 503,
    reason: "too many downloads",
};

/// Gateway with its resource limits.
#[derive(Debug)]
pub(super) struct Gateway {
    shared_blocks: Arc<SharedBlocks>,
    upload: Budget,
    reads: Arc<Semaphore>,
    /// Memory for blocks, in units of [`UNIT`].
    memory: Arc<Quota>,
}

/// Running CAR download.
struct CarDownload {
    gateway: Arc<Gateway>,
    walk: Walk,
    busy: Arc<Busy>,
    _download: Download,
}

impl Gateway {
    pub(super) fn new(shared_blocks: Arc<SharedBlocks>, upload: Budget) -> Self {
        Self {
            shared_blocks,
            upload,
            reads: Arc::new(Semaphore::new(READS_MAX)),
            memory: Quota::new(BLOCK_BYTES_MAX / UNIT),
        }
    }

    /// Answers a request for a path below `/ipfs/` or `/ipns/`.
    pub(super) async fn answer(
        self: &Arc<Self>,
        asked: &Request<Incoming>,
        busy: Busy,
    ) -> Response<Body> {
        let answer = match *asked.method() {
            Method::GET | Method::HEAD => self.respond(asked, busy).await,
            Method::OPTIONS => Ok(cors::preflight()),
            _ => Err(super::WRONG_METHOD),
        };
        let mut answer = answer.unwrap_or_else(|refusal| {
            let only_cached = asked
                .headers()
                .get_all(header::CACHE_CONTROL)
                .iter()
                .any(|value| value.as_bytes() == b"only-if-cached");
            error_response(match refusal.status {
                404 if only_cached => Refusal {
                    status: 412,
                    ..refusal
                },
                _ => refusal,
            })
        });
        if answer.status() == super::WRONG_METHOD.status {
            set(&mut answer, header::ALLOW, cors::METHODS);
        }
        cors::allow_reading(&mut answer);
        answer
    }

    async fn respond(
        self: &Arc<Self>,
        asked: &Request<Incoming>,
        busy: Busy,
    ) -> Result<Response<Body>, Refusal> {
        if !asked.uri().path().starts_with(PREFIX) {
            return Err(Refusal {
                status: 501,
                reason: "IPNS names are not supported",
            });
        }
        if !asked.body().is_end_stream() {
            return Err(Refusal {
                status: 400,
                reason: "the request must not have a body",
            });
        }
        let accept = asked.headers().get_all(header::ACCEPT).iter();
        let accept: Vec<&str> = accept.filter_map(|value| value.to_str().ok()).collect();
        let ask = GatewayRequest::parse(asked.uri().path(), asked.uri().query(), &accept)?;
        match &ask {
            GatewayRequest::Raw(cid) => self.raw(asked, &ask, cid, busy).await,
            GatewayRequest::Car(_) if asked.version() < Version::HTTP_11 => Err(Refusal {
                status: 505,
                reason: "CARs require HTTP/1.1, so that clients can detect an incomplete download",
            }),
            GatewayRequest::Car(car) => self.car(asked, &ask, car, busy).await,
        }
    }

    /// Waits for the upload rate limit, and counts the bytes. Fails if this takes longer than `patience`.
    async fn draw(&self, bytes: u64, patience: Duration) -> Result<(), Refusal> {
        let deadline = Instant::now() + patience;
        let mut upload = self.upload.clone();
        while let Err(wait) = upload.check() {
            let at = Instant::now() + wait;
            if at > deadline {
                return Err(BUSY);
            }
            sleep_until(at).await;
        }
        upload.draw(bytes);
        Ok(())
    }

    /// Reads from the store on a blocking thread.
    async fn reading<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Refusal> {
        let turn = self.reads.clone().acquire_owned().await;
        let turn = turn.expect("it is never closed");
        // Move the permit into the thread, which continues if the client disconnects.
        let done = spawn_blocking(move || (work(), turn)).await;
        done.map(|(done, _)| done).map_err(|error| {
            tracing::error!(%error, "a read for the gateway failed");
            car::UNREADABLE
        })
    }

    async fn raw(
        &self,
        asked: &Request<Incoming>,
        ask: &GatewayRequest,
        cid: &Cid,
        busy: Busy,
    ) -> Result<Response<Body>, Refusal> {
        let size = self.size(*cid).await?.ok_or(Refusal::NOT_FOUND)?;
        let etag = format!("\"{cid}.raw\"");
        let mut answer = served(asked, ask, &etag);
        if matches_etag(asked.headers(), &etag) {
            *answer.status_mut() = StatusCode::NOT_MODIFIED;
            return Ok(answer);
        }
        set(&mut answer, header::CONTENT_TYPE, MEDIA_RAW);
        attach(&mut answer, &format!("{cid}.bin"));
        set(&mut answer, header::CONTENT_LENGTH, &size.to_string());
        if asked.method() == Method::HEAD || size == 0 {
            return Ok(answer);
        }
        let units = usize::try_from(size.div_ceil(UNIT as u64)).map_err(|_| car::UNREADABLE)?;
        let room = self.memory.take(busy.network(), units);
        let memory = timeout(BLOCK_BYTES_TIMEOUT, room).await.map_err(|_| BUSY)?;
        self.draw(size, BLOCK_RATE_TIMEOUT).await?;
        let (shared_blocks, wanted) = (self.shared_blocks.clone(), *cid);
        let block = self
            .reading(move || shared_blocks.public_blocks().load(&wanted))
            .await?;
        let block = block.map_err(|error| {
            tracing::error!(%cid, %error, "cannot read a block");
            car::UNREADABLE
        })?;
        let held = SentBytes {
            bytes: block.ok_or(Refusal::NOT_FOUND)?.into_bytes(),
            _busy: Arc::new(busy),
            _share: Some(memory),
        };
        *answer.body_mut() = whole(Bytes::from_owner(held));
        Ok(answer)
    }

    /// Returns the size of a public block.
    async fn size(&self, cid: Cid) -> Result<Option<u64>, Refusal> {
        if cid.hash().code() == HASH_IDENTITY {
            // Clients request the empty identity CID to detect gateways.
            return Ok((cid.hash().size() == 0).then_some(0));
        }
        let shared_blocks = self.shared_blocks.clone();
        let size = self
            .reading(move || shared_blocks.public_blocks().size(&cid))
            .await?;
        size.map_err(|error| {
            tracing::error!(%cid, %error, "cannot look up a block");
            car::UNREADABLE
        })
    }

    async fn car(
        self: &Arc<Self>,
        asked: &Request<Incoming>,
        ask: &GatewayRequest,
        car: &CarRequest,
        busy: Busy,
    ) -> Result<Response<Body>, Refusal> {
        let download = busy.begin_download().ok_or(BUSY)?;
        let (shared_blocks, wanted) = (self.shared_blocks.clone(), car.clone());
        let walk = self
            .reading(move || Walk::begin(&shared_blocks, &wanted))
            .await??;
        let hash = blake3::hash(ask.target().as_bytes()).to_hex();
        let etag = format!("W/\"{}.{}.car\"", car.scope.name(), &hash[..32]);
        let mut answer = served(asked, ask, &etag);
        if matches_etag(asked.headers(), &etag) {
            *answer.status_mut() = StatusCode::NOT_MODIFIED;
            return Ok(answer);
        }
        set(&mut answer, header::CONTENT_TYPE, MEDIA_CAR_SERVED);
        attach(&mut answer, &format!("{}.car", car.root));
        if asked.method() == Method::HEAD {
            return Ok(answer);
        }
        let sending = CarDownload {
            gateway: self.clone(),
            walk,
            busy: Arc::new(busy),
            _download: download,
        };
        let steps = stream::unfold(Some(sending), |sending| async {
            let (step, sending) = sending?.step().await;
            step.map(|step| (step.map(Frame::data), sending))
        });
        *answer.body_mut() = StreamBody::new(steps).boxed_unsync();
        Ok(answer)
    }
}

impl CarDownload {
    /// Returns the next bytes, or `None` at the end, with the state for the following step.
    async fn step(mut self) -> (Option<Result<Bytes, BodyError>>, Option<Self>) {
        let upload = self.gateway.upload.clone();
        let drawn = CAR_STEP_SIZE as u64;
        if self.gateway.draw(drawn, CAR_RATE_TIMEOUT).await.is_err() {
            tracing::warn!("aborted a CAR download: the upload rate limit allows no data");
            return (
                Some(Err("the upload rate limit allows no data".into())),
                None,
            );
        }
        let mut walk = self.walk;
        let work = move || {
            let step = walk.step();
            (walk, step)
        };
        let Ok((walk, step)) = self.gateway.reading(work).await else {
            return (Some(Err("a read failed".into())), None);
        };
        self.walk = walk;
        upload.refund(drawn);
        upload.draw(step.as_ref().map_or(0, |bytes| bytes.len() as u64));
        match step {
            Ok(bytes) if bytes.is_empty() => (None, None),
            Ok(bytes) => {
                let held = SentBytes {
                    bytes,
                    _busy: self.busy.clone(),
                    _share: None,
                };
                (Some(Ok(Bytes::from_owner(held))), Some(self))
            }
            Err(failure) => {
                tell(&failure);
                (Some(Err(failure.into())), None)
            }
        }
    }
}

fn tell(failure: &CarFailure) {
    let cause = std::error::Error::source(failure).map(ToString::to_string);
    tracing::error!(%failure, cause, "aborted a CAR download");
}

/// Returns a response without a body, with the common headers.
fn served(asked: &Request<Incoming>, ask: &GatewayRequest, etag: &str) -> Response<Body> {
    let mut answer = Response::new(whole(Bytes::new()));
    set(&mut answer, header::ETAG, etag);
    set(&mut answer, header::CACHE_CONTROL, IMMUTABLE);
    set(&mut answer, header::VARY, "Accept");
    set(&mut answer, header::ACCEPT_RANGES, "none");
    set(&mut answer, header::X_CONTENT_TYPE_OPTIONS, "nosniff");
    set(&mut answer, X_IPFS_PATH, asked.uri().path());
    let query = asked.uri().query().unwrap_or_default();
    if !query.split('&').any(|part| part.starts_with("format=")) {
        set(&mut answer, header::CONTENT_LOCATION, &ask.target());
    }
    answer
}

fn attach(answer: &mut Response<Body>, name: &str) {
    let value = format!("attachment; filename=\"{name}\"");
    set(answer, header::CONTENT_DISPOSITION, &value);
}
