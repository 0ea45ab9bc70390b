//! Finds tables such as `ledger_accounts` that a column such as `account_id` can mean as well as the table of tenants.

use std::collections::{BTreeMap, HashSet};

use tables::schema::{Schema, Table};

use super::columns::{ColumnId, is_named_after};
use crate::{
    PrivacyError,
    input::Input,
    model::names::{short_name, singular, words},
};

/// Returns for some of the columns the other tables that fit both their name and their values. `key` is that of the tenants.
pub fn find(
    input: &mut Input<'_>,
    schema: &Schema,
    key: ColumnId,
    columns: impl IntoIterator<Item = ColumnId>,
) -> Result<BTreeMap<ColumnId, Vec<usize>>, PrivacyError> {
    let name = |table: &Table| Vec::from_iter(words(short_name(table)).iter().map(|w| singular(w)));
    let tenants = name(&schema.tables[key.0]);
    // `account_linked_accounts` links tenants.
    let is_namesake = |table: &&Table| {
        let own = name(table);
        own.ends_with(&tenants)
            && !own.starts_with(&tenants)
            && table.primary.len() == 1
            && schema.named(table.name())[0].index == table.index
    };
    let namesakes: Vec<&Table> = schema.user_tables().filter(is_namesake).collect();
    let mut found = BTreeMap::<ColumnId, Vec<usize>>::new();
    if namesakes.is_empty() {
        return Ok(found);
    }
    let domain = &schema.tables[key.0].columns[key.1].domain;
    let mut values = |(table, column): ColumnId| {
        let mut values = HashSet::new();
        for (part, column) in schema.find_column(&schema.tables[table].label(column))? {
            input.rows(part, &[column], |row| {
                let value = row.value(column)?;
                values.extend(value.map(|value| domain.canonical(&value.text).to_lowercase()));
                Ok(())
            })?;
        }
        Ok::<_, PrivacyError>(values)
    };
    let keys = values(key)?;
    for id in columns {
        let table = &schema.tables[id.0];
        if schema.named(table.name())[0].index != id.0 {
            continue;
        }
        let own = values(id)?;
        let unknown = own.difference(&keys).count();
        for other in namesakes.iter().filter(|other| other.index != id.0) {
            let is_related = name(other).first() == name(table).first();
            let has_own_column = (table.columns.iter()).any(|c| is_named_after(&c.name, other));
            if unknown == own.len() || has_own_column || !(is_related || unknown > 0) {
                continue;
            }
            let others = values((other.index, other.primary[0]))?;
            // A table with a column of the same name as its key only extends the tenants.
            let extends = other.columns[other.primary[0]].name == table.columns[id.1].name
                && others.is_subset(&keys);
            let missing = own.difference(&others).count();
            if !extends && (missing == 0 || (is_related && missing <= unknown)) {
                found.entry(id).or_default().push(other.index);
            }
        }
    }
    Ok(found)
}
