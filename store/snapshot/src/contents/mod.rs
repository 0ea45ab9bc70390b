//! Looks inside snapshots: lists, finds and selects single files and tables.
//!
//! The path index of a file tree says where each file is in the archive. It is sorted, so that a reader finds a file after
//! opening a few segments of the index, and then opens only the segments with the file itself.
//!
//! Files have the names that `souverain ls` prints: the path in the tree. If there are several trees, the name of the source
//! comes before it. Tables of several databases are named in the same way.

mod entries;
mod find;
mod listing;
mod pattern;
mod planned;
mod search;
mod selection;

use protocol::manifest::{Stream, StreamKind};

pub use crate::reading::ContentsError;

pub use entries::IndexedEntry;
pub(crate) use entries::{EntryReader, read_lines};
pub use find::{FileVersion, Search};
pub use listing::list_files;
pub use pattern::{PathPattern, PatternError};
pub use planned::PlannedSource;
pub(crate) use search::{PlacedPart, index_parts, placed_parts, tree_order};
pub use selection::{SelectedFiles, link_targets, no_match, select_files};

/// A file tree or a table of a snapshot.
#[derive(Clone, Debug)]
pub struct Item<'a> {
    pub stream: &'a Stream,
    /// Start of the names of all files in a tree: empty, or the name of the source and a slash. Name of a table.
    pub name: String,
}

impl Item<'_> {
    /// Returns the name of a file in the tree.
    #[must_use]
    pub(crate) fn name_of(&self, entry: &IndexedEntry) -> Vec<u8> {
        self.name_of_path(&entry.entry.path)
    }

    /// Returns the name of the file with this path in the archive.
    fn name_of_path(&self, path: &[u8]) -> Vec<u8> {
        let path = path.strip_prefix(b"./").unwrap_or(path);
        let mut name = [self.name.as_bytes(), path].concat();
        if name.last() == Some(&b'/') {
            name.pop();
        }
        name
    }

    /// Returns the path in the tree for the start of a name. It is empty if the name leads to the tree or above it, and
    /// `None` if it leads elsewhere.
    fn path_of<'n>(&self, name: &'n str) -> Option<&'n str> {
        let is_above = || name.is_empty() || self.name.strip_suffix('/') == Some(name);
        name.strip_prefix(&self.name)
            .or_else(|| is_above().then_some(""))
    }
}

/// Returns the file trees of the given sources.
#[must_use]
pub fn trees<'a>(sources: &[PlannedSource<'a>]) -> Vec<Item<'a>> {
    items(
        sources,
        StreamKind::Tree,
        |source, _| format!("{source}/"),
        |_| String::new(),
    )
}

/// Returns the tables of the given sources.
#[must_use]
pub fn tables<'a>(sources: &[PlannedSource<'a>]) -> Vec<Item<'a>> {
    let with_source = |source: &str, table: &str| format!("{source}/{table}");
    items(sources, StreamKind::Table, with_source, str::to_owned)
}

/// Returns the streams of a kind. Their names contain that of the source if several sources have such streams.
fn items<'a>(
    sources: &[PlannedSource<'a>],
    kind: StreamKind,
    with_source: impl Fn(&str, &str) -> String,
    alone: impl Fn(&str) -> String,
) -> Vec<Item<'a>> {
    let is_wanted = |stream: &&&Stream| stream.meta.kind == kind;
    let with_items = sources
        .iter()
        .filter(|part| part.streams.iter().any(|s| is_wanted(&s)));
    let is_alone = with_items.count() < 2;
    let mut found = Vec::new();
    for part in sources {
        for &stream in part.streams.iter().filter(is_wanted) {
            let name = match is_alone {
                true => alone(&stream.meta.name),
                false => with_source(&part.source.name, &stream.meta.name),
            };
            found.push(Item { stream, name });
        }
    }
    found
}
