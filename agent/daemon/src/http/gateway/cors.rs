//! Lets pages of any origin, such as the reader, use the gateway. Its blocks are public anyway.

use bytes::Bytes;
use hyper::{Response, StatusCode, header};

use crate::http::responses::{Body, set, whole};

pub(super) const METHODS: &str = "GET, HEAD, OPTIONS";
const PREFLIGHT_LIFETIME_S: &str = "86400";
/// Browsers take the star for all headers. The names are for clients that do not.
const REQUEST_HEADERS: &str =
    "*, Accept, Cache-Control, Content-Type, If-None-Match, Range, User-Agent, X-Requested-With";

/// Answers OPTIONS, which a browser sends before a request with a header such as `Cache-Control`.
pub(super) fn preflight() -> Response<Body> {
    let mut answer = Response::new(whole(Bytes::new()));
    *answer.status_mut() = StatusCode::NO_CONTENT;
    set(&mut answer, header::ALLOW, METHODS);
    set(&mut answer, header::ACCESS_CONTROL_ALLOW_METHODS, METHODS);
    set(
        &mut answer,
        header::ACCESS_CONTROL_ALLOW_HEADERS,
        REQUEST_HEADERS,
    );
    set(
        &mut answer,
        header::ACCESS_CONTROL_MAX_AGE,
        PREFLIGHT_LIFETIME_S,
    );
    answer
}

pub(super) fn allow_reading(answer: &mut Response<Body>) {
    set(answer, header::ACCESS_CONTROL_ALLOW_ORIGIN, "*");
    set(answer, header::ACCESS_CONTROL_EXPOSE_HEADERS, "*");
}
