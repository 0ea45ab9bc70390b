//! Checks the foreign keys with `PERIOD`. The server does not do so while its triggers are off.

use std::collections::{HashMap, HashSet};

use tables::database::{Record, Writer};

use super::{
    checks::{Check, find},
    layout::{Layout, project},
};
use crate::{PrivacyError, schema::Timeline};

/// Periods of the parents with each key, or `None` if only the server knows their order.
type Timelines = HashMap<Vec<u8>, Option<Timeline>>;

impl Layout {
    /// Returns true for the last column of a key with `WITHOUT OVERLAPS`.
    pub(super) fn is_period(&self, group: usize, column: usize) -> bool {
        let group = &self.groups[group];
        let table = &self.schema.tables[group.tables[0]];
        let mut periods = table.temporal_keys.iter().filter_map(|key| key.last());
        periods.any(|&own| table.columns[own].name == group.columns[column])
    }
}

impl Check<'_> {
    /// Describes the rows whose period the parents would no longer cover, or not yet.
    pub(super) fn uncovered(
        &self,
        database: &mut dyn Writer,
        [of_child, of_parent]: [usize; 2],
        keeps: bool,
    ) -> Result<Vec<String>, PrivacyError> {
        let Self {
            layout,
            link,
            child,
            parent,
        } = *self;
        let staying: HashSet<&Record> = parent.later.iter().copied().collect();
        let removed = self.by_key(parent.present.difference(&staying), false);
        let new = self.by_key(
            child
                .later
                .iter()
                .filter(|row| !child.present.contains(**row)),
            true,
        );
        let mut affected = HashMap::new();
        for (rows, end) in [(removed, &link.parent), (new, &link.child)] {
            affected.extend(
                rows.into_iter()
                    .map(|(key, row)| (key, project(row, &end.columns))),
            );
        }
        let keys = Vec::from_iter(affected.values().cloned());
        let [child_group, parent_group] =
            [&link.child, &link.parent].map(|end| &layout.groups[end.group]);
        let parents = find(database, (parent_group, &link.parent.columns), &keys, keeps)?;
        let parents = parents.iter().map(|(_, row)| row);
        let before = self.timelines(parents.clone(), of_parent);
        let others = parents.filter(|row| !parent.present.contains(*row));
        let after = self.timelines(others.chain(parent.later.iter().copied()), of_parent);

        let children = find(database, (child_group, &link.child.columns), &keys, false)?;
        let children: HashSet<&Record> = children.iter().map(|(_, row)| row).collect();
        let mut cases = Vec::new();
        for &row in children.difference(&child.present).chain(&child.later) {
            let key = layout
                .link_key(link, row, true)
                .filter(|key| affected.contains_key(key));
            let Some((key, period)) = key.zip(layout.value(row, of_child)) else {
                continue;
            };
            let is_covered = |timelines: &Timelines| match timelines.get(&key) {
                Some(Some(timeline)) => {
                    matches!(timeline.overlapping(&period.text), Some((_, true)))
                }
                unordered => unordered.is_some(),
            };
            let is_new = link.is_constraint && !children.contains(row);
            if !is_covered(&after) && (is_new || is_covered(&before)) {
                cases.push(format!(
                    "{} ({})",
                    layout.name_of(child_group, row),
                    link.label
                ));
            }
        }
        cases.sort();
        Ok(cases)
    }

    fn timelines<'r>(&self, parents: impl Iterator<Item = &'r Record>, column: usize) -> Timelines {
        let layout = self.layout;
        let mut periods = HashMap::<_, Vec<_>>::new();
        for row in parents {
            if let Some((key, period)) = layout
                .link_key(self.link, row, false)
                .zip(layout.value(row, column))
            {
                periods.entry(key).or_default().push(period.text);
            }
        }
        let can_order = layout
            .schema
            .can_order(&layout.groups[self.link.parent.group].domains[column]);
        (periods
            .into_iter()
            .map(|(key, texts)| (key, Timeline::new(texts).filter(|_| can_order))))
        .collect()
    }
}
