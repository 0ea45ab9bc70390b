//! `souverain run`: executes a plan.

use std::collections::HashMap;

use operations::{
    Error,
    run::{self, Event, Report, deliver::Outcome},
    text::Printable,
};

use super::{car, copy, drill, each_tenant, export, forget, pin, verify};
use crate::context::{Context, signals};

/// Run a plan: export, verify, copy the snapshot, drill, and forget old ones
///
/// If a stage fails, or gives a warning that the plan does not accept, the run keeps all old snapshots and the old CAR file, and ends
/// with an error.
/// `souverain plan add` adds a plan, and `souverain plan timer` runs it every day.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    pub(super) options: run::Options,
    /// Stop when standard input is closed, as `souverain serve` does when it ends
    #[arg(long, hide = true, requires = "continuous")]
    pub(super) supervised: bool,
    /// Help with a round of another server; PLAN is the id of its offer
    #[arg(long, hide = true, conflicts_with_all = ["continuous", "dry_run"])]
    pub(super) worker: bool,
}

impl Args {
    pub(crate) fn run(mut self, context: &Context) -> Result<(), Error> {
        self.options.skips_estimate = context.ui.is_quiet();
        if self.supervised || self.worker {
            signals::stop_at_end_of_input(context.interrupted(), &context.progress.stop);
        }
        if self.worker {
            return run::deliver::sharing::work(context, &self.options.name);
        }
        let prints_only_news = self.options.continuous && !context.ui.is_json();
        let mut errors = HashMap::new();
        let mut print_pin = pin::printer(context);
        run::run(context, &self.options, &mut |event| match event {
            event if prints_only_news && !is_news(event, &mut errors) => Ok(()),
            Event::Export(event) => export::print(context, event),
            Event::Verify(event) => verify::print(context, event),
            Event::Copy(event) => copy::print(context, event),
            Event::Pin(event) => print_pin(event),
            Event::Car(file) => car::print(context, file),
            Event::Drill(event) => drill::print(context, event),
            Event::Forget(event) => forget::print(context, event),
            Event::Finished(report) => print(context, report),
            event => each_tenant::print(context, event),
        })
    }
}

/// Returns true for a delivery, and for a failure that differs from the last one of its tenant in `errors`.
fn is_news(event: Event<'_>, errors: &mut HashMap<String, Option<String>>) -> bool {
    let Event::Tenant(report) = event else {
        return false;
    };
    let last = errors.insert(report.tenant.clone(), report.error.clone());
    report.outcome == Outcome::Delivered
        || (report.error.is_some() && last.flatten() != report.error)
}

fn print(context: &Context, report: &Report) -> Result<(), Error> {
    let stages: Vec<String> = report.stages.iter().map(ToString::to_string).collect();
    let text = format!(
        "{} {} in {:.1} s: {}",
        Printable(&report.plan),
        if report.ok { "succeeded" } else { "failed" },
        report.seconds,
        stages.join(", ")
    );
    context.ui.print_result("run", report, text)
}
