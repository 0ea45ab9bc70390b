//! Opens a snapshot as the source of a new one, and tells own snapshots from those of others.

use cid::Cid;
use connectors::{database::StoredDatabase, files::source::StoredTree};
use protocol::{
    log::entry::{Action, EntryFields},
    manifest::{Engine, StreamKind},
};
use snapshot::{blocks::Blocks, home::Home, open::OpenSnapshot};
use tables::database::Database;

use super::Session;
use crate::{
    Error, ErrorCode,
    input::{KeyOptions, SnapshotInput},
    text::Printable,
};

impl Session {
    /// Returns true if the home's own log says that it exported the snapshot.
    pub fn is_own(&self, root: &Cid, snapshot: &OpenSnapshot) -> Result<bool, Error> {
        let is_by = |home: &Home| snapshot.manifest.snapshot.node == home.peer_id().to_string();
        // Do not search the log for snapshots of others: it can be long.
        let Some(home) = self.open_home_if_any()?.filter(is_by) else {
            return Ok(false);
        };
        tlog::has_exported(&home, root).or_else(|error| {
            let error = Error::from(error);
            self.warn(
                "log-unreadable",
                format!("cannot look for the export of this snapshot in the log: {error}"),
            )?;
            Ok(false)
        })
    }

    /// Returns true if a snapshot came as a delivery, and so with its erasures.
    pub(crate) fn is_delivery(&self, root: &Cid) -> bool {
        let is_it = |entry: &EntryFields| (entry.subject.first() == Some(root)).then_some(());
        let find = |home: Home| tlog::pick_newest(&home, &Action::RECEIVE, is_it).ok()?;
        self.open_home_if_any()
            .ok()
            .flatten()
            .and_then(find)
            .is_some()
    }

    /// Calls `f` with the only database of a snapshot, and with its trees. If there are `names`, only these sources count.
    /// Before that, `erase` gets the snapshot and the index of the database.
    pub(crate) fn with_stored_database<T>(
        &self,
        input: &SnapshotInput,
        names: &[String],
        keys: &KeyOptions,
        erase: impl FnOnce(&dyn Blocks, &OpenSnapshot, usize) -> Result<(), Error>,
        f: impl for<'a> FnOnce(Box<dyn Database + 'a>, Vec<StoredTree<'a>>) -> Result<T, Error>,
    ) -> Result<T, Error> {
        self.with_stored_source(input, names, keys, |blocks, snapshot, index| {
            let sources = &snapshot.manifest.sources;
            let is_chosen = |index: usize| names.is_empty() || names.contains(&sources[index].name);
            // No earlier erasure applies to the new snapshot, so it must not get the erased rows.
            erase(blocks, snapshot, index)?;
            let trees = snapshot.manifest.streams.iter().filter(|stream| {
                stream.meta.kind == StreamKind::Tree && is_chosen(stream.meta.source as usize)
            });
            let trees = trees
                .map(|tree| StoredTree::new(blocks, snapshot, tree, &self.progress))
                .collect();
            f(
                Box::new(StoredDatabase::open(
                    blocks,
                    snapshot,
                    index,
                    &self.progress,
                )?),
                trees,
            )
        })
    }

    /// Calls `f` with a snapshot and the index of its only database. If there are `names`, only these sources count.
    pub(crate) fn with_stored_source<T>(
        &self,
        input: &SnapshotInput,
        names: &[String],
        keys: &KeyOptions,
        f: impl FnOnce(&dyn Blocks, &OpenSnapshot, usize) -> Result<T, Error>,
    ) -> Result<T, Error> {
        self.with_blocks(input, keys, "read a snapshot", |blocks, root| {
            self.log_entry.add_detail("source", &root.to_string());
            let snapshot = self.open_snapshot(blocks, &root, keys)?;
            // The new snapshot has the SQL and the files of this one, so an import must not trust it more.
            if !self.is_own(&root, &snapshot)? {
                self.log_entry.add_subject(&root);
            }
            let sources = &snapshot.manifest.sources;
            let known: Vec<&str> = sources.iter().map(|source| source.name.as_str()).collect();
            let hint = format!(
                "choose one database with `--source NAME`; the sources are {}",
                Printable(&known.join(", "))
            );
            if let Some(name) = names.iter().find(|name| !known.contains(&name.as_str())) {
                return Err(Error::usage(format!("the snapshot has no source {name:?}"))
                    .with_code(ErrorCode::NotFound)
                    .with_hint(hint));
            }
            let is_chosen = |index: usize| names.is_empty() || names.contains(&sources[index].name);
            let databases: Vec<usize> = (0..sources.len())
                .filter(|&index| is_chosen(index) && sources[index].engine != Engine::TREE)
                .collect();
            let [index] = databases[..] else {
                return Err(Error::usage(format!(
                    "cannot read rows from {} databases",
                    databases.len()
                ))
                .with_hint(hint));
            };
            f(blocks, &snapshot, index)
        })
    }
}
