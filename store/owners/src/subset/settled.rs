//! Decides once what holds for all tenants, so that the rule for rows can run on an excerpt of the database.
//!
//! An excerpt gives the same selection and the same refusals as the whole database if it has:
//! 1. the rows that name the tenant, and their children over owning references, except for those that name another tenant;
//! 2. all memberships of its persons;
//! 3. the shared tables, the built-in rows, and the table of `Settled::labels`;
//! 4. all parents of its rows. Only the labels of other tenants need none.

use std::ops::Range;

use tables::{schema::Schema, values::Type};

use super::{
    Request, RowSet, Scope, Subset,
    graph::Graph,
    ownership::key_domain,
    paths::{self, Path},
};
use crate::{
    PrivacyError,
    input::Input,
    map::{Reference, ResolvedMap},
};

/// Part of a database that a selection sees.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Extent {
    Whole,
    /// An excerpt that the indexes have found. It also has the rows whose tenant or parents are NULL.
    Lookup,
    /// An excerpt of a division, which gives the warnings about the whole database itself.
    Share,
}

#[derive(Debug, serde::Serialize, serde::Deserialize)]
pub(crate) struct Settled {
    pub map: ResolvedMap,
    pub scope: Scope,
    pub paths: Vec<Path>,
    /// The table of tenants, if partitions or schemas can be named after its rows.
    pub labels: Option<usize>,
}

/// Rows of an excerpt in which each reference of a selected row leads to one parent, and none to another tenant.
#[derive(Clone, Debug, Default, serde::Serialize, serde::Deserialize)]
pub(crate) struct Undisputed {
    /// Numbers of the rows of each table.
    pub rows: Vec<Range<u64>>,
    pub selected: RowSet,
    pub own: RowSet,
    pub foreign: RowSet,
}

impl Settled {
    pub(crate) fn new(
        input: &mut Input<'_>,
        schema: &Schema,
        request: &Request,
    ) -> Result<Self, PrivacyError> {
        let request = request.completed(input, schema)?;
        let mut map = request.map.resolve(schema)?;
        let scope = Scope::settle(input, schema, &mut map, &request)?;
        let paths = paths::find(&map, &scope);
        let has_labels = schema.syntax.objects().is_some()
            && (schema.tables.iter().any(|table| table.names.len() > 1) || !scope.has_one_schema);
        Ok(Self {
            labels: scope.columns.key.filter(|_| has_labels).map(|key| key.0),
            map,
            scope,
            paths,
        })
    }

    /// Returns true if an excerpt needs some rows of a table, but not all.
    pub(crate) fn is_partial(&self, table: usize) -> bool {
        !matches!(self.paths[table], Path::Whole | Path::Excluded)
    }

    /// Returns true if the children of a reference belong to the tenants of their parents.
    pub(crate) fn owns(&self, reference: &Reference) -> bool {
        reference.is_owned && self.paths[reference.child.table].has_owners()
    }

    /// Returns for each table its tenant column, with the type that decides which of its values are equal.
    pub(crate) fn tenant_columns<'s>(&self, schema: &'s Schema) -> Vec<Option<(usize, &'s Type)>> {
        let by_child = self.map.by_child();
        let columns = self.paths.iter().enumerate().map(|(table, path)| {
            let references = (by_child[table].iter()).map(|&index| &self.map.references[index]);
            let column = path.column()?;
            Some((column, key_domain(schema, references, table, column)))
        });
        columns.collect()
    }

    /// Selects the rows of the tenant of a request. Only the value of its tenant may differ from the settled request.
    pub(crate) fn select(
        &self,
        input: &mut Input<'_>,
        schema: &Schema,
        request: &Request,
        extent: Extent,
    ) -> Result<Subset, PrivacyError> {
        let mut subset = self.subset(schema, request, extent);
        subset.graph = Some(subset.close(input, schema, request)?);
        subset.fill_or_withhold(input, schema, request)?;
        Ok(subset)
    }

    /// Returns the same as [`Settled::select`] without reading the keys, because the rule has nothing to decide.
    pub(crate) fn accept(
        &self,
        input: &mut Input<'_>,
        schema: &Schema,
        request: &Request,
        rows: Undisputed,
    ) -> Result<Subset, PrivacyError> {
        let mut subset = self.subset(schema, request, Extent::Share);
        let tables = rows.rows.iter().zip(&self.paths);
        let lent = tables.filter(|(_, path)| matches!(path, Path::Parent(_)));
        subset.reduced.listed = lent.flat_map(|(rows, _)| rows.clone()).collect();
        subset.graph = Some(Graph::without_edges(rows.rows));
        subset.selected = rows.selected;
        (subset.owners.own, subset.owners.foreign) = (rows.own, rows.foreign);
        subset.fill_or_withhold(input, schema, request)?;
        Ok(subset)
    }

    fn subset(&self, schema: &Schema, request: &Request, extent: Extent) -> Subset {
        let mut scope = self.scope.clone();
        scope.tenant = request.tenant.clone().or(scope.tenant);
        Subset {
            extent,
            ..Subset::new(schema, self.map.clone(), scope)
        }
    }
}
