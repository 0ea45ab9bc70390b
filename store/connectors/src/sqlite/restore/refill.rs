//! Replaces the rows of selected tables in a database that also has other tables or views, which stay.

use std::{collections::BTreeSet, path::Path};

use protocol::manifest::{Stream, StreamKind};
use rusqlite::Connection;
use snapshot::{
    disk::deletion::list_objects,
    target::{Conclusion, Deletion, TargetError},
};

use super::{error::failed, location};
use crate::{
    load::engine::skipped_triggers,
    sqlite::{
        LOCK_WAIT,
        collation::StandIns,
        connection::connect_read_only,
        load::{keys, triggers},
        quoted,
        table::Table,
    },
};

#[derive(Debug)]
pub(super) struct Refill {
    /// Names of the selected tables in lower case.
    selected: BTreeSet<String>,
    /// Selected tables that the database has.
    existing: Vec<String>,
    skipped_triggers: BTreeSet<String>,
}

impl Refill {
    /// Returns `None` if the database has only selected tables, so that a new file can replace it.
    pub(super) fn plan(path: &Path, streams: &[&Stream]) -> Result<Option<Self>, TargetError> {
        let Some(whole) = location::deletion(path)? else {
            return Ok(None);
        };
        let tables = streams.iter().map(|stream| &stream.meta);
        let tables = tables
            .filter(|meta| meta.kind == StreamKind::Table && !meta.name.starts_with("sqlite_"));
        let selected =
            BTreeSet::from_iter(tables.clone().map(|meta| meta.name.to_ascii_lowercase()));
        let mut others = whole.objects;
        others.retain(|object| {
            object
                .strip_prefix("table ")
                .is_none_or(|name| !selected.contains(&name.to_ascii_lowercase()))
        });
        if others.is_empty() {
            return Ok(None);
        }
        let connection = connect_read_only(path, LOCK_WAIT).map_err(failed(path))?;
        StandIns::for_schema(&connection).map_err(failed(path))?;
        let mut existing = Vec::new();
        for meta in tables {
            let table = Table::read(&connection, &meta.name).map_err(failed(path))?;
            if table.has_columns(&meta.columns) {
                existing.push(table.name);
            } else if !table.columns.is_empty() {
                return Err(TargetError::OtherTables {
                    database: format!(
                        "{}, whose table {} has other columns",
                        whole.target, meta.name
                    ),
                    others: list_objects(&others),
                });
            }
        }
        Ok(Some(Self {
            selected,
            existing,
            skipped_triggers: BTreeSet::new(),
        }))
    }

    pub(super) fn deletion(&self, path: &Path) -> Option<Deletion> {
        (!self.existing.is_empty()).then(|| Deletion {
            target: path.display().to_string(),
            objects: self
                .existing
                .iter()
                .map(|name| format!("rows of table {name}"))
                .collect(),
            ..Deletion::default()
        })
    }

    /// Deletes the old rows. The rest of the import is a merge.
    pub(super) fn begin(&mut self, connection: &Connection) -> rusqlite::Result<()> {
        self.skipped_triggers = triggers::keep_indexing(connection, &self.selected)?;
        for name in &self.existing {
            connection.execute(&format!("DELETE FROM main.{}", quoted(name)), [])?;
        }
        Ok(())
    }

    /// Checks the keys between selected tables and others. Among themselves, the rows are as they were in the source.
    pub(super) fn finish(
        &self,
        connection: &Connection,
        path: &Path,
    ) -> Result<Conclusion, TargetError> {
        let exists = |name: &str| connection.table_exists(Some("main"), name).unwrap_or(true);
        let crosses = |child: &str, parent: &str| {
            self.selected.contains(child) != self.selected.contains(parent) && exists(parent)
        };
        let mut cautions = keys::check(connection, path, &crosses)?;
        cautions.extend(skipped_triggers(&self.skipped_triggers));
        Ok(Conclusion {
            cautions,
            ..Conclusion::default()
        })
    }
}
