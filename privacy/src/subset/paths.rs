//! Finds the path from each table to the tenant, before any row is read.

use std::collections::BTreeSet;

use super::Tenant;
use crate::{
    PrivacyError, Problem,
    map::{Key, Reference, ResolvedMap, Role},
    schema::{Schema, by_table},
};

/// Reason why a table has rows in a copy, or has none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Path {
    /// This column names the tenant of each row.
    Column(usize),
    /// Rows belong to the tenant of their parent. This reference leads to the nearest one.
    Child(usize),
    /// Other rows need some of the rows, for example through this reference.
    Parent(usize),
    /// The table is shared, or no tenant was chosen.
    Whole,
    Excluded,
}

impl Path {
    pub(super) fn has_owners(self) -> bool {
        matches!(self, Self::Column(_) | Self::Child(_))
    }

    pub(super) fn column(self) -> Option<usize> {
        if let Self::Column(column) = self {
            Some(column)
        } else {
            None
        }
    }
}

/// Returns the path of each table.
pub(super) fn find(
    schema: &Schema,
    map: &ResolvedMap,
    tenant: Option<&Tenant>,
) -> Result<Vec<Path>, PrivacyError> {
    let columns = tenant
        .map(|tenant| tenant_columns(schema, &map.references, &tenant.column))
        .transpose()?;
    if let (Some(tenant), Some(columns)) = (tenant, &columns) {
        refuse_unread_columns(schema, map, tenant, columns)?;
    }
    let mut paths: Vec<Option<Path>> = (map.roles.iter().enumerate())
        .map(|(table, role)| match (role, &columns) {
            (Role::Excluded, _) => Some(Path::Excluded),
            (Role::Shared, _) | (_, None) => Some(Path::Whole),
            (Role::Ordinary, Some(columns)) => columns[table].map(Path::Column),
        })
        .collect();
    extend(&mut paths, &map.references, |paths, index, reference| {
        let has_owner = reference.is_owned
            && reference
                .parents
                .iter()
                .any(|key| paths[key.table].is_some_and(Path::has_owners));
        has_owner.then_some((std::slice::from_ref(&reference.child), Path::Child(index)))
    });
    extend(&mut paths, &map.references, |paths, index, reference| {
        paths[reference.child.table].map(|_| (&reference.parents[..], Path::Parent(index)))
    });
    let lost: BTreeSet<String> = schema
        .tables
        .iter()
        .filter(|table| paths[table.index].is_none())
        .map(|table| table.name().to_owned())
        .collect();
    paths
        .into_iter()
        .collect::<Option<_>>()
        .ok_or_else(|| PrivacyError::NoPath(lost.into_iter().collect()))
}

/// Gives values to tables that have none, until `step` finds no more.
fn extend<'r, T: Copy>(
    values: &mut [Option<T>],
    references: &'r [Reference],
    step: impl Fn(&[Option<T>], usize, &'r Reference) -> Option<(&'r [Key], T)>,
) {
    let by_table = by_table(values.len(), references.iter().map(Reference::tables));
    spread(values, &by_table, |known, index| {
        let found = step(known, index, &references[index]).into_iter();
        found.flat_map(|(keys, value)| keys.iter().map(move |key| (key.table, value)))
    });
}

/// Follows links between tables in rounds. `step` returns the values that a link gives to tables, and the first one counts.
///
/// `by_table` has the links of each table. A round only follows those of the tables that got a value in the round before.
fn spread<T, I: IntoIterator<Item = (usize, T)>>(
    values: &mut [Option<T>],
    by_table: &[Vec<usize>],
    step: impl Fn(&[Option<T>], usize) -> I,
) {
    let mut links: BTreeSet<usize> = by_table.iter().flatten().copied().collect();
    while !links.is_empty() {
        let round = std::mem::take(&mut links).into_iter();
        let found: Vec<(usize, T)> = round.flat_map(|link| step(values, link)).collect();
        for (table, value) in found {
            if values[table].is_none() {
                values[table] = Some(value);
                links.extend(&by_table[table]);
            }
        }
    }
}

/// Returns the column that names the tenant in each table: the given one, the key that it refers to, or the only column that
/// refers to one of these.
fn tenant_columns(
    schema: &Schema,
    references: &[Reference],
    name: &str,
) -> Result<Vec<Option<usize>>, Problem> {
    let named = match name.contains('.') {
        true => schema.find_column(name)?,
        false => schema
            .user_tables()
            .filter_map(|table| Some((table, table.column(name).ok()?)))
            .collect(),
    };
    if named.is_empty() {
        return Err(Problem::unknown(
            "column",
            name,
            schema
                .user_tables()
                .flat_map(|table| &table.columns)
                .map(|column| column.name.as_str()),
        ));
    }
    if name.eq_ignore_ascii_case("id")
        && named
            .iter()
            .any(|(table, _)| table.name() != named[0].0.name())
    {
        return Err(Problem::new(
            format!("the column {name} has another meaning in each table"),
            "name the table of the tenants too, as in `--tenant tenants.id=42`",
        ));
    }
    let mut columns = vec![None; schema.tables.len()];
    named
        .iter()
        .for_each(|(table, column)| columns[table.index] = Some(*column));
    let plain = references
        .iter()
        .filter(|reference| reference.is_plain() && reference.is_owned);
    let pairs = plain.flat_map(|Reference { child, parents, .. }| {
        parents.iter().flat_map(|parent| {
            child
                .columns
                .iter()
                .zip(&parent.columns)
                .map(|(from, to)| ((child.table, *from), (parent.table, *to)))
        })
    });
    let pairs: Vec<_> = pairs.collect();
    let count = columns.len();
    let by_child = by_table(count, pairs.iter().map(|(child, _)| [child.0]));
    let by_table = by_table(
        count,
        pairs.iter().map(|(child, parent)| [child.0, parent.0]),
    );
    spread(&mut columns, &by_table, |known, index| {
        let is_known = |(table, column): (usize, usize)| known[table] == Some(column);
        let (child, parent) = pairs[index];
        let has_rival = || {
            let mut own = by_child[child.0].iter().map(|&other| pairs[other]);
            own.any(|(other, key)| other.1 != child.1 && is_known(key))
        };
        match is_known(child) {
            true => Some(parent),
            false => (is_known(parent) && !has_rival()).then_some(child),
        }
    });
    Ok(columns)
}

/// Fails if a table has a column with the name of a tenant column, but the selection would ignore its values.
fn refuse_unread_columns(
    schema: &Schema,
    map: &ResolvedMap,
    tenant: &Tenant,
    columns: &[Option<usize>],
) -> Result<(), Problem> {
    let known = schema
        .tables
        .iter()
        .zip(columns)
        .filter_map(|(table, column)| {
            column
                .filter(|column| table.primary != [*column])
                .map(|column| &table.columns[column].name)
        });
    let names: BTreeSet<&String> = if tenant.column.contains('.') {
        known.collect()
    } else {
        [&tenant.column].into()
    };
    let by_child = map.by_child();
    for table in schema
        .tables
        .iter()
        .filter(|table| map.roles[table.index] == Role::Ordinary && columns[table.index].is_none())
    {
        for name in &names {
            let Ok(column) = table.column(name) else {
                if schema
                    .generated(table)
                    .any(|column| column.name.eq_ignore_ascii_case(name))
                {
                    return Err(Problem::new(
                        format!(
                            "cannot read the tenant from {}.{name}: the column is generated",
                            table.name()
                        ),
                        "make it an ordinary column, or exclude the table",
                    ));
                }
                continue;
            };
            let is_other = |&index: &usize| {
                let reference = &map.references[index];
                let parent = &reference.parents[0];
                reference.child.columns.contains(&column)
                    && (!reference.is_owned
                        || !reference.is_plain()
                        || columns[parent.table].is_none_or(|key| !parent.columns.contains(&key)))
            };
            if !by_child[table.index].iter().any(is_other) {
                return Err(Problem::new(
                    format!("cannot tell if {} names the tenant", table.label(column)),
                    format!(
                        "if it does, pass `--tenant {name}={}`; otherwise declare its [[reference]]",
                        tenant.value
                    ),
                ));
            }
        }
    }
    Ok(())
}

/// Returns for each table if references lead to it from the given ones.
pub(super) fn ancestors(map: &ResolvedMap, tables: &[usize]) -> Vec<bool> {
    let mut reached: Vec<Option<()>> = (0..map.roles.len())
        .map(|table| tables.contains(&table).then_some(()))
        .collect();
    extend(&mut reached, &map.references, |reached, _, reference| {
        reached[reference.child.table].map(|()| (&reference.parents[..], ()))
    });
    reached.iter().map(Option::is_some).collect()
}
