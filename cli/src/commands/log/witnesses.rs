//! `souverain log policy`, `log cosign` and `log follow`: choose witnesses, ask them, and be one.

use std::path::PathBuf;

use operations::{
    Error,
    log::{cosign, follow, policy},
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
    /// Use the policy of the server's log of rounds, in which the multiaddr of a node can stand for a URL
    #[arg(long)]
    all_tenants: bool,
}

impl PolicyArgs {
    pub(super) fn run(self, context: &Context) -> Result<(), Error> {
        let policy = match &self.file {
            Some(file) if self.all_tenants => Some(policy::set_for_rounds(context, file)?),
            None if self.all_tenants => policy::read_for_rounds(context)?,
            Some(file) => Some(policy::set(context, file)?),
            None => policy::read(context)?,
        };
        match policy {
            Some(policy) if context.ui.is_json() => context.ui.print_object("policy", &policy),
            Some(policy) => context.ui.print_raw(policy.policy.as_bytes()),
            None if self.all_tenants => {
                context.note("the log of rounds has no witnesses; `souverain log policy FILE --all-tenants` sets them");
                Ok(())
            }
            None => {
                context
                    .note("this home has no witness policy; `souverain log policy FILE` sets one");
                Ok(())
            }
        }
    }
}

pub(super) fn cosign(context: &Context, all_tenants: bool) -> Result<(), Error> {
    let run = if all_tenants {
        cosign::run_for_rounds
    } else {
        cosign::run
    };
    let report = run(context, &mut |answer| {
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

pub(super) fn follow(context: &Context, options: &follow::Options) -> Result<(), Error> {
    let report = follow::run(context, options)?;
    let mut lines = vec![match &report.origin {
        Some(origin) => format!("{origin}  {} entries", report.size),
        None => "no round yet".to_owned(),
    }];
    lines.extend(report.peers.iter().map(|peer| format!("peer: {peer}")));
    lines.push(format!("key as a witness: {}", report.witness));
    context
        .ui
        .print_result("followed", &report, lines.join("\n"))
}
