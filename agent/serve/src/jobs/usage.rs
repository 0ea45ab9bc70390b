//! Adds up the finished jobs and the deliveries of each tenant, for charts and metrics.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{Job, Reason};
use crate::{
    Service, Time,
    database::{Record, Tables},
    error::Result,
    snapshots::Snapshot,
    time::DAY,
};

const DAYS_MAX: i64 = 30;

/// Work of the jobs of a tenant, and of the deliveries to it.
#[derive(Default, Serialize, Deserialize, ToSchema)]
pub(crate) struct Usage {
    pub(crate) tenant: String,
    pub(crate) total: Work,
    /// Days with work, oldest first, up to 30 days before the last one.
    days: Vec<DayOfWork>,
    /// Number of failed jobs by reason.
    #[schema(value_type = BTreeMap<String, u64>)]
    pub(crate) failures: BTreeMap<Reason, u64>,
    /// Encrypted bytes that deliveries added, by plan. `total` includes them.
    #[serde(default)]
    delivered: BTreeMap<String, u64>,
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
    /// Encrypted bytes that exports and deliveries added.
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
        let mut usage = Self::of(tables, &job.tenant)?;
        let snapshot: Option<Snapshot> =
            tables.first("job = ? AND tenant = ?", &[&job.id, &job.tenant])?;
        usage.count(Time::now(), |work| {
            work.jobs += 1;
            work.failed += u64::from(job.reason.is_some());
            work.seconds += job.seconds().max(0);
            if let Some(snapshot) = &snapshot {
                work.written += snapshot.written.unwrap_or(0);
                work.rows += snapshot.rows.unwrap_or(0);
            }
        });
        if let Some(reason) = job.reason {
            *usage.failures.entry(reason).or_default() += 1;
        }
        tables.put(&usage)
    }

    /// Adds the deliveries since the last call. If a plan has delivered several times, only the rows of its last delivery are counted.
    pub(crate) fn add_deliveries(service: &Service) -> Result<()> {
        let roster = service.roster()?;
        service.database.write(|tables| {
            let all: Vec<Self> = tables.all("true", &[])?;
            let mut known: BTreeMap<_, _> = all
                .into_iter()
                .map(|one| (one.tenant.clone(), one))
                .collect();
            let mut changed = Vec::new();
            // Read within the transaction, so that older totals cannot overwrite newer ones.
            for tenant in roster.tenants()? {
                let mut usage = known.remove(&tenant.name).unwrap_or_default();
                usage.tenant.clone_from(&tenant.name);
                let totals = tenant
                    .plans
                    .iter()
                    .map(|one| (one.plan.clone(), one.bytes_total));
                let counted = std::mem::replace(&mut usage.delivered, totals.collect());
                if counted == usage.delivered {
                    continue;
                }
                for record in &tenant.plans {
                    let before = counted.get(&record.plan).copied().unwrap_or(0);
                    if let Some(last) = record
                        .attempt
                        .as_ref()
                        .filter(|_| record.bytes_total > before)
                    {
                        usage.count(Time::from_ms(last.time_ms).min(Time::now()), |work| {
                            work.written += record.bytes_total - before;
                            work.rows += last.rows;
                        });
                    }
                }
                changed.push(usage);
            }
            tables.put_all(&changed)
        })
    }

    /// Changes the total and the day of `time`.
    fn count(&mut self, time: Time, change: impl Fn(&mut Work)) {
        let start = Time(time.0 / DAY * DAY);
        let position = self.days.partition_point(|day| day.start < start);
        if self.days.get(position).is_none_or(|day| day.start != start) {
            let work = Work::default();
            self.days.insert(position, DayOfWork { start, work });
        }
        change(&mut self.days[position].work);
        change(&mut self.total);
        let now = Time::now();
        self.days
            .retain(|day| (0..DAYS_MAX * DAY).contains(&(now - day.start)));
    }
}
