//! Sends all requests to a bucket: repeats them after passing errors, and limits the rate and the size of answers.

use std::{
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use async_trait::async_trait;
use bytes::Bytes;
use futures_util::{Stream, stream};
use http::{
    Response, StatusCode,
    header::{CONTENT_LENGTH, DATE, ETAG, RANGE},
    request::Parts,
};
use http_body_util::BodyExt;
use jiff::fmt::rfc2822::DateTimeParser;
use network::retry::Backoff;
use object_store::{
    ClientOptions,
    client::{
        HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService,
    },
};
use snapshot::clock;

use super::{
    READ_SIZE_MAX,
    status::Status,
    xml::{self, Root},
};
use crate::meter::{Meter, SLICE_SIZE};

/// Number of received bytes that count as progress, so that a server cannot keep a request open with single bytes.
const PROGRESS_SIZE_MIN: usize = 16 << 10;
/// Number of times that a failed request is repeated.
const RETRIES: usize = 5;
const FIRST_RETRY_DELAY: Duration = Duration::from_millis(100);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(2);
/// Age from which a request is not repeated, because its signature expires after 15 minutes.
const RETRY_AGE_MAX: Duration = Duration::from_secs(14 * 60);

#[derive(Clone, Debug)]
pub(super) struct Transport {
    client: reqwest::Client,
    meter: Meter,
    skew_minutes: Arc<AtomicU64>,
    region: Arc<Mutex<Option<String>>>,
}

impl Transport {
    pub(super) fn new(client: reqwest::Client, meter: Meter) -> Self {
        Self {
            client,
            meter,
            skew_minutes: Arc::default(),
            region: Arc::default(),
        }
    }

    /// Returns the difference between the time in the last answer and the clock of this machine.
    pub(super) fn skew_minutes(&self) -> u64 {
        self.skew_minutes.load(Ordering::Relaxed)
    }

    /// Returns the region of the bucket, if S3 has named it in a redirect or in the answer to a bad request.
    pub(super) fn region(&self) -> Option<String> {
        self.region
            .lock()
            .expect("no panic while it is held")
            .clone()
    }

    async fn attempt(&self, head: &Parts, body: &Bytes) -> Result<Response<Bytes>, HttpError> {
        let mut request = self
            .client
            .request(head.method.clone(), head.uri.to_string())
            .headers(head.headers.clone())
            .build()
            .map_err(http_error)?;
        if !body.is_empty() {
            request
                .headers_mut()
                .insert(CONTENT_LENGTH, body.len().into());
            let slices = metered(body.clone(), self.meter.clone());
            *request.body_mut() = Some(reqwest::Body::wrap_stream(slices));
        }
        let response = self.client.execute(request).await.map_err(http_error)?;
        let mut answer = self.receive(response).await?;
        // S3 can send the status before it knows the result. The content of an object, however, can be any text.
        let is_read = head.headers.contains_key(RANGE);
        if answer.status() != StatusCode::OK || (is_read && answer.headers().contains_key(ETAG)) {
            return Ok(answer);
        }
        let root = Root::of(answer.body());
        if root.as_ref().is_some_and(|root| root.name == "Error")
            && !refusal(&answer).name().is_empty()
        {
            *answer.status_mut() = StatusCode::INTERNAL_SERVER_ERROR;
        } else if !is_read
            && root.map_or_else(|| xml::is_begun(answer.body()), |root| !root.is_closed)
        {
            let cause = "the answer is incomplete".into();
            return Err(HttpError::new_boxed(HttpErrorKind::Request, cause));
        }
        Ok(answer)
    }

    async fn receive(&self, mut response: reqwest::Response) -> Result<Response<Bytes>, HttpError> {
        let status = response.status();
        if status.is_redirection() || status == StatusCode::BAD_REQUEST {
            let region = response.headers().get("x-amz-bucket-region");
            let region = region.and_then(|region| region.to_str().ok());
            *self.region.lock().expect("no panic while it is held") =
                region.map(network::web::printable);
        }
        let date = response.headers().get(DATE);
        if let Some(Ok(date)) =
            date.map(|date| DateTimeParser::new().parse_timestamp(date.as_bytes()))
        {
            let minutes = clock::now().duration_since(date).as_mins().unsigned_abs();
            self.skew_minutes.store(minutes, Ordering::Relaxed);
        }
        let expected = response.content_length().unwrap_or(0).min(READ_SIZE_MAX);
        let (mut body, mut counted) = (Vec::with_capacity(expected as usize), 0);
        while let Some(chunk) = response.chunk().await.map_err(http_error)? {
            if (body.len() + chunk.len()) as u64 > READ_SIZE_MAX {
                return Err(HttpError::new_boxed(
                    HttpErrorKind::Decode,
                    "the answer is too large".into(),
                ));
            }
            body.extend_from_slice(&chunk);
            if body.len() - counted >= PROGRESS_SIZE_MIN {
                counted = body.len();
                self.meter.last_progress.update();
            }
        }
        self.meter.last_progress.update();
        let mut received = Response::new(Bytes::from(body));
        *received.status_mut() = response.status();
        *received.headers_mut() = std::mem::take(response.headers_mut());
        Ok(received)
    }
}

#[async_trait]
impl HttpService for Transport {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let (head, body) = request.into_parts();
        let body = body.collect().await?.to_bytes();
        let started = Instant::now();
        let mut delays = Backoff::new(FIRST_RETRY_DELAY, RETRY_DELAY_MAX).take(RETRIES);
        loop {
            let answer = self.attempt(&head, &body).await;
            // All requests of this program can be repeated.
            let is_final = match &answer {
                Ok(answer) => answer.status().is_success() || refusal(answer).is_permanent(),
                Err(error) => is_too_large(error) || network::web::is_untrusted(error),
            };
            match delays.next() {
                Some(delay) if !is_final && started.elapsed() < RETRY_AGE_MAX => {
                    tokio::time::sleep(delay).await
                }
                _ => return Ok(answer?.map(Into::into)),
            }
        }
    }
}

impl HttpConnector for Transport {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

pub(super) fn is_too_large(error: &HttpError) -> bool {
    error.kind() == HttpErrorKind::Decode
}

fn refusal(answer: &Response<Bytes>) -> Status {
    Status::new(answer.status(), &String::from_utf8_lossy(answer.body()))
}

fn metered(bytes: Bytes, meter: Meter) -> impl Stream<Item = std::io::Result<Bytes>> {
    stream::unfold((bytes, meter), async |(mut rest, meter): (Bytes, Meter)| {
        if rest.is_empty() {
            return None;
        }
        let slice = rest.split_to(rest.len().min(SLICE_SIZE));
        while let Err(wait) = meter.take(slice.len()) {
            tokio::time::sleep(wait).await;
        }
        Some((Ok(slice), (rest, meter)))
    })
}

fn http_error(error: reqwest::Error) -> HttpError {
    HttpError::new(HttpErrorKind::Request, error.without_url())
}
