//! Settings of a plan that the API can read and change. They have the names of the keys in `plans.toml`.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Settings of a plan. Other keys in `plans.toml` stay as they are.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct PlanSettings {
    /// Absolute paths and databases, as for `souverain export`.
    pub(crate) sources: Vec<String>,
    /// Cron expression, such as `15 3 * * *`.
    pub(crate) schedule: Option<String>,
    /// Time zone of the schedule, such as `Europe/Paris`. The default is UTC.
    pub(crate) time_zone: Option<String>,
    /// Age of the last good snapshot at which an alert is sent, such as `26h`.
    pub(crate) max_age: Option<String>,
    /// Keeps the peer-to-peer node of the tenant running.
    #[serde(default)]
    pub(crate) agent: bool,
    /// Lets a hosted tenant have all rows of a database that other tenants use too. Only the operator can set it.
    #[serde(default)]
    pub(crate) whole_database: bool,
    /// Parts of warnings that do not make a run fail.
    #[serde(default)]
    pub(crate) accept_warnings: Vec<String>,
    /// Shell command before the export. Only for the operator.
    pub(crate) before: Option<String>,
    /// Shell command at the end. Only for the operator.
    pub(crate) after: Option<String>,
    #[serde(default)]
    pub(crate) export: ExportOptions,
    #[serde(default)]
    pub(crate) verify: VerifyOptions,
    #[serde(default)]
    pub(crate) copy: CopyOptions,
    #[serde(default)]
    pub(crate) pin: PinOptions,
    #[serde(default)]
    pub(crate) forget: KeepRules,
}

/// Options of `souverain export`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ExportOptions {
    #[serde(default)]
    pub(crate) tag: Vec<String>,
    #[serde(default)]
    exclude: Vec<String>,
    #[serde(default)]
    table: Vec<String>,
    #[serde(default)]
    exclude_table: Vec<String>,
    /// Selects rows by `COLUMN=VALUE`.
    tenant: Option<String>,
    /// Selects the tenant that has this schema of PostgreSQL.
    tenant_schema: Option<String>,
    #[serde(default)]
    shared: Vec<String>,
    /// Only for the operator.
    #[serde(default)]
    pub(crate) files: Vec<String>,
    /// Only for the operator.
    pub(crate) map: Option<String>,
    #[serde(default)]
    skip_unreadable: bool,
    /// Age such as `30d`, after which a run reads all files again, even if their times are unchanged.
    reread_every: Option<String>,
}

impl ExportOptions {
    /// Returns the options that select the rows of a tenant.
    pub(crate) fn filter(&self) -> Option<RowFilter<'_>> {
        row_filter(self.tenant.as_deref(), self.tenant_schema.as_deref())
    }

    /// Returns the options that choose tables.
    pub(crate) fn tables(&self) -> [&[String]; 3] {
        [&self.table, &self.exclude_table, &self.shared]
    }

    pub(crate) fn has_shared_tables(&self) -> bool {
        !self.shared.is_empty()
    }
}

/// Values of `--tenant` and `--tenant-schema`, of which at least one is given.
pub(crate) type RowFilter<'a> = [Option<&'a str>; 2];

pub(crate) fn row_filter<'a>(
    tenant: Option<&'a str>,
    schema: Option<&'a str>,
) -> Option<RowFilter<'a>> {
    tenant.or(schema).map(|_| [tenant, schema])
}

/// Options of `souverain verify`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct VerifyOptions {
    /// Share of the segments to read, such as `5%`.
    pub(crate) sample: Option<String>,
}

/// Options of `souverain copy`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct CopyOptions {
    /// Names of holders that the operator has added to the home.
    #[serde(default)]
    pub(crate) to: Vec<String>,
}

/// Options of `souverain pin add`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct PinOptions {
    /// Kubo node, as `kubo=URL`.
    pub(crate) backend: Option<String>,
    /// Name of a pinning service in the home.
    pub(crate) pin_service: Option<String>,
}

/// Rules of `souverain forget`. Without any, all snapshots stay.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct KeepRules {
    keep_last: Option<u32>,
    keep_hourly: Option<u32>,
    keep_daily: Option<u32>,
    keep_weekly: Option<u32>,
    keep_monthly: Option<u32>,
    keep_yearly: Option<u32>,
    /// Age such as `30d`.
    keep_within: Option<String>,
}
