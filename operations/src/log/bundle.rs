//! Writes log entries and their proofs to a file.

use std::{io::Write, path::PathBuf};

use protocol::text;
use serde::Serialize;
use snapshot::keys::Identities;
use tlog::OwnPolicy;

use super::log_option::LogOption;
use crate::{Error, Session, input::KeyOptions, output_file::OutputFile};

#[derive(Clone, Debug, clap::Args)]
#[non_exhaustive]
pub struct Options {
    /// File to create
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
    #[command(flatten)]
    pub log: LogOption,
    /// Begin with the entry of this number
    #[arg(long, value_name = "N", default_value_t = 0)]
    pub from: u64,
    /// End with the entry of this number [default: the latest entry]
    #[arg(long, value_name = "N")]
    pub to: Option<u64>,
    /// Disclose the details of this name, such as `source`, to everyone who has the file; can be repeated
    #[arg(long, value_name = "NAME")]
    pub disclose: Vec<String>,
    /// Include the encrypted details, which only the owner of the log and its auditors can decrypt
    #[arg(long)]
    pub details: bool,
    /// Include this witness policy (c2sp.org/tlog-policy) [default: that of the home, for its own log]
    #[arg(long, value_name = "FILE")]
    pub policy: Option<PathBuf>,
    /// Include this fork proof; can be repeated
    #[arg(long, value_name = "FILE")]
    pub fork: Vec<PathBuf>,
    #[command(flatten)]
    pub keys: KeyOptions,
}

impl Options {
    pub fn new(file: impl Into<PathBuf>) -> Self {
        Self {
            file: file.into(),
            log: LogOption::default(),
            from: 0,
            to: None,
            disclose: Vec::new(),
            details: false,
            policy: None,
            fork: Vec::new(),
            keys: KeyOptions::default(),
        }
    }
}

/// Bundle with the entries `from` to `to` of a log of `size` entries, and the number of its encrypted details.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Report {
    pub path: String,
    pub origin: String,
    pub from: u64,
    pub to: u64,
    pub size: u64,
    pub sealed: u64,
}

pub fn run(session: &Session, options: &Options) -> Result<Report, Error> {
    let reader = options.log.open(session)?;
    let keys = tlog::key_history(&reader)?;
    let home = session.open_home()?;
    let identities: Option<Identities> = match options.disclose.is_empty() {
        true => None,
        false => Some(options.keys.load(Some(&home), &session.reporter)?),
    };
    let read = |path: &PathBuf| {
        let text = std::fs::read(path).and_then(|bytes| Ok(text::decode(&bytes)?));
        let text = text.map_err(|cause| Error::cannot_read(path, &cause))?;
        Ok::<_, Error>(format!("{}\n", text.trim_end_matches('\n')))
    };
    let inclusions = tlog::Inclusions {
        home: options.log.is_own().then(|| home.path()),
        sealed: options.details,
        disclose: identities
            .as_ref()
            .map(|identities| (&options.disclose[..], identities)),
        policy: match &options.policy {
            Some(path) => Some(read(path)?),
            None if options.log.is_own() => {
                OwnPolicy::read_home(home.path())?.map(|policy| policy.text().to_owned())
            }
            None => None,
        },
        forks: options.fork.iter().map(read).collect::<Result<_, _>>()?,
    };
    let size = reader.head().size;
    let to = options.to.unwrap_or(size.saturating_sub(1));
    let mut file = OutputFile::create(&options.file)?;
    let sealed = tlog::write_bundle(&reader, options.from..=to, &inclusions, file.writer())?;
    file.writer().flush()?;
    file.publish()?;
    Ok(Report {
        path: options.file.display().to_string(),
        origin: keys.origin().to_string(),
        from: options.from,
        to,
        size,
        sealed,
    })
}
