//! Settings of a plan that the API can read and change. They have the names of the keys in `plans.toml`.

use serde::{Deserialize, Deserializer, Serialize};
use utoipa::ToSchema;

use crate::options::{
    Options,
    groups::{CopyOptions, DrillOptions, ExportOptions, KeepRules, PinOptions, VerifyOptions},
};

/// Key that stays as it is (`None`), is removed (`Some(None)`), or has a value.
type Kept = Option<Option<String>>;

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
    /// Time between rounds, such as `1min`, with `each_tenant` and no schedule. Only for the operator. It stays unless PUT names it.
    #[serde(
        default,
        deserialize_with = "named",
        skip_serializing_if = "Option::is_none"
    )]
    #[schema(value_type = Option<String>)]
    pub(crate) every: Kept,
    /// Method by which a plan with `every` finds changes: `auto`, `sums` or `slot`. Only for the operator. It stays unless PUT names it.
    #[serde(
        default,
        deserialize_with = "named",
        skip_serializing_if = "Option::is_none"
    )]
    #[schema(value_type = Option<String>)]
    pub(crate) changes: Kept,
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
    /// Time limit of each of the two commands, such as `10m`. Only for the operator. It stays unless PUT names it.
    #[serde(
        default,
        deserialize_with = "named",
        skip_serializing_if = "Option::is_none"
    )]
    #[schema(value_type = Option<String>)]
    pub(crate) hook_timeout: Kept,
    /// Absolute path of a file that each run replaces by a copy of its snapshot. Only for the operator. It stays unless PUT names it.
    #[serde(
        default,
        deserialize_with = "named",
        skip_serializing_if = "Option::is_none"
    )]
    #[schema(value_type = Option<String>)]
    pub(crate) car: Kept,
    #[serde(default)]
    pub(crate) export: ExportOptions,
    #[serde(default)]
    pub(crate) verify: VerifyOptions,
    #[serde(default)]
    pub(crate) copy: CopyOptions,
    #[serde(default)]
    pub(crate) pin: PinOptions,
    #[serde(default, skip_serializing_if = "Options::is_unnamed")]
    pub(crate) drill: DrillOptions,
    #[serde(default)]
    pub(crate) forget: KeepRules,
}

impl PlanSettings {
    /// Returns the options of each stage, with the name of its table.
    pub(crate) fn stages(&mut self) -> [(&'static str, &mut Options); 6] {
        [
            ("export", &mut self.export),
            ("verify", &mut self.verify),
            ("copy", &mut self.copy),
            ("pin", &mut self.pin),
            ("drill", &mut self.drill),
            ("forget", &mut self.forget),
        ]
    }

    pub(crate) fn every(&self) -> Option<&str> {
        self.every.as_ref()?.as_deref()
    }

    /// Returns true if the plan delivers to each tenant.
    pub(crate) fn delivers(&self) -> bool {
        self.export.is_set("each_tenant")
    }

    /// Returns true if these settings give a plan a file or a drill that it did not have.
    pub(crate) fn adds_car_or_drill(&self, old: Option<&Self>) -> bool {
        let adds_car =
            matches!(self.car, Some(Some(_))) && old.is_none_or(|old| old.car != self.car);
        adds_car || !self.drill.is_empty() && old.is_none_or(|old| old.drill.is_empty())
    }
}

fn named<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Kept, D::Error> {
    Option::deserialize(deserializer).map(Some)
}
