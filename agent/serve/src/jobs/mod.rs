//! Jobs, and the queue in which they wait.

pub(crate) mod claims;
pub(crate) mod confine;
mod message;
pub(crate) mod outcome;
pub(crate) mod person;
pub(crate) mod preview;
mod request;
pub(crate) mod usage;
pub(crate) mod work;

use operations::ErrorCode;
use protocol::log::entry::Action;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use utoipa::ToSchema;

pub(crate) use self::request::JobRequest;
use crate::{
    Failure, Service, Time,
    database::{Record, Tables},
    error::{Missing, Refusal, Result, not_found},
    process::Process,
    service::event,
    tenants::{
        Tenant,
        databases::{Databases, recent},
    },
    tokens::{Scope, Token},
};

/// Condition in SQL.
pub(crate) const UNFINISHED: &str = "state IN ('waiting', 'running')";
/// Number of finished jobs that are kept for each tenant.
const KEPT_MAX: usize = 1000;
/// Default number of unfinished jobs of a tenant.
pub(crate) const DEFAULT_QUOTA: u32 = 16;

/// Run of a command.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub(crate) struct Job {
    /// Also the session of its log entries.
    pub(crate) id: String,
    pub(crate) tenant: String,
    pub(crate) request: JobRequest,
    /// Name of the plan, or `:verify`, `:prune` or `:archive_log`. Jobs of one task never overlap.
    pub(crate) task: Option<String>,
    /// Id of the token that asked for the job. Scheduled jobs have none.
    pub(crate) token: Option<String>,
    pub(crate) state: JobState,
    /// True from the request to cancel.
    pub(crate) cancelling: bool,
    /// Number of starts. A killed job starts again, unless it may have had its effect.
    pub(crate) attempts: u32,
    pub(crate) created: Time,
    pub(crate) started: Option<Time>,
    pub(crate) finished: Option<Time>,
    pub(crate) progress: Option<JobProgress>,
    /// CID of the snapshot that the job made.
    pub(crate) snapshot: Option<String>,
    pub(crate) warnings: u64,
    pub(crate) failure: Option<Failure>,
    pub(crate) reason: Option<Reason>,
    /// Objects that the command printed with `--json`. Lists of jobs leave them out.
    #[schema(value_type = Option<Vec<std::collections::HashMap<String, Value>>>)]
    pub(crate) results: Option<Vec<Value>>,
    /// Number of earlier results that were left out, because all are larger than 128 KiB.
    pub(crate) results_omitted: u64,
}

impl Record for Job {
    const TABLE: &str = "jobs";
}

/// State of a job. The last three are final.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum JobState {
    Waiting,
    Running,
    Done,
    Failed,
    Cancelled,
}

/// Kind of a failure. `error`, `usage`, `damage`, `incomplete` and `bug` are the exit codes 1, 2, 3, 4 and 255.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Reason {
    Error,
    Usage,
    Damage,
    Incomplete,
    Bug,
    Quota,
    Killed,
    Refused,
}

/// Progress of the present step of a job.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub(crate) struct JobProgress {
    /// Word such as `exporting` or `verifying`.
    step: String,
    bytes: u64,
    total: Option<u64>,
    /// Time since the start of the step.
    seconds: u64,
}

impl Job {
    pub(crate) fn new(id: String, tenant: &str, request: JobRequest, now: Time) -> Self {
        Self {
            id,
            tenant: tenant.to_owned(),
            task: request.task().map(str::to_owned),
            request,
            token: None,
            state: JobState::Waiting,
            cancelling: false,
            attempts: 0,
            created: now,
            started: None,
            finished: None,
            progress: None,
            snapshot: None,
            warnings: 0,
            failure: None,
            reason: None,
            results: None,
            results_omitted: 0,
        }
    }

    pub(crate) fn find(tables: Tables<'_>, id: &str) -> Result<Self> {
        tables
            .first("id = ?", &[&id])?
            .ok_or_else(|| not_found(Missing::Job))
    }

    /// Returns true for a delivery that a tenant has asked for in the portal.
    pub(crate) fn is_order(&self) -> bool {
        self.token.is_none()
            && self.task.is_none()
            && matches!(self.request, JobRequest::Run { .. })
    }

    pub(crate) fn process(&self, service: &Service) -> Process {
        Process(service.path("jobs").join(&self.id))
    }

    /// Returns the job as a token may see it. The result must not be stored.
    pub(crate) fn seen_by(mut self, token: &Token) -> Self {
        if !token.is_operator() {
            self.request.retain_common();
            let is_of_tenant = |result: &Value| result["type"] == "tenant_verified";
            (self.results).take_if(|all| token.tenant.is_some() && all.iter().any(is_of_tenant));
            // The operator may have tried settings that select the rows of others.
            if matches!(self.request, JobRequest::Preview { .. })
                && self.token.as_ref() != Some(&token.id)
            {
                self.results = None;
                self.failure = (self.failure).map(|_| {
                    Failure::new("the preview failed", "only its author sees the cause")
                        .with_code(ErrorCode::Failed)
                });
            }
        }
        self
    }

    /// Adds the progress that a running job printed last. In a shared state, the record has it already.
    pub(crate) fn with_progress(mut self, service: &Service) -> Self {
        if self.state == JobState::Running && !service.database.is_shared() {
            self.progress = self.printed_progress(service);
        }
        self
    }

    /// Stores the progress for other servers, unless it is the one that they have.
    pub(crate) fn share_progress(
        &self,
        service: &Service,
        shown: &mut Option<JobProgress>,
    ) -> Result<()> {
        let progress = self.printed_progress(service);
        if progress.is_some() && progress != *shown {
            let set = |job: &mut Value| job["progress"] = serde_json::json!(progress);
            service
                .database
                .write(|tables| tables.edit::<Self>("id = ?", &[&self.id], set))?;
            *shown = progress;
        }
        Ok(())
    }

    fn printed_progress(&self, service: &Service) -> Option<JobProgress> {
        let output = self.process(service).tail("stdout");
        output
            .lines()
            .rev()
            .find_map(|line| serde_json::from_str(line).ok())
    }

    pub(crate) fn fail(&mut self, reason: Reason, failure: Failure) {
        (self.state, self.reason, self.failure) = (JobState::Failed, Some(reason), Some(failure));
    }

    /// Returns true if the job has done its work, even if the result is incomplete.
    pub(crate) fn has_result(&self) -> bool {
        self.state == JobState::Done || self.reason == Some(Reason::Incomplete)
    }

    /// Returns the duration of the last attempt of a finished job.
    pub(crate) fn seconds(&self) -> i64 {
        self.finished
            .zip(self.started)
            .map_or(0, |(finished, started)| finished - started)
    }

    /// Adds the job to the queue, and deletes the oldest finished ones of its tenant.
    pub(crate) fn enqueue(&self, tables: Tables<'_>) -> Result<()> {
        tables.put(self)?;
        let old = format!(
            "tenant = ?1 AND NOT {UNFINISHED} AND id <= (SELECT id FROM jobs WHERE tenant = ?1 ORDER BY id DESC LIMIT 1 OFFSET {KEPT_MAX})"
        );
        tables.delete::<Self>(&old, &[&self.tenant])
    }
}

/// Queues a job, unless one with this id exists.
pub(crate) fn submit(
    service: &Service,
    caller: &Token,
    tenant: &Tenant,
    id: &str,
    mut request: JobRequest,
) -> Result<Job> {
    if let Some(job) = service.database.read().first("id = ?", &[&id])? {
        return Ok(job);
    }
    request.check_syntax()?;
    if let JobRequest::Preview { plan, settings } = &mut request {
        **settings = preview::admit(service, caller, tenant, plan, (**settings).clone())?;
    }
    if matches!(&request, JobRequest::Forget { options, .. } if options.is_set("prune")) {
        caller.require(Scope::Prune)?;
    }
    authorize(service, tenant, &request, caller.is_operator())?;
    if let Some(export) = request.export() {
        Databases::of(&service.tenants)?.admit(caller.asker(), tenant, &export, None)?;
    }
    let message = request.message(tenant, caller.is_operator());
    message.work().map_err(|error| {
        let command = match request.scope() {
            Scope::Log => "log",
            Scope::Plans => "export",
            _ => &message.command,
        };
        Refusal::Invalid.with(
            error,
            format!("`souverain help {command}` describes the options"),
        )
    })?;
    if request.is_change() {
        // The command adds the entry. This only shows that it can.
        service.record(&tenant.home, &[])?;
    }
    let job = Job {
        token: Some(caller.id.clone()),
        ..Job::new(id.to_owned(), &tenant.name, request, Time::now())
    };
    let quota = tenant.settings.quota.jobs.unwrap_or(DEFAULT_QUOTA);
    service.database.write(|tables| {
        // The requests of persons have a limit of their own.
        let unfinished = format!("tenant = ? AND {UNFINISHED} AND NOT {}", person::OF_PERSON);
        match tables.count::<Job>(&unfinished, &[&tenant.name])? < quota as usize {
            true => job.enqueue(tables),
            false => Err(Refusal::TooMany.with(
                format!("the tenant has reached its quota of {quota} unfinished jobs"),
                "wait for one of them, or cancel it",
            )),
        }
    })?;
    if let Some(export) = job
        .request
        .export()
        .filter(|_| service.tenants_directory().is_some())
    {
        service.report(
            "remember the databases of a job",
            recent::record(tenant, &export),
        );
    }
    service.wake_runner();
    Ok(job)
}

/// Checks that a job may run now. Returns true if it must be [confined](confine).
pub(crate) fn authorize(
    service: &Service,
    tenant: &Tenant,
    request: &JobRequest,
    is_operator: bool,
) -> Result<bool> {
    tenant.require_active()?;
    let resources = request.resources(tenant)?;
    resources.check_syntax()?;
    let is_restricted = match request {
        JobRequest::Run { plan, .. } => tenant.plans[plan].is_restricted,
        JobRequest::Preview { plan, .. } if is_operator => {
            preview::is_restricted(service, tenant, plan, &resources)
        }
        // Such snapshots would count as runs of the plan, and make it forget the real ones.
        _ if request
            .tags()
            .iter()
            .any(|tag| tenant.plans.contains_key(*tag)) =>
        {
            return Err(Refusal::Conflict.with(
                "a tag is the name of a plan",
                "choose another tag, or run the plan",
            ));
        }
        JobRequest::Anonymize { rules, .. }
            if !tenant.home.join(format!("rules/{rules}.toml")).exists() =>
        {
            return Err(Refusal::Invalid.with(
                format!("the home has no file rules/{rules}.toml"),
                "the operator can write it: see `souverain anonymize --draft`",
            ));
        }
        _ => !is_operator,
    };
    if is_restricted {
        service.tenants.check_access(tenant, &resources)?;
    }
    if !is_operator {
        request.require_all_for_tenants()?;
    }
    Ok(is_restricted && !resources.sources.is_empty())
}

/// Cancels a waiting job, or asks a running one to stop.
pub(crate) fn cancel(service: &Service, caller: &Token, job: Job) -> Result<Job> {
    if job.cancelling {
        return Ok(job);
    }
    if job.finished.is_some() {
        return Err(Refusal::Conflict.with("the job has ended", "nothing was changed"));
    }
    let tenant = service.tenants.find_or_own(&job.tenant)?;
    let is_own_plan = job
        .task
        .as_ref()
        .and_then(|task| tenant.plans.get(task))
        .is_some_and(|plan| plan.is_restricted);
    if job.token.is_none() && !is_own_plan {
        caller.require_operator()?;
    }
    service.record(
        &tenant.home,
        &[event(Action::JOB_CANCEL, Some(&caller.id), "job", &job.id)],
    )?;
    service.database.write(|tables| {
        let mut job = Job {
            cancelling: true,
            ..Job::find(tables, &job.id)?
        };
        if job.state == JobState::Waiting {
            (job.state, job.finished) = (JobState::Cancelled, Some(Time::now()));
        }
        tables.put(&job).map(|()| job)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{database::Database, time::new_id};

    #[test]
    fn requests_that_earlier_releases_stored_keep_their_members() {
        let cid = "bafybeigdyrzt5sfp7udm7hu76uh7y26nf3efuylqabf3oclgtqy55fbzdi";
        for stored in [
            r#"{"command":"export","sources":["/a"],"whole_database":false,"dry_run":true,"options":{"tag":["t"],"exclude":[],"table":[],
                "exclude_table":[],"tenant":null,"tenant_schema":null,"shared":[],"files":[],"map":null,"skip_unreadable":false,"reread_every":"30d"}}"#,
            r#"{"command":"run","plan":"p","accept_smaller":true,"accept_gap":false}"#,
            r#"{"command":"verify","snapshot":null,"sample":"5%"}"#,
            r#"{"command":"pull","snapshot":"CID","peer":["friend"],"gateway":[]}"#,
            r#"{"command":"share","snapshot":"CID","with":["public"],"without":[]}"#,
            r#"{"command":"pin","snapshot":"CID","options":{"backend":null,"pin_service":"s"}}"#,
            r#"{"command":"forget","snapshot":null,"tag":"t","all":false,"prune":true,"dry_run":false,"rules":{"keep_last":3,
                "keep_hourly":null,"keep_daily":null,"keep_weekly":null,"keep_monthly":null,"keep_yearly":null,"keep_within":"30d"}}"#,
            r#"{"command":"prune","leftovers":true,"dry_run":false}"#,
            r#"{"command":"anonymize","source":"sqlite:/a","rules":"r","tenant":"id=1","tenant_schema":null,"whole_database":false,
                "to":[],"dry_run":false}"#,
            r#"{"command":"prove","entry":"7"}"#,
            r#"{"command":"archive_log","older_than":null}"#,
        ] {
            let stored: Value = serde_json::from_str(&stored.replace("CID", cid)).unwrap();
            let request = JobRequest::deserialize(&stored).unwrap();
            assert_eq!(serde_json::json!(request), stored);
            request.require_all_for_tenants().unwrap();
            let input = serde_json::to_vec(&request.message(&Tenant::default(), false)).unwrap();
            work::Work::read(&input[..]).unwrap();
        }
    }

    #[test]
    fn keeps_the_last_thousand_jobs_of_each_tenant_and_all_unfinished_ones() {
        let directory = tempfile::tempdir().unwrap();
        let database = Database::open(&directory.path().join("state")).unwrap();
        let job = |tenant, state| Job {
            state,
            ..Job::new(new_id(), tenant, JobRequest::of_task("plan"), Time(0))
        };
        let mut jobs = vec![job("a", JobState::Running), job("b", JobState::Done)];
        jobs.extend((0..=KEPT_MAX).map(|_| job("a", JobState::Done)));
        database
            .write(|tables| jobs.iter().try_for_each(|job| job.enqueue(tables)))
            .unwrap();
        let missing: Vec<_> = (0..jobs.len())
            .filter(|&at| Job::find(database.read(), &jobs[at].id).is_err())
            .collect();
        assert_eq!(missing, [2]);
    }
}
