//! Begins and ends the incidents of deliveries, from the roster.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    time::{Duration, Instant},
};

use delivery::roster::{self, Overview, PlanRecord, Roster, Severity, TenantStatus};

use super::{groups, runs};
use crate::{
    Failure, ServeError, Service, Time,
    alerts::{self, Cause, Finding, Key, Kind, Tracked, causes},
    database::Tables,
    error::Result,
    jobs::{Reason, usage::Usage},
    tasks::{self, PlanStatus, Task},
    tenants::{OWN_TENANT, Tenant},
};

/// Maximum time for which a check waits for the end of a round, so that one alert has all tenants that fail in it.
const ROUND_WAIT_MAX: Duration = Duration::from_secs(10 * 60);

#[derive(Default)]
pub(super) struct RosterCheck {
    /// True if the roster may have missed a change of a home.
    pub(super) is_stale: bool,
    waits_since: Option<Instant>,
    /// Revision of the roster at which its deliveries were last added to the usage.
    counted: Option<u64>,
}

impl RosterCheck {
    /// Checks the roster, and then gives each cause its alert.
    pub(super) fn run(&mut self, service: &Service) -> Result<()> {
        store::backing::refresh()?;
        let own = service.tenants.find_or_own(OWN_TENANT)?;
        // Read the plans before the roster, so that the roster has the causes of each finished run.
        let plans = tasks::plan_statuses(service.database.read(), &own, Time::now(), |plan| {
            runs::delivers(&own, plan)
        })?;
        let is_running = |plan: &PlanStatus| {
            // Frequent rounds have no end to wait for, and their promise is shorter than the wait.
            (plan.job.is_some() || operations::plan::is_running(&own.home, &plan.name))
                && !operations::plan::find(&own.home, &plan.name)
                    .is_ok_and(|one| one.every.is_some())
        };
        if plans.iter().any(is_running)
            && self.waits_since.get_or_insert_with(Instant::now).elapsed() < ROUND_WAIT_MAX
        {
            return Ok(());
        }
        self.waits_since = None;
        let overview = match self.read(service, !plans.is_empty()) {
            Err(error) if error.is_outage() => return Err(error),
            read => read,
        };
        service.database.write(|tables| {
            match &overview {
                Ok(overview) => update(service, tables, &own, &plans, overview)?,
                // A full disk has its own incident, but a full cache has none.
                Err(_)
                    if !service.database.is_shared()
                        && store::free_space(&own.home) < runs::FULL_DISK_BYTES => {}
                Err(error) => {
                    let key = key("unreadable");
                    let finding = Finding {
                        key: key.clone(),
                        ..Finding::new(Kind::InvalidSettings, None, error.failure())
                    };
                    alerts::update_where(
                        service,
                        tables,
                        None,
                        |open| open.key == key,
                        vec![finding],
                    )?;
                }
            }
            causes::settle(service, tables, None)
        })
    }

    /// Returns true if the last check was put off until the end of a round.
    pub(super) fn is_waiting(&self) -> bool {
        self.waits_since.is_some()
    }

    fn read(&mut self, service: &Service, has_plans: bool) -> Result<Overview> {
        let roster = if service.tenants_directory().is_some() {
            let roster = service.roster()?;
            if self.is_stale {
                let refreshed = match roster.refresh().map_err(ServeError::from) {
                    Err(error) if error.is_outage() => return Err(error),
                    refreshed => refreshed,
                };
                self.is_stale = service.report("update the roster", refreshed).is_none();
            }
            let revision = Some(roster.revision()?);
            if self.counted != revision {
                self.counted = service
                    .report("count the deliveries", Usage::add_deliveries(service))
                    .and(revision);
            }
            Some(roster)
        } else if has_plans {
            Roster::current(&service.tenants.own_home)?
        } else {
            None
        };
        let overview = roster.map(|roster| roster.overview(tlog::now_ms()));
        let overview = overview.transpose()?.unwrap_or_default();
        self.is_stale |= !overview.is_healthy();
        Ok(overview)
    }
}

fn update(
    service: &Service,
    tables: Tables<'_>,
    own: &Tenant,
    plans: &[PlanStatus],
    overview: &Overview,
) -> Result<()> {
    let open: Vec<Tracked> = tables.all(
        "ended IS NULL AND (tenant IS NULL OR tenant = ?)",
        &[&OWN_TENANT],
    )?;
    let problems = overview
        .groups
        .iter()
        .filter(|group| group.severity == Severity::Problem);
    let mut findings = Vec::from_iter(
        problems.flat_map(|group| groups::findings(service, overview, group, &open)),
    );
    for plan in plans {
        let mut task = Task::find(tables, OWN_TENANT, &plan.name, Time::now())?;
        let cause = Some(Cause::Plan(plan.name.clone()));
        findings.extend(unpromised(overview, plan).map(|one| one.caused_by(cause.clone())));
        if let Some(downtime) =
            runs::missed(&task, plan.last_run.as_ref()).and_then(|one| one.cause)
        {
            for finding in findings.iter_mut().filter(|one| one.cause == cause) {
                finding.cause = Some(downtime.clone());
            }
        }
        // Add a failed run before the promises that it has broken, so that it becomes their lead.
        if let Some(failed) = unexplained_failure(tables, overview, &open, plan, &mut task)? {
            findings.insert(0, failed.caused_by(cause));
        }
    }
    update_tenants(service, tables, overview, &findings, &open)?;
    let keys = Vec::from_iter(findings.iter().map(|one| one.key.clone()));
    let is_known = |open: &Tracked| keys.contains(&open.key) || !groups::is_hidden(overview, open);
    let (of_plans, of_server) = findings.into_iter().partition(|one| one.subject.is_some());
    let is_covered = |open: &Tracked| open.is_of_roster() && is_known(open);
    alerts::update_where(service, tables, None, is_covered, of_server)?;
    let is_covered = |open: &Tracked| runs::is_of_rounds(own, open) && is_known(open);
    alerts::update_where(service, tables, Some(OWN_TENANT), is_covered, of_plans)?;
    end_incidents_of_old_names(service, tables, overview)
}

/// Finds a failed run whose cause the roster does not have.
fn unexplained_failure(
    tables: Tables<'_>,
    overview: &Overview,
    open: &[Tracked],
    plan: &PlanStatus,
    task: &mut Task,
) -> Result<Option<Finding>> {
    let run = plan
        .last_run
        .as_ref()
        .filter(|run| task.explained != Some(run.finished));
    let Some((run, mut failure)) = run.and_then(|run| Some((run, run.failure.clone()?))) else {
        return Ok(None);
    };
    let has_failed = |status: &TenantStatus| {
        let attempt = status
            .tenant
            .plan(&plan.name)
            .and_then(|record| record.attempt.as_ref());
        status.needs_action()
            && (status.tenant.obstacle().is_some()
                || attempt.is_some_and(|one| one.failure.is_some()))
    };
    let has_lost_directory = overview.groups.iter().any(|group| group.tenants.is_empty());
    let has_ended = !matches!(
        run.reason,
        Some(Reason::Killed | Reason::Refused | Reason::Bug)
    );
    // The operator can have ended the cause between the run and this check.
    let was_reported = plan.has_failed_for_tenants() && open.iter().any(Tracked::is_of_roster);
    if has_ended && (was_reported || has_lost_directory || overview.tenants.iter().any(has_failed))
    {
        task.explained = Some(run.finished);
        return tables.put(task).map(|()| None);
    }
    // The failure of a run on the command line has this hint already.
    if run.reason.is_some() {
        let first = failure.hint.map(|hint| hint + "; ").unwrap_or_default();
        failure.hint = Some(format!("{first}`souverain run {}` tries again", plan.name));
    }
    Ok(Some(Finding::new(
        Kind::RunFailed,
        Some(plan.name.clone()),
        failure,
    )))
}

/// Finds an overdue plan that the roster does not watch, because no tenant has its promise.
fn unpromised(overview: &Overview, plan: &PlanStatus) -> Option<Finding> {
    let finding = runs::overdue(plan)?;
    let mut records = overview
        .tenants
        .iter()
        .filter_map(|one| one.tenant.plan(&plan.name));
    records
        .all(|record| record.promise.is_none())
        .then(|| Finding {
            key: key("unpromised"),
            ..finding
        })
}

/// Tells each tenant of its broken promises and its full quota. Other causes can concern other tenants, so only the operator gets them.
fn update_tenants(
    service: &Service,
    tables: Tables<'_>,
    overview: &Overview,
    of_groups: &[Finding],
    open: &[Tracked],
) -> Result<()> {
    let mut causes = HashMap::new();
    for finding in of_groups {
        causes.extend(finding.tenants.iter().map(|name| (name, &finding.cause)));
    }
    let earlier: Vec<String> = tables.column(
        "SELECT tenant FROM incidents WHERE ended IS NULL AND tenant <> ? AND json ->> 'kind' = 'delivery_missed'",
        &[&OWN_TENANT],
    )?;
    let mut by_tenant = BTreeMap::from_iter(earlier.iter().map(|name| (name, Vec::new())));
    let now_ms = tlog::now_ms();
    // A failure at an earlier stage does not show that a quota has room again.
    let hidden = open
        .iter()
        .filter(|one| groups::is_of_quota(one) && groups::is_hidden(overview, one));
    for name in hidden.flat_map(|one| &one.tenants) {
        if causes.contains_key(name) {
            by_tenant.remove(name);
        }
    }
    for status in &overview.tenants {
        let tenant = &status.tenant;
        let Some(&cause) = causes.get(&tenant.name) else {
            continue;
        };
        for record in &tenant.plans {
            let Some(failure) = failure_for_tenant(status, record, now_ms) else {
                continue;
            };
            let finding = Finding::new(Kind::DeliveryMissed, Some(record.plan.clone()), failure);
            by_tenant
                .entry(&tenant.name)
                .or_default()
                .push(finding.caused_by(cause.clone()));
        }
    }
    by_tenant.into_iter().try_for_each(|(name, findings)| {
        alerts::update(
            service,
            tables,
            Some(name),
            &[Kind::DeliveryMissed],
            findings,
        )
    })
}

fn failure_for_tenant(status: &TenantStatus, record: &PlanRecord, now_ms: u64) -> Option<Failure> {
    let plan = &record.plan;
    let failure = record.attempt.as_ref().and_then(|one| one.failure.as_ref());
    let quota = Some(roster::Cause::Quota);
    if status.cause == quota && failure.map(|one| one.cause) == quota && !plan.is_empty() {
        return Some(Failure::new(
            "the delivery would exceed the quota of the tenant",
            format!("the operator can raise the quota, and run the plan {plan} again"),
        ));
    }
    record.is_overdue(now_ms).then(|| {
        Failure::new(
            "the newest delivery is older than the operator has promised",
            format!("the operator can read the last job of the plan {plan}, and run it again"),
        )
    })
}

/// Ends the incidents of renamed tenants, whose old homes no check reaches any longer.
fn end_incidents_of_old_names(
    service: &Service,
    tables: Tables<'_>,
    overview: &Overview,
) -> Result<()> {
    let names: Vec<String> = tables.column(
        "SELECT DISTINCT tenant FROM incidents WHERE ended IS NULL AND tenant IS NOT NULL
            AND NOT EXISTS (SELECT 1 FROM tasks WHERE tasks.tenant = incidents.tenant)",
        &[],
    )?;
    let known: HashSet<_> = overview
        .tenants
        .iter()
        .map(|one| &one.tenant.name)
        .collect();
    // Without any tenant, the disk may only be missing.
    for name in names
        .iter()
        .filter(|name| !known.is_empty() && !known.contains(name))
    {
        if name != OWN_TENANT && runs::current(service, name)?.is_none() {
            alerts::update_where(service, tables, Some(name), |_| true, Vec::new())?;
        }
    }
    Ok(())
}

fn key(name: &str) -> Option<Key> {
    Some(Key::Roster {
        group: name.to_owned(),
        wave: String::new(),
    })
}
