//! Remarks for a user whose `--jobs` an import does not follow.

use snapshot::target::ImportOptions;

/// Reason for one connection that all engines share.
pub(crate) const FILLING: &str = "existing tables are filled in one transaction";

/// Returns the remark for work on one connection, if the user has asked for more.
pub(crate) fn without_jobs(options: ImportOptions, reason: &str) -> Option<String> {
    (options.jobs? > 1).then(|| format!("used one connection despite `--jobs`: {reason}"))
}

/// Returns the remark for a server that accepts only `count` workers, if the user has asked for more.
pub(crate) fn with_fewer_jobs(options: ImportOptions, count: usize) -> Option<String> {
    let jobs = options.jobs.filter(|jobs| usize::from(*jobs) > count)?;
    Some(format!(
        "ran {count} of {jobs} jobs: the server has no more connections to spare"
    ))
}
