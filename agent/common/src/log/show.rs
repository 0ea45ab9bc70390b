//! Lists the entries of a log, of a proof or of a bundle.

use std::{ops::Range, path::PathBuf, time::Duration};

use cid::Cid;
use protocol::log::entry::{EntryFields, UnverifiedEntry};
use store::log::LogReader;

use super::{Entry, LogOption, OnEntry, details::DetailsReader, show_file::show_file};
use crate::{
    Error, Session,
    input::{KeyOptions, SnapshotRef},
};

/// Number of entries that are read at once.
const BATCH_LEN: u64 = 256;
/// Interval for checking for new entries with `--follow`.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

#[derive(Clone, Debug, Default, clap::Args)]
#[non_exhaustive]
pub struct Options {
    /// Proof or bundle to print instead of a log
    #[arg(value_name = "FILE", conflicts_with_all = ["origin", "all_tenants", "action", "outcome", "about", "from", "to", "follow"])]
    pub file: Option<PathBuf>,
    #[command(flatten)]
    pub log: LogOption,
    /// Print only entries of this action, such as `export`, or with this prefix, such as `key.`; can be repeated
    #[arg(long, value_name = "ACTION")]
    pub action: Vec<String>,
    /// Print only entries with this outcome: ok, failed or refused
    #[arg(long, value_name = "OUTCOME")]
    pub outcome: Option<String>,
    /// Print only entries about this CID or snapshot
    #[arg(long, value_name = "CID")]
    pub about: Option<SnapshotRef>,
    /// Begin with the entry of this number
    #[arg(long, value_name = "N", default_value_t = 0)]
    pub from: u64,
    /// End with the entry of this number [default: the latest entry]
    #[arg(long, value_name = "N")]
    pub to: Option<u64>,
    /// Decrypt and print the details of the home's own entries, or of those in a bundle
    #[arg(long)]
    pub details: bool,
    #[command(flatten)]
    pub keys: KeyOptions,
    /// Keep running and print new entries as they are added
    #[arg(long, conflicts_with = "to")]
    pub follow: bool,
}

/// Passes the chosen entries to `on_entry`, oldest first. Of a log in the home, this verifies only the keys and the checkpoint.
pub fn run(session: &Session, options: &Options, on_entry: OnEntry<'_>) -> Result<(), Error> {
    if let Some(file) = &options.file {
        return show_file(
            session,
            file,
            options.details.then_some(&options.keys),
            on_entry,
        );
    }
    let mut reader = options.log.open(session)?;
    // Check at least the keys and the checkpoint before printing anything.
    tlog::key_history(&reader)?;
    let about = match &options.about {
        Some(snapshot) => Some(snapshot.root(|| session.open_store_to_read("log show"))?),
        None => None,
    };
    let mut details = match options.details {
        true => Some(DetailsReader::of_home(session, &options.keys)?),
        false => None,
    };
    let mut next = options.from;
    loop {
        let size = reader.head().size;
        let end = options.to.map_or(size, |to| to.saturating_add(1).min(size));
        while next < end {
            let last = end.min(next + BATCH_LEN);
            options.show(
                &reader,
                details.as_mut(),
                about.as_ref(),
                next..last,
                on_entry,
            )?;
            next = last;
            session.stop_if_interrupted()?;
        }
        if !options.follow {
            return details.map_or(Ok(()), DetailsReader::finish);
        }
        std::thread::sleep(POLL_INTERVAL);
        if session.stop_if_interrupted().is_err() {
            return Ok(());
        }
        reader.refresh()?;
    }
}

impl Options {
    fn show(
        &self,
        reader: &LogReader,
        mut details: Option<&mut DetailsReader<'_>>,
        about: Option<&Cid>,
        wanted: Range<u64>,
        on_entry: OnEntry<'_>,
    ) -> Result<(), Error> {
        for (index, bytes) in wanted.clone().zip(reader.entries(wanted)?) {
            let entry = UnverifiedEntry::parse(&bytes)
                .map_err(|reason| tlog::LogError::Entry { index, reason })?;
            let fields = entry.fields_unverified();
            if self.is_wanted(fields) && about.is_none_or(|cid| fields.subject.contains(cid)) {
                let opened = match &mut details {
                    Some(details) => details.read(fields)?,
                    None => None,
                };
                on_entry(&Entry::new(fields, opened, &entry.cid()))?;
            }
        }
        Ok(())
    }

    fn is_wanted(&self, fields: &EntryFields) -> bool {
        let action = fields.action.as_str();
        let is = |wanted: &String| {
            action == wanted || wanted.ends_with('.') && action.starts_with(wanted.as_str())
        };
        let outcome = fields.outcome.to_string();
        (self.action.is_empty() || self.action.iter().any(is))
            && self
                .outcome
                .as_ref()
                .is_none_or(|wanted| *wanted == outcome)
    }
}
