//! `souverain share`: manages who can fetch a snapshot.

use operations::{Error, share};

use crate::context::Context;

/// Show or change who can fetch a snapshot
///
/// A snapshot is private by default. Sharing it with a group also covers peers who join later: see `souverain group`. Peers
/// can copy and verify a shared snapshot, but need a key to read it. Without options, prints who has access.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    pub(super) options: share::Options,
}

impl Args {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        let shared = share::run(context, &self.options)?;
        let mut lines = shared.groups.clone();
        lines.extend(shared.peers.iter().map(|peer| context.label(peer)));
        if shared.public {
            lines.insert(0, "public".to_owned());
        }
        if lines.is_empty() && !context.ui.is_json() {
            context.note("not shared");
            return Ok(());
        }
        context.ui.print_result("share", &shared, lines.join("\n"))
    }
}
