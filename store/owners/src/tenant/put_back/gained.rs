//! Rows that are the tenant's now, and that the snapshot has without giving them to the tenant. They are not new, so a
//! put-back must not delete them.

use std::collections::HashSet;

use tables::{
    database::{Database, Record, Scan},
    schema::Table,
};

use super::{
    Plan,
    diff::identities,
    layout::{Converter, Group, Row, Rows, project},
    refuse_any,
    spellings::{Search, Spelling},
    wanted::{Class, Wanted},
};
use crate::{
    PrivacyError,
    input::Input,
    subset::{paths::Path, settled::Extent},
};

/// Row of the snapshot with a key of a row that would be deleted.
struct Found<'w> {
    table: &'w Table,
    position: u64,
    group: usize,
    row: Row,
}

impl Plan<'_> {
    /// Looks in the snapshot for the rows that would be deleted. Returns those that belonged to no tenant, as they were. Fails
    /// if there are others. Returns `None` if keys have another spelling there, so that the rows must be compared again.
    pub(super) fn find_gained(
        &mut self,
        wanted: &Wanted,
        snapshot: &mut dyn Database,
    ) -> Result<Option<Rows>, PrivacyError> {
        let progress = self.reader.progress.clone();
        let mut input = Input::new(Box::new(snapshot), &progress);
        let mut spellings = Vec::new();
        let mut found = Vec::new();
        for table in wanted.schema.user_tables() {
            spellings.extend(self.search(&mut input, table, &mut found)?);
        }
        let groups = &self.layout().groups;
        let keyless = spellings.extract_if(.., |one| {
            keys(&groups[one.group]) != [groups[one.group].key.clone()]
        });
        let mut cases =
            Vec::from_iter(keyless.map(|one| format!("a row of {}", groups[one.group].name)));
        if self.respell(spellings) {
            return Ok(None);
        }
        let layout = self.layout();
        // Positions in an excerpt are not those of the table.
        let whole = (!found.is_empty() && wanted.subset.extent != Extent::Whole)
            .then(|| wanted.select_in_all_rows(input))
            .transpose()?;
        let subset = whole.as_ref().unwrap_or(&wanted.subset);
        let mut gained = layout.no_rows();
        let mut present = vec![None; layout.groups.len()];
        for one in found {
            let group = &layout.groups[one.group];
            let present: &HashSet<Record> = present[one.group]
                .get_or_insert_with(|| identities(group, &self.present.own[one.group]));
            match Class::of(subset, one.table, one.position) {
                Class::Loose if present.contains(&group.identity(&one.row.record)) => {
                    gained[one.group].push(one.row);
                }
                _ => cases.push(layout.name_of(group, &one.row.record)),
            }
        }
        refuse_any(
            "these rows are the tenant's now, but the snapshot has their keys in rows that are not",
            &cases,
            "give them back in the application, or choose a later snapshot; if they are new rows that got the keys of deleted \
             ones, delete them first",
        )?;
        Ok(Some(gained))
    }

    /// Fails if a row would be deleted that can be the tenant's only through a `loose` one. A delivery lacks such children, so
    /// it does not show that they are new.
    pub(super) fn refuse_unknown_children(&self, loose: &Rows) -> Result<(), PrivacyError> {
        let layout = self.layout();
        let mut cases = Vec::new();
        for link in layout.links.iter().filter(|link| link.path.is_none()) {
            let parents = loose[link.parent.group].iter();
            let keys: HashSet<_> =
                (parents.filter_map(|row| layout.link_key(link, &row.record, false))).collect();
            let group = &layout.groups[link.child.group];
            let children = self.deleted(link.child.group).filter(|row| {
                group.path != Path::Schema
                    && group
                        .tenant_column
                        .is_none_or(|at| layout.value(row, at).is_none())
                    && layout
                        .link_key(link, row, true)
                        .is_some_and(|key| keys.contains(&key))
            });
            cases.extend(children.map(|row| layout.name_of(group, row)));
        }
        refuse_any(
            "cannot tell if these rows are newer than the snapshot, in which their parents belong to no tenant",
            &cases,
            "choose a snapshot of the whole database",
        )
    }

    /// Reads a table of the snapshot only if its group would lose a key. Returns the lost keys that it spells in another way.
    fn search<'w>(
        &mut self,
        input: &mut Input<'_>,
        table: &'w Table,
        found: &mut Vec<Found<'w>>,
    ) -> Result<Vec<Spelling>, PrivacyError> {
        let layout = &self.reader.layout;
        let mut spellings = Vec::new();
        let Some((live, at)) = layout
            .place_of(table)
            .filter(|(_, at)| !self.diffs[*at].deleted.is_empty())
        else {
            return Ok(spellings);
        };
        let group = &layout.groups[at];
        let mut whole = Converter::new(table, &group.columns[..group.known])?;
        let mut seen = HashSet::new();
        for key in keys(group) {
            let has_key = |row: &&Record| {
                key.len() == group.known || key.iter().all(|&at| layout.value(row, at).is_some())
            };
            let rows = self.deleted(at).filter(has_key);
            let key_of = |row: &Record| {
                if key == group.key {
                    group.identity(row)
                } else {
                    project(row, &key)
                }
            };
            let expected: HashSet<Record> = self.expected[at]
                .iter()
                .map(|row| key_of(&row.record))
                .collect();
            let lost: HashSet<Record> = rows
                .map(key_of)
                .filter(|own| !expected.contains(own))
                .collect();
            if lost.is_empty() {
                continue;
            }
            let names = Vec::from_iter(key.iter().map(|&at| group.columns[at].clone()));
            let mut converter = Converter::new(table, &names)?;
            let mut others = Search::new(layout, at, &key, &lost);
            input.lines(Scan::all(table.index), |position, line| {
                let then = converter.record(line)?;
                if !lost.contains(&then) {
                    if let Some(others) = others.as_mut().filter(|_| !expected.contains(&then)) {
                        others.offer(self.database, then)?;
                    }
                } else if seen.insert(position) {
                    let row = Row {
                        table: live,
                        record: whole.record(line)?,
                    };
                    found.push(Found {
                        table,
                        position,
                        group: at,
                        row,
                    });
                }
                Ok(())
            })?;
            if let Some(others) = others {
                spellings.extend(others.finish(self.database)?);
            }
        }
        Ok(spellings)
    }

    fn deleted(&self, at: usize) -> impl Iterator<Item = &Record> {
        (self.diffs[at].deleted.iter()).map(move |&row| &self.present.own[at][row].record)
    }
}

/// Returns the key of a group. Without one, returns its optional unique keys, and all columns of the snapshot.
fn keys(group: &Group) -> Vec<Vec<usize>> {
    let is_known = |key: &&Vec<usize>| !key.is_empty() && key.iter().all(|&at| at < group.known);
    if is_known(&&group.key) {
        return vec![group.key.clone()];
    }
    let unique = group.unique.iter().filter(is_known).cloned();
    unique.chain([Vec::from_iter(0..group.known)]).collect()
}
