//! Answers the probes of balancers and of Kubernetes. They have no token, and can use any name for the server.

use std::time::Duration;

use axum::{
    http::{Method, StatusCode},
    response::{IntoResponse, Response},
};
use store::backing;
use tokio::time::timeout;

use super::caller::blocking;
use crate::Service;

/// Maximum time for checking the leases. Kubernetes waits for one second by default.
const CHECK_TIMEOUT: Duration = Duration::from_millis(800);

/// Returns `None` for other requests.
pub(super) async fn answer(service: &Service, method: &Method, path: &str) -> Option<Response> {
    let answer = match path {
        _ if !matches!(*method, Method::GET | Method::HEAD) => return None,
        "/readyz" if service.drain.has_begun() => (StatusCode::SERVICE_UNAVAILABLE, "stopping\n"),
        "/readyz" if !has_leases().await => (
            StatusCode::SERVICE_UNAVAILABLE,
            "cannot reach the shared state\n",
        ),
        "/livez" | "/readyz" => (StatusCode::OK, "ok\n"),
        _ => return None,
    };
    Some(answer.into_response())
}

async fn has_leases() -> bool {
    let check = blocking(|| Ok(backing::check_leases()?));
    backing::installed().is_none() || matches!(timeout(CHECK_TIMEOUT, check).await, Ok(Ok(())))
}
