//! `souverain log checkpoint`: prints the latest signed checkpoint.

use operations::Error;
use serde::Serialize;

use super::log_option::LogOption;
use crate::context::Context;

/// Print the latest signed checkpoint
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    log: LogOption,
}

#[derive(Serialize)]
struct JsonCheckpoint<'a> {
    origin: &'a str,
    size: u64,
    checkpoint: &'a str,
}

impl Args {
    pub(super) fn run(self, context: &Context) -> Result<(), Error> {
        let reader = self.log.open(context)?;
        let keys = tlog::key_history(&reader)?;
        let head = reader.head();
        let note = String::from_utf8_lossy(&head.note);
        let shown = JsonCheckpoint {
            origin: keys.origin().as_str(),
            size: head.size,
            checkpoint: &note,
        };
        if context.ui.is_json() {
            return context.ui.print_object("checkpoint", &shown);
        }
        // Print the exact bytes, without another line break: the signature covers them.
        context.ui.print_raw(&head.note)
    }
}
