//! `souverain home`: moves the home to another directory or disk.

use operations::{Error, home, text::Size};
use serde::Serialize;

use crate::context::Context;

/// Move the home to another directory or disk
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Command {
    Move(MoveArgs),
}

/// Move the home to another directory or disk
///
/// Copies all files, reads them back, and only then deletes the old ones. The old path becomes a link to the new one, so timers
/// and scripts keep working. After an interruption, run the same command again. Never use a home and a copy of it: their logs
/// would contradict each other.
#[derive(Debug, clap::Args)]
pub(crate) struct MoveArgs {
    #[command(flatten)]
    options: home::Options,
}

#[derive(Serialize)]
struct Moved {
    from: String,
    to: String,
    bytes: u64,
}

impl Command {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        let Self::Move(MoveArgs { options }) = self;
        let (kind, verb) = match options.dry_run {
            true => ("would_move", "would move"),
            false => ("moved", "moved"),
        };
        home::run(context, &options, &mut |report| {
            let moved = Moved {
                from: report.from.display().to_string(),
                to: report.to.display().to_string(),
                bytes: report.bytes,
            };
            let text = format!(
                "{verb} {} to {}: {}",
                moved.from,
                moved.to,
                Size(moved.bytes)
            );
            context.ui.print_result(kind, &moved, text)
        })
    }
}
