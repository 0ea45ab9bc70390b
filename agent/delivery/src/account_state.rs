//! State of a hosted tenant, in `HOME/delivery/account.json`. It contains no secret of the tenant.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
};

use persons::TenantName;
use serde::{Deserialize, Serialize};

use crate::{DeliveryError, Fingerprint, Promise, files};

/// Times are in milliseconds since 1970.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct State {
    /// Value that names the tenant in the database.
    pub id: Option<String>,
    pub tickets: Vec<IssuedTicket>,
    pub subscribers: Vec<Subscriber>,
    /// Requests that wait for a confirmation.
    pub pending: Vec<Pending>,
    /// Time at which a ticket was used a second time. A new ticket or a revocation clears it.
    pub misuse: Option<u64>,
    /// Promise of each plan, with the time of its entry.
    pub promises: BTreeMap<String, (Promise, u64)>,
    /// Data that the tenant has got, by which erasures find it.
    pub selections: BTreeSet<Selection>,
    /// Digest of the list of erasures that the log names.
    pub erasures: Option<String>,
    pub leaving: Option<Leaving>,
    /// Key of the log of rounds that the log names.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rounds: Option<String>,
    /// Time of the last download that the portal has sent to its end.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_download_ms: Option<u64>,
    /// Time of the newest delivery in such a download, by plan.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub downloaded: BTreeMap<String, u64>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IssuedTicket {
    /// Public key, in hexadecimal.
    pub id: String,
    pub expires_ms: u64,
    pub is_revoked: bool,
    pub used_by: Option<Fingerprint>,
    /// Fingerprints of later uses, which the log has.
    pub refused: Vec<Fingerprint>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Subscriber {
    pub fingerprint: Fingerprint,
    /// Peer id, or the name of a key from the portal: see [`is_node`](crate::account::is_node).
    pub node: String,
    pub recipients: Vec<String>,
    /// Recipients that the operator has not named. Each is removed with the last subscriber that has it.
    pub brought: Vec<String>,
    /// Index in the log from which deliveries are encrypted to one of the recipients.
    pub since: u64,
    pub time_ms: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pending {
    pub fingerprint: Fingerprint,
    pub node: String,
    pub recipients: Vec<String>,
    pub time_ms: u64,
    /// Random text that only a key of the tenant gets out of the challenge.
    pub(crate) challenge: String,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Selection {
    /// Engine and name of the database, with a NUL between them.
    pub database: String,
    pub tenant: TenantName,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Leaving {
    /// Index in the log from which deliveries are the last ones.
    pub since: u64,
    /// Length of the retrieval period in seconds.
    pub keep_s: u64,
    /// Time at which the tenant said in the portal that it has a last delivery, by the CID of that.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub saved: BTreeMap<String, u64>,
    /// `None` until the last deliveries are confirmed.
    pub left: Option<Left>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Left {
    /// End of the retrieval period.
    pub kept_until_ms: u64,
    /// CIDs of the last deliveries.
    pub snapshots: Vec<String>,
    /// Signed note.
    pub statement: String,
}

impl State {
    /// Returns the default for a home that gets no deliveries.
    pub fn read(home: &Path) -> Result<Self, DeliveryError> {
        Ok(files::read_state(&Self::path(home))?.unwrap_or_default())
    }

    #[must_use]
    pub fn path(home: &Path) -> PathBuf {
        files::path(home, "account.json")
    }

    /// Returns true for a home that gets no deliveries, or has lost its account.
    pub(crate) fn is_blank(&self) -> bool {
        self.id.is_none()
    }

    #[must_use]
    pub fn left(&self) -> Option<&Left> {
        self.leaving.as_ref()?.left.as_ref()
    }
}

impl IssuedTicket {
    #[must_use]
    pub fn is_open(&self, now_ms: u64) -> bool {
        !self.is_revoked && self.used_by.is_none() && now_ms < self.expires_ms
    }
}
