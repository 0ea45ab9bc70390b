//! Begins and ends the departure of a tenant. The command line runs the last deliveries itself, and the API queues them.

use delivery::{
    account::{Departure, RowChange, State},
    roster::Roster,
    rounds,
};
use serde::{Deserialize, Serialize};
use serde_json::json;
use snapshot::catalog;
use store::Store;
use utoipa::ToSchema;

use super::{duration, watch::promises, with_account};
use crate::{
    Service, Time,
    error::{Refusal, Result},
    jobs::{self, Job, JobRequest, UNFINISHED},
    tenants::{OWN_TENANT, Tenant},
    time::new_id,
    tokens::Token,
};

const DEFAULT_RETRIEVAL_PERIOD: &str = "30d";

/// Terms of a departure.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema, clap::Args)]
#[serde(deny_unknown_fields)]
#[schema(as = LeavingTerms)]
pub struct Terms {
    /// Keep the last delivery for this retrieval period, from the time of the statement [default: 30d]
    #[arg(long, value_name = "TIME")]
    pub keep: Option<String>,
    /// Sign the statement without a receipt; it then says that the last delivery is unconfirmed
    #[arg(long)]
    #[serde(default)]
    pub without_receipt: bool,
}

/// Returns the plans that must still make their last delivery to a tenant. Changes nothing.
pub(crate) fn last_plans(service: &Service, tenant: &Tenant, terms: &Terms) -> Result<Vec<String>> {
    terms
        .keep
        .iter()
        .try_for_each(|keep| duration(keep, "retrieval period").map(drop))?;
    if tenant.account.left().is_some() {
        return Ok(Vec::new());
    }
    tenant.require_id()?;
    if tenant.row_change()?.is_some() {
        if tenant.account.selections.is_empty() {
            return Err(Refusal::Conflict.with(
                "cannot make a last delivery: the tenant has lost its row before its first one",
                format!(
                    "`souverain tenant remove {} --yes` removes it with its tokens",
                    tenant.name
                ),
            ));
        }
        return Ok(Vec::new());
    }
    tenant.require_active()?;
    if !tenant.has_key {
        return Err(Refusal::Conflict.with(
            "cannot make a last delivery: the tenant has no key",
            format!(
                "`souverain tenant invite {}` prints a ticket with which it sends one",
                tenant.name
            ),
        ));
    }
    let plans = promises(service)?;
    if plans.is_empty() {
        return Err(Refusal::Conflict.with(
            "cannot make a last delivery: no plan of the server delivers to this tenant",
            "`souverain plan add NAME SOURCE --each-tenant COLUMN` adds one",
        ));
    }
    // The run finds out which last deliveries it must replace.
    if tenant.account.leaving.is_some() && knows_of_damage(service, tenant)? {
        return Ok(plans.into_keys().collect());
    }
    with_account(service, None, tenant, |account| {
        let mut open = Vec::new();
        for plan in plans.into_keys() {
            open.extend(account.needs_delivery(&plan)?.then_some(plan));
        }
        Ok(open)
    })
}

/// Returns true if an unconfirmed last delivery is missing or damaged, or if its store has any known damage.
fn knows_of_damage(service: &Service, tenant: &Tenant) -> Result<bool> {
    let roots = with_account(service, None, tenant, |account| account.unconfirmed())?;
    if roots.is_empty() {
        return Ok(false);
    }
    let mut whole = catalog::listed(&Store::open_read(&tenant.home, "leave")?)?;
    whole.extend(delivery::state::refill::remote(&tenant.home)?);
    whole.retain(|one| !one.is_damaged && roots.contains(&one.root));
    Ok(whole.len() < roots.len() || Store::has_seen_damage(&tenant.home))
}

/// Makes the next delivery of each plan the last one, and returns the plans that have not made it. Can be repeated.
pub(crate) fn begin(
    service: &Service,
    token: Option<&str>,
    tenant: &Tenant,
    terms: &Terms,
) -> Result<Vec<String>> {
    let open = last_plans(service, tenant, terms)?;
    if tenant.account.left().is_some() {
        return Ok(open);
    }
    let keep = match (&terms.keep, &tenant.account.leaving) {
        (None, Some(earlier)) => std::time::Duration::from_secs(earlier.keep_s),
        (keep, _) => duration(
            keep.as_deref().unwrap_or(DEFAULT_RETRIEVAL_PERIOD),
            "retrieval period",
        )?,
    };
    if tenant.row_change()?.is_some() {
        with_account(service, token, tenant, |account| {
            account.begin_leaving(keep)?;
            account.leave_with_newest()
        })?;
        return Ok(open);
    }
    let plans = promises(service)?;
    with_account(service, token, tenant, |account| {
        // The statement waits for a delivery of exactly the plans with a promise.
        for (plan, promise) in &plans {
            account.promise(plan, *promise)?;
        }
        let promised = tenant.account.promises.keys();
        let mut gone = promised.filter(|plan| !plans.contains_key(*plan));
        gone.try_for_each(|plan| account.end_promise(plan))?;
        account.begin_leaving(keep)
    })?;
    Ok(open)
}

/// Signs the statement if the tenant has its last deliveries.
pub(crate) fn finish(
    service: &Service,
    token: Option<&str>,
    tenant: &Tenant,
    without_receipt: bool,
) -> Result<Departure> {
    let _visit = tenant.visit()?;
    let is_gone = is_gone(tenant)?;
    let departure = with_account(service, token, tenant, |account| {
        if is_gone {
            account.leave_with_newest()?;
        }
        account.finish_leaving(without_receipt)
    })?;
    if matches!(departure, Departure::Left(_)) && tenant.account.left().is_none() {
        let roster = service.roster()?;
        let sealed = rounds::seal_if_any(&roster, service.session());
        service.report(
            "add the departure to the log of rounds",
            sealed.map_err(Into::into),
        );
    }
    Ok(departure)
}

/// Returns true if the database no longer has the row of a tenant, under any id.
pub(crate) fn is_gone(tenant: &Tenant) -> Result<bool> {
    Ok(tenant
        .row_change()?
        .is_some_and(|change| change != RowChange::Renamed))
}

/// Queues a run of a plan of the server for one tenant, unless one is unfinished. Returns the id of the job.
pub(crate) fn queue(
    service: &Service,
    token: &Token,
    tenant: &Tenant,
    plan: &str,
) -> Result<String> {
    let request = json!({ "command": "run", "plan": plan, "only": [tenant.name] });
    let request = JobRequest::deserialize(request).expect("`run` has these options");
    let condition = format!("tenant = ? AND {UNFINISHED}");
    let unfinished: Vec<Job> = service.database.read().all(&condition, &[&OWN_TENANT])?;
    if let Some(job) = unfinished.into_iter().find(|job| job.request == request) {
        return Ok(job.id);
    }
    let own = service.tenants.find(OWN_TENANT)?;
    Ok(jobs::submit(service, token, &own, &new_id(), request)?.id)
}

/// Fails while a tenant that has left can still fetch its last delivery.
pub(crate) fn require_no_retrieval_period(tenant: &Tenant) -> Result<()> {
    let _visit = tenant.visit()?;
    // The account in the home can be lost, or older than the departure. A home that is gone has nothing to keep.
    let spare = if tenant.home.join("node.key").exists() {
        Roster::spare_account(&tenant.home)?.unwrap_or_default()
    } else {
        State::default()
    };
    let end = tenant
        .account
        .left()
        .or(spare.left())
        .map(|left| Time::from_ms(left.kept_until_ms));
    match end.filter(|end| Time::now() < *end) {
        Some(end) => Err(Refusal::Conflict.with(
            format!("cannot remove the tenant: its retrieval period lasts until {end}"),
            "remove it after that time: the signed statement promises to keep its last delivery",
        )),
        None => Ok(()),
    }
}
