//! Common HTTP responses and errors of the server.

use std::{convert::Infallible, sync::Arc};

use bytes::Bytes;
use http_body_util::{BodyExt, Full, combinators::UnsyncBoxBody};
use hyper::{
    HeaderMap, Response, StatusCode,
    header::{self, HeaderName, HeaderValue},
};

use protocol::gateway::Refusal;

use super::{connections::Busy, quota::Share};

/// Error that aborts a response.
pub(super) type BodyError = Box<dyn std::error::Error + Send + Sync>;
pub(super) type Body = UnsyncBoxBody<Bytes, BodyError>;

/// Cache policy for content that never changes. The maximum age is a year, the longest that HTTP recommends.
pub(super) const IMMUTABLE: &str = "public, max-age=31536000, immutable";

/// Bytes that are being sent, with the limited resources that they hold until then.
pub(super) struct SentBytes {
    pub(super) bytes: Vec<u8>,
    pub(super) _busy: Arc<Busy>,
    pub(super) _share: Option<Share>,
}

impl AsRef<[u8]> for SentBytes {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// Converts an error to a response.
pub(super) fn error_response(refusal: Refusal) -> Response<Body> {
    let mut answer = Response::new(whole(Bytes::from(format!("{}\n", refusal.reason))));
    *answer.status_mut() =
        StatusCode::from_u16(refusal.status).expect("refusals have codes of HTTP");
    set(
        &mut answer,
        header::CONTENT_TYPE,
        "text/plain; charset=utf-8",
    );
    set(&mut answer, header::CACHE_CONTROL, "no-store");
    set(&mut answer, header::X_CONTENT_TYPE_OPTIONS, "nosniff");
    match refusal.status {
        405 => set(&mut answer, header::ALLOW, "GET, HEAD"),
        503 => set(&mut answer, header::RETRY_AFTER, "1"),
        _ => {}
    }
    answer
}

pub(super) fn whole(bytes: Bytes) -> Body {
    let never = |never: Infallible| match never {};
    Full::new(bytes).map_err(never).boxed_unsync()
}

/// Sets a header. Skips values that are not valid in a header, for example some paths.
pub(super) fn set(answer: &mut Response<Body>, name: HeaderName, value: &str) {
    if let Ok(value) = HeaderValue::from_str(value) {
        answer.headers_mut().insert(name, value);
    }
}

/// Returns true if the client already has the response with this tag.
pub(super) fn matches_etag(headers: &HeaderMap, etag: &str) -> bool {
    let opaque = |tag: &str| tag.strip_prefix("W/").unwrap_or(tag).to_owned();
    let known = headers.get_all(header::IF_NONE_MATCH).iter();
    known
        .filter_map(|value| value.to_str().ok())
        .flat_map(|value| value.split(','))
        .map(str::trim)
        .any(|tag| tag == "*" || opaque(tag) == opaque(etag))
}
