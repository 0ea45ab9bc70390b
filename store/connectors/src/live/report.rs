//! Differences between a database and a delivery.

use std::fmt;

use serde::Serialize;

use crate::conversion::Loss;

#[derive(Debug, Default, Serialize)]
pub struct Report {
    /// Tables that differed.
    pub tables: Vec<TableReport>,
    /// Allowed losses in the tables that were read as a whole.
    pub losses: Vec<Loss>,
    /// Remarks that mean no lost data.
    pub notes: Vec<String>,
}

/// Numbers of the rows that were written to a table, or that a repair would write.
#[derive(Clone, Debug, Default, Serialize)]
pub struct TableReport {
    pub table: String,
    pub inserted: u64,
    pub updated: u64,
    pub deleted: u64,
    pub schema: Option<SchemaChange>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum SchemaChange {
    Created,
    Altered,
    Dropped,
}

impl Report {
    pub(super) fn add(&mut self, table: &str, schema: Option<SchemaChange>, rows: &TableReport) {
        if schema.is_some() || rows.inserted + rows.updated + rows.deleted > 0 {
            let table = table.to_owned();
            self.tables.push(TableReport {
                table,
                schema,
                ..*rows
            });
        }
    }
}

impl fmt::Display for TableReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let schema = self.schema.map(|change| match change {
            SchemaChange::Created => "table created",
            SchemaChange::Altered => "table altered",
            SchemaChange::Dropped => "table dropped",
        });
        let mut parts = Vec::from_iter(schema.map(str::to_owned));
        for (count, verb) in [
            (self.inserted, "inserted"),
            (self.updated, "updated"),
            (self.deleted, "deleted"),
        ] {
            let noun = if count == 1 { "row" } else { "rows" };
            parts.extend((count > 0).then(|| format!("{count} {noun} {verb}")));
        }
        write!(f, "{}: {}", self.table, parts.join(", "))
    }
}
