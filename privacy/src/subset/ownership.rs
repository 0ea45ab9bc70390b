//! Finds the rows of the tenant and those of others, and the references that contradict each other about them.

use std::{collections::BTreeMap, ops::Range};

use tables::{
    schema::{Schema, Table},
    values::Type,
};

use super::{
    ForeignRows, RowSet, Subset,
    edges::{ABSENT, Neighbour},
    graph::Graph,
    owners::unowned::{Clues, Unowned},
    paths::Path,
    select::SIMILAR_ROWS,
    settled::Extent,
};
use crate::{PrivacyError, Problem, Reason, input::Input, map::Reference};

/// Rows by their tenant.
#[derive(Debug, Default)]
pub(crate) struct Owners {
    /// Rows that belong to the tenant, alone or with others.
    pub(crate) own: RowSet,
    /// Rows of the tenant that need no parent for that.
    pub(super) named: RowSet,
    /// Rows of the tenant that a link to another one keeps out of its copy.
    pub(super) omitted: RowSet,
    /// These rows, and the joint ones that it does not get.
    pub(super) left_out: RowSet,
    pub(super) unowned: Unowned,
    /// Rows that belong only to other tenants.
    pub(crate) foreign: RowSet,
    /// Rows of the tenant that belong to another one too.
    pub(crate) joint: RowSet,
    /// Joint rows whose own parents lead to two tenants, although no reference has `joint = true`.
    pub(super) disputed: RowSet,
    /// Rows whose secrets are not the tenant's alone, even if they are not joint.
    pub(super) common: RowSet,
    /// For each reference, the rows that it gives to a second tenant if excluded tables count.
    pub(super) evidence: BTreeMap<usize, RowSet>,
    /// Rows whose tenant differs from this one only in its spelling.
    similar: RowSet,
    /// Number of the joint rows that each declared reference causes without `joint = true`.
    pub(crate) conflicts: BTreeMap<usize, u64>,
    /// Tables in which foreign keys contradict the tenant column in most rows, with the number of these rows.
    pub(crate) contradicted: BTreeMap<usize, u64>,
}

impl Subset {
    /// Reads the graph, and finds the tenant of each row.
    pub(super) fn find_owners(
        &mut self,
        input: &mut Input<'_>,
        schema: &Schema,
        policy: ForeignRows,
    ) -> Result<Graph, PrivacyError> {
        let (mut graph, mut owners) = self.read_tenant_columns(input, schema)?;
        if policy != ForeignRows::Tolerate || owners.own.first_from(0).is_some() {
            self.check_tenant(schema, &graph, &owners)?;
        }
        for (rows, path) in graph.rows.iter().zip(&self.paths) {
            owners
                .own
                .extend(rows.clone().filter(|_| *path == Path::Schema));
        }
        let named = owners.own.clone();
        let Owners { own, foreign, .. } = &mut owners;
        (graph.to_children).spread(own, |child| {
            self.owns(child) && !foreign.contains(child.row)
        })?;
        (graph.to_children).spread(foreign, |child| {
            self.owns(child) && !own.contains(child.row)
        })?;
        self.find_joint_rows(&mut graph, &mut owners, &named)?;
        self.compare_with_keys(schema, &mut graph, &mut owners)?;
        owners.named.clone_from(&named);
        if policy != ForeignRows::Tolerate {
            owners.common = self.find_guests(&mut graph, &owners, named)?;
        }
        self.owners = owners;
        Ok(graph)
    }

    /// Returns true if the child of an edge belongs to the tenant of its parent.
    pub(super) fn owns(&self, end: Neighbour) -> bool {
        let reference = &self.map.references[end.reference];
        reference.is_owned && self.paths[reference.child.table].has_owners()
    }

    /// Returns true if the parent of an edge gives its child to another tenant.
    pub(super) fn gives_away(&self, parent: Neighbour, foreign: &RowSet) -> bool {
        // The schemas of other tenants are not read.
        let mut ends = self.map.references[parent.reference].parents.iter();
        let is_elsewhere =
            parent.row == ABSENT && ends.any(|key| self.scope.is_of_other(key.table));
        self.owns(parent) && (is_elsewhere || foreign.contains(parent.row))
    }

    /// Reads the graph, and sorts the rows that name a tenant.
    fn read_tenant_columns(
        &mut self,
        input: &mut Input<'_>,
        schema: &Schema,
    ) -> Result<(Graph, Owners), PrivacyError> {
        let columns: Vec<Option<usize>> = self.paths.iter().map(|path| path.column()).collect();
        let by_child = self.map.by_child();
        let wanted = columns.iter().enumerate().map(|(table, column)| {
            let references = (by_child[table].iter()).map(|&index| &self.map.references[index]);
            let domain = key_domain(schema, references, table, (*column)?);
            Some(((*column)?, domain, self.scope.value_in(table)?))
        });
        let wanted: Vec<_> = wanted.collect();
        let mut owners = Owners::default();
        let clues = Clues::of_tables(&self.map, &self.scope, &self.paths);
        let graph = Graph::read(input, schema, &self.map, &columns, |number, row| {
            owners
                .unowned
                .read(&self.scope, &clues[row.table.index], number, row)?;
            if let Some((column, domain, tenant)) = wanted[row.table.index]
                && let Some(text) = self.scope.tenant_in(row, column)?
            {
                if domain.canonical(&text) == domain.canonical(tenant) {
                    owners.own.insert(number);
                } else {
                    owners.foreign.insert(number);
                    let plain = text.trim().trim_end_matches(".0");
                    owners
                        .similar
                        .extend(plain.eq_ignore_ascii_case(tenant).then_some(number));
                }
            }
            Ok(())
        })?;
        if self.extent != Extent::Share {
            self.warn(
                owners.similar.iter().count() as u64,
                SIMILAR_ROWS.to_owned(),
            );
        }
        Ok((graph, owners))
    }

    /// Fails if the tenant has no row, or the schema of `--tenant-schema` is that of another one.
    fn check_tenant(&self, schema: &Schema, graph: &Graph, owners: &Owners) -> Result<(), Problem> {
        let Some(tenant) = &self.scope.tenant else {
            return Ok(());
        };
        if let (Some(own), Some(registry)) = (&self.scope.own_schema, &self.scope.registry) {
            let (table, column) = registry.column;
            let row = graph.rows[table].start + registry.rows[own];
            if self.paths[table].column().is_none() {
                return Ok(());
            } else if owners.foreign.contains(row) {
                return Err(Problem::new(
                    format!(
                        "{} gives the schema {own} to another tenant than {}={}",
                        schema.tables[table].label(column),
                        tenant.column,
                        tenant.value
                    ),
                    "check the values of `--tenant` and `--tenant-schema`",
                ));
            }
        }
        match owners.own.first_from(0) {
            Some(_) => Ok(()),
            None => Err(Problem::new(
                format!(
                    "no row has the value {:?} in the column {}",
                    tenant.value, tenant.column
                ),
                "check the value of `--tenant`, or correct an invited tenant with `souverain tenant set NAME --id VALUE`",
            ).because(Reason::NoTenant)),
        }
    }

    /// Finds the rows whose parents belong to the tenant and to another one. `named` are the rows that need no parent for that.
    fn find_joint_rows(
        &self,
        graph: &mut Graph,
        owners: &mut Owners,
        named: &RowSet,
    ) -> Result<(), PrivacyError> {
        for row in owners.own.iter().filter(|&row| !named.contains(row)) {
            // For the other tenants, and for the own one: a foreign key leads to it; a declared reference does.
            let (mut by_key, mut declared, mut is_accepted) = ([false; 2], [None; 2], false);
            graph.to_parents.neighbours(row, |parent| {
                let is_own = owners.own.contains(parent.row);
                if !((is_own && self.owns(parent)) || self.gives_away(parent, &owners.foreign)) {
                    return;
                }
                let (reference, side) =
                    (&self.map.references[parent.reference], usize::from(is_own));
                if reference.is_constraint && self.scope.rules.is_none() {
                    by_key[side] = true;
                } else {
                    declared[side] = Some(parent.reference);
                    is_accepted |= reference.is_joint;
                }
            })?;
            if by_key[0] || declared[0].is_some() {
                owners.joint.insert(row);
                owners.disputed.extend((!is_accepted).then_some(row));
                let cause = (0..2).find_map(|side| declared[side].filter(|_| !by_key[side]));
                if let Some(cause) = cause.filter(|_| !is_accepted && self.scope.rules.is_none()) {
                    *owners.conflicts.entry(cause).or_default() += 1;
                }
            }
        }
        let Owners { own, joint, .. } = owners;
        graph.to_children.spread(joint, |child| {
            self.owns(child) && own.contains(child.row) && !named.contains(child.row)
        })
    }

    /// Compares each tenant column that only its name identifies with the foreign keys of its table.
    fn compare_with_keys(
        &mut self,
        schema: &Schema,
        graph: &mut Graph,
        owners: &mut Owners,
    ) -> Result<(), PrivacyError> {
        // For each table: its first partition, and the numbers of rows that agree, that are claimed, and that are lost.
        let mut counts = BTreeMap::<&str, (usize, [u64; 3])>::new();
        for &table in &self.scope.columns.unproven {
            let entry = counts.entry(schema.tables[table].name());
            let (_, [agreeing, claimed, lost]) = entry.or_insert((table, [0; 3]));
            for row in (graph.rows[table].clone()).filter(|row| !owners.similar.contains(*row)) {
                let (mut has_own, mut has_foreign) = (false, false);
                graph.to_parents.neighbours(row, |parent| {
                    let reference = &self.map.references[parent.reference];
                    let is_other = reference.parents.iter().all(|key| key.table != table);
                    if reference.is_constraint && is_other {
                        has_own |= owners.own.contains(parent.row);
                        has_foreign |= owners.foreign.contains(parent.row);
                    }
                })?;
                *agreeing += u64::from(owners.own.contains(row) && has_own);
                *claimed += u64::from(owners.own.contains(row) && has_foreign && !has_own);
                *lost += u64::from(owners.foreign.contains(row) && has_own && !has_foreign);
            }
        }
        for (table, [agreeing, claimed, lost]) in counts.into_values() {
            if claimed + lost >= agreeing.max(1) {
                owners.contradicted.insert(table, claimed + lost);
            } else if let Some(column) = self.paths[table].column().filter(|_| lost > 0) {
                self.cautions.push(format!(
                    "rows that {} gives to other tenants, although their foreign keys lead to this one: {lost}",
                    schema.tables[table].label(column)
                ));
            }
        }
        Ok(())
    }

    /// Fails if a tenant column or a declared reference gives rows to another tenant than other references do.
    pub(super) fn refuse_contradictions(&self, schema: &Schema) -> Result<(), PrivacyError> {
        let columns = self.owners.contradicted.iter().filter_map(|(&table, count)| {
            let label = schema.tables[table].label(self.paths[table].column()?);
            Some(Problem::new(
                format!(
                    "cannot tell if {label} names the tenant: the foreign keys of its table lead to another one (rows: {count})"
                ),
                "if it does, declare its [[reference]] to the table of tenants in `--map FILE`; otherwise list it in `not-tenant`",
            ))
        });
        let references = self.owners.conflicts.iter().map(|(&index, count)| {
            let reference = &self.map.references[index];
            let problem = Problem::new(
                format!(
                    "the reference {} makes two tenants own one row (rows: {count})",
                    reference.label(schema)
                ),
                "add `owned = false` to a reference that does not decide on the tenant, or `joint = true` if each of the tenants may have these rows",
            );
            match &reference.place {
                Some(place) => problem.at(place),
                None => problem,
            }
        });
        PrivacyError::check(columns.chain(references).collect())
    }
}

/// Questions about the rows of a selection. Positions count from the start of their table.
impl Subset {
    pub(crate) fn has_owners(&self, table: usize) -> bool {
        self.paths[table].has_owners()
    }

    /// Returns true if the tenant gets all rows of a table.
    pub(crate) fn is_shared(&self, table: usize) -> bool {
        self.paths[table] == Path::Whole
    }

    /// Returns the tables of other tenants, whose names the copy does not have.
    pub(crate) fn hidden_tables(&self) -> impl Iterator<Item = usize> {
        self.hidden.iter().copied()
    }

    /// Returns the number of the selected rows of a table.
    pub(crate) fn count(&self, table: &Table) -> u64 {
        self.selected.count_in(self.numbers(table))
    }

    /// Returns the number of rows in a table that are the tenant's alone.
    pub(crate) fn count_own(&self, table: &Table) -> u64 {
        self.owners.own.count_in(self.numbers(table))
            - self.owners.joint.count_in(self.numbers(table))
    }

    pub(crate) fn owns_alone(&self, table: &Table, position: u64) -> bool {
        let rows = self.numbers(table);
        let row = rows.start + position;
        rows.contains(&row) && self.owners.own.contains(row) && !self.owners.joint.contains(row)
    }

    /// Returns true if the tenant may have the secrets of a row.
    pub(crate) fn owns_secrets(&self, table: &Table, position: u64) -> bool {
        self.owns_alone(table, position)
            && !self
                .owners
                .common
                .contains(self.numbers(table).start + position)
    }

    /// Returns true if the tenant gets rows of a table whose secrets it may not have.
    pub(crate) fn withholds_secrets(&self, table: &Table) -> bool {
        self.has_unowned_rows(table) || self.owners.common.count_in(self.numbers(table)) > 0
    }

    /// Returns true for a row that belongs to the tenant and to another one.
    pub(crate) fn is_joint(&self, table: &Table, position: u64) -> bool {
        (self.owners.joint).contains(self.numbers(table).start + position)
    }

    pub(crate) fn is_selected(&self, table: &Table, position: u64) -> bool {
        self.selected.contains(self.numbers(table).start + position)
    }

    pub(crate) fn is_foreign(&self, table: &Table, position: u64) -> bool {
        let rows = self.numbers(table);
        rows.contains(&(rows.start + position))
            && self.owners.foreign.contains(rows.start + position)
    }

    /// Returns true if the tenant gets rows of a table that are not its alone: shared ones, parents, or those of others.
    pub(crate) fn has_unowned_rows(&self, table: &Table) -> bool {
        let Owners { own, joint, .. } = &self.owners;
        (self.numbers(table))
            .any(|row| self.selected.contains(row) && (!own.contains(row) || joint.contains(row)))
    }

    pub(super) fn numbers(&self, table: &Table) -> Range<u64> {
        (self.graph.as_ref()).map_or(0..0, |graph| graph.rows[table.index].clone())
    }
}

/// Returns the type that decides which values of a column are equal: that of the key that it refers to, or else its own.
/// `references` are those that start at its table.
pub(super) fn key_domain<'s, 'r>(
    schema: &'s Schema,
    mut references: impl Iterator<Item = &'r Reference>,
    table: usize,
    column: usize,
) -> &'s Type {
    references
        .find(|reference| reference.is_plain() && reference.child.columns == [column])
        .map(|reference| &reference.parents[0])
        .map(|key| &schema.tables[key.table].columns[key.columns[0]].domain)
        .filter(|key| {
            key.ignores_case || key.ignores_padding || key.is_number() || key.details.is_some()
        })
        .unwrap_or(&schema.tables[table].columns[column].domain)
}
