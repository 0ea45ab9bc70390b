//! `souverain home`: moves the home to another directory, or a server into or out of a shared state.

use std::path::PathBuf;

use operations::{Error, home, text::Size};
use serde::Serialize;
use serve::admin::moving;

use crate::context::Context;

/// Move the home, or edit its files
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Command {
    Move(MoveArgs),
    File(super::home_file::Args),
}

/// Move the home to another directory or disk
///
/// Copies all files, reads them back, and only then deletes the old ones. The old path becomes a link to the new one, so timers
/// and scripts keep working. After an interruption, run the same command again. Never use a home and a copy of it: their logs
/// would contradict each other.
#[derive(Debug, clap::Args)]
pub(crate) struct MoveArgs {
    /// New or empty directory
    #[arg(
        value_name = "NEW_DIR",
        required_unless_present = "shared",
        conflicts_with = "shared"
    )]
    to: Option<PathBuf>,
    /// Move this server with its tenants into --state and --blocks; the old files stay, but no longer open
    #[arg(long, group = "shared")]
    to_state: bool,
    /// Move the server of --state to DIR/server and DIR/tenants; the state stays, but no longer opens
    #[arg(long, value_name = "DIR", group = "shared")]
    from_state: Option<PathBuf>,
    /// Print what would be moved, and change nothing
    #[arg(long)]
    dry_run: bool,
}

#[derive(Serialize)]
struct Moved {
    from: String,
    to: String,
    bytes: u64,
}

impl Command {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        match self {
            Self::Move(args) => args.run(context),
            Self::File(args) => args.run(context),
        }
    }
}

impl MoveArgs {
    fn run(&self, context: &Context) -> Result<(), Error> {
        let (kind, verb) = if self.dry_run {
            ("would_move", "would move")
        } else {
            ("moved", "moved")
        };
        let Some(to) = &self.to else {
            return self.move_server(context, kind, verb);
        };
        let mut options = home::Options::new(to);
        options.dry_run = self.dry_run;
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

    fn move_server(&self, context: &Context, kind: &str, verb: &str) -> Result<(), Error> {
        let report = match &self.from_state {
            Some(directory) => moving::from_state(context, directory, self.dry_run)?,
            None => moving::to_state(context, self.dry_run)?,
        };
        let moving::Report { from, to, tenants } = &report;
        let text = format!("{verb} {from} to {to}; homes of tenants: {tenants}");
        context
            .ui
            .print_result(&format!("{kind}_server"), &report, text)?;
        context.note(match (self.dry_run, self.to_state) {
            (true, true) => "nothing was changed, so the right to write to the bucket is untested".to_owned(),
            (true, false) => "nothing was changed".to_owned(),
            (false, true) => "start the servers with `--state`. The old homes still have all keys: delete them when `souverain verify --all` passes".to_owned(),
            (false, false) => format!("without SOUVERAIN_STATE and SOUVERAIN_BLOCKS, `souverain --home {to} serve` starts the server. Delete the database and the blocks when `verify --all` passes there"),
        });
        Ok(())
    }
}
