//! `souverain log fork`: prints and verifies proofs that a log has two contradictory histories.

use std::path::PathBuf;

use operations::{
    Error,
    input::OrName,
    log::fork::{self, ProvenFork},
};
use protocol::log::fork::Signer;

use crate::context::Context;

/// Print the fork proofs in this home, or verify one
///
/// A fork proof contains two signed statements of one signer that cannot both be true. Only the public key of the signer is
/// needed to verify it. If the file proves nothing, the exit code is 3.
#[derive(Debug, Default, clap::Args)]
pub(crate) struct Args {
    /// Fork proof to verify; this needs no home
    #[arg(value_name = "FILE")]
    file: Option<PathBuf>,
    /// Require that this public key, or the peer with this name, signed both statements; can be repeated [default: accept any key, and print it]
    #[arg(long, value_name = "VKEY", requires = "file")]
    vkey: Vec<OrName<Signer>>,
}

impl Args {
    pub(super) fn run(self, context: &Context) -> Result<(), Error> {
        if let Some(file) = &self.file {
            return print(context, &fork::verify(context, file, &self.vkey)?);
        }
        let forks = fork::list(context)?;
        if forks.is_empty() {
            context.note("this home has no fork proofs");
        }
        forks.iter().try_for_each(|fork| {
            let against = match fork.accuses_log {
                true => "the log",
                false => "a former key or a witness",
            };
            let (origin, file) = (context.label(&fork.origin), fork.file.display());
            let text = format!("{origin}  {}  against {against}  {file}", fork.kind);
            context.ui.print_result("fork", fork, text)
        })
    }
}

pub(in crate::commands) fn print(context: &Context, proven: &ProvenFork) -> Result<(), Error> {
    let signers = proven.signers.join(" and ");
    let mut text = format!("{}: two histories, both signed by {signers}", proven.origin);
    if !proven.vouched {
        text.push_str("\npass `--vkey KEY` to check that this is the key of the log");
    }
    context.ui.print_result("fork", proven, text)
}
