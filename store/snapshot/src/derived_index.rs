//! Path indexes that [`format1`](crate::format1) derives from file trees, and that an open snapshot keeps in memory.

use std::{
    collections::HashMap,
    fmt,
    ops::Range,
    sync::{Arc, Mutex},
};

use protocol::{
    chunker::CHUNK_SIZE_MAX,
    list::{Extent, Segment},
    paths::PathEntry,
};

/// Path index of a file tree, in memory.
#[derive(Default)]
pub(crate) struct DerivedIndex(pub(crate) Vec<IndexPart>);

/// Whole lines of a path index that fit into a segment.
#[derive(Default)]
pub(crate) struct IndexPart {
    pub(crate) lines: Vec<u8>,
    /// Length in bytes of the tar entries that they describe.
    covers: u64,
}

impl DerivedIndex {
    pub(crate) fn push(&mut self, entry: &PathEntry) {
        let mut line = Vec::new();
        entry.write(&mut line);
        let has_room = |part: &IndexPart| part.lines.len() + line.len() <= CHUNK_SIZE_MAX;
        if !self.0.last().is_some_and(has_room) {
            self.0.push(IndexPart::default());
        }
        let part = self.0.last_mut().expect("there is one by now");
        part.lines.append(&mut line);
        part.covers = part.covers.saturating_add(entry.tar_len);
    }

    /// Returns an extent for each part. No block has its lines: equal parts only have equal extents.
    pub(crate) fn extents(&self) -> impl Iterator<Item = Extent> {
        self.0.iter().map(|part| {
            let hash = blake3::hash(&part.lines).into();
            let len = u32::try_from(part.lines.len()).expect("a part fits into a segment");
            part.extent(Segment {
                block: hash,
                hash,
                len,
            })
        })
    }

    /// Returns the lines of the parts that begin in one of these sorted ranges.
    pub(crate) fn lines<'a>(&'a self, places: &'a [Range<u64>]) -> impl Iterator<Item = &'a [u8]> {
        let mut next = 0;
        self.0.iter().filter_map(move |part| {
            let start = next;
            next += part.lines.len() as u64;
            let is_wanted = places.iter().any(|place| place.contains(&start));
            is_wanted.then_some(&part.lines[..])
        })
    }
}

impl IndexPart {
    pub(crate) fn extent(&self, segment: Segment) -> Extent {
        Extent {
            covers: self.covers,
            ..segment.whole()
        }
    }
}

/// Path indexes that were derived for a snapshot, by source and name of the tree.
#[derive(Default)]
pub(crate) struct DerivedIndexes(pub(crate) Mutex<HashMap<(u32, String), Arc<DerivedIndex>>>);

impl fmt::Debug for DerivedIndexes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("DerivedIndexes")
    }
}
