//! Describes the ways by which a row gets into the excerpt of a tenant, as [`crate::subset::settled`] defines it.

use std::collections::BTreeSet;

use tables::{
    schema::{Schema, Table},
    values::Type,
};

use crate::{
    PrivacyError,
    input::Row,
    map::{Missing, Owner, Reference},
    subset::{
        keys::{KeyReader, Uses},
        paths::Path,
        settled::Settled,
    },
    tenant::lookup::terms,
};

pub(super) struct Routes<'a> {
    pub(super) schema: &'a Schema,
    pub(super) settled: &'a Settled,
    pub(super) references: &'a [Reference],
    /// Step of each reference, in the same order.
    pub(super) steps: Vec<Step>,
    /// `None` for a table that no tenant depends on.
    pub(super) tables: Vec<Option<Route<'a>>>,
}

pub(super) struct Step {
    /// The children belong to the tenants of their parents.
    pub(super) owns: bool,
    /// Some parent is in a table of which an excerpt has only some rows.
    pub(super) needs_parents: bool,
    pub(super) has_one_parent: bool,
    /// For the first reference to a key, all references whose children can get into an excerpt by it.
    pub(super) downward: Vec<usize>,
}

pub(super) struct Route<'a> {
    pub(super) table: &'a Table,
    /// Columns that decide on the tenants of a row, and those of `identity`.
    pub(super) uses: Uses<'a>,
    pub(super) tenant: Option<TenantColumn<'a>>,
    /// Columns by which the log names a row.
    pub(super) identity: &'a [usize],
    /// Space of a key with the same columns if there is one, so that a row needs only one entry in the filter.
    pub(super) identity_space: usize,
    pub(super) is_shared: bool,
    /// The rows are persons who own no rows. Their memberships would lead from one tenant to the next.
    pub(super) has_members: bool,
    pub(super) has_built_in: bool,
}

#[derive(Clone, Copy)]
pub(super) struct TenantColumn<'a> {
    pub(super) position: usize,
    /// Type that decides which ids are equal.
    pub(super) domain: &'a Type,
    /// Space of the ids in the filter.
    pub(super) space: usize,
}

/// Returns true if a row of a table can be in an excerpt.
pub(super) fn is_routed(settled: &Settled, table: usize) -> bool {
    settled.paths[table] == Path::Whole || settled.is_partial(table)
}

impl<'a> Routes<'a> {
    /// `identities` are those of all tables.
    pub(super) fn new(
        schema: &'a Schema,
        settled: &'a Settled,
        identities: &'a [Vec<usize>],
    ) -> Self {
        let references = &settled.map.references;
        let reader = KeyReader::new(schema, references);
        let columns = settled.tenant_columns(schema);
        let owning = references.iter().filter(|one| one.is_owned);
        let owning = BTreeSet::from_iter(owning.flat_map(|one| &one.parents).map(|key| key.table));
        let route = |table: &'a Table| {
            let at = table.index;
            let identity = identities[at].as_slice();
            let rule = settled.scope.rule(at);
            let tenant = columns[at].map(|(position, domain)| {
                let alike = columns
                    .iter()
                    .position(|other| other.is_some_and(|(_, own)| own == domain));
                let space = references.len() + columns.len() + alike.unwrap_or(at);
                TenantColumn {
                    position,
                    domain,
                    space,
                }
            });
            let mut uses = reader.uses_of(table);
            uses.columns.extend(identity);
            uses.columns.extend(tenant.map(|column| column.position));
            uses.columns.extend(&rule.owner_columns);
            let same_key = references.iter().position(|one| {
                one.parents
                    .iter()
                    .any(|key| key.table == at && key.columns == identity)
            });
            Route {
                table,
                uses,
                tenant,
                identity,
                identity_space: same_key.unwrap_or(references.len() + at),
                is_shared: settled.paths[at] == Path::Whole,
                has_members: settled.scope.owner(at) == Some(Owner::Person)
                    && !owning.contains(&at),
                has_built_in: rule.missing == Some(Missing::BuiltIn),
            }
        };
        let mut steps = Vec::from_iter(references.iter().map(|reference| {
            Step {
                owns: settled.owns(reference),
                needs_parents: reference
                    .parents
                    .iter()
                    .any(|key| settled.is_partial(key.table)),
                has_one_parent: terms::has_one_parent(schema, reference),
                downward: Vec::new(),
            }
        }));
        for (index, reference) in references.iter().enumerate() {
            let at = reference.child.table;
            let is_always_named = columns[at].is_some_and(|(column, _)| {
                schema.tables[at].columns[column].domain.is_required
                    && settled.scope.no_tenant(at, column).is_none()
                    && !settled.scope.mixes_persons(at)
            });
            if (steps[index].owns && !is_always_named)
                || settled.scope.guests.memberships.contains(&index)
            {
                steps[reader.targets[index]].downward.push(index);
            }
        }
        let tables = schema
            .tables
            .iter()
            .map(|table| is_routed(settled, table.index).then(|| route(table)));
        Self {
            schema,
            settled,
            references,
            steps,
            tables: tables.collect(),
        }
    }

    /// Returns true if the children of a reference concern the tenants of their parents, whichever tenant they name.
    pub(super) fn testifies(&self, reference: usize) -> bool {
        self.settled.scope.guests.memberships.contains(&reference)
    }

    /// Returns true if a row of a table with built-in rows names no owner.
    pub(super) fn is_built_in(&self, row: Row<'_>) -> Result<bool, PrivacyError> {
        let scope = &self.settled.scope;
        let rule = scope.rule(row.table.index);
        for &column in &rule.owner_columns {
            if scope.tenant_in(row, column)?.is_some() {
                return Ok(false);
            }
        }
        Ok(!rule.is_part)
    }
}
