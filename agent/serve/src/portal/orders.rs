//! Deliveries that a tenant asks for. Each reads the shared database, so they are rare, and few wait at once.

use delivery::TenantLog;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::{
    Service, Time,
    database::Tables,
    deliveries::{watch, with_account},
    error::{Refusal, Result},
    jobs::{Job, JobRequest, JobState, UNFINISHED},
    tenants::{OWN_TENANT, Tenant},
    time::new_id,
};

/// Minimum time between two orders of a tenant, in seconds.
const INTERVAL: i64 = 60 * 60;
/// Number of unfinished jobs for all tenants from which orders are refused. Scheduled runs wait behind them.
const UNFINISHED_MAX: usize = 8;
/// Condition for the jobs of orders. Other jobs for some tenants have a token.
const ORDERED: &str = "tenant = ?1 AND task IS NULL AND json ->> 'token' IS NULL AND json -> 'request' ->> 'command' = 'run'";

/// State of the orders of a tenant.
#[derive(Serialize)]
pub(crate) struct Orders {
    running: bool,
    /// True if the last order failed, less than an interval ago. The cause can concern other tenants.
    failed: bool,
    /// Time from which the tenant can order again. `None` if it can now.
    again: Option<Time>,
}

/// Returns the jobs of the orders of a tenant that are unfinished, or younger than the interval.
pub(super) fn recent(tables: Tables<'_>, tenant: &Tenant) -> Result<Vec<Job>> {
    let condition = format!(
        "{ORDERED} AND json -> 'request' -> 'only' ->> 0 = ?2 AND ({UNFINISHED} OR json ->> 'created' > ?3) ORDER BY id"
    );
    let since = Time::now() + -INTERVAL;
    tables.all(&condition, &[&OWN_TENANT, &tenant.name, &since])
}

impl Orders {
    pub(super) fn of(jobs: &[Job], tenant: &Tenant, history: &TenantLog) -> Self {
        let running = jobs.iter().any(|job| job.finished.is_none());
        let failed = !running && jobs.iter().any(|job| job.state != JobState::Done);
        // A new key opens no earlier delivery, so its holder need not wait. Keys are few, and each needs a consent.
        let newest = history.deliveries.last().map_or(u64::MAX, |one| one.seq);
        let has_new_key = (tenant.account.subscribers.iter()).any(|one| one.since > newest);
        let last = jobs.last().filter(|_| running || failed || !has_new_key);
        Self {
            running,
            failed,
            again: last.map(|job| job.created + INTERVAL),
        }
    }
}

/// Queues a run of each plan that delivers, for this tenant alone. Does nothing while an earlier order runs.
pub(crate) fn place(service: &Service, tenant: &Tenant) -> Result<()> {
    tenant.require_active()?;
    tenant.require_row()?;
    let plans = watch::promises(service)?;
    if !tenant.has_key || tenant.account.leaving.is_some() || plans.is_empty() {
        return Err(Refusal::Conflict.with(
            "cannot deliver: the tenant has no key or is leaving, or no plan delivers",
            "add a key, or ask the operator",
        ));
    }
    let history = with_account(service, None, tenant, |account| account.history())?;
    service.database.write(|tables| {
        let orders = Orders::of(&recent(tables, tenant)?, tenant, &history);
        if orders.running {
            return Ok(());
        }
        let unfinished = format!("{ORDERED} AND {UNFINISHED}");
        if orders.again.is_some()
            || tables.count::<Job>(&unfinished, &[&OWN_TENANT])? >= UNFINISHED_MAX
        {
            return Err(Refusal::TooMany.with(
                "cannot make another delivery now",
                "try again later: a tenant can ask for one each hour",
            ));
        }
        plans.keys().try_for_each(|plan| {
            let request = json!({ "command": "run", "plan": plan, "only": [tenant.name] });
            let request = JobRequest::deserialize(request).expect("`run` has these options");
            Job::new(new_id(), OWN_TENANT, request, Time::now()).enqueue(tables)
        })
    })?;
    service.wake_runner();
    Ok(())
}
