//! Hints for errors of the audit.

use audit::AuditError;
use snapshot::places::PlacesError;

use crate::{
    ErrorCode,
    error::advice::{Advice, Explain, failed, unverified},
};

const EDIT: &str = "correct the file; docs/audit.md describes it";

impl Explain for AuditError {
    fn advice(&self) -> Advice {
        match self {
            Self::Home(error) => error.advice(),
            Self::Store(error) => error.advice(),
            Self::Catalog(error) => error.advice(),
            Self::Keyring(error) => error.advice(),
            Self::Sharing(error) => error.advice(),
            Self::Log(error) => error.advice(),
            Self::Copies(error) => error.advice(),
            Self::Places(error) => error.advice(),
            Self::Unverified(error) if error.is_mismatch() => unverified(
                "`souverain log verify` names the damage; docs/log-operations.md describes the repair",
            ),
            Self::Unverified(error) => error.advice(),
            Self::Settings { .. } => failed(EDIT),
            Self::Read { cause, .. } => cause.advice(),
            Self::Attachment { .. } => unverified("`souverain audit` makes a new audit"),
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Home(error) => error.code(),
            Self::Store(error) => error.code(),
            Self::Catalog(error) => error.code(),
            Self::Keyring(error) => error.code(),
            Self::Sharing(error) => error.code(),
            Self::Log(error) => error.code(),
            Self::Copies(error) => error.code(),
            Self::Places(error) => error.code(),
            Self::Unverified(error) => error.code(),
            Self::Read { cause, .. } => cause.code(),
            Self::Settings { .. } => Some(ErrorCode::InvalidSettings),
            Self::Attachment { .. } => Some(ErrorCode::Damaged),
        }
    }
}

impl Explain for PlacesError {
    fn advice(&self) -> Advice {
        match self {
            Self::Io { cause, .. } => cause.advice(),
            Self::Invalid { .. } => failed(EDIT),
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Io { cause, .. } => cause.code(),
            Self::Invalid { .. } => Some(ErrorCode::InvalidSettings),
        }
    }
}
