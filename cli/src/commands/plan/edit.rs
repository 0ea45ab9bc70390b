//! `souverain plan set` and `souverain plan remove`.

use std::time::Duration;

use operations::{
    Error, ErrorCode, forget,
    input::TimeLimit,
    plan::{self, Plan, Planned, Setting},
    text::{Printable, printable_lines},
};
use serde_json::json;
use serve::hosted;

use super::timer::unit_directory;
use crate::{context::Context, output::is_confirmed};

/// Change or remove settings of a plan
///
/// A key has the name that it has in plans.toml, after the name of its table and a dot. Other settings and comments stay as they
/// are. Prints the changed plan.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    souverain plan set nightly max-age=2d forget.keep-daily=14 export.pad=true\n  \
    souverain plan set nightly copy.to=disk copy.to=vault\n  \
    souverain plan set nightly --unset car --unset drill")]
pub(crate) struct SetArgs {
    /// Name of the plan
    #[arg(value_name = "NAME")]
    name: String,
    /// Replace the value of this key; repeat the key for a list
    #[arg(value_name = "KEY=VALUE", required_unless_present = "unset")]
    settings: Vec<String>,
    /// Remove this key, or this whole table; can be repeated
    #[arg(long, value_name = "KEY")]
    unset: Vec<String>,
    /// Print the changed plan, and change nothing
    #[arg(long)]
    dry_run: bool,
}

/// Remove a plan from plans.toml, and keep its snapshots
///
/// Also deletes the timer of `souverain plan timer` and the result of the last run, and prints all that it deletes. Snapshots and
/// their copies stay.
#[derive(Debug, clap::Args)]
pub(crate) struct RemoveArgs {
    /// Name of the plan
    #[arg(value_name = "NAME")]
    name: String,
    /// Print what would be deleted, and change nothing
    #[arg(long)]
    dry_run: bool,
    /// Do not ask before deleting; required without a terminal
    #[arg(long)]
    yes: bool,
}

impl SetArgs {
    pub(super) fn run(self, context: &Context) -> Result<(), Error> {
        let settings = Setting::parse_all(&self.settings)?;
        let planned = plan::prepare_set(context, &self.name, &settings, &self.unset)?;
        apply(context, &planned, self.dry_run, "plan_set")?;
        context.note(match self.dry_run {
            true => "nothing was changed".to_owned(),
            false => format!("changed {}", planned.path.display()),
        });
        Ok(())
    }
}

impl RemoveArgs {
    pub(super) fn run(self, context: &Context) -> Result<(), Error> {
        let mut removal =
            plan::prepare_remove(context, &self.name, unit_directory().ok().as_deref())?;
        let (name, path) = (Printable(&self.name), removal.path.display().to_string());
        if !self.dry_run {
            let timer = if removal.timer.is_empty() {
                ""
            } else {
                ", and its timer"
            };
            let effect = format!("deletes the plan {name} from {path}{timer}");
            if !self.yes && !is_confirmed(&context.ui, &effect, "remove") {
                return Err(Error::failed(format!("this {effect}")).with_code(ErrorCode::NotConfirmed).with_hint(
                    "add `--yes` to remove it without a question, or `--dry-run` to print its lines; nothing was changed",
                ));
            }
            removal.apply(context)?;
        }
        let (kind, verb) = match self.dry_run {
            true => ("would_remove_plan", "would delete"),
            false => ("plan_removed", "deleted"),
        };
        let files = removal.results.iter().chain(&removal.timer);
        let files: Vec<String> = files.map(|file| file.display().to_string()).collect();
        let object =
            json!({ "plan": self.name, "file": path, "text": removal.text, "files": files });
        context
            .ui
            .print_result(kind, &object, printable_lines(removal.text.trim_end()))?;
        context.note(format!("{verb} these lines of {path}"));
        files
            .iter()
            .for_each(|file| context.note(format!("{verb} {file}")));
        context.note(format!(
            "the snapshots with the tag {name} and their copies stay until you forget them"
        ));
        if removal.timer.is_empty() {
            context.note("if cron runs the plan, delete its line with `crontab -e`");
        }
        Ok(())
    }
}

/// Writes a new or changed plan, unless this is a dry run, and prints it.
pub(super) fn apply(
    context: &Context,
    planned: &Planned,
    dry_run: bool,
    kind: &str,
) -> Result<(), Error> {
    let (home, name) = (context.home()?, &planned.plan().name);
    hosted::admit(&home, &planned.text)?;
    if !dry_run {
        planned.apply_admitted()?;
        // The warnings name a database that cannot be read, and the first run then stores the map.
        let _ = planned.plan().store_map(context);
    }
    // Warn first, because a new binding replaces the rows with which the database is compared.
    let warned = planned.warn_of_doubts(context);
    if !dry_run && planned.plan().delivers() {
        // The warnings name a database that cannot be read, and the first run binds the rest.
        let _ = plan::bind_tenants(context, None);
    }
    warned?;
    hosted::warn(context, &home, [name])?;
    let object =
        json!({ "plan": name, "file": planned.path.display().to_string(), "text": planned.text });
    context
        .ui
        .print_result(kind, &object, printable_lines(planned.text.trim_end()))?;
    explain_interval(context, planned.plan());
    Ok(())
}

/// Prints what follows from `every`, and does not stand in the lines of the plan.
fn explain_interval(context: &Context, plan: &Plan) {
    let Some(promise) = plan.short_promise() else {
        return;
    };
    let max_age = TimeLimit(Duration::from_secs(promise.max_age_s));
    context.note(format!("the plan promises each tenant a copy that is at most {max_age} behind; `max-age` changes that"));
    if plan.forget.is_none() {
        context.note(format!(
            "without `--keep-…`, the server keeps {}",
            forget::describe_default_rules()
        ));
    }
    context.note(format!(
        "`souverain serve` or `souverain run {} --continuous` makes its rounds",
        plan.name
    ));
}
