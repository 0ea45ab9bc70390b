//! Starts waiting jobs, follows them, and records how they end.

use std::{
    collections::HashMap,
    fs,
    sync::{Arc, Weak},
    thread,
    time::{Duration, Instant},
};

use operations::ErrorCode;
use store::backing;

use crate::{
    Service, Time,
    alerts::{Cause, causes},
    copies,
    database::Tables,
    drain::Step,
    error::{Refusal, Result},
    jobs::{
        self, Job, JobState, Reason, claims, confine,
        outcome::{End, read_results, resume},
        usage::Usage,
    },
    monitor,
    process::Process,
    snapshots, subjects, tasks,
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
/// Condition for the next job, with a limit for each tenant. Tenants with fewer running jobs come first.
/// Jobs for persons run one at a time: they lock the same databases.
const NEXT: &str = "state = 'waiting'
    AND (SELECT count(*) < ?1 AND count(*) FILTER (WHERE other.task = jobs.task) = 0
        FROM jobs other WHERE state = 'running' AND tenant = jobs.tenant)
    AND NOT (json -> 'request' ->> 'command' LIKE 'subject%'
        AND EXISTS (SELECT 1 FROM jobs other WHERE state = 'running' AND other.json -> 'request' ->> 'command' LIKE 'subject%'))
    ORDER BY (SELECT count(*) FROM jobs other WHERE state = 'running' AND tenant = jobs.tenant), id";

struct Runner {
    service: Arc<Service>,
    /// Jobs of this server by their ids. The thread of each keeps its value alive.
    followed: HashMap<String, Weak<()>>,
}

/// Takes over the jobs of the last server, and starts new ones until the process ends.
pub(crate) fn spawn(service: Arc<Service>) -> Result<()> {
    let running: Vec<Job> = if service.database.is_shared() {
        Vec::new()
    } else {
        service.database.read().all("state = 'running'", &[])?
    };
    for entry in fs::read_dir(service.path("jobs"))
        .into_iter()
        .flatten()
        .flatten()
    {
        if !running.iter().any(|job| entry.file_name() == *job.id) {
            Process(entry.path()).remove()?;
        }
    }
    let mut runner = Runner {
        service: service.clone(),
        followed: HashMap::new(),
    };
    for job in running {
        runner.attend(job, follow);
    }
    // Before the monitor begins, so that a downtime is known as the cause of the promises that it has broken.
    service.report("queue the missed runs", queue_due(&service));
    thread::spawn(move || {
        while !service.drain.has_begun() {
            service.report(
                "start jobs",
                queue_due(&service).and_then(|()| runner.take_jobs()),
            );
            let _ = service.wake.1.recv_timeout(TICK);
        }
    });
    Ok(())
}

fn queue_due(service: &Service) -> Result<()> {
    if !tasks::is_any_due(service.database.read())? {
        return Ok(());
    }
    service.database.write(|tables| {
        // The incident must begin before the run that catches up can end it.
        let tenants = tasks::queue_due(tables, tables.now()?)?;
        if tenants.is_empty() {
            return Ok(());
        }
        for name in &tenants {
            monitor::check_tasks(service, tables, name)?;
        }
        causes::settle(service, tables, Some(&Cause::Downtime))
    })
}

impl Runner {
    fn take_jobs(&mut self) -> Result<()> {
        self.followed.retain(|_, thread| thread.strong_count() > 0);
        for job in claims::adopt(&self.service, |id| self.followed.contains_key(id))? {
            tracing::info!(tenant = job.tenant, job = job.id, "taking over a job");
            self.attend(job, follow);
        }
        while self.next(self.service.database.read())?.is_some()
            && let Some(job) = self.claim_next()?
        {
            self.attend(job, start_and_follow);
        }
        Ok(())
    }

    fn next(&self, tables: Tables<'_>) -> Result<Option<Job>> {
        let total = self.service.config.jobs.get();
        if self.followed.len() >= total {
            return Ok(None);
        }
        let per_tenant = self
            .service
            .tenants_directory()
            .map_or(total, |_| total.div_ceil(2).min(PER_TENANT_MAX));
        let next: Option<Job> = tables.first(NEXT, &[&per_tenant])?;
        // The thread of the last attempt must end first.
        Ok(next.filter(|job| !self.followed.contains_key(&job.id)))
    }

    /// Lets a job count as running. If the server is killed now, the next one finds no process, and starts it again.
    fn claim_next(&self) -> Result<Option<Job>> {
        let service = &self.service;
        service.database.write(|tables| {
            let Some(mut job) = self.next(tables)? else {
                return Ok(None);
            };
            job.process(service).remove()?;
            job.state = JobState::Running;
            job.attempts += 1;
            job.started = Some(Time::now());
            tables.put(&job)?;
            claims::take(service, tables, &job.id)?;
            Ok(Some(job))
        })
    }

    /// Starts a thread that calls `work`, and stores what has become of the job.
    fn attend(&mut self, mut job: Job, work: fn(&Service, &mut Job)) {
        let service = self.service.clone();
        let alive = Arc::new(());
        self.followed.insert(job.id.clone(), Arc::downgrade(&alive));
        let held = service.drain.hold();
        thread::spawn(move || {
            // An outdated home could hide the effect of an earlier attempt.
            while service
                .report(
                    "read the shared state",
                    backing::refresh().map_err(Into::into),
                )
                .is_none()
            {
                thread::sleep(TICK);
            }
            // The home must stay in the cache: Landlock allows a directory, not its name.
            let visited = retry_in_outage(|| home_of(&service, &job));
            work(&service, &mut job);
            if let Ok(tenant) = &visited {
                service.report(
                    "commit the files of a job",
                    retry_in_outage(|| Ok(backing::commit(&tenant.home)?)),
                );
            }
            finish(&service, job);
            drop((visited, alive, held));
            service.wake_runner();
        });
    }
}

/// Repeats an operation while the shared state is unavailable, which is no fault of a job.
fn retry_in_outage<T>(mut operation: impl FnMut() -> Result<T>) -> Result<T> {
    loop {
        match operation() {
            Err(error) if error.is_outage() => thread::sleep(TICK),
            result => return result,
        }
    }
}

fn home_of(service: &Service, job: &Job) -> Result<Arc<Tenant>> {
    subjects::home_of(service, job).unwrap_or_else(|| service.tenants.find(&job.tenant))
}

fn start_and_follow(service: &Service, job: &mut Job) {
    match retry_in_outage(|| start(service, job)) {
        Ok(()) => follow(service, job),
        Err(_) if is_cancelled(service, job) => job.state = JobState::Cancelled,
        Err(error) => job.fail(Reason::Refused, error.failure()),
    }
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
    let process = job.process(service);
    let mut command = service.job_command(&tenant, is_confined)?;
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
            .peek(&job.tenant)
            .is_ok_and(|found| found.is_some_and(|tenant| tenant.settings.suspended))
}

/// Waits until the command of a job has ended, and sets the new state. The job of a dead server has no command here.
fn follow(service: &Service, job: &mut Job) {
    let process = job.process(service);
    let limit = retry_in_outage(|| service.tenants.find(&job.tenant))
        .ok()
        .and_then(|tenant| tenant.job_seconds_max());
    let is_late = {
        let end = job
            .started
            .zip(limit)
            .map(|(started, limit)| started + i64::from(limit));
        move || end.is_some_and(|end| Time::now() > end)
    };
    let is_stopped = wait(service, job, is_late);
    let has_cleaned_up = read_results(&process, job);
    let end = if !is_draining(service, Step::InterruptJobs) {
        End::Killed
    } else if has_cleaned_up {
        End::HandedOver
    } else {
        End::CutShort
    };
    let deadline = Instant::now() + ORPHAN_TIMEOUT;
    while job.state == JobState::Running
        && process.has_descendants()
        && Instant::now() < deadline
        && !is_draining(service, Step::KillJobs)
        && !is_cancelled(service, job)
    {
        thread::sleep(POLL_INTERVAL);
    }
    if let Ok(tenant) = &service.tenants.find(&job.tenant) {
        service.report("read the snapshots", snapshots::refresh(service, tenant));
    }
    if job.tenant == OWN_TENANT && service.tenants_directory().is_some() {
        service.report("count the deliveries", Usage::add_deliveries(service));
    }
    if job.state != JobState::Done && is_stopped && is_late() {
        let hint = format!(
            "an export continues in its next run; `souverain tenant set {} --max-time TIME` allows more",
            job.tenant
        );
        job.fail(
            Reason::Quota,
            crate::Failure::new("the job reached its time limit", hint)
                .with_code(ErrorCode::TimeLimit),
        );
    } else if job.state != JobState::Done && (is_stopped || is_cancelled(service, job)) {
        (job.state, job.failure, job.reason) = (JobState::Cancelled, None, None);
    } else if job.state == JobState::Running
        && let Err(error) = retry_in_outage(|| resume(&*home_of(service, job)?, job, end))
    {
        job.fail(Reason::Killed, error.failure().with_code(ErrorCode::Killed));
    }
}

/// Waits for the command, and stops it if necessary. Returns true if it was stopped for good, not for another server.
fn wait(service: &Service, job: &Job, is_late: impl Fn() -> bool) -> bool {
    let process = job.process(service);
    let is_shared = service.database.is_shared();
    let mut stopped = None::<Instant>;
    let mut is_unwanted = false;
    let mut shown = None;
    let mut next_look = Instant::now();
    while process.is_running() {
        if next_look <= Instant::now() {
            is_unwanted = is_unwanted || is_cancelled(service, job) || is_late();
            if is_shared {
                service.report(
                    "share the progress of a job",
                    job.share_progress(service, &mut shown),
                );
                next_look = Instant::now() + TICK;
            }
        }
        match stopped {
            None if (is_unwanted || is_draining(service, Step::InterruptJobs))
                && process.stop() =>
            {
                stopped = Some(Instant::now());
            }
            Some(time) if time.elapsed() > STOP_TIMEOUT || is_draining(service, Step::KillJobs) => {
                process.kill()
            }
            _ => {}
        }
        thread::sleep(POLL_INTERVAL);
    }
    is_unwanted && stopped.is_some()
}

/// Returns false with a disk, where jobs outlive their server.
fn is_draining(service: &Service, step: Step) -> bool {
    service.database.is_shared() && service.drain.has_reached(step)
}

/// Stores the new state of a job, with its alerts in the same transaction. Tries until the disk has room.
fn finish(service: &Service, mut job: Job) {
    let process = job.process(service);
    let (error, stderr) = (
        job.failure.as_ref().map(|failure| failure.error.as_str()),
        process.tail("stderr"),
    );
    tracing::info!(tenant = job.tenant, job = job.id, state = ?job.state, error, stderr = Some(stderr.trim()).filter(|text| !text.is_empty()), "a job has ended");
    job.progress = None;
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
            if !claims::release(service, tables, &job.id)? {
                return Ok(());
            }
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
    service.report("remove the output of a job", process.remove());
}
