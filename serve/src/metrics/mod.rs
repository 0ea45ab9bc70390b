//! Metrics for Prometheus. Each scrape reads them from the database and the homes, so they survive a restart.

mod catalogue;

use std::{collections::BTreeMap, sync::atomic::AtomicU64};

use holders::copies::CopyState;
use network::control::Client;
use prometheus_client::{
    encoding::text,
    metrics::{counter::Counter, family::Family, gauge::Gauge},
    registry::Registry,
};
use serde::Serialize;

use self::catalogue::{Kind, Metric};
use crate::{
    Service, Time,
    alerts::{Incident, outbox::ChannelStatus},
    copies,
    error::Result,
    jobs::{Job, usage::Usage},
    logs,
    plan_changes::PLANS_MAX,
    snapshots::StoreSummary,
    tasks,
    tenants::Tenant,
    tokens::Token,
};

pub use self::catalogue::describe_metrics;

/// Alert rules for Prometheus, in YAML.
pub const ALERT_RULES: &str = include_str!("../../monitoring/rules.yml");
/// Dashboard for Grafana, in JSON.
pub const DASHBOARD: &str = include_str!("../../monitoring/dashboard.json");

type Labels = Vec<(&'static str, String)>;

#[derive(Default)]
struct Metrics {
    registry: Registry,
    gauges: BTreeMap<&'static str, Family<Labels, Gauge<u64, AtomicU64>>>,
    counters: BTreeMap<&'static str, Family<Labels, Counter>>,
    /// Samples of the agents, by the lines that describe their metric.
    libp2p: BTreeMap<String, String>,
}

/// Returns the metrics of the tenants that a token may see, in the text format of OpenMetrics.
pub(crate) fn collect(service: &Service, token: &Token) -> Result<String> {
    let mut metrics = Metrics {
        registry: Registry::with_prefix(catalogue::PREFIX),
        ..Metrics::default()
    };
    for tenant in service
        .tenants
        .matching(token.tenant.as_deref(), |_| true)?
    {
        metrics.add_plans(service, &tenant)?;
        metrics.add_jobs(service, &tenant)?;
        metrics.add_home(service, &tenant)?;
        metrics.add_holders(&tenant);
        metrics.add_deliveries(&tenant);
    }
    let tables = service.database.read();
    for incident in tables.all::<Incident>(
        "ended IS NULL AND (?1 IS NULL OR tenant = ?1)",
        &[&token.tenant],
    )? {
        let (tenant, kind) = (incident.tenant.unwrap_or_default(), word(incident.kind));
        metrics.add(&catalogue::OPEN_INCIDENTS, &[&tenant, &kind], Some(1));
    }
    for (name, channel) in service
        .config
        .alerts
        .iter()
        .filter(|_| token.tenant.is_none())
    {
        let pending = ChannelStatus::of(tables, name, channel)?.pending;
        metrics.add(&catalogue::PENDING_ALERTS, &[name], Some(pending));
    }
    let mut out: String = metrics
        .libp2p
        .into_iter()
        .map(|(head, samples)| head + &samples)
        .collect();
    text::encode(&mut out, &metrics.registry).expect("a string accepts all writes");
    Ok(out)
}

/// Converts OpenMetrics to the older text format of Prometheus, in which the name of a counter includes its suffix.
pub(crate) fn to_prometheus_text(text: &str) -> String {
    let counters: Vec<&str> = text
        .lines()
        .filter_map(|line| line.strip_prefix("# TYPE ")?.strip_suffix(" counter"))
        .collect();
    let convert = |line: &str| match line
        .strip_prefix("# ")
        .and_then(|rest| rest.split(' ').nth(1))
    {
        Some(name) if counters.contains(&name) => line.replacen(name, &format!("{name}_total"), 1),
        _ => line.to_owned(),
    };
    text.split_inclusive('\n').map(convert).collect()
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

    fn add_jobs(&mut self, service: &Service, tenant: &Tenant) -> Result<()> {
        let (tables, own) = (service.database.read(), tenant.name.as_str());
        let Usage {
            total, failures, ..
        } = Usage::of(tables, &tenant.name)?;
        self.add(&catalogue::JOBS, &[own], Some(total.jobs));
        self.add(
            &catalogue::JOB_DURATION_SECONDS,
            &[own],
            Some(total.seconds.unsigned_abs()),
        );
        self.add(&catalogue::WRITTEN_BYTES, &[own], Some(total.written));
        self.add(&catalogue::EXPORTED_ROWS, &[own], Some(total.rows));
        for (reason, count) in failures {
            self.add(&catalogue::JOB_FAILURES, &[own, &word(reason)], Some(count));
        }
        for state in ["waiting", "running"] {
            let count = tables.count::<Job>("state = ? AND tenant = ?", &[&state, &tenant.name])?;
            self.add(&catalogue::UNFINISHED_JOBS, &[own, state], Some(count));
        }
        Ok(())
    }

    fn add_home(&mut self, service: &Service, tenant: &Tenant) -> Result<()> {
        let (store, labels) = (
            StoreSummary::of(service.database.read(), tenant)?,
            &[tenant.name.as_str()],
        );
        self.add(
            &catalogue::STORE_BYTES,
            labels,
            store.is_known().then_some(store.bytes),
        );
        self.add(
            &catalogue::STORE_QUOTA_BYTES,
            labels,
            tenant.settings.quota.bytes,
        );
        self.add(
            &catalogue::STORE_FREE_BYTES,
            labels,
            Some(store::free_space(&tenant.home)),
        );
        self.add(
            &catalogue::SNAPSHOTS,
            labels,
            store.is_known().then_some(store.snapshots),
        );
        // An unreadable log has its incident.
        if let Ok((size, cosigned)) = logs::size_and_cosignature(&tenant.home) {
            self.add(&catalogue::LOG_ENTRIES, labels, Some(size));
            self.add(
                &catalogue::LOG_COSIGNATURE_AGE_SECONDS,
                labels,
                cosigned.map(|time| (Time::now() - time).max(0)),
            );
        }
        if let Some(Ok(status)) = Client::connect(&tenant.home).map(Client::status) {
            self.add(&catalogue::PEERS, labels, Some(status.peers.len()));
            self.add(
                &catalogue::AGENT_SENT_BYTES,
                labels,
                Some(status.bytes_sent),
            );
            self.add(
                &catalogue::AGENT_RECEIVED_BYTES,
                labels,
                Some(status.bytes_received),
            );
            self.add_libp2p(
                tenant,
                &Client::connect(&tenant.home)
                    .and_then(|agent| agent.metrics().ok())
                    .unwrap_or_default(),
            );
        }
        Ok(())
    }

    fn add_deliveries(&mut self, tenant: &Tenant) {
        let (account, name) = (&tenant.account, tenant.name.as_str());
        for (state, count) in [
            ("active", account.subscribers.len()),
            ("pending", account.pending.len()),
        ] {
            let count = account.id.as_ref().map(|_| count);
            self.add(&catalogue::DELIVERY_SUBSCRIBERS, &[name, state], count);
        }
        for (plan, (promise, _)) in account.promises.iter().take(PLANS_MAX) {
            let age = Some(promise.max_age_s);
            self.add(
                &catalogue::DELIVERY_PROMISED_AGE_SECONDS,
                &[name, plan],
                age,
            );
        }
    }

    fn add_holders(&mut self, tenant: &Tenant) {
        use CopyState::{Copied, Failed, Pending, Unconfirmed};

        for (name, records) in copies::records(tenant) {
            for state in [Pending, Copied, Failed, Unconfirmed] {
                let copies = records.copies().filter(|(_, copy)| !copy.is_forgotten);
                self.add(
                    &catalogue::HOLDER_COPIES,
                    &[&tenant.name, &name, &word(state)],
                    Some(
                        copies
                            .filter(|(_, copy)| records.state(copy) == state)
                            .count(),
                    ),
                );
            }
        }
    }

    /// Adds the metrics of an agent, with the label `tenant`. All samples of a metric must stay together.
    fn add_libp2p(&mut self, tenant: &Tenant, text: &str) {
        for metric in text.split("# HELP ").skip(1) {
            let metric = format!("# HELP {metric}");
            let (head, samples): (Vec<&str>, Vec<&str>) = metric
                .split_inclusive('\n')
                .partition(|line| line.starts_with('#'));
            let labelled = samples.iter().map(|line| match line.contains('{') {
                true => line.replacen('{', &format!("{{tenant=\"{}\",", tenant.name), 1),
                false => line.replacen(' ', &format!("{{tenant=\"{}\"}} ", tenant.name), 1),
            });
            self.libp2p
                .entry(head.concat())
                .or_default()
                .extend(labelled);
        }
    }

    /// Adds a sample, unless its value is unknown. `labels` are the values of the labels of the metric, in their order.
    fn add(&mut self, metric: &Metric, labels: &[&str], value: Option<impl TryInto<u64>>) {
        debug_assert_eq!(metric.labels.len(), labels.len(), "{}", metric.name);
        // The text format would have to escape these characters.
        let values = labels
            .iter()
            .map(|value| value.replace(['"', '\\', '\n'], "_"));
        let labels: Labels = metric.labels.iter().copied().zip(values).collect();
        let Some(Ok(value)) = value.map(TryInto::try_into) else {
            return;
        };
        let registry = &mut self.registry;
        match metric.kind {
            Kind::Counter => self
                .counters
                .entry(metric.name)
                .or_insert_with(|| register(registry, metric))
                .get_or_create(&labels)
                .inc_by(value),
            // The encoder has only signed numbers.
            Kind::Gauge => self
                .gauges
                .entry(metric.name)
                .or_insert_with(|| register(registry, metric))
                .get_or_create(&labels)
                .inc_by(value.min(u64::MAX >> 2)),
        };
    }
}

fn register<M: prometheus_client::registry::Metric + Clone + Default>(
    registry: &mut Registry,
    metric: &Metric,
) -> M {
    let family = M::default();
    registry.register(metric.name, metric.help, family.clone());
    family
}

/// Returns the name of a variant in the API.
pub(crate) fn word(variant: impl Serialize) -> String {
    serde_json::json!(variant)
        .as_str()
        .unwrap_or_default()
        .to_owned()
}
