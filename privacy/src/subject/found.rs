//! The result of a search: the rows of a person, and the rows of others around them.

use std::collections::BTreeMap;

use super::{map::SubjectMap, person::Person};
use crate::{
    PrivacyError,
    subset::{
        RowSet,
        edges::{ABSENT, Edges, Neighbour},
        graph::Graph,
    },
};

/// Rows that concern a person, by their numbers in the graph.
pub(super) struct Found {
    pub(super) graph: Graph,
    /// References that find the same rows again.
    pub(super) person: Person,
    pub(super) own: RowSet,
    /// Rows of others that the map declares to be about the person too.
    pub(super) about: RowSet,
    /// Rows of others that contain an identifier of the person, with its columns.
    pub(super) naming: BTreeMap<u64, Vec<usize>>,
    /// Other rows that the person's rows refer to.
    pub(super) parents: RowSet,
    /// The parents in shared tables that no row of anybody else refers to.
    pub(super) unshared: RowSet,
}

impl Found {
    pub(super) fn add_neighbours(&mut self, map: &SubjectMap) -> Result<(), PrivacyError> {
        let (graph, own) = (&mut self.graph, &self.own);
        for row in own.iter() {
            let children = neighbours(&mut graph.to_children, row)?.into_iter();
            self.about.extend(
                children
                    .filter(|child| map.is_about(child.reference))
                    .map(|child| child.row),
            );
            self.parents.extend(
                neighbours(&mut graph.to_parents, row)?
                    .iter()
                    .map(|parent| parent.row),
            );
        }
        self.about.remove_all(own);
        self.parents.remove_all(own);
        for row in self.parents.iter() {
            if map.rules[graph.locate(row).0]
                .as_ref()
                .is_some_and(|rule| rule.is_shared)
            {
                let mut is_shared = false;
                graph
                    .to_children
                    .neighbours(row, |child| is_shared |= !own.contains(child.row))?;
                self.unshared.extend((!is_shared).then_some(row));
            }
        }
        Ok(())
    }
}

/// Returns the existing rows at the other ends of a row's edges.
pub(super) fn neighbours(edges: &mut Edges, row: u64) -> Result<Vec<Neighbour>, PrivacyError> {
    let mut found = Vec::new();
    edges.neighbours(row, |neighbour| {
        found.extend((neighbour.row != ABSENT).then_some(neighbour))
    })?;
    Ok(found)
}
