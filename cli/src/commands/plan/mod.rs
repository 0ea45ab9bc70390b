//! `souverain plan`: manages the named exports in `plans.toml`.

mod add;
mod file;
mod hosted;
mod secret;
mod settings;
mod stage;
mod timer;

use std::path::Path;

use operations::{Error, input::nearest, text::Printable};
use serde::Serialize;

use crate::context::Context;

pub(super) use {
    settings::{Plan, first_paragraph},
    stage::Stage,
    timer::{shell_quoted, unit_quoted},
};

/// Manage plans: named exports with retention and copies, which `souverain run` executes
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Command {
    Add(Box<add::AddArgs>),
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
            Self::List(ListArgs {}) => {
                for plan in read(context.open_home()?.path())? {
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
        let plans = match self.names.as_slice() {
            [] => read(home.path())?,
            names => {
                let plans = names.iter().map(|name| find(home.path(), name));
                plans.collect::<Result<_, _>>()?
            }
        };
        hosted::warn(context, home.path(), plans.iter().map(|plan| &plan.name))?;
        for plan in &plans {
            let export = plan.export(&[])?;
            let checked = export.check_sources(context, &home);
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

/// Splits a source into its prefix, such as `sqlite:` or nothing, and its path. Returns `None` for an address.
fn split_source(source: &str) -> Option<(&str, &str)> {
    if source.contains("://") || connectors::is_remote(source.as_ref()) {
        return None;
    }
    let prefix_len = match connectors::has_prefix(source.as_ref()) {
        true => source.find(':').map_or(0, |colon| colon + 1),
        false => 0,
    };
    Some(source.split_at(prefix_len))
}

/// Returns the plans of a home, in the order of the file.
pub(super) fn read(home: &Path) -> Result<Vec<Plan>, Error> {
    let path = file::path(home);
    file::parse(&path, &file::text(&path)?)
}

/// Checks a text before it becomes the file of a home.
pub(super) fn check_text(text: &str) -> Result<(), Error> {
    file::parse(&file::path(Path::new("")), text).map(drop)
}

/// Returns the plan with this name.
pub(super) fn find(home: &Path, name: &str) -> Result<Plan, Error> {
    let mut plans = read(home)?;
    if let Some(place) = plans.iter().position(|plan| plan.name == name) {
        return Ok(plans.swap_remove(place));
    }
    let known: Vec<&str> = plans.iter().map(|plan| plan.name.as_str()).collect();
    let error = Error::failed(format!("there is no plan {}", Printable(name)));
    Err(
        match (nearest(name, known.iter().copied()), known.as_slice()) {
            (Some(meant), _) => error.with_hint(format!("did you mean `{meant}`?")),
            (None, []) => error.with_hint("`souverain plan add NAME SOURCE…` adds a plan"),
            (None, known) => {
                error.with_hint(format!("the plans of this home: {}", known.join(", ")))
            }
        },
    )
}
