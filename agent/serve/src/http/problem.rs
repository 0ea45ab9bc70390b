//! Errors as in RFC 9457.

use std::sync::Arc;

use axum::{
    Extension, Json,
    http::{HeaderValue, StatusCode, header},
    response::{IntoResponse, Response},
};
use delivery::DeliveryError;
use operations::ErrorCode;
use serde::Serialize;
use snapshot::home::HomeError;
use utoipa::ToSchema;

use crate::{Failure, Refusal, ServeError};

pub(crate) const MEDIA_TYPE: &str = "application/problem+json";

/// Error as in RFC 9457.
#[derive(Serialize, ToSchema)]
pub(crate) struct Problem {
    r#type: &'static str,
    title: &'static str,
    status: u16,
    /// Message of the command line.
    detail: String,
    hint: Option<String>,
    /// Stable code, as in docs/errors.md. Only earlier versions send none.
    #[schema(required = false)]
    code: &'static str,
    /// True if the same request can succeed later without a repair.
    #[schema(required = false)]
    retryable: bool,
}

/// Leaves the wording to `explain`, which has the hints.
impl IntoResponse for ServeError {
    fn into_response(self) -> Response {
        let refusal = match self {
            Self::Refused(refusal, _) => refusal,
            Self::Home(HomeError::Recipients(_)) => Refusal::Invalid,
            Self::Delivery(DeliveryError::NotAllowed { .. } | DeliveryError::Refused(_)) => {
                Refusal::Conflict
            }
            Self::Delivery(DeliveryError::UnknownFingerprint(_)) => Refusal::NotFound,
            _ => Refusal::Unavailable,
        };
        (
            StatusCode::from_u16(refusal as u16).expect("all are valid"),
            Extension(Arc::new(self)),
        )
            .into_response()
    }
}

/// Adds the body to the response for an error.
pub(super) fn explain(response: Response) -> Response {
    let Some(error) = response.extensions().get::<Arc<ServeError>>() else {
        return response;
    };
    if error.is_outage() {
        return outage(error);
    }
    let mut problem = render(response.status(), error.failure());
    for name in [header::ALLOW, header::CONTENT_RANGE, header::RETRY_AFTER] {
        let value = response.headers().get(&name).cloned();
        (problem.headers_mut()).extend(value.map(|value| (name, value)));
    }
    problem
}

/// Keeps the cause from the client, because it can name the database or the bucket.
fn outage(error: &ServeError) -> Response {
    tracing::warn!(
        error = error.failure().error,
        "the shared state is unavailable"
    );
    let failure = Failure::new(
        "the server cannot reach its shared state",
        "repeat the request in a moment; the output of the server has the cause",
    );
    render(
        StatusCode::SERVICE_UNAVAILABLE,
        failure.with_code(ErrorCode::Unavailable),
    )
}

pub(super) fn bug() -> Response {
    render(
        StatusCode::INTERNAL_SERVER_ERROR,
        Failure::new(
            "this is a bug in souverain",
            "please report it with the output of the server",
        )
        .with_code(ErrorCode::Bug),
    )
}

fn render(status: StatusCode, failure: Failure) -> Response {
    let code = failure.known_code().unwrap_or(ErrorCode::Failed);
    let Failure { error, hint, .. } = failure;
    if status.is_server_error() {
        tracing::error!(error, "a request failed");
    }
    let problem = Problem {
        r#type: "about:blank",
        title: status.canonical_reason().unwrap_or_default(),
        status: status.as_u16(),
        detail: error,
        hint,
        code: code.name(),
        retryable: code.is_retryable(),
    };
    let mut response =
        (status, [(header::CONTENT_TYPE, MEDIA_TYPE)], Json(problem)).into_response();
    let (name, value) = match status {
        StatusCode::UNAUTHORIZED => (header::WWW_AUTHENTICATE, "Bearer"),
        StatusCode::TOO_MANY_REQUESTS => (header::RETRY_AFTER, "60"),
        StatusCode::SERVICE_UNAVAILABLE if store::backing::installed().is_some() => {
            (header::RETRY_AFTER, "2")
        }
        StatusCode::LENGTH_REQUIRED
        | StatusCode::PAYLOAD_TOO_LARGE
        | StatusCode::REQUEST_TIMEOUT => (header::CONNECTION, "close"),
        _ => return response,
    };
    response
        .headers_mut()
        .insert(name, HeaderValue::from_static(value));
    response
}
