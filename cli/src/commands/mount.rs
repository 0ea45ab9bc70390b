//! `souverain mount`: shows all snapshots in a directory.

use std::{env, process::Command};

use operations::{Error, mount, text::Printable};
use system::processes;

use crate::context::Context;

/// Show all snapshots in a read-only directory, with tables as CSV files
///
/// DIR/latest is the newest snapshot. DIR/snapshots has all snapshots by time, DIR/tags by tag, and DIR/ids by CID. Only you can
/// read them. The command prints the directory when it is ready, and runs until Ctrl-C or `fusermount3 -u DIR`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    souverain mount backups\n  \
    souverain mount backups --from /media/disk/copies -i key.txt")]
pub(crate) struct Args {
    #[command(flatten)]
    options: mount::Options,
}

impl Args {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        restart_with_one_arena();
        mount::run(context, &self.options, &mut |mounted| {
            context.note("the snapshots are mounted; Ctrl-C unmounts them");
            (context.ui).print_result("mounted", mounted, Printable(&mounted.path))
        })
    }
}

/// Replaces this process by the same command. Any thread of a mount can fill the caches, and glibc would keep the freed memory
/// of each thread apart, which takes up to half as much again.
fn restart_with_one_arena() {
    const ARENAS: &str = "MALLOC_ARENA_MAX";
    if processes::USES_GLIBC
        && env::var_os(ARENAS).is_none()
        && let Ok(program) = env::current_exe()
    {
        // If this fails, the mount only needs more memory.
        processes::restart_as(Command::new(program).env(ARENAS, "1"));
    }
}
