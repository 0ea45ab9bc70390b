//! Finds the tenants of single rows, by the rule that selects the rows of a tenant.

use std::collections::{BTreeSet, HashMap};

use tables::{schema::Schema, values::Type};

use super::{
    Scope,
    edges::ABSENT,
    graph::Graph,
    paths::{self, Path},
};
use crate::{
    PrivacyError,
    input::Input,
    map::{ResolvedMap, Role},
};

/// Number of a row that names no tenant.
const NONE: u32 = u32::MAX;
/// Number of a row that names a person instead.
const PERSONAL: u32 = NONE - 1;

/// The tenants of all rows. Memory holds four bytes for each row of a table that has tenants.
pub struct RowTenants {
    graph: Graph,
    /// True for each table whose rows can have a tenant.
    pub has_tenants: Vec<bool>,
    /// True for each reference through which a row belongs to the tenants of its parent.
    is_owned: Vec<bool>,
    /// Position in `keys` of the tenant that each row names.
    named: Vec<u32>,
    pub domain: Type,
    pub keys: Vec<String>,
    /// Names with which `--tenant` chooses among the same tenants, such as `clinics.id` and `clinic_id`.
    pub names: BTreeSet<String>,
}

impl RowTenants {
    /// Reads the keys of all tables that lead to the tenants of a scope. Fails if it is unclear whether a column names the
    /// tenant, in a table that `matters`.
    pub fn read(
        input: &mut Input<'_>,
        schema: &Schema,
        mut map: ResolvedMap,
        scope: &Scope,
        matters: impl Fn(usize) -> bool,
    ) -> Result<Self, PrivacyError> {
        let doubts = scope
            .columns
            .doubts
            .iter()
            .filter(|((table, _), _)| matters(*table));
        PrivacyError::check(doubts.map(|(_, doubt)| doubt.problem.clone()).collect())?;
        let paths = paths::trace(&map, scope);
        let columns: Vec<Option<usize>> = paths
            .iter()
            .map(|path| path.and_then(Path::column))
            .collect();
        let has_owners =
            |table: usize| matches!(paths[table], Some(Path::Column(_) | Path::Child(_)));
        for (table, role) in map.roles.iter_mut().enumerate() {
            if !has_owners(table) {
                *role = Role::Excluded;
            }
        }
        map.references
            .retain(|reference| reference.tables().all(has_owners));
        let given = scope.tenant.iter().map(|tenant| tenant.column.clone());
        let (mut names, mut domain) = (BTreeSet::from_iter(given), None);
        for (table, column) in schema.tables.iter().zip(&columns) {
            let Some(column) = *column else { continue };
            names.insert(table.label(column));
            if table.primary == [column] || domain.is_none() {
                domain = Some(table.columns[column].domain.clone());
            }
            if table.primary != [column] {
                names.insert(table.columns[column].name.clone());
            }
        }
        let domain = domain.unwrap_or_default();
        let (mut numbers, mut keys, mut named) = (HashMap::new(), Vec::new(), Vec::new());
        let naming: Vec<_> = (0..columns.len())
            .map(|table| scope.naming_columns(table, columns[table]))
            .collect();
        let mut graph = Graph::read(input, schema, &map, &naming, |_, row| {
            let value = columns[row.table.index].map(|column| scope.named_tenant(row, column));
            named.push(value.transpose()?.flatten().map_or(NONE, |value| {
                let key = domain.canonical(&value);
                numbers.get(&*key).copied().unwrap_or_else(|| {
                    numbers.insert(key.to_string(), keys.len() as u32);
                    keys.push(key.to_string());
                    keys.len() as u32 - 1
                })
            }));
            Ok(())
        })?;
        for table in (0..paths.len()).filter(|&at| scope.mixes_persons(at)) {
            for row in graph.rows[table].clone() {
                if named[row as usize] == NONE {
                    graph.to_children.neighbours(row, |child| {
                        if map.references[child.reference].may_name_person {
                            named[child.row as usize] = PERSONAL;
                        }
                    })?;
                }
            }
        }
        Ok(Self {
            graph,
            has_tenants: (0..paths.len()).map(has_owners).collect(),
            is_owned: map
                .references
                .iter()
                .map(|reference| reference.is_owned)
                .collect(),
            named,
            domain,
            keys,
            names,
        })
    }

    /// Treats all other ids as NULL.
    pub fn keep_only(&mut self, tenants: &BTreeSet<usize>) {
        for named in &mut self.named {
            if *named != PERSONAL && !tenants.contains(&(*named as usize)) {
                *named = NONE;
            }
        }
    }

    /// Returns the position of a tenant in `keys`, if a row names it.
    pub fn find(&self, value: &str) -> Option<usize> {
        let value = self.domain.canonical(value);
        self.keys.iter().position(|key| *key == value)
    }

    /// Returns the tenant that a row names, or else those of its parents, as positions in `keys`.
    pub fn of(&mut self, table: usize, position: u64) -> Result<BTreeSet<usize>, PrivacyError> {
        let rows = &self.graph.rows[table];
        let first = Some(rows.start + position).filter(|row| rows.contains(row));
        let (mut pending, mut seen, mut tenants) =
            (Vec::from_iter(first), BTreeSet::new(), BTreeSet::new());
        while let Some(row) = pending.pop() {
            match self.named[row as usize] {
                NONE => self.graph.to_parents.neighbours(row, |parent| {
                    if parent.row != ABSENT
                        && self.is_owned[parent.reference]
                        && seen.insert(parent.row)
                    {
                        pending.push(parent.row);
                    }
                })?,
                PERSONAL => {}
                tenant => drop(tenants.insert(tenant as usize)),
            }
        }
        Ok(tenants)
    }
}
