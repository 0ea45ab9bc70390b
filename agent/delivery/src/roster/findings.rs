//! Faults that a check or a reader finds between two runs of a plan.

use std::path::Path;

use cid::Cid;
use snapshot::clock::now_ms;
use store::{Store, StoreError};

use super::{Attempt, Cause, Failure, PlanRecord, Result, Roster, Tenant, pauses};

const DAMAGED: &str = "the newest delivery is damaged";

impl Tenant {
    /// Returns true if rounds deliver to the tenant.
    #[must_use]
    pub fn is_served(&self) -> bool {
        self.has_key && !self.is_suspended && !self.is_leaving && !self.has_left
    }
}

impl PlanRecord {
    /// Returns the cause for which the last attempt failed. The tenant's own bucket fails nothing.
    #[must_use]
    pub fn failure_cause(&self) -> Option<Cause> {
        let cause = self.attempt.as_ref()?.failure.as_ref()?.cause;
        (cause != Cause::OwnBucket).then_some(cause)
    }

    /// Returns true if the newest delivery was found damaged.
    #[must_use]
    pub fn has_damaged_delivery(&self) -> bool {
        self.failure().is_some_and(|one| one.text == DAMAGED)
    }
}

impl Roster {
    /// Lets `status` and the alerts show a fault that a check has found, until the next run. An earlier failure stays.
    pub fn record_fault(&self, name: &str, plan: &PlanRecord, cause: Cause, text: String) {
        if plan.failure_cause().is_none() && plan.promise.is_some() {
            let hint = None;
            self.record_finding(name, plan, Some(Failure { cause, text, hint }));
        }
    }

    /// Ends a failure that has this cause.
    pub fn record_repair(&self, name: &str, plan: &PlanRecord, cause: Cause) {
        if plan.failure_cause() == Some(cause) {
            self.record_finding(name, plan, None);
        }
    }

    /// Records whether the newest delivery of a plan is damaged. A run that has failed for other damage stays failed.
    pub fn record_damage(&self, tenant: &Tenant, plan: &PlanRecord, is_damaged: bool) {
        if is_damaged && tenant.is_served() {
            self.record_fault(&tenant.name, plan, Cause::Damage, DAMAGED.to_owned());
        } else if !is_damaged && plan.has_damaged_delivery() {
            self.record_repair(&tenant.name, plan, Cause::Damage);
        }
    }

    fn record_finding(&self, name: &str, plan: &PlanRecord, failure: Option<Failure>) {
        let attempt = Attempt {
            time_ms: now_ms(),
            failure,
            // The roster adds these up.
            bytes_written: 0,
            ..plan.attempt.clone().unwrap_or_default()
        };
        let write = || {
            // Do not overwrite the result of a run that has ended during the check.
            let tenant = self.tenant(name)?;
            match tenant.as_ref().and_then(|now| now.plan(&plan.plan)) {
                Some(now) if now.attempt == plan.attempt => {
                    self.record(&plan.plan, &[(name, attempt)])
                }
                _ => Ok(()),
            }
        };
        ignore_failure(write());
    }
}

/// Tells the roster of a hosted home which snapshots were found damaged (true) or whole. Does nothing in another home.
pub fn report_damage(home: &Path, found: &[(Cid, bool)]) {
    let of = |newest| found.iter().find(|(root, _)| *root == newest);
    if !found.is_empty() {
        report(home, |newest| of(newest).map(|(_, is_damaged)| *is_damaged));
    }
}

/// Works like [`report_damage`] for all snapshots of a home whose store is damaged or gone.
pub fn report_unreadable(home: &Path) {
    report(home, |_| Some(true));
}

/// Works like [`report_unreadable`] if the store still fails to open after the roster was read. So a delivery that a run makes meanwhile is not blamed.
pub fn report_if_unreadable(home: &Path) {
    let is_lost = || Store::open_read(home, "verify").is_err_and(|error| means_lost_store(&error));
    report(home, |_| is_lost().then_some(true));
}

/// Returns true if an error of opening a store shows that it is damaged or gone.
pub(crate) fn means_lost_store(error: &StoreError) -> bool {
    error.is_decay() || matches!(error, StoreError::Missing { .. })
}

fn report(home: &Path, is_damaged: impl Fn(Cid) -> Option<bool>) {
    if !tlog::hosted::is_hosted(home) {
        return;
    }
    let Some((roster, name)) = pauses::roster_of(home) else {
        return;
    };
    let record = || {
        roster.catch_up(home)?;
        let Some(tenant) = roster.tenant(&name)? else {
            return Ok(());
        };
        for plan in &tenant.plans {
            let newest = plan.cid.as_ref().and_then(|cid| cid.parse().ok());
            if let Some(is_damaged) = newest.and_then(&is_damaged) {
                roster.record_damage(&tenant, plan, is_damaged);
            }
        }
        Ok(())
    };
    ignore_failure(record());
}

/// A check must also work on a full or read-only disk.
fn ignore_failure(recorded: Result<()>) {
    if let Err(error) = recorded {
        tracing::info!(%error, "`souverain status` will not show the result of this check");
    }
}
