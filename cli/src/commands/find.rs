//! `souverain find`: searches all snapshots for files.

use jiff::tz::TimeZone;
use operations::{
    Error, find, ls,
    text::{Printable, Size, file_time, iso_time, local_time, short_cid},
};
use serde::Serialize;
use snapshot::{catalog::ListedSnapshot, contents::FileVersion, disk::names::name_text};

use crate::{context::Context, output::Lines};

/// Search all snapshots for files, and list the versions of each
///
/// Prints a line for each content that a file had: its kind, size, time and name, and the first and the last snapshot that
/// contain it. `souverain import CID --path NAME` restores it. If nothing matches, the exit code is 1.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    souverain find contract.txt\n  \
    souverain find 'uploads/42/**/*.pdf'")]
pub(crate) struct Args {
    #[command(flatten)]
    options: find::Options,
}

#[derive(Serialize)]
struct JsonVersion<'a> {
    name: &'a str,
    kind: &'static str,
    bytes: u64,
    modified: String,
    hash: Option<String>,
    first: JsonSnapshot<'a>,
    last: JsonSnapshot<'a>,
}

#[derive(Serialize)]
struct JsonSnapshot<'a> {
    cid: String,
    created: &'a str,
}

impl<'a> JsonSnapshot<'a> {
    fn new(listed: &'a ListedSnapshot) -> Self {
        Self {
            cid: listed.root.to_string(),
            created: &listed.record.created,
        }
    }
}

impl Args {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        find::run(context, &self.options, &mut |found| {
            let mut lines = Lines::new(&context.ui);
            for version in found.versions {
                print(&mut lines, version, found.snapshots)?;
            }
            lines.finish()
        })
    }
}

fn print(
    lines: &mut Lines<'_>,
    version: &FileVersion,
    snapshots: &[ListedSnapshot],
) -> Result<(), Error> {
    let (name, entry) = (name_text(&version.name), &version.entry);
    // The root of the only tree has no name.
    let name = if name.is_empty() { ".".into() } else { name };
    let (first, last) = (&snapshots[version.first], &snapshots[version.last]);
    let (letter, kind) = ls::kind(entry.kind);
    let object = JsonVersion {
        name: &name,
        kind,
        bytes: entry.size,
        modified: iso_time(entry.seconds, entry.nanos),
        hash: entry.hash.map(|hash| blake3::Hash::from(hash).to_string()),
        first: JsonSnapshot::new(first),
        last: JsonSnapshot::new(last),
    };
    let within = match version.first == version.last {
        true => format!("in {}", snapshot_name(first)),
        false => format!("from {} to {}", snapshot_name(first), snapshot_name(last)),
    };
    let (size, time) = (Size(entry.size).to_string(), file_time(entry.seconds));
    let text = format_args!(
        "{letter} {size:>10}  {time:16}  {}  {within}",
        Printable(&name)
    );
    lines.print("version", &object, text)
}

/// Returns the start of the CID, and the time.
fn snapshot_name(listed: &ListedSnapshot) -> String {
    let cid = short_cid(&listed.root);
    match listed.record.created.parse() {
        Ok(created) => format!("{cid} ({})", local_time(created, &TimeZone::system())),
        Err(_) => cid,
    }
}
