//! Converts the errors of pulls and of the agent into those of copies.

use network::control::{ControlError, hold::Refusal};

use crate::{
    holder::{CopyError, PeerError},
    pull::PullError,
};

pub(super) fn from_pull(error: PullError) -> CopyError {
    match error {
        PullError::Missing { cid } => CopyError::Missing(cid),
        PullError::Store(error) => CopyError::Store(error),
        PullError::Interrupted => CopyError::Interrupted,
        PullError::Unreachable { why } => PeerError::Unreachable(why.join("; ")).into(),
        error => PeerError::Pull(Box::new(error)).into(),
    }
}

pub(super) fn from_agent(error: ControlError) -> CopyError {
    use network::control::FailureKind::Unreachable;
    match error {
        ControlError::Interrupted => CopyError::Interrupted,
        ControlError::Failed {
            error,
            kind: Unreachable,
            ..
        } => PeerError::Unreachable(error).into(),
        error => PeerError::Agent(error).into(),
    }
}

/// Returns the refusal that an error consists of, if any.
pub(super) fn refusal(error: &CopyError) -> Option<&Refusal> {
    match error {
        CopyError::Peer(PeerError::Refused(refusal)) => Some(refusal),
        _ => None,
    }
}
