//! `souverain plan`: manages the named exports in `plans.toml`.

mod accept;
mod add;
mod edit;
mod timer;

use operations::{
    Error,
    plan::{self, Plan},
    text::Printable,
};
use serde::Serialize;
use serve::hosted;

use crate::context::Context;

/// Manage plans: named exports with retention and copies, which `souverain run` executes
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Command {
    Add(Box<add::AddArgs>),
    Set(edit::SetArgs),
    Accept(accept::AcceptArgs),
    Remove(edit::RemoveArgs),
    List(ListArgs),
    Check(CheckArgs),
    Timer(timer::TimerArgs),
}

/// List the plans of this home; each line begins with the name
#[derive(Debug, clap::Args)]
pub(crate) struct ListArgs {}

/// Check plans.toml, and that the sources of the plans can be opened
///
/// Also fails if a table, a column or code waits for a decision in the map of a plan for all tenants.
#[derive(Debug, clap::Args)]
#[command(after_help = "Example, for the CI of an application:\n  \
    souverain plan check --database postgres://ci@localhost/test --map map.toml")]
pub(crate) struct CheckArgs {
    /// Plans to check [default: all]
    #[arg(value_name = "NAME")]
    names: Vec<String>,
    #[command(flatten)]
    migration: plan::MigrationOptions,
}

#[derive(Serialize)]
struct JsonPlan<'a> {
    plan: &'a str,
    sources: &'a [String],
}

impl Command {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        match self {
            Self::Add(args) => args.run(context),
            Self::Set(args) => args.run(context),
            Self::Accept(args) => args.run(context),
            Self::Remove(args) => args.run(context),
            Self::List(ListArgs {}) => {
                for plan in plan::read(context.open_home()?.path())? {
                    print_plan(context, "plan", &plan, &plan.sources.join(", "))?;
                }
                Ok(())
            }
            Self::Check(args) => args.run(context),
            Self::Timer(args) => args.run(context),
        }
    }
}

impl CheckArgs {
    fn run(self, context: &Context) -> Result<(), Error> {
        let migration = &self.migration;
        if self.names.is_empty() && migration.replace_plan() {
            migration.check(context, None)?;
            return context.ui.print_result(
                "map_valid",
                &serde_json::json!({}),
                "each table has an owner",
            );
        }
        let home = context.open_home()?;
        let mut plans = plan::find_all(home.path(), &self.names)?;
        if migration.database.is_none() {
            hosted::warn(context, home.path(), plans.iter().map(|plan| &plan.name))?;
        } else if self.names.is_empty() {
            plans.retain(Plan::has_tenants);
            if plans.is_empty() {
                return Err(Error::failed("no plan of this home has tenants")
                    .with_hint("pass `--map FILE` to check a map without a plan"));
            }
        }
        for plan in &plans {
            let checked = if migration.database.is_some() {
                migration.check(context, Some(plan))
            } else {
                plan.check_sources(context)
            };
            checked.map_err(|error| match plans.len() {
                1 => error,
                _ => error.with_more_hints(&format!("this concerns the plan {}", plan.name)),
            })?;
            print_plan(context, "plan_valid", plan, "valid")?;
        }
        Ok(())
    }
}

fn print_plan(context: &Context, kind: &str, plan: &Plan, text: &str) -> Result<(), Error> {
    let printed = JsonPlan {
        plan: &plan.name,
        sources: &plan.sources,
    };
    let line = format!("{}  {}", plan.name, Printable(text));
    context.ui.print_result(kind, &printed, line)
}
