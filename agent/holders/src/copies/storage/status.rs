//! Refusals of a server for object storage, and their meanings.

use std::error::Error;

use http::StatusCode;
use network::web::{Cause, printable};

/// Parts of the codes of errors that pass, whatever their status is. The clients of AWS repeat the same requests.
const PASSING: [&str; 8] = [
    "BadDigest",
    "LimitExceeded",
    "PriorRequestNotComplete",
    "RequestTimeout",
    "SlowDown",
    "Throttl",
    "ThroughputExceeded",
    "TooManyRequests",
];

/// Reason for which a request to a bucket failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestFault {
    Unanswered,
    /// The server, or a proxy before it, cannot answer now.
    Outage,
    /// The bucket or the object does not exist.
    NotFound,
}

impl RequestFault {
    /// Classifies the cause of a failed request. Returns `None` for other refusals, and for other errors.
    #[must_use]
    pub fn of(cause: &(dyn Error + 'static)) -> Option<Self> {
        if cause.is::<NoAnswer>() {
            return Some(Self::Unanswered);
        }
        let status = cause.downcast_ref::<Status>()?;
        if !status.is_permanent() {
            return Some(Self::Outage);
        }
        (status.code == StatusCode::NOT_FOUND).then_some(Self::NotFound)
    }
}

/// Failure of a request that got no usable answer.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(super) struct NoAnswer(pub(super) String);

/// Answer of a server that refused a request.
#[derive(Clone, Debug, thiserror::Error)]
#[error("the server answered {code}{detail}")]
pub(super) struct Status {
    pub(super) code: StatusCode,
    pub(super) detail: String,
}

impl Status {
    /// Returns true if the server, or a proxy before it, cannot answer now. This says nothing about a file.
    pub(super) fn is_outage(&self) -> bool {
        matches!(self.code.as_u16(), 407 | 408 | 429 | 502..=504 | 509)
            || PASSING.iter().any(|part| self.name().contains(part))
    }

    /// Returns the code in the body, such as `SlowDown`, or an empty text.
    pub(super) fn name(&self) -> &str {
        self.detail.split(": ").nth(1).unwrap_or_default()
    }

    /// Keeps only the code and the message of an answer, because its other parts can repeat the credentials.
    pub(super) fn new(code: StatusCode, body: &str) -> Self {
        let element = |name: &str| {
            let rest = body.split_once(&format!("<{name}>"))?.1;
            Some(format!(": {}", printable(rest.split('<').next()?)))
        };
        let detail = ["Code", "Message"]
            .into_iter()
            .filter_map(element)
            .collect();
        Self { code, detail }
    }

    /// Finds the answer in an error of this module or of `object_store`, which only has it as text.
    pub(super) fn of(error: &(dyn Error + 'static)) -> Option<Self> {
        if let Some(status) = error.downcast_ref::<Self>() {
            return Some(status.clone());
        }
        let text = error.to_string();
        let rest = text.split_once("status code: ")?.1;
        Some(Self::new(rest.get(..3)?.parse().ok()?, rest))
    }

    pub(super) fn is_denied(&self) -> bool {
        [StatusCode::UNAUTHORIZED, StatusCode::FORBIDDEN].contains(&self.code) && !self.is_outage()
    }

    /// Returns true if the credentials themselves are wrong, so that no other request can succeed.
    pub(super) fn is_wrong_key(&self) -> bool {
        let codes = [
            "InvalidAccessKeyId",
            "SignatureDoesNotMatch",
            "ExpiredToken",
            "InvalidToken",
            "TokenRefreshRequired",
        ];
        codes.iter().any(|code| self.detail.contains(code))
    }

    /// S3 answers with 403, and Azure with 409.
    pub(super) fn is_archived(&self) -> bool {
        let codes = ["InvalidObjectState", "BlobArchived", "BlobBeingRehydrated"];
        codes.iter().any(|code| self.detail.contains(code))
    }

    pub(super) fn is_permanent(&self) -> bool {
        self.is_unsupported() || !(self.is_outage() || self.code.is_server_error())
    }

    pub(super) fn is_unsupported(&self) -> bool {
        self.code == StatusCode::NOT_IMPLEMENTED || self.detail.starts_with(": NotImplemented")
    }
}

pub(super) fn has_code(error: &Cause, code: StatusCode) -> bool {
    Status::of(&**error).is_some_and(|status| status.code == code)
}
