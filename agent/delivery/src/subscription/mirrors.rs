//! The mirrors of a subscription, and the work that their deliveries leave for the server.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    path::PathBuf,
};

use holders::copies::{Address, Options};
use serde::{Deserialize, Serialize};

use super::Subscription;
use crate::{Fingerprint, rules::Delivery};

/// Names of the sources of a delivery, with their sizes in bytes.
pub type Sizes = Vec<(String, u64)>;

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
    /// Indexes of the deliveries that one source lacked, or that are for an earlier key, until they arrive or no source has them.
    pub missed: BTreeSet<u64>,
    /// Indexes of the older deliveries that no source had, and that are not thinned. A new mirror is asked for them.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub lost: BTreeSet<u64>,
    /// Indexes of the missed deliveries that have arrived after the tenant accepted their gap. The consent does not cover their data.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub unaccepted: BTreeSet<u64>,
    /// Sizes of the first deliveries after each gap, by their indexes.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub sizes_after_gaps: BTreeMap<u64, Sizes>,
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
    pub fn series(&self, delivery: &Delivery) -> String {
        format!("{}\0{}", self.origin(), delivery.plan)
    }

    /// Records the outcome of asking for a delivery. A missed one stays wanted, because the server or a mirror can still get or have it.
    pub fn move_past(&mut self, delivery: &Delivery, is_missed: bool) {
        self.handled = self.handled.max(delivery.seq + 1);
        if is_missed {
            self.mirrors.missed.insert(delivery.seq);
        } else {
            self.mirrors.missed.remove(&delivery.seq);
        }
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
