//! Finds the tables whose rows belong to the rows that point to them.

use std::collections::BTreeSet;

use tables::schema::Table;

use super::{
    Drafter,
    edges::{Edge, Source},
    labels::{SEVERAL, count},
};
use crate::{
    map::OwnerLine,
    model::{TableKind, is_lookup, names::short_name, purposes, values::NULL},
    subset::columns::is_unique,
};

/// Minimum number of rows from which it shows that each has one referrer.
const PAIRED_ROWS_MIN: usize = 3;

impl Drafter<'_> {
    /// Finds the rows that point to a table, and its optional parents.
    pub(super) fn by_optional_ways(&self, table: &Table) -> Option<OwnerLine> {
        let ways = self.ways(table);
        let is_idle_guess = |edge: &Edge| {
            edge.source == Source::Name
                && edge.rows.is_empty()
                && self.edges.values.len(table.index) > 0
        };
        let by_parent = ways
            .iter()
            .find(|way| !is_idle_guess(way))
            .map(|way| self.line_of(table, way));
        let is_complete = by_parent
            .as_ref()
            .is_some_and(|line| !self.labels_of(table, line).contains(&NULL));
        let pointers = self.pointers(table);
        let is_delegate = pointers
            .iter()
            .any(|edge| edge.is_typed() || (edge.is_required && self.is_only_pointer(edge)));
        if (!is_complete || is_delegate) && !pointers.is_empty() {
            let line = self.line_of_parts(pointers.iter().copied());
            let is_shared = self.labels_of(table, &line).contains(&SEVERAL);
            // Applications store equal uploads once.
            let joint = purposes::ends_with(short_name(table), &["blob"])
                || (is_shared && pointers.iter().any(|edge| self.is_declared_part(edge)));
            if joint || !is_shared {
                return Some(OwnerLine { joint, ..line });
            }
        }
        by_parent
    }

    /// Finds a table whose rows each serve one tenant so far, or an empty one with a polymorphic pair.
    pub(super) fn by_weak_signs(&self, table: &Table) -> Option<OwnerLine> {
        let at = table.index;
        let is_list =
            is_lookup(table) || purposes::is_public_list(table) || purposes::is_code_list(table);
        if self.model.is(table, TableKind::Persons)
            || is_list
            || self.edges.from(at).any(|edge| self.is_private_link(edge))
        {
            return None;
        }
        if self.edges.values.len(at) == 0 {
            let pairs = self
                .edges
                .types
                .range((at, 0)..(at + 1, 0))
                .map(|(key, _)| key.1);
            let key = pairs
                .into_iter()
                .find(|&key| !is_unique(table, &[key]) && !self.model.is_external(table, key))?;
            return Some(OwnerLine {
                via: vec![table.columns[key].name.clone()],
                ..OwnerLine::default()
            });
        }
        let line = self.line_of_parts(
            self.edges
                .to(at)
                .filter(|edge| self.can_point(edge) && !edge.is_typed()),
        );
        let labels = self.labels_of(table, &line);
        let tenants = BTreeSet::from_iter(labels.iter().filter(|label| **label != NULL));
        (tenants.len() > 1
            && !tenants.contains(&SEVERAL)
            && 2 * count(&labels, NULL) < labels.len())
        .then_some(line)
    }

    fn line_of_parts<'e>(&self, pointers: impl Iterator<Item = &'e Edge>) -> OwnerLine {
        OwnerLine {
            part_of: Vec::from_iter(BTreeSet::from_iter(pointers.map(|edge| self.label(edge)))),
            ..OwnerLine::default()
        }
    }

    /// Returns true for a reference from rows of tenants that do not get their tenant from the same table.
    fn can_point(&self, edge: &Edge) -> bool {
        let pointer = &self.schema.tables[edge.child];
        let is_inherited = || {
            self.via_edges(pointer, &self.lines[&edge.child])
                .iter()
                .any(|way| {
                    way.parent == edge.parent && (!way.is_typed() || way.column == edge.column)
                })
        };
        self.is_owned(edge.child)
            && edge.child != edge.parent
            && edge.reference.path.is_none()
            && !self.tenants.scope.is_own(edge.child)
            && !is_inherited()
    }

    fn is_only_pointer(&self, edge: &Edge) -> bool {
        is_unique(
            &self.schema.tables[edge.child],
            &edge.reference.child.columns,
        ) && (edge.source <= Source::Map || !edge.rows.is_empty())
    }

    /// Returns true if the given map has an owning reference in the other direction.
    fn is_declared_part(&self, edge: &Edge) -> bool {
        let from = self.label(edge);
        self.given.references.iter().any(|one| {
            one.owned != Some(false) && one.to.as_slice() == [from.as_str()] && one.joint
        })
    }

    /// Returns the references from rows of tenants that have the rows of a table as their parts.
    pub(super) fn pointers(&self, table: &Table) -> Vec<&Edge> {
        let at = table.index;
        let is_personal = self
            .edges
            .from(at)
            .any(|edge| edge.is_required && self.is_private_link(edge));
        let is_named = purposes::is_part(table);
        let is_list =
            is_lookup(table) || purposes::is_public_list(table) || purposes::is_code_list(table);
        let is_inner = !self.model.is(table, TableKind::Persons)
            && !self.model.is(table, TableKind::Transient)
            && (is_named || !is_personal);
        let is_part = |edge: &&Edge| {
            let pointer = &self.schema.tables[edge.child];
            let parents = BTreeSet::from_iter(edge.rows.iter().map(|rows| rows.1));
            let is_paired = parents.len() == edge.rows.len()
                && 2 * parents.len() > self.edges.values.len(at)
                && !purposes::is_log(pointer);
            let tenants = BTreeSet::from_iter(self.labels.along(edge).map(|(child, _)| child));
            let is_proven = parents.len() >= PAIRED_ROWS_MIN
                && tenants.len() > 1
                && parents.len() > tenants.len()
                && !is_list
                && !self.has_secrets(table)
                && self.ways(table).is_empty();
            let is_only = self.is_only_pointer(edge);
            let fits = if edge.is_typed() {
                is_paired && !purposes::is_annotation(pointer)
            } else {
                is_only || is_named || (is_paired && is_proven)
            };
            (is_inner && fits) || self.is_declared_part(edge)
        };
        self.edges
            .to(at)
            .filter(|edge| self.can_point(edge))
            .filter(is_part)
            .collect()
    }
}
