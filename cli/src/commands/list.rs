//! `souverain list`: lists the snapshots of the home.

use std::io::{self, IsTerminal};

use jiff::{SignedDuration, Timestamp, tz::TimeZone};
use operations::{
    Error, list,
    text::{Printable, Size, local_time, short_cid, tag_list},
};
use serde::Serialize;
use snapshot::{catalog::ListedSnapshot, clock};

use crate::context::Context;

/// List the snapshots in this home or at a holder, oldest first
///
/// On a terminal, each line has the start of the CID, the time of the export and its age, the size of the data, the encrypted
/// bytes that the export added, the sources and the tags. Elsewhere, each line begins with the whole CID. For snapshots from
/// other nodes that no key of this home decrypts, the time is that of their arrival. A snapshot is partial if only some of its
/// streams were pulled: `souverain pull CID` fetches the rest.
#[derive(Debug, clap::Args)]
#[command(
    after_help = "Commands accept these names of snapshots in this home:\n  \
    bafybei…       the CID, or at least its first 8 characters; `bafybei` can be left out\n  \
    TAG            the newest snapshot with this tag\n  \
    latest         the newest snapshot, except one that undoes a put-back\n  \
    latest:SOURCE  the newest snapshot of a source, given by its name or location\n  \
    latest~2       the second snapshot before the newest; also latest:SOURCE~2"
)]
pub(crate) struct Args {
    #[command(flatten)]
    options: list::Options,
}

#[derive(Serialize)]
struct JsonSnapshot<'a> {
    cid: String,
    created: &'a str,
    mode: String,
    bytes: u64,
    /// Encrypted bytes that the export added to the home.
    written: Option<u64>,
    segments: u64,
    sources: &'a [String],
    tags: &'a [String],
    partial: bool,
}

impl Args {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        let list::Report {
            snapshots, labels, ..
        } = list::run(context, &self.options)?;
        let (now, zone) = (clock::now(), TimeZone::system());
        let is_terminal = io::stdout().is_terminal();
        for listed in &snapshots {
            let record = &listed.record;
            let sources = labels.of(record).join(", ");
            let text = match is_terminal {
                true => terminal_line(listed, &sources, now, &zone),
                false => complete_line(listed, &sources),
            };
            let object = JsonSnapshot {
                cid: listed.root.to_string(),
                created: &record.created,
                mode: record.mode.to_string(),
                bytes: record.bytes,
                written: record.written,
                segments: record.segments,
                sources: &record.sources,
                tags: &record.tags,
                partial: record.is_partial,
            };
            context.ui.print_result("snapshot", &object, text)?;
        }
        Ok(())
    }
}

/// Formats a line for scripts, which begins with the whole CID.
fn complete_line(listed: &ListedSnapshot, sources: &str) -> String {
    let record = &listed.record;
    let size = match record.data_size() {
        _ if record.is_partial => format!("partial, {} segments", record.segments),
        None => format!("{} segments", record.segments),
        Some(bytes) => Size(bytes).to_string(),
    };
    let line = format!(
        "{}  {}  {}  {size}  {}",
        listed.root,
        record.created,
        record.mode,
        Printable(sources)
    );
    with_tags(line, &record.tags)
}

/// Formats a short line with aligned columns.
fn terminal_line(
    listed: &ListedSnapshot,
    sources: &str,
    now: Timestamp,
    zone: &TimeZone,
) -> String {
    let record = &listed.record;
    let (time, age) = match record.created.parse() {
        Ok(time) => (local_time(time, zone), age(now.duration_since(time))),
        Err(_) => ("unknown time".to_owned(), String::new()),
    };
    let size = |bytes: Option<u64>| bytes.map_or("?".to_owned(), |bytes| Size(bytes).to_string());
    let line = format!(
        "{}  {time:16}  {age:>7}  {:>10}  {:>11}  {}",
        short_cid(&listed.root),
        match record.is_partial {
            true => "partial".to_owned(),
            false => size(record.data_size()),
        },
        format!("+{}", size(record.written)),
        Printable(sources)
    );
    with_tags(line, &record.tags)
}

fn with_tags(line: String, tags: &[String]) -> String {
    match tag_list(tags) {
        Some(tags) => format!("{line}  {tags}"),
        None => line.trim_end().to_owned(),
    }
}

/// Formats an age in its largest unit. Times in the future have the age 0.
fn age(age: SignedDuration) -> String {
    let minutes = age.as_mins().max(0);
    match (minutes / 60, minutes / (24 * 60)) {
        (0, _) => format!("{minutes} min"),
        (hours, 0 | 1) => format!("{hours} h"),
        (_, days) => format!("{days} d"),
    }
}

#[cfg(test)]
mod tests {
    use cid::Cid;
    use protocol::capsule::Mode;
    use snapshot::catalog::SnapshotRecord;

    use super::*;

    #[test]
    fn terminal_lines_have_the_local_time_and_the_age() {
        let root = "bafybeigdyrzt5sfp7udm7hu76uh7y26nf3efuylqabf3oclgtqy55fbzdi";
        let root: Cid = root.parse().expect("a CID");
        let mut record = SnapshotRecord {
            created: "2026-12-22T23:30:00Z".to_owned(),
            mode: Mode::Portable,
            epoch: 1,
            bytes: 5 << 20,
            written: Some(700),
            segments: 3,
            sources: Vec::new(),
            source_ids: Vec::new(),
            tags: vec!["monthly".to_owned()],
            is_partial: false,
        };
        let now = "2026-12-24T12:00:00Z".parse().expect("a time");
        let zone = TimeZone::fixed(jiff::tz::offset(1));
        let line = |record: &SnapshotRecord| {
            let listed = ListedSnapshot::new(root, record.clone(), 1);
            terminal_line(&listed, "notes, shop", now, &zone)
        };
        assert_eq!(
            line(&record),
            "bafybeigdyrzt5sf  2026-12-23 00:30     36 h    5.00 MiB       +700 B  notes, shop  tags: monthly"
        );
        (record.epoch, record.bytes, record.written) = (0, 0, None);
        assert!(line(&record).contains("     36 h           ?           +?  notes"));
    }

    #[test]
    fn ages_have_one_unit() {
        for (minutes, expected) in [
            (-5, "0 min"),
            (59, "59 min"),
            (60, "1 h"),
            (47 * 60, "47 h"),
            (48 * 60, "2 d"),
            (400 * 24 * 60, "400 d"),
        ] {
            assert_eq!(age(SignedDuration::from_mins(minutes)), expected);
        }
    }
}
