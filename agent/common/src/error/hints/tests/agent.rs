//! Failures of the agent, the network and pinning.

use std::{io, time::Duration};

use holders::{
    kubo::{EndpointError, KuboError},
    pinning::{PinStatus, PinningError, ServiceError},
    pull::PullError,
    puller::PullerError,
};
use network::{
    control::{ControlError, FailureKind},
    gateways::GatewaysError,
    lock::StartError,
    node::NodeError,
};
use protocol::{car::CarError, unixfs};
use snapshot::{blocks::BlocksError, keys::secret_file::SecretFileError, transfer::TransferError};

use super::{cid, disk_full, entry, in_use};

/// Returns each failure with its advice.
pub(super) fn table() -> Vec<String> {
    [network(), pins(), wrapped_agent_errors()].concat()
}

#[rustfmt::skip]
fn network() -> Vec<String> {
    let cid = cid();
    let address = || "/ip4/127.0.0.1/tcp/1".parse().expect("an address");
    let failed = |kind| ControlError::Failed { error: "cannot pull".into(), causes: Vec::new(), kind };
    vec![
        entry(StartError::Running { pid: 1 }),
        entry(StartError::Io { path: "x".into(), cause: disk_full() }),
        entry(NodeError::QuicInPrivate { address: address() }),
        entry(NodeError::NoPeerId { address: address() }),
        entry(NodeError::Clock { address: address() }),
        entry(NodeError::ListenTimeout { address: address() }),
        entry(PullError::Unreachable { why: vec!["x: refused".into()] }),
        entry(PullError::Missing { cid }),
        entry(PullError::NoProvider { root: cid }),
        entry(PullError::Stalled { after: Duration::from_secs(60) }),
        entry(PullError::NoSource { cid }),
        entry(PullError::Gateways(GatewaysError::TooMany)),
        entry(PullError::NotSnapshot { root: cid, reason: "it is a file".into() }),
        entry(PullError::Node { cid, cause: unixfs::NodeError::Codec { codec: 1 } }),
        entry(PullError::Unwanted { cid }),
        entry(PullError::Car(CarError::CutOff { offset: 9 })),
        entry(failed(FailureKind::Unreachable)),
        entry(failed(FailureKind::Missing)),
        entry(failed(FailureKind::Unverified)),
        entry(failed(FailureKind::Other)),
        entry(ControlError::Io(io::ErrorKind::ConnectionReset.into())),
        entry(ControlError::Unexpected),
        entry(ControlError::Interrupted),
    ]
}

#[rustfmt::skip]
fn pins() -> Vec<String> {
    let root = cid();
    let call = "pin/add";
    let what = || "no CID".to_owned();
    let endpoint = || "http://127.0.0.1:5001".parse().expect("an address");
    let name = || "pins".parse().expect("a name");
    let not_yet = PinningError::NotYet {
        name: name(), root, status: PinStatus::Queued, details: None, after: Duration::from_secs(60),
    };
    vec![
        entry(KuboError::Unreachable { endpoint: endpoint(), cause: "refused".into() }),
        entry(KuboError::Refused { endpoint: endpoint(), call, status: 403 }),
        entry(KuboError::NotKubo { endpoint: endpoint(), why: what() }),
        entry(KuboError::Malformed { call, what: what() }),
        entry(KuboError::TooLong { call, limit: 1 }),
        entry(KuboError::OldVersion { found: "0.1.0".into() }),
        entry(KuboError::Reported { call, message: what() }),
        entry(KuboError::Broken { call, cause: "reset".into() }),
        entry(KuboError::CutOff { call }),
        entry(KuboError::Stalled { call, after: Duration::from_secs(60) }),
        entry(KuboError::OtherRoot { root, found: what() }),
        entry(KuboError::Incomplete { root, cause: Box::new(KuboError::CutOff { call }) }),
        entry(KuboError::NotPinned { root }),
        entry(EndpointError::Secret),
        entry(EndpointError::Malformed("x".into())),
        entry(PinningError::Unreachable { name: name(), cause: "refused".into() }),
        entry(PinningError::Refused { name: name(), status: 401 }),
        entry(PinningError::Reported { name: name(), status: 500, message: what() }),
        entry(PinningError::Malformed { name: name(), what: what() }),
        entry(PinningError::OtherCid { name: name(), root, found: root }),
        entry(PinningError::Failed { name: name(), root, details: None }),
        entry(not_yet),
        entry(PinningError::NotPinned { name: name(), root }),
        entry(PinningError::Token { name: name(), cause: SecretFileError::Malformed { path: "x".into() } }),
        entry(ServiceError::Known { name: name() }),
        entry(ServiceError::Unknown { name: name() }),
        entry(ServiceError::Secret),
        entry(ServiceError::Endpoint("x".into())),
        entry(ServiceError::Damaged { path: "x".into() }),
        entry(ServiceError::Io { verb: "write", path: "x".into(), cause: disk_full() }),
    ]
}

#[rustfmt::skip]
fn wrapped_agent_errors() -> Vec<String> {
    let clock = || NodeError::Clock { address: "/ip4/127.0.0.1/tcp/1".parse().expect("an address") };
    let missing = || PullError::Missing { cid: cid() };
    vec![
        entry(StartError::Node(clock())),
        entry(StartError::Store(in_use())),
        entry(PullerError::Start(StartError::Running { pid: 1 })),
        entry(PullerError::Pull(missing())),
        entry(PullerError::Agent(ControlError::Unexpected)),
        entry(PullError::Store(in_use())),
        entry(PullError::Handover(TransferError::NotEmpty { path: "x".into() })),
        entry(KuboError::Transfer(TransferError::NotEmpty { path: "x".into() })),
        entry(KuboError::Pull(missing())),
        entry(KuboError::Blocks(BlocksError::Store(in_use()))),
        entry(PinningError::Service(ServiceError::Secret)),
        entry(ServiceError::Token(SecretFileError::Malformed { path: "x".into() })),
    ]
}
