//! Settings of a plan that the API can read and change. They have the names of the keys in `plans.toml`.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::options::{
    Options,
    groups::{CopyOptions, ExportOptions, KeepRules, PinOptions, VerifyOptions},
};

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

impl PlanSettings {
    /// Returns the options of each stage, with the name of its table.
    pub(crate) fn stages(&mut self) -> [(&'static str, &mut Options); 5] {
        [
            ("export", &mut self.export),
            ("verify", &mut self.verify),
            ("copy", &mut self.copy),
            ("pin", &mut self.pin),
            ("forget", &mut self.forget),
        ]
    }
}
