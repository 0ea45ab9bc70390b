//! Computes a selection on the graph of rows.
//!
//! 1. A row belongs to the tenant that its column names. Other rows belong to the tenants of their parents.
//! 2. Filters remove rows, with their children.
//! 3. The remaining rows bring in all parents that they need, but not the other children of these.

use std::collections::BTreeMap;

use protocol::manifest::WarningKind;
use tables::schema::{Condition, Schema, Table};

use super::{
    Filter, ForeignRows, Request, RowSet, Subset,
    graph::Graph,
    paths::{self, Path},
    settled::Extent,
};
use crate::{PrivacyError, Problem, input::Input};

pub(crate) const SIMILAR_ROWS: &str =
    "rows that are left out although their tenant differs only in case, spaces or decimals";

pub(crate) fn shared_rows(table: &Table) -> String {
    let name = table.own_name();
    format!("rows of {name} that are shared although they name their tenant")
}

impl Subset {
    pub(super) fn close(
        &mut self,
        input: &mut Input<'_>,
        schema: &Schema,
        request: &Request,
    ) -> Result<Graph, PrivacyError> {
        let filters = request
            .filters
            .iter()
            .map(|filter| rejected_rows(input, schema, filter));
        let filters = filters.collect::<Result<Vec<_>, _>>()?;
        let mut graph = self.find_owners(input, schema, request.foreign_rows)?;
        self.select_roots(&graph);
        let mut rejected = RowSet::default();
        for filter in &filters {
            let mut rows = numbered(&graph, filter);
            rejected.extend(rows.iter());
            self.add_dependent_rows(&mut graph, filter, &mut rows)?;
            self.selected.remove_all(&rows);
        }
        if self.scope.is_limited() {
            self.follow_links(input, schema, &mut graph, request)?;
        } else {
            let references = &self.map.references;
            graph.to_parents.spread(&mut self.selected, |parent| {
                !references[parent.reference].is_cut
            })?;
            self.check_references(input, schema, &mut graph, request.foreign_rows)?;
        }

        let is_share = self.extent == Extent::Share;
        for table in schema.user_tables().filter(|_| !is_share) {
            let rows = graph.rows[table.index].clone();
            let needed = rows
                .clone()
                .filter(|&row| rejected.contains(row) && self.selected.contains(row))
                .count();
            let name = table.own_name();
            self.warn(needed as u64, format!("rows of {name} that do not match `--where`, but are included because others refer to them"));
            if self.is_shared(table.index) && self.scope.names_tenants(table) {
                self.warn(rows.end - rows.start, shared_rows(table));
            }
        }
        Ok(graph)
    }

    pub(super) fn warn(&mut self, count: u64, what: String) {
        self.warn_as(WarningKind::Other, count, what);
    }

    pub(super) fn warn_as(&mut self, kind: WarningKind, count: u64, what: impl std::fmt::Display) {
        let warning = format!("{what}: {count}");
        if count > 0 && self.warned.insert(warning.clone()) {
            self.warnings.push(kind.with(warning));
        }
    }

    /// Selects the rows of the tenant, and those of the shared tables.
    pub(super) fn select_roots(&mut self, graph: &Graph) {
        self.selected = self.owners.own.clone();
        let tables = graph.rows.iter().zip(&self.paths);
        for (rows, _) in tables.filter(|(_, path)| **path == Path::Whole) {
            self.selected.extend(rows.clone());
        }
    }

    /// Adds the children of the rows that a filter rejects.
    fn add_dependent_rows(
        &self,
        graph: &mut Graph,
        filter: &BTreeMap<usize, RowSet>,
        rows: &mut RowSet,
    ) -> Result<(), PrivacyError> {
        let is_ancestor = paths::ancestors(&self.map, &filter.keys().copied().collect::<Vec<_>>());
        graph.to_children.spread(rows, |child| {
            let reference = &self.map.references[child.reference];
            let table = reference.child.table;
            // In a cycle, the optional reference points back: a company does not belong to the user who is its contact.
            let points_back = is_ancestor[table] && self.nullable[child.reference].is_some();
            let is_forward = !self.is_reverse[child.reference];
            reference.is_owned && is_forward && !points_back && !filter.contains_key(&table)
        })
    }

    /// Removes rows, given by table and position, with the rows that cannot exist without them. Other references become NULL.
    pub fn remove(
        &mut self,
        input: &mut Input<'_>,
        schema: &Schema,
        rows: &BTreeMap<usize, RowSet>,
    ) -> Result<(), PrivacyError> {
        let mut graph = match self.graph.take() {
            Some(graph) => graph,
            None => self.close(input, schema, &Request::default())?,
        };
        let mut removed = numbered(&graph, rows);
        graph.to_children.spread(&mut removed, |child| {
            self.nullable[child.reference].is_none()
                && !self.is_reverse[child.reference]
                && !self.map.references[child.reference].is_cut
        })?;
        self.selected.remove_all(&removed);
        self.check_references(input, schema, &mut graph, ForeignRows::Unlink)?;
        self.graph = Some(graph);
        Ok(())
    }
}

/// Converts positions in tables to numbers in the graph.
fn numbered(graph: &Graph, positions: &BTreeMap<usize, RowSet>) -> RowSet {
    let mut numbers = RowSet::default();
    for (table, positions) in positions {
        let rows = &graph.rows[*table];
        numbers.extend(
            positions
                .iter()
                .map(|position| rows.start + position)
                .filter(|row| rows.contains(row)),
        );
    }
    numbers
}

/// Returns the positions of the rows that do not match a filter, by table.
fn rejected_rows(
    input: &mut Input<'_>,
    schema: &Schema,
    filter: &Filter,
) -> Result<BTreeMap<usize, RowSet>, PrivacyError> {
    let mut rejected = BTreeMap::<usize, RowSet>::new();
    for table in schema.find(&filter.table)? {
        let (rows, mut position) = (rejected.entry(table.index).or_default(), 0);
        let mut visit = |is_match: bool| {
            rows.extend((!is_match).then_some(position));
            position += 1;
        };
        match input
            .database
            .evaluate(table.index, &filter.condition, &mut visit)
        {
            Some(evaluated) => evaluated?,
            None => evaluate_here(input, schema, table, &filter.condition, &mut visit)?,
        }
    }
    Ok(rejected)
}

fn evaluate_here(
    input: &mut Input<'_>,
    schema: &Schema,
    table: &Table,
    sql: &str,
    visit: &mut dyn FnMut(bool),
) -> Result<(), PrivacyError> {
    let failed = |reason: String| {
        Problem::new(
            format!(
                "cannot evaluate the condition for table {}: {reason}",
                table.name()
            ),
            "docs/conditions.md lists what a condition can use without a live database",
        )
    };
    let condition = Condition::selection(schema, table, sql).map_err(failed)?;

    let read = input.rows(table, &condition.columns, |row| {
        let values = condition
            .columns
            .iter()
            .map(|&column| row.value(column))
            .collect::<Result<Vec<_>, _>>()?;
        let result = condition.evaluate(values.iter().map(Option::as_ref));
        visit(result.map_err(|error| row.error(failed(error.to_owned())))? == Some(true));
        Ok(())
    });
    read.map(drop)
}
