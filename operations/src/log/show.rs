//! `souverain log show`: prints the entries of a log.

use std::{collections::BTreeMap, ops::Range, path::PathBuf, time::Duration};

use cid::Cid;
use data_encoding::HEXLOWER;
use operations::{
    Error,
    input::{KeyOptions, SnapshotRef},
    text::Printable,
};
use protocol::log::entry::{EntryFields, UnverifiedEntry};
use serde::Serialize;
use store::log::LogReader;

use super::{
    details::{DetailTexts, DetailsReader},
    log_option::LogOption,
    show_file::show_file,
};
use crate::context::Context;

/// Number of entries that are read at once.
const BATCH_LEN: u64 = 256;
/// Interval for checking for new entries with `--follow`.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Print the entries of a log, oldest first
///
/// For a file of `souverain log prove` or `souverain log bundle`, prints the entries in it with their disclosed details, and
/// what the file proves.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Proof or bundle to print instead of a log
    #[arg(value_name = "FILE", conflicts_with_all = ["origin", "action", "outcome", "about", "from", "to", "follow"])]
    file: Option<PathBuf>,
    #[command(flatten)]
    log: LogOption,
    /// Print only entries of this action, such as `export`, or with this prefix, such as `key.`; can be repeated
    #[arg(long, value_name = "ACTION")]
    action: Vec<String>,
    /// Print only entries with this outcome: ok, failed or refused
    #[arg(long, value_name = "OUTCOME")]
    outcome: Option<String>,
    /// Print only entries about this CID or snapshot
    #[arg(long, value_name = "CID")]
    about: Option<SnapshotRef>,
    /// Begin with the entry of this number
    #[arg(long, value_name = "N", default_value_t = 0)]
    from: u64,
    /// End with the entry of this number [default: the latest entry]
    #[arg(long, value_name = "N")]
    to: Option<u64>,
    /// Decrypt and print the details of the home's own entries, or of those in a bundle
    #[arg(long)]
    details: bool,
    #[command(flatten)]
    keys: KeyOptions,
    /// Keep running and print new entries as they are added
    #[arg(long, conflicts_with = "to")]
    follow: bool,
}

#[derive(Serialize)]
struct JsonEntry<'a> {
    seq: u64,
    cid: String,
    time: String,
    session: String,
    actor: &'a str,
    action: &'a str,
    known: bool,
    outcome: String,
    subject: Vec<String>,
    commit: BTreeMap<&'a str, String>,
    sealed: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    details: Option<DetailTexts>,
}

impl Args {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        if let Some(file) = &self.file {
            return show_file(context, file, self.details.then_some(&self.keys));
        }
        let mut reader = self.log.open(context)?;
        // Check at least the keys and the checkpoint before printing anything.
        tlog::key_history(&reader)?;
        let about = match &self.about {
            Some(snapshot) => Some(snapshot.root(|| context.open_store_to_read("log show"))?),
            None => None,
        };
        let mut details = match self.details {
            true => Some(DetailsReader::of_home(context, &self.keys)?),
            false => None,
        };
        let mut next = self.from;
        loop {
            let size = reader.head().size;
            let end = self.to.map_or(size, |to| to.saturating_add(1).min(size));
            while next < end {
                let last = end.min(next + BATCH_LEN);
                self.show(
                    context,
                    &reader,
                    details.as_mut(),
                    about.as_ref(),
                    next..last,
                )?;
                next = last;
                context.stop_if_interrupted()?;
            }
            if !self.follow {
                return details.map_or(Ok(()), DetailsReader::finish);
            }
            std::thread::sleep(POLL_INTERVAL);
            if context.stop_if_interrupted().is_err() {
                return Ok(());
            }
            reader.refresh()?;
        }
    }

    fn show(
        &self,
        context: &Context,
        reader: &LogReader,
        mut details: Option<&mut DetailsReader<'_>>,
        about: Option<&Cid>,
        wanted: Range<u64>,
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
                print_entry(context, fields, opened, entry.cid().to_string())?;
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

/// Prints an entry in one line, and its details below.
pub(super) fn print_entry(
    context: &Context,
    fields: &EntryFields,
    details: Option<DetailTexts>,
    cid: String,
) -> Result<(), Error> {
    let time = i64::try_from(fields.time_ms).ok();
    let time = time.and_then(|ms| jiff::Timestamp::from_millisecond(ms).ok());
    let time = time.map_or_else(
        || fields.time_ms.to_string(),
        |time| time.strftime("%Y-%m-%dT%H:%M:%S%.3fZ").to_string(),
    );
    let commit = fields.commit.iter();
    let shown = JsonEntry {
        seq: fields.seq,
        cid,
        time,
        session: fields.session.to_string(),
        actor: &fields.actor,
        action: fields.action.as_str(),
        known: fields.action.is_known(),
        outcome: fields.outcome.to_string(),
        subject: fields.subject.iter().map(ToString::to_string).collect(),
        commit: commit
            .map(|(name, hash)| (name.as_str(), HEXLOWER.encode(hash)))
            .collect(),
        sealed: fields.sealed.map(|cid| cid.to_string()),
        details,
    };
    let mut text = format!(
        "{}  {}  {}{}",
        shown.seq,
        shown.time,
        Printable(shown.action),
        match fields.outcome {
            protocol::log::entry::Outcome::Ok => String::new(),
            other => format!("  {other}"),
        }
    );
    for cid in &shown.subject {
        text.push_str(&format!("  {cid}"));
    }
    if fields.actor.starts_with("token") {
        text.push_str(&format!("  by {}", fields.actor));
    }
    for (name, value) in shown.details.iter().flatten() {
        for line in value.lines() {
            text.push_str(&format!(
                "\n    {}: {}",
                Printable(name),
                context.label(line)
            ));
        }
    }
    context.ui.print_result("entry", &shown, text)
}
