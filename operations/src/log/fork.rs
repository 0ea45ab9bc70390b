//! `souverain log fork`: prints and verifies proofs that a log has two contradictory histories.

use std::path::{Path, PathBuf};

use operations::{
    Error,
    input::{OrName, read_signed},
};
use protocol::log::fork::{Evidence, FORK_SIZE_MAX, Signer, UnverifiedFork};
use serde::Serialize;

use super::known_logs::peer_key;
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

#[derive(Serialize)]
struct JsonStoredFork<'a> {
    origin: &'a str,
    kind: &'static str,
    accuses_log: bool,
    file: &'a Path,
}

#[derive(Serialize)]
struct JsonFork {
    origin: String,
    kind: &'static str,
    signers: Vec<String>,
    vouched: bool,
    /// Earlier name of `vouched`.
    trusted: bool,
}

impl Args {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        match &self.file {
            Some(file) => self.verify(context, file),
            None => list(context),
        }
    }

    pub(in crate::commands) fn verify(&self, context: &Context, path: &Path) -> Result<(), Error> {
        let text = read_signed(path, FORK_SIZE_MAX)?;
        let fork = UnverifiedFork::parse(&text)?;
        let signers = fork.signers_unverified().clone();
        let mut required = Vec::new();
        for given in &self.vkey {
            match given {
                OrName::Value(signer) => required.push(signer.clone()),
                OrName::Name(name) => {
                    required.push(Signer::Log(peer_key(context, name)?));
                    required.extend(context.named_peer(name)?.witness.map(Signer::Witness));
                }
            }
        }
        let known: &[Signer] = if self.vkey.is_empty() {
            &signers
        } else {
            &required
        };
        let fork = fork.verify(known)?;
        let mut signers: Vec<String> = signers.iter().map(Signer::to_string).collect();
        signers.dedup();
        let proven = JsonFork {
            origin: fork.origin().to_owned(),
            kind: kind(fork.evidence()),
            signers,
            vouched: !self.vkey.is_empty(),
            trusted: !self.vkey.is_empty(),
        };
        let signers = proven.signers.join(" and ");
        let mut text = format!("{}: two histories, both signed by {signers}", proven.origin);
        if !proven.vouched {
            text.push_str("\npass `--vkey KEY` to check that this is the key of the log");
        }
        context.ui.print_result("fork", &proven, text)
    }
}

fn list(context: &Context) -> Result<(), Error> {
    let home = context.open_home()?;
    let forks = tlog::stored_forks(home.path())?;
    if forks.is_empty() {
        context.note("this home has no fork proofs");
    }
    for fork in &forks {
        let unverified = fork.fork.evidence_unverified();
        let kept = JsonStoredFork {
            origin: fork.origin.as_str(),
            kind: kind(unverified),
            accuses_log: fork.accuses_log,
            file: &fork.path,
        };
        let against = if kept.accuses_log {
            "the log"
        } else {
            "a former key or a witness"
        };
        let text = format!(
            "{}  {}  against {against}  {}",
            context.label(kept.origin),
            kept.kind,
            kept.file.display()
        );
        context.ui.print_result("fork", &kept, text)?;
    }
    Ok(())
}

fn kind(evidence: &Evidence) -> &'static str {
    match evidence {
        Evidence::Entries(_) => "entries",
        Evidence::Roots(_) => "roots",
        Evidence::Growth { .. } => "growth",
    }
}
