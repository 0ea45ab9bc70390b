//! Compares the rows that the tenant refers to, but that belong to no tenant. A put-back never writes them.

use std::collections::{HashMap, HashSet};

use tables::database::{Record, fields};

use super::{
    Plan,
    checks::find,
    layout::{End, Group, Layout, Link, Row, project},
    refuse_any,
    wanted::{Class, Origin, Wanted},
};
use crate::{PrivacyError, model::names::describes_person, subset::paths::Path};

/// Parent of the snapshot, and the row that has its key now, if any.
struct Changed<'a> {
    then: &'a Record,
    now: Option<Record>,
}

impl Plan<'_> {
    /// Warns of the parents that differ from the snapshot. Fails if a returning row would refer to a stranger.
    pub(super) fn check_parents(&mut self, wanted: &Wanted) -> Result<(), PrivacyError> {
        let stored = self.layout().stored(wanted, Class::Other)?;
        let (mut counts, mut tables, mut strangers) = (Vec::new(), Vec::new(), Vec::new());
        for (at, rows) in stored.iter().enumerate() {
            let changed = self.changed_parents(at, rows, wanted)?;
            if !changed.is_empty() {
                strangers.extend(self.strangers(at, &changed));
                let name = &self.layout().groups[at].name;
                counts.push(format!("{} in {name}", changed.len()));
                tables.push(at);
            }
        }
        refuse_any(
            "rows of the tenant would refer to rows that may have got the keys of deleted ones",
            &strangers,
            "give these rows other keys, and add the deleted ones; if they are the same rows, name their table with `--shared`",
        )?;
        if !counts.is_empty() {
            let links = self.layout().links.iter();
            let links = links.filter(|link| tables.contains(&link.parent.group));
            let text = format!(
                "rows that the tenant refers to, but that belong to no tenant, differ from the snapshot, and stay as they are: {}{}",
                counts.join(", "),
                self.layout().ownership_hint(links)
            );
            self.warnings.push(text);
        }
        Ok(())
    }

    fn changed_parents<'r>(
        &mut self,
        at: usize,
        rows: &'r [Row],
        wanted: &Wanted,
    ) -> Result<Vec<Changed<'r>>, PrivacyError> {
        let (layout, group) = (&self.reader.layout, &self.reader.layout.groups[at]);
        let stored = wanted.schema.named(&group.name).first().copied();
        let is_comparable = matches!(group.path, Path::Parent(_))
            && !group.key.is_empty()
            && group.key.iter().all(|&column| column < group.known)
            && stored.is_some_and(|stored| group.differences(stored).is_empty());
        if !is_comparable {
            return Ok(Vec::new());
        }
        let keys = Vec::from_iter(rows.iter().map(|row| project(&row.record, &group.key)));
        let found = find(self.database, (group, &group.key), &keys, false)?;
        let mut found = HashMap::<usize, Record>::from_iter(found);
        let is_delivery = wanted.origin == Origin::Delivery;
        let hidden = wanted.columns_with_placeholders(group);
        let differs = |then: &Record, now: &Record| {
            let mut pairs = fields(then).zip(fields(now)).enumerate();
            pairs.any(|(column, (old, new))| {
                let may_be_blank = || {
                    hidden.contains(&column)
                        || layout.may_be_blank(at, column, then, now)
                        || layout.value(then, column).is_none()
                };
                old != new && !(is_delivery && may_be_blank())
            })
        };
        let changed = rows.iter().enumerate().filter_map(|(position, row)| {
            let (then, now) = (&row.record, found.remove(&position));
            (now.as_ref().is_none_or(|now| differs(then, now))).then_some(Changed { then, now })
        });
        Ok(changed.collect())
    }

    /// Describes the new references to rows that are now about something else. A sequence gives no number twice, but an
    /// engine that counts on from its highest key does.
    fn strangers(&self, at: usize, changed: &[Changed<'_>]) -> Vec<String> {
        let (layout, group) = (self.layout(), &self.layout().groups[at]);
        if layout.schema.syntax.features().is_strict
            || !group.key.iter().all(|&c| group.domains[c].is_number())
        {
            return Vec::new();
        }
        let personal = personal_columns(layout, group);
        let others = Vec::from_iter((0..group.known).filter(|c| !group.key.contains(c)));
        let replaced = changed.iter().filter_map(|Changed { then, now }| {
            let now = now.as_ref()?;
            let has_value = |column: &&usize| {
                (layout.value(then, **column)).is_some_and(|own| !own.text.is_empty())
            };
            let mut columns = personal.iter().filter(has_value).peekable();
            let differs = |&column: &usize| layout.value(then, column) != layout.value(now, column);
            let is_other_person = columns.peek().is_some() && columns.all(differs);
            // One changed value is an ordinary edit, also in a narrow table.
            let filled = Vec::from_iter(others.iter().filter(has_value));
            let changes = filled.iter().filter(|column| differs(column)).count();
            // A second unique key tells best if it is the same row.
            let mut names = (group.unique.iter())
                .filter(|key| key.iter().all(|column| filled.contains(&column)))
                .peekable();
            let is_other_thing = match names.peek() {
                Some(_) => names.all(|key| key.iter().any(differs)),
                None => 2 * changes > filled.len(),
            };
            (is_other_person || changes > 1 && is_other_thing).then_some(now)
        });
        let (replaced, mut cases) = (Vec::from_iter(replaced), Vec::new());
        let links = layout.links.iter();
        for link in links.filter(|link| link.parent.group == at && link.path.is_none()) {
            let (child, key) = (link.child.group, |row: &Row| {
                layout.link_key(link, &row.record, true)
            });
            let present =
                HashSet::<Vec<u8>>::from_iter(self.present.own[child].iter().filter_map(key));
            let parents = (replaced.iter())
                .filter_map(|row| Some((layout.link_key(link, row, false)?, *row)));
            let parents = HashMap::<Vec<u8>, &Record>::from_iter(
                parents.filter(|(key, _)| !present.contains(key)),
            );
            cases.extend(self.expected[child].iter().filter_map(|row| {
                let parent = layout.name_of(group, parents.get(&key(row)?)?);
                let name = layout.name_of(&layout.groups[child], &row.record);
                Some(format!(
                    "{name} refers to {parent}, which now describes another person or thing"
                ))
            }));
        }
        cases
    }
}

impl Layout {
    /// Returns the end of a message, which says how to give the parents of some links to the tenant. It is empty if there are none.
    pub(super) fn ownership_hint<'l>(
        &self,
        mut links: impl Iterator<Item = &'l Link>,
    ) -> &'static str {
        let path = |end: &End| self.groups[end.group].path;
        let has_parent = links.any(|link| {
            link.path.is_none()
                && link.when.is_empty()
                && link.period.is_none()
                && path(&link.child).has_owners()
                && matches!(path(&link.parent), Path::Parent(_))
        });
        if has_parent {
            "; if such rows are the tenant's own, say so with `part-of` or `members` in the map"
        } else {
            ""
        }
    }
}

fn personal_columns(layout: &Layout, group: &Group) -> Vec<usize> {
    let table = &layout.schema.tables[group.tables[0]];
    let columns = (0..table.columns.len()).filter(|&column| describes_person(table, column));
    (columns.filter_map(|column| group.position(&table.columns[column].name))).collect()
}
