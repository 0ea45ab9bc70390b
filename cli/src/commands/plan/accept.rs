//! `souverain plan accept`: decides on what is new in the database of a plan.

use operations::{Error, ErrorCode, plan, text::Printable};
use serde_json::json;

use crate::{context::Context, output::is_confirmed};

/// Decide on the tables, columns and code that wait after a migration
///
/// Prints a proposal for each, and asks before it writes them into the map of the plan. Comments in the map stay.
#[derive(Debug, clap::Args)]
pub(crate) struct AcceptArgs {
    /// Name of the plan
    #[arg(value_name = "NAME")]
    name: String,
    /// Print the proposals, and accept none
    #[arg(long)]
    dry_run: bool,
    /// Do not ask; required without a terminal
    #[arg(long)]
    yes: bool,
}

impl AcceptArgs {
    pub(super) fn run(self, context: &Context) -> Result<(), Error> {
        let acceptance = plan::prepare_accept(context, &self.name)?;
        for decision in acceptance.decisions() {
            let object = json!({ "plan": self.name, "decision": decision });
            context
                .ui
                .print_result("proposal", &object, Printable(decision))?;
        }

        let path = acceptance.path().display();
        if acceptance.decisions().is_empty() {
            context.note("nothing is new");
        } else if self.dry_run {
            context.note("nothing was changed");
            return Ok(());
        } else {
            let effect = format!("writes these decisions into {path}");
            if !self.yes && !is_confirmed(&context.ui, &effect, "accept") {
                return Err(Error::failed(format!("this {effect}"))
                    .with_code(ErrorCode::NotConfirmed)
                    .with_hint("add `--yes` to accept them, or decide otherwise in the map; nothing was changed"));
            }
            acceptance.apply(context)?;
            context.note(format!("changed {path}; the next run follows it"));
        }

        // A line that does not fit the database needs the operator.
        plan::find(&context.home()?, &self.name)?.require_decisions(context)
    }
}
