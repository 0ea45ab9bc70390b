//! Compares two snapshots: their streams, files and rows.

pub mod remains;
mod rows;

use cid::Cid;
use protocol::{block::UnverifiedBlock, manifest::StreamKind, paths::PathEntry};
use snapshot::{
    blocks::{Blocks, BlocksError},
    diff::{self, RowDiff, StreamChange, StreamDiff, Tree},
    open::OpenSnapshot,
};

use self::rows::RowCounter;
use crate::{
    Error, Session,
    erasures::ErasureOptions,
    input::{KeyOptions, SnapshotInput},
    place::PlaceOptions,
};

#[derive(Clone, Debug, clap::Args)]
#[non_exhaustive]
pub struct Options {
    /// Earlier snapshot (see `souverain list --help`), a CAR file, or a download of the portal
    #[arg(value_name = "OLD")]
    pub before: SnapshotInput,
    /// Later snapshot, CAR file or download
    #[arg(value_name = "NEW")]
    pub after: SnapshotInput,
    #[command(flatten)]
    pub keys: KeyOptions,
    #[command(flatten)]
    pub place: PlaceOptions,
    #[command(flatten)]
    pub erasures: ErasureOptions,
}

impl Options {
    pub fn new(before: impl Into<SnapshotInput>, after: impl Into<SnapshotInput>) -> Self {
        Self {
            before: before.into(),
            after: after.into(),
            keys: KeyOptions::default(),
            place: PlaceOptions::default(),
            erasures: ErasureOptions::default(),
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

/// Compares two snapshots without their erased persons. Files need no home.
pub fn run(
    session: &Session,
    options: &Options,
    on_event: &mut dyn FnMut(Event<'_>) -> Result<(), Error>,
) -> Result<Report, Error> {
    options.erasures.check()?;
    let keys = &options.keys;
    let erase = |blocks: [&dyn Blocks; 2], opened: &[OpenSnapshot; 2]| {
        let erasures = options.erasures.load(session, keys)?;
        erasures.mandatory().apply_to_both(session, blocks, opened)
    };
    if let Some(place) = options.place.open(session, keys)? {
        return place.logged(session, "diff", || {
            let before = place.resolve(session, options.before.at_holder()?)?;
            let after = place.resolve(session, options.after.at_holder()?)?;
            let opened = [place.open(&before)?, place.open(&after)?];
            let blocks = place.blocks(&[before, after]);
            erase([&blocks, &blocks], &opened)?;
            compare(session, &blocks, &opened, on_event)
        });
    }
    session.describe_with_named_keys(keys);
    let before = session.hold_blocks(&options.before, keys, "diff")?;
    let after = session.hold_blocks(&options.after, keys, "diff")?;
    let blocks = [&*before.blocks, &*after.blocks];
    let opened = [
        session.open_snapshot(blocks[0], &before.root, keys)?,
        session.open_snapshot(blocks[1], &after.root, keys)?,
    ];
    erase(blocks, &opened)?;
    compare(session, &BothBlocks(blocks), &opened, on_event)
}

/// Blocks of both snapshots. A CID names the same bytes in either.
#[derive(Debug)]
struct BothBlocks<'a>([&'a dyn Blocks; 2]);

impl Blocks for BothBlocks<'_> {
    fn block(&self, cid: &Cid) -> Result<Option<UnverifiedBlock>, BlocksError> {
        match self.0[0].block(cid)? {
            None => self.0[1].block(cid),
            found => Ok(found),
        }
    }
}

fn compare(
    session: &Session,
    blocks: &dyn Blocks,
    opened: &[OpenSnapshot; 2],
    on_event: &mut dyn FnMut(Event<'_>) -> Result<(), Error>,
) -> Result<Report, Error> {
    let bar = session.step("comparing");
    let differences = diff::diff(blocks, &opened[0], &opened[1], &session.progress)?;
    drop(bar);
    session.stop_if_interrupted()?;
    let mut report = Report {
        count: differences.len(),
        equal: 0,
    };
    let mut counter = RowCounter::new(session, blocks, opened);
    let [first, second] = opened.each_ref().map(|one| &one.manifest.snapshot.session);
    let older = usize::from(second < first);
    // An erasure names only the files that a pattern found, so any other that is gone since may be the person's too.
    let mut streams = opened[older].manifest.streams.iter();
    let has_erased_rows = streams.any(|stream| opened[older].erased_rows(stream) > 0);
    let mut unnamed = 0_u64;
    for mut diff in differences {
        let rows = compare_rows(&mut counter, opened, &mut diff)?;
        report.equal += usize::from(diff.change == StreamChange::Same);
        on_event(Event::Stream(&diff))?;
        if let Some(rows) = rows {
            on_event(Event::Rows(&diff, rows))?;
        } else if let [Some(old), Some(new)] = diff.streams
            && diff.change == StreamChange::Changed
            && old.meta.kind == StreamKind::Tree
        {
            let trees = [(&opened[0], old), (&opened[1], new)]
                .map(|(snapshot, stream)| Tree { snapshot, stream });
            diff::diff_files(blocks, trees, &session.progress, |before, after| {
                let entries = [before, after];
                if has_erased_rows && entries[1 - older].is_none() {
                    unnamed += 1;
                    return Ok(());
                }
                on_event(Event::File(&diff, entries))
            })?;
        }
    }
    if unnamed > 0 {
        session.caution("erased-files", format!(
            "files and directories that only the older snapshot has ({unnamed}) are not named, because they may belong to erased persons; `--ignore-erasures` names them"
        ))?;
    }
    Ok(report)
}

/// Counts the rows of a changed table, and corrects `diff`, which knows neither erasures nor placeholders.
fn compare_rows(
    counter: &mut RowCounter<'_>,
    opened: &[OpenSnapshot; 2],
    diff: &mut StreamDiff<'_>,
) -> Result<Option<RowDiff>, Error> {
    let mut has_erasures = false;
    for (side, snapshot) in opened.iter().enumerate() {
        if let Some(stream) = diff.streams[side] {
            let meta = snapshot.restored_meta(stream);
            diff.rows[side] = meta.rows;
            diff.bytes[side] = Some(meta.bytes);
            has_erasures |= snapshot.erased_rows(stream) > 0;
        }
    }
    let [Some(old), Some(new)] = diff.streams else {
        return Ok(None);
    };
    if old.meta.kind != StreamKind::Table || (diff.change == StreamChange::Same && !has_erasures) {
        return Ok(None);
    }
    let rows = counter.count([old, new])?;
    if rows == RowDiff::default() && old.meta.columns == new.meta.columns {
        diff.change = StreamChange::Same;
        diff.only = [0, 0];
        return Ok(None);
    }
    diff.change = StreamChange::Changed;
    Ok(Some(rows))
}
