//! Reads the keys of excluded tables, so that `unlink` knows whose row it cuts a reference to.

use std::collections::BTreeSet;

use tables::schema::Schema;

use super::{
    ForeignRows, Request, Scope, Subset,
    edges::Neighbour,
    graph::Graph,
    objections::is_choice,
    paths::{self, Path},
};
use crate::{
    PrivacyError, Problem,
    input::Input,
    map::{Reference, ResolvedMap, Role},
    model::Model,
};

/// Excluded tables that can decide on the tenant of rows in other tables.
#[derive(Clone, Debug, Default, serde::Serialize, serde::Deserialize)]
pub(crate) struct ExcludedOwners {
    pub(crate) tables: BTreeSet<usize>,
    /// References from these tables towards the tenants.
    pub(super) references: Vec<Reference>,
    /// Tenant column of each table, if these were not excluded.
    columns: Vec<Option<usize>>,
}

impl ExcludedOwners {
    pub(super) fn find(
        input: &mut Input<'_>,
        schema: &Schema,
        model: &Model<'_>,
        map: &ResolvedMap,
        scope: &Scope,
        request: &Request,
    ) -> Result<Self, PrivacyError> {
        let is_excluded =
            |table: usize| map.roles[table] == Role::Excluded && !scope.is_of_other(table);
        let mut ends = map.references.iter().flat_map(Reference::tables);
        if scope.rules.is_some()
            || request.foreign_rows != ForeignRows::Unlink
            || !ends.any(is_excluded)
        {
            return Ok(Self::default());
        }
        let mut all = request.map.all_references(schema)?;
        for table in (0..map.roles.len()).filter(|&table| !is_excluded(table)) {
            all.roles[table] = map.roles[table];
        }
        all.references.retain(
            |Reference {
                 child,
                 is_constraint,
                 ..
             }| {
                !(*is_constraint
                    && is_excluded(child.table)
                    && is_choice(&schema.tables[child.table], child.columns[0]))
            },
        );
        let mut wide = scope.clone();
        match Scope::find(input, schema, model, &mut all, request) {
            Ok(Scope { columns, .. })
                if columns.key == scope.columns.key || scope.columns.key.is_none() =>
            {
                for table in (0..map.roles.len()).filter(|&table| is_excluded(table)) {
                    let mut doubts = columns.doubts.range((table, 0)..(table + 1, 0));
                    let likely = doubts.find(|(_, doubt)| doubt.rivals.is_none());
                    wide.columns.by_table[table] =
                        columns.by_table[table].or(likely.map(|(id, _)| id.1));
                }
            }
            // The name of the column has another meaning in an excluded table, so only references count.
            Ok(_) | Err(PrivacyError::Rules(_)) => {
                for table in (0..map.roles.len()).filter(|&table| is_excluded(table)) {
                    wide.columns.by_table[table]
                        .take_if(|column| scope.columns.key != Some((table, *column)));
                }
            }
            Err(error) => return Err(error),
        }
        let paths = paths::trace(&all, &wide);
        let has_owners = |table: usize| paths[table].is_some_and(Path::has_owners);
        all.references.retain(|reference| {
            let child = &reference.child;
            let decides = match paths[child.table] {
                Some(Path::Column(column)) => {
                    child.columns == [column]
                        || !schema.tables[child.table].columns[column]
                            .domain
                            .is_required
                }
                path => matches!(path, Some(Path::Child(_))),
            };
            decides
                && reference.is_owned
                && reference.parents.iter().any(|key| has_owners(key.table))
        });
        let (excluded, others): (Vec<_>, Vec<_>) =
            (0..map.roles.len()).partition(|&table| is_excluded(table));
        let is_needed = paths::ancestors(&all, &others);
        let tables: BTreeSet<usize> = excluded
            .into_iter()
            .filter(|&table| is_needed[table] && has_owners(table))
            .collect();
        all.references
            .retain(|reference| tables.contains(&reference.child.table));
        Ok(Self {
            tables,
            references: all.references,
            columns: wide.columns.by_table,
        })
    }

    /// Returns the roles with which the keys of these tables are read.
    pub(crate) fn roles(&self, map: &ResolvedMap) -> Vec<Role> {
        let mut roles = map.roles.clone();
        for &table in &self.tables {
            roles[table] = Role::Ordinary;
        }
        roles
    }

    /// Says why a pass that has failed read excluded tables.
    pub(crate) fn explain(&self, schema: &Schema, error: PrivacyError) -> PrivacyError {
        let names: BTreeSet<&str> = self
            .tables
            .iter()
            .map(|&table| schema.tables[table].name())
            .collect();
        let causes =
            std::iter::successors(Some(&error as &dyn std::error::Error), |own| own.source());
        let cause = Vec::from_iter(causes.map(ToString::to_string)).join(": ");
        let Some(name) = names.iter().find(|name| cause.contains(**name)) else {
            return error;
        };
        Problem::new(
            format!("cannot read the keys of the excluded table {name}, which show whose rows refer to it: {cause}"),
            "make the table readable, or declare each [[reference]] to it with `owned = false`",
        )
        .into()
    }
}

impl Subset {
    /// Finds the owners again with the excluded tables, and takes over what that shows about other tenants.
    pub(super) fn consult_excluded(
        &mut self,
        input: &mut Input<'_>,
        schema: &Schema,
        graph: &Graph,
    ) -> Result<(), PrivacyError> {
        let excluded = &self.scope.excluded_owners;
        if excluded.tables.is_empty() {
            return Ok(());
        }
        let (mut map, mut scope) = (self.map.clone(), self.scope.clone());
        map.roles = excluded.roles(&self.map);
        map.references.extend_from_slice(&excluded.references);
        scope.columns.by_table.clone_from(&excluded.columns);
        let mut wide = Self::new(schema, map, scope)?;
        let mut all = wide
            .find_owners(input, schema, ForeignRows::Tolerate)
            .map_err(|error| excluded.explain(schema, error))?;
        let found = &wide.owners;
        let inherits = |end: Neighbour| {
            let reference = &wide.map.references[end.reference];
            wide.owns(end) && (reference.is_constraint || !reference.is_joint)
        };
        // An excluded row of two tenants stops no export itself, so its children must.
        let mut doubtful = found.disputed.clone();
        all.to_children.spread(&mut doubtful, |child| {
            inherits(child) && found.joint.contains(child.row)
        })?;
        let tables = graph.rows.iter().zip(&all.rows);
        for (row, same) in tables.flat_map(|(rows, same)| rows.clone().zip(same.clone())) {
            let owners = &mut self.owners;
            owners
                .foreign
                .extend(found.foreign.contains(same).then_some(row));
            owners
                .common
                .extend(found.joint.contains(same).then_some(row));
            if !doubtful.contains(same) {
                continue;
            }
            all.to_parents.neighbours(same, |parent| {
                if wide.gives_away(parent, &found.foreign)
                    || (inherits(parent) && doubtful.contains(parent.row))
                {
                    owners
                        .evidence
                        .entry(parent.reference)
                        .or_default()
                        .insert(row);
                }
            })?;
        }
        Ok(())
    }
}
