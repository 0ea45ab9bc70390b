//! Finds the rows of a person that the deliveries of a tenant can hold, by the rule that selects them: the tenant's own rows,
//! the shared tables, and all parents that these need.

use std::collections::{BTreeMap, BTreeSet};

use protocol::manifest::{Omission, OmissionKind};
use serde::{Deserialize, Serialize};

use crate::finding::{
    found::{Found, neighbours},
    map::all_references,
    search::Search,
};
use owners::{
    PrivacyError,
    map::{Map, Reference},
    subset::{RowSet, graph::Graph},
};

/// What the deliveries from one database hold besides the rows of the tenant, and their parents without a tenant.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Reach {
    /// True if a delivery was made with `--foreign-rows include`.
    pub has_foreign_rows: bool,
    /// Tables of which a delivery has all rows.
    pub shared: BTreeSet<String>,
    /// Columns, as `TABLE.COLUMN`, with placeholders in all rows of a delivery.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub withheld: BTreeSet<String>,
    /// Columns with placeholders in the rows of others.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub unlisted: BTreeSet<String>,
    #[serde(skip_serializing_if = "super::Shapes::is_empty")]
    pub shapes: super::Shapes,
    /// Persons of a new delivery. They have a file of their own.
    #[serde(skip)]
    pub persons: super::DeliveredPersons,
}

impl Reach {
    /// Returns the columns that a delivery with these omissions lacks.
    #[must_use]
    pub fn of_omissions(omissions: &[Omission]) -> Self {
        let labels = |kind| {
            omissions
                .iter()
                .filter(|one| one.kind == kind)
                .flat_map(|one| {
                    one.items
                        .iter()
                        .map(|column| format!("{}.{column}", one.name))
                })
                .collect()
        };
        Self {
            withheld: labels(OmissionKind::Columns),
            unlisted: labels(OmissionKind::ColumnsOfOthers),
            ..Self::default()
        }
    }

    pub fn extend(&mut self, other: Self) {
        self.has_foreign_rows |= other.has_foreign_rows;
        self.shared.extend(other.shared);
        self.withheld.extend(other.withheld);
        self.unlisted.extend(other.unlisted);
        self.shapes.extend(other.shapes);
    }
}

/// The rows of a person, with all rows that need them.
pub(super) struct Dependents {
    /// Unlike the graph of a search, this one has the references between tables that are not personal.
    graph: Graph,
    references: Vec<Reference>,
    rows: RowSet,
    /// Those of `rows` that belong to each tenant.
    by_tenant: BTreeMap<usize, Vec<u64>>,
    /// Number of each row of the person in the graph of the search, by its number here.
    personal: BTreeMap<u64, u64>,
}

impl Dependents {
    pub(super) fn read(
        search: &mut Search<'_>,
        map: &Map,
        found: &Found,
    ) -> Result<Self, PrivacyError> {
        let (schema, links) = (&search.schema, all_references(map, &search.schema)?);
        let no_columns = vec![None; schema.tables.len()];
        let mut graph = Graph::read(
            &mut search.input,
            schema,
            &links,
            &no_columns,
            |_, _| Ok(()),
        )?;
        let mut personal = BTreeMap::new();
        for row in found.visible().iter().chain(found.naming.keys().copied()) {
            let (table, position) = found.graph.locate(row);
            personal.insert(graph.rows[table].start + position, row);
        }
        let (mut rows, references) = (RowSet::default(), links.references);
        rows.extend(personal.keys().copied());
        (graph.to_children).spread(&mut rows, |child| !references[child.reference].is_cut)?;
        let mut by_tenant = BTreeMap::<_, Vec<_>>::new();
        for row in rows.iter() {
            for tenant in search.tenants.of(graph.locate(row))? {
                by_tenant.entry(tenant).or_default().push(row);
            }
        }
        Ok(Self {
            graph,
            references,
            rows,
            by_tenant,
            personal,
        })
    }

    /// Returns the person's rows that a delivery would hold, by their numbers in the graph of the search. `tenant` has the
    /// numbers of one tenant, or none if no row names it any more.
    pub(super) fn held(
        &mut self,
        search: &mut Search<'_>,
        tenant: &[usize],
        reach: &Reach,
    ) -> Result<RowSet, PrivacyError> {
        let own = tenant
            .iter()
            .filter_map(|number| self.by_tenant.get(number));
        let mut pending: Vec<u64> = own.flatten().copied().collect();
        let tables = search.schema.tables.iter();
        for table in tables.filter(|table| reach.shared.contains(table.name())) {
            let rows = self.graph.rows[table.index].clone();
            pending.extend(rows.filter(|&row| self.rows.contains(row)));
        }
        let (mut seen, mut held) = (RowSet::default(), RowSet::default());
        seen.extend(pending.iter().copied());
        while let Some(row) = pending.pop() {
            held.extend(self.personal.get(&row).copied());
            for parent in neighbours(&mut self.graph.to_parents, row)? {
                let is_needed = !self.references[parent.reference].is_cut;
                if !is_needed || !self.rows.contains(parent.row) || seen.contains(parent.row) {
                    continue;
                }
                seen.insert(parent.row);
                // The tenant's own rows were seen from the start.
                if reach.has_foreign_rows
                    || search.tenants.of(self.graph.locate(parent.row))?.is_empty()
                {
                    pending.push(parent.row);
                }
            }
        }
        Ok(held)
    }
}
