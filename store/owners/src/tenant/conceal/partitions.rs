//! Finds the partitions that can hold only rows of other tenants.

use std::{
    cmp::Ordering,
    collections::{HashMap, HashSet, hash_map::Entry},
};

use tables::schema::{Attachment, Bound, ConstraintKind, Edit, End, Schema, Table};

use super::Hidden;
use crate::{
    PrivacyError,
    input::Input,
    map::Reference,
    subset::{Subset, columns::is_unique},
};

/// Adds the partitions of other tenants to `hidden`. Returns the edits that take their values out of the remaining lists.
pub(super) fn hide(
    input: &mut Input<'_>,
    schema: &Schema,
    subset: &Subset,
    hidden: &mut Hidden,
) -> Result<Vec<Edit>, PrivacyError> {
    let keys = schema.partition_keys();
    let mut judge = Judge::new(schema, subset, hidden);
    let mut edits = Vec::new();
    for Attachment {
        table,
        partition,
        bound,
    } in &schema.attachments
    {
        let leaves = schema.named(partition);
        let (Some(leaf), Some(key)) = (schema.named(table).first().copied(), keys.get(table))
        else {
            continue;
        };
        let leaf = leaves.first().copied().unwrap_or(leaf);
        let Ok(column) = leaf.column(key) else {
            continue;
        };
        let is_empty = leaves.iter().all(|leaf| subset.count(leaf) == 0);
        let is_foreign = if let Bound::List(items) = bound {
            let mut own = Vec::new();
            for item in items {
                match &item.text {
                    Some(text) if judge.is_foreign(input, leaf, column, text)? => {}
                    _ => own.push(item),
                }
            }
            let is_exact = is_empty
                || (judge.own_value(leaf, column).is_some()
                    && !leaves.iter().any(|leaf| subset.has_unowned_rows(leaf)));
            if !own.is_empty() && own.len() < items.len() && is_exact {
                edits.extend(schema.narrow(items, &own));
            }
            own.is_empty()
        } else {
            (judge.own_value(leaf, column)).is_some_and(|value| is_outside(value, bound))
        };
        if is_foreign && is_empty {
            hidden.tables.insert(partition.clone());
        }
    }
    for table in schema.user_tables() {
        if schema.inherits.contains_key(table.own_name())
            && subset.count(table) == 0
            && judge.checks_other_tenant(table)
        {
            hidden.tables.insert(table.own_name().to_owned());
        }
    }
    for Attachment { partition, .. } in &schema.attachments {
        let above = schema.with_partitioned(partition);
        if above.iter().any(|name| hidden.tables.contains(name)) {
            hidden.tables.insert(partition.clone());
        }
    }
    Ok(edits)
}

/// Returns a caution for the empty partitions that stay because an expression computes their key from the tenant column.
pub(super) fn doubt(schema: &Schema, subset: &Subset, hidden: &Hidden) -> Option<String> {
    let keys = schema.partition_keys();
    let is_unclear = |table: &&Table| {
        let column = subset.scope.columns.by_table[table.index];
        !hidden.tables.contains(table.own_name())
            && schema.constraints(table).any(|key| {
                matches!(key.kind, ConstraintKind::Partitioning)
                    && (keys.get(&key.name)).is_none_or(|name| table.column(name).is_err())
                    && column
                        .is_some_and(|own| schema.mentioned(table, &key.expression).contains(&own))
            })
            && subset.count(table) == 0
    };
    let names: Vec<&str> = schema
        .user_tables()
        .filter(is_unclear)
        .map(Table::own_name)
        .collect();
    (!names.is_empty()).then(|| {
        format!(
            "these partitions stay, although they may be those of other tenants: {}",
            names.join(", ")
        )
    })
}

/// Returns true if the bound is a range, and no row in it has a value in the first column of the key.
fn is_outside(value: &str, bound: &Bound) -> bool {
    let Bound::Range {
        from,
        to,
        includes_end,
    } = bound
    else {
        return false;
    };
    let compare = |end: &End| match end {
        End::Lowest => Ordering::Greater,
        End::Highest => Ordering::Less,
        End::Value(end) => match (value.parse::<i128>(), end.parse::<i128>()) {
            (Ok(value), Ok(end)) => value.cmp(&end),
            _ => value.cmp(end),
        },
    };
    compare(from).is_lt() || compare(to).is_gt() || (compare(to).is_eq() && !includes_end)
}

/// Tells the values of the tenant from those of others.
struct Judge<'a> {
    schema: &'a Schema,
    subset: &'a Subset,
    /// Names of the tenant columns. Excluded tables have no references that would show theirs.
    names: HashSet<&'a str>,
    /// References of one column, by their start.
    references: HashMap<(usize, usize), &'a Reference>,
    /// Keys of the selected rows of some parents.
    selected_keys: HashMap<usize, HashSet<String>>,
    /// Texts that identify other tenants: the names of their schemas and, once they are read, their unique texts.
    labels: HashSet<String>,
    has_read_labels: bool,
}

impl<'a> Judge<'a> {
    fn new(schema: &'a Schema, subset: &'a Subset, hidden: &Hidden) -> Self {
        let columns = schema.tables.iter().zip(&subset.scope.columns.by_table);
        let names = columns.filter_map(|(table, column)| {
            let column = column.filter(|column| table.primary != [*column])?;
            Some(table.columns[column].name.as_str())
        });
        let single = (subset.references().iter())
            .filter(|reference| reference.is_plain() && reference.child.columns.len() == 1);
        Self {
            schema,
            subset,
            names: names.collect(),
            references: single
                .map(|reference| {
                    (
                        (reference.child.table, reference.child.columns[0]),
                        reference,
                    )
                })
                .collect(),
            selected_keys: HashMap::new(),
            labels: hidden.schemas.iter().cloned().collect(),
            has_read_labels: false,
        }
    }

    /// Returns the value of the tenant, if a column names tenants.
    fn own_value(&self, table: &Table, column: usize) -> Option<&'a str> {
        let scope = &self.subset.scope;
        let is_tenant_column = scope.columns.by_table[table.index] == Some(column)
            || (!self.subset.has_table(table) && self.names.contains(&*table.columns[column].name));
        scope.value().filter(|_| is_tenant_column)
    }

    /// Returns true if only rows of other tenants can have a value in a column.
    fn is_foreign(
        &mut self,
        input: &mut Input<'_>,
        table: &Table,
        column: usize,
        value: &str,
    ) -> Result<bool, PrivacyError> {
        let (schema, subset) = (self.schema, self.subset);
        let domain = &table.columns[column].domain;
        if let Some(own) = self.own_value(table, column) {
            return Ok(domain.canonical(own) != domain.canonical(value));
        }
        let reference = self.references.get(&(table.index, column));
        let Some(reference) = reference.filter(|found| subset.has_owners(found.parents[0].table))
        else {
            self.read_labels(input)?;
            return Ok(self.labels.contains(value));
        };
        let keys = match self.selected_keys.entry(reference.parents[0].table) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(vacant) => {
                let mut keys = HashSet::new();
                for key in &reference.parents {
                    subset.rows(input, &schema.tables[key.table], &key.columns, |row| {
                        let value = row.value(key.columns[0])?;
                        keys.extend(value.map(|value| domain.canonical(&value.text).into_owned()));
                        Ok(())
                    })?;
                }
                vacant.insert(keys)
            }
        };
        Ok(!keys.contains(&*domain.canonical(value)))
    }

    fn read_labels(&mut self, input: &mut Input<'_>) -> Result<(), PrivacyError> {
        let key = self.subset.scope.columns.key;
        let Some((table, _)) = key.filter(|_| !std::mem::replace(&mut self.has_read_labels, true))
        else {
            return Ok(());
        };
        let (table, subset) = (&self.schema.tables[table], self.subset);
        let is_label = |column: &usize| {
            table.columns[*column].domain.is_text() && is_unique(table, &[*column])
        };
        for column in (0..table.columns.len()).filter(is_label) {
            input.rows(table, &[column], |row| {
                let value = row
                    .value(column)?
                    .filter(|_| subset.is_foreign(table, row.number));
                self.labels
                    .extend(value.map(|value| value.text.into_owned()));
                Ok(())
            })?;
        }
        Ok(())
    }

    /// Returns true if a table has a constraint such as `CHECK (tenant_id = 7)` for another tenant.
    fn checks_other_tenant(&self, table: &Table) -> bool {
        let own = (0..table.columns.len())
            .find_map(|column| Some((&table.columns[column], self.own_value(table, column)?)));
        let Some((column, own)) = own else {
            return false;
        };
        let checks = self.schema.constraints(table);
        let checks = checks.filter(|constraint| matches!(constraint.kind, ConstraintKind::Check));
        let is_own =
            |value: &String| column.domain.canonical(value) == column.domain.canonical(own);
        (checks.map(|check| {
            self.schema
                .limits(&check.expression, &|name| name == column.name)
        }))
        .any(|values| !values.is_empty() && !values.iter().any(is_own))
    }
}
