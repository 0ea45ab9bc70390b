//! Decides when plans and maintenance run, and remembers how they ended. Callers pass the time, so that tests can simulate it.

use operations::plan::Schedule;
use serde::{Deserialize, Serialize};
use sql::Dialect;
use utoipa::ToSchema;

use crate::{
    Failure, Time,
    database::{Record, Tables},
    error::Result,
    jobs::{Job, JobRequest, JobState, Reason, UNFINISHED},
    plans::{Plan, PlanSettings},
    snapshots::{Snapshot, StoreSummary, last_good},
    tenants::Tenant,
    time::{new_id, seconds_in},
};

/// Delay in seconds from which a run counts as missed, although it still takes place.
const LATE: i64 = 5 * 60;

/// Plan or maintenance of a tenant.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Task {
    pub(crate) tenant: String,
    /// See [`JobRequest::task`].
    pub(crate) name: String,
    /// Time from which the server expects runs.
    since: Time,
    schedule: Option<String>,
    time_zone: Option<String>,
    /// Seconds by which runs start after their time.
    offset: i64,
    pub(crate) due: Option<Time>,
    interval: Option<i64>,
    pub(crate) missed: Option<MissedRun>,
    /// True if the run in `missed` did not start because no server ran.
    #[serde(default)]
    pub(crate) was_down: bool,
    pub(crate) last_run: Option<LastRun>,
    /// End of the last failed run whose causes the roster had. Its alerts end with these causes.
    pub(crate) explained: Option<Time>,
}

impl Record for Task {
    const TABLE: &str = "tasks";
}

/// Scheduled run that did not start in time. The next successful run clears it.
#[derive(Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub(crate) struct MissedRun {
    pub(crate) time: Time,
    pub(crate) failure: Failure,
}

/// Last run that succeeded or failed.
#[derive(Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub(crate) struct LastRun {
    /// Id of the job. Runs on the command line have none.
    job: Option<String>,
    pub(crate) finished: Time,
    pub(crate) seconds: Option<i64>,
    pub(crate) failure: Option<Failure>,
    pub(crate) reason: Option<Reason>,
}

/// Plan with its state.
#[derive(Serialize, ToSchema)]
#[schema(as = Plan)]
pub(crate) struct PlanStatus {
    pub(crate) tenant: String,
    pub(crate) name: String,
    pub(crate) settings: PlanSettings,
    /// True if the plan has only the rights of its tenant. Only the operator may change other plans.
    restricted: bool,
    /// Shared databases that the plan exports whole without `whole_database`. The answer to PUT also has those of other tenants'
    /// plans for the same databases, and the reasons why a plan cannot deliver yet. Always empty for a token with a tenant.
    pub(crate) warnings: Vec<Failure>,
    pub(crate) last_good: Option<Snapshot>,
    /// End of the last run that delivered to tenants. A plan with `each_tenant` has no `last_good`: its snapshots are in their homes.
    delivered: Option<Time>,
    pub(crate) last_run: Option<LastRun>,
    pub(crate) missed: Option<MissedRun>,
    /// True if the last good snapshot or delivery is older than `max_age`.
    pub(crate) overdue: bool,
    /// Value of `max_age`.
    pub(crate) max_age_seconds: Option<i64>,
    /// Expected time between runs at this point of the schedule.
    pub(crate) interval_seconds: Option<i64>,
    pub(crate) next_run: Option<Time>,
    /// Id of a waiting or running job.
    pub(crate) job: Option<String>,
    /// End of the last run that its home has recorded, if the roster got each cause of its failure.
    #[serde(skip)]
    pub(crate) failed_for_tenants: Option<Time>,
}

impl PlanStatus {
    /// Returns true if the last run has failed only for causes that the roster has recorded.
    pub(crate) fn has_failed_for_tenants(&self) -> bool {
        self.last_run.as_ref().is_some_and(|run| {
            let began = run.finished + -run.seconds.unwrap_or(0);
            run.failure.is_some() && self.failed_for_tenants >= Some(began)
        })
    }

    pub(crate) fn end_failure(&mut self) {
        if let Some(run) = &mut self.last_run {
            run.failure = None;
            run.reason = None;
        }
    }

    pub(crate) fn last_success(&self) -> Option<Time> {
        self.delivered
            .or(self.last_good.as_ref().map(|snapshot| snapshot.created))
    }
}

impl Task {
    pub(crate) fn find(tables: Tables<'_>, tenant: &str, name: &str, now: Time) -> Result<Self> {
        let found = tables.first("tenant = ? AND name = ?", &[&tenant, &name])?;
        Ok(found.unwrap_or_else(|| Self {
            tenant: tenant.to_owned(),
            name: name.to_owned(),
            since: now,
            ..Self::default()
        }))
    }

    fn unfinished_job(&self, tables: Tables<'_>) -> Result<Option<Job>> {
        // The expression keeps SQLite from reading all jobs of the tenant in the order of their ids.
        tables.first(
            &format!("{UNFINISHED} AND tenant = ? AND task = ? ORDER BY id || ''"),
            &[&self.tenant, &self.name],
        )
    }

    /// Sets the time of the first run after `now`.
    fn reschedule(&mut self, now: Time) {
        (self.due, self.interval) = (None, None);
        match self
            .schedule
            .as_ref()
            .map(|cron| Schedule::new(cron, self.time_zone.as_deref()))
        {
            None => self.missed = None,
            Some(Err(error)) => {
                self.missed = Some(MissedRun {
                    time: now,
                    failure: Failure::new(error, "correct the plan"),
                })
            }
            Some(Ok(schedule)) => {
                let offset = if schedule.has_seconds { 0 } else { self.offset };
                let next = schedule.next(now.0 - offset);
                self.due = next.map(|next| Time(next + offset));
                self.interval = next.and_then(|next| schedule.interval_before(next));
            }
        }
    }
}

/// Makes the tasks of a tenant match its files. With `is_spread`, each task has its own second of the minute.
pub(crate) fn synchronize(
    tables: Tables<'_>,
    tenant: &Tenant,
    is_spread: bool,
    now: Time,
) -> Result<()> {
    if tenant.problem.is_some() {
        return Ok(());
    }
    let all = &tenant.settings.maintenance;
    let maintenance = [
        (":verify", &all.verify),
        (":prune", &all.prune),
        (":archive_log", &all.archive_log),
    ];
    let maintenance = maintenance
        .into_iter()
        .filter(|(_, cron)| cron.is_some())
        .map(|(name, cron)| (name, cron, &all.time_zone));
    let plans = tenant.plans.iter().map(|(name, plan)| {
        (
            name.as_str(),
            &plan.settings.schedule,
            &plan.settings.time_zone,
        )
    });
    let mut obsolete: Vec<Task> = tables.all("tenant = ?", &[&tenant.name])?;
    for (name, cron, zone) in plans.chain(maintenance) {
        let cron = cron.clone().filter(|_| !tenant.settings.suspended);
        let old = obsolete.extract_if(.., |task| task.name == name).next();
        if old.is_some_and(|old| old.schedule == cron && old.time_zone == *zone) {
            continue;
        }
        let hash = blake3::hash(format!("{}/{name}", tenant.name).as_bytes());
        let offset = if is_spread {
            i64::from(hash.as_bytes()[0]) % 60
        } else {
            0
        };
        let mut task = Task {
            schedule: cron,
            time_zone: zone.clone(),
            offset,
            ..Task::find(tables, &tenant.name, name, now)?
        };
        task.reschedule(now);
        tables.put(&task)?;
    }
    obsolete.iter().try_for_each(|task| {
        tables.delete::<Task>("tenant = ? AND name = ?", &[&task.tenant, &task.name])
    })
}

/// Returns true if a task is due by the clock of the database.
pub(crate) fn is_any_due(tables: Tables<'_>) -> Result<bool> {
    let count = match tables.dialect() {
        Dialect::Sqlite => tables.count::<Task>("due <= ?", &[&Time::now()])?,
        Dialect::Postgres => tables.count::<Task>(
            r#"due <= to_char(now() AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"')"#,
            &[],
        )?,
    };
    Ok(count > 0)
}

/// Queues one job for each task that is due, however many of its times have passed. Returns the tenants that missed a run.
pub(crate) fn queue_due(tables: Tables<'_>, now: Time) -> Result<Vec<String>> {
    let mut tenants = Vec::new();
    for mut task in tables.all::<Task>("due <= ? ORDER BY due", &[&now])? {
        let time = task.due.unwrap_or(now);
        let unfinished = task.unfinished_job(tables)?;
        let failure = match &unfinished {
            Some(job) => Some(Failure::new(
                format!(
                    "the run of {time} did not start, because the job {} has not ended",
                    job.id
                ),
                "wait for the job, or cancel it; if this happens often, choose a longer interval",
            )),
            None => {
                Job::new(new_id(), &task.tenant, JobRequest::of_task(&task.name), now)
                    .enqueue(tables)?;
                (now - time >= LATE).then(|| {
                    Failure::new(
                        format!(
                            "the run of {time} did not start, because the server was not running"
                        ),
                        "one run now catches up",
                    )
                })
            }
        };
        if let Some(failure) = failure {
            task.missed = Some(MissedRun { time, failure });
            task.was_down = unfinished.is_none();
            tenants.push(task.tenant.clone());
        }
        task.reschedule(now);
        tables.put(&task)?;
    }
    tenants.sort();
    tenants.dedup();
    Ok(tenants)
}

/// Moves runs forward that were planned while the clock was ahead.
pub(crate) fn correct_clock(tables: Tables<'_>, now: Time) -> Result<()> {
    let due = match tables.dialect() {
        Dialect::Sqlite => "unixepoch(due)",
        Dialect::Postgres => "extract(epoch FROM CAST(due AS timestamptz))",
    };
    let ahead = format!("{due} - CAST(json ->> 'interval' AS BIGINT) > ?");
    for mut task in tables.all::<Task>(&ahead, &[&(now.0 + LATE)])? {
        task.reschedule(now);
        tables.put(&task)?;
    }
    Ok(())
}

/// Records the end of a job in its task.
pub(crate) fn record_run(tables: Tables<'_>, job: &Job) -> Result<()> {
    let task: Option<Task> = tables.first("tenant = ? AND name = ?", &[&job.tenant, &job.task])?;
    let Some((mut task, finished)) = task
        .zip(job.finished)
        .filter(|_| job.state != JobState::Cancelled)
    else {
        return Ok(());
    };
    task.last_run = Some(LastRun {
        job: Some(job.id.clone()),
        finished,
        seconds: Some(job.seconds()),
        failure: job.failure.clone(),
        reason: job.reason,
    });
    task.missed
        .take_if(|missed| job.state == JobState::Done && job.started >= Some(missed.time));
    tables.put(&task)
}

/// Returns the state of the plans of a tenant whose names `is_wanted` accepts.
pub(crate) fn plan_statuses(
    tables: Tables<'_>,
    tenant: &Tenant,
    now: Time,
    is_wanted: impl Fn(&str) -> bool,
) -> Result<Vec<PlanStatus>> {
    if tenant.plans.is_empty() {
        return Ok(Vec::new());
    }
    let store = StoreSummary::of(tables, tenant)?;
    let status = |(name, plan): (&String, &Plan)| {
        let task = Task::find(tables, &tenant.name, name, now)?;
        let (job, last_good) = (
            task.unfinished_job(tables)?,
            last_good(tables, &tenant.name, name, now)?,
        );
        let max_age_seconds = plan.settings.max_age.as_deref().and_then(seconds_in);
        let recorded = Recorded::read(tenant, name);
        let delivers = plan.settings.export.is_set("each_tenant");
        let delivered = recorded
            .as_ref()
            .and_then(|run| run.delivered)
            .filter(|_| delivers);
        let newest = delivered.or(last_good.as_ref().map(|snapshot| snapshot.created));
        let age = now - newest.unwrap_or(task.since);
        let failed_for_tenants = recorded
            .as_ref()
            .filter(|run| run.is_of_tenants)
            .map(|run| run.time);
        let elsewhere = recorded
            .and_then(|run| run.on_command_line(name))
            .filter(|run| {
                job.is_none()
                    && task
                        .last_run
                        .as_ref()
                        .is_none_or(|own| run.finished > own.finished)
            });
        Ok(PlanStatus {
            tenant: task.tenant,
            name: task.name,
            settings: plan.settings.clone(),
            restricted: plan.is_restricted,
            warnings: Vec::new(),
            last_good,
            delivered,
            last_run: elsewhere.or(task.last_run),
            missed: task.missed,
            overdue: store.is_known()
                && !tenant.settings.suspended
                && max_age_seconds.is_some_and(|limit| age.abs() > limit),
            max_age_seconds,
            interval_seconds: plan.settings.every().and_then(seconds_in).or(task.interval),
            next_run: task.due,
            job: job.map(|job| job.id),
            failed_for_tenants,
        })
    };
    tenant
        .plans
        .iter()
        .filter(|(name, _)| is_wanted(name))
        .map(status)
        .collect()
}

/// Last run of a plan according to its home.
#[derive(Deserialize)]
struct Recorded {
    time: Time,
    error: Option<String>,
    #[serde(default)]
    is_job: bool,
    #[serde(default)]
    is_of_tenants: bool,
    delivered: Option<Time>,
}

impl Recorded {
    fn read(tenant: &Tenant, plan: &str) -> Option<Self> {
        serde_json::from_str(&tenant.read_record(&format!("plans/{plan}.json"))?).ok()
    }

    fn on_command_line(self, plan: &str) -> Option<LastRun> {
        let failure = self
            .error
            .map(|error| Failure::new(error, format!("`souverain run {plan}` tries again")));
        (!self.is_job).then_some(LastRun {
            job: None,
            finished: self.time,
            seconds: None,
            failure,
            reason: None,
        })
    }
}

#[cfg(test)]
mod tests;
