//! `souverain home`: moves the home to another directory or disk.

use std::{
    fs,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
};

use network::control::Client;
use operations::{Error, text::Size};
use protocol::log::entry::Action;
use serde::Serialize;
use snapshot::home::{Home, relocation::Relocation};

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
    /// New or empty directory
    #[arg(value_name = "NEW_DIR")]
    to: PathBuf,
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
        let Self::Move(args) = self;
        args.run(context)
    }
}

impl MoveArgs {
    fn run(self, context: &Context) -> Result<(), Error> {
        // Without a trailing slash, which would hide that the path is a link.
        let home: PathBuf = context.home()?.components().collect();
        if Client::connect(&home).is_some() {
            return Err(
                Error::failed("cannot move the home while its agent is running")
                    .with_hint("stop `souverain agent run`, and start it again after the move"),
            );
        }
        let relocation = Relocation::plan(&home, &self.to)?;
        if self.dry_run {
            return print(context, &relocation, "would_move", "would move");
        }
        let _lock = context.lock_home(&relocation.from)?;
        // Other commands may have added files meanwhile.
        drop(relocation);
        let relocation = Relocation::plan(&home, &self.to)?;
        let Relocation { from, to, .. } = &relocation;
        let bar = context.step("moving");
        let is_linked = relocation.run(&context.progress, || tlog::confirm_move(from, to))?;
        drop(bar);
        shorten_link(context, &home, to)?;
        let printed = print(context, &relocation, "moved", "moved");
        let (old, new) = (from.display().to_string(), to.display().to_string());
        match is_linked {
            true => context.note(format!("{old} is now a link to the new directory")),
            false => context.ui.warn(format!(
                "{old} cannot become a link, and keeps all files that differ from the new ones. Run `souverain --home {new} verify --all` before you delete them. Pass `--home {new}` from now on, also in timers"
            ))?,
        }
        // After the move, because the old disk may be full.
        context
            .log_entry
            .begin_with_late_check(&Home::open(to)?, Action::CONFIG)?;
        context.log_entry.add_detail("from", &old);
        context.log_entry.add_detail("home", &new);
        context.log_entry.record_printed(printed)
    }
}

/// Points the link of an earlier move at the new directory, so that the disk in between can be removed.
fn shorten_link(context: &Context, home: &Path, to: &Path) -> Result<(), Error> {
    if fs::read_link(home).is_ok_and(|target| target != to)
        && let Err(error) = fs::remove_file(home).and_then(|()| symlink(to, home))
    {
        context.ui.warn(format!(
            "cannot update the link {}: {error}",
            home.display()
        ))?;
    }
    Ok(())
}

fn print(context: &Context, relocation: &Relocation, kind: &str, verb: &str) -> Result<(), Error> {
    let moved = Moved {
        from: relocation.from.display().to_string(),
        to: relocation.to.display().to_string(),
        bytes: relocation.bytes,
    };
    let text = format!(
        "{verb} {} to {}: {}",
        moved.from,
        moved.to,
        Size(moved.bytes)
    );
    context.ui.print_result(kind, &moved, text)
}
