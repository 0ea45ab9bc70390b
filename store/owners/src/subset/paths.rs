//! Finds the path from each table to the tenant, before any row is read.

use std::collections::{BTreeSet, HashSet};

use tables::schema::{Schema, Table};

use super::{Scope, columns::is_unique};
use crate::{
    PrivacyError,
    map::{Key, Map, Reference, ReferenceKind, ResolvedMap, Role},
    schema::by_table,
};

/// Reason why a table has rows in a copy, or has none.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum Path {
    /// The table is in the schema of the tenant.
    Schema,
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
    pub fn has_owners(self) -> bool {
        matches!(self, Self::Schema | Self::Column(_) | Self::Child(_))
    }

    pub fn column(self) -> Option<usize> {
        if let Self::Column(column) = self {
            Some(column)
        } else {
            None
        }
    }

    pub fn reason(self, schema: &Schema, map: &ResolvedMap, table: &Table) -> String {
        match self {
            Self::Schema => "in the schema of the tenant".to_owned(),
            Self::Column(column) => {
                format!("its column {} names the tenant", table.columns[column].name)
            }
            Self::Child(index) if map.references[index].kind == ReferenceKind::Part => {
                let key = &map.references[index].parents[0];
                format!(
                    "part of {}",
                    schema.tables[key.table].label(key.columns[key.columns.len() - 1])
                )
            }
            Self::Child(index) => format!("child: {}", map.references[index].label(schema)),
            Self::Parent(index) => format!("parent: {}", map.references[index].label(schema)),
            Self::Whole => "shared".to_owned(),
            Self::Excluded => "excluded".to_owned(),
        }
    }
}

/// Returns the path of each table.
pub(super) fn find(map: &ResolvedMap, scope: &Scope) -> Vec<Path> {
    let paths: Option<_> = trace(map, scope).into_iter().collect();
    paths.expect("a settled scope excludes each table without a path")
}

/// Returns the path of each table that has one.
pub fn trace(map: &ResolvedMap, scope: &Scope) -> Vec<Option<Path>> {
    let mut paths: Vec<Option<Path>> = (map.roles.iter().enumerate())
        .map(|(table, role)| match role {
            Role::Excluded => Some(Path::Excluded),
            _ if scope.is_own(table) => Some(Path::Schema),
            Role::Ordinary if scope.is_limited() => scope.columns.by_table[table].map(Path::Column),
            Role::Shared | Role::Ordinary => Some(Path::Whole),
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
    paths
}

/// Returns for each reference if it leads from a key to the rows that refer to it. A key needs no such row.
pub(super) fn reverse_references(schema: &Schema, references: &[Reference]) -> Vec<bool> {
    let plain = references
        .iter()
        .filter(|one| one.is_plain() && one.kind != ReferenceKind::Part);
    let ends: HashSet<(&Key, &Key)> = plain
        .flat_map(|reference| (reference.parents.iter()).map(|key| (&reference.child, key)))
        .collect();
    let rank = |key: &Key| {
        let table = &schema.tables[key.table];
        (is_unique(table, &key.columns), table.primary == key.columns)
    };
    let is_reverse = |reference: &Reference| {
        let (child, parent) = (&reference.child, &reference.parents[0]);
        if reference.kind != ReferenceKind::Plain {
            return reference.kind == ReferenceKind::Part;
        }
        !reference.is_constraint
            && reference.path.is_none()
            && (rank(child) > rank(parent)
                || (rank(child) == rank(parent) && ends.contains(&(parent, child))))
    };
    references.iter().map(is_reverse).collect()
}

pub(crate) fn forward_references<'r>(
    schema: &Schema,
    references: &'r [Reference],
) -> Vec<&'r Reference> {
    let all = references
        .iter()
        .zip(reverse_references(schema, references));
    let forward = all.filter(|(_, is_reverse)| !is_reverse);
    forward.map(|(reference, _)| reference).collect()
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
pub(super) fn spread<T, I: IntoIterator<Item = (usize, T)>>(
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

/// Returns for each table without a way to a tenant if it has one through an excluded table. Its rows can then be any tenant's.
pub(crate) fn behind_exclusions(
    schema: &Schema,
    declared: &Map,
    scope: &Scope,
    is_excluded: impl Fn(usize) -> bool,
    has_way: impl Fn(usize) -> bool,
) -> Result<Vec<bool>, PrivacyError> {
    let tables = schema.tables.iter();
    let names: HashSet<&str> = (tables.clone().zip(&scope.columns.by_table))
        .filter_map(|(table, column)| Some((table, (*column)?)))
        .filter(|(table, column)| table.primary != [*column])
        .map(|(table, column)| &*table.columns[column].name)
        .collect();
    let names_tenant = |table: &Table| names.iter().any(|name| table.has_column(name));

    let mut behind: Vec<Option<()>> = tables
        .map(|table| (is_excluded(table.index) && names_tenant(table)).then_some(()))
        .collect();
    let all = declared.all_references(schema)?;
    extend(&mut behind, &all.references, |behind, _, reference| {
        let (child, parent) = (&reference.child, reference.parents[0].table);
        let leads = behind[parent].is_some() || (is_excluded(child.table) && has_way(parent));
        (leads && reference.is_owned && !has_way(child.table))
            .then_some((std::slice::from_ref(child), ()))
    });
    Ok(behind.iter().map(Option::is_some).collect())
}

/// Returns for each table if references lead to it from the given ones.
pub fn ancestors(map: &ResolvedMap, tables: &[usize]) -> Vec<bool> {
    let mut reached = vec![None; map.roles.len()];
    for &table in tables {
        reached[table] = Some(());
    }
    extend(&mut reached, &map.references, |reached, _, reference| {
        reached[reference.child.table].map(|()| (&reference.parents[..], ()))
    });
    reached.iter().map(Option::is_some).collect()
}
