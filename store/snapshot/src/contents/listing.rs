//! Lists the files of a tree.

use protocol::paths::PathKind;

use super::{
    ContentsError, Item, PathPattern,
    entries::{IndexPart, IndexedEntry, read_part},
    search::locate,
};
use crate::{blocks::Blocks, open::OpenSnapshot, progress::Progress};

/// Calls `visit` with the name and the entry of each file that matches a pattern, and of everything in matching directories.
/// Without a pattern, all files match. Returns their number.
///
/// The segments of the index are read ahead, so that the first files come early.
///
/// # Errors
/// The path index is damaged, or `visit` fails.
pub fn list_files<E: From<ContentsError>>(
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    tree: &Item<'_>,
    pattern: Option<&PathPattern>,
    progress: &Progress,
    mut visit: impl FnMut(&[u8], &IndexedEntry) -> Result<(), E>,
) -> Result<u64, E> {
    let path = match pattern {
        Some(pattern) => tree.path_of(pattern.common_path()),
        None => Some(""),
    };
    let path = match path {
        None => return Ok(0),
        Some("") => None,
        Some(path) => Some(["./", path].concat()),
    };
    if let Some(path) = path {
        let part = locate(blocks, snapshot, tree.stream, path.as_bytes(), progress)?;
        let count = list_part(blocks, snapshot, tree, &part, pattern, progress, &mut visit)?;
        if count > 0 {
            return Ok(count);
        }
        // The index may not be sorted, if another program wrote it.
    }
    list_part(
        blocks,
        snapshot,
        tree,
        &IndexPart::ALL,
        pattern,
        progress,
        &mut visit,
    )
}

fn list_part<E: From<ContentsError>>(
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    tree: &Item<'_>,
    part: &IndexPart,
    pattern: Option<&PathPattern>,
    progress: &Progress,
    visit: &mut impl FnMut(&[u8], &IndexedEntry) -> Result<(), E>,
) -> Result<u64, E> {
    read_part(blocks, snapshot, tree.stream, part, progress, |entries| {
        let mut count = 0;
        let mut directory: Option<Vec<u8>> = None;
        while let Some(entry) = entries.next_entry()? {
            let (name, path) = (tree.name_of(&entry), &entry.entry.path);
            let is_below = directory
                .as_ref()
                .is_some_and(|above| path.starts_with(above));
            if !is_below && !pattern.is_none_or(|pattern| pattern.matches(&name)) {
                continue;
            }
            if !is_below && entry.entry.kind == PathKind::Directory {
                directory = Some(path.clone());
            }
            visit(&name, &entry)?;
            count += 1;
        }
        Ok(count)
    })
}
