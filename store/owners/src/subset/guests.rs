//! Finds the persons whose rows a tenant owns, but not their secrets: guests, and members of other tenants.

use std::collections::BTreeSet;

use tables::schema::{Schema, Table};

use super::{
    RowSet, Scope, Subset,
    columns::is_unique,
    graph::Graph,
    ownership::Owners,
    paths::{self, Path},
};
use crate::{
    PrivacyError,
    detect::column_name::has_word,
    map::{Map, Reference, ResolvedMap},
    model::{
        Model, SecretKind, TableKind,
        names::{is_named, words},
    },
};

/// Last words in the names of tables that admit persons to a tenant, such as `org_users`.
const MEMBERSHIPS: &str = "member membership user role access permission grant collaborator seat staff employee admin guest participant affiliation";
/// Words in the names of references to somebody who only acted on a row.
const ACTORS: &str = "by inviter referrer creator author sponsor";

/// References that show such persons, by their positions.
#[derive(Clone, Debug, Default, serde::Serialize, serde::Deserialize)]
pub(crate) struct Guests {
    /// References such as `invited_by`, which do not make a person one of the tenant's.
    pub(crate) weak: BTreeSet<usize>,
    /// References from a membership, which can be another tenant's, to its person.
    pub memberships: BTreeSet<usize>,
    /// Tables in which these references, or a joint one through an excluded table, can cause blanks.
    pub tables: BTreeSet<usize>,
}

impl Guests {
    pub(super) fn find(
        schema: &Schema,
        model: &Model<'_>,
        declared: &Map,
        map: &ResolvedMap,
        scope: &Scope,
    ) -> Self {
        let (paths, by_child) = (paths::trace(map, scope), map.by_child());
        let has_owners = |table: usize| paths[table].is_some_and(Path::has_owners);
        let owns =
            |reference: &Reference| reference.is_owned && has_owners(reference.parents[0].table);
        let tenants = scope.columns.key.map(|key| schema.tables[key.0].name());
        let has_persons = |table: &Table| {
            has_owners(table.index)
                && !scope.is_own(table.index)
                && Some(table.name()) != tenants
                && has_accounts(model, table)
        };
        let has_joint = declared.references.iter().any(|reference| reference.joint);
        let mut found = Self::default();
        let mut may_be_joint = false;
        for (index, reference) in map.references.iter().enumerate() {
            let columns = &reference.child.columns;
            let [table, parent] =
                [&reference.child, &reference.parents[0]].map(|key| &schema.tables[key.table]);
            let is_actor = || {
                let mut all = columns
                    .iter()
                    .flat_map(|&own| words(&table.columns[own].name));
                table.name() == parent.name() || all.any(|word| has_word(ACTORS, &word))
            };
            let tenant = paths[table.index].and_then(Path::column);
            if !has_owners(table.index) || tenant.is_some_and(|own| columns.contains(&own)) {
                continue;
            }
            let can_decide = reference.is_owned
                && tenant.is_none_or(|own| !table.columns[own].domain.is_required);
            if can_decide && has_joint && paths[parent.index] == Some(Path::Excluded) {
                may_be_joint = true;
                found.tables.insert(table.index);
            }
            if can_decide
                && owns(reference)
                && has_persons(table)
                && (is_actor() || (tenant.is_some() && has_persons(parent)))
            {
                found.weak.insert(index);
                found.tables.insert(table.index);
            }
            let others = by_child[table.index]
                .iter()
                .filter(|&&other| other != index);
            let others = others
                .map(|&other| &map.references[other])
                .filter(|other| owns(other));
            let mut ways = others
                .map(|other| {
                    (
                        other.child.columns[0],
                        model.is(&schema.tables[other.parents[0].table], TableKind::Tenants),
                    )
                })
                .chain(tenant.map(|own| (own, true)));
            // The map says which of these memberships count.
            let can_end =
                |one: &Reference| one.parents[0] == reference.child && !one.parent_when.is_empty();
            if has_persons(parent)
                && !is_actor()
                && !map.references.iter().any(can_end)
                && ways.any(|(way, is_group)| {
                    is_named(table, MEMBERSHIPS)
                        || (is_group && only_links(table, [way, columns[0]]))
                })
            {
                found.memberships.insert(index);
                found
                    .tables
                    .extend(reference.parents.iter().map(|key| key.table));
            }
        }
        found.add_children(schema, map, &paths, may_be_joint);
        found
    }

    /// Adds the tables whose rows can be the tenant's only through those of `tables`. A joint row passes that on to all children.
    fn add_children(
        &mut self,
        schema: &Schema,
        map: &ResolvedMap,
        paths: &[Option<Path>],
        may_be_joint: bool,
    ) {
        let is_required = |table: usize, column: usize| {
            let table = &schema.tables[table];
            table.columns[column].domain.is_required || table.primary == [column]
        };
        let needs_no_parent = |table: &usize| match paths[*table] {
            Some(Path::Column(column)) => is_required(*table, column),
            path => path == Some(Path::Schema),
        };
        // Tables in which each row has another way to a tenant.
        let mut anchored = &(0..paths.len())
            .filter(needs_no_parent)
            .collect::<BTreeSet<_>>()
            - &self.tables;
        let owning = map
            .references
            .iter()
            .filter(|own| own.is_owned && paths[own.child.table].is_some_and(Path::has_owners));
        spread(
            &mut anchored,
            &owning.clone().filter(|own| {
                !may_be_joint
                    && own.is_plain()
                    && !self.tables.contains(&own.child.table)
                    && own
                        .child
                        .columns
                        .iter()
                        .all(|&column| is_required(own.child.table, column))
            }),
        );
        spread(
            &mut self.tables,
            &owning.filter(|own| !anchored.contains(&own.child.table)),
        );
    }
}

/// Adds the children of tables, over any number of steps.
fn spread<'r>(
    tables: &mut BTreeSet<usize>,
    references: &(impl Iterator<Item = &'r Reference> + Clone),
) {
    let mut count = 0;
    while count < tables.len() {
        count = tables.len();
        for reference in references.clone() {
            if tables.contains(&reference.parents[0].table) {
                tables.insert(reference.child.table);
            }
        }
    }
}

fn has_accounts(model: &Model<'_>, table: &Table) -> bool {
    let is_password = |column| {
        model
            .secret(table, column)
            .is_some_and(|kind| kind.value == SecretKind::Password)
    };
    model.is(table, TableKind::Persons)
        || (is_named(table, "account login identity admin agent operator staff")
            && (0..table.columns.len()).any(is_password))
}

/// Returns true if a table has the form of a membership: a unique pair, a role, or nothing but the pair.
fn only_links(table: &Table, pair: [usize; 2]) -> bool {
    let names = table
        .columns
        .iter()
        .filter(|own| !own.is_rowid)
        .map(|own| words(&own.name));
    is_unique(table, &pair)
        || names.clone().count() == pair.len()
        || names.flatten().any(|word| word == "role")
}

impl Subset {
    /// Returns such persons, and the rows that are the tenant's only through them. `named` are the rows that name the tenant.
    pub(super) fn find_guests(
        &self,
        graph: &mut Graph,
        owners: &Owners,
        mut named: RowSet,
    ) -> Result<RowSet, PrivacyError> {
        let Guests {
            weak, memberships, ..
        } = &self.scope.guests;
        let tables: BTreeSet<usize> = memberships
            .iter()
            .map(|&index| self.map.references[index].child.table)
            .collect();
        let rows = tables
            .into_iter()
            .flat_map(|table| graph.rows[table].clone());
        let mut members = RowSet::default();
        for row in rows.filter(|&row| owners.foreign.contains(row) || owners.joint.contains(row)) {
            graph.to_parents.neighbours(row, |parent| {
                if memberships.contains(&parent.reference) && owners.own.contains(parent.row) {
                    members.insert(parent.row);
                }
            })?;
        }
        if weak.is_empty() && members.first_from(0).is_none() {
            return Ok(members);
        }
        named.remove_all(&members);
        graph.to_children.spread(&mut named, |child| {
            self.owns(child)
                && owners.own.contains(child.row)
                && !members.contains(child.row)
                && !weak.contains(&child.reference)
        })?;
        let mut guests = owners.own.clone();
        guests.remove_all(&named);
        Ok(guests)
    }
}
