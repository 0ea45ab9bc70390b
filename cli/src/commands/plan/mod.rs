//! `souverain plan`: manages the named exports in `plans.toml`.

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
    Remove(edit::RemoveArgs),
    List(ListArgs),
    Check(CheckArgs),
    Timer(timer::TimerArgs),
}

/// List the plans of this home; each line begins with the name
#[derive(Debug, clap::Args)]
pub(crate) struct ListArgs {}

/// Check plans.toml, and that the sources of the plans can be opened
#[derive(Debug, clap::Args)]
pub(crate) struct CheckArgs {
    /// Plans to check [default: all]
    #[arg(value_name = "NAME")]
    names: Vec<String>,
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
        let home = context.open_home()?;
        let plans = plan::find_all(home.path(), &self.names)?;
        hosted::warn(context, home.path(), plans.iter().map(|plan| &plan.name))?;
        for plan in &plans {
            let checked = plan.check_sources(context);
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
