//! `souverain log bundle`: writes entries and their proofs to a file.

use std::{io::Write, path::PathBuf};

use operations::{Error, input::KeyOptions, output_file::OutputFile};
use protocol::text;
use serde::Serialize;
use snapshot::keys::Identities;
use tlog::OwnPolicy;

use super::log_option::LogOption;
use crate::context::Context;

/// Write log entries and their proofs to a file, for an auditor
///
/// The file is a CAR with the entries, the signed checkpoint, proofs, and all entries that changed the keys of the log.
/// `souverain log verify FILE --vkey KEY` verifies it without a home or a network.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    souverain log bundle audit.car\n  \
    souverain log bundle audit.car --from 100 --to 199 --disclose source -i identity.txt")]
pub(crate) struct Args {
    /// File to create
    #[arg(value_name = "FILE")]
    file: PathBuf,
    #[command(flatten)]
    log: LogOption,
    /// Begin with the entry of this number
    #[arg(long, value_name = "N", default_value_t = 0)]
    from: u64,
    /// End with the entry of this number [default: the latest entry]
    #[arg(long, value_name = "N")]
    to: Option<u64>,
    /// Disclose the details of this name, such as `source`, to everyone who has the file; can be repeated
    #[arg(long, value_name = "NAME")]
    disclose: Vec<String>,
    /// Include the encrypted details, which only the owner of the log and its auditors can decrypt
    #[arg(long)]
    details: bool,
    /// Include this witness policy (c2sp.org/tlog-policy) [default: that of the home, for its own log]
    #[arg(long, value_name = "FILE")]
    policy: Option<PathBuf>,
    /// Include this fork proof; can be repeated
    #[arg(long, value_name = "FILE")]
    fork: Vec<PathBuf>,
    #[command(flatten)]
    keys: KeyOptions,
}

#[derive(Serialize)]
struct JsonBundle<'a> {
    path: &'a str,
    origin: String,
    from: u64,
    to: u64,
    size: u64,
    sealed: u64,
}

impl Args {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        let reader = self.log.open(context)?;
        let keys = tlog::key_history(&reader)?;
        let home = context.open_home()?;
        let identities: Option<Identities> = match self.disclose.is_empty() {
            true => None,
            false => Some(self.keys.load(Some(&home), &context.reporter)?),
        };
        let read = |path: &PathBuf| {
            let text = std::fs::read(path).and_then(|bytes| Ok(text::decode(&bytes)?));
            let text = text.map_err(|cause| Error::cannot_read(path, &cause))?;
            Ok::<_, Error>(format!("{}\n", text.trim_end_matches('\n')))
        };
        let inclusions = tlog::Inclusions {
            home: self.log.is_own().then(|| home.path()),
            sealed: self.details,
            disclose: identities
                .as_ref()
                .map(|identities| (&self.disclose[..], identities)),
            policy: match &self.policy {
                Some(path) => Some(read(path)?),
                None if self.log.is_own() => {
                    OwnPolicy::read_home(home.path())?.map(|policy| policy.text().to_owned())
                }
                None => None,
            },
            forks: self.fork.iter().map(read).collect::<Result<_, _>>()?,
        };
        let size = reader.head().size;
        let to = self.to.unwrap_or(size.saturating_sub(1));
        let mut file = OutputFile::create(&self.file)?;
        let sealed = tlog::write_bundle(&reader, self.from..=to, &inclusions, file.writer())?;
        file.writer().flush()?;
        file.publish()?;
        let path = self.file.display().to_string();
        let bundle = JsonBundle {
            path: &path,
            origin: keys.origin().to_string(),
            from: self.from,
            to,
            size,
            sealed,
        };
        context.ui.print_result("bundle", &bundle, &path)
    }
}
