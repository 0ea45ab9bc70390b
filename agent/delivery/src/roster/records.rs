//! The facts that the roster has about a tenant.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use crate::{Fingerprint, Promise, format::round::Freshness, named::named};

named! {
    /// Reason for which a tenant lacks a delivery, or a part of one.
    Cause {
        HomeGone = "home_gone",
        AccountGone = "account_gone",
        AccountDamaged = "account_damaged",
        SameId = "same_id",
        Row = "row",
        Rollback = "rollback",
        Database = "database",
        Hook = "hook",
        Quota = "quota",
        DiskFull = "disk_full",
        Descriptors = "descriptors",
        Damage = "damage",
        Export = "export",
        /// The delivery has a warning that the plan does not accept.
        Incomplete = "incomplete",
        /// The database has rows of which the map cannot tell the tenant. All tenants have their deliveries.
        Unowned = "unowned_rows",
        Holder = "holder",
        /// The bucket that the tenant has named fails, which the operator cannot mend.
        OwnBucket = "own_bucket",
        Forget = "forget",
        Overdue = "overdue",
        Other = "other",
    }
}

named! {
    StopKind {
        /// A signed checkpoint proves that the log was longer.
        Rollback = "rollback",
        /// The home is a copy.
        Copy = "copy",
        /// A subscriber says, without proof, that the log was longer.
        Claim = "claim",
        /// The row of the tenant has vanished, or is another one.
        Row = "row",
    }
}

named! {
    /// State of a tenant. The worst sorts first.
    State {
        Stopped = "stopped",
        Failed = "failed",
        Overdue = "overdue",
        NoKey = "no_key",
        NotFetched = "not_fetched",
        /// The first delivery is not due yet.
        Waiting = "waiting",
        Suspended = "suspended",
        /// The tenant has no node that could sign a receipt.
        Delivered = "delivered",
        Holds = "holds",
        Left = "left",
    }
}

named! {
    /// Reason for a stop of the kind [`StopKind::Row`]. Its name is the `detail` of the stop.
    RowChange {
        Vanished = "vanished",
        Replaced = "replaced",
        /// The row has another id.
        Renamed = "renamed",
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tenant {
    /// Name of its home. If another directory has that name too, a number follows, as in `acme@2`.
    pub name: String,
    pub id: Option<String>,
    /// Path of its home.
    pub path: PathBuf,
    pub has_key: bool,
    pub is_suspended: bool,
    /// True from the start of a departure until its statement.
    pub is_leaving: bool,
    pub has_left: bool,
    pub subscribers: u64,
    /// Number of the subscribers that fetch, and sign receipts.
    pub nodes: u64,
    /// Number of requests that wait for a confirmation.
    pub pending: u64,
    /// Time at which a ticket was used a second time.
    pub misuse_ms: Option<u64>,
    /// Description of the row that the tenant is bound to. The roster does not read it.
    pub row: Option<String>,
    /// Newest checkpoint that the log has had.
    pub checkpoint: Option<Checkpoint>,
    /// True while the log does not continue `checkpoint`, or the account has a subscriber that was revoked.
    pub is_behind: bool,
    /// True if the home has come back after the tenant was removed. It then counts as behind.
    pub was_removed: bool,
    /// Reason for which the home cannot be read.
    pub defect: Option<Cause>,
    pub stops: Vec<Stop>,
    pub plans: Vec<PlanRecord>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Checkpoint {
    pub size: u64,
    pub root: [u8; 32],
    /// Signed note.
    pub note: Vec<u8>,
}

/// Deliveries of one plan to one tenant.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PlanRecord {
    /// Empty for exports without a plan.
    pub plan: String,
    pub promise: Option<Promise>,
    pub promised_ms: u64,
    /// Short promise of a plan with `every`, from the first delivery on.
    pub freshness: Option<Freshness>,
    /// Number of deliveries in the whole log.
    pub deliveries: u64,
    /// Time of the newest delivery.
    pub delivered_ms: Option<u64>,
    /// Snapshot of the newest delivery, unless it was forgotten.
    pub cid: Option<String>,
    /// True if the newest delivery has a receipt.
    pub is_received: bool,
    /// Time at which the last receipt arrived.
    pub received_ms: Option<u64>,
    pub attempt: Option<Attempt>,
    /// Bytes that all recorded attempts have written.
    pub bytes_total: u64,
}

/// Outcome of a round for one tenant.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Attempt {
    pub time_ms: u64,
    pub failure: Option<Failure>,
    pub rows: u64,
    pub bytes_read: u64,
    pub bytes_written: u64,
}

/// Error for the operator. Its text can name other tenants.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Failure {
    pub cause: Cause,
    pub text: String,
    pub hint: Option<String>,
}

/// Reason for which a tenant gets nothing until somebody acts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stop {
    pub kind: StopKind,
    pub text: String,
    pub hint: String,
    /// Facts for the code that ends the stop. The roster does not read them.
    pub detail: String,
    pub since_ms: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Subscriber {
    pub fingerprint: Fingerprint,
    pub node: String,
    pub since_ms: u64,
    pub revoked_ms: Option<u64>,
}

impl Tenant {
    /// Returns the name of the tenant within its directory.
    #[must_use]
    pub fn local_name(&self) -> &str {
        super::places::local_name(&self.path)
    }

    #[must_use]
    pub fn stop(&self, kind: StopKind) -> Option<&Stop> {
        self.stops.iter().find(|stop| stop.kind == kind)
    }

    #[must_use]
    pub fn plan(&self, plan: &str) -> Option<&PlanRecord> {
        self.plans.iter().find(|record| record.plan == plan)
    }
}

impl PlanRecord {
    /// Returns the first time at which either promise is broken. Ages count in whole seconds.
    #[must_use]
    pub fn due_ms(&self) -> Option<u64> {
        let age_ms = (self.promise?.max_age_s.saturating_add(1)).saturating_mul(1000);
        let base_ms = self.delivered_ms.unwrap_or(0).max(self.promised_ms);
        let short_ms = self.freshness.map_or(u64::MAX, |one| one.due_ms());
        Some(base_ms.saturating_add(age_ms).min(short_ms))
    }

    /// Returns the time up to which the newest delivery is current, under a short promise.
    #[must_use]
    pub fn current_ms(&self) -> Option<u64> {
        self.freshness.map(|one| one.current_ms)
    }

    /// Returns true if the plan has a promise, and its newest delivery was forgotten.
    #[must_use]
    pub fn has_lost_delivery(&self) -> bool {
        self.promise.is_some() && self.delivered_ms.is_some() && self.cid.is_none()
    }

    #[must_use]
    pub fn is_overdue(&self, now_ms: u64) -> bool {
        self.due_ms().is_some_and(|due_ms| now_ms >= due_ms)
    }
}
