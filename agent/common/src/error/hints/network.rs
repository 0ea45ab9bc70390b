//! Hints for the agent, its network and pulls.

use holders::{pull::PullError, puller::PullerError};
use network::{
    control::{ControlError, FailureKind},
    gateways::GatewaysError,
    lock::StartError,
    node::{NoTls, NodeError},
    sharing::SharingError,
};
use snapshot::federation::{FederationError, InviteError};

use crate::{
    ErrorCode,
    error::advice::{Advice, Explain, NO_HINT, failed, over_quota, unverified, usage},
};

const NOT_SHARED: &str = "on the node that has the snapshot, run `souverain share CID --with PEER`; `souverain agent status` \
     prints the PEER of this node. A gateway serves only snapshots that are shared with `public`";
const NOT_THERE: &str =
    "check that the other node runs and listens at this address: `souverain agent status` there";
const OTHER_CID: &str =
    "ask the creator of the snapshot for its CID; `souverain list` prints it there";

impl Explain for StartError {
    fn advice(&self) -> Advice {
        match self {
            Self::Running { .. } => failed(
                "if it is a `pull` or `migrate`, wait until it ends; if it is an agent, which `souverain agent status` shows, stop it or use another `--home DIR`",
            ),
            Self::Node(cause) => cause.advice(),
            Self::Store(cause) => cause.advice(),
            Self::Io { cause, .. } | Self::Threads(cause) => cause.advice(),
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Node(cause) => cause.code(),
            Self::Store(cause) => cause.code(),
            Self::Io { cause, .. } | Self::Threads(cause) => cause.code(),
            Self::Running { .. } => Some(ErrorCode::HomeLocked),
        }
    }
}

impl Explain for NodeError {
    fn advice(&self) -> Advice {
        match self {
            Self::QuicInPrivate { .. } => failed(
                "pass a TCP address such as /ip4/127.0.0.1/tcp/4001, or leave out `--swarm-key`",
            ),
            Self::NoPeerId { .. } => {
                failed("use the address as the other node prints it: /ip4/HOST/tcp/PORT/p2p/PEER")
            }
            Self::QuicWithoutTls {
                cause: NoTls::KeyLog,
                ..
            } => failed("unset SSLKEYLOGFILE, or pass a TCP address"),
            Self::Clock { .. } | Self::QuicWithoutTls { .. } => failed("correct the system clock"),
            Self::Listen { address, .. }
                if address.protocol_stack().any(|name| name == "p2p-circuit") =>
            {
                failed("name the relay like /ip4/HOST/tcp/PORT/p2p/RELAY/p2p-circuit")
            }
            Self::Listen { .. } | Self::ListenTimeout { .. } => failed(
                "choose an address of this machine and a free port, such as /ip4/127.0.0.1/tcp/0",
            ),
            Self::Resolver(cause) | Self::Mdns(cause) => cause.advice(),
            Self::Noise(_) | Self::Tls(_) | Self::Random => NO_HINT,
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Resolver(cause) | Self::Mdns(cause) => cause.code(),
            Self::Clock { .. } => Some(ErrorCode::WrongClock),
            _ => None,
        }
    }
}

impl Explain for SharingError {
    fn advice(&self) -> Advice {
        match self {
            Self::Store(cause) => cause.advice(),
            _ => NO_HINT,
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Store(cause) => cause.code(),
            _ => None,
        }
    }
}

impl Explain for InviteError {
    fn advice(&self) -> Advice {
        usage("pass the complete output of `souverain peer invite`, in quotes")
    }
}

impl Explain for FederationError {
    fn advice(&self) -> Advice {
        match self {
            Self::Io { cause, .. } => cause.advice(),
            Self::Malformed { .. } => failed(
                "correct the line, or delete it (which removes that member) and run `souverain peer add` again",
            ),
            Self::NameTaken(_) => {
                usage("choose another name; `souverain peer list` lists the names in use")
            }
            Self::Full => failed("remove a member first, with `souverain peer remove`"),
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Io { cause, .. } => cause.code(),
            Self::Malformed { .. } => Some(ErrorCode::InvalidSettings),
            Self::NameTaken(_) => Some(ErrorCode::NameTaken),
            _ => None,
        }
    }
}

impl Explain for PullerError {
    fn advice(&self) -> Advice {
        match self {
            Self::Start(cause) => cause.advice(),
            Self::Pull(cause) => cause.advice(),
            Self::Agent(cause) => cause.advice(),
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Start(cause) => cause.code(),
            Self::Pull(cause) => cause.code(),
            Self::Agent(cause) => cause.code(),
        }
    }
}

impl Explain for PullError {
    fn advice(&self) -> Advice {
        match self {
            Self::Store(cause) => cause.advice(),
            Self::Handover(cause) => cause.advice(),
            Self::Gateways(cause) => cause.advice(),
            Self::Unreachable { .. } => failed(NOT_THERE),
            Self::Missing { .. } => failed(NOT_SHARED),
            Self::NoProvider { .. } => failed(
                "pass a peer that has the snapshot with `--peer`, or a gateway with `--gateway`; nodes announce only snapshots that are shared with `public`",
            ),
            Self::Stalled { .. } => {
                failed("run the same command again; blocks received so far are kept")
            }
            Self::NoSource { .. } => usage(
                "pass one with `--peer` or `--gateway`, or start `souverain agent run --peer …` first; \
                 `souverain car import FILE` imports a snapshot without a network",
            ),
            Self::NotSnapshot { .. } | Self::Node { .. } => unverified(OTHER_CID),
            Self::Unwanted { .. } | Self::Car(_) => unverified(
                "run the same command again, with another `--peer` or `--gateway` if it fails again; blocks received \
                 so far are kept",
            ),
            _ => NO_HINT,
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Store(cause) => cause.code(),
            Self::Handover(cause) => cause.code(),
            Self::Gateways(cause) => cause.code(),
            Self::Unreachable { .. } | Self::Stalled { .. } => Some(ErrorCode::Unreachable),
            Self::Missing { .. } | Self::NoProvider { .. } | Self::NotSnapshot { .. } => {
                Some(ErrorCode::NoSuchSnapshot)
            }
            Self::Car(_) => Some(ErrorCode::Damaged),
            Self::Interrupted => Some(ErrorCode::Interrupted),
            _ => None,
        }
    }
}

impl Explain for GatewaysError {
    fn advice(&self) -> Advice {
        match self {
            Self::TooMany => usage("pass only gateways that have the snapshot"),
            Self::Client(_) => NO_HINT,
        }
    }
}

impl Explain for ControlError {
    fn advice(&self) -> Advice {
        match self {
            Self::Failed { kind, .. } => match kind {
                FailureKind::Unreachable => failed(NOT_THERE),
                FailureKind::Missing => failed(NOT_SHARED),
                FailureKind::Unverified => unverified(OTHER_CID),
                FailureKind::OverQuota => over_quota(),
                FailureKind::Other => NO_HINT,
            },
            Self::Io(_) | Self::Unexpected => {
                failed("check the agent with `souverain agent status`, and restart it if it hangs")
            }
            Self::Interrupted => NO_HINT,
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Io(_)
            | Self::Failed {
                kind: FailureKind::Unreachable,
                ..
            } => Some(ErrorCode::Unreachable),
            Self::Failed {
                kind: FailureKind::Missing,
                ..
            } => Some(ErrorCode::NoSuchSnapshot),
            Self::Interrupted => Some(ErrorCode::Interrupted),
            _ => None,
        }
    }
}
