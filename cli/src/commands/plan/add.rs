//! `souverain plan add`: adds a plan to `plans.toml`.

use std::{
    ffi::OsStr,
    path::{self, Path},
};

use clap::{
    Arg, ArgMatches, Args, Command, FromArgMatches, builder::Resettable, parser::ValueSource,
};
use operations::{
    Error,
    input::{Age, Percentage},
    text::Printable,
};
use serde::Serialize;
use snapshot::disk::durable_file;

use super::{
    file, hosted, split_source,
    stage::{Stage, is_flag, is_path},
};
use crate::{
    commands::{export, forget},
    context::Context,
};

/// Settings that are not options of another command.
#[derive(Debug, Args)]
struct PlanArgs {
    /// Name of the plan; its snapshots get the name as a tag
    #[arg(value_name = "NAME")]
    name: String,
    /// Let `souverain status` fail if the last good export is older than this, such as 26h
    #[arg(long, value_name = "AGE", default_value = "26h")]
    max_age: Age,
    /// Let `souverain serve` run the plan by this cron expression, such as '15 3 * * *'; the default of --max-age then follows from it
    #[arg(long, value_name = "CRON")]
    schedule: Option<String>,
    /// Read the schedule in this time zone, such as Europe/Paris [default: UTC]
    #[arg(long, value_name = "ZONE", requires = "schedule")]
    time_zone: Option<String>,
    /// Verify this random share of the segments of each new snapshot
    #[arg(long, value_name = "PERCENT", default_value = "5%")]
    sample: Percentage,
    /// Copy each new snapshot to the holder of this name; can be repeated
    #[arg(id = "holders", long = "copy-to", value_name = "NAME")]
    holders: Vec<snapshot::name::Name>,
    /// Also run `souverain drill` on the new snapshot if the last passed drill is older than this, such as 30d
    #[arg(long, value_name = "AGE")]
    drill_every: Option<Age>,
    /// Run this shell command before the export; if it fails, nothing is exported
    #[arg(long, value_name = "COMMAND")]
    before: Option<String>,
    /// Run this shell command at the end, also after a failure
    #[arg(long, value_name = "COMMAND")]
    after: Option<String>,
    /// Let the tenant of this hosted home have all rows of a database that other tenants use too
    #[arg(long, conflicts_with = "any_tenant")]
    whole_database: bool,
}

/// Arguments of `plan add`: those of a plan, of `export`, and the rules of `forget`.
#[derive(Debug)]
pub(crate) struct AddArgs {
    name: String,
    dry_run: bool,
    holders: Vec<snapshot::name::Name>,
    settings: Vec<Setting>,
}

/// Line of the file.
#[derive(Debug)]
struct Setting {
    /// `None` for a key of the plan itself.
    stage: Option<Stage>,
    key: String,
    /// Values on the command line; empty for an option without a value.
    values: Vec<String>,
    is_list: bool,
}

#[derive(Serialize)]
struct Added<'a> {
    plan: &'a str,
    file: String,
    text: &'a str,
}

impl Args for AddArgs {
    fn augment_args(command: Command) -> Command {
        let command = export::Args::augment_args(PlanArgs::augment_args(command));
        forget::RuleArgs::augment_args(command)
            .mut_arg("car", |arg| {
                arg.conflicts_with(Resettable::Reset)
                    .help("Also copy each new snapshot to this CAR file, and replace the last copy")
            })
            .mut_arg("dry_run", |arg| {
                arg.conflicts_with(Resettable::Reset)
                    .help("Print the lines for plans.toml, and change nothing")
            })
            // A plan reads live sources.
            .mut_arg("sources", |arg| arg.required_unless_present(Resettable::Reset).required(true))
            .mut_args(|arg| match arg.get_long() { Some("draft" | "from" | "source" | "identity" | "erasures" | "ignore-erasures") => arg.hide(true), _ => arg })
            .about("Add a plan to plans.toml in the home")
            .long_about(
                "Add a plan to plans.toml in the home\n\n\
                 Takes the options of `souverain export` and the rules of `souverain forget`. Edit the file to change a plan.",
            )
            .after_help(
                "Example:\n  \
                 souverain plan add nightly /srv/data postgres://backup@db/shop --keep-daily 7",
            )
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for AddArgs {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let plan = PlanArgs::from_arg_matches(matches)?;
        let mut settings = vec![Setting::new(None, "sources", matches, "sources", true)];
        settings[0].values = settings[0]
            .values
            .iter()
            .map(|s| absolute_source(s))
            .collect();
        for (key, id) in [
            ("max-age", "max_age"),
            ("schedule", "schedule"),
            ("time-zone", "time_zone"),
            ("car", "car"),
            ("before", "before"),
            ("after", "after"),
        ] {
            // The default age is for daily runs. `status` computes the age for a schedule.
            if is_given(matches, id) || (id == "max_age" && plan.schedule.is_none()) {
                settings.push(Setting::new(None, key, matches, id, false));
            }
        }
        settings.extend(
            plan.whole_database
                .then(|| Setting::flag(None, "whole-database")),
        );
        for setting in settings.iter_mut().filter(|setting| setting.key == "car") {
            setting
                .values
                .iter_mut()
                .for_each(|path| *path = absolute(path));
        }
        for stage in Stage::ALL {
            let options = stage.options();
            let given = options.iter().filter(|option| {
                let id = option.get_id().as_str();
                // Errors mean that this command has no such option.
                let is_known = matches.try_contains_id(id).is_ok();
                is_known && (id == "sample" || is_given(matches, id))
            });
            let given = given.map(|option| Setting::of(stage, option, matches));
            let given: Vec<Setting> = given.collect();
            if stage == Stage::Drill {
                if plan.drill_every.is_some() {
                    settings.push(Setting::new(
                        Some(stage),
                        "every",
                        matches,
                        "drill_every",
                        false,
                    ));
                    settings.extend(
                        given
                            .into_iter()
                            .filter(|given| given.key == "passphrase-file"),
                    );
                }
            } else if stage != Stage::Forget {
                settings.extend(given);
            } else if given.iter().any(|setting| setting.key.starts_with("keep-")) {
                let is_pinned = settings.iter().any(|other| other.stage == Some(Stage::Pin));
                settings.extend(given);
                // Otherwise the pins would stay for ever.
                settings.extend(is_pinned.then(|| Setting::flag(Some(stage), "unpin")));
            }
        }
        Ok(Self {
            name: plan.name,
            holders: plan.holders,
            dry_run: matches.get_flag("dry_run"),
            settings,
        })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

fn is_given(matches: &ArgMatches, id: &str) -> bool {
    matches.value_source(id) == Some(ValueSource::CommandLine)
}

/// Makes the paths in a source absolute. `-` for standard input stays as it is.
fn absolute_source(source: &str) -> String {
    match split_source(source) {
        Some((prefix, path)) if source != "-" => format!("{prefix}{}", absolute(path)),
        _ => connectors::postgres::with_absolute_paths(source).unwrap_or_else(|| source.to_owned()),
    }
}

fn absolute(path: &str) -> String {
    // This fails only for an empty path, which the file does not accept either.
    path::absolute(path).map_or_else(
        |_| path.to_owned(),
        |path| path.to_string_lossy().into_owned(),
    )
}

impl Setting {
    fn new(stage: Option<Stage>, key: &str, matches: &ArgMatches, id: &str, is_list: bool) -> Self {
        let values = matches.get_raw(id).into_iter().flatten();
        let values = values.map(|value: &OsStr| value.to_string_lossy().into_owned());
        Self {
            stage,
            key: key.to_owned(),
            values: values.collect(),
            is_list,
        }
    }

    fn flag(stage: Option<Stage>, key: &str) -> Self {
        Self {
            stage,
            key: key.to_owned(),
            values: Vec::new(),
            is_list: false,
        }
    }

    fn of(stage: Stage, option: &Arg, matches: &ArgMatches) -> Self {
        let key = option.get_long().expect("options of a stage have a name");
        let is_list = matches!(option.get_action(), clap::ArgAction::Append);
        let mut setting = Self::new(Some(stage), key, matches, option.get_id().as_str(), is_list);
        if is_flag(option) {
            setting.values.clear();
        }
        for value in &mut setting.values {
            if is_path(option, value) {
                *value = absolute(value);
            }
        }
        setting
    }

    /// Returns the value in TOML.
    fn value(&self) -> String {
        let values: Vec<String> = self.values.iter().map(|value| quoted(value)).collect();
        match values.as_slice() {
            [] => "true".to_owned(),
            [value] if !self.is_list => value.clone(),
            values => format!("[{}]", values.join(", ")),
        }
    }
}

/// Returns a text as a TOML string, or a number as it is.
fn quoted(text: &str) -> String {
    let is_number = text
        .parse::<u32>()
        .is_ok_and(|number| number.to_string() == text);
    match is_number {
        true => text.to_owned(),
        // The escapes of JSON are also those of TOML, which has one more.
        false => serde_json::Value::from(text)
            .to_string()
            .replace('\u{7f}', "\\u007f"),
    }
}

impl AddArgs {
    pub(super) fn run(mut self, context: &Context) -> Result<(), Error> {
        let home = context.open_home()?;
        if home.identity_path().is_none() {
            // Otherwise each run would warn that the home has no key.
            let is_verify = |setting: &Setting| setting.stage == Some(Stage::Verify);
            let place = self.settings.iter().position(is_verify);
            let keyless = Setting::flag(Some(Stage::Verify), "keyless");
            self.settings.insert(place.unwrap_or_default(), keyless);
        }
        for name in &self.holders {
            holders::copies::Settings::find(home.path(), name)?;
        }
        let path = file::path(home.path());
        let lock = home.path().join("plans.lock");
        let _lock = context.lock(&lock, "another `souverain plan add`")?;
        let before = file::text(&path)?;
        let plans = file::parse(&path, &before)?;
        if plans.iter().any(|plan| plan.name == self.name) {
            let message = format!("there is already a plan {}", self.name);
            let hint = format!("choose another name, or edit {}", path.display());
            return Err(Error::failed(message).with_hint(hint));
        }
        let text = self.text();
        let separator = match before.trim_end() {
            "" => "",
            _ => "\n",
        };
        let after = format!("{}{separator}{text}", with_newline(&before));
        check(&path, &after, &text)?;
        hosted::admit(home.path(), &text)?;
        if !self.dry_run {
            // The file can be a link into a repository of settings.
            let path = path.canonicalize().unwrap_or_else(|_| path.clone());
            durable_file::replace(&path, after.as_bytes()).map_err(|cause| {
                Error::failed(format!("cannot write {}", path.display())).with_cause(&cause)
            })?;
        }
        self.warn_of_missing_sources(context)?;
        self.warn_of_lasting_consent(context)?;
        hosted::warn(context, home.path(), [&self.name])?;
        let added = Added {
            plan: &self.name,
            file: path.display().to_string(),
            text: &text,
        };
        context
            .ui
            .print_result("plan_added", &added, text.trim_end())?;
        context.note(match self.dry_run {
            true => "nothing was changed".to_owned(),
            false
                if self
                    .settings
                    .iter()
                    .any(|setting| setting.key == "schedule") =>
            {
                format!(
                    "added to {}; its schedule works while `souverain serve` runs",
                    path.display()
                )
            }
            false => format!(
                "added to {}; `souverain run {}` runs the plan",
                path.display(),
                self.name
            ),
        });
        Ok(())
    }

    fn warn_of_lasting_consent(&self, context: &Context) -> Result<(), Error> {
        let guards = [
            (
                "accept-smaller",
                "an empty source can replace all good snapshots",
            ),
            (
                "accept-gap",
                "a wrong clock can make the rules forget good snapshots",
            ),
        ];
        for (key, effect) in guards {
            if self.settings.iter().any(|setting| setting.key == key) {
                context.ui.warn(format!(
                    "`{key}` applies to every run of the plan, so {effect}; to accept one run, remove it from plans.toml, and pass \
                     `--{key}` to `souverain run`"
                ))?;
            }
        }
        Ok(())
    }

    fn warn_of_missing_sources(&self, context: &Context) -> Result<(), Error> {
        let sources = self.settings.iter().filter(|s| s.key == "sources");
        for source in sources.flat_map(|setting| &setting.values) {
            if let Some((_, path)) = split_source(source)
                && !Path::new(path).exists()
            {
                let path = Printable(path);
                context.ui.warn(format!(
                    "{path} does not exist; runs of the plan fail until it does"
                ))?;
            }
        }
        Ok(())
    }

    /// Returns the section of the file for this plan.
    fn text(&self) -> String {
        let mut text = format!("[{}]\n", quoted_key(&self.name));
        let mut current = None;
        for setting in &self.settings {
            if setting.stage != current {
                current = setting.stage;
                let stage = setting.stage.map_or("", Stage::name);
                text.push_str(&format!("\n[{}.{stage}]\n", quoted_key(&self.name)));
            }
            text.push_str(&format!("{} = {}\n", setting.key, setting.value()));
        }
        text
    }
}

/// Checks the new text of the file. An error is about the arguments, so it does not name a line.
fn check(path: &Path, after: &str, added: &str) -> Result<(), Error> {
    file::parse(path, after).map(|_| ()).map_err(|error| {
        let hint = error.hint().map(str::to_owned);
        // An error of the added part alone has a short message.
        let alone = file::parse(Path::new("the new plan"), added)
            .err()
            .unwrap_or(error);
        match hint {
            Some(hint) => alone.with_hint(hint),
            None => alone,
        }
    })
}

fn with_newline(text: &str) -> String {
    match text.is_empty() || text.ends_with('\n') {
        true => text.to_owned(),
        false => format!("{text}\n"),
    }
}

fn quoted_key(name: &str) -> String {
    let is_bare = |c: char| c.is_ascii_alphanumeric() || c == '-' || c == '_';
    match name.chars().all(is_bare) {
        true => name.to_owned(),
        false => quoted(name),
    }
}
