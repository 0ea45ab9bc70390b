//! Finds the rows of the tenant, and those of others.

use std::ops::Range;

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
pub struct Owners {
    /// Rows that belong to the tenant, alone or with others.
    pub own: RowSet,
    /// Rows of the tenant that need no parent for that.
    pub(super) named: RowSet,
    /// Rows of the tenant that a link to another one keeps out of its copy.
    pub(super) omitted: RowSet,
    /// These rows, and the joint ones that it does not get.
    pub(super) left_out: RowSet,
    pub(super) unowned: Unowned,
    /// Rows in the tables of persons, whoever owns them.
    pub(super) persons: RowSet,
    /// Rows whose `column` names a person. They are no tenant's, even if she is a member.
    pub(super) personal: RowSet,
    /// Rows that belong only to other tenants.
    pub foreign: RowSet,
    /// Rows of the tenant that belong to another one too.
    pub(crate) joint: RowSet,
    /// Joint rows whose own parents lead to two tenants, although no reference has `joint = true`.
    pub(super) disputed: RowSet,
    /// Rows whose secrets are not the tenant's alone, even if they are not joint.
    pub(super) common: RowSet,
    /// Rows whose tenant differs from this one only in its spelling.
    similar: RowSet,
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
        self.find_persons(&mut graph, &mut owners)?;
        if policy != ForeignRows::Tolerate || owners.own.first_from(0).is_some() {
            self.check_tenant(schema, &graph, &owners)?;
        }
        for (rows, path) in graph.rows.iter().zip(&self.paths) {
            owners
                .own
                .extend(rows.clone().filter(|_| *path == Path::Schema));
        }
        let named = owners.own.clone();
        let Owners {
            own,
            foreign,
            personal,
            ..
        } = &mut owners;
        (graph.to_children).spread(own, |child| {
            self.owns(child) && !foreign.contains(child.row) && !personal.contains(child.row)
        })?;
        (graph.to_children).spread(foreign, |child| {
            self.owns(child) && !own.contains(child.row) && !personal.contains(child.row)
        })?;
        self.find_joint_rows(&mut graph, &mut owners, &named)?;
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
            Some(((*column)?, domain, self.scope.value()?))
        });
        let wanted: Vec<_> = wanted.collect();
        let mut owners = Owners::default();
        let clues = Clues::of_tables(&self.map, &self.scope, &self.paths);
        let naming: Vec<_> = (0..columns.len())
            .map(|table| self.scope.naming_columns(table, columns[table]))
            .collect();
        let graph = Graph::read(input, schema, &self.map, &naming, |number, row| {
            owners
                .unowned
                .read(&self.scope, &clues[row.table.index], number, row)?;
            if let Some((column, domain, tenant)) = wanted[row.table.index]
                && let Some(text) = self.scope.named_tenant(row, column)?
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
                "check the value of `--tenant` and any `when` in the map, or correct an invited tenant with `souverain tenant set NAME --id VALUE`",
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
            let mut has_other = false;
            let mut is_accepted = false;
            graph.to_parents.neighbours(row, |parent| {
                let is_own = owners.own.contains(parent.row);
                if (is_own && self.owns(parent)) || self.gives_away(parent, &owners.foreign) {
                    has_other |= !is_own;
                    is_accepted |= self.map.references[parent.reference].is_joint;
                }
            })?;
            if has_other {
                owners.joint.insert(row);
                owners.disputed.extend((!is_accepted).then_some(row));
            }
        }
        let Owners { own, joint, .. } = owners;
        graph.to_children.spread(joint, |child| {
            self.owns(child) && own.contains(child.row) && !named.contains(child.row)
        })
    }
}

/// Questions about the rows of a selection. Positions count from the start of their table.
impl Subset {
    pub fn has_owners(&self, table: usize) -> bool {
        self.paths[table].has_owners()
    }

    /// Returns true if the tenant gets all rows of a table.
    pub fn is_shared(&self, table: usize) -> bool {
        self.paths[table] == Path::Whole
    }

    /// Returns the tables of other tenants, whose names the copy does not have.
    pub fn hidden_tables(&self) -> impl Iterator<Item = usize> {
        self.hidden.iter().copied()
    }

    /// Returns the number of the selected rows of a table.
    pub fn count(&self, table: &Table) -> u64 {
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

    pub fn is_selected(&self, table: &Table, position: u64) -> bool {
        self.selected.contains(self.numbers(table).start + position)
    }

    pub fn is_foreign(&self, table: &Table, position: u64) -> bool {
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
