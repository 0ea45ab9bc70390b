//! Hints for Kubo nodes and pinning services.

use holders::{
    cluster::ClusterError,
    copies::IpfsError,
    kubo::{EndpointError, KuboError},
    pinning::{PinningError, ServiceError},
};

use crate::{
    ErrorCode,
    error::advice::{Advice, Explain, NO_HINT, failed, unverified, usage},
};

const KUBO_ADDRESS: &str = "pass the address of its RPC API, which `ipfs config Addresses.API` prints: `--backend kubo=http://127.0.0.1:5001`";
const SERVICE_URL: &str =
    "pass the https:// URL of its IPFS Pinning Service API, without /pins at the end";

impl Explain for KuboError {
    fn advice(&self) -> Advice {
        match self {
            Self::Transfer(cause) => cause.advice(),
            Self::Pull(cause) => cause.advice(),
            Self::Blocks(cause) => cause.advice(),
            Self::Thread(cause) => cause.advice(),
            Self::Unreachable { .. } => {
                failed(format!("check that `ipfs daemon` runs; {KUBO_ADDRESS}"))
            }
            Self::Refused { .. } => failed(
                "put an AuthSecret from API.Authorizations of Kubo into SOUVERAIN_KUBO_AUTH, or into a file for `--kubo-auth`; it needs access to version, block/get, block/stat, dag/export, dag/import, pin/add, pin/ls and pin/rm below /api/v0",
            ),
            Self::NotKubo { .. } | Self::Malformed { .. } | Self::TooLong { .. } => {
                failed(KUBO_ADDRESS)
            }
            Self::OldVersion { .. } => failed("use a later version of Kubo"),
            Self::Reported { .. } => failed("see the log of Kubo: `ipfs log tail`"),
            Self::Broken { .. } | Self::CutOff { .. } | Self::Stalled { .. } => failed(
                "check that Kubo runs, and run the same command again; blocks that arrived are not sent again",
            ),
            Self::OtherRoot { .. } => {
                unverified("do not rely on this Kubo node: its answer is wrong")
            }
            Self::Damaged { .. } => unverified(
                "Kubo does not replace a block that it has: on its machine, run `ipfs repo verify --drop`, which deletes damaged blocks; then copy again",
            ),
            Self::Incomplete { .. } => failed(
                "on the node that has the snapshot, run `souverain pin add CID --backend kubo=URL` to send the missing blocks",
            ),
            Self::NotPinned { .. } => failed(
                "`souverain pin list` shows the pins of this home; souverain does not remove others",
            ),
            Self::Client(_) | Self::Interrupted => NO_HINT,
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Transfer(cause) => cause.code(),
            Self::Pull(cause) => cause.code(),
            Self::Blocks(cause) => cause.code(),
            Self::Thread(cause) => cause.code(),
            Self::Unreachable { .. }
            | Self::Broken { .. }
            | Self::CutOff { .. }
            | Self::Stalled { .. } => Some(ErrorCode::Unreachable),
            Self::Refused { .. } => Some(ErrorCode::LoginRefused),
            Self::Damaged { .. } | Self::Incomplete { .. } => Some(ErrorCode::Damaged),
            Self::NotPinned { .. } => Some(ErrorCode::NoSuchSnapshot),
            Self::Interrupted => Some(ErrorCode::Interrupted),
            _ => None,
        }
    }
}

impl Explain for EndpointError {
    fn advice(&self) -> Advice {
        match self {
            Self::Secret => usage(
                "put `basic:USER:PASSWORD` into SOUVERAIN_KUBO_AUTH, or into a file for `--kubo-auth`",
            ),
            Self::Malformed(_) => usage(KUBO_ADDRESS),
        }
    }
}

impl Explain for PinningError {
    fn advice(&self) -> Advice {
        match self {
            Self::Service(cause) => cause.advice(),
            Self::Token { cause, .. } => cause.advice(),
            Self::Unreachable { .. } => failed(
                "check the URL with `souverain pin service list`, or run the same command again later",
            ),
            Self::Refused { .. } => failed(
                "get a token from the service, and write it into the file that `souverain pin service list --json` names",
            ),
            Self::Reported { .. } => failed("ask the operator of the service, or try again later"),
            Self::Malformed { .. } => failed(SERVICE_URL),
            Self::OtherCid { .. } => unverified("do not rely on this service: its answer is wrong"),
            Self::Failed { .. } => failed(
                "make sure that the service can fetch the snapshot, with `souverain agent run --listen` and `souverain share`; \
                 then run the same command again",
            ),
            Self::NotYet { .. } => failed(
                "the service keeps the request: run the same command again to continue waiting, longer with `--wait SECONDS`",
            ),
            Self::NotPinned { .. } => {
                failed("`souverain pin list --pin-service NAME` shows its pins")
            }
            Self::Client(_) | Self::Interrupted => NO_HINT,
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Service(cause) => cause.code(),
            Self::Token { cause, .. } => cause.code(),
            Self::Unreachable { .. } => Some(ErrorCode::Unreachable),
            Self::Refused { .. } => Some(ErrorCode::LoginRefused),
            Self::NotYet { .. } => Some(ErrorCode::Busy),
            Self::NotPinned { .. } => Some(ErrorCode::NoSuchSnapshot),
            Self::Interrupted => Some(ErrorCode::Interrupted),
            _ => None,
        }
    }
}

impl Explain for ServiceError {
    fn advice(&self) -> Advice {
        match self {
            Self::Known { .. } => failed(
                "choose another name, or remove the existing service first with `souverain pin service remove`",
            ),
            Self::Unknown { .. } => failed(
                "`souverain pin service list` shows the known services, and `souverain pin service add` adds one",
            ),
            Self::Secret => usage(
                "put the token into a file with mode 0600, and pass that file with `--token-file`",
            ),
            Self::Endpoint(_) => usage(SERVICE_URL),
            Self::Token(cause) => cause.advice(),
            Self::Damaged { .. } => {
                failed("remove the service with `souverain pin service remove`, and add it again")
            }
            Self::Io { cause, .. } => cause.advice(),
            Self::TooMany => NO_HINT,
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Token(cause) => cause.code(),
            Self::Io { cause, .. } => cause.code(),
            Self::Known { .. } => Some(ErrorCode::NameTaken),
            Self::Unknown { .. } => Some(ErrorCode::NoSuchHolder),
            Self::Damaged { .. } => Some(ErrorCode::Damaged),
            _ => None,
        }
    }
}

impl Explain for IpfsError {
    fn advice(&self) -> Advice {
        match self {
            Self::Kubo(KuboError::Refused { .. }) => failed(
                "put an AuthSecret from API.Authorizations of Kubo into a file for `souverain copy add --credentials`, or into SOUVERAIN_KUBO_AUTH; docs/node.md lists the calls that it needs",
            ),
            Self::Kubo(cause) => cause.advice(),
            Self::Service(cause) => cause.advice(),
            Self::Cluster(cause) => cause.advice(),
            Self::SecretFile(cause) => usage(cause.hint()),
            Self::Credentials(_) => {
                usage("write one of them into the first line of the file for `--credentials`")
            }
            Self::Sharing(cause) => cause.advice(),
            Self::Fetch(_) | Self::NoNode => failed(
                "this machine must be able to reach the IPFS nodes of the holder; `souverain pull CID` also fetches from a gateway or a Kubo node",
            ),
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Kubo(cause) => cause.code(),
            Self::Service(cause) => cause.code(),
            Self::Cluster(cause) => cause.code(),
            Self::Sharing(cause) => cause.code(),
            Self::SecretFile(cause) => cause.code(),
            Self::Fetch(_) | Self::NoNode => Some(ErrorCode::Unreachable),
            _ => None,
        }
    }
}

impl Explain for ClusterError {
    fn advice(&self) -> Advice {
        match self {
            Self::Unreachable(_) | Self::Malformed(_) => failed(
                "check that `ipfs-cluster-service daemon` runs, and that the URL is that of its REST API, such as http://127.0.0.1:9094",
            ),
            Self::Refused { .. } => failed(
                "put basic:USER:PASSWORD or bearer:TOKEN into a file for `souverain copy add --credentials`, or into SOUVERAIN_CLUSTER_AUTH",
            ),
            Self::Reported { .. } | Self::TooFew(_) => failed(
                "`ipfs-cluster-ctl peers ls` and `ipfs-cluster-ctl status CID` show the state of each peer; then copy again",
            ),
            Self::Client(_) => failed("run the same command again"),
            Self::Interrupted => NO_HINT,
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Unreachable(_) => Some(ErrorCode::Unreachable),
            Self::Refused { .. } => Some(ErrorCode::LoginRefused),
            Self::Interrupted => Some(ErrorCode::Interrupted),
            _ => None,
        }
    }
}
