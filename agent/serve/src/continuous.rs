//! Keeps one `souverain run --continuous` going for each plan with `every`.
//!
//! Such a run is no job: it takes no place in the queue, and prints to the log of the server. It ends when its standard input
//! is closed, so also with a killed server. The next server then starts its own program. Of several servers, the leader has all runs.

use std::{
    collections::BTreeMap,
    io::{BufRead, BufReader, Read},
    process::{Child, ChildStderr, Stdio},
    sync::Arc,
    thread,
    time::{Duration, Instant},
};

use operations::plan::LastRun;
use store::backing::Visit;
use system::processes::CommandExt;

use crate::{
    Service,
    error::{Refusal, Result, at},
    jobs::{self, JobRequest},
    tenants::Tenant,
};

/// Minimum time between two starts of one plan.
const RESTART_INTERVAL: Duration = Duration::from_secs(10);
/// Time that a stopping server waits for its runs.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// Maximum length of a line in the log, in bytes. Longer ones are split.
const LINE_SIZE_MAX: u64 = 16 << 10;

/// Runs of this server, by the names of their tenants and plans.
#[derive(Default)]
pub(crate) struct ContinuousRuns(BTreeMap<(String, String), Run>);

#[derive(Default)]
struct Run {
    child: Option<Child>,
    started: Option<Instant>,
    visit: Option<Visit>,
}

/// Returns the names of the plans of a tenant that must run continuously.
pub(crate) fn plans(tenant: &Tenant) -> impl Iterator<Item = &String> {
    let plans = tenant.plans.iter().filter(|_| !tenant.settings.suspended);
    plans.filter_map(|(name, plan)| plan.settings.every().map(|_| name))
}

impl ContinuousRuns {
    /// Starts the runs that these tenants want, and asks all others to stop.
    pub(crate) fn supervise(&mut self, service: &Service, tenants: &[Arc<Tenant>]) {
        let mut unwanted = std::mem::take(&mut self.0);
        for tenant in tenants {
            for plan in plans(tenant) {
                let key = (tenant.name.clone(), plan.clone());
                let mut run = unwanted.remove(&key).unwrap_or_default();
                if let Err(error) = run.keep_going(service, tenant, plan)
                    && !error.is_outage()
                {
                    let error = error.failure().error;
                    tracing::error!(plan, error, "a continuous run has failed");
                    // `status` and the alerts find the failure there.
                    if let Err(error) = LastRun::record_failure(&tenant.home, plan, error) {
                        tracing::error!(plan, %error, "cannot record the failure");
                    }
                }
                self.0.insert(key, run);
            }
        }
        unwanted.retain(|_, run| !run.stop());
        self.0.append(&mut unwanted);
    }

    /// Asks all runs to stop, and waits for a short time.
    pub(crate) fn stop(mut self) {
        let deadline = Instant::now() + STOP_TIMEOUT;
        while !self.0.is_empty() && Instant::now() < deadline {
            self.0.retain(|_, run| !run.stop());
            thread::sleep(POLL_INTERVAL);
        }
    }
}

impl Run {
    fn keep_going(&mut self, service: &Service, tenant: &Tenant, plan: &str) -> Result<()> {
        if self.visit.is_none() {
            self.visit = Some(tenant.visit()?);
        }
        if let Some(child) = &mut self.child {
            let Some(status) = child.try_wait()? else {
                return Ok(());
            };
            self.child = None;
            if !status.success() {
                return Err(Refusal::Unavailable.with(
                    format!("the continuous run has ended ({status}); the log of the server has its output"),
                    "the server starts it again",
                ));
            }
        }
        if self
            .started
            .is_none_or(|time| time.elapsed() >= RESTART_INTERVAL)
        {
            self.started = Some(Instant::now());
            self.child = Some(start(service, tenant, plan)?);
        }
        Ok(())
    }

    /// Asks the run to stop. Returns true once it has ended.
    fn stop(&mut self) -> bool {
        self.child.as_mut().is_none_or(|child| {
            child.stdin = None;
            !matches!(child.try_wait(), Ok(None))
        })
    }
}

fn start(service: &Service, tenant: &Tenant, plan: &str) -> Result<Child> {
    let request = JobRequest::of_task(plan);
    if jobs::authorize(service, tenant, &request, false)? {
        return Err(Refusal::Forbidden.with(
            "a restricted plan cannot have `every`",
            "give it a `schedule`",
        ));
    }
    let mut command = service.command(tenant)?;
    for name in request.resources(tenant)?.variables() {
        command.envs(std::env::var_os(name).map(|value| (name, value)));
    }
    tracing::info!(tenant = tenant.name, plan, "starting a continuous run");
    let mut child = command
        .args(["run", "--continuous", "--supervised", "--", plan])
        .in_own_group()
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .map_err(at(&service.program))?;
    let output = child.stderr.take().expect("it is piped");
    let plan = plan.to_owned();
    thread::spawn(move || log_lines(&plan, output));
    Ok(child)
}

fn log_lines(plan: &str, output: ChildStderr) {
    let mut output = BufReader::new(output);
    loop {
        let mut line = Vec::new();
        let read = output
            .by_ref()
            .take(LINE_SIZE_MAX)
            .read_until(b'\n', &mut line);
        if !read.is_ok_and(|len| len > 0) {
            return;
        }
        let line = String::from_utf8_lossy(&line);
        let text = line.trim_end();
        if text.starts_with("Warning:") || text.starts_with("Error:") {
            tracing::warn!(plan, text, "a continuous run has a problem");
        } else {
            tracing::info!(plan, text, "a continuous run reports");
        }
    }
}
