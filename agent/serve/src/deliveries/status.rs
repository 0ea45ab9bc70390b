//! The subscribers and the departure of a tenant, as the API and the command line show them.

use delivery::{
    DeliveryError, Fingerprint,
    account::{Pending, Subscriber, is_node},
};
use serde::Serialize;
use utoipa::ToSchema;

use crate::{Time, error::Result, tenants::Tenant};

/// Node or key that gets the deliveries of a tenant, or has asked to.
#[derive(Clone, Debug, Serialize, ToSchema)]
#[schema(as = Subscriber)]
pub struct SubscriberStatus {
    /// Digest of the node and its keys, which `souverain subscribe` shows too.
    pub fingerprint: String,
    pub state: SubscriberState,
    /// Peer id, or a name that begins with `portal`.
    pub node: String,
    /// Public keys of age or SSH.
    pub recipients: Vec<String>,
    /// Time of the subscription, or of the request.
    pub since: Time,
    pub via: Via,
}

/// Origin of a subscriber. One from the `portal` is only a key: it fetches nothing, and signs no receipts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = SubscriberVia)]
pub enum Via {
    Node,
    Portal,
}

impl Via {
    fn of(node: &str) -> Self {
        if is_node(node) {
            Self::Node
        } else {
            Self::Portal
        }
    }
}

/// A `pending` node gets nothing until the operator or a subscriber confirms it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum SubscriberState {
    Active,
    Pending,
}

/// Departure of a tenant. All members are empty until its last deliveries are confirmed.
#[derive(Clone, Debug, Serialize, ToSchema)]
#[schema(as = Leaving)]
pub struct LeavingStatus {
    /// End of the retrieval period.
    pub keep_until: Option<Time>,
    /// CIDs of the last deliveries.
    pub snapshots: Vec<String>,
    /// Signed note.
    pub statement: Option<String>,
}

impl Tenant {
    /// Returns the subscribers and the pending requests, in the order of their fingerprints.
    #[must_use]
    pub fn subscribers(&self) -> Vec<SubscriberStatus> {
        let active = self.account.subscribers.iter().map(SubscriberStatus::from);
        let mut all = Vec::from_iter(active.chain(self.account.pending.iter().map(Into::into)));
        all.sort_by(|a, b| a.fingerprint.cmp(&b.fingerprint));
        all
    }

    pub fn subscriber(&self, fingerprint: Fingerprint) -> Result<SubscriberStatus> {
        let (mut all, wanted) = (self.subscribers().into_iter(), fingerprint.to_string());
        let found = all.find(|one| one.fingerprint == wanted);
        Ok(found.ok_or(DeliveryError::UnknownFingerprint(fingerprint))?)
    }

    /// Returns the time of the last download that the portal has sent to its end.
    #[must_use]
    pub fn last_download(&self) -> Option<Time> {
        self.account.last_download_ms.map(Time::from_ms)
    }

    #[must_use]
    pub fn leaving(&self) -> Option<LeavingStatus> {
        let left = self.account.leaving.as_ref()?.left.as_ref();
        Some(LeavingStatus {
            keep_until: left.map(|left| Time::from_ms(left.kept_until_ms)),
            snapshots: left.map(|left| left.snapshots.clone()).unwrap_or_default(),
            statement: left.map(|left| left.statement.clone()),
        })
    }
}

impl From<&Subscriber> for SubscriberStatus {
    fn from(subscriber: &Subscriber) -> Self {
        Self {
            fingerprint: subscriber.fingerprint.to_string(),
            state: SubscriberState::Active,
            node: subscriber.node.clone(),
            recipients: subscriber.recipients.clone(),
            since: Time::from_ms(subscriber.time_ms),
            via: Via::of(&subscriber.node),
        }
    }
}

impl From<&Pending> for SubscriberStatus {
    fn from(request: &Pending) -> Self {
        Self {
            fingerprint: request.fingerprint.to_string(),
            state: SubscriberState::Pending,
            node: request.node.clone(),
            recipients: request.recipients.clone(),
            since: Time::from_ms(request.time_ms),
            via: Via::of(&request.node),
        }
    }
}
