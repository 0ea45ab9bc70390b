//! The mirrors of a subscription, and the work that their deliveries leave for the server.

use std::{collections::BTreeSet, fmt, path::PathBuf};

use holders::copies::{Address, Options};
use serde::{Deserialize, Serialize};

use super::Subscription;
use crate::Fingerprint;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Mirrors {
    pub places: Vec<Mirror>,
    /// True if the node has subscribed at a mirror, so that no server knows it.
    pub lacks_server: bool,
    /// Files with keys of the tenant that are not the home's own.
    pub identities: Vec<PathBuf>,
    /// Index from which deliveries are encrypted to a key of this node.
    pub since: u64,
    /// Index up to which deliveries are for another key that the tenant has shown. The server cannot move it, as it can `since`.
    pub last_for_earlier_key: Option<u64>,
    /// Files with keys that the tenant has shown, and that a sync has yet to try on the deliveries before `since`.
    pub untried: BTreeSet<PathBuf>,
    /// Index and time of each receipt that the server does not have yet.
    pub receipts: Vec<(u64, u64)>,
    /// Digest of the list of erasures that the home keeps for other nodes.
    pub erasures: Option<String>,
    /// Subscribers that were confirmed in this home, and so may use it as a mirror.
    pub confirmed: BTreeSet<Fingerprint>,
}

/// Place that has the signed data of a subscription. It contains no secret.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Mirror {
    /// Absolute path, bucket, multiaddr, `kubo:URL`, or the URL of a gateway.
    pub address: String,
    /// `/ipfs/CID` or `/ipns/NAME` of the mirror's directory, for a place that cannot list it.
    pub root: Option<String>,
    /// Folder of the tenant, once it is known. It saves trying those of all others.
    pub folder: Option<String>,
    pub credentials: Option<PathBuf>,
    pub endpoint: Option<String>,
    pub region: Option<String>,
    pub profile: Option<String>,
}

impl Mirrors {
    /// Returns the index from which the node fetches deliveries.
    #[must_use]
    pub fn wanted_from(&self) -> u64 {
        self.last_for_earlier_key.map_or(self.since, |_| 0)
    }
}

impl Subscription {
    /// Returns the name under which the catalog groups the deliveries of a plan.
    #[must_use]
    pub fn series(&self, plan: &str) -> String {
        format!("{}\0{plan}", self.origin())
    }
}

impl Mirror {
    #[must_use]
    pub fn of_holder(address: &Address, options: Options) -> Self {
        Self {
            address: address.to_string(),
            root: None,
            folder: None,
            credentials: options.credentials,
            endpoint: options.endpoint,
            region: options.region,
            profile: options.profile,
        }
    }
}

impl fmt::Display for Mirror {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{}{}",
            self.address,
            self.root.as_deref().unwrap_or_default()
        )
    }
}
