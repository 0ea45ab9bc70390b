//! Adds up the finished jobs of each tenant, for charts and metrics.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{Job, Reason};
use crate::{
    Time,
    database::{Record, Tables},
    error::Result,
    snapshots::Snapshot,
    time::DAY,
};

const DAYS_MAX: i64 = 30;

/// Work of the jobs of a tenant.
#[derive(Default, Serialize, Deserialize, ToSchema)]
pub(crate) struct Usage {
    pub(crate) tenant: String,
    pub(crate) total: Work,
    /// Days with jobs, oldest first, up to 30 days before the last job.
    days: Vec<DayOfWork>,
    /// Number of failed jobs by reason.
    #[schema(value_type = BTreeMap<String, u64>)]
    pub(crate) failures: BTreeMap<Reason, u64>,
}

impl Record for Usage {
    const TABLE: &str = "usage";
}

/// Work of one day in UTC.
#[derive(Serialize, Deserialize, ToSchema)]
struct DayOfWork {
    start: Time,
    work: Work,
}

/// Sums of finished jobs.
#[derive(Default, Serialize, Deserialize, ToSchema)]
pub(crate) struct Work {
    pub(crate) jobs: u64,
    failed: u64,
    pub(crate) seconds: i64,
    /// Encrypted bytes that exports added.
    pub(crate) written: u64,
    pub(crate) rows: u64,
}

impl Usage {
    pub(crate) fn of(tables: Tables<'_>, tenant: &str) -> Result<Self> {
        Ok(tables
            .first("tenant = ?", &[&tenant])?
            .unwrap_or_else(|| Self {
                tenant: tenant.to_owned(),
                ..Self::default()
            }))
    }

    pub(crate) fn add(tables: Tables<'_>, job: &Job) -> Result<()> {
        let (mut usage, start) = (
            Self::of(tables, &job.tenant)?,
            Time(Time::now().0 / DAY * DAY),
        );
        let snapshot: Option<Snapshot> = tables.first("job = ?", &[&job.id])?;
        usage
            .days
            .retain(|day| (0..DAYS_MAX * DAY).contains(&(start - day.start)));
        let mut today = usage
            .days
            .pop_if(|day| day.start == start)
            .map(|day| day.work)
            .unwrap_or_default();
        for work in [&mut usage.total, &mut today] {
            work.jobs += 1;
            work.failed += u64::from(job.reason.is_some());
            work.seconds += job.seconds().max(0);
            work.written += snapshot
                .as_ref()
                .and_then(|snapshot| snapshot.written)
                .unwrap_or(0);
            work.rows += snapshot
                .as_ref()
                .and_then(|snapshot| snapshot.rows)
                .unwrap_or(0);
        }
        usage.days.push(DayOfWork { start, work: today });
        if let Some(reason) = job.reason {
            *usage.failures.entry(reason).or_default() += 1;
        }
        tables.put(&usage)
    }
}
