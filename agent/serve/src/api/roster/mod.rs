//! Operations on the roster, which cover all tenants without opening their homes.

mod changes;
mod entries;
mod summary;

use std::collections::HashSet;

use delivery::roster::{Cause, Group, Overview, Roster, TenantStatus};
use tlog::now_ms;
use utoipa_axum::router::OpenApiRouter;

use crate::{
    Service,
    error::{Missing, Result, not_found},
    http::caller::Caller,
    jobs::{Job, JobRequest, UNFINISHED},
    tenants::OWN_TENANT,
    tokens::Scope,
};

pub(super) fn routes() -> OpenApiRouter {
    entries::routes()
        .merge(summary::routes())
        .merge(changes::routes())
}

/// Returns the states that the caller asks for and may see, or `None` if the server hosts no tenants.
fn visible(caller: &Caller, wanted: Option<&str>) -> Result<Option<(Roster, Overview)>> {
    let service = &caller.service;
    let token = &caller.token;
    if wanted.is_some_and(|name| !token.sees(name)) {
        return Err(not_found(Missing::Tenant));
    }
    token.require(Scope::Read)?;
    if service.tenants_directory().is_none() {
        return wanted.map_or(Ok(None), |name| service.tenants.find(name).map(|_| None));
    }
    let roster = service.roster()?;
    let Some(name) = wanted.or(token.tenant.as_deref()) else {
        // The last known states must stay readable on a full disk.
        service.report("update the roster", roster.refresh().map_err(Into::into));
        let overview = roster.overview(now_ms())?;
        return Ok(Some((roster, overview)));
    };
    if let Some(tenant) = roster.tenant(name)? {
        let updated = roster.catch_up(&tenant.path);
        service.report("update the roster", updated.map_err(Into::into));
    } else {
        service.tenants.find(name)?;
    }
    let mut status = roster.status(name, now_ms())?;
    if token.tenant.is_some() {
        status.iter_mut().for_each(conceal);
    }
    let overview = Overview {
        groups: status.iter().filter_map(group_of_one).collect(),
        tenants: Vec::from_iter(status),
        ..Overview::default()
    };
    Ok(Some((roster, overview)))
}

/// Replaces the cause of a failure, which can name other tenants, their rows, and the operator's paths.
fn conceal(status: &mut TenantStatus) {
    let (cause, text) = match status.cause {
        None => return,
        Some(cause @ Cause::Overdue) => (cause, "a delivery is overdue"),
        Some(cause @ Cause::OwnBucket) => (cause, "the copy to the tenant's bucket failed"),
        Some(_) => (Cause::Other, "the delivery failed or is stopped"),
    };
    status.cause = Some(cause);
    text.clone_into(&mut status.text);
    status.hint = Some("ask the operator, who sees the cause".to_owned());
}

fn group_of_one(status: &TenantStatus) -> Option<Group> {
    let mut group = Group::of(status.cause?, &[status]);
    if group.cause != Cause::Unowned {
        group.text = format!("{}: {}", status.tenant.name, status.text);
    }
    Some(group)
}

/// Tenants for which a job that delivers is waiting or running.
#[derive(Default)]
struct Running {
    is_for_all: bool,
    names: HashSet<String>,
}

impl Running {
    /// Reads the active jobs. Call it before reading the states, so that these include the result of each finished job.
    fn read(service: &Service) -> Result<Self> {
        let own = service.tenants.find_or_own(OWN_TENANT)?;
        let condition = format!("tenant = ? AND {UNFINISHED}");
        let jobs: Vec<Job> = service.database.read().all(&condition, &[&OWN_TENANT])?;
        let mut running = Self::default();
        for job in jobs {
            if let JobRequest::Run { plan, options } = &job.request
                && (own.plans.get(plan)).is_some_and(|plan| plan.settings.delivers())
            {
                let names = options.texts("only");
                running.is_for_all |= names.is_empty();
                running.names.extend(names.into_iter().map(str::to_owned));
            }
        }
        Ok(running)
    }

    fn covers(&self, status: &TenantStatus) -> bool {
        self.is_for_all || self.names.contains(&status.tenant.name)
    }
}
