//! `souverain subject erase`: erases one person from the databases, and from later restores.

use operations::{Error, input::KeyOptions, text::Printable};
use privacy::subject::{Action, CompletedErasure, DatabasePlan, FileAction, PlannedErasure, Step};
use protocol::log::entry;
use serde::Serialize;
use snapshot::home::Home;

use super::{PersonOptions, log_requests, rows, warn_of_gaps};
use crate::{
    context::Context,
    output::{ProgressBar, is_confirmed},
};

/// Erase the data of one person, also from restores of older snapshots
///
/// The command first prints what it would do, and asks. Then it changes each database in one transaction: it deletes the
/// person's rows, overwrites them or keeps them, as the map says. Rows of others are never deleted. It refreshes the
/// materialised views that read these rows, and then deletes the person's files. The open requests of the person for an erasure
/// are closed if nothing remains. Otherwise the command says why, and a second run continues.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    souverain subject erase alice@example.org --dry-run\n  \
    souverain subject erase alice@example.org --tenant tenant_id=42 --files 'avatars/{users.id}/**'\n  \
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
    #[command(flatten)]
    keys: KeyOptions,
}

#[derive(Serialize)]
struct JsonStep<'a> {
    database: &'a str,
    #[serde(flatten)]
    step: &'a Step,
}

#[derive(Serialize)]
struct JsonView<'a> {
    database: &'a str,
    view: &'a str,
}

#[derive(Serialize)]
struct JsonFile<'a> {
    database: &'a str,
    path: &'a str,
    action: FileAction,
}

#[derive(Serialize)]
struct Erased<'a> {
    deleted: u64,
    overwritten: u64,
    kept: u64,
    unlinked: u64,
    files: usize,
    views: usize,
    requests: &'a [u64],
    closed: bool,
}

impl Args {
    pub(super) fn run(self, context: &Context, home: &Home) -> Result<(), Error> {
        let (maps, tenants, ui) = (self.person.maps(home)?, self.person.tenants(), &context.ui);
        // Only an earlier erasure of the same person needs an identity.
        let identities = match self.keys.is_any_given() {
            true => Some(self.keys.load(Some(home), &context.reporter)?),
            false => self.keys.load_without_prompt(Some(home)).ok(),
        };
        let inquiry = self.person.inquiry(&maps, &tenants);
        let bar = ProgressBar::start(ui, "searching", &context.progress);
        let planned = PlannedErasure::new(home, inquiry, identities.as_ref(), &context.progress)?;
        drop(bar);
        planned
            .plans
            .iter()
            .try_for_each(|plan| print_plan(context, plan))?;
        if planned.plans.iter().all(is_empty) {
            ui.warn(match planned.has_unread_erasures() {
                true => "no database has a row of this person; to use the keys of earlier erasures too, pass `--identity FILE`",
                false => "no database has a row of this person",
            })?;
        }
        if self.dry_run {
            warn_of_gaps(context, &[], &planned.gaps)?;
        }
        if self.dry_run || !planned.knows_person() {
            return Ok(());
        }
        let effect = "erases the person for ever, also from restores of older snapshots";
        if !self.yes && !is_confirmed(ui, effect, "erase") {
            return Err(Error::failed("nothing was erased")
                .with_hint("add `--yes` to make these changes without a question"));
        }
        context
            .log_entry
            .begin(home, entry::Action::SUBJECT_ERASE)?;
        let bar = ProgressBar::start(ui, "erasing", &context.progress);
        let done = planned.run(home, !self.yes, &context.progress)?;
        drop(bar);
        log_requests(context, &done.requests);
        context
            .log_entry
            .record_printed(print_result(context, &done))
    }
}

fn print_plan(context: &Context, plan: &DatabasePlan) -> Result<(), Error> {
    if !context.ui.is_json() && !is_empty(plan) {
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
            Action::LeaveOwn => (
                "leave",
                ": only the person uses it, but the map does not erase it".to_owned(),
            ),
            Action::KeepForTenants => ("keep", ": other tenants still need it".to_owned()),
            Action::LeaveOutside => ("leave", ": outside this tenant".to_owned()),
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
    print_views_and_files(context, plan)?;
    plan.warnings
        .iter()
        .try_for_each(|warning| context.ui.warn(Printable(warning)))
}

fn print_views_and_files(context: &Context, plan: &DatabasePlan) -> Result<(), Error> {
    let (ui, database) = (&context.ui, &*plan.database);
    for view in &plan.views {
        let text = format!("  refresh   materialised view {view}");
        ui.print_result(
            "erasure_view",
            &JsonView { database, view },
            Printable(&text),
        )?;
    }
    for &(ref path, action) in &plan.files {
        let (verb, remark) = match action {
            FileAction::Delete => ("delete", ""),
            FileAction::Keep => ("keep", ": a remaining row names it"),
            FileAction::Leave => ("leave", ": a link, behind one, or not a regular file"),
        };
        let path = &*path.to_string_lossy();
        let text = format!("  {verb:<9} file {path}{remark}");
        ui.print_result(
            "erasure_file",
            &JsonFile {
                database,
                path,
                action,
            },
            Printable(&text),
        )?;
    }
    Ok(())
}

fn is_empty(plan: &DatabasePlan) -> bool {
    plan.steps.is_empty() && plan.views.is_empty() && plan.files.is_empty()
}

fn print_result(context: &Context, erasure: &CompletedErasure) -> Result<(), Error> {
    let (done, requests) = (&erasure.plans, &erasure.requests);
    warn_of_gaps(context, requests, &erasure.gaps)?;
    let files = done.iter().flat_map(|plan| &plan.files);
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
        kept: count(&[
            Action::Keep,
            Action::KeepOverwritten,
            Action::KeepForTenants,
        ]),
        unlinked: count(&[Action::Unlink]),
        files: files
            .filter(|(_, action)| *action == FileAction::Delete)
            .count(),
        views: done.iter().map(|plan| plan.views.len()).sum(),
        requests,
        closed: erasure.gaps.is_empty(),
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
    let mut counts = format!(
        "{} deleted, {overwritten} overwritten, {kept} kept, {unlinked} unlinked",
        rows(erased.deleted)
    );
    context.log_entry.add_detail("rows", &counts);
    if erased.files > 0 {
        context
            .log_entry
            .add_detail("files", &erased.files.to_string());
        counts += &format!("; files deleted: {}", erased.files);
    }
    context
        .ui
        .print_result("subject_erased", &erased, format!("erased: {counts}"))?;
    context.note("keep a new copy of the list of erasures outside this home: `souverain subject erasures FILE`");
    Ok(())
}
