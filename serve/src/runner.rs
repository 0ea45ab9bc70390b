//! Starts waiting jobs, follows them, and records how they end.

use std::{
    collections::VecDeque,
    fs,
    sync::Arc,
    thread,
    time::{Duration, Instant},
};

use operations::ErrorCode;
use protocol::log::entry::Outcome;
use snapshot::home::Home;

use crate::{
    Service, Time,
    alerts::{Cause, causes},
    copies,
    error::{Refusal, Result},
    jobs::{self, Job, JobRequest, JobState, Reason, confine, usage::Usage},
    monitor,
    process::{self, Process},
    snapshots, subjects,
    tasks::{self, Task},
    tenants::{OWN_TENANT, Tenant},
    tokens::Token,
};

const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Interval for looking at the clock, and for retrying to write to the database.
const TICK: Duration = Duration::from_millis(500);
/// Time between the request to stop and SIGKILL.
const STOP_TIMEOUT: Duration = Duration::from_secs(60);
/// Maximum time to wait for the commands that a killed plan leaves behind.
const ORPHAN_TIMEOUT: Duration = Duration::from_secs(600);
/// Maximum number of running jobs of a hosted tenant.
const PER_TENANT_MAX: usize = 2;
const ATTEMPTS_MAX: u32 = 5;
/// Maximum size of the results of a job, in bytes.
const RESULTS_SIZE_MAX: usize = 128 << 10;
/// Condition for the next job, with a limit in total and one for each tenant. Tenants with fewer running jobs come first.
/// Jobs for persons run one at a time: they lock the same databases.
const NEXT: &str = "state = 'waiting' AND (SELECT count(*) FROM jobs WHERE state = 'running') < ?1
    AND (SELECT count(*) < ?2 AND NOT total(other.task = jobs.task) FROM jobs other WHERE state = 'running' AND tenant = jobs.tenant)
    AND NOT (json ->> '$.request.command' GLOB 'subject_*'
        AND EXISTS (SELECT 1 FROM jobs other WHERE state = 'running' AND other.json ->> '$.request.command' GLOB 'subject_*'))
    ORDER BY (SELECT count(*) FROM jobs other WHERE state = 'running' AND tenant = jobs.tenant), id";

/// Takes over the jobs of the last server, and starts new ones until the process ends.
pub(crate) fn spawn(service: Arc<Service>) -> Result<()> {
    let running: Vec<Job> = service.database.read().all("state = 'running'", &[])?;
    for entry in fs::read_dir(service.path("jobs"))
        .into_iter()
        .flatten()
        .flatten()
    {
        if !running.iter().any(|job| entry.file_name() == *job.id) {
            Process(entry.path()).remove()?;
        }
    }
    for job in running {
        let service = service.clone();
        thread::spawn(move || follow(&service, job));
    }
    // Before the monitor begins, so that a downtime is known as the cause of the promises that it has broken.
    service.report("queue the missed runs", queue_due(&service));
    thread::spawn(move || {
        loop {
            service.report(
                "start jobs",
                queue_due(&service).and_then(|()| start_waiting(&service)),
            );
            let _ = service.wake.1.recv_timeout(TICK);
        }
    });
    Ok(())
}

fn queue_due(service: &Service) -> Result<()> {
    let now = Time::now();
    if service.database.read().count::<Task>("due <= ?", &[&now])? == 0 {
        return Ok(());
    }
    service.database.write(|tables| {
        // The incident must begin before the run that catches up can end it.
        let tenants = tasks::queue_due(tables, now)?;
        if tenants.is_empty() {
            return Ok(());
        }
        for name in &tenants {
            monitor::check_tasks(service, tables, name)?;
        }
        causes::settle(service, tables, Some(&Cause::Downtime))
    })
}

fn start_waiting(service: &Arc<Service>) -> Result<()> {
    let total = service.config.jobs.get();
    let per_tenant = service
        .tenants_directory()
        .map_or(total, |_| total.div_ceil(2).min(PER_TENANT_MAX));
    while let Some(next) = service
        .database
        .read()
        .first::<Job>(NEXT, &[&total, &per_tenant])?
    {
        next.process(service).remove()?;
        // The job counts as running first. If the server is killed now, the next one finds no process, and starts it again.
        let claimed = service.database.write(|tables| {
            let job = tables.first::<Job>("id = ? AND state = 'waiting'", &[&next.id])?;
            let job = job.map(|job| Job {
                state: JobState::Running,
                attempts: job.attempts + 1,
                started: Some(Time::now()),
                ..job
            });
            job.iter().try_for_each(|job| tables.put(job)).map(|()| job)
        })?;
        let (Some(mut job), service) = (claimed, service.clone()) else {
            continue;
        };
        thread::spawn(move || match start(&service, &job) {
            Ok(()) => follow(&service, job),
            Err(error) => {
                match is_cancelled(&service, &job) {
                    true => job.state = JobState::Cancelled,
                    false => job.fail(Reason::Refused, error.failure()),
                }
                finish(&service, job);
            }
        });
    }
    Ok(())
}

/// Checks the rights again, because they can have changed while the job waited, and starts the command.
fn start(service: &Service, job: &Job) -> Result<()> {
    let token: Option<Token> = service
        .database
        .read()
        .first("id = ? AND expires > ?", &[&job.token, &Time::now()])?;
    if job.token.is_some() && token.is_none() {
        return Err(Refusal::Forbidden.with(
            "the token of the job is no longer valid",
            "start the job again with another token",
        ));
    }
    if let (Some(token), Some(_)) = (&token, job.request.coverage()) {
        return subjects::start(service, job, token);
    }
    let tenant = service.tenants.find(&job.tenant)?;
    let sees_all = token.as_ref().is_none_or(|token| token.tenant.is_none());
    // The server itself chooses the options of an order.
    let is_operator = token.map_or(job.is_order(), |token| token.is_operator());
    let is_confined = jobs::authorize(service, &tenant, &job.request, is_operator)?;
    let (process, mut command) = (job.process(service), service.command(&tenant));
    let (arguments, message) = (
        ["job".to_owned()],
        job.message(service, &tenant, is_operator, sees_all)?,
    );
    command.args(job.token.iter().map(|id| format!("--actor={id}")));
    process.prepare()?;
    command.stdin(process.input(&message)?);
    tracing::info!(
        tenant = job.tenant,
        job = job.id,
        command = message.command,
        "starting a job"
    );
    if !is_confined {
        for name in job.request.resources(&tenant)?.variables() {
            command.envs(std::env::var_os(name).map(|value| (name, value)));
        }
        return process.start(command, &job.id, &arguments);
    }
    // The job needs the keys in its home, but its sources must not reach them.
    let mut paths = [service.tenants.roots(&tenant), vec![process.0.clone()]].concat();
    command.args(
        paths
            .iter()
            .flat_map(|root| ["--within".as_ref(), root.as_os_str()]),
    );
    paths.extend([tenant.home.clone(), service.program.clone()]);
    paths.extend(copies::paths(&tenant));
    confine::within(&paths, || process.start(command, &job.id, &arguments))
}

fn is_cancelled(service: &Service, job: &Job) -> bool {
    Job::find(service.database.read(), &job.id).is_ok_and(|job| job.cancelling)
        || service
            .tenants
            .find(&job.tenant)
            .is_ok_and(|tenant| tenant.settings.suspended)
}

/// Waits until the command of a job has ended.
fn follow(service: &Service, mut job: Job) {
    let (process, mut stopped) = (job.process(service), None::<Instant>);
    let limit = service
        .tenants
        .find(&job.tenant)
        .ok()
        .and_then(|tenant| tenant.job_seconds_max());
    let is_late = {
        let end = job
            .started
            .zip(limit)
            .map(|(started, limit)| started + i64::from(limit));
        move || end.is_some_and(|end| Time::now() > end)
    };
    while process.is_running() {
        match stopped {
            None if (is_cancelled(service, &job) || is_late()) && process.stop() => {
                stopped = Some(Instant::now())
            }
            Some(time) if time.elapsed() > STOP_TIMEOUT => process.kill(),
            _ => {}
        }
        thread::sleep(POLL_INTERVAL);
    }
    read_results(&process, &mut job);
    let deadline = Instant::now() + ORPHAN_TIMEOUT;
    while job.state == JobState::Running
        && process.has_descendants()
        && Instant::now() < deadline
        && !is_cancelled(service, &job)
    {
        thread::sleep(POLL_INTERVAL);
    }
    let tenant = service.tenants.find(&job.tenant);
    if let Ok(tenant) = &tenant {
        service.report("read the snapshots", snapshots::refresh(service, tenant));
    }
    if job.tenant == OWN_TENANT && service.tenants_directory().is_some() {
        service.report("count the deliveries", Usage::add_deliveries(service));
    }
    if job.state != JobState::Done && stopped.is_some() && is_late() {
        let hint = format!(
            "an export continues in its next run; `souverain tenant set {} --max-time TIME` allows more",
            job.tenant
        );
        job.fail(
            Reason::Quota,
            crate::Failure::new("the job reached its time limit", hint)
                .with_code(ErrorCode::TimeLimit),
        );
    } else if job.state != JobState::Done && (stopped.is_some() || is_cancelled(service, &job)) {
        (job.state, job.failure, job.reason) = (JobState::Cancelled, None, None);
    } else if job.state == JobState::Running
        && let Err(error) = (subjects::home_of(service, &job).unwrap_or(tenant))
            .and_then(|tenant| resume(&tenant, &mut job))
    {
        job.fail(Reason::Killed, error.failure().with_code(ErrorCode::Killed));
    }
    finish(service, job);
}

/// Reads the output of an ended command. The job stays in the state `Running` if a signal ended the command.
fn read_results(process: &Process, job: &mut Job) {
    let (mut results, mut size) = (VecDeque::new(), 0);
    let (mut is_interrupted, mut is_over_quota) = (false, false);
    (job.warnings, job.results_omitted) = (0, 0);
    for object in process.objects() {
        let kind = object["type"].as_str().unwrap_or_default();
        match kind {
            "job_done" => job.state = JobState::Done,
            "job_interrupted" => is_interrupted = true,
            "job_over_quota" => is_over_quota = true,
            "warning" => job.warnings += 1,
            "exported" | "anonymized" => job.snapshot = object["cid"].as_str().map(str::to_owned),
            _ => {}
        }
        if let Some(failure) = process::failure(&object).filter(|_| !is_interrupted) {
            let reason = match object["exit"].as_u64() {
                Some(1) if is_over_quota => Reason::Quota,
                Some(1) => Reason::Error,
                Some(2) => Reason::Usage,
                Some(3) => Reason::Damage,
                _ => Reason::Bug,
            };
            job.fail(reason, failure);
        }
        if !kind.starts_with("job_") {
            size += object.to_string().len();
            results.push_back(object);
        }
        while size > RESULTS_SIZE_MAX
            && let Some(oldest) = results.pop_front()
        {
            size -= oldest.to_string().len();
            job.results_omitted += 1;
        }
    }
    // An alert must show why a plan did not accept its run.
    if let Some(failure) = &mut job.failure
        && let Some(warning) = results.iter().find_map(|object| object["warning"].as_str())
    {
        failure.error += &format!(" (warning: {warning:.300})");
    }
    job.results = Some(results.into());
}

/// Lets a killed job wait for another attempt. Fails if that could repeat its effect.
fn resume(tenant: &Tenant, job: &mut Job) -> Result<()> {
    let refuse = |when: &str| {
        Err(Refusal::Conflict.with(
            format!("the job was killed {when}"),
            "earlier snapshots are intact; start the job again if you need to",
        ))
    };
    if let Some(snapshot) = snapshots::made_by(tenant, &job.id)? {
        job.snapshot = Some(snapshot.cid);
        return refuse("after it had stored its snapshot");
    }
    let session = job
        .id
        .parse::<uuid::Uuid>()
        .unwrap_or_default()
        .into_bytes();
    if tlog::has_entry_of_run(&Home::open(&tenant.home)?, session, |entry| {
        entry.outcome == Outcome::Ok
    })? {
        return refuse("after it had made its change");
    }
    if let JobRequest::Run { plan, .. } = &job.request
        && tenant
            .plans
            .get(plan)
            .is_some_and(|plan| plan.settings.before.is_some() || plan.settings.after.is_some())
    {
        return refuse("and may have run the commands of its plan");
    }
    if job.attempts >= ATTEMPTS_MAX {
        return refuse(&format!("{ATTEMPTS_MAX} times"));
    }
    (job.state, job.results) = (JobState::Waiting, None);
    Ok(())
}

/// Stores the new state of a job, with its alerts in the same transaction. Tries until the disk has room.
fn finish(service: &Service, mut job: Job) {
    let process = job.process(service);
    let (error, stderr) = (
        job.failure.as_ref().map(|failure| failure.error.as_str()),
        process.tail("stderr"),
    );
    tracing::info!(tenant = job.tenant, job = job.id, state = ?job.state, error, stderr = Some(stderr.trim()).filter(|text| !text.is_empty()), "a job has ended");
    job.finished = (job.state != JobState::Waiting).then(Time::now);
    // This needs the name of the person, and must be stored before anybody sees the result.
    let account = service.report(
        "name an erased account",
        subjects::accounts::erased_by(service, &job),
    );
    if let Some(hash) = account.flatten() {
        let record = || {
            service
                .database
                .write(|tables| subjects::accounts::record(tables, &job.tenant, &hash))
        };
        while service
            .report("record an erased account", record())
            .is_none()
        {
            thread::sleep(TICK * 10);
        }
    }
    service.report(
        "forget the person of a job",
        subjects::case::settle(service, &job),
    );
    let mut store = || {
        service.database.write(|tables| {
            let Some(stored) = tables.first::<Job>("id = ?", &[&job.id])? else {
                return Ok(());
            };
            job.cancelling = stored.cancelling;
            tables.put(&job)?;
            if job.finished.is_some() {
                Usage::add(tables, &job)?;
                monitor::synchronize(service, tables, &job.tenant)?;
                tasks::record_run(tables, &job)?;
                monitor::check_tasks(service, tables, &job.tenant)?;
            }
            Ok(())
        })
    };
    while service.report("record the end of a job", store()).is_none() {
        thread::sleep(TICK * 10);
    }
    // The next attempt may be using the directory already.
    if job.finished.is_some() {
        service.report("remove the output of a job", process.remove());
    }
    service.wake_runner();
}
