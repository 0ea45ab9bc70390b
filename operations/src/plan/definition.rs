//! Settings of a plan.

use std::{collections::BTreeMap, ffi::OsString, path::PathBuf, time::Duration};

use clap::{
    FromArgMatches,
    error::{ContextKind, ContextValue},
};
use connectors::files::selection::HOLDER_WARNING;
use jiff::Span;
use operations::{
    Error,
    input::{Age, TimeLimit},
    plan::Schedule,
};
use privacy::map::DeclaredReference;

use super::stage::Stage;
use crate::commands::export;

/// Default time limit of the commands before and after a run.
const HOOK_TIMEOUT: TimeLimit = TimeLimit(Duration::from_secs(600));
/// Any valid CID, to check the options of `verify` and `pin` before the snapshot exists.
const ANY_CID: &str = "bafybeigdyrzt5sfp7udm7hu76uh7y26nf3efuylqabf3oclgtqy55fbzdi";

/// Options of an export, with a part of the warnings that follow from them in every run. With `skip-unreadable`, other errors
/// than missing permissions stay warnings, because the disk may be failing.
const EXPECTED_WARNINGS: [(&str, &str); 4] = [
    (
        "skip-unreadable",
        "cannot be read, and is left out: Permission denied",
    ),
    ("foreign-rows", "that are set to NULL"),
    ("table", "refers to rows of"),
    ("exclude-table", "refers to rows of"),
];

/// A named export with everything that belongs to it.
#[derive(Debug)]
pub(in crate::commands) struct Plan {
    pub(in crate::commands) name: String,
    pub(in crate::commands) sources: Vec<String>,
    /// Age of the last good export at which `souverain status` fails.
    pub(in crate::commands) max_age: Option<Age>,
    /// Cron expression by which `souverain serve` runs the plan.
    pub(super) schedule: Option<String>,
    pub(super) time_zone: Option<String>,
    /// Parts of warnings that do not make a run fail, as set in the file.
    pub(super) accepted_warnings: Vec<String>,
    /// File that each run replaces by a copy of the new snapshot.
    pub(in crate::commands) car: Option<PathBuf>,
    /// Shell command to run before the export.
    pub(in crate::commands) before: Option<String>,
    /// Shell command to run at the end, also after a failure.
    pub(in crate::commands) after: Option<String>,
    pub(in crate::commands) hook_timeout: TimeLimit,
    /// References without a constraint, for an export of a tenant.
    pub(super) references: Vec<DeclaredReference>,
    pub(super) stages: BTreeMap<Stage, Vec<Setting>>,
}

/// Option of a command, as set in the file.
#[derive(Debug)]
pub(super) struct Setting {
    line: usize,
    name: String,
    pub(super) argument: OsString,
}

impl Setting {
    pub(super) fn new(line: usize, name: &str, value: Option<&str>) -> Self {
        Self {
            line,
            name: name.to_owned(),
            argument: match value {
                Some(value) => format!("--{name}={value}").into(),
                None => format!("--{name}").into(),
            },
        }
    }
}

impl Plan {
    pub(super) fn new(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            sources: Vec::new(),
            max_age: None,
            schedule: None,
            time_zone: None,
            accepted_warnings: Vec::new(),
            car: None,
            before: None,
            after: None,
            hook_timeout: HOOK_TIMEOUT,
            references: Vec::new(),
            stages: BTreeMap::new(),
        }
    }

    /// Returns the greatest age of the last export if the schedule works: its interval, and two hours for the run.
    pub(in crate::commands) fn scheduled_age(&self) -> Option<Age> {
        let schedule = Schedule::new(self.schedule.as_ref()?, self.time_zone.as_deref()).ok()?;
        let hours = (schedule.current_interval()? + 3599) / 3600 + 2;
        Span::new().try_hours(hours).ok().map(Age)
    }

    /// Returns true if a run of this plan includes a stage.
    pub(in crate::commands) fn includes(&self, stage: Stage) -> bool {
        stage == Stage::Export || self.stages.contains_key(&stage)
    }

    /// Returns parts of the warnings that do not make a run fail: those in the file, and those that follow from its options.
    pub(in crate::commands) fn accepted_warnings(&self) -> Vec<String> {
        let settings = self.stages.get(&Stage::Export).into_iter().flatten();
        let expected = settings.flat_map(|setting| {
            let all = EXPECTED_WARNINGS.iter();
            all.filter(|(option, _)| *option == setting.name)
        });
        let expected = expected.map(|(_, warning)| (*warning).to_owned());
        self.accepted_warnings
            .iter()
            .cloned()
            .chain(expected)
            // The snapshot contains these owners and privileges.
            .chain(["only `import --grants` restores".to_owned()])
            // The copies are not data of the source.
            .chain([HOLDER_WARNING.to_owned()])
            // No data is known to be missing.
            .chain(["with which restores are not tested".to_owned()])
            .collect()
    }

    /// Returns the arguments of a command for a run. `more` are arguments that are not in the file.
    pub(in crate::commands) fn arguments<A: FromArgMatches>(
        &self,
        stage: Stage,
        more: &[&str],
    ) -> Result<A, Error> {
        let parsed = stage.parse(self.all_arguments(stage, more));
        parsed.map_err(|error| Error::usage(first_paragraph(&error)))
    }

    /// Returns the arguments of the export, with the references of the plan.
    pub(in crate::commands) fn export(
        &self,
        more: &[&str],
    ) -> Result<operations::export::Options, Error> {
        let export::Args {
            options: mut export,
        } = self.arguments(Stage::Export, more)?;
        export.tenant.references.clone_from(&self.references);
        Ok(export)
    }

    fn all_arguments(&self, stage: Stage, more: &[&str]) -> Vec<OsString> {
        let settings = self.stages.get(&stage).into_iter().flatten();
        let mut all: Vec<OsString> = settings.map(|s| s.argument.clone()).collect();
        all.extend(more.iter().map(OsString::from));
        if stage == Stage::Export {
            // The tag says which snapshots belong to the plan.
            all.extend(["--tag", &self.name, "--"].map(OsString::from));
            all.extend(self.sources.iter().map(OsString::from));
        }
        all
    }

    /// Checks the options of all stages. Fails with a line, if it is known, and a message.
    pub(super) fn check(&self) -> Result<(), (Option<usize>, String)> {
        let stages = Stage::ALL.into_iter();
        for stage in stages.filter(|stage| self.includes(*stage)) {
            let settings = self.stages.get(&stage).map_or(&[][..], Vec::as_slice);
            let more: &[&str] = match stage {
                Stage::Verify | Stage::Copy | Stage::Pin | Stage::Drill => &[ANY_CID],
                Stage::Export | Stage::Forget => &[],
            };
            let Err(error) = stage.check(self.all_arguments(stage, more)) else {
                continue;
            };
            let option = match error.get(ContextKind::InvalidArg) {
                Some(ContextValue::String(option)) => option.as_str(),
                _ => "",
            };
            let name = option.trim_start_matches('-').split([' ', '=']).next();
            let setting = settings.iter().find(|s| Some(s.name.as_str()) == name);
            let line = setting.or(settings.first()).map(|setting| setting.line);
            return Err((line, first_paragraph(&error)));
        }
        Ok(())
    }
}

/// Returns the message of the argument parser, without its advice on the usage.
pub(in crate::commands) fn first_paragraph(error: &clap::Error) -> String {
    let text = error.render().to_string();
    let first = text.split("\n\n").next().unwrap_or_default();
    let words: Vec<&str> = first.split_whitespace().collect();
    let line = words.join(" ");
    line.strip_prefix("error: ").unwrap_or(&line).to_owned()
}
