//! HTTP client of `object_store`: that of the rest of the program, with a limit for the rate and for the size of answers.

use std::sync::{
    Arc, Mutex,
    atomic::{AtomicU64, Ordering},
};

use async_trait::async_trait;
use bytes::Bytes;
use futures_util::{Stream, stream};
use http::header::{CONTENT_LENGTH, DATE};
use http_body_util::BodyExt;
use jiff::fmt::rfc2822::DateTimeParser;
use object_store::{
    ClientOptions,
    client::{
        HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService,
    },
};
use snapshot::clock;

use super::READ_SIZE_MAX;
use crate::meter::{Meter, SLICE_SIZE};

/// Number of received bytes that count as progress, so that a server cannot keep a request open with single bytes.
const PROGRESS_SIZE_MIN: usize = 16 << 10;

#[derive(Clone, Debug)]
pub(super) struct Transport {
    client: reqwest::Client,
    meter: Meter,
    skew_minutes: Arc<AtomicU64>,
    region: Arc<Mutex<Option<String>>>,
}

impl Transport {
    pub(super) fn new(meter: Meter) -> reqwest::Result<Self> {
        Ok(Self {
            client: network::web::client().build()?,
            meter,
            skew_minutes: Arc::default(),
            region: Arc::default(),
        })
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

    async fn receive(&self, mut response: reqwest::Response) -> Result<HttpResponse, HttpError> {
        let status = response.status();
        if status.is_redirection() || status == http::StatusCode::BAD_REQUEST {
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
        let mut received = HttpResponse::new(Bytes::from(body).into());
        *received.status_mut() = response.status();
        *received.headers_mut() = std::mem::take(response.headers_mut());
        Ok(received)
    }
}

#[async_trait]
impl HttpService for Transport {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let (parts, body) = request.into_parts();
        let bytes = body.collect().await?.to_bytes();
        let mut request = self
            .client
            .request(parts.method, parts.uri.to_string())
            .headers(parts.headers)
            .build()
            .map_err(http_error)?;
        if !bytes.is_empty() {
            request
                .headers_mut()
                .insert(CONTENT_LENGTH, bytes.len().into());
            *request.body_mut() = Some(reqwest::Body::wrap_stream(metered(
                bytes,
                self.meter.clone(),
            )));
        }
        self.receive(self.client.execute(request).await.map_err(http_error)?)
            .await
    }
}

impl HttpConnector for Transport {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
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
    // All requests of this program can be repeated, so every failure gets a kind that `object_store` retries.
    let kind = match error.is_connect() {
        true => HttpErrorKind::Connect,
        false => HttpErrorKind::Request,
    };
    HttpError::new(kind, error.without_url())
}
