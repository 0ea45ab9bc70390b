//! Compares two snapshots: their streams, files and rows.

use protocol::{manifest::StreamKind, paths::PathEntry};
use snapshot::{
    blocks::Blocks,
    diff::{self, RowDiff, StreamChange, StreamDiff, Table, Tree},
    open::OpenSnapshot,
};

use crate::{
    Error, Session,
    input::{KeyOptions, SnapshotRef},
    place::PlaceOptions,
    session::resolve_and_hold,
};

#[derive(Clone, Debug, clap::Args)]
#[non_exhaustive]
pub struct Options {
    /// Earlier snapshot (see `souverain list --help`)
    #[arg(value_name = "OLD_CID")]
    pub before: SnapshotRef,
    /// Later snapshot (see `souverain list --help`)
    #[arg(value_name = "NEW_CID")]
    pub after: SnapshotRef,
    #[command(flatten)]
    pub keys: KeyOptions,
    #[command(flatten)]
    pub place: PlaceOptions,
}

impl Options {
    pub fn new(before: SnapshotRef, after: SnapshotRef) -> Self {
        Self {
            before,
            after,
            keys: KeyOptions::default(),
            place: PlaceOptions::default(),
        }
    }
}

/// Result of a part of the comparison. Files and rows follow their stream.
#[non_exhaustive]
pub enum Event<'a> {
    /// Any stream, also one that is the same in both snapshots.
    Stream(&'a StreamDiff<'a>),
    /// A file that differs, as it is before and after.
    File(&'a StreamDiff<'a>, [Option<&'a PathEntry>; 2]),
    Rows(&'a StreamDiff<'a>, RowDiff),
}

/// Numbers of all streams, and of those that are the same.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Report {
    pub count: usize,
    pub equal: usize,
}

pub fn run(
    session: &Session,
    options: &Options,
    on_event: &mut dyn FnMut(Event<'_>) -> Result<(), Error>,
) -> Result<Report, Error> {
    if let Some(place) = options.place.open(session, &options.keys)? {
        return place.logged(session, "diff", || {
            let before = place.resolve(session, &options.before)?;
            let after = place.resolve(session, &options.after)?;
            let opened = [place.open(&before)?, place.open(&after)?];
            compare(session, &place.blocks(&[before, after]), &opened, on_event)
        });
    }
    session.describe_with_named_keys(&options.keys);
    let store = session.open_store_to_read("diff")?;
    let mut opened = Vec::with_capacity(2);
    let mut held = Vec::with_capacity(2);
    for reference in [&options.before, &options.after] {
        let (root, in_use) = resolve_and_hold(reference, &store)?;
        held.push(in_use);
        opened.push(session.open_snapshot(&store, &root, &options.keys)?);
    }
    compare(session, &store, &opened, on_event)
}

fn compare(
    session: &Session,
    blocks: &dyn Blocks,
    opened: &[OpenSnapshot],
    on_event: &mut dyn FnMut(Event<'_>) -> Result<(), Error>,
) -> Result<Report, Error> {
    let bar = session.step("comparing");
    let differences = diff::diff(blocks, &opened[0], &opened[1], &session.progress)?;
    drop(bar);
    session.stop_if_interrupted()?;
    let equal = differences
        .iter()
        .filter(|d| d.change == StreamChange::Same)
        .count();
    for diff in &differences {
        on_event(Event::Stream(diff))?;
        if let [Some(old), Some(new)] = diff.streams
            && diff.change == StreamChange::Changed
        {
            let sides = [(&opened[0], old), (&opened[1], new)];
            match old.meta.kind {
                StreamKind::Tree => {
                    let trees = sides.map(|(snapshot, stream)| Tree { snapshot, stream });
                    diff::diff_files(blocks, trees, &session.progress, |before, after| {
                        on_event(Event::File(diff, [before, after]))
                    })?;
                }
                StreamKind::Table => {
                    let tables = sides.map(|(snapshot, stream)| Table { snapshot, stream });
                    let rows = diff::diff_rows(blocks, tables, &session.progress)?;
                    on_event(Event::Rows(diff, rows))?;
                }
                StreamKind::Before | StreamKind::After => {}
            }
        }
    }
    let count = differences.len();
    Ok(Report { count, equal })
}
