//! Reads the selected tables of a restore, to plan their conversion.

use std::collections::HashSet;

use connectors::database::StoredDatabase;
use protocol::manifest::StreamKind;
use snapshot::{blocks::Blocks, import::PlannedSource, open::OpenSnapshot, source::SourceError};

use super::Settings;
use crate::Session;

/// Sources of a restore. Each method takes the position of one that has streams.
pub(super) struct TableReader<'a> {
    pub(super) session: &'a Session,
    pub(super) blocks: &'a dyn Blocks,
    pub(super) snapshot: &'a OpenSnapshot,
    pub(super) sources: &'a [PlannedSource<'a>],
    pub(super) settings: &'a Settings,
}

impl TableReader<'_> {
    pub(super) fn open(&self, position: usize) -> Result<StoredDatabase<'_>, SourceError> {
        let index = self.sources[position].streams[0].meta.source as usize;
        StoredDatabase::open(self.blocks, self.snapshot, index, &self.session.progress)
    }

    /// Returns a function that is true for the names of the selected tables.
    pub(super) fn selection(&self, position: usize) -> impl Fn(&str) -> bool {
        let streams = self.sources[position].streams.iter();
        let tables = streams.filter(|stream| stream.meta.kind == StreamKind::Table);
        let names: HashSet<_> = tables.map(|stream| &*stream.meta.name).collect();
        move |name| names.contains(name)
    }
}
