//! Chooses the entries of a file tree that a restore leaves out.

use std::collections::{BTreeSet, HashMap};

use protocol::paths::PathKind;
use snapshot::{
    blocks::Blocks,
    contents::{ContentsError, IndexedEntry, Item, link_targets, list_files},
    erased::{ErasedEntries, LinkedFile},
    open::OpenSnapshot,
    progress::Progress,
};
use tables::schema::Schema;

use super::{
    erased_files::{ErasedFiles, Suspects, still_named, with_parents},
    recognise::Rows,
};
use crate::failure;
use owners::{PrivacyError, input::Input};

/// Database of the snapshot, with its patterns of files and the rows that name none after the erasures.
pub(super) type Naming<'a> = (Input<'a>, Schema, (&'a ErasedFiles, &'a Rows));

/// File tree of a snapshot. The names of its entries begin with that of its source.
pub(super) struct Tree<'a> {
    pub(super) blocks: &'a dyn Blocks,
    pub(super) snapshot: &'a OpenSnapshot,
    pub(super) item: Item<'a>,
    pub(super) progress: &'a Progress,
}

pub(super) struct LeftOut {
    entries: Vec<(String, IndexedEntry)>,
    linked: Vec<LinkedFile>,
}

/// Directory that stays unless an erasure empties it.
struct Folder {
    found: IndexedEntry,
    /// Number of the entries in it that stay.
    len: u64,
}

impl Tree<'_> {
    pub(super) fn left_out(
        &self,
        suspects: &Suspects,
        databases: &mut [Naming<'_>],
    ) -> Result<LeftOut, PrivacyError> {
        let Self {
            blocks,
            snapshot,
            item,
            progress,
        } = self;
        let mut entries = Vec::new();
        let mut links = Vec::new();
        let mut folders = HashMap::<String, Folder>::new();
        list_files(*blocks, snapshot, item, None, progress, |name, found| {
            let name = String::from_utf8_lossy(name);
            let name = name.trim_end_matches('/');
            if suspects.has(name) {
                entries.push((name.to_owned(), found.clone()));
            } else if found.entry.kind == PathKind::Directory && !suspects.files.begins_in(name) {
                let found = found.clone();
                folders.insert(name.to_owned(), Folder { found, len: 0 });
            }
            if let Some(folder) = with_parents(name).nth(1).and_then(|up| folders.get_mut(up)) {
                folder.len += 1;
            }
            if found.entry.kind == PathKind::HardLink {
                links.push(found.clone());
            }
            Ok(())
        })
        .map_err(|cause| self.unreadable(&cause))?;

        let names: Vec<&str> = entries.iter().map(|(name, _)| &**name).collect();
        let mut named = BTreeSet::new();
        for (input, schema, erased) in databases.iter_mut().filter(|_| !names.is_empty()) {
            let found = still_named(input, schema, *erased, &names)?;
            named.extend(found.into_iter().map(str::to_owned));
        }
        spare(&mut entries, &named);

        let linked = self.linked(&entries, links)?;
        add_emptied(&mut entries, folders);
        Ok(LeftOut { entries, linked })
    }

    /// Returns those `entries` that one of the other hard links leads to.
    fn linked(
        &self,
        entries: &[(String, IndexedEntry)],
        mut links: Vec<IndexedEntry>,
    ) -> Result<Vec<LinkedFile>, PrivacyError> {
        if entries.is_empty() {
            return Ok(Vec::new());
        }

        links.retain(|link| {
            let erased = entries.binary_search_by_key(&link.offset, |(_, found)| found.offset);
            erased.is_err()
        });
        let places = links.iter().map(IndexedEntry::range).collect();
        let targets = link_targets(
            self.blocks,
            self.snapshot,
            &self.item,
            places,
            self.progress,
        )
        .map_err(|cause| self.unreadable(&cause))?;
        let mut by_target = HashMap::<Vec<u8>, Vec<_>>::new();
        for (target, link) in targets.into_iter().zip(links) {
            by_target
                .entry(target)
                .or_default()
                .push((link.range(), link.entry.path));
        }

        let needed = entries.iter().filter_map(|(_, file)| {
            Some(LinkedFile {
                links: by_target.remove(&file.entry.path)?,
                path: file.entry.path.clone(),
                range: file.range(),
            })
        });
        Ok(needed.collect())
    }

    fn unreadable(&self, cause: &ContentsError) -> PrivacyError {
        failure(
            format!(
                "cannot list the files of {}: {cause}",
                self.item.name.trim_end_matches('/')
            ),
            "`souverain verify` finds damage",
        )
    }
}

impl LeftOut {
    /// `is_doubtful` says that only the name of the tree suggests that it is the folder of an erasure.
    pub(super) fn warning(&self, is_doubtful: bool) -> Option<String> {
        let (first, _) = self.entries.first().filter(|_| is_doubtful)?;
        Some(format!(
            "files that are left out, because an erasure has deleted their paths in a folder of the same name: {}, such as {first}; \
             if they are those of others, get them with `--ignore-erasures`",
            self.count()
        ))
    }

    fn count(&self) -> usize {
        let entries = self.entries.iter();
        entries
            .filter(|(_, found)| found.entry.kind != PathKind::Directory)
            .count()
    }
}

impl From<LeftOut> for ErasedEntries {
    fn from(left_out: LeftOut) -> Self {
        Self {
            count: left_out.count() as u64,
            ranges: left_out
                .entries
                .iter()
                .map(|(_, found)| found.range())
                .collect(),
            linked: left_out.linked,
        }
    }
}

/// Adds the directories of which nothing stays, because their names can be the person's too.
fn add_emptied(entries: &mut Vec<(String, IndexedEntry)>, mut folders: HashMap<String, Folder>) {
    let mut emptied = Vec::new();
    for (name, _) in entries.iter() {
        for parent in with_parents(name).skip(1) {
            let Some(folder) = folders.get_mut(parent) else {
                break;
            };
            folder.len = folder.len.saturating_sub(1);
            if folder.len > 0 {
                break;
            }
            emptied.extend(folders.remove_entry(parent));
        }
    }

    entries.extend(
        emptied
            .into_iter()
            .map(|(name, folder)| (name, folder.found)),
    );
    entries.sort_by_key(|(_, found)| found.offset);
}

/// Removes the entries with some names, and the directories above them.
fn spare(entries: &mut Vec<(String, IndexedEntry)>, names: &BTreeSet<String>) {
    entries.retain(|(name, _)| {
        let folder = format!("{name}/");
        let next = names.range(folder.clone()..).next();
        !names.contains(name) && !next.is_some_and(|next| next.starts_with(&folder))
    });
}
