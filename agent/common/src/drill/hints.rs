//! Hints for drills.

use connectors::connector::ScratchError;
use holders::{pull::PullError, puller::PullerError};
use network::lock::StartError;
use snapshot::{import::ImportError, open::OpenSnapshotError, target::TargetError};

use super::DrillError;
use crate::{
    ErrorCode,
    error::advice::{Advice, Explain, NO_HINT, failed, unverified, usage},
};

const SCRATCH: &str = "a drill needs about four times the size of the data; `--scratch DIR` chooses another directory";
const TOOLS: &str = "a drill needs age, zstd and tar, and for databases sqlite3, psql, mysql or mariadb; post-quantum keys need age 1.3";

impl Explain for DrillError {
    fn advice(&self) -> Advice {
        match self {
            Self::UnknownProvider { .. } | Self::UnknownHolder { .. } => usage(
                "pass `home`, a name in `souverain copy list`, a peer, the URL of a gateway, a path with a slash, or a place or operator in places.toml",
            ),
            Self::NoHolder => failed(
                "name a copy with `--from`; `souverain copy add`, `car export` and `share` make copies outside the home",
            ),
            Self::Pull(PullerError::Pull(PullError::Missing { .. })) => failed(
                "a drill has a new peer id; if the holder shares the snapshot only with this node, add `--as-node`; a gateway serves only public snapshots",
            ),
            Self::Node(StartError::Running { .. }) => {
                usage("leave out `--as-node`, or wait until that command has ended")
            }
            Self::Holder { cause, .. } => cause.advice(),
            Self::Node(cause) => cause.advice(),
            Self::Live { .. } => failed(
                "correct `--against`; `--against none` or `--against SOURCE=none` leaves out the comparison",
            ),
            Self::Empty => failed(
                "check the sources and the filters of the export; `souverain show CID` lists the content",
            ),
            Self::UnknownSource { .. } | Self::Ambiguous { .. } => {
                usage("write SOURCE= before the value; `souverain show CID` lists the sources")
            }
            Self::Server(ScratchError::Missing { hint, .. }) => failed(*hint),
            Self::OtherScript => {
                failed("if you trust the creator of the snapshot, pass `--trust-snapshot`")
            }
            Self::Tool { tool, .. } => {
                let own = connectors::servers().find_map(|server| server.scratch_hint(tool));
                failed(own.unwrap_or(TOOLS))
            }
            Self::Differs { .. } => unverified(
                "to look at the data, restore it with `souverain import`, or with `souverain get` and recover.sh",
            ),
            Self::Check { .. } => failed(
                "correct the check, or look at the data with `souverain import`; checks have no network, and no more time than `--check-timeout`",
            ),
            Self::Io { .. }
            | Self::Server(ScratchError::Io { .. })
            | Self::Import(ImportError::Target(TargetError::NoSpace { .. })) => failed(SCRATCH),
            Self::Import(ImportError::Target(TargetError::Database { .. })) => failed(
                "the temporary server needs the extensions of the source; for some of them and for roles, a snapshot of another home needs `--trust-snapshot`",
            ),
            Self::Open(OpenSnapshotError::NoCapsule { .. }) => failed(
                "pass `--capsule FILE`; `souverain get CID DIR --capsule FILE` writes it in the home that exported the snapshot",
            ),
            Self::Pull(cause) => cause.advice(),
            Self::Store(cause) => cause.advice(),
            Self::Blocks(cause) => cause.advice(),
            Self::Transfer(cause) => cause.advice(),
            Self::Open(cause) => cause.advice(),
            Self::Import(cause) => cause.advice(),
            Self::Contents(cause) => cause.advice(),
            Self::ReadBack(cause) => cause.advice(),
            Self::Source(cause) => cause.advice(),
            Self::Erasures(_) => failed(
                "check the list of erasures and its key; `--ignore-erasures` drills without it",
            ),
            Self::Timeout { .. } | Self::Interrupted => NO_HINT,
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Holder { cause, .. } => cause.code(),
            Self::Node(cause) => cause.code(),
            Self::Pull(cause) => cause.code(),
            Self::Store(cause) => cause.code(),
            Self::Blocks(cause) => cause.code(),
            Self::Transfer(cause) => cause.code(),
            Self::Open(cause) => cause.code(),
            Self::Import(cause) => cause.code(),
            Self::Contents(cause) => cause.code(),
            Self::ReadBack(cause) => cause.code(),
            Self::Source(cause) => cause.code(),
            Self::UnknownProvider { .. } | Self::UnknownHolder { .. } => {
                Some(ErrorCode::NoSuchHolder)
            }
            Self::NoHolder => Some(ErrorCode::NoSuchSnapshot),
            Self::UnknownSource { .. } => Some(ErrorCode::NotFound),
            Self::Server(ScratchError::Missing { .. }) => Some(ErrorCode::MissingProgram),
            Self::Interrupted => Some(ErrorCode::Interrupted),
            _ => None,
        }
    }
}
