//! Finds out how the command of a job has ended, and whether it may start again.

use std::collections::VecDeque;

use protocol::log::entry::Outcome;
use snapshot::home::Home;

use super::{Job, JobRequest, JobState, Reason};
use crate::{
    error::{Refusal, Result},
    plans::PlanSettings,
    process::{self, Process},
    snapshots,
    tenants::Tenant,
};

const ATTEMPTS_MAX: u32 = 5;
/// Maximum size of the results of a job, in bytes.
const RESULTS_SIZE_MAX: usize = 128 << 10;

/// End of a command that has no result.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum End {
    Killed,
    /// Its server was stopping, and could wait no longer.
    CutShort,
    /// Its server was stopping, and the command has cleaned up.
    HandedOver,
}

/// Reads the output of an ended command. The job stays in the state `Running` if a signal ended the command.
///
/// Returns true if the command has stopped on request, and so has cleaned up.
pub(crate) fn read_results(process: &Process, job: &mut Job) -> bool {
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
                Some(4) => Reason::Incomplete,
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
    is_interrupted
}

/// Lets a killed job wait for another attempt. Fails if that could repeat its effect.
pub(crate) fn resume(tenant: &Tenant, job: &mut Job, end: End) -> Result<()> {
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
    let plan = match &job.request {
        JobRequest::Run { plan, .. } => tenant.plans.get(plan).map(|plan| &plan.settings),
        _ => None,
    };
    let has_hooks = plan.is_some_and(|plan| plan.before.is_some() || plan.after.is_some());
    // A round logs its deliveries before its seal and its mirrors. Another server finishes it, and skips the tenants that it has served.
    let can_finish =
        sql::shared::is_installed() && !has_hooks && plan.is_some_and(PlanSettings::delivers);
    if !can_finish
        && tlog::has_entry_of_run(&Home::open(&tenant.home)?, session, |entry| {
            entry.outcome == Outcome::Ok
        })?
    {
        return refuse("after it had made its change");
    }
    if has_hooks && end != End::HandedOver {
        return refuse("and may have run the commands of its plan");
    }
    if end != End::Killed {
        job.attempts = job.attempts.saturating_sub(1);
    } else if job.attempts >= ATTEMPTS_MAX {
        return refuse(&format!("{ATTEMPTS_MAX} times"));
    }
    (job.state, job.results) = (JobState::Waiting, None);
    Ok(())
}
