//! Publishes snapshots to a Kubo node, fetches them back, and manages their pins.
//!
//! Blocks are transferred as CARs over Kubo's RPC API, with the same root CIDs as in the local store. The
//! local store keeps all published blocks. Deduplication, listing and resuming therefore do not depend on
//! Kubo.

mod attached;
mod endpoint;
mod error;
mod fetch;
pub(crate) mod form;
mod inspect;
mod publish;
mod reply;
mod rpc;
#[cfg(unix)]
mod socket;
#[cfg(not(unix))]
#[path = "without_socket.rs"]
mod socket;
mod version;

use std::sync::{Arc, atomic::AtomicBool};

use cid::Cid;
use libp2p_identity::PeerId;
use network::web::{self, printable};
use tokio::runtime::Runtime;

use crate::{meter::Meter, pinning::pin_name};
use rpc::Rpc;
use version::numbers;

pub use self::{
    endpoint::{Credentials, CredentialsError, Endpoint, EndpointError},
    error::KuboError,
    publish::Published,
    version::VERSION_MIN,
};

/// Maximum number of pins of a home on a Kubo node.
const PINS_MAX: usize = 65_536;
/// Maximum number of concurrent queries for blocks.
const QUERIES_MAX: usize = 16;

/// Connection to a Kubo node. All methods block the thread.
#[derive(Debug)]
pub struct Kubo {
    rpc: Rpc,
    runtime: &'static Runtime,
    /// Rate limit for uploads.
    limit: Option<Meter>,
}

impl Kubo {
    /// Connects to Kubo, and checks its version. Setting `stop` interrupts all waiting requests.
    ///
    /// # Errors
    /// Kubo does not answer, is too old, or refuses the credentials, or another program answers.
    pub fn connect(
        endpoint: &Endpoint,
        credentials: Option<Credentials>,
        stop: Arc<AtomicBool>,
    ) -> Result<Self, KuboError> {
        let runtime = web::runtime().map_err(|cause| KuboError::Client(Box::new(cause)))?;
        let rpc = Rpc::new(endpoint, credentials, stop)?;
        let version = printable(&runtime.block_on(rpc.version())?);
        let numbers = numbers(&version).ok_or_else(|| KuboError::NotKubo {
            endpoint: endpoint.clone(),
            why: format!("unknown version {version:?}"),
        })?;
        if Some(numbers) < version::numbers(VERSION_MIN) {
            return Err(KuboError::OldVersion { found: version });
        }
        tracing::debug!(%endpoint, %version, "connected to Kubo");
        Ok(Self {
            rpc,
            runtime,
            limit: None,
        })
    }

    /// Limits the rate of uploads.
    pub(crate) fn limited(self, limit: Meter) -> Self {
        let limit = Some(limit);
        Self { limit, ..self }
    }

    /// Returns the roots that a home has pinned on this node.
    ///
    /// # Errors
    /// Kubo failed, or returned invalid data.
    pub fn pins(&self, home: &PeerId) -> Result<Vec<Cid>, KuboError> {
        let pins = self.named_pins(&pin_name(home))?.into_iter();
        Ok(pins
            .filter(|(_, rest)| rest.is_empty())
            .map(|(root, _)| root)
            .collect())
    }

    /// Returns the pins whose names begin with `name`, each with the rest of its name.
    pub(crate) fn named_pins(&self, name: &str) -> Result<Vec<(Cid, String)>, KuboError> {
        let malformed = |what| KuboError::Malformed {
            call: "pin/ls",
            what,
        };
        let mut roots = Vec::new();
        let mut wrong = None;
        let listing = self.rpc.pins(name, |pin| {
            // Kubo also returns names that only contain this one.
            let Some(rest) = pin.name.strip_prefix(name) else {
                return;
            };
            match pin.cid.parse() {
                Ok(root) if roots.len() < PINS_MAX => roots.push((root, printable(rest))),
                Ok(_) => wrong = Some(format!("more than {PINS_MAX} pins")),
                Err(_) => wrong = Some(format!("{:?} is not a CID", printable(&pin.cid))),
            }
        });
        self.runtime.block_on(listing)?;
        wrong.map_or(Ok(roots), |what| Err(malformed(what)))
    }

    /// Removes the pin of a home. The blocks stay until Kubo's next garbage collection.
    ///
    /// # Errors
    /// The home has not pinned the root, or Kubo failed.
    pub fn unpin(&self, root: &Cid, home: &PeerId) -> Result<(), KuboError> {
        if !self.pins(home)?.contains(root) {
            return Err(KuboError::NotPinned { root: *root });
        }
        let removed = self.runtime.block_on(self.rpc.pin_rm(&root.to_string()))?;
        self.check_root(root, &removed)
    }

    /// Checks that Kubo's answer names the expected root.
    fn check_root(&self, root: &Cid, found: &[String]) -> Result<(), KuboError> {
        let is_same = |found: &String| found.parse::<Cid>().is_ok_and(|found| found == *root);
        if !found.is_empty() && found.iter().all(is_same) {
            return Ok(());
        }
        Err(KuboError::OtherRoot {
            root: *root,
            found: printable(&found.join(", ")),
        })
    }
}
