//! Decides which columns of a row a tenant does not get.

use std::collections::{BTreeMap, BTreeSet};

use protocol::manifest::OmissionKind;
use tables::schema::{ConstraintKind, Schema, Table};

use super::{
    ForeignRows, Request, Scope, Subset,
    columns::ColumnId,
    nullable_columns,
    placeholders::Placeholders,
    waiting::{Waiting, is_structural},
};
use crate::{
    PrivacyError, Problem,
    input::Input,
    map::{Reference, ReferenceKind, ResolvedMap, Role},
};

/// Part of a row that a tenant gets, apart from the columns in `withhold`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Detail {
    Keys,
    /// The keys, and the `columns` of its line.
    Listed,
    All,
}

#[derive(Debug, Default, serde::Serialize, serde::Deserialize)]
pub struct ColumnRules {
    /// Columns without which the copy would not load.
    fixed: BTreeSet<ColumnId>,
    pub withheld: BTreeSet<ColumnId>,
    /// Withheld columns that wait for a decision. The copy lacks them, so they need no placeholder.
    absent: BTreeSet<ColumnId>,
}

/// Returns the keys, and the other columns that can have no placeholder.
pub(crate) fn fixed_columns(
    schema: &Schema,
    map: &ResolvedMap,
    tenant_columns: &[Option<usize>],
) -> BTreeSet<ColumnId> {
    let keys = map.key_columns();
    let mut fixed = keys.clone();
    for reference in map.references.iter().filter(|one| one.is_constraint) {
        let child = &reference.child;
        if nullable_columns(schema, &keys, tenant_columns[child.table], reference).is_none() {
            fixed.extend(child.columns.iter().map(|&column| (child.table, column)));
        }
    }
    for table in &schema.tables {
        let partitioning = schema
            .constraints(table)
            .filter(|one| matches!(one.kind, ConstraintKind::Partitioning));
        let columns = partitioning
            .flat_map(|one| schema.mentioned(table, &one.expression))
            .chain(table.primary.iter().copied())
            .chain((0..table.columns.len()).filter(|&column| table.columns[column].is_rowid));
        fixed.extend(columns.map(|column| (table.index, column)));
    }
    fixed
}

/// Returns the columns by which a reference decides on an owner.
fn deciding_columns(reference: &Reference) -> impl Iterator<Item = ColumnId> {
    let (key, types) = if reference.kind == ReferenceKind::Part {
        (&reference.parents[0], &reference.parent_when)
    } else {
        (&reference.child, &reference.when)
    };
    key.columns
        .iter()
        .chain(types.iter().map(|(column, _)| column))
        .map(|&column| (key.table, column))
}

impl Scope {
    /// Finds the columns of `withhold`. A tenant that moves to another database keeps all columns.
    pub(super) fn choose_withheld(
        &mut self,
        schema: &Schema,
        map: &ResolvedMap,
        request: &Request,
        waiting: &Waiting,
    ) -> Result<(), PrivacyError> {
        let declared = &request.map;
        if request.is_moving {
            return Ok(());
        }
        let mut fixed = fixed_columns(schema, map, &self.columns.by_table);
        // A placeholder could turn a person into a tenant.
        for table in 0..schema.tables.len() {
            let tested = self.tenant_values(table).iter();
            fixed.extend(tested.map(|(column, _)| (table, *column)));
        }
        let keys = map.key_columns();
        let mut needed = fixed.clone();
        needed.extend(
            map.references
                .iter()
                .filter(|one| one.is_owned)
                .flat_map(deciding_columns),
        );
        needed.extend(
            self.columns
                .by_table
                .iter()
                .enumerate()
                .filter_map(|(table, column)| Some((table, (*column)?))),
        );
        let mut withheld = BTreeSet::new();
        let mut problems = Vec::new();
        for name in &declared.withhold {
            for (table, column) in schema.columns_named(name) {
                if needed.contains(&(table.index, column))
                    && map.roles[table.index] != Role::Excluded
                {
                    let problem = Problem::new(
                        format!(
                            "cannot withhold {}: it is a key, or decides on the owner",
                            table.label(column)
                        ),
                        "remove the entry, or give the whole table to the operator",
                    );
                    problems.push(declared.places.locate("withhold", name, problem));
                }
                withheld.insert((table.index, column));
            }
        }
        PrivacyError::check(problems)?;

        let mut absent = BTreeSet::new();
        for (&id, doubt) in &waiting.columns {
            let table = &schema.tables[id.0];
            let is_needed = is_structural(schema, table, id.1) || keys.contains(&id);
            // Only the table of tenants can need a waiting column, and its key is no secret.
            if map.roles[id.0] == Role::Excluded || (is_needed && needed.contains(&id)) {
                continue;
            }
            withheld.insert(id);
            absent.extend((!is_needed).then_some(id));
            self.open.push(doubt.problem(&table.label(id.1)));
        }
        let rules = ColumnRules {
            fixed,
            withheld,
            absent,
        };
        self.column_rules = Some(rules.into());
        Ok(())
    }

    /// Iterates over the columns of a table that the copy lacks.
    pub(crate) fn absent_columns(&self, table: usize) -> impl Iterator<Item = usize> {
        let rules = self.column_rules.iter();
        let own = rules.flat_map(move |rules| rules.absent.range((table, 0)..(table + 1, 0)));
        own.map(|(_, column)| *column)
    }

    /// Returns true if a column has a placeholder in the rows of which a tenant gets this much.
    pub fn hides(&self, table: usize, column: usize, detail: Detail) -> bool {
        let Some(columns) = &self.column_rules else {
            return false;
        };
        let is_listed = || {
            let listed = self.rule(table).listed.as_ref();
            listed.is_some_and(|listed| listed.contains(&column))
        };
        columns.withheld.contains(&(table, column))
            || !(detail == Detail::All
                || columns.fixed.contains(&(table, column))
                || (detail == Detail::Listed && is_listed()))
    }
}

impl Subset {
    /// Prepares the placeholders. Fails before anything is written if a CHECK refuses them.
    pub(super) fn withhold(
        &mut self,
        input: &mut Input<'_>,
        schema: &Schema,
        request: &Request,
    ) -> Result<(), PrivacyError> {
        if self.scope.column_rules.is_none() || request.foreign_rows == ForeignRows::Tolerate {
            return Ok(());
        }
        let mut all = BTreeMap::new();
        for table in schema.user_tables() {
            let selected = self
                .numbers(table)
                .filter(|&row| self.selected.contains(row));
            let Some(least) = selected.map(|row| self.reduced.detail(row)).min() else {
                continue;
            };
            let absent: Vec<usize> = self.scope.absent_columns(table.index).collect();
            let columns = (0..table.columns.len()).filter(|&column| {
                self.scope.hides(table.index, column, least) && !absent.contains(&column)
            });
            let columns = Vec::from_iter(
                columns.map(|column| (column, self.scope.hides(table.index, column, Detail::All))),
            );
            if !columns.is_empty() {
                let seed = request.seed.as_ref();
                all.insert(
                    table.index,
                    Placeholders::new(schema, table, &columns, seed)?,
                );
            }
        }
        self.placeholders = all;
        for (&table, _) in self.placeholders.iter().filter(|(_, own)| own.can_fail()) {
            self.read(input, &schema.tables[table], None, |_, _| Ok(()))?;
        }
        Ok(())
    }

    pub(crate) fn has_placeholders(&self, table: &Table) -> bool {
        self.placeholders.contains_key(&table.index)
    }

    /// Returns true if [`Subset::read`] gives a placeholder for a value.
    pub fn hides(&self, table: &Table, position: u64, column: usize) -> bool {
        self.has_placeholders(table)
            && self.scope.hides(
                table.index,
                column,
                self.reduced.detail(self.numbers(table).start + position),
            )
    }

    /// Returns the columns with placeholders in all rows, and those with placeholders in the rows of others.
    pub(super) fn hidden_columns(
        &self,
        table: &Table,
    ) -> impl Iterator<Item = (OmissionKind, Vec<usize>)> {
        let columns = self
            .placeholders
            .get(&table.index)
            .into_iter()
            .flat_map(Placeholders::columns);
        let (own, others): (Vec<_>, Vec<_>) =
            columns.partition(|&column| self.scope.hides(table.index, column, Detail::All));
        let kinds = [
            (OmissionKind::Columns, own),
            (OmissionKind::ColumnsOfOthers, others),
        ];
        kinds.into_iter().filter(|(_, columns)| !columns.is_empty())
    }
}
