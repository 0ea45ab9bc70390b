//! Conceals other tenants in an engine whose tables contain their partitions and counters.

use tables::schema::{Edit, Schema, Statement};

use super::{Hidden, defaults::is_of_other};
use crate::subset::Subset;

/// Returns the edits that remove the counters, and the partitions whose bounds are no dates. Such bounds and the names of their
/// partitions can name or count tenants. A table without a counter continues after its highest value.
pub(super) fn hide(schema: &Schema, subset: &mut Subset, hidden: &mut Hidden) -> Vec<Edit> {
    let mut edits = schema.drop_statements(Statement::sets_counter);
    for table in &schema.tables {
        let Some(partitions) = schema.partitions.get(table.own_name()) else {
            continue;
        };
        let key = schema.mentioned(table, &partitions.key);
        let is_date = |&column: &usize| table.columns[column].domain.is_date();
        if !partitions.has_bounds || (!key.is_empty() && key.iter().all(is_date)) {
            continue;
        }
        edits.push(partitions.removal.clone());
        hidden.unpartitioned.insert(table.own_name().to_owned());
        if partitions.key.is_atom()
            && key.first() == subset.scope.columns.by_table[table.index].as_ref()
        {
            let others = partitions.lists.iter().filter(|(_, values)| {
                values
                    .iter()
                    .all(|value| is_of_other(&subset.scope, table, value))
            });
            hidden
                .partitions
                .extend(others.map(|(name, _)| name.clone()));
        }
    }
    edits
}
