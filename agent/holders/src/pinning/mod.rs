//! Pinning services, with the IPFS Pinning Service API 1.0.0.
//!
//! A service receives the root CID, and fetches the blocks itself from any provider. Its responses are
//! checked against the OpenAPI schemas and against size limits.

mod client;
mod delegates;
mod schema;
mod services;

use std::time::Duration;

use cid::Cid;
use libp2p::{Multiaddr, PeerId, multiaddr::Protocol};
use network::{node::Status, web::Cause};
use snapshot::keys::secret_file::SecretFileError;

pub use self::{
    client::PinningService,
    schema::{PinRequest, PinStatus},
    services::{Service, ServiceError, ServiceName, ServiceNameError, add, find, list, remove},
};

/// Error of a request to a pinning service. Earlier requests remain valid.
#[derive(Debug, thiserror::Error)]
pub enum PinningError {
    /// The service is not configured, or its token cannot be read.
    #[error(transparent)]
    Service(#[from] ServiceError),
    #[error("cannot read the token of the pinning service {name}")]
    Token {
        name: ServiceName,
        #[source]
        cause: SecretFileError,
    },
    /// No threads, or no root certificates for TLS.
    #[error("cannot start the HTTP client")]
    Client(#[source] Cause),
    #[error("cannot reach the pinning service {name}")]
    Unreachable {
        name: ServiceName,
        #[source]
        cause: Cause,
    },
    #[error("the pinning service {name} rejects the token (HTTP status {status})")]
    Refused {
        name: ServiceName,
        /// 401 or 403.
        status: u16,
    },
    /// The service reported an error.
    #[error("the pinning service {name} reports an error: {message} (HTTP status {status})")]
    Reported {
        name: ServiceName,
        status: u16,
        /// Message of the service, truncated and without control characters.
        message: String,
    },
    #[error("the answer of the pinning service {name} is invalid: {what}")]
    Malformed { name: ServiceName, what: String },
    /// The response is about another CID than requested.
    #[error("the pinning service {name} answered for {found} instead of {root}")]
    OtherCid {
        name: ServiceName,
        root: Cid,
        found: Cid,
    },
    #[error("the pinning service {name} failed to pin {root}{}", suffix(details))]
    Failed {
        name: ServiceName,
        root: Cid,
        /// Details in the response of the service.
        details: Option<String>,
    },
    #[error("the pinning service {name} has not pinned {root} after {} s: status {status}{}", after.as_secs(), suffix(details))]
    NotYet {
        name: ServiceName,
        root: Cid,
        status: PinStatus,
        /// Details in the response of the service.
        details: Option<String>,
        after: Duration,
    },
    #[error("this home has not pinned {root} at the pinning service {name}")]
    NotPinned { name: ServiceName, root: Cid },
    #[error("interrupted")]
    Interrupted,
}

/// Returns the name for the pins of a home, at services and on Kubo nodes. The home recognises its pins by
/// it.
pub(crate) fn pin_name(home: &PeerId) -> String {
    format!("{PIN_PREFIX}{home}")
}

/// Start of the names of the pins of all homes.
pub(crate) const PIN_PREFIX: &str = "souverain/";

pub(crate) fn suffix(details: &Option<String>) -> String {
    details.iter().map(|text| format!(": {text}")).collect()
}

/// Returns the public addresses of the running agent, from which a service can fetch blocks.
#[must_use]
pub fn origins(status: &Status) -> Vec<String> {
    let mut origins: Vec<String> = Vec::new();
    for text in status.external.iter().chain(&status.listening) {
        let Ok(address) = text.parse::<Multiaddr>() else {
            continue;
        };
        let named = match address.iter().last() {
            Some(Protocol::P2p(_)) => text.clone(),
            _ => format!("{text}/p2p/{}", status.peer),
        };
        if is_public(&address) && !origins.contains(&named) {
            origins.push(named);
        }
    }
    origins.truncate(schema::ADDRESSES_MAX);
    origins
}

fn is_public(address: &Multiaddr) -> bool {
    match address.iter().next() {
        Some(Protocol::Ip4(ip)) => network::ip::is_public(ip.into()),
        Some(Protocol::Ip6(ip)) => network::ip::is_public(ip.into()),
        Some(Protocol::Dns(name) | Protocol::Dns4(name) | Protocol::Dns6(name)) => {
            name != "localhost"
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sends_only_public_addresses() {
        let peer = "12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN";
        let status = Status {
            peer: peer.to_owned(),
            external: vec!["/ip4/8.8.4.4/tcp/4001".into()],
            listening: [
                "/ip4/127.0.0.1/tcp/1",
                "/ip4/10.1.2.3/tcp/1",
                "/ip4/100.64.0.1/tcp/1",
                "/ip4/169.254.1.1/tcp/1",
                "/ip4/0.0.0.0/tcp/1",
                "/ip6/::1/tcp/1",
                "/ip6/fe80::1/tcp/1",
                "/ip6/fc00::1/tcp/1",
                "/ip6/2001:db8::1/tcp/1",
                "/dns/localhost/tcp/1",
                "nonsense",
            ]
            .map(str::to_owned)
            .into_iter()
            .chain([
                format!("/dns4/node.example/tcp/1/p2p/{peer}"),
                format!("/ip4/8.8.4.4/tcp/4001/p2p/{peer}"),
            ])
            .chain(["/ip6/2a00::1/udp/1/quic-v1".to_owned()])
            .collect(),
            ..Status::default()
        };
        let expected = [
            "/ip4/8.8.4.4/tcp/4001",
            "/dns4/node.example/tcp/1",
            "/ip6/2a00::1/udp/1/quic-v1",
        ];
        assert_eq!(
            origins(&status),
            expected.map(|address| format!("{address}/p2p/{peer}"))
        );
    }
}
