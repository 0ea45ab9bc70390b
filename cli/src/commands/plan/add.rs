//! `souverain plan add`: adds a plan to `plans.toml`.

use clap::{ArgMatches, Args, Command, FromArgMatches, builder::Resettable, parser::ValueSource};
use operations::{
    Error, forget,
    input::{Age, Percentage},
    plan::{self, Setting, Stage},
};

use crate::context::Context;

/// Settings that are not options of another command.
#[derive(Debug, Args)]
struct PlanArgs {
    /// Name of the plan; its snapshots get the name as a tag
    #[arg(value_name = "NAME")]
    name: String,
    /// Let `souverain status` fail if the last good export is older than this, such as 26h
    #[arg(long, value_name = "AGE", default_value = "26h")]
    max_age: String,
    /// Let `souverain serve` run the plan by this cron expression, such as '15 3 * * *'; the default of --max-age then follows from it
    #[arg(long, value_name = "CRON")]
    schedule: Option<String>,
    /// Read the schedule in this time zone, such as Europe/Paris [default: UTC]
    #[arg(long, value_name = "ZONE", requires = "schedule")]
    time_zone: Option<String>,
    /// With --each-tenant, deliver this often to the tenants that have changed, such as 1min; the default of --max-age is then 3 intervals and 2 minutes
    #[arg(long, value_name = "TIME", conflicts_with = "schedule")]
    every: Option<String>,
    /// Find the changes by sums over the rows, or by a temporary replication slot of PostgreSQL [default: auto]
    #[arg(long, value_name = "HOW", requires = "every", value_parser = ["auto", "sums", "slot"])]
    changes: Option<String>,
    /// Verify this random share of the segments of each new snapshot
    #[arg(long, value_name = "PERCENT", default_value = "5%")]
    sample: Percentage,
    /// Copy each new snapshot to the holder of this name; can be repeated
    #[arg(id = "holders", long = "copy-to", value_name = "NAME")]
    holders: Vec<operations::copy::Name>,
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
    settings: Vec<Setting>,
}

impl Args for AddArgs {
    fn augment_args(command: Command) -> Command {
        let command = operations::export::Options::augment_args(PlanArgs::augment_args(command));
        forget::RuleOptions::augment_args(command)
            .mut_arg("car", |arg| {
                arg.conflicts_with(Resettable::Reset)
                    .help("Also copy each new snapshot to this CAR file, and replace the last copy")
            })
            .mut_arg("dry_run", |arg| {
                arg.conflicts_with(Resettable::Reset)
                    .help("Print the lines for plans.toml, and change nothing")
            })
            .mut_arg("from", |arg| arg.help("With --each-tenant, read the rows and files from the newest snapshot with this tag, instead of a SOURCE"))
            .mut_args(|arg| match arg.get_long() { Some("draft" | "identity" | "erasures" | "ignore-erasures") => arg.hide(true), _ => arg })
            .about("Add a plan to plans.toml in the home")
            .long_about(
                "Add a plan to plans.toml in the home\n\n\
                 Takes the options of `souverain export` and the rules of `souverain forget`. `souverain plan set` changes a plan.",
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
        let command = Self::augment_args(Command::new("add"));
        let values = |id: &str| {
            let values = matches.get_raw(id).into_iter().flatten();
            values
                .map(|value| value.to_string_lossy().into_owned())
                .collect()
        };
        // The default age is for daily runs. `status` computes the age for a schedule or an interval.
        let is_daily = plan.schedule.is_none() && plan.every.is_none();
        let has_default = |id| id == "sample" || (id == "max_age" && is_daily);
        let given = |stage, key: &str, option: &str| {
            let arg = command
                .get_arguments()
                .find(|arg| arg.get_long() == Some(option))?;
            let id = arg.get_id().as_str();
            let is_given = matches.value_source(id) == Some(ValueSource::CommandLine);
            (is_given || has_default(id)).then(|| Setting::new(stage, key, values(id)))
        };
        let mut settings = vec![Setting::new(None, "sources", values("sources"))];
        let own = [
            "max-age",
            "schedule",
            "time-zone",
            "every",
            "changes",
            "car",
            "before",
            "after",
            "whole-database",
        ];
        settings.extend(own.into_iter().filter_map(|key| given(None, key, key)));
        let of_stage = |stage: Stage| {
            let keys = stage.keys().into_iter();
            Vec::from_iter(keys.filter_map(|key| given(Some(stage), key.name, key.name)))
        };
        let (pin, forget) = (of_stage(Stage::Pin), of_stage(Stage::Forget));
        // Otherwise the pins would stay for ever.
        let unpin = (!pin.is_empty()).then(|| Setting::flag(Some(Stage::Forget), "unpin"));
        settings.extend([of_stage(Stage::Export), of_stage(Stage::Verify)].concat());
        settings.extend(given(Some(Stage::Copy), "to", "copy-to"));
        settings.extend(pin);
        if let Some(every) = given(Some(Stage::Drill), "every", "drill-every") {
            settings.push(every);
            settings.extend(given(
                Some(Stage::Drill),
                "passphrase-file",
                "passphrase-file",
            ));
        }
        if forget.iter().any(|rule| rule.key.starts_with("keep-")) {
            settings.extend(forget.into_iter().chain(unpin));
        }
        Ok(Self {
            name: plan.name,
            dry_run: matches.get_flag("dry_run"),
            settings,
        })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl AddArgs {
    pub(super) fn run(self, context: &Context) -> Result<(), Error> {
        let planned = plan::prepare_add(context, &self.name, &self.settings)?;
        super::edit::apply(context, &planned, self.dry_run, "plan_added")?;
        let (path, name) = (planned.path.display(), &self.name);
        context.note(match (self.dry_run, &planned.plan().schedule) {
            (true, _) => "nothing was changed".to_owned(),
            (false, Some(_)) => {
                format!("added to {path}; its schedule works while `souverain serve` runs")
            }
            (false, None) if planned.plan().every.is_some() => format!("added to {path}"),
            (false, None) => format!("added to {path}; `souverain run {name}` runs the plan"),
        });
        Ok(())
    }
}
