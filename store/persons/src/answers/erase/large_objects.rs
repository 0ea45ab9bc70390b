//! Finds the large objects that only erased values name.

use std::collections::BTreeSet;

use tables::schema::Schema;

use super::outcome::Edits;
use owners::{
    PrivacyError,
    input::Input,
    large_objects::{add_large_objects, holds_large_object},
};

/// Returns the objects of the erased values, and the `deleted` ones, as far as no other value names them.
pub(super) fn released(
    input: &mut Input<'_>,
    schema: &Schema,
    edits: &Edits,
    deleted: &BTreeSet<u32>,
) -> Result<BTreeSet<u32>, PrivacyError> {
    let has_objects = input.database.description().has_large_objects;
    if !has_objects || (edits.is_empty() && deleted.is_empty()) {
        return Ok(BTreeSet::new());
    }

    let mut erased = deleted.clone();
    let mut kept = BTreeSet::new();
    for table in &schema.tables {
        let mut columns = Vec::from_iter(0..table.columns.len());
        columns.retain(|column| holds_large_object(&table.columns[*column]));
        if columns.is_empty() {
            continue;
        }
        input.rows(table, &columns, |row| {
            let edit = edits
                .get(&table.index)
                .and_then(|rows| rows.get(&row.number));
            columns.iter().try_for_each(|column| {
                let is_erased = edit
                    .is_some_and(|edit| edit.as_ref().is_none_or(|new| new.contains_key(column)));
                add_large_objects(
                    row,
                    *column,
                    if is_erased { &mut erased } else { &mut kept },
                )
            })
        })?;
    }
    Ok(&erased - &kept)
}
