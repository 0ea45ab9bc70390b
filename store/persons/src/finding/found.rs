//! The result of a search: the rows of a person, and the rows of others around them.

use std::collections::{BTreeMap, BTreeSet};

use tables::schema::Schema;

use super::{
    map::{SubjectMap, Treatment},
    person::Person,
    search::Search,
    traces::Traced,
};
use owners::{
    PrivacyError,
    map::Reference,
    subset::{
        RowSet,
        edges::{ABSENT, Edges, Neighbour},
        graph::Graph,
    },
};

/// Rows that concern a person, by their numbers in the graph.
pub(crate) struct Found {
    pub(crate) graph: Graph,
    /// References that find the same rows again.
    pub(crate) person: Person,
    pub(crate) own: RowSet,
    /// Rows of the person that `personal-via` has found.
    pub(crate) private: RowSet,
    /// Rows of the person that the tenant of the request shares with other tenants. They are exported, but not erased.
    pub(crate) spared: RowSet,
    /// Rows of `spared` that the tenant still has after an erasure, because they belong to it by themselves.
    pub(crate) bound: RowSet,
    /// Rows of the person that the tenant of the request does not have.
    pub(crate) outside: RowSet,
    /// Rows that refer to the person's rows, and that an erasure for one tenant must not change.
    pub(crate) foreign: RowSet,
    /// Rows of others that the map declares to be about the person too.
    pub(crate) about: RowSet,
    /// Rows of others that contain an identifier of the person, with its columns.
    pub(crate) naming: BTreeMap<u64, Vec<usize>>,
    /// Other rows that the person's rows refer to.
    pub(crate) parents: RowSet,
    /// Rows of shared tables that nobody else refers to, with their parts. An export has them.
    pub(crate) unshared: RowSet,
    /// Rows of shared tables that nothing needs after an erasure, with their parts.
    pub(crate) unused: RowSet,
    /// Personal rows that only the person uses, but that the map does not erase.
    pub(crate) leftovers: RowSet,
    /// Rows that another erasure deletes from the same restore.
    pub(crate) deleted: RowSet,
    pub(crate) traced: Traced,
}

impl Found {
    pub(crate) fn new(graph: Graph, person: Person) -> Self {
        Self {
            graph,
            person,
            own: RowSet::default(),
            private: RowSet::default(),
            spared: RowSet::default(),
            bound: RowSet::default(),
            outside: RowSet::default(),
            foreign: RowSet::default(),
            about: RowSet::default(),
            naming: BTreeMap::new(),
            parents: RowSet::default(),
            unshared: RowSet::default(),
            unused: RowSet::default(),
            leftovers: RowSet::default(),
            deleted: RowSet::default(),
            traced: Traced::default(),
        }
    }

    /// Returns the person's rows in the tenant of the request.
    pub(crate) fn visible(&self) -> RowSet {
        let mut rows = self.own.clone();
        rows.extend(self.spared.iter());
        rows
    }

    /// Returns the names of the tables that have some rows.
    pub(crate) fn tables<'s>(
        &self,
        schema: &'s Schema,
        rows: impl Iterator<Item = u64>,
    ) -> BTreeSet<&'s str> {
        rows.map(|row| schema.tables[self.graph.locate(row).0].name())
            .collect()
    }

    pub(crate) fn add_neighbours(&mut self, search: &mut Search<'_>) -> Result<(), PrivacyError> {
        let (map, visible) = (&search.map, self.visible());
        let mut all = visible.clone();
        all.extend(self.outside.iter());
        for row in visible.iter() {
            for child in neighbours(&mut self.graph.to_children, row)? {
                if map.is_about(child.reference)
                    && !all.contains(child.row)
                    && !search.tenants.is_foreign(self.graph.locate(child.row))?
                {
                    self.about.insert(child.row);
                }
            }
        }
        for row in self.own.iter() {
            let parents = neighbours(&mut self.graph.to_parents, row)?;
            self.parents.extend(parents.iter().map(|parent| parent.row));
        }
        self.parents.remove_all(&all);
        let treatment = |table: usize| map.rules[table].as_ref().and_then(|rule| rule.treatment);
        let is_erased = |table: usize| treatment(table).is_some_and(|how| how != Treatment::Keep);
        let is_personal = |table: usize| !search.is_tenant_table[table];
        let mut walk = Exclusive {
            graph: &mut self.graph,
            map,
            earlier: &self.traced.left,
        };
        self.unshared = walk.find(&visible, &all, |table| {
            is_erased(table) || is_personal(table)
        })?;
        self.unused = walk.find(&self.own, &self.own, is_erased)?;
        for row in self.unshared.clone().iter() {
            let claims = search.tenants.claims(self.graph.locate(row))?;
            if claims.others {
                self.unused.remove(row);
            }
            if claims.others && !claims.own {
                self.unshared.remove(row);
            }
        }
        for row in self.unused.iter() {
            let table = self.graph.locate(row).0;
            self.leftovers
                .extend((treatment(table).is_none() && is_personal(table)).then_some(row));
        }
        self.add_twins(&search.schema, map, &all)
    }

    /// Adds to `leftovers` the rows of persons that are linked one to one with a row of this person. They can be the same person.
    fn add_twins(
        &mut self,
        schema: &Schema,
        map: &SubjectMap,
        all: &RowSet,
    ) -> Result<(), PrivacyError> {
        let has_persons = |table: usize| {
            map.rules[table]
                .as_ref()
                .is_some_and(|rule| rule.declared.has_persons())
        };
        for row in self.own.iter().chain(self.naming.keys().copied()) {
            for parent in neighbours(&mut self.graph.to_parents, row)? {
                let (reference, table) = (
                    &map.links.references[parent.reference],
                    self.graph.locate(parent.row).0,
                );
                if all.contains(parent.row)
                    || !has_persons(table)
                    || schema.tables[table].name() == schema.tables[reference.child.table].name()
                    || !is_unique(schema, reference)
                {
                    continue;
                }
                let children = neighbours(&mut self.graph.to_children, parent.row)?;
                let is_only_user = children
                    .iter()
                    .all(|child| self.own.contains(child.row) || map.is_via(child.reference));
                if map.is_via(parent.reference) || (is_only_user && self.own.contains(row)) {
                    self.leftovers.insert(parent.row);
                }
            }
        }
        let earlier = self.traced.left.iter();
        self.leftovers.extend(
            earlier.filter(|&row| has_persons(self.graph.locate(row).0) && !all.contains(row)),
        );
        Ok(())
    }
}

/// Search for the rows of shared tables that only one person uses.
struct Exclusive<'a> {
    graph: &'a mut Graph,
    map: &'a SubjectMap,
    /// Rows that the person used until an earlier erasure.
    earlier: &'a RowSet,
}

impl Exclusive<'_> {
    /// Returns the rows that `start` leads to, and that only `users` and other such rows refer to. The search continues to the
    /// parents and parts of a row if its table `passes`.
    fn find(
        &mut self,
        start: &RowSet,
        users: &RowSet,
        passes: impl Fn(usize) -> bool,
    ) -> Result<RowSet, PrivacyError> {
        // Each candidate has the rows without which it is not the person's. A cycle of candidates needs no other row.
        let (mut needs, mut seen) = (BTreeMap::<u64, Vec<u64>>::new(), users.clone());
        let mut pending: Vec<u64> = self.earlier.iter().collect();
        for row in start.iter() {
            pending.extend(self.parents(row)?);
        }
        while let Some(row) = pending.pop() {
            if seen.contains(row) || !self.is_shared(row) {
                continue;
            }
            seen.insert(row);
            let Some(others) = self.other_users(row, users)? else {
                continue;
            };
            needs.insert(row, others);
            let mut wholes = Vec::from_iter(passes(self.graph.locate(row).0).then_some(row));
            while let Some(whole) = wholes.pop() {
                pending.extend(self.parents(whole)?);
                for child in neighbours(&mut self.graph.to_children, whole)? {
                    if !seen.contains(child.row) && self.is_part(child, whole)? {
                        seen.insert(child.row);
                        needs.insert(child.row, vec![whole]);
                        wholes.push(child.row);
                    }
                }
            }
        }
        loop {
            let lacks =
                |(_, needed): &(&u64, &Vec<u64>)| needed.iter().any(|row| !needs.contains_key(row));
            let refuted: Vec<u64> = needs.iter().filter(lacks).map(|(row, _)| *row).collect();
            if refuted.is_empty() {
                let mut rows = RowSet::default();
                rows.extend(needs.into_keys());
                return Ok(rows);
            }
            refuted.iter().for_each(|row| drop(needs.remove(row)));
        }
    }

    /// Returns the rows besides `users` and its own parts that refer to a row, or `None` if one of them cannot be the person's.
    fn other_users(&mut self, row: u64, users: &RowSet) -> Result<Option<Vec<u64>>, PrivacyError> {
        let mut others = Vec::new();
        for child in neighbours(&mut self.graph.to_children, row)? {
            if users.contains(child.row) || self.is_part(child, row)? {
                continue;
            }
            let rule = self.map.rules[self.graph.locate(child.row).0].as_ref();
            if rule.is_none_or(|rule| !rule.is_shared && rule.via.is_empty()) {
                return Ok(None);
            }
            others.push(child.row);
        }
        Ok(Some(others))
    }

    /// Returns true for a row that belongs only to `whole`, such as the thumbnail of an image.
    fn is_part(&mut self, child: Neighbour, whole: u64) -> Result<bool, PrivacyError> {
        let rule = self.map.rules[self.graph.locate(child.row).0].as_ref();
        if !self.map.is_via(child.reference)
            || rule.is_some_and(|rule| !rule.identifiers.is_empty())
        {
            return Ok(false);
        }
        let parents = neighbours(&mut self.graph.to_parents, child.row)?;
        Ok(parents
            .iter()
            .all(|parent| parent.row == whole || !self.map.is_via(parent.reference)))
    }

    fn is_shared(&self, row: u64) -> bool {
        let rule = self.map.rules[self.graph.locate(row).0].as_ref();
        rule.is_some_and(|rule| rule.is_shared)
    }

    fn parents(&mut self, row: u64) -> Result<Vec<u64>, PrivacyError> {
        let parents = neighbours(&mut self.graph.to_parents, row)?.into_iter();
        Ok(parents
            .map(|parent| parent.row)
            .filter(|&row| self.is_shared(row))
            .collect())
    }
}

/// Returns true if no two rows can have the same parent through a reference.
fn is_unique(schema: &Schema, reference: &Reference) -> bool {
    let (table, columns) = (
        &schema.tables[reference.child.table],
        &reference.child.columns,
    );
    let keys = &table.description.keys;
    let is_covered = |key: &Vec<String>| {
        !key.is_empty()
            && key.iter().all(|name| {
                columns
                    .iter()
                    .any(|&column| table.columns[column].name == *name)
            })
    };
    reference.period(schema).is_none() && keys.unique.iter().chain([&keys.primary]).any(is_covered)
}

/// Returns the existing rows at the other ends of a row's edges.
pub(crate) fn neighbours(edges: &mut Edges, row: u64) -> Result<Vec<Neighbour>, PrivacyError> {
    let mut found = Vec::new();
    edges.neighbours(row, |neighbour| {
        found.extend((neighbour.row != ABSENT).then_some(neighbour))
    })?;
    Ok(found)
}
