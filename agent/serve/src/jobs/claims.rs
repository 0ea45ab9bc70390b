//! Ties each running job to the session of its server. A claim ends with that session. A server with a disk has all jobs.

use super::Job;
use crate::{Service, database::Tables, error::Result};

/// Condition for the running jobs that no session has, except that of `?1`.
const AVAILABLE: &str =
    "state = 'running' AND id NOT IN (SELECT job FROM job_claims WHERE session <> ?1)";

pub(crate) fn take(service: &Service, tables: Tables<'_>, job: &str) -> Result<()> {
    if !service.database.is_shared() {
        return Ok(());
    }
    tables.execute(
        "INSERT INTO job_claims VALUES (?1, ?2) ON CONFLICT (job) DO UPDATE SET session = ?2",
        &[&job, &sql::shared::session()],
    )
}

/// Returns false if the claim has ended already, as after a commit whose answer was lost.
pub(crate) fn release(service: &Service, tables: Tables<'_>, job: &str) -> Result<bool> {
    if !service.database.is_shared() {
        return Ok(true);
    }
    let released = tables.query(
        "DELETE FROM job_claims WHERE job = ?1 AND session = ?2 RETURNING job",
        &[&job, &sql::shared::session()],
    )?;
    Ok(!released.is_empty())
}

/// Claims the jobs of dead servers. Also returns those of this server that it does not follow, because their claim seemed to fail.
pub(crate) fn adopt(service: &Service, is_followed: impl Fn(&str) -> bool) -> Result<Vec<Job>> {
    let find = |tables: Tables<'_>| -> Result<Vec<Job>> {
        let mut jobs: Vec<Job> = tables.all(AVAILABLE, &[&sql::shared::session()])?;
        jobs.retain(|job| !is_followed(&job.id));
        Ok(jobs)
    };
    if !service.database.is_shared() || find(service.database.read())?.is_empty() {
        return Ok(Vec::new());
    }
    service.database.write(|tables| {
        let jobs = find(tables)?;
        for job in &jobs {
            take(service, tables, &job.id)?;
        }
        Ok(jobs)
    })
}
