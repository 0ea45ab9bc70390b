//! Reports what plain files lack, in a real run and in a dry one.

use std::{
    collections::BTreeMap,
    io::{self, Read},
};

use connectors::{
    PLANNER,
    plain::{GeneratedColumns, SCHEMA_SIZE_MAX, TableTarget},
};
use protocol::manifest::StreamKind;
use snapshot::{
    blocks::Blocks,
    import::{self, PlannedSource, Selection, SourceReport},
    open::OpenSnapshot,
    target::{ImportOptions, TableFormat, Target, TargetError},
};
use tables::schema::GeneratedColumn;

use crate::{Error, Session, text::Printable};

/// Returns the generated columns of the planned tables, by the names of those that have any.
pub fn find_generated(
    session: &Session,
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    part: &PlannedSource<'_>,
) -> Result<BTreeMap<String, Vec<GeneratedColumn>>, Error> {
    let of_kind = |kind| part.streams.iter().filter(move |one| one.meta.kind == kind);
    let Some(&schema) = of_kind(StreamKind::Before).next() else {
        return Ok(BTreeMap::new());
    };

    let mut sql = Vec::new();
    let progress = &session.progress.uncounted();
    import::read(blocks, snapshot, schema.into(), progress, |content| {
        let read = Read::take(content, SCHEMA_SIZE_MAX as u64 + 1).read_to_end(&mut sql);
        read.map_err(TargetError::unreadable(&schema.meta.name))
    })?;

    // Writing the tables warns of a malformed schema.
    let generated = GeneratedColumns::read(part.source, &sql).unwrap_or_default();
    let tables = of_kind(StreamKind::Table);
    Ok(tables
        .map(|table| (table.meta.name.clone(), generated.of(&table.meta)))
        .filter(|(_, columns)| !columns.is_empty())
        .collect())
}

/// Computes the generated columns for a dry run, and warns of each one that the real run would leave out.
pub(crate) fn rehearse(
    session: &Session,
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    planned: &[PlannedSource<'_>],
) -> Result<(), Error> {
    for part in planned.iter().filter(|part| part.format.is_some()) {
        let tables = find_generated(session, blocks, snapshot, part)?;
        if tables.is_empty() {
            continue;
        }

        let selection = Selection {
            sources: vec![part.source.name.clone()],
            streams: tables.into_keys().collect(),
            ..Selection::default()
        };
        let selected = PLANNER.select(snapshot, &selection)?;
        let sink = TableTarget::new(io::sink(), "a dry run", TableFormat::Jsonl);
        let targets: Vec<Box<dyn Target>> = vec![Box::new(sink)];
        let options = ImportOptions {
            skip_damaged: true,
            ..ImportOptions::default()
        };
        let progress = &session.progress.uncounted();
        for report in import::import(blocks, snapshot, &selected, targets, options, progress)? {
            warn_of_missing_columns(session, &report)?;
        }
    }
    Ok(())
}

/// Reports what plain files lack, or show in another way.
pub(crate) fn warn_of_format(session: &Session, source: &SourceReport) -> Result<(), Error> {
    warn_of_cautions(session, &source.cautions);
    warn_of_missing_columns(session, source)
}

fn warn_of_missing_columns(session: &Session, source: &SourceReport) -> Result<(), Error> {
    let mut gaps = source.gaps.iter();
    gaps.try_for_each(|gap| session.warn("missing-columns", Printable(gap)))
}

/// Reports remarks about data that is complete. They change no exit code, even if nobody can read them.
pub fn warn_of_cautions(session: &Session, cautions: &[String]) {
    for caution in cautions {
        let _ = session.caution("plain-format", Printable(caution));
    }
}
