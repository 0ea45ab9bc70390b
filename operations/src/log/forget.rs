//! `souverain log forget`: deletes the copy of a log that this node no longer follows.

use operations::Error;
use protocol::log::{entry::Action, keys::origin_of};
use serde::Serialize;
use tlog::LogRemoval;

use super::log_option::resolve_origin;
use crate::context::Context;

/// Delete the copy of a log that this node no longer follows
///
/// Deletes its entries, tree and checkpoint. Fork proofs (see `souverain log fork`) and the last checkpoint that this node
/// cosigned are kept. If this node follows the log again, it fetches all entries again.
#[derive(Debug, clap::Args)]
#[command(after_help = "Example:\n  \
    souverain peer remove PEER && souverain log forget ORIGIN")]
pub(crate) struct Args {
    /// Origin of the log: souverain/CID
    #[arg(value_name = "ORIGIN")]
    origin: String,
    /// Print what would be deleted, and delete nothing
    #[arg(long)]
    dry_run: bool,
}

#[derive(Serialize)]
struct JsonLog {
    origin: String,
    entries: Option<u64>,
    bytes: u64,
    forks: usize,
    removed: bool,
}

impl Args {
    pub(super) fn run(self, context: &Context) -> Result<(), Error> {
        let home = context.open_home()?;
        let genesis = resolve_origin(context, &self.origin)?;
        let origin = origin_of(&genesis);
        if let Some(own) = tlog::open_own(home.path())?
            && *tlog::key_history(&own)?.origin() == origin
        {
            return Err(Error::usage("cannot delete this node's own log")
                .with_hint("`souverain peer list` lists the logs that it follows"));
        }
        let found = LogRemoval::find(home.path(), &genesis)?;
        let shown = JsonLog {
            origin: origin.to_string(),
            entries: found.entries,
            bytes: found.bytes,
            forks: found.forks,
            removed: !self.dry_run,
        };
        if shown.removed {
            context.log_entry.begin(&home, Action::FEDERATION)?;
            context.log_entry.add_subject(&genesis);
            context.log_entry.add_detail("forgotten", &shown.origin);
            found.remove()?;
            context.log_entry.record_success()?;
        }
        let entries = match shown.entries {
            Some(entries) => format!("{entries} entries"),
            None => "unreadable entries".to_owned(),
        };
        let done = if shown.removed {
            "deleted"
        } else {
            "would be deleted"
        };
        let text = format!("{}  {entries}  {} bytes {done}", shown.origin, shown.bytes);
        context.ui.print_result("forgotten", &shown, text)
    }
}
