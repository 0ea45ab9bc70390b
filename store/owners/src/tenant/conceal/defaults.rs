//! Finds the defaults of columns and domains that take values from sequences, and the labels that name other tenants.

use std::collections::{BTreeSet, HashMap, HashSet};

use tables::schema::{Fragment, Schema, Table};

use crate::subset::{Scope, mentioned::can_be_key};

/// Columns, each as the position of its table and its own.
#[derive(Default)]
pub(super) struct Defaults {
    /// Columns by the name of their sequence.
    pub(super) users: HashMap<String, Vec<(usize, usize)>>,
    /// Number that a default adds to the value of its sequence.
    pub(super) offsets: HashMap<(usize, usize), i64>,
    /// Columns whose values do not show those of the sequence.
    pub(super) unclear: HashSet<(usize, usize)>,
}

impl Defaults {
    pub(super) fn read(schema: &Schema) -> Self {
        let mut found = Self::default();
        for table in &schema.tables {
            for (position, column) in table.description.row_columns().enumerate() {
                let (id, domain) = ((table.index, position), &table.columns[position].domain);
                let own = column
                    .default
                    .as_deref()
                    .map(|sql| Fragment::parse(schema.syntax, sql));
                let inherited = || {
                    domain
                        .named
                        .iter()
                        .find_map(|name| schema.domains.get(name)?.default.as_ref())
                };
                let default = own.as_ref().or_else(inherited);
                for call in default
                    .iter()
                    .flat_map(|default| default.sequence_calls(schema.syntax))
                {
                    found.users.entry(call.sequence).or_default().push(id);
                    if let Some(offset) = call.offset {
                        found.offsets.extend((offset != 0).then_some((id, offset)));
                    } else if domain.is_number() || !call.ends_text {
                        found.unclear.insert(id);
                    }
                }
            }
        }
        found
    }
}

/// Returns a caution if the labels of a tenant column have the key of another tenant.
pub(super) fn naming_others(schema: &Schema, scope: &Scope) -> Option<String> {
    let naming = schema.tables.iter().filter_map(|table| {
        let column = scope.columns.by_table[table.index]?;
        let mut labels = table.columns[column].domain.labels().iter();
        labels
            .any(|key| can_be_key(key) && is_of_other(scope, table, key))
            .then(|| table.label(column))
    });
    let naming = Vec::from_iter(BTreeSet::from_iter(naming)).join(", ");
    (!naming.is_empty())
        .then(|| format!("the labels of these columns may name other tenants: {naming}"))
}

/// Returns true if a value in the tenant column of a table is not that of the tenant.
pub(super) fn is_of_other(scope: &Scope, table: &Table, value: &str) -> bool {
    let own = scope.columns.by_table[table.index].zip(scope.value());
    own.is_some_and(|(column, own)| {
        let domain = &table.columns[column].domain;
        domain.canonical(own) != domain.canonical(value)
    })
}
