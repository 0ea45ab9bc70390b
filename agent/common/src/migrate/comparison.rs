//! Compares each target with its source, in the way that fits how it was written.

use std::{collections::BTreeSet, slice};

use connectors::{
    database::{
        StoredDatabase,
        equivalence::{differing_statements, equal_tables},
    },
    tree::{SharedFolder, TreeFiles},
};
use protocol::{
    manifest::StreamKind,
    migration::{Migrated, Omitted},
};
use snapshot::{
    blocks::Blocks,
    import::{self, PlannedSource},
    open::OpenSnapshot,
    source::SourceError,
};
use tables::database::{Database, LARGE_OBJECTS};

use super::{
    converted,
    read_back::{omitted, read_back},
    report::differs,
};
use crate::{
    Error, Session,
    restore::{Checked, Sequence, Settings},
};

pub(super) struct Comparison<'a> {
    session: &'a Session,
    blocks: &'a dyn Blocks,
    snapshot: &'a OpenSnapshot,
    pub(super) streams: Vec<Migrated>,
    pub(super) omitted: Vec<Omitted>,
    /// Starts of the statements that differ, each after the name of its source.
    pub(super) schema_differences: Vec<(String, String)>,
}

impl<'a> Comparison<'a> {
    /// Reads all targets back.
    pub(super) fn new(
        session: &'a Session,
        blocks: &'a dyn Blocks,
        sequence: &Sequence<'a>,
        checked: &Checked,
        settings: &Settings,
    ) -> Result<Self, Error> {
        let snapshot = sequence.snapshot;
        let progress = &session.progress;
        let observer = session.reporter.observer();
        let _step = observer.step("reading back", &Default::default());
        let mut all = Self {
            session,
            blocks,
            snapshot,
            streams: Vec::new(),
            omitted: omitted(snapshot, &sequence.sources),
            schema_differences: Vec::new(),
        };
        for (position, part) in sequence.sources.iter().enumerate() {
            let streams = if let Some(load) = checked.conversions.load_of(position) {
                converted::read_back_load(blocks, snapshot, part, load, progress, &mut all.omitted)?
            } else if let Some(conversion) = checked.conversions.of(position) {
                converted::read_back(blocks, snapshot, part, conversion, progress)?
            } else {
                all.restored(part, settings)?
            };
            all.streams.extend(streams);
        }
        Ok(all)
    }

    /// Compares a source that has kept its engine: by its bytes and, where they differ, by their meaning.
    fn restored(
        &mut self,
        part: &PlannedSource<'_>,
        settings: &Settings,
    ) -> Result<Vec<Migrated>, Error> {
        let mut streams = read_back(
            self.blocks,
            self.snapshot,
            slice::from_ref(part),
            &settings.buckets,
            &self.session.progress,
        )?;
        if settings.merge || settings.replace.data_only {
            for (line, stream) in streams
                .iter_mut()
                .zip(&part.streams)
                .filter(|(line, _)| differs(line))
            {
                // The target keeps its own objects and files.
                if is_schema(line) {
                    line.restored = None;
                } else if line.kind == StreamKind::Tree {
                    let tree = import::read(
                        self.blocks,
                        self.snapshot,
                        (*stream).into(),
                        &self.session.progress,
                        |content| TreeFiles::read(&stream.meta, content),
                    )?;
                    let paths = Vec::from_iter(tree.files.keys().map(String::as_str));
                    let found =
                        SharedFolder::open(&part.target, &settings.buckets)?.read(&paths)?;
                    if tree.others.is_empty()
                        && found.into_iter().eq(tree.files.values().copied().map(Some))
                    {
                        accept(line);
                    }
                }
            }
        }
        if streams.iter().any(differs)
            && connectors::may_have_erasures(&part.source.engine)
            && let Err(error) = self.accept_spellings(part, &mut streams)
        {
            self.session.stop_if_interrupted()?;
            self.session.note(format!(
                "cannot tell if only spellings differ: {}",
                Error::from(error)
            ));
        }
        Ok(streams)
    }

    fn accept_spellings(
        &mut self,
        part: &PlannedSource<'_>,
        streams: &mut [Migrated],
    ) -> Result<(), SourceError> {
        let index = part.streams[0].meta.source as usize;
        let mut source =
            StoredDatabase::open(self.blocks, self.snapshot, index, &self.session.progress)?;
        let mut target =
            connectors::open_database(&connectors::with_prefix(&part.source.engine, &part.target))?;
        target.adopt_names(&Vec::from_iter(
            source
                .description()
                .tables
                .iter()
                .map(|table| table.name.clone()),
        ))?;
        let tables = streams
            .iter()
            .filter(|line| line.kind == StreamKind::Table && differs(line));
        let doubtful = BTreeSet::from_iter(tables.map(|line| line.name.as_str()));
        let equal = equal_tables(
            &mut source,
            &mut *target,
            &doubtful,
            &self.snapshot.manifest.content_key(),
        )?;
        let both = [source.description(), target.description()];
        for line in streams.iter_mut().filter(|line| differs(line)) {
            if is_schema(line) {
                let scripts = both.map(|one| {
                    if line.kind == StreamKind::Before {
                        &*one.before
                    } else {
                        &*one.after
                    }
                });
                let Some(differing) = differing_statements(both[0].syntax, scripts) else {
                    continue;
                };
                if differing.is_empty() {
                    accept(line);
                }
                self.schema_differences.extend(
                    differing
                        .into_iter()
                        .map(|start| (line.source.clone(), start)),
                );
            } else if line.kind == StreamKind::Table && equal.contains(&line.name) {
                accept(line);
            }
        }
        Ok(())
    }
}

fn is_schema(line: &Migrated) -> bool {
    !line.is_data() && line.name != LARGE_OBJECTS
}

/// Lets a stream count in the spelling of the snapshot, because readers of a statement compare only hashes.
fn accept(line: &mut Migrated) {
    line.restored = Some(line.snapshot.clone());
}
