//! Takes the columns that wait for a decision out of the schema and the rows of a copy.

use std::collections::{BTreeMap, BTreeSet};

use protocol::manifest::{Omission, OmissionKind};
use tables::{
    rows::{RowCodec, TableDescription},
    schema::{Edit, Editor, Schema, Table},
};

use crate::{input::Row, subset::Scope};

/// Returns the edits that remove these columns from the SQL.
pub(super) fn edits(schema: &Schema, scope: &Scope) -> Vec<Edit> {
    let mut dropped = BTreeMap::new();
    for table in &schema.tables {
        let names = names(schema, scope, table);
        // A partitioned table declares the columns of its partitions too.
        for owner in table.names.iter().filter(|_| !names.is_empty()) {
            dropped.insert(owner.clone(), names.clone());
        }
    }

    let mut editor = Editor::new(schema);
    if !dropped.is_empty() && schema.syntax.features().has_sql {
        editor.drop_with_uses(&dropped);
    }
    editor.into_edits()
}

/// Removes these columns, and their keys, from the descriptions for the manifest. `changed` has those that differ from the schema's.
pub(super) fn describe(
    schema: &Schema,
    scope: &Scope,
    changed: &mut BTreeMap<usize, TableDescription>,
) {
    for table in &schema.tables {
        let names = names(schema, scope, table);
        if names.is_empty() {
            continue;
        }

        let entry = changed.entry(table.index);
        let description = entry.or_insert_with(|| table.description.clone());
        let is_complete = |key: &[String]| key.iter().all(|name| !names.contains(name));
        description.columns.retain(|own| !names.contains(&own.name));
        description.keys.unique.retain(|key| is_complete(key));
        description
            .keys
            .foreign
            .retain(|key| is_complete(&key.columns));
    }
}

/// Iterates over the records that tell the tenant of these columns.
pub(super) fn omissions(schema: &Schema, scope: &Scope) -> impl Iterator<Item = Omission> {
    let labels = schema.tables.iter().flat_map(|table| {
        let columns = scope.absent_columns(table.index);
        columns.map(|column| table.label(column))
    });
    labels.map(|name| Omission {
        kind: OmissionKind::Undecided,
        name,
        items: Vec::new(),
        count: 0,
    })
}

/// Appends a row with only the columns of `codec`.
pub(super) fn write(row: Row<'_>, codec: &RowCodec, out: &mut Vec<u8>) {
    let mut columns = row.table.columns.iter().enumerate();
    codec.begin_row(out);
    for (position, name) in codec.names.iter().enumerate() {
        let found = columns.find(|(_, own)| own.name == *name);
        let (column, _) = found.expect("the columns keep their order");
        codec.write_field(position, row.field(column), out);
    }
    codec.end_row(out);
}

/// Returns the waiting columns of a table, and the generated ones that need them.
fn names(schema: &Schema, scope: &Scope, table: &Table) -> BTreeSet<String> {
    let absent: Vec<usize> = scope.absent_columns(table.index).collect();
    if absent.is_empty() {
        return BTreeSet::new();
    }

    let dependent = schema.generated(table).filter(|own| {
        let used = own
            .expression
            .iter()
            .flat_map(|one| schema.mentioned(table, one));
        used.into_iter().any(|column| absent.contains(&column))
    });
    let stored = absent.iter().map(|&column| &table.columns[column].name);
    stored
        .chain(dependent.map(|own| &own.name))
        .cloned()
        .collect()
}
