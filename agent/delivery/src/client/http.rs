//! Posts a request over HTTP, and repeats it if a proxy fails. A repeated request has no further effect.

use std::{io, time::Duration};

use network::{
    node::limits::ANSWER_SIZE_MAX,
    retry::Backoff,
    web::{self, Cause},
};
use reqwest::{Client, NoProxy, Proxy, Response, Url, header::RETRY_AFTER};
use tokio::time::{error::Elapsed, sleep, timeout};

use crate::format::wire::HTTP_PATH;

/// Maximum time without a byte from the server.
const SILENCE_MAX: Duration = Duration::from_secs(60);
/// These take 16 s, which outlasts a restart of the server behind a proxy.
const RETRIES_MAX: usize = 6;
const RETRY_DELAY_MIN: Duration = Duration::from_millis(250);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(30);

struct Failure {
    cause: Cause,
    /// Least delay after which the request can succeed, if it can.
    retry_after: Option<Duration>,
}

/// Returns a client that uses the proxy in `HTTPS_PROXY`, because networks that allow only HTTPS often need one.
pub(crate) fn client() -> reqwest::Result<Client> {
    let mut named = ["HTTPS_PROXY", "https_proxy"]
        .map(std::env::var)
        .into_iter();
    match named.find_map(|proxy| proxy.ok().filter(|proxy| !proxy.is_empty())) {
        Some(proxy) => web::client().proxy(Proxy::https(proxy)?.no_proxy(NoProxy::from_env())),
        None => web::client(),
    }
    .build()
}

pub(crate) async fn post(client: &Client, server: &Url, request: &[u8]) -> Result<Vec<u8>, Cause> {
    let url = format!("{}{HTTP_PATH}", server.as_str().trim_end_matches('/'));
    let mut delays = Backoff::new(RETRY_DELAY_MIN, RETRY_DELAY_MAX).take(RETRIES_MAX);
    loop {
        let failure = match post_once(client, &url, request).await {
            Ok(answer) => return Ok(answer),
            Err(failure) => failure,
        };
        match (failure.retry_after, delays.next()) {
            (Some(least), Some(delay)) if least <= RETRY_DELAY_MAX => sleep(delay.max(least)).await,
            _ => return Err(failure.cause),
        }
    }
}

async fn post_once(client: &Client, url: &str, request: &[u8]) -> Result<Vec<u8>, Failure> {
    let sent = client.post(url).body(request.to_vec()).send();
    let mut response = timeout(SILENCE_MAX, sent).await??;
    if !response.status().is_success() {
        return Err(Failure::of_status(&response));
    }
    let mut answer = Vec::new();
    while let Some(part) = timeout(SILENCE_MAX, response.chunk()).await?? {
        answer.extend_from_slice(&part);
        if answer.len() > ANSWER_SIZE_MAX {
            return Err(Failure::lasting(io::Error::from(
                io::ErrorKind::FileTooLarge,
            )));
        }
    }
    Ok(answer)
}

impl Failure {
    fn lasting(cause: impl Into<Cause>) -> Self {
        Self {
            cause: cause.into(),
            retry_after: None,
        }
    }

    fn of_status(response: &Response) -> Self {
        let status = response.status();
        // Cloudflare has 520 to 524 instead of 502 and 504.
        let can_pass = matches!(status.as_u16(), 408 | 425 | 429 | 500 | 502..=504 | 520..=524);
        let header = response.headers().get(RETRY_AFTER);
        let seconds = header.and_then(|value| value.to_str().ok()?.parse().ok());
        Self {
            cause: format!("status {status}").into(),
            retry_after: can_pass.then(|| Duration::from_secs(seconds.unwrap_or(0))),
        }
    }
}

impl From<reqwest::Error> for Failure {
    fn from(error: reqwest::Error) -> Self {
        // An address that takes no connection must not delay the others.
        let was_cut = !error.is_connect() && !error.is_builder();
        Self {
            cause: error.into(),
            retry_after: was_cut.then_some(Duration::ZERO),
        }
    }
}

impl From<Elapsed> for Failure {
    fn from(error: Elapsed) -> Self {
        Self::lasting(error)
    }
}
