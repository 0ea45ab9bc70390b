//! Finds the columns of an existing table that take the values of a stream.

use std::collections::HashMap;

use protocol::manifest::{Column, StreamMeta};
use snapshot::target::TargetError;

use super::{Import, readback::Pair, triggers};
use crate::mysql::{
    convert::is_padded,
    definition::Definition,
    failure::{Failure, refused},
    literal::quote,
};

/// Returns a pair for each field of the rows.
pub(super) fn pairs(
    import: &mut Import,
    meta: &StreamMeta,
    table: &Definition,
) -> Result<Vec<Pair>, TargetError> {
    let name = &meta.name;
    let cannot = || refused(format!("cannot inspect table {name}"));
    let columns = columns(import, table).map_err(cannot())?;
    let setters = triggers::setters(&mut import.client, &import.case.key(name)).map_err(cannot())?;
    let declared = import.schema.tables.get(name);
    let pair = |source: &Column| {
        let key = source.name.to_lowercase();
        let missing =
            || TargetError::OtherSchema(format!("table {name} has no column {}", source.name));
        Ok(Pair {
            source: source.clone(),
            target: columns.get(&key).ok_or_else(missing)?.clone(),
            is_padded: declared.is_some_and(|table| is_padded(table, source)),
            trigger: setters.get(&key).cloned(),
        })
    };
    meta.row_columns().map(pair).collect()
}

/// Returns a warning for each column that the source computes, and the table does not.
pub(super) fn uncomputed(meta: &StreamMeta, table: &Definition) -> Vec<String> {
    let mut columns = table.columns();
    columns.retain(|column| {
        let mut generated = meta
            .columns
            .iter()
            .filter(|source| source.generated.is_some());
        column.generated.is_none()
            && generated.any(|source| source.name.to_lowercase() == column.name.to_lowercase())
    });
    let warning = |column: &Column| {
        format!(
            "{}.{} gets its default: the source computes this column, so the snapshot has no values for it",
            meta.name, column.name
        )
    };
    columns.iter().map(warning).collect()
}

/// Returns the columns with their collations, by their names in lower case.
fn columns(import: &mut Import, table: &Definition) -> Result<HashMap<String, Column>, Failure> {
    let columns = table.columns().into_iter();
    let mut columns: HashMap<_, _> = columns
        .map(|column| (column.name.to_lowercase(), column))
        .collect();
    let show = format!("SHOW FULL COLUMNS FROM {}", quote(&table.name));
    for [name, _, collation] in import.client.rows(&show)? {
        if let Some(column) = columns.get_mut(&name.to_lowercase()) {
            column.collation = Some(collation).filter(|name| !name.is_empty());
        }
    }
    Ok(columns)
}
