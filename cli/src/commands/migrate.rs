//! `souverain migrate`: fetches, restores and compares a snapshot, and signs a statement of the result.

use operations::{
    Error,
    migrate::{self, Event, Moved, Options},
    put_back,
    text::Printable,
};

use super::{
    import::{describe, review},
    put_back::{print_event, undo_command},
};
use crate::context::Context;

/// Fetch and restore a snapshot, compare the result, and sign a statement
///
/// The data is restored while it arrives, and appears all at once at the end. Then the target is read back and compared with
/// the snapshot. The statement of the result is signed by this node, and `souverain verify FILE` verifies it. After an
/// interruption, run the same command again: it fetches only missing blocks.
///
/// If the target has another engine, the tables are converted as by `souverain import`, and their values are compared.
///
/// With --new-ids, a tenant of another operator joins a shared database with its uploads. The map of the target decides.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    souverain migrate bafybei… --peer /dns/old.example/tcp/4001/p2p/12D3… -i key.txt --into ./data --dry-run\n  \
    souverain migrate bafybei… --peer … -i key.txt --into postgres://me@db/shop > statement.txt\n  \
    souverain migrate acme.car -i key.txt --into env:DB --new-ids --tenant orgs.id=7 --trust-snapshot\n  \
    souverain verify statement.txt")]
pub(crate) struct Args {
    #[command(flatten)]
    options: Options,
}

impl Args {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        let ui = &context.ui;
        migrate::run(context, &self.options, &mut |event| match event {
            Event::Planned(preview) => review(context, preview),
            Event::Restored(stream) if ui.is_json() => ui.print_object("restored", stream),
            // Standard output is for the statement.
            Event::Restored(stream) => {
                ui.note(describe(stream));
                Ok(())
            }
            Event::Compared(report) => match &self.options.statement {
                _ if ui.is_json() => ui.print_object("migrated", report),
                Some(path) => ui.print_result("migrated", report, path.display()),
                None => ui.print_raw(report.statement.as_bytes()),
            },
            Event::Tenant(event) if ui.is_json() => print_event(context, event),
            Event::Tenant(put_back::Event::Saved(undo)) => {
                ui.note(format!(
                    "to remove the rows again: {}",
                    Printable(&undo_command(context, undo)?)
                ));
                Ok(())
            }
            Event::Moved(moved) if ui.is_json() || moved.dry_run => {
                ui.print_result("moved", moved, describe_move(moved))
            }
            Event::Moved(moved) => {
                describe_move(moved).lines().for_each(|line| ui.note(line));
                Ok(())
            }
            _ => Ok(()),
        })
        .map(drop)
    }
}

fn describe_move(moved: &Moved) -> String {
    let verb = if moved.dry_run {
        "would insert"
    } else {
        "inserted"
    };
    let mut lines = Vec::from_iter(
        moved
            .tables
            .iter()
            .map(|table| format!("{}: {verb} {}", Printable(&table.table), table.inserted)),
    );
    let rows: u64 = moved.tables.iter().map(|table| table.inserted).sum();
    lines.push(format!(
        "tenant {}: {verb} {rows}; new files: {}",
        Printable(&moved.tenant),
        moved.files
    ));
    lines.join("\n")
}
