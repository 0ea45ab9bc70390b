//! Metrics for Prometheus. They come from the database, the roster and the homes, so they survive a restart.

mod catalogue;
mod deliveries;
mod homes;
mod text;

use std::{
    collections::{BTreeMap, HashMap},
    path::Path,
    sync::Arc,
};

use serde::Serialize;
use sql::Row;

use self::text::Metrics;
use crate::{
    Service, Time,
    alerts::{LEADS, outbox::ChannelStatus},
    database::{Tables, parse},
    error::Result,
    jobs::{Reason, UNFINISHED, usage::Work},
    known_homes::HomeFigures,
    plan_changes::PLANS_MAX,
    tasks,
    tenants::Tenant,
    tokens::Token,
};

pub use self::catalogue::describe_metrics;
pub(crate) use self::{homes::remember_home, text::Format};

/// Alert rules for Prometheus, in YAML.
pub const ALERT_RULES: &str = include_str!("../../monitoring/rules.yml");
/// Dashboard for Grafana, in JSON.
pub const DASHBOARD: &str = include_str!("../../monitoring/dashboard.json");

/// Returns the metrics of the tenants that a token may see.
pub(crate) fn collect(service: &Service, token: &Token, format: Format) -> Result<String> {
    let mut metrics = Metrics::default();
    let only = token.tenant.as_deref();
    let rows = Rows {
        tables: service.database.read(),
        only,
    };
    let homes = HomeFigures::matching(service, only)?;
    for home in &homes {
        if !home.tenant.plans.is_empty() {
            metrics.add_plans(service, &home.tenant)?;
        }
        metrics.add_home(home);
    }
    metrics.add_jobs(rows, &homes)?;
    metrics.add_stores(rows, &homes)?;
    let open: Vec<(String, String, u64)> = rows.select(
        "coalesce(tenant, ''), json ->> 'kind', count(*)",
        "incidents",
        "ended IS NULL GROUP BY tenant, json ->> 'kind'",
        |row| Ok((row.get(0)?, row.get(1)?, row.get(2)?)),
    )?;
    for (tenant, kind, count) in open {
        metrics.add(&catalogue::OPEN_INCIDENTS, &[&tenant, &kind], Some(count));
    }
    if service.tenants_directory().is_some() {
        match metrics.add_roster(service, only) {
            Err(error) if error.is_outage() => return Err(error),
            // An unreadable roster has its incident.
            added => service.report("read the roster", added),
        };
    }
    if only.is_none() {
        metrics.add_server(service, rows)?;
    }
    Ok(metrics.finish(format))
}

/// Rows of one tenant or of all. One query for each table keeps a scrape of many tenants fast.
#[derive(Clone, Copy)]
struct Rows<'a> {
    tables: Tables<'a>,
    only: Option<&'a str>,
}

impl Rows<'_> {
    fn select<T, C: FromIterator<T>>(
        self,
        columns: &str,
        table: &str,
        condition: &str,
        read: impl Fn(Row) -> Result<T>,
    ) -> Result<C> {
        let of_tenant = self
            .only
            .map_or("CAST(?1 AS TEXT) IS NULL", |_| "tenant = ?1");
        let sql = format!("SELECT {columns} FROM {table} WHERE {of_tenant} AND {condition}");
        self.tables
            .query(&sql, &[&self.only])?
            .into_iter()
            .map(read)
            .collect()
    }
}

impl Metrics {
    fn add_plans(&mut self, service: &Service, tenant: &Tenant) -> Result<()> {
        for plan in tasks::plan_statuses(service.database.read(), tenant, Time::now(), |_| true)?
            .iter()
            .take(PLANS_MAX)
        {
            let labels = &[tenant.name.as_str(), &plan.name];
            let (good, run) = (plan.last_good.as_ref(), plan.last_run.as_ref());
            let interval = plan
                .interval_seconds
                .or(plan.max_age_seconds)
                .filter(|_| !tenant.settings.suspended);
            self.add(
                &catalogue::PLAN_LAST_SUCCESS_TIMESTAMP_SECONDS,
                labels,
                plan.last_success().map(|time| time.0),
            );
            self.add(&catalogue::PLAN_EXPECTED_INTERVAL_SECONDS, labels, interval);
            self.add(
                &catalogue::PLAN_LAST_RUN_FAILED,
                labels,
                run.map(|run| run.failure.is_some()),
            );
            self.add(
                &catalogue::PLAN_LAST_DURATION_SECONDS,
                labels,
                run.and_then(|run| run.seconds),
            );
            self.add(
                &catalogue::PLAN_SNAPSHOT_BYTES,
                labels,
                good.and_then(|good| good.bytes),
            );
            self.add(
                &catalogue::PLAN_SNAPSHOT_ROWS,
                labels,
                good.and_then(|good| good.rows),
            );
            self.add(
                &catalogue::PLAN_SNAPSHOT_COPIES,
                labels,
                good.map(|good| good.copies.len()),
            );
        }
        Ok(())
    }

    fn add_jobs(&mut self, rows: Rows<'_>, homes: &[Arc<HomeFigures>]) -> Result<()> {
        let mut usage: HashMap<String, (Work, BTreeMap<Reason, u64>)> = rows.select(
            "tenant, json -> 'total', json -> 'failures'",
            "usage",
            "TRUE",
            |row| {
                let json = |column| row.get::<String>(column);
                Ok((row.get(0)?, (parse(&json(1)?)?, parse(&json(2)?)?)))
            },
        )?;
        // The expression keeps SQLite from reading all jobs in the order of their tenants.
        let unfinished: HashMap<String, (u64, u64)> = rows.select(
            "tenant || '', count(*) FILTER (WHERE state = 'waiting'),
                count(*) FILTER (WHERE state = 'running')",
            "jobs",
            &format!("{UNFINISHED} GROUP BY 1"),
            two_numbers,
        )?;
        for name in homes.iter().map(|home| home.tenant.name.as_str()) {
            let (total, failures) = usage.remove(name).unwrap_or_default();
            self.add(&catalogue::JOBS, &[name], Some(total.jobs));
            self.add(
                &catalogue::JOB_DURATION_SECONDS,
                &[name],
                Some(total.seconds),
            );
            self.add(&catalogue::WRITTEN_BYTES, &[name], Some(total.written));
            self.add(&catalogue::EXPORTED_ROWS, &[name], Some(total.rows));
            for (reason, count) in failures {
                self.add(
                    &catalogue::JOB_FAILURES,
                    &[name, &word(reason)],
                    Some(count),
                );
            }
            let (waiting, running) = unfinished.get(name).copied().unwrap_or_default();
            for (state, count) in [("waiting", waiting), ("running", running)] {
                self.add(&catalogue::UNFINISHED_JOBS, &[name, state], Some(count));
            }
        }
        Ok(())
    }

    fn add_stores(&mut self, rows: Rows<'_>, homes: &[Arc<HomeFigures>]) -> Result<()> {
        let stores: HashMap<String, (u64, u64)> = rows.select(
            "tenant, CAST(json ->> 'bytes' AS BIGINT), CAST(json ->> 'snapshots' AS BIGINT)",
            "stores",
            "TRUE",
            two_numbers,
        )?;
        let mut disks = HashMap::new();
        for home in homes {
            let labels = &[home.tenant.name.as_str()];
            let (bytes, snapshots) = stores.get(&home.tenant.name).copied().unzip();
            self.add(&catalogue::STORE_BYTES, labels, bytes);
            self.add(&catalogue::SNAPSHOTS, labels, snapshots);
            // A bucket has no known limit.
            if home.tenant.revision.is_some() {
                continue;
            }
            let free: &mut Option<u64> = disks.entry(home.device).or_default();
            *free = free.or_else(|| free_space(&home.tenant.home));
            self.add(&catalogue::STORE_FREE_BYTES, labels, *free);
        }
        Ok(())
    }

    fn add_server(&mut self, service: &Service, rows: Rows<'_>) -> Result<()> {
        for (name, channel) in &service.config.alerts {
            let pending = ChannelStatus::of(rows.tables, name, channel)?.pending;
            self.add(&catalogue::PENDING_ALERTS, &[name], Some(pending));
        }
        let open: Vec<(String, u64)> = rows.select(
            "json ->> 'kind', count(*)",
            "incidents",
            &format!("ended IS NULL AND {LEADS} GROUP BY json ->> 'kind'"),
            |row| Ok((row.get(0)?, row.get(1)?)),
        )?;
        for (kind, count) in open {
            self.add(&catalogue::OPEN_ALERTS, &[&kind], Some(count));
        }
        let own_home = Some(service.tenants.own_home.as_path());
        for (disk, path) in [("home", own_home), ("tenants", service.tenants_directory())] {
            self.add(
                &catalogue::DISK_FREE_BYTES,
                &[disk],
                path.and_then(free_space),
            );
        }
        Ok(())
    }
}

fn two_numbers(row: Row) -> Result<(String, (u64, u64))> {
    Ok((row.get(0)?, (row.get(1)?, row.get(2)?)))
}

fn free_space(path: &Path) -> Option<u64> {
    Some(store::free_space(path)).filter(|bytes| *bytes < u64::MAX)
}

/// Returns the name of a variant in the API.
pub(crate) fn word(variant: impl Serialize) -> String {
    serde_json::json!(variant)
        .as_str()
        .unwrap_or_default()
        .to_owned()
}
