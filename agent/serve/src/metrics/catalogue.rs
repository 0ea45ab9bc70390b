//! Names, labels and meanings of all metrics of the server.

use serde::Serialize;

pub(super) const PREFIX: &str = "souverain";

#[derive(Clone, Copy, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Kind {
    Counter,
    Gauge,
}

pub(super) struct Metric {
    /// Name without [`PREFIX`], and without the suffix of counters.
    pub(super) name: &'static str,
    pub(super) kind: Kind,
    pub(super) labels: &'static [&'static str],
    pub(super) help: &'static str,
}

macro_rules! metrics {
    ($($constant:ident = $kind:ident $name:literal [$($label:ident),*] $help:literal;)*) => {
        $(pub(super) const $constant: Metric = Metric {
            name: $name,
            kind: Kind::$kind,
            labels: &[$(stringify!($label)),*],
            help: $help,
        };)*
        const ALL: &[Metric] = &[$($constant),*];
    };
}

metrics! {
    AGENT_RECEIVED_BYTES = Counter "agent_received_bytes" [tenant] "Bytes that the agent received";
    AGENT_SENT_BYTES = Counter "agent_sent_bytes" [tenant] "Bytes that the agent sent";
    DELIVERIES = Counter "deliveries" [tenant, plan] "Deliveries to a hosted tenant";
    DELIVERY_CURRENT_TIMESTAMP_SECONDS = Gauge "delivery_current_timestamp_seconds" [tenant, plan] "Time up to which the newest delivery of frequent rounds is current";
    DELIVERY_LAST_RECEIPT_TIMESTAMP_SECONDS = Gauge "delivery_last_receipt_timestamp_seconds" [tenant, plan] "Time of the newest receipt";
    DELIVERY_LAST_TIMESTAMP_SECONDS = Gauge "delivery_last_timestamp_seconds" [tenant, plan] "Time of the newest delivery";
    DELIVERY_PROMISED_AGE_SECONDS = Gauge "delivery_promised_age_seconds" [tenant, plan] "Age that the newest delivery may reach";
    DELIVERY_SHORT_PROMISE_SECONDS = Gauge "delivery_short_promise_seconds" [tenant, plan] "Age that the copy of a tenant may reach with frequent rounds";
    DELIVERY_STATE = Gauge "delivery_state" [tenant, state, cause] "1 for the state that a tenant has in the roster";
    DELIVERY_SUBSCRIBERS = Gauge "delivery_subscribers" [tenant, state] "Nodes that fetch deliveries, or wait for a confirmation";
    DELIVERY_TENANTS = Gauge "delivery_tenants" [state] "Tenants in the roster";
    DISK_FREE_BYTES = Gauge "disk_free_bytes" [disk] "Free space for the home of the server, and for the directory of the tenants";
    EXPORTED_ROWS = Counter "exported_rows" [tenant] "Rows in new snapshots";
    HOLDER_COPIES = Gauge "holder_copies" [tenant, holder, state] "Copies of listed snapshots at a holder";
    JOB_DURATION_SECONDS = Counter "job_duration_seconds" [tenant] "Duration of finished jobs";
    JOB_FAILURES = Counter "job_failures" [tenant, reason] "Failed jobs";
    JOBS = Counter "jobs" [tenant] "Finished jobs";
    LOG_COSIGNATURE_AGE_SECONDS = Gauge "log_cosignature_age_seconds" [tenant] "Age of the newest cosignature of the checkpoint";
    LOG_ENTRIES = Gauge "log_entries" [tenant] "Entries in the log";
    OPEN_ALERTS = Gauge "open_alerts" [kind] "Causes of the open incidents";
    OPEN_INCIDENTS = Gauge "open_incidents" [tenant, kind] "Incidents that have not ended";
    PEERS = Gauge "peers" [tenant] "Peers that are connected to the agent";
    PENDING_ALERTS = Gauge "pending_alerts" [channel] "Alerts that a channel has not accepted yet";
    PLAN_EXPECTED_INTERVAL_SECONDS = Gauge "plan_expected_interval_seconds" [tenant, plan] "Expected time between runs";
    PLAN_LAST_DURATION_SECONDS = Gauge "plan_last_duration_seconds" [tenant, plan] "Duration of the last run";
    PLAN_LAST_RUN_FAILED = Gauge "plan_last_run_failed" [tenant, plan] "1 if the last run failed";
    PLAN_LAST_SUCCESS_TIMESTAMP_SECONDS = Gauge "plan_last_success_timestamp_seconds" [tenant, plan] "Time of the last good snapshot or delivery";
    PLAN_SNAPSHOT_BYTES = Gauge "plan_snapshot_bytes" [tenant, plan] "Size of the data in the last good snapshot";
    PLAN_SNAPSHOT_COPIES = Gauge "plan_snapshot_copies" [tenant, plan] "Known copies of the last good snapshot elsewhere";
    PLAN_SNAPSHOT_ROWS = Gauge "plan_snapshot_rows" [tenant, plan] "Rows in the last good snapshot";
    SNAPSHOTS = Gauge "snapshots" [tenant] "Listed snapshots";
    STORE_BYTES = Gauge "store_bytes" [tenant] "Size of the encrypted data";
    STORE_FREE_BYTES = Gauge "store_free_bytes" [tenant] "Free space on the disk of the home";
    STORE_QUOTA_BYTES = Gauge "store_quota_bytes" [tenant] "Limit for the size of the encrypted data";
    UNFINISHED_JOBS = Gauge "unfinished_jobs" [tenant, state] "Waiting and running jobs";
    WRITTEN_BYTES = Counter "written_bytes" [tenant] "Encrypted bytes that exports and deliveries added";
}

/// Returns a JSON array that describes each metric.
pub fn describe_metrics() -> String {
    let describe = |metric: &Metric| {
        let suffix = match metric.kind {
            Kind::Counter => "_total",
            Kind::Gauge => "",
        };
        let name = format!("{PREFIX}_{}{suffix}", metric.name);
        serde_json::json!({ "name": name, "type": metric.kind, "labels": metric.labels, "help": metric.help })
    };
    format!(
        "{:#}\n",
        ALL.iter().map(describe).collect::<serde_json::Value>()
    )
}
