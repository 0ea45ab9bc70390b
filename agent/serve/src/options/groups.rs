//! The groups of options in the API, and those of their options that tenants may use.

use std::{
    ops::{Deref, DerefMut},
    sync::LazyLock,
};

use operations::{
    anonymize, copy, drill, export, forget,
    log::{archive, prove},
    pin,
    plan::Stage,
    prune, pull, run,
    settings::keys,
    share, verify,
};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use utoipa::{
    PartialSchema, ToSchema,
    openapi::{RefOr, Schema},
};

use super::{Options, table::Table};

/// Defines a type around [`Options`] for each table. Its name and its comment go into the description of the API.
macro_rules! groups {
    ($(#[doc = $description:literal] $name:ident = $table:expr;)*) => {
        $(
            #[doc = $description]
            #[derive(Clone, Debug, PartialEq)]
            pub(crate) struct $name(Options);

            impl Default for $name {
                fn default() -> Self {
                    static TABLE: LazyLock<Table> = LazyLock::new(|| $table);
                    Self(Options::new(&TABLE))
                }
            }

            impl Deref for $name {
                type Target = Options;

                fn deref(&self) -> &Options {
                    &self.0
                }
            }

            impl DerefMut for $name {
                fn deref_mut(&mut self) -> &mut Options {
                    &mut self.0
                }
            }

            impl Serialize for $name {
                fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                    self.values.serialize(serializer)
                }
            }

            impl<'de> Deserialize<'de> for $name {
                fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                    Self::default().0.deserialize(deserializer).map(Self)
                }
            }

            impl PartialSchema for $name {
                fn schema() -> RefOr<Schema> {
                    Self::default().table.schema($description.trim())
                }
            }

            impl ToSchema for $name {}
        )*

        #[cfg(test)]
        fn tables() -> Vec<(&'static str, &'static Table)> {
            vec![$((stringify!($name), $name::default().table)),*]
        }
    };
}

groups! {
    /// Options of `souverain export`.
    ExportOptions = Table::new::<export::Options>(Stage::Export.keys(), &[])
        .for_tenants(&[
            "tag", "exclude", "table", "exclude_table", "tenant", "tenant_schema", "shared", "skip_unreadable", "reread_every",
        ])
        .shown(&["files", "map"]);
    /// Options of `souverain verify`.
    VerifyOptions = Table::new::<verify::Options>(Stage::Verify.keys(), &["keyless"]).for_tenants(&["sample"]);
    /// Options of `souverain copy`.
    CopyOptions = Table::new::<copy::Options>(Stage::Copy.keys(), &[]).for_tenants(&["to"]);
    /// Options of `souverain pin add`.
    PinOptions = Table::new::<pin::Options>(Stage::Pin.keys(), &[]).for_tenants(&["backend", "pin_service"]);
    /// Options of `souverain drill`. A plan has a drill if any is set.
    DrillOptions = Table::new::<drill::Options>(Stage::Drill.keys(), &[]);
    /// Rules of `souverain forget`. Without any, all snapshots stay.
    KeepRules = all::<forget::RuleOptions>(&[]).for_tenants(&[
        "keep_last", "keep_hourly", "keep_daily", "keep_weekly", "keep_monthly", "keep_yearly", "keep_within",
    ]);
    /// Options of `souverain run`.
    RunOptions = all::<run::Options>(&["name", "dry-run", "tenants", "continuous"]).for_tenants(&["accept_smaller", "accept_gap"]);
    /// Options of `souverain pull`.
    PullOptions = all::<pull::Options>(&["snapshot", "redirect-within", "limit-download"]).for_tenants(&["peer", "gateway"]);
    /// Options of `souverain share`.
    ShareOptions = all::<share::Options>(&["snapshot"]).for_tenants(&["with", "without"]);
    /// Options of `souverain forget`, beside its rules.
    ForgetOptions = {
        let rules = keys::<forget::RuleOptions>().into_iter().map(|key| key.name);
        all::<forget::Options>(&Vec::from_iter(rules.chain(["snapshots"]))).for_tenants(&["tag", "all", "prune", "dry_run"])
    };
    /// Options of `souverain prune`.
    PruneOptions = all::<prune::Options>(&[]).for_tenants(&["leftovers", "dry_run"]);
    /// Options of `souverain anonymize` for a live database.
    AnonymizeOptions = all::<anonymize::Options>(&["input", "rules", "draft", "source", "erasures", "ignore-erasures"])
        .for_tenants(&["tenant", "tenant_schema", "dry_run"])
        .shown(&["to"]);
    /// Options of `souverain log prove`.
    ProveOptions = all::<prove::Options>(&["entry"]);
    /// Options of `souverain log archive`.
    ArchiveOptions = all::<archive::Options>(&[]).for_tenants(&["older_than"]);
}

fn all<T: clap::Args + serde::de::DeserializeOwned>(except: &[&str]) -> Table {
    Table::new::<T>(keys::<T>(), except)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    /// An option that is added here must not let a tenant name a path, a program, an identity or an address.
    #[test]
    fn tenants_may_use_only_these_options() {
        let mut allowed = Vec::new();
        for (group, table) in super::tables() {
            let mut names = table.names.to_vec();
            names.retain(|name| {
                let mut options = super::Options::new(table);
                options.values.insert((*name).to_owned(), json!("x"));
                options.require_all_for_tenants().is_ok()
            });
            names.sort_unstable();
            allowed.push(format!("{group}: {}", names.join(" ")));
        }
        let expected = [
            "ExportOptions: exclude exclude_table reread_every shared skip_unreadable table tag tenant tenant_schema",
            "VerifyOptions: sample",
            "CopyOptions: to",
            "PinOptions: backend pin_service",
            "DrillOptions: ",
            "KeepRules: keep_daily keep_hourly keep_last keep_monthly keep_weekly keep_within keep_yearly",
            "RunOptions: accept_gap accept_smaller",
            "PullOptions: gateway peer",
            "ShareOptions: with without",
            "ForgetOptions: all dry_run prune tag",
            "PruneOptions: dry_run leftovers",
            "AnonymizeOptions: dry_run tenant tenant_schema",
            "ProveOptions: ",
            "ArchiveOptions: older_than",
        ];
        assert_eq!(allowed, expected);
    }
}
