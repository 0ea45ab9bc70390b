//! Finds the large objects that rows name.

use std::collections::BTreeSet;

use tables::schema::Column;

use crate::{PrivacyError, input::Row};

pub fn holds_large_object(column: &Column) -> bool {
    column.domain.can_name_large_objects()
}

/// Adds the ids of the large objects that a value names.
pub fn add_large_objects(
    row: Row<'_>,
    column: usize,
    ids: &mut BTreeSet<u32>,
) -> Result<(), PrivacyError> {
    if let Some(value) = row.value(column)? {
        let parts = value.text.split(['{', ',', '}']);
        ids.extend(parts.filter_map(|id| id.parse::<u32>().ok()));
    }
    Ok(())
}
