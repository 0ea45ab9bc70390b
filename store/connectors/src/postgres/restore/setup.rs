//! Decides how to import into a database, and checks that the role can.

use std::collections::{BTreeMap, BTreeSet};

use protocol::manifest::{Stream, StreamKind, StreamMeta};
use snapshot::target::{Existing, ImportOptions, TargetError};

use super::{existing, failed, rights, rows, staging};
use crate::postgres::{client::Client, failure::Failure, name::TableName};

/// Existing tables of the target, and the plan for them.
pub(super) struct Setup {
    pub(super) plan: Plan,
    pub(super) options: ImportOptions,
    /// Tables, views and sequences that existed before the import.
    pub(super) existing: BTreeSet<TableName>,
    /// See [`existing::extension_tables`].
    pub(super) extension_tables: BTreeMap<TableName, String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Plan {
    /// Run the SQL of the snapshot in an empty database, or that of a conversion beside other tables.
    Restore,
    /// Add rows to existing tables.
    Fill,
    /// Replace the rows of existing tables.
    Refill,
}

impl Setup {
    /// Reads the existing tables, and refuses the target if the options require it.
    pub(super) fn read(
        client: &mut Client,
        database: &str,
        options: ImportOptions,
        addable: &[TableName],
    ) -> Result<Self, TargetError> {
        let cannot = || failed("cannot list the contents of the target");
        let existing = existing::relations(client).map_err(cannot())?;
        let adds = !addable.is_empty() && !addable.iter().any(|table| existing.contains(table));
        let plan = match (options.existing, options.keeps_other_tables()) {
            _ if existing.is_empty() => Plan::Restore,
            // The import first puts all tables in their places, and then decides again.
            (Existing::Refuse, _) if staging::has_displaced_objects(client).map_err(cannot())? => {
                Plan::Restore
            }
            (Existing::Refuse, _) => {
                return Err(TargetError::DatabaseNotEmpty(format!(
                    "database {database}"
                )));
            }
            (Existing::Merge, _) if adds => Plan::Restore,
            (Existing::Merge, _) => Plan::Fill,
            (Existing::Replace, true) => Plan::Refill,
            (Existing::Replace, false) => Plan::Restore,
        };
        if plan != Plan::Restore && options.restores_grants {
            return Err(TargetError::GrantsOfExisting);
        }
        if plan == Plan::Restore && !options.is_trusted {
            rights::refuse_powerful_role(client)?;
        }
        Ok(Self {
            plan,
            options,
            existing,
            extension_tables: existing::extension_tables(client).map_err(cannot())?,
        })
    }

    /// Returns true if the import drops all user objects.
    pub(super) fn replaces_all(&self) -> bool {
        self.options.existing == Existing::Replace && !self.options.keeps_other_tables()
    }

    /// Returns true if the import creates tables beside others that stay.
    pub(super) fn adds_tables(&self) -> bool {
        self.options.existing == Existing::Merge && !self.existing.is_empty()
    }

    /// Checks that the target can take the rows of a stream.
    pub(super) fn check_table(
        &self,
        client: &mut Client,
        meta: &StreamMeta,
    ) -> Result<(), TargetError> {
        let head = rows::head_from_manifest(meta)?;
        let table = &head.table;
        let is_of_extension = self.extension_tables.contains_key(table);
        // Only the size of the head can be checked here, because the stream is not read.
        if self.plan == Plan::Refill && head.encode().len() != meta.head as usize {
            return Err(rows::loaded_through_parent(table));
        }
        match self.plan {
            _ if self.options.keeps_going || is_of_extension && meta.rows == Some(0) => {}
            Plan::Restore if !is_of_extension => {
                rights::check_create(client, table, self.replaces_all())?
            }
            _ if is_of_extension => rights::check_write(client, table, Plan::Fill)?,
            plan => rights::check_write(client, table, plan)?,
        }
        match self.plan {
            Plan::Restore => Ok(()),
            Plan::Fill | Plan::Refill => existing::check_table(client, self, table, meta),
        }
    }
}

/// Returns what `--replace` deletes to restore `streams`.
pub(super) fn deleted(
    client: &mut Client,
    streams: &[&Stream],
    options: ImportOptions,
) -> Result<Vec<String>, Failure> {
    let (mut deleted, emptied) = match options.keeps_other_tables() {
        true => (Vec::new(), existing::relations(client)?),
        false => (existing::objects(client)?, BTreeSet::new()),
    };
    let of_extensions = existing::extension_tables(client)?;
    let tables = streams.iter().filter(|s| s.meta.kind == StreamKind::Table);
    for table in tables.filter_map(|stream| TableName::parse(&stream.meta.name)) {
        let may_delete = format!(
            "SELECT has_table_privilege({}, 'DELETE')",
            existing::id(&table)
        );
        let condition = match of_extensions.get(&table) {
            Some(condition) if client.value(&may_delete)? => condition,
            None if emptied.contains(&table) => "",
            _ => continue,
        };
        if existing::has_rows(client, &format!("{} {condition}", table.quoted()))? {
            deleted.push(format!("rows of table {table}"));
        }
    }
    Ok(deleted)
}
