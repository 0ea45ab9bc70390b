//! `souverain migrate`: fetches, restores and compares a snapshot, and signs a statement of the result.

use operations::{
    Error,
    migrate::{self, Event, Options},
};

use super::import::{describe, review};
use crate::context::Context;

/// Fetch and restore a snapshot, compare the result, and sign a statement
///
/// The data is restored while it arrives, and appears all at once at the end. Then the target is read back and compared with
/// the snapshot. The statement of the result is signed by this node, and `souverain verify FILE` verifies it. After an
/// interruption, run the same command again: it fetches only missing blocks.
///
/// If the target has another engine, the tables are converted as by `souverain import`, and their values are compared.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    souverain migrate bafybei… --peer /dns/old.example/tcp/4001/p2p/12D3… -i key.txt --into ./data --dry-run\n  \
    souverain migrate bafybei… --peer … -i key.txt --into postgres://me@db/shop > statement.txt\n  \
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
            _ => Ok(()),
        })
        .map(drop)
    }
}
