//! `souverain log vkey`: prints the public key of a log.

use operations::Error;
use serde::Serialize;

use super::log_option::LogOption;
use crate::context::Context;

/// Print the public key that verifies the log
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    log: LogOption,
}

#[derive(Serialize)]
struct JsonVkey {
    origin: String,
    vkey: String,
}

impl Args {
    pub(super) fn run(self, context: &Context) -> Result<(), Error> {
        let reader = self.log.open(context)?;
        let keys = tlog::key_history(&reader)?;
        let shown = JsonVkey {
            origin: keys.origin().to_string(),
            vkey: keys.key().to_string(),
        };
        context.ui.print_result("vkey", &shown, &shown.vkey)
    }
}
