//! `souverain find`: searches all snapshots for files.

use jiff::tz::TimeZone;
use operations::{
    Error,
    input::{KeyOptions, path_pattern},
    text::{Printable, Size, file_time, iso_time, local_time, short_cid},
};
use serde::Serialize;
use snapshot::{
    access,
    catalog::{self, ListedSnapshot},
    contents::{self, FileVersion, PathPattern, Search},
    disk::names::name_text,
    import::{self, Selection},
    open,
};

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
    /// Name or glob; without a slash, it matches in every directory. Can begin with the name or the absolute path of the source
    #[arg(value_name = "PATTERN", value_parser = path_pattern())]
    pattern: PathPattern,
    #[command(flatten)]
    keys: KeyOptions,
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
        let store = context.open_store_to_read("find")?;
        let identities = self
            .keys
            .load(context.open_home_if_any()?.as_ref(), &context.reporter)?;
        let snapshots = catalog::listed(&store)?;
        let (mut search, mut unreadable) = (Search::new(&self.pattern), 0);
        let mut newest = None;
        for (number, listed) in snapshots.iter().enumerate() {
            let _held = store.hold(&listed.root);
            let kept = access::kept_capsule(&store, &listed.root)?;
            let Ok(snapshot) = open::open(&store, &listed.root, &identities, kept) else {
                unreadable += 1;
                continue;
            };
            let trees = import::select(&snapshot, &Selection::default())?;
            let trees = contents::trees(&trees);
            let ids = listed.record.source_ids.iter();
            let locations = ids.map(|id| catalog::source_location(&store, id));
            let locations: Vec<_> = locations.collect::<Result<_, _>>()?;
            let progress = &context.progress;
            search.add(&store, &snapshot, &trees, &locations, number, progress)?;
            newest = Some(snapshot);
        }
        let (mut lines, versions) = (Lines::new(&context.ui), search.finish());
        for version in &versions {
            print(&mut lines, version, &snapshots)?;
        }
        lines.finish()?;
        if unreadable > 0 {
            context.ui.warn(format!(
                "{unreadable} of {} snapshots cannot be decrypted with these keys, or are damaged",
                snapshots.len()
            ))?;
        }
        if versions.is_empty() {
            let message = format!("no file in the snapshots matches {}", self.pattern);
            let mut hint = "`souverain ls` lists the files of a snapshot".to_owned();
            if let Some(snapshot) = &newest {
                let trees = contents::trees(&import::select(snapshot, &Selection::default())?);
                let missed =
                    contents::no_match(&store, snapshot, &trees, &self.pattern, &context.progress);
                if let contents::ContentsError::NoMatch {
                    nearest: Some(name),
                    ..
                } = missed
                {
                    hint = format!(
                        "the nearest name in the newest snapshot is {}; {hint}",
                        Printable(&name)
                    );
                }
            }
            return Err(Error::failed(message).with_hint(hint));
        }
        Ok(())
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
    let (letter, kind) = super::ls::kind(entry.kind);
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
