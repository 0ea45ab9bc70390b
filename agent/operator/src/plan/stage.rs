//! Stages of a plan: use cases whose options a plan can set.
//!
//! The struct of each use case says which options exist. So a plan accepts every new option of an export, without any
//! change here.

use std::path::Path;

use common::{
    copy, drill, export, forget, pin,
    settings::{self, InvalidOption, Key, Kind, Settings, keys},
    verify,
};
use serde::de::DeserializeOwned;
use serde_json::json;

use super::Plan;

/// Use case that a run executes if the plan has a table with its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Stage {
    Export,
    Verify,
    Copy,
    Pin,
    Drill,
    Forget,
}

impl Stage {
    pub const ALL: [Self; 6] = [
        Self::Export,
        Self::Verify,
        Self::Copy,
        Self::Pin,
        Self::Drill,
        Self::Forget,
    ];

    /// Returns the name of the table, and of the command.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Export => "export",
            Self::Verify => "verify",
            Self::Copy => "copy",
            Self::Pin => "pin",
            Self::Drill => "drill",
            Self::Forget => "forget",
        }
    }

    pub(super) fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|stage| stage.name() == name)
    }

    /// Returns the options that a plan can set.
    #[must_use]
    pub fn keys(self) -> Vec<Key> {
        let mut all = match self {
            Self::Export => keys::<export::Options>(),
            Self::Verify => keys::<verify::Options>(),
            Self::Copy => keys::<copy::Options>(),
            Self::Pin => keys::<pin::Options>(),
            Self::Drill => keys::<drill::Options>(),
            Self::Forget => keys::<forget::Options>(),
        };
        all.retain(|key| !self.excluded().contains(&key.name));
        all
    }

    /// Returns the names of options that a run sets itself, or that another stage has.
    fn excluded(self) -> &'static [&'static str] {
        match self {
            // The snapshot is pinned after it was verified.
            Self::Export => &[
                "sources",
                "backend",
                "kubo-auth",
                "pin-service",
                "wait",
                "car",
                "dry-run",
                "draft",
                "stdin-name",
                "commit-every",
                "erasures",
                "ignore-erasures",
                "identity",
            ],
            Self::Verify => &["input", "all"],
            Self::Copy => &["snapshots"],
            Self::Pin => &["snapshot"],
            Self::Drill => &["snapshot", "statement", "differences"],
            Self::Forget => &[
                "snapshots",
                "tag",
                "dry-run",
                "prune",
                "erase",
                "identity",
                "passphrase-file",
            ],
        }
    }
}

impl Plan {
    /// Reads and checks the table of a stage. Call this after the sources are known.
    pub(super) fn set_options(
        &mut self,
        stage: Stage,
        mut table: Settings,
    ) -> Result<(), InvalidOption> {
        match stage {
            Stage::Export => {
                table.insert("sources".to_owned(), json!(self.sources));
                self.export = settings::read(&table)?;
                self.export.tenant.is_of_plan = true;
                self.export.tenant.plan.clone_from(&self.name);
                // The tag says which snapshots belong to the plan.
                self.export.encryption.tags.push(self.name.clone());
                if self.export.tenant.from.is_some() && !self.delivers() {
                    let message = "a plan can read a snapshot only with `each-tenant`";
                    return Err(InvalidOption::new("from", message));
                }
                self.export.check()
            }
            Stage::Verify => self.verify.insert(for_a_snapshot("input", table)?).check(),
            Stage::Copy => self
                .copy
                .insert(for_a_snapshot("snapshots", table)?)
                .check(),
            Stage::Pin => for_a_snapshot("snapshot", table).map(|pin| self.pin = Some(pin)),
            Stage::Drill => {
                let drill = self.drill.insert(for_a_snapshot("snapshot", table)?);
                drill.plan_sources = Some(self.sources.clone());
                drill.plan_storage = self.export.storage.clone();
                drill.check()
            }
            Stage::Forget => {
                let forget = self.forget.insert(settings::read(&table)?);
                if forget.rules.is_empty() {
                    let message =
                        "a rule for the snapshots to keep is missing, such as `keep-daily = 7`";
                    return Err(InvalidOption::new("", message));
                }
                // Before `prune` is set: this refuses `leftovers`, which is no option for unattended runs.
                forget.check()?;
                (forget.tag, forget.prune) = (Some(self.name.clone()), true);
                forget.plan = Some(self.name.clone());
                Ok(())
            }
        }
    }
}

/// Reads the options of a use case whose snapshot does not exist yet. `key` names the option for it.
fn for_a_snapshot<T: DeserializeOwned>(key: &str, mut table: Settings) -> Result<T, InvalidOption> {
    table.insert(key.to_owned(), json!("latest"));
    settings::read(&table)
}

/// Returns true if the value of a key is a path. It must then be absolute, because timers run in another directory.
pub(super) fn is_path(stage: Option<Stage>, key: &Key, value: &str) -> bool {
    match (stage, key.name) {
        (Some(Stage::Export), "files" | "shared-files") => !connectors::is_bucket(value.as_ref()),
        // This option takes recipients, and files of recipients.
        (Some(Stage::Export), "to") => Path::new(value).is_file(),
        // This option takes names of snapshots, and CAR files.
        (Some(Stage::Export), "from") => value.contains(['/', '.']),
        _ => key.kind == Kind::Path,
    }
}
