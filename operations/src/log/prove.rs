//! `souverain log prove`: writes a proof that an entry is in the log.

use std::{io::Write, path::PathBuf};

use operations::{Error, input::SnapshotRef, output_file::OutputFile};
use serde::Serialize;

use super::log_option::LogOption;
use crate::context::Context;

/// Write a proof that an entry is in the log
///
/// The proof (c2sp.org/tlog-proof@v1) contains the entry, its hash path to the root of the log, and the signed checkpoint.
/// `souverain log verify FILE --vkey KEY` verifies it without a home or a network.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Number of the entry, or a snapshot for the latest entry about it
    #[arg(value_name = "CID|SEQ")]
    entry: EntryRef,
    /// With a CID: prove its latest entry with this action, such as `export`
    #[arg(long, value_name = "ACTION")]
    action: Option<String>,
    /// Write to this new file instead of standard output
    #[arg(short, long, value_name = "FILE")]
    output: Option<PathBuf>,
    #[command(flatten)]
    log: LogOption,
}

#[derive(Clone, Debug)]
enum EntryRef {
    Number(u64),
    Snapshot(SnapshotRef),
}

impl std::str::FromStr for EntryRef {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let seq = text.parse().map(Self::Number).ok();
        let snapshot = || text.parse().map(Self::Snapshot).ok();
        seq.or_else(snapshot)
            .ok_or("neither a number nor the name of a snapshot")
    }
}

#[derive(Serialize)]
struct JsonProof<'a> {
    seq: u64,
    path: Option<String>,
    proof: &'a str,
}

impl Args {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        let reader = self.log.open(context)?;
        let seq = match self.entry {
            EntryRef::Number(seq) => seq,
            EntryRef::Snapshot(snapshot) => {
                let cid = snapshot.root(|| context.open_store_to_read("log prove"))?;
                tlog::find(&reader, &cid, self.action.as_deref())?
            }
        };
        let proof = tlog::prove_entry(&reader, seq)?.to_string();
        let path = self.output.as_ref().map(|path| path.display().to_string());
        if let Some(output) = &self.output {
            let mut file = OutputFile::create(output)?;
            file.writer().write_all(proof.as_bytes())?;
            file.publish()?;
        }
        let object = JsonProof {
            seq,
            path: path.clone(),
            proof: &proof,
        };
        match path {
            _ if context.ui.is_json() => context.ui.print_object("proof", &object),
            Some(path) => context.ui.print_result("proof", &object, path),
            None => context.ui.print_raw(proof.as_bytes()),
        }
    }
}
