//! `souverain prune`: frees the disk space of data that no snapshot needs.

use operations::{
    Error,
    prune::{self, Event},
    text::Size,
};

use super::{erased_keys, verify::print_repaired};
use crate::context::Context;

/// Free the disk space of forgotten snapshots
///
/// Also deletes what interrupted exports and pulls left, once it is 7 days old, or at once with --leftovers. Published logs stay. Other commands and the
/// agent can run meanwhile. Damage that it finds is repaired from holders. After an interruption, run the same command again.
#[derive(Debug, clap::Args)]
#[command(after_help = "Example:\n  \
    souverain forget CID && souverain prune")]
pub(crate) struct Args {
    #[command(flatten)]
    pub(super) options: prune::Options,
}

impl Args {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        prune::run(context, &self.options, &mut |event| print(context, event))
    }
}

pub(super) fn print(context: &Context, event: Event<'_>) -> Result<(), Error> {
    let (kind, freed, verb) = match event {
        Event::Keys(event) => return erased_keys::print(context, event),
        Event::Repaired(repaired) => return print_repaired(context, repaired),
        Event::Freed(freed) => ("pruned", freed, "freed"),
        Event::WouldFree(freed) => ("dry_run", freed, "would be freed"),
        _ => return Ok(()),
    };
    context
        .ui
        .print_result(kind, &freed, format!("{} {verb}", Size(freed.bytes)))
}
