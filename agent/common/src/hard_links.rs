//! Finds the files of hard links in a tree.

use std::sync::Arc;

use connectors::tree::ArchivedFile;
use protocol::paths::PathKind;
use snapshot::{
    contents::IndexedEntry,
    seeking::{SeekableIndex, SeekableStream},
};

use crate::Error;

/// Returns the file of a hard link, and any other entry as it is.
pub fn follow(
    index: &SeekableIndex,
    archive: &Arc<SeekableStream>,
    mut found: IndexedEntry,
) -> Result<IndexedEntry, Error> {
    while found.entry.kind == PathKind::HardLink {
        let link = ArchivedFile::open(archive, &found)?.link;
        let file = index.find_any(&[b"./", &link[..]].concat())?;
        found = file
            .filter(|file| file.offset < found.offset && file.entry.kind != PathKind::Directory)
            .ok_or_else(|| archive.malformed())?;
    }
    Ok(found)
}
