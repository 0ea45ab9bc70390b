//! Hints for copies between peers.

use holders::holding::PeerError;
use network::control::hold::Refusal;

use crate::{
    ErrorCode,
    error::advice::{Advice, Explain, failed, unverified, usage},
};

impl Explain for PeerError {
    fn advice(&self) -> Advice {
        match self {
            Self::NotMember(_) => usage(
                "`souverain peer add INVITE` adds the peer; for deliveries, each hosted home must add it too",
            ),
            Self::Unreachable(_) | Self::Stalled => failed(
                "try again when `souverain agent run` runs on the peer; blocks that have arrived are kept",
            ),
            Self::Refused(refusal) => refusal.advice(),
            Self::Unexpected => failed("upgrade souverain on the node with the older version"),
            Self::Receipt => unverified(
                "if the peer has a new log or key, add its new invite with `souverain peer add`; otherwise use another holder",
            ),
            Self::Unproven(_) => {
                unverified("do not rely on this peer; `souverain copy add` adds another holder")
            }
            Self::NoIdentity => failed(
                "pass the identity of a recipient in recipients.txt of the lost home, or ask another holder",
            ),
            Self::DamagedRecords => failed(
                "ask its operator to run `souverain status` and to restore the file that it names, or ask another holder",
            ),
            Self::Store { owner, .. } => unverified(format!(
                "`souverain verify --all --repair` fetches lost blocks again; if the index is lost, `souverain peer drop {owner}` empties the store, and the owner sends the snapshots that it still has"
            )),
            Self::Account(_) => failed(
                "restore the file from a backup, or move its directory out of the home and run `souverain peer add INVITE --hold SIZE`",
            ),
            Self::Prune(cause) => cause.advice(),
            Self::Start(cause) => cause.advice(),
            Self::Agent(cause) => cause.advice(),
            Self::Pull(cause) => cause.advice(),
            Self::Federation(cause) => cause.advice(),
            Self::Home(cause) => cause.advice(),
            Self::Random => failed("run the command again"),
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Refused(refusal) => refusal.code(),
            Self::Prune(cause) => cause.code(),
            Self::Start(cause) => cause.code(),
            Self::Agent(cause) => cause.code(),
            Self::Pull(cause) => cause.code(),
            Self::Federation(cause) => cause.code(),
            Self::Home(cause) => cause.code(),
            Self::NotMember(_) => Some(ErrorCode::NoSuchPeer),
            Self::Unreachable(_) | Self::Stalled => Some(ErrorCode::Unreachable),
            Self::NoIdentity => Some(ErrorCode::WrongKey),
            Self::DamagedRecords | Self::Store { .. } | Self::Account(_) => {
                Some(ErrorCode::Damaged)
            }
            _ => None,
        }
    }
}

impl Explain for Refusal {
    fn advice(&self) -> Advice {
        failed(match self {
            Self::Stranger | Self::NoQuota => {
                "ask its operator to run `souverain peer add INVITE --hold SIZE` with the invite of this node; after `souverain recover`, with `--replaces NAME` instead of `--hold`"
            }
            Self::OverQuota { .. } | Self::TooMany => {
                "ask its operator for more room; copies of forgotten snapshots leave after their minimum time and a grace period"
            }
            Self::CannotFetch | Self::NotSnapshot => {
                "`souverain verify CID` checks the snapshot in this home; if it is undamaged, try again"
            }
            Self::NotHeld => "`souverain copy CID --to NAME` sends the snapshot",
            Self::Frozen => {
                "somebody may have the keys of this node; when it is safe, ask the peer's operator to run `souverain peer unfreeze`"
            }
            Self::LogBehind | Self::NoRelease => {
                "`souverain peer list` on the peer shows how much of this node's log it has"
            }
            Self::Busy => "try again later",
            Self::Malformed => "upgrade souverain on the node with the older version",
            Self::DiskFull | Self::Failed => {
                "tell its operator; the output of the peer's agent names the cause"
            }
        })
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Stranger | Self::NoQuota | Self::Frozen => Some(ErrorCode::PermissionDenied),
            Self::OverQuota { .. } | Self::TooMany => Some(ErrorCode::OverQuota),
            Self::NotHeld => Some(ErrorCode::NoSuchSnapshot),
            Self::Busy => Some(ErrorCode::Busy),
            Self::DiskFull => Some(ErrorCode::DiskFull),
            _ => None,
        }
    }
}
