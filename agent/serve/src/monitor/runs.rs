//! Keeps the schedules of a home up to date, and finds its failed and missed runs.

use std::sync::Arc;

use crate::{
    Failure, Service, Time,
    alerts::{self, Cause, Finding, Kind, Tracked},
    database::Tables,
    error::Result,
    jobs::Reason,
    tasks::{self, LastRun, PlanStatus, Task},
    tenants::{OWN_TENANT, Tenant},
};

/// Free space in bytes below which the disk counts as the cause of a failed run.
pub(super) const FULL_DISK_BYTES: u64 = 32 << 20;

/// Applies changed files at once. If this fails, the next scan applies them.
pub(crate) fn apply_change(service: &Service, name: &str) {
    service.report(
        "update the schedules",
        service
            .database
            .write(|tables| synchronize(service, tables, name)),
    );
}

/// Makes the tasks of a tenant match its files. Reads them within the transaction, so that no older state replaces a newer one.
pub(crate) fn synchronize(service: &Service, tables: Tables<'_>, name: &str) -> Result<()> {
    let is_spread = service.tenants_directory().is_some();
    match current(service, name)? {
        Some(tenant) => tasks::synchronize(tables, &tenant, is_spread, tables.now()?),
        None => Ok(()),
    }
}

/// Returns a tenant with all changes that any server has made so far.
pub(super) fn current(service: &Service, name: &str) -> Result<Option<Arc<Tenant>>> {
    store::backing::refresh()?;
    service.tenants.peek(name)
}

/// Begins and ends the incidents of failed and missed runs.
pub(crate) fn check_tasks(service: &Service, tables: Tables<'_>, name: &str) -> Result<()> {
    let Some(tenant) = current(service, name)?.filter(|tenant| tenant.problem.is_none()) else {
        return Ok(());
    };
    let now = Time::now();
    let mut findings = Vec::new();
    for plan in tasks::plan_statuses(tables, &tenant, now, |_| true)? {
        let missed = missed(
            &Task::find(tables, name, &plan.name, now)?,
            plan.last_run.as_ref(),
        );
        findings.extend(if delivers(&tenant, &plan.name) {
            missed.map(|mut missed| {
                missed.cause.get_or_insert(Cause::Plan(plan.name));
                missed
            })
        } else {
            failed(&tenant, &plan).or(missed).or_else(|| overdue(&plan))
        });
    }
    for task in tables.all::<Task>("tenant = ? AND name LIKE ':%'", &[&name])? {
        // Damage has an incident of its own.
        let run = task
            .last_run
            .clone()
            .filter(|run| run.reason != Some(Reason::Damage));
        let failed = run.and_then(|run| run.failure).map(|failure| {
            Finding::new(Kind::RunFailed, Some(task.name.clone()), failure)
                .caused_by(full_disk(&tenant))
        });
        findings.extend(failed.or_else(|| missed(&task, task.last_run.as_ref())));
    }
    let is_covered = |open: &Tracked| {
        matches!(open.incident.kind, Kind::RunFailed | Kind::RunMissed)
            && !is_of_rounds(&tenant, open)
    };
    alerts::update_where(service, tables, Some(name), is_covered, findings)
}

/// Returns true for a plan of the server that delivers to tenants.
pub(super) fn delivers(tenant: &Tenant, plan: &str) -> bool {
    tenant.name == OWN_TENANT
        && tenant
            .plans
            .get(plan)
            .is_some_and(|plan| plan.settings.export.is_set("each_tenant"))
}

/// Returns true while a plan without `every` delivers to tenants, on any server.
pub(super) fn is_in_round(own: &Tenant) -> bool {
    own.plans.keys().any(|plan| {
        delivers(own, plan)
            && operations::plan::is_running(&own.home, plan)
            && operations::plan::find(&own.home, plan).is_ok_and(|one| one.every.is_none())
    })
}

/// Returns true for an incident that only the check of the roster begins and ends.
pub(super) fn is_of_rounds(tenant: &Tenant, open: &Tracked) -> bool {
    let plan = open.incident.subject.as_ref();
    open.is_of_roster()
        || (open.incident.kind == Kind::RunFailed
            && plan.is_some_and(|plan| delivers(tenant, plan)))
}

/// Finds a missed run after which no other has started, also on the command line.
pub(super) fn missed(task: &Task, last_run: Option<&LastRun>) -> Option<Finding> {
    let started = last_run.map(|run| run.finished + -run.seconds.unwrap_or(0));
    let missed = task.missed.as_ref()?;
    // Without a next run, the schedule is invalid, which no run mends.
    if task.due.is_some() && started > Some(missed.time) {
        return None;
    }
    let finding = Finding::new(
        Kind::RunMissed,
        Some(task.name.clone()),
        missed.failure.clone(),
    );
    Some(finding.caused_by(task.was_down.then_some(Cause::Downtime)))
}

pub(super) fn overdue(plan: &PlanStatus) -> Option<Finding> {
    plan.overdue.then(|| {
        let failure = Failure::new(
            "the last good snapshot is older than `max-age`",
            format!(
                "`souverain run {}` catches up; check its schedule",
                plan.name
            ),
        );
        Finding::new(Kind::RunMissed, Some(plan.name.clone()), failure)
    })
}

fn failed(tenant: &Tenant, plan: &PlanStatus) -> Option<Finding> {
    let failure = plan.last_run.as_ref()?.failure.clone()?;
    let sources = serde_json::json!([plan.settings.sources, failure.error]).to_string();
    let sources = Cause::Sources(blake3::hash(sources.as_bytes()).to_string());
    let finding = Finding::new(Kind::RunFailed, Some(plan.name.clone()), failure);
    Some(finding.caused_by(full_disk(tenant).or(Some(sources))))
}

pub(super) fn full_disk(tenant: &Tenant) -> Option<Cause> {
    // The disk of this server says nothing about a run in a shared state.
    (tenant.revision.is_none() && store::free_space(&tenant.home) < FULL_DISK_BYTES)
        .then_some(Cause::DiskSpace)
}
