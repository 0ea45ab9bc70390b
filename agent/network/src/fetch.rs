//! Fetches blocks from trustless gateways over HTTP, and verifies them.

use std::{error::Error, sync::Arc, time::Duration};

use cid::Cid;
use protocol::{
    block::{Block, FOREIGN_BLOCK_SIZE_MAX},
    gateway::MEDIA_RAW,
};
use reqwest::{
    Response, StatusCode, Url,
    header::{ACCEPT, LOCATION, RETRY_AFTER},
};

pub use crate::gateway_url::{GatewayUrl, GatewayUrlError};
use crate::{
    redirects::{Reach, Redirects},
    web,
};

/// Timeout without any received data.
const STALL_TIMEOUT: Duration = Duration::from_secs(15);
/// Timeout for a whole block.
const BLOCK_TIMEOUT: Duration = Duration::from_secs(120);
/// Maximum number of redirects for one block.
const REDIRECTS_MAX: usize = 8;
/// Default delay before a retry if a busy gateway names none.
const RETRY_DELAY_DEFAULT: Duration = Duration::from_secs(1);
/// Maximum delay that a gateway can ask for.
const RETRY_DELAY_MAX: Duration = Duration::from_secs(30);
/// HTTP/2 flow-control windows in bytes, per stream and per connection.
const HTTP2_STREAM_WINDOW: u32 = 2 << 20;
const HTTP2_CONNECTION_WINDOW: u32 = 32 << 20;
/// Maximum number of causes in an error message.
const CAUSES_MAX: usize = 4;

/// Result of a request to a gateway.
#[derive(Debug)]
pub struct Fetched {
    /// Index of the gateway, in the order of the command line.
    pub gateway: usize,
    pub cid: Cid,
    /// Bytes that were reserved from the download budget.
    pub drawn: u64,
    pub outcome: Result<Block, FetchError>,
}

/// Error when a gateway does not deliver a block.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FetchError {
    /// The gateway does not have the block, or refuses to serve it.
    #[error("the gateway does not have the block")]
    Missing,
    /// The gateway is busy. Retry after this delay.
    #[error("the gateway is busy")]
    Busy(Duration),
    /// Temporary failure. A retry can succeed.
    #[error("{0}")]
    Failed(String),
    /// Protocol violation. The gateway must not be used again.
    #[error("{0}")]
    Refused(&'static str),
}

/// HTTP client for gateways.
#[derive(Debug)]
pub struct Client {
    direct: reqwest::Client,
    /// Clients for redirects to other servers. They keep no connections, because each block can have a host of its own.
    any: reqwest::Client,
    public: reqwest::Client,
    redirects: Redirects,
}

impl Client {
    /// Returns a client that keeps up to `connections` idle connections per gateway.
    pub fn new(connections: usize, redirects: Redirects) -> Result<Self, reqwest::Error> {
        let client = |reach: Reach, connections| {
            web::client()
                .dns_resolver(Arc::new(reach))
                .read_timeout(STALL_TIMEOUT)
                .pool_max_idle_per_host(connections)
                .http2_initial_stream_window_size(HTTP2_STREAM_WINDOW)
                .http2_initial_connection_window_size(HTTP2_CONNECTION_WINDOW)
                .build()
        };
        Ok(Self {
            direct: client(Reach::Any, connections)?,
            any: client(Reach::Any, 0)?,
            public: client(Reach::Public, 0)?,
            redirects,
        })
    }

    /// Fetches and verifies a block.
    pub async fn fetch(&self, from: &GatewayUrl, cid: &Cid) -> Result<Block, FetchError> {
        let slow = |_| Err(FetchError::Failed("timeout".to_owned()));
        let fetched = tokio::time::timeout(BLOCK_TIMEOUT, self.get(from, cid)).await;
        let (cid, bytes) = (*cid, fetched.unwrap_or_else(slow)?);
        let checked = tokio::task::spawn_blocking(move || Block::verify(cid, bytes)).await;
        let checked = checked.map_err(|error| FetchError::Failed(error.to_string()))?;
        checked.map_err(|_| FetchError::Refused("sent a block that does not match its CID"))
    }

    async fn get(&self, from: &GatewayUrl, cid: &Cid) -> Result<Vec<u8>, FetchError> {
        let url = Url::parse(&format!("{from}/ipfs/{cid}?format=raw"));
        let mut response = self.follow(url.expect("a gateway has a base URL")).await?;
        check_status(&response)?;
        let mut bytes = Vec::new();
        while let Some(chunk) = response.chunk().await.map_err(failed)? {
            if bytes.len() + chunk.len() > FOREIGN_BLOCK_SIZE_MAX {
                return Err(FetchError::Refused("sent a block that is too large"));
            }
            bytes.extend_from_slice(&chunk);
        }
        Ok(bytes)
    }

    /// Returns the first response that is no redirect. No request carries anything from the one before it.
    async fn follow(&self, mut url: Url) -> Result<Response, FetchError> {
        let mut client = &self.direct;
        for _ in 0..=REDIRECTS_MAX {
            let request = client.get(url.clone()).header(ACCEPT, MEDIA_RAW);
            let response = request.send().await.map_err(failed)?;
            let Some(next) = redirect_target(&response) else {
                return Ok(response);
            };
            let server = response.remote_addr().map(|address| address.ip());
            let reach = self.redirects.check(&url, server, &next);
            client = match reach.map_err(FetchError::Refused)? {
                _ if next.origin() == url.origin() => client,
                Reach::Any => &self.any,
                Reach::Public => &self.public,
            };
            url = next;
        }
        Err(FetchError::Refused("too many redirects"))
    }
}

fn redirect_target(response: &Response) -> Option<Url> {
    let location = response.headers().get(LOCATION)?.to_str().ok()?;
    let is_redirect = matches!(response.status().as_u16(), 301..=303 | 307 | 308);
    response.url().join(location).ok().filter(|_| is_redirect)
}

/// Converts the status of a response to an error.
fn check_status(response: &Response) -> Result<(), FetchError> {
    let status = response.status();
    match status {
        StatusCode::OK => Ok(()),
        StatusCode::NOT_FOUND
        | StatusCode::GONE
        | StatusCode::PRECONDITION_FAILED
        | StatusCode::FORBIDDEN
        | StatusCode::UNAVAILABLE_FOR_LEGAL_REASONS => Err(FetchError::Missing),
        StatusCode::TOO_MANY_REQUESTS | StatusCode::SERVICE_UNAVAILABLE => {
            let after = response.headers().get(RETRY_AFTER);
            let seconds = after.and_then(|value| value.to_str().ok()?.trim().parse().ok());
            let wait = seconds.map_or(RETRY_DELAY_DEFAULT, Duration::from_secs);
            Err(FetchError::Busy(
                wait.clamp(RETRY_DELAY_DEFAULT, RETRY_DELAY_MAX),
            ))
        }
        status if status.is_server_error() && status != StatusCode::NOT_IMPLEMENTED => {
            Err(FetchError::Failed(format!("status {status}")))
        }
        _ => Err(FetchError::Refused("not an answer of a gateway")),
    }
}

fn failed(error: reqwest::Error) -> FetchError {
    let error = error.without_url();
    let first: &dyn Error = &error;
    let chain = std::iter::successors(Some(first), |&error| error.source());
    let texts: Vec<String> = chain.take(CAUSES_MAX).map(ToString::to_string).collect();
    FetchError::Failed(texts.join(": "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepts_only_base_urls_of_gateways() {
        let parse = |text: &str| text.parse::<GatewayUrl>().map(|url| url.to_string());
        assert_eq!(
            parse("http://127.0.0.1:8080/").as_deref(),
            Ok("http://127.0.0.1:8080")
        );
        assert_eq!(
            parse("https://HOST/a/b/").as_deref(),
            Ok("https://host/a/b")
        );
        for bad in ["", "127.0.0.1:8080", "ftp://host", "file:///x", "http://"] {
            assert_eq!(parse(bad), Err(GatewayUrlError::Malformed), "{bad}");
        }
        for more in [
            "https://me:secret@host",
            "http://h/?x=1",
            "http://h/#x",
            "http://me@h",
        ] {
            assert_eq!(parse(more), Err(GatewayUrlError::ExtraParts), "{more}");
        }
    }
}
