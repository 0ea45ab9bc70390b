//! Selects rows so that no reference leads out of the selection.
//!
//! Memory holds a few bits for each row. Keys and edges are in temporary files.

mod assignments;
pub mod columns;
mod crossings;
pub(crate) mod doubts;
pub mod edges;
pub mod graph;
mod guests;
mod homonyms;
pub mod keys;
mod legend;
pub mod mentioned;
mod moves;
pub mod namesakes;
mod new_values;
pub(crate) mod objections;
pub mod owners;
mod ownership;
pub mod paths;
mod periods;
pub mod placeholders;
mod renames;
mod request;
mod row_set;
pub mod row_tenants;
pub mod schemas;
pub mod scope;
pub mod seed;
pub mod select;
pub mod settled;
mod signs;
#[cfg(test)]
mod tests;
pub(crate) mod transient;
pub mod translation;
pub(crate) mod waiting;
pub mod withheld;

use std::collections::{BTreeMap, BTreeSet};

use protocol::manifest::{Omission, SourceWarning};
use serde::Serialize;
use tables::{
    database::Scan,
    schema::{ConstraintKind, Schema, Table},
};

use self::{
    graph::Graph,
    owners::Reduced,
    ownership::Owners,
    paths::Path,
    placeholders::{Changes, Placeholders},
    settled::Extent,
};
use crate::{
    PrivacyError,
    input::{Input, Row},
    map::{Reference, ResolvedMap},
};
pub use owners::OwnerCount;
pub use request::{Filter, ForeignRows, Request, Tenant};
pub use row_set::RowSet;
pub use scope::Scope;
pub use seed::Seed;

/// Selected rows of a table, or of all its partitions.
#[derive(Clone, Debug, Serialize)]
pub struct TableCount {
    pub table: String,
    pub rows: u64,
    /// Number of rows in the source, or `None` if the table was not read.
    pub of: Option<u64>,
    pub reason: String,
}

/// Selected rows of a database.
#[derive(Debug)]
pub struct Subset {
    map: ResolvedMap,
    pub scope: Scope,
    paths: Vec<Path>,
    pub(crate) extent: Extent,
    /// For each reference, true if it leads from a key to the rows that refer to it.
    is_reverse: Vec<bool>,
    /// For each reference, the columns to set to NULL if its parent is left out, or `None` if that is impossible.
    nullable: Vec<Option<Vec<usize>>>,
    /// `None` as long as all rows are selected.
    graph: Option<Graph>,
    pub owners: Owners,
    selected: RowSet,
    reduced: Reduced,
    /// Placeholders of each table that needs some.
    placeholders: BTreeMap<usize, Placeholders>,
    omitted_rows: Vec<Omission>,
    /// Tables of other tenants, whose names the copy does not have.
    hidden: BTreeSet<usize>,
    /// For each table and each of its references, the positions of the rows in which the reference becomes NULL.
    unlinked: BTreeMap<(usize, usize), RowSet>,
    /// Labels of the references that lead from a selected row to no parent.
    pub dangling: BTreeSet<String>,
    pub warnings: Vec<SourceWarning>,
    /// Warnings that mean no lost data.
    pub cautions: Vec<String>,
    /// Warnings with a count, which must not be repeated.
    warned: BTreeSet<String>,
}

impl Subset {
    pub fn select(
        input: &mut Input<'_>,
        schema: &Schema,
        mut map: ResolvedMap,
        request: &Request,
    ) -> Result<Self, PrivacyError> {
        let scope = Scope::settle(input, schema, &mut map, request)?;
        let mut subset = Self::new(schema, map, scope);
        let may_dangle = subset
            .map
            .references
            .iter()
            .any(|reference| !reference.is_cut && subset.leads_to_excluded(reference));
        if request.has_tenant() || !request.filters.is_empty() || may_dangle {
            subset.graph = Some(subset.close(input, schema, request)?);
        }
        subset.withhold(input, schema, request)?;
        Ok(subset)
    }

    fn new(schema: &Schema, map: ResolvedMap, mut scope: Scope) -> Self {
        let paths = paths::find(&map, &scope);
        let keys = map.key_columns();
        let nullable = map
            .references
            .iter()
            .map(|reference| {
                nullable_columns(
                    schema,
                    &keys,
                    paths[reference.child.table].column(),
                    reference,
                )
            })
            .collect();
        Self {
            is_reverse: paths::reverse_references(schema, &map.references),
            cautions: std::mem::take(&mut scope.cautions),
            map,
            scope,
            paths,
            extent: Extent::Whole,
            nullable,
            graph: None,
            owners: Owners::default(),
            selected: RowSet::default(),
            reduced: Reduced::default(),
            placeholders: BTreeMap::new(),
            omitted_rows: Vec::new(),
            hidden: BTreeSet::new(),
            unlinked: BTreeMap::new(),
            dangling: BTreeSet::new(),
            warnings: Vec::new(),
            warned: BTreeSet::new(),
        }
    }

    pub fn references(&self) -> &[Reference] {
        &self.map.references
    }

    /// Takes a table without selected rows out of the copy and its report.
    pub fn hide(&mut self, table: usize) {
        self.paths[table] = Path::Excluded;
        self.hidden.insert(table);
    }

    /// Returns the columns of a row that a copy sets to NULL, because they lead out of the selection.
    pub(crate) fn unlinked_columns(&self, table: &Table, position: u64) -> Vec<usize> {
        let all = self.unlinked.range((table.index, 0)..(table.index + 1, 0));
        all.filter(|(_, rows)| rows.contains(position))
            .flat_map(|((_, index), _)| self.nullable[*index].iter().flatten().copied())
            .collect()
    }

    pub fn path(&self, table: usize) -> Path {
        self.paths[table]
    }

    fn leads_to_excluded(&self, reference: &Reference) -> bool {
        reference
            .parents
            .iter()
            .any(|key| self.paths[key.table] == Path::Excluded)
    }

    pub(crate) fn has_table(&self, table: &Table) -> bool {
        self.paths[table.index] != Path::Excluded
    }

    /// Passes the selected rows of a table to `visit`, each with its position. Columns other than `columns` may be NULL.
    /// Returns the number of all rows.
    pub fn read(
        &self,
        input: &mut Input<'_>,
        table: &Table,
        columns: Option<&[usize]>,
        mut visit: impl FnMut(u64, &[u8]) -> Result<(), PrivacyError>,
    ) -> Result<u64, PrivacyError> {
        let placeholders = self.placeholders.get(&table.index);
        let scan = Scan {
            columns: columns.filter(|_| placeholders.is_none()),
            ..Scan::all(table.index)
        };
        let rows = match &self.graph {
            _ if !self.has_table(table) => return Ok(0),
            None => return input.lines(scan, visit),
            Some(graph) => graph.rows[table.index].clone(),
        };
        let unlinked: Vec<_> = self
            .unlinked
            .range((table.index, 0)..(table.index + 1, 0))
            .collect();
        let absent: Vec<usize> = self.scope.absent_columns(table.index).collect();
        let (mut fields, mut changed) = (Vec::new(), Vec::new());
        let mut replaced = 0;
        let count = input.lines(scan, |number, line| {
            if !self.selected.contains(rows.start + number) {
                return Ok(());
            }
            if unlinked.is_empty() && absent.is_empty() && placeholders.is_none() {
                return visit(number, line);
            }
            let references = unlinked.iter().filter(|(_, rows)| rows.contains(number));
            let nulls =
                references.flat_map(|((_, index), _)| self.nullable[*index].iter().flatten());
            let mut changes: Changes = nulls.chain(&absent).map(|&column| (column, None)).collect();
            if changes.is_empty() && placeholders.is_none() {
                return visit(number, line);
            }
            let (row, codec) = (Row::split(table, number, line, &mut fields)?, &table.codec);
            if let Some(placeholders) = placeholders {
                let mut counted = row;
                counted.number = replaced;
                replaced += 1;
                placeholders.replace(
                    counted,
                    |column| self.hides(table, number, column),
                    &mut changes,
                )?;
            }
            changed.clear();
            codec.begin_row(&mut changed);
            for column in 0..table.columns.len() {
                match changes.get(&column) {
                    Some(new) => codec.write_value(column, new.as_ref(), &mut changed),
                    None => codec.write_field(column, row.field(column), &mut changed),
                }
            }
            codec.end_row(&mut changed);
            visit(number, &changed)
        })?;
        assert_eq!(
            count,
            rows.end - rows.start,
            "each pass returns the same rows"
        );
        Ok(count)
    }

    /// Passes the selected rows of a table to `visit`. Columns other than `columns` may be NULL.
    pub fn rows(
        &self,
        input: &mut Input<'_>,
        table: &Table,
        columns: &[usize],
        mut visit: impl FnMut(Row<'_>) -> Result<(), PrivacyError>,
    ) -> Result<(), PrivacyError> {
        let mut fields = Vec::new();
        self.read(input, table, Some(columns), |number, line| {
            visit(Row::split(table, number, line, &mut fields)?)
        })
        .map(drop)
    }

    /// Counts the selected rows. `sizes` has the number of rows of each table, and is needed only if all rows are selected.
    pub fn counts(&self, schema: &Schema, sizes: &[u64]) -> Vec<TableCount> {
        let mut counts: BTreeMap<&str, TableCount> = BTreeMap::new();
        let shown = |table: &&Table| !self.hidden.contains(&table.index);
        for table in schema.user_tables().filter(shown) {
            let (rows, all) = match self
                .graph
                .as_ref()
                .map(|graph| graph.rows[table.index].clone())
            {
                Some(rows) => (self.selected.count_in(rows.clone()), rows.end - rows.start),
                None => (sizes[table.index], sizes[table.index]),
            };
            let reason = match (
                self.scope.reasons.get(&table.index),
                self.paths[table.index],
            ) {
                (Some(reason), _) => reason.clone(),
                (None, Path::Whole) if !self.scope.is_limited() => String::new(),
                (None, path) => path.reason(schema, &self.map, table),
            };
            let count = counts.entry(table.name()).or_insert(TableCount {
                table: table.name().to_owned(),
                rows: 0,
                of: None,
                reason,
            });
            count.rows += rows;
            if self.has_table(table) {
                *count.of.get_or_insert(0) += all;
            }
        }
        counts.into_values().collect()
    }
}

/// Returns the columns of a reference that can become NULL without any effect on other constraints. `keys` are the columns
/// that references lead to.
fn nullable_columns(
    schema: &Schema,
    keys: &BTreeSet<(usize, usize)>,
    tenant_column: Option<usize>,
    reference: &Reference,
) -> Option<Vec<usize>> {
    if reference.path.is_some() {
        // No constraint looks into JSON, so the key can stay.
        return Some(Vec::new());
    }
    let table = &schema.tables[reference.child.table];
    let checks = schema.constraints(table).filter(|constraint| {
        matches!(
            constraint.kind,
            ConstraintKind::Check | ConstraintKind::FullMatch | ConstraintKind::Partitioning
        )
    });
    let mut fixed: Vec<usize> = checks
        .flat_map(|check| schema.mentioned(table, &check.expression))
        .collect();
    fixed.extend(tenant_column);
    let is_free = |column: &usize| {
        !table.columns[*column].domain.is_required
            && !fixed.contains(column)
            && !reference.is_period(schema, *column)
            && !keys.contains(&(table.index, *column))
    };
    Some(
        reference
            .child
            .columns
            .iter()
            .copied()
            .filter(is_free)
            .collect::<Vec<_>>(),
    )
    .filter(|columns| !columns.is_empty())
}
