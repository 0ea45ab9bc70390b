//! Serves the reader and the portal.

use axum::{
    Router,
    http::header,
    response::{Html, IntoResponse},
    routing::get,
};

use crate::pages;

pub(crate) fn routes() -> Router {
    Router::new()
        .route("/reader", get(async || pages::reader().map(respond)))
        .route("/portal", get(async || pages::portal().map(respond)))
}

/// Each page contains its own policy, because it must also work as a file. Only a header can forbid frames.
fn respond(page: &'static str) -> impl IntoResponse {
    let policy = [(header::CONTENT_SECURITY_POLICY, "frame-ancestors 'none'")];
    (policy, Html(page))
}
