//! `souverain subject erase`: erases one person from the databases, and from later restores.

use privacy::subject::{Action, DatabasePlan, PlannedErasure, Register, Step};
use protocol::log::entry;
use serde::Serialize;
use snapshot::home::Home;

use super::{PersonOptions, log_requests, rows};
use crate::{
    context::Context,
    errors::CliError,
    input::is_confirmed,
    output::{Printable, ProgressBar},
};

/// Erase the data of one person, also from restores of older snapshots
///
/// The command first prints what it would do, and asks. Then it changes each database in one transaction: it deletes the
/// person's rows, overwrites them or keeps them, as the map says. Rows of others are never deleted. The open requests of the
/// person for an erasure are closed, unless a table is not classified.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    souverain subject erase alice@example.org --dry-run\n  \
    souverain subject erase users.id=7 --yes")]
pub(crate) struct Args {
    #[command(flatten)]
    person: PersonOptions,
    /// Print what would be erased, and change nothing
    #[arg(long)]
    dry_run: bool,
    /// Erase without asking; required without a terminal
    #[arg(long, short = 'y')]
    yes: bool,
}

#[derive(Serialize)]
struct JsonStep<'a> {
    database: &'a str,
    #[serde(flatten)]
    step: &'a Step,
}

#[derive(Serialize)]
struct Erased<'a> {
    deleted: u64,
    overwritten: u64,
    kept: u64,
    unlinked: u64,
    requests: &'a [u64],
}

impl Args {
    pub(super) fn run(self, context: &Context, home: &Home) -> Result<(), CliError> {
        let (maps, who, ui) = (self.person.maps(home)?, &self.person.who, &context.ui);
        let bar = ProgressBar::start(ui, "searching", &context.progress);
        let planned = PlannedErasure::new(&maps, who, &context.progress)?;
        drop(bar);
        planned
            .plans
            .iter()
            .try_for_each(|plan| print_plan(context, plan))?;
        if planned.plans.iter().all(|plan| plan.steps.is_empty()) {
            ui.warn("no database has a row of this person")?;
        }
        if self.dry_run || !planned.knows_person() {
            return Ok(());
        }
        let effect = "erases the person for ever, also from restores of older snapshots";
        if !self.yes && !is_confirmed(ui, effect, "erase") {
            return Err(CliError::failed("nothing was erased")
                .with_hint("add `--yes` to make these changes without a question"));
        }
        context
            .log_entry
            .begin(home, entry::Action::SUBJECT_ERASE)?;
        let bar = ProgressBar::start(ui, "erasing", &context.progress);
        let done = planned.run(home, !self.yes, &context.progress)?;
        drop(bar);
        let requests = Register::open(home)?.answer_erasure(who, &done)?;
        for id in requests.iter().filter(|_| !done.has_searched_all) {
            ui.warn(format!(
                "request {id} stays open, because some tables were not searched; run `souverain subject map`, and erase the person again"
            ))?;
        }
        log_requests(context, &requests);
        context
            .log_entry
            .record_printed(print_result(context, &done.plans, &requests))
    }
}

fn print_plan(context: &Context, plan: &DatabasePlan) -> Result<(), CliError> {
    if !context.ui.is_json() && !plan.steps.is_empty() {
        context
            .ui
            .print_raw(format!("{}\n", Printable(&plan.database)).as_bytes())?;
    }
    for step in &plan.steps {
        let (verb, remark) = match step.action {
            Action::Delete => ("delete", String::new()),
            Action::Overwrite => ("overwrite", String::new()),
            Action::OverwriteNeeded => ("overwrite", ": needed by rows that remain".to_owned()),
            Action::Keep => {
                let [until, ground] =
                    [&step.until, &step.ground].map(|text| text.as_deref().unwrap_or_default());
                ("keep", format!(" until {until}: {ground}"))
            }
            Action::KeepOverwritten => ("keep", ": already overwritten".to_owned()),
            Action::Unlink => (
                "unlink",
                ": of others, without the link to the person".to_owned(),
            ),
            Action::Leave => ("leave", ": linked, but may belong to others".to_owned()),
        };
        let text = format!("  {verb:<9} {} of {}{remark}", rows(step.rows), step.table);
        context.ui.print_result(
            "erasure_step",
            &JsonStep {
                database: &plan.database,
                step,
            },
            Printable(&text),
        )?;
    }
    plan.warnings
        .iter()
        .try_for_each(|warning| context.ui.warn(Printable(warning)))
}

fn print_result(
    context: &Context,
    done: &[DatabasePlan],
    requests: &[u64],
) -> Result<(), CliError> {
    let count = |actions: &[Action]| -> u64 {
        let steps = done.iter().flat_map(|plan| &plan.steps);
        steps
            .filter(|step| actions.contains(&step.action))
            .map(|step| step.rows)
            .sum()
    };
    let erased = Erased {
        deleted: count(&[Action::Delete]),
        overwritten: count(&[Action::Overwrite, Action::OverwriteNeeded]),
        kept: count(&[Action::Keep, Action::KeepOverwritten]),
        unlinked: count(&[Action::Unlink]),
        requests,
    };
    for plan in done {
        context.log_entry.add_detail("database", &plan.database);
        plan.warnings
            .iter()
            .try_for_each(|warning| context.ui.warn(Printable(warning)))?;
    }
    let Erased {
        overwritten,
        kept,
        unlinked,
        ..
    } = erased;
    let counts = format!(
        "{} deleted, {overwritten} overwritten, {kept} kept, {unlinked} unlinked",
        rows(erased.deleted)
    );
    context.log_entry.add_detail("rows", &counts);
    context
        .ui
        .print_result("subject_erased", &erased, format!("erased: {counts}"))?;
    context.ui.note("keep a new copy of the list of erasures outside this home: `souverain subject erasures FILE`");
    Ok(())
}
