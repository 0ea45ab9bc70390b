//! Client of a pinning service: creates, checks and removes requests.

use std::{
    path::{Path, PathBuf},
    sync::{Arc, atomic::AtomicBool},
    time::{Duration, Instant},
};

use cid::Cid;
use libp2p_identity::PeerId;
use network::{
    retry::Backoff,
    web::{self, LastProgress, WaitError, printable},
};
use reqwest::{Client, Method, StatusCode};
use secrecy::{ExposeSecret, SecretString};
use serde::de::DeserializeOwned;
use snapshot::keys::secret_file;
use tokio::runtime::Runtime;

use super::{
    PinRequest, PinStatus, PinningError, Service, ServiceName, delegates, pin_name,
    schema::{Failure, Pin, RESULTS_MAX, UnverifiedResults, UnverifiedStatus},
    services,
};

/// Timeout for a response.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum size of a response in bytes: a thousand results of 16 KiB, with a hundred delegates each.
const ANSWER_SIZE_MAX: usize = 16 << 20;
/// Maximum number of pages in a list.
const PAGES_MAX: usize = 100;
/// Delay before the first status check. It doubles with each further check.
const POLL_INTERVAL_MIN: Duration = Duration::from_millis(500);
/// Maximum delay between status checks.
const POLL_INTERVAL_MAX: Duration = Duration::from_secs(30);

/// Connection to a pinning service. All methods block the thread.
#[derive(Debug)]
pub struct PinningService {
    service: Service,
    home: PathBuf,
    token: SecretString,
    client: Client,
    runtime: &'static Runtime,
    stop: Arc<AtomicBool>,
}

/// Parameters of an HTTP request.
struct Call<'a> {
    method: Method,
    path: &'a [&'a str],
    query: Vec<(&'a str, String)>,
    pin: Option<Pin<'a>>,
}

impl<'a> Call<'a> {
    fn new(method: Method, path: &'a [&'a str]) -> Self {
        Self {
            method,
            path,
            query: Vec::new(),
            pin: None,
        }
    }
}

impl PinningService {
    /// Prepares requests to a configured service. Setting `stop` interrupts all waiting requests.
    ///
    /// # Errors
    /// The service is not configured, or its token cannot be read.
    pub fn open(
        home: &Path,
        name: &ServiceName,
        stop: Arc<AtomicBool>,
    ) -> Result<Self, PinningError> {
        let service = services::find(home, name)?;
        let token = secret_file::read(&service.token_file).map_err(|cause| {
            let name = name.clone();
            PinningError::Token { name, cause }
        })?;
        let runtime = web::runtime();
        let client = web::client().timeout(RESPONSE_TIMEOUT).build();
        Ok(Self {
            service,
            home: home.to_owned(),
            token,
            client: client.map_err(|error| PinningError::Client(Box::new(error)))?,
            runtime: runtime.map_err(|error| PinningError::Client(Box::new(error)))?,
            stop,
        })
    }

    /// Checks that the service is reachable and accepts the token.
    pub fn check(&self) -> Result<(), PinningError> {
        let mut call = Call::new(Method::GET, &["pins"]);
        call.query.push(("limit", "1".to_owned()));
        let _: UnverifiedResults = self.runtime.block_on(self.request_json(call))?;
        Ok(())
    }

    /// Requests a pin for a snapshot, unless this home has already requested it. Replaces a failed request.
    ///
    /// # Errors
    /// The service refuses or fails.
    pub fn request_pin(
        &self,
        root: &Cid,
        home: &PeerId,
        origins: &[String],
    ) -> Result<PinRequest, PinningError> {
        let earlier = self.requests(home, Some(root))?;
        let stands = |request: &&PinRequest| request.status != PinStatus::Failed;
        let request = match (earlier.iter().find(stands), earlier.first()) {
            (Some(request), _) => request.clone(),
            (None, failed) => self.post(root, home, origins, failed)?,
        };
        tracing::debug!(service = %self.service.name, id = %request.id, status = %request.status, "requested a pin");
        Ok(request)
    }

    /// Waits up to `wait` for the completion of a request, and lets the running agent dial its delegates. If `wait` is zero,
    /// only dials.
    ///
    /// # Errors
    /// The service fails, or does not finish in time. In the last case, the request remains and a second run continues with it.
    pub fn wait(
        &self,
        root: &Cid,
        request: PinRequest,
        wait: Duration,
    ) -> Result<PinRequest, PinningError> {
        let request = self.runtime.block_on(self.wait_for(root, request, wait))?;
        match request.status {
            PinStatus::Pinned => Ok(request),
            PinStatus::Queued | PinStatus::Pinning if wait.is_zero() => Ok(request),
            PinStatus::Failed => Err(PinningError::Failed {
                name: self.name(),
                root: *root,
                details: request.details,
            }),
            status => Err(PinningError::NotYet {
                name: self.name(),
                root: *root,
                status,
                details: request.details,
                after: wait,
            }),
        }
    }

    /// Returns the requests of this home, for one root or for all, the latest first.
    ///
    /// # Errors
    /// The service fails, or its response violates the API.
    pub fn requests(
        &self,
        home: &PeerId,
        root: Option<&Cid>,
    ) -> Result<Vec<PinRequest>, PinningError> {
        let name = pin_name(home);
        let mut found: Vec<PinRequest> = Vec::new();
        let mut before: Option<PinRequest> = None;
        for _ in 0..PAGES_MAX {
            let mut call = Call::new(Method::GET, &["pins"]);
            call.query = vec![
                ("name", name.clone()),
                ("match", "exact".to_owned()),
                ("status", "queued,pinning,pinned,failed".to_owned()),
                ("limit", RESULTS_MAX.to_string()),
            ];
            call.query
                .extend(root.map(|root| ("cid", root.to_string())));
            call.query
                .extend(before.iter().map(|last| ("before", last.created.clone())));
            let page: UnverifiedResults = self.runtime.block_on(self.request_json(call))?;
            let is_last = page.count as usize <= page.results.len();
            if page.results.len() > RESULTS_MAX {
                return Err(self.malformed(format!("more than {RESULTS_MAX} results")));
            }
            let page = page.results.into_iter().map(|result| self.verify(result));
            let page: Vec<PinRequest> = page.collect::<Result<_, _>>()?;
            let oldest = page.iter().min_by_key(|request| request.at).cloned();
            let Some(oldest) = oldest else {
                return Ok(found);
            };
            if before.is_some_and(|before| oldest.at >= before.at) {
                return Err(self.malformed("an endless list".to_owned()));
            }
            // The service may ignore the filter.
            let is_ours = |request: &PinRequest| {
                request.name.as_ref() == Some(&name) && root.is_none_or(|root| request.cid == *root)
            };
            found.extend(page.into_iter().filter(is_ours));
            if is_last {
                return Ok(found);
            }
            before = Some(oldest);
        }
        Err(self.malformed(format!("a list of more than {PAGES_MAX} pages")))
    }

    /// Removes all requests of this home for a root.
    ///
    /// # Errors
    /// There are no such requests, or the service fails.
    pub fn unpin(&self, root: &Cid, home: &PeerId) -> Result<(), PinningError> {
        let requests = self.requests(home, Some(root))?;
        if requests.is_empty() {
            return Err(PinningError::NotPinned {
                name: self.name(),
                root: *root,
            });
        }
        for request in requests {
            let path = ["pins", &request.id];
            let call = Call::new(Method::DELETE, &path);
            self.runtime.block_on(self.request(call))?;
        }
        Ok(())
    }

    fn post(
        &self,
        root: &Cid,
        home: &PeerId,
        origins: &[String],
        failed: Option<&PinRequest>,
    ) -> Result<PinRequest, PinningError> {
        let (cid, name) = (root.to_string(), pin_name(home));
        let mut path = vec!["pins"];
        path.extend(failed.map(|request| request.id.as_str()));
        let mut call = Call::new(Method::POST, &path);
        call.pin = Some(Pin {
            cid: &cid,
            name: &name,
            origins,
        });
        let status = self.runtime.block_on(self.request_json(call))?;
        let request = self.verify(status)?;
        self.check_root(root, request)
    }

    /// Checks the status of a request until it is finished or the time is over.
    async fn wait_for(
        &self,
        root: &Cid,
        mut request: PinRequest,
        wait: Duration,
    ) -> Result<PinRequest, PinningError> {
        let end = Instant::now() + wait;
        let mut backoff = Backoff::new(POLL_INTERVAL_MIN, POLL_INTERVAL_MAX);
        while matches!(request.status, PinStatus::Queued | PinStatus::Pinning) {
            // Each time, because idle connections close, and a request can be queued for long.
            delegates::dial(&self.home, &request);
            let left = end.saturating_duration_since(Instant::now());
            if left.is_zero() {
                break;
            }
            let last_progress = LastProgress::default();
            let sleep = tokio::time::sleep(backoff.next_delay().min(left));
            self.wait_unless_stalled(&last_progress, sleep).await?;
            let path = ["pins", &request.id];
            match self.request_json(Call::new(Method::GET, &path)).await {
                Ok(status) => {
                    let next = self.check_root(root, self.verify(status)?)?;
                    if next.id != request.id {
                        return Err(self.malformed("the status of another request".to_owned()));
                    }
                    request = next;
                }
                // The error may be temporary.
                Err(error) if error.is_passing() && Instant::now() < end => {
                    tracing::warn!(%error, "cannot check the status of a pin request: retrying");
                }
                Err(error) => return Err(error),
            }
        }
        Ok(request)
    }

    fn verify(&self, status: UnverifiedStatus) -> Result<PinRequest, PinningError> {
        status.verify().map_err(|what| self.malformed(what))
    }

    fn check_root(&self, root: &Cid, request: PinRequest) -> Result<PinRequest, PinningError> {
        if request.cid == *root {
            return Ok(request);
        }
        Err(PinningError::OtherCid {
            name: self.name(),
            root: *root,
            found: request.cid,
        })
    }

    fn name(&self) -> ServiceName {
        self.service.name.clone()
    }

    fn malformed(&self, what: String) -> PinningError {
        let name = self.name();
        PinningError::Malformed { name, what }
    }

    async fn request_json<T: DeserializeOwned>(&self, call: Call<'_>) -> Result<T, PinningError> {
        let json = self.request(call).await?;
        serde_json::from_slice(&json).map_err(|error| self.malformed(printable(&error.to_string())))
    }

    /// Sends a request, and returns the body of a successful response.
    async fn request(&self, call: Call<'_>) -> Result<Vec<u8>, PinningError> {
        let mut url = self.service.endpoint.clone();
        url.path_segments_mut()
            .expect("an HTTP URL has a path")
            .pop_if_empty()
            .extend(call.path);
        let mut request = self
            .client
            .request(call.method, url)
            .bearer_auth(self.token.expose_secret())
            .query(&call.query);
        if let Some(pin) = &call.pin {
            request = request.json(pin);
        }
        let unreachable = |error: reqwest::Error| PinningError::Unreachable {
            name: self.name(),
            cause: Box::new(error.without_url()),
        };
        let last_progress = LastProgress::default();
        let mut response = self
            .wait_unless_stalled(&last_progress, request.send())
            .await?
            .map_err(unreachable)?;
        let mut body = Vec::new();
        while let Some(part) = self
            .wait_unless_stalled(&last_progress, response.chunk())
            .await?
            .map_err(unreachable)?
        {
            if body.len() + part.len() > ANSWER_SIZE_MAX {
                return Err(self.malformed(format!("longer than {ANSWER_SIZE_MAX} bytes")));
            }
            body.extend_from_slice(&part);
        }
        self.check_status(response.status(), body)
    }

    fn check_status(&self, status: StatusCode, body: Vec<u8>) -> Result<Vec<u8>, PinningError> {
        let name = self.name();
        if status.is_success() {
            return Ok(body);
        }
        if status.is_redirection() {
            return Err(self.malformed("a redirect".to_owned()));
        }
        let status = status.as_u16();
        if matches!(status, 401 | 403) {
            return Err(PinningError::Refused { name, status });
        }
        let message = match serde_json::from_slice::<Failure>(&body) {
            Ok(Failure { error }) => match error.details {
                Some(details) => printable(&format!("{}: {details}", error.reason)),
                None => printable(&error.reason),
            },
            Err(_) => "unknown error".to_owned(),
        };
        Err(PinningError::Reported {
            name,
            status,
            message,
        })
    }

    async fn wait_unless_stalled<T>(
        &self,
        last_progress: &LastProgress,
        awaited: impl Future<Output = T>,
    ) -> Result<T, PinningError> {
        let waited = web::wait_unless_stalled(&self.stop, last_progress, awaited).await;
        waited.map_err(|error| match error {
            WaitError::Interrupted => PinningError::Interrupted,
            WaitError::Stalled(after) => PinningError::Unreachable {
                name: self.name(),
                cause: format!("no data for {} s", after.as_secs()).into(),
            },
        })
    }
}

impl PinningError {
    /// Returns true if a retry can succeed.
    fn is_passing(&self) -> bool {
        match self {
            Self::Unreachable { .. } => true,
            Self::Reported { status, .. } => *status == 429 || *status >= 500,
            _ => false,
        }
    }
}
