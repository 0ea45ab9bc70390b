//! `souverain group`: manages named groups of peers to share snapshots with.

use operations::{Error, group};

use crate::context::Context;

/// List or change groups of peers to share snapshots with
///
/// Without a name, lists all groups. A change applies at once to all snapshots that are shared with the group (see
/// `souverain share`). Removing the last peer deletes the group.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    options: group::Options,
}

impl Args {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        for group in group::run(context, &self.options)? {
            let text = if self.options.group.is_none() {
                format!("{}  {} peers", group.name, group.peers.len())
            } else if group.peers.is_empty() && !context.ui.is_json() {
                context.note("the group has no peers");
                continue;
            } else {
                let lines: Vec<_> = group.peers.iter().map(|peer| context.label(peer)).collect();
                lines.join("\n")
            };
            context.ui.print_result("group", &group, text)?;
        }
        Ok(())
    }
}
