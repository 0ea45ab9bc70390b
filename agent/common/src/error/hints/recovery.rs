//! Hints for the recovery from a holder.

use holders::recovery::RecoveryError;

use crate::{
    ErrorCode,
    error::advice::{Advice, Explain, failed, unverified, usage},
};

const NEW_LOG: &str = "without `--recovery-key`, the new home begins a new log";

impl Explain for RecoveryError {
    fn advice(&self) -> Advice {
        match self {
            Self::Copy(cause) => cause.advice(),
            Self::Open(cause) => cause.advice(),
            Self::Home(cause) => cause.advice(),
            Self::Log(cause) => cause.advice(),
            Self::Occupied(_) => {
                failed("pass a new directory with `--home DIR`; nothing was changed")
            }
            Self::NoRecipient => usage(
                "only an unencrypted age identity can go into the new home; for other keys, name their recipients with `--to RECIPIENT`",
            ),
            Self::NoLog => failed(format!(
                "pass the latest log-recovery-N.key of the lost home; {NEW_LOG}"
            )),
            Self::LogBegun => {
                failed("leave out `--recovery-key`, or start again with another `--home DIR`")
            }
            Self::MemberNotAsked(_) => failed(format!(
                "if that member holds copies too, add `--confirm-with ADDRESS`; {NEW_LOG}"
            )),
            Self::InvalidLog => unverified(NEW_LOG),
            Self::Witnessed => failed(NEW_LOG),
            Self::Forked => unverified(format!(
                "somebody has misused the key of the log; {NEW_LOG}"
            )),
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Copy(cause) => cause.code(),
            Self::Open(cause) => cause.code(),
            Self::Home(cause) => cause.code(),
            Self::Log(cause) => cause.code(),
            Self::Occupied(_) => Some(ErrorCode::TargetExists),
            Self::Forked => Some(ErrorCode::LogForked),
            _ => None,
        }
    }
}
