//! Tries a map on the rows, and reports what an export would stop at.

use std::collections::{BTreeMap, BTreeSet};

use tables::schema::Schema;

use super::{Scope, Subset, edges::ABSENT};
use crate::{PrivacyError, input::Input, map::ResolvedMap};

/// Selection that ignores the rows of other tenants.
pub(crate) struct Trial {
    pub(crate) subset: Subset,
    /// Use of each reference.
    pub(crate) usage: Vec<Usage>,
    /// Tables with parents that the rows of the tenant and those of others both need.
    pub(crate) common: BTreeSet<usize>,
    /// References that lead to rows of other tenants, each with whether it can become NULL.
    pub(crate) crossings: BTreeMap<usize, bool>,
    /// Those of these references that give a row of the tenant to another one, which the map does not accept.
    pub(crate) disputes: BTreeSet<usize>,
}

/// Numbers of the rows of all tenants that have a reference.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Usage {
    pub(crate) found: u64,
    /// The parent does not exist.
    pub(crate) dangling: u64,
}

impl Trial {
    /// Selects rows. Each table must have a path to the tenant, or a role.
    pub(crate) fn run(
        input: &mut Input<'_>,
        schema: &Schema,
        map: ResolvedMap,
        scope: Scope,
    ) -> Result<Self, PrivacyError> {
        let mut subset = Subset::new(schema, map, scope)?;
        let mut graph = subset.find_owners(input, schema, super::ForeignRows::Refuse)?;
        subset.select_roots(&graph);
        let (own, foreign) = (&subset.owners.own, &subset.owners.foreign);
        (graph.to_parents).spread(&mut subset.selected, |parent| !foreign.contains(parent.row))?;
        let mut of_others = foreign.clone();
        (graph.to_parents).spread(&mut of_others, |parent| !own.contains(parent.row))?;
        let mut usage = vec![Usage::default(); subset.map.references.len()];
        let (mut common, mut crossings) = (BTreeSet::new(), BTreeMap::new());
        let mut disputes = BTreeSet::new();
        for (table, rows) in graph.rows.iter().enumerate() {
            for row in rows.clone() {
                let is_selected = subset.selected.contains(row);
                common.extend((is_selected && of_others.contains(row)).then_some(table));
                graph.to_parents.neighbours(row, |parent| {
                    let index = parent.reference;
                    usage[index].found += u64::from(parent.row != ABSENT);
                    usage[index].dangling += u64::from(parent.row == ABSENT);
                    if is_selected && foreign.contains(parent.row) {
                        crossings.insert(index, subset.nullable[index].is_some());
                        if subset.owners.disputed.contains(row)
                            && subset.gives_away(parent, foreign)
                        {
                            disputes.insert(index);
                        }
                    }
                })?;
            }
        }
        subset.graph = Some(graph);
        Ok(Self {
            subset,
            usage,
            common,
            crossings,
            disputes,
        })
    }
}
