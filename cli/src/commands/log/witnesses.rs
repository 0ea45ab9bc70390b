//! `souverain log policy` and `log cosign`: choose the witnesses of the log, and ask them.

use std::path::PathBuf;

use operations::{
    Error,
    log::{cosign, policy},
    text::Printable,
};

use crate::context::Context;

/// Print or set the witness policy of the log
///
/// A policy (c2sp.org/tlog-policy) has a line `witness NAME VKEY URL` for each witness. Lines such as
/// `group GROUP any NAME NAME` and `quorum GROUP` say how many of them have to cosign. `souverain log cosign` asks all
/// witnesses with a URL.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    souverain log policy\n  \
    souverain log policy witnesses.txt")]
pub(crate) struct PolicyArgs {
    /// File with the new policy [default: print the current one]
    #[arg(value_name = "FILE")]
    file: Option<PathBuf>,
}

impl PolicyArgs {
    pub(super) fn run(self, context: &Context) -> Result<(), Error> {
        let policy = match &self.file {
            Some(file) => Some(policy::set(context, file)?),
            None => policy::read(context)?,
        };
        match policy {
            Some(policy) if context.ui.is_json() => context.ui.print_object("policy", &policy),
            Some(policy) => context.ui.print_raw(policy.policy.as_bytes()),
            None => {
                context
                    .note("this home has no witness policy; `souverain log policy FILE` sets one");
                Ok(())
            }
        }
    }
}

pub(super) fn cosign(context: &Context) -> Result<(), Error> {
    let report = cosign::run(context, &mut |answer| {
        let name = Printable(&answer.witness);
        let text = match &answer.error {
            None => format!("{name} cosigned"),
            Some(error) => format!("{name} did not cosign: {error}"),
        };
        context.ui.print_result("witness", answer, text)
    })?;
    let (size, count) = (report.size, report.cosigned);
    let text = format!("{size} entries are cosigned by {count} witnesses, which is a quorum");
    context.ui.print_result("cosigned", &report, text)
}
