//! `souverain subject`: answers the requests of data subjects.

mod erase;
pub(super) mod relayed;
mod requests;

use std::path::Path;

use operations::{
    Error,
    subject::{
        erasures,
        export::{self, Event},
        map, rows,
    },
    text::Printable,
};
use serde::Serialize;

use crate::context::Context;

/// Find, export and erase the data of one person
///
/// First describe each database with `souverain subject map`. Restores of older snapshots leave erased persons out.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Command {
    Map(MapArgs),
    Export(ExportArgs),
    Erase(erase::Args),
    Erasures(ErasuresArgs),
    Requests(requests::Args),
}

impl Command {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        match self {
            Self::Map(args) => args.run(context),
            Self::Export(args) => args.run(context),
            Self::Erase(args) => args.run(context),
            Self::Erasures(args) => args.run(context),
            Self::Requests(args) => args.run(context),
        }
    }
}

/// Create or complete the map of a database's personal data, and print its path
///
/// The rules are proposed from foreign keys, the conventions of frameworks, and names. Check them, and edit the file. If the map
/// exists, only tables that it does not classify yet are added.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    souverain subject map postgres://app@db/shop\n  \
    souverain subject map sqlite:shop.sqlite --not-personal settings --reference visits.who=users.id")]
pub(crate) struct MapArgs {
    #[command(flatten)]
    options: map::Options,
}

#[derive(Serialize)]
struct Mapped<'a> {
    path: &'a Path,
    unclassified: &'a [String],
}

impl MapArgs {
    fn run(self, context: &Context) -> Result<(), Error> {
        let update = map::run(context, &self.options, &mut |added| {
            context.note(Printable(&format!("{}: {}", added.table, added.rule)));
            match context.ui.is_json() {
                true => context.ui.print_object("classified", &added),
                false => Ok(()),
            }
        })?;
        let (path, unclassified) = (&*update.path, &*update.unclassified);
        context
            .ui
            .print_result("map", &Mapped { path, unclassified }, path.display())
    }
}

/// Export the data of one person, and print the path of the result
///
/// The result is a directory with a page to read (index.html), the rows as JSON and as CSV or xlsx, and a description of the fields. If it
/// is encrypted, it is a tar archive that `age -d` decrypts. Secrets are left out. The open requests of the person for this export
/// are closed, if it is complete.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    souverain subject export alice@example.org\n  \
    souverain subject export alice@example.org --tenant tenant_id=42 --files 'uploads/{attachments.path}'\n  \
    souverain subject export users.id=7 --portable --to age1… --output alice.tar.age")]
pub(crate) struct ExportArgs {
    #[command(flatten)]
    options: export::Options,
}

impl ExportArgs {
    fn run(self, context: &Context) -> Result<(), Error> {
        let ui = &context.ui;
        let mut print = |event: Event<'_>| match event {
            Event::Table(count) if ui.is_json() => ui.print_object("subject_table", &count),
            Event::Table(count) => {
                let rows = rows(count.rows as u64);
                context.note(Printable(&format!(
                    "{}/{}: {rows}",
                    count.database, count.table
                )));
                Ok(())
            }
            Event::Written(report) => {
                ui.print_result("subject_export", report, report.path.display())
            }
            _ => Ok(()),
        };
        export::run(context, &self.options, &mut print).map(drop)
    }
}

/// Copy the encrypted list of erasures to a file, or add a list to this home
///
/// With the file and an identity, `--erasures` leaves erased persons out of a restore in any home. `souverain export FILE` gives
/// the list a CID. Without arguments, prints the number of erasures.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    souverain subject erasures /mnt/backup/erasures.txt\n  \
    souverain subject erasures --add /mnt/backup/erasures.txt")]
pub(crate) struct ErasuresArgs {
    #[command(flatten)]
    options: erasures::Options,
}

impl ErasuresArgs {
    fn run(self, context: &Context) -> Result<(), Error> {
        let report = erasures::run(context, &self.options)?;
        let text = format!("erasures: {}", report.erasures);
        context.ui.print_result("erasures", &report, text)
    }
}
