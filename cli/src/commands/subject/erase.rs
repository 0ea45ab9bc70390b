//! `souverain subject erase`: erases one person from the databases, and from later restores.

use operations::{
    Error, ErrorCode,
    input::KeyOptions,
    subject::{
        PersonOptions, Search,
        erase::{self, Action, DatabasePlan, Event, FileAction, Report, Step},
        rows,
    },
    text::Printable,
};
use serde::Serialize;

use crate::{context::Context, output::is_confirmed};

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
    /// Also erase the rows in doubt from the deliveries of this tenant, after a warning has named it; can be repeated
    #[arg(long, value_name = "NAME")]
    same_person_in: Vec<String>,
    /// Also erase the last owner or administrator of a tenant
    #[arg(long)]
    allow_ownerless: bool,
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

impl Args {
    pub(super) fn run(self, context: &Context) -> Result<(), Error> {
        let Self {
            person,
            same_person_in,
            allow_ownerless,
            dry_run,
            yes,
            keys,
        } = self;
        let options = &mut erase::Options::new(person.who.clone());
        (options.person, options.dry_run, options.keys) = (person, dry_run, keys);
        options.same_person_in = same_person_in;
        options.allow_ownerless = allow_ownerless;
        let mut print = |event: Event<'_>| match event {
            Event::Plan(plan) => print_plan(context, plan),
            Event::Erased(report) => print_result(context, report),
            _ => Ok(()),
        };
        if yes || dry_run {
            return erase::run(context, options, &mut print).map(drop);
        }
        let search = Search::new(context, &options.person)?.same_person_in(&options.same_person_in);
        let search = search.allow_ownerless(allow_ownerless);
        let Some(planned) = erase::prepare(&search, &options.keys, &mut print)? else {
            return Ok(());
        };
        let effect = "erases the person for ever, also from restores of older snapshots";
        if !is_confirmed(&context.ui, effect, "erase") {
            return Err(Error::failed("nothing was erased")
                .with_code(ErrorCode::NotConfirmed)
                .with_hint("add `--yes` to make these changes without a question"));
        }
        planned.apply(&mut print).map(drop)
    }
}

fn print_plan(context: &Context, plan: &DatabasePlan) -> Result<(), Error> {
    if !context.ui.is_json() && !erase::is_empty(plan) {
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
    print_views_and_files(context, plan)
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

fn print_result(context: &Context, report: &Report) -> Result<(), Error> {
    let mut text = format!("erased: {}", report.row_counts());
    if report.files > 0 {
        text += &format!("; files deleted: {}", report.files);
    }
    if !report.tenants.is_empty() {
        text += &format!("; passed on to: {}", report.tenants.join(", "));
    }
    context.ui.print_result("subject_erased", report, text)
}
