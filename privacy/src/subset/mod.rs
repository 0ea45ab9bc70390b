//! Selects rows so that no reference leads out of the selection.
//!
//! Memory holds a few bits for each row. Keys and edges are in temporary files.

mod crossings;
pub(crate) mod edges;
pub(crate) mod graph;
mod paths;
mod row_set;
mod select;
#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, BTreeSet},
    str::FromStr,
};

use connectors::database::Scan;
use serde::Serialize;

use self::{graph::Graph, paths::Path};
use crate::{
    PrivacyError,
    input::{Input, Row},
    map::{Map, Reference, ResolvedMap},
    schema::{ConstraintKind, Schema, Table},
};
pub(crate) use row_set::RowSet;

/// The rows that the user asks for.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Request {
    pub map: Map,
    pub tenant: Option<Tenant>,
    pub filters: Vec<Filter>,
    pub foreign_rows: ForeignRows,
}

/// A tenant, as in `tenant_id=42` or `tenants.id=42`.
#[derive(Clone, Debug, Serialize)]
pub struct Tenant {
    pub column: String,
    pub value: String,
}

/// A condition for the rows of a table, as in `orders=total > 100`.
#[derive(Clone, Debug, Serialize)]
pub struct Filter {
    table: String,
    condition: String,
}

/// Treatment of references to rows of other tenants, and of excluded tables.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub enum ForeignRows {
    #[default]
    Refuse,
    /// Sets the references to NULL.
    Unlink,
    /// Includes the rows of other tenants.
    Include,
}

/// Selected rows of a table, or of all its partitions.
#[derive(Clone, Debug, Serialize)]
pub struct TableCount {
    pub table: String,
    pub rows: u64,
    /// Number of rows in the source, or `None` if the table was not read.
    pub of: Option<u64>,
    pub reason: String,
}

impl Request {
    /// Returns a short hash that differs for other requests.
    pub(crate) fn digest(&self) -> String {
        blake3::hash(&serde_json::to_vec(self).expect("plain structures serialize")).to_hex()[..16]
            .to_owned()
    }
}

fn assignment(text: &str) -> Option<(String, String)> {
    let (name, value) = text
        .split_once('=')
        .filter(|(name, value)| !name.is_empty() && !value.is_empty())?;
    Some((name.to_owned(), value.to_owned()))
}

impl FromStr for Tenant {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        assignment(text)
            .map(|(column, value)| Self { column, value })
            .ok_or("not a column and a value, such as tenant_id=42")
    }
}

impl FromStr for Filter {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        assignment(text)
            .map(|(table, condition)| Self { table, condition })
            .ok_or("not a table and a condition, such as 'orders=total > 100'")
    }
}

/// Selected rows of a database.
#[derive(Debug)]
pub(crate) struct Subset {
    map: ResolvedMap,
    paths: Vec<Path>,
    /// For each reference, the columns to set to NULL if its parent is left out, or `None` if that is impossible.
    nullable: Vec<Option<Vec<usize>>>,
    /// `None` as long as all rows are selected.
    graph: Option<Graph>,
    selected: RowSet,
    /// For each table and each of its references, the positions of the rows in which the reference becomes NULL.
    unlinked: BTreeMap<(usize, usize), RowSet>,
    pub(crate) warnings: Vec<String>,
    /// Warnings with a count, which must not be repeated.
    warned: BTreeSet<String>,
}

impl Subset {
    pub(crate) fn select(
        input: &mut Input<'_>,
        schema: &Schema,
        map: ResolvedMap,
        request: &Request,
    ) -> Result<Self, PrivacyError> {
        let paths = paths::find(schema, &map, request.tenant.as_ref())?;
        let keys = map.key_columns();
        let nullable = map
            .references
            .iter()
            .map(|reference| nullable_columns(schema, &keys, &paths, reference))
            .collect();
        let mut subset = Self {
            map,
            paths,
            nullable,
            graph: None,
            selected: RowSet::default(),
            unlinked: BTreeMap::new(),
            warnings: Vec::new(),
            warned: BTreeSet::new(),
        };
        let may_dangle = subset
            .map
            .references
            .iter()
            .any(|reference| !reference.is_cut && subset.leads_to_excluded(reference));
        if request.tenant.is_some() || !request.filters.is_empty() || may_dangle {
            subset.graph = Some(subset.close(input, schema, request)?);
        }
        Ok(subset)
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
    pub(crate) fn read(
        &self,
        input: &mut Input<'_>,
        table: &Table,
        columns: Option<&[usize]>,
        mut visit: impl FnMut(u64, &[u8]) -> Result<(), PrivacyError>,
    ) -> Result<u64, PrivacyError> {
        let scan = Scan {
            columns,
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
        let (mut fields, mut changed) = (Vec::new(), Vec::new());
        let count = input.lines(scan, |number, line| {
            if !self.selected.contains(rows.start + number) {
                return Ok(());
            }
            let references = unlinked.iter().filter(|(_, rows)| rows.contains(number));
            let nulls: Vec<&usize> = references
                .flat_map(|((_, index), _)| self.nullable[*index].iter().flatten())
                .collect();
            if nulls.is_empty() {
                return visit(number, line);
            }
            let (row, codec) = (Row::split(table, number, line, &mut fields)?, &table.codec);
            changed.clear();
            codec.begin_row(&mut changed);
            for column in 0..table.columns.len() {
                match nulls.contains(&&column) {
                    true => codec.write_value(column, None, &mut changed),
                    false => codec.write_field(column, row.field(column), &mut changed),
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
    pub(crate) fn rows(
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
    pub(crate) fn counts(&self, schema: &Schema, sizes: &[u64]) -> Vec<TableCount> {
        let mut counts: BTreeMap<&str, TableCount> = BTreeMap::new();
        let has_tenant = self.paths.iter().any(|path| path.has_owners());
        for table in schema.user_tables() {
            let (rows, all) = match self
                .graph
                .as_ref()
                .map(|graph| graph.rows[table.index].clone())
            {
                Some(rows) => (self.selected.count_in(rows.clone()), rows.end - rows.start),
                None => (sizes[table.index], sizes[table.index]),
            };
            let reason = match self.paths[table.index] {
                Path::Column(column) => {
                    format!("its column {} names the tenant", table.columns[column].name)
                }
                Path::Child(index) => {
                    format!("child: {}", self.map.references[index].label(schema))
                }
                Path::Parent(index) => {
                    format!("parent: {}", self.map.references[index].label(schema))
                }
                Path::Whole if has_tenant => "shared".to_owned(),
                Path::Whole => String::new(),
                Path::Excluded => "excluded".to_owned(),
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
    paths: &[Path],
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
    fixed.extend(paths[table.index].column());
    let is_free = |column: &usize| {
        !table.columns[*column].domain.is_required
            && !fixed.contains(column)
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
