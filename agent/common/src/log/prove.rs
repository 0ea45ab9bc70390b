//! Proves that an entry is in a log.

use std::{io::Write, path::PathBuf};

use serde::Serialize;

use super::log_option::LogOption;
use crate::{Error, Session, input::SnapshotRef, output_file::OutputFile, settings::text};

#[derive(Clone, Debug, clap::Args, serde::Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub struct Options {
    /// Number of the entry, or a snapshot for the latest entry about it
    #[arg(value_name = "CID|SEQ")]
    #[serde(deserialize_with = "text::one")]
    pub entry: EntryRef,
    /// With a CID: prove its latest entry with this action, such as `export`
    #[arg(long, value_name = "ACTION")]
    pub action: Option<String>,
    /// Write to this new file instead of standard output
    #[arg(short, long, value_name = "FILE")]
    pub output: Option<PathBuf>,
    #[command(flatten)]
    #[serde(default)]
    pub log: LogOption,
}

impl Options {
    pub fn new(entry: EntryRef) -> Self {
        Self {
            entry,
            action: None,
            output: None,
            log: LogOption::default(),
        }
    }
}

/// Entry of a log: by its number, or the latest one about a snapshot.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum EntryRef {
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

#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Report {
    pub seq: u64,
    pub path: Option<String>,
    /// Text in the format c2sp.org/tlog-proof@v1.
    pub proof: String,
}

pub fn run(session: &Session, options: &Options) -> Result<Report, Error> {
    let reader = options.log.open(session)?;
    let seq = match &options.entry {
        EntryRef::Number(seq) => *seq,
        EntryRef::Snapshot(snapshot) => {
            let cid = snapshot.root(|| session.open_store_to_read("log prove"))?;
            tlog::find(&reader, &cid, options.action.as_deref())?
        }
    };
    let proof = tlog::prove_entry(&reader, seq)?.to_string();
    let path = options
        .output
        .as_ref()
        .map(|path| path.display().to_string());
    if let Some(output) = &options.output {
        let mut file = OutputFile::create(output)?;
        file.writer().write_all(proof.as_bytes())?;
        file.publish()?;
    }
    Ok(Report { seq, path, proof })
}
