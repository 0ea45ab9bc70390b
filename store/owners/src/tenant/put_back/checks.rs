//! Refuses the changes that would take a key from others, or leave a reference without its parent.

use std::collections::{HashMap, HashSet};

use tables::database::{Intent, Record, Writer};

use super::{
    Plan,
    diff::Diff,
    layout::{Group, Link, Row, project},
    new_values::Moving,
    refuse_any,
    spellings::Spelling,
    wanted::{Mode, Origin, Wanted},
};
use crate::{PrivacyError, large_objects::holds_large_object, subset::paths::Path};

/// Unique values that rows outside the tenant have.
#[derive(Default)]
pub(super) struct Conflicts {
    cases: Vec<String>,
    /// All are keys that the tenant claims, so the rows may only have lost their parents.
    pub(super) may_be_orphans: bool,
    /// Keys of inserted rows that the database has in another spelling.
    pub(super) spellings: Vec<Spelling>,
}

impl Conflicts {
    pub(super) fn refuse(&self) -> Result<(), PrivacyError> {
        refuse_any(
            "rows that are not the tenant's have its keys or unique values",
            &self.cases,
            "change or delete these rows in the application first, or choose another snapshot",
        )
    }
}

/// Returns the rows in all partitions of a group that have one of some keys, each with the position of its key.
pub(super) fn find(
    database: &mut dyn Writer,
    (group, columns): (&Group, &[usize]),
    keys: &[Record],
    keeps: bool,
) -> Result<Vec<(usize, Record)>, PrivacyError> {
    let mut found = Vec::new();
    for &table in group.tables.iter().filter(|_| !keys.is_empty()) {
        found.extend(database.find(group.shape(table, columns), keys, keeps)?);
    }
    found.sort();
    Ok(found)
}

impl Plan<'_> {
    /// `moved` has the rows of each group if they get new keys, which mean nothing to the user yet.
    pub(super) fn conflicts(
        &mut self,
        moved: Option<&[Vec<Moving>]>,
    ) -> Result<Conflicts, PrivacyError> {
        let (layout, mut cases, mut are_children) = (&self.reader.layout, Vec::new(), true);
        let mut spellings = Vec::new();
        for (at, group) in layout.groups.iter().enumerate() {
            let (diff, present) = (&self.diffs[at], &self.present.own[at]);
            let own: HashSet<&Record> = present.iter().map(|row| &row.record).collect();
            let mut named = HashSet::new();
            let moved = moved.iter().flat_map(|rows| &rows[at]);
            let old = HashMap::<&Record, &Record>::from_iter(
                moved.map(|row| (&row.new.record, &row.old)),
            );
            for key in &group.unique {
                let inserted = diff.inserted.iter().map(|&row| &self.expected[at][row]);
                let updated = diff.updated.iter().filter_map(|(old, new)| {
                    (project(&present[*old].record, key) != project(new, key)).then_some(new)
                });
                let rows = inserted
                    .chain(&self.added[at])
                    .map(|row| &row.record)
                    .chain(updated);
                let has_key = |row: &&Record| key.iter().all(|&c| layout.value(row, c).is_some());
                let rows = Vec::from_iter(rows.filter(has_key));
                let keys = Vec::from_iter(rows.iter().map(|row| project(row, key)));
                for (position, other) in find(self.database, (group, key), &keys, false)? {
                    let now = project(&other, key);
                    if *key == group.key && now != keys[position] {
                        spellings.push(Spelling {
                            group: at,
                            now,
                            then: keys[position].clone(),
                        });
                    }
                    if own.contains(&other) || !named.insert(rows[position]) {
                        continue;
                    }
                    let name = match old.get(rows[position]) {
                        Some(old) => format!("{} in the snapshot", layout.name_of(group, old)),
                        None => layout.name_of(group, rows[position]),
                    };
                    let columns =
                        Vec::from_iter(key.iter().map(|&c| &*group.columns[c])).join(", ");
                    are_children &= *key == group.key && !self.reader.claimed[at].is_empty();
                    cases.push(match *key == group.key {
                        true if !old.is_empty() => {
                            format!("{name} has a key that is taken, and cannot get another")
                        }
                        true => format!("{name} now belongs to another tenant, or to none"),
                        false => format!(
                            "{} has the {columns} of {name}",
                            layout.name_of(group, &other)
                        ),
                    });
                }
            }
        }
        Ok(Conflicts {
            may_be_orphans: are_children && !cases.is_empty(),
            cases,
            spellings,
        })
    }

    /// Returns true if rows without a parent refer to rows that return. No enforced foreign key allows that.
    pub(super) fn has_orphans(&mut self) -> Result<bool, PrivacyError> {
        let layout = &self.reader.layout;
        let is_strict = layout.schema.syntax.features().is_strict;
        for link in layout.links.iter().filter(|link| link.path.is_none()) {
            let (child, parent) = (&layout.groups[link.child.group], link.parent.group);
            if (is_strict && link.is_constraint) || !matches!(child.path, Path::Child(_)) {
                continue;
            }
            let rows = (self.diffs[parent].inserted.iter()).map(|&row| &self.expected[parent][row]);
            let rows = rows.filter(|row| layout.link_key(link, &row.record, false).is_some());
            let keys = Vec::from_iter(rows.map(|row| project(&row.record, &link.parent.columns)));
            let found = find(self.database, (child, &link.child.columns), &keys, false)?;
            if found.iter().any(|(_, row)| layout.has_link(link, row)) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    pub(super) fn check_references(
        &mut self,
        wanted: &Wanted,
        intent: Intent,
    ) -> Result<(), PrivacyError> {
        let (mut children, mut parents, mut broken) = (Vec::new(), Vec::new(), Vec::new());
        let mut uncovered = Vec::new();
        let keeps = intent == Intent::Write && !self.database.keeps_parents(self.triggers);
        let states = Vec::from_iter((0..self.diffs.len()).map(|at| {
            State::new(
                &self.diffs[at],
                &self.present.own[at],
                &self.expected[at],
                &self.added[at],
            )
        }));
        let layout = &self.reader.layout;
        for link in layout.links.iter().filter(|link| link.path.is_none()) {
            let (child, parent) = (&states[link.child.group], &states[link.parent.group]);
            let check = Check {
                layout,
                link,
                child,
                parent,
            };
            if let Some(period) = link.period {
                uncovered.extend(check.uncovered(self.database, period, keeps)?);
                continue;
            }
            // An engine that does not enforce its foreign keys can have had rows without their parent.
            let is_lax = !layout.schema.syntax.features().is_strict;
            let was_dangling = is_lax && wanted.subset.dangling.contains(&link.label);
            let may_dangle = was_dangling || (is_lax && wanted.origin == Origin::Undo);
            if parent.is_changed
                && (link.is_constraint || layout.groups[link.child.group].path.has_owners())
            {
                children.extend(check.abandoned_children(self.database, may_dangle)?);
            }
            let path = layout.groups[link.parent.group].path;
            let is_vital =
                path.has_owners() || (!link.when.is_empty() && matches!(path, Path::Parent(_)));
            // The parent of a link can have been missing before.
            let had_parents = !wanted.subset.dangling.contains(&link.label)
                && wanted.origin != Origin::Undo
                && wanted.mode == Mode::PutBack;
            if child.is_changed && !link.is_constraint && had_parents && is_vital {
                let missing = check.missing_parents(self.database, false)?;
                // The map says that the parent is somebody else's.
                self.warnings.extend(missing.first().map(|first| {
                    format!("{first}; rows whose link leads nowhere: {}", missing.len())
                }));
            }
            if child.is_changed && link.is_constraint {
                let missing = check.missing_parents(self.database, keeps)?;
                match missing.first() {
                    Some(first) if was_dangling => self.warnings.push(format!(
                        "{first}; rows without their parent, of which the snapshot has some too: {}",
                        missing.len()
                    )),
                    Some(_) => {
                        parents.extend(missing);
                        broken.push(link);
                    }
                    None => {}
                }
            }
        }
        refuse_any(
            "rows would lack a parent for a part of their period",
            &uncovered,
            "add these parents first, or change the rows in the application",
        )?;
        refuse_any(
            "rows that must stay as they are refer to rows of the tenant that the snapshot lacks",
            &children,
            "delete these rows or their references first, or give them to the tenant in the map",
        )?;
        refuse_any(
            "rows of the tenant need rows that are not its own, and that the database lacks",
            &parents,
            &format!(
                "add these rows first{}",
                layout.ownership_hint(broken.into_iter())
            ),
        )
    }

    /// Warns that large objects do not return. In another database, their ids could be those of others.
    pub(super) fn check_large_objects(&mut self, wanted: &Wanted) -> Result<(), PrivacyError> {
        let (layout, mut columns) = (&self.reader.layout, Vec::new());
        for (group, rows) in layout.groups.iter().zip(&self.expected) {
            let table = &layout.schema.tables[group.tables[0]];
            let holders = table.columns.iter().filter(|own| holds_large_object(own));
            for at in holders.filter_map(|column| group.position(&column.name)) {
                if wanted.has_large_objects
                    && rows
                        .iter()
                        .any(|row| layout.value(&row.record, at).is_some())
                {
                    columns.push(format!("{}.{}", group.name, group.columns[at]));
                }
            }
        }
        if wanted.mode == Mode::NewIds {
            let hint =
                "exclude their tables in the map, or import the tenant into an empty database";
            return refuse_any(
                "cannot add the large objects that these columns name",
                &columns,
                hint,
            );
        }
        self.warnings.extend((!columns.is_empty()).then(|| {
            format!(
                "the large objects that these columns name stay as they are: {}",
                columns.join(", ")
            )
        }));
        Ok(())
    }
}

/// Rows of the tenant in one group, now and after the changes.
pub(super) struct State<'a> {
    pub(super) present: HashSet<&'a Record>,
    pub(super) later: Vec<&'a Record>,
    is_changed: bool,
}

impl<'a> State<'a> {
    fn new(diff: &'a Diff, present: &'a [Row], expected: &'a [Row], added: &'a [Row]) -> Self {
        let mut rows = Vec::from_iter(present.iter().map(|row| Some(&row.record)));
        diff.deleted.iter().for_each(|&row| rows[row] = None);
        (diff.updated.iter()).for_each(|(row, new)| rows[*row] = Some(new));
        let inserted = diff.inserted.iter().map(|&row| &expected[row]);
        let new = inserted.chain(added).map(|row| &row.record);
        Self {
            present: present.iter().map(|row| &row.record).collect(),
            later: rows.into_iter().flatten().chain(new).collect(),
            is_changed: diff.len() + added.len() > 0,
        }
    }
}

pub(super) struct Check<'a> {
    pub(super) layout: &'a super::layout::Layout,
    pub(super) link: &'a Link,
    pub(super) child: &'a State<'a>,
    pub(super) parent: &'a State<'a>,
}

impl<'a> Check<'a> {
    /// Returns one row for each key that some rows have at one end of the link.
    pub(super) fn by_key(
        &self,
        rows: impl IntoIterator<Item = &'a &'a Record>,
        is_child: bool,
    ) -> HashMap<Vec<u8>, &'a Record> {
        let with_key =
            |row: &&'a Record| Some((self.layout.link_key(self.link, row, is_child)?, *row));
        rows.into_iter().filter_map(with_key).collect()
    }

    /// Describes the rows that would keep referring to a key that the changes remove. A cascade would reach them. With
    /// `may_dangle`, the tenant's own rows may do so.
    fn abandoned_children(
        &self,
        database: &mut dyn Writer,
        may_dangle: bool,
    ) -> Result<Vec<String>, PrivacyError> {
        let (layout, link) = (self.layout, self.link);
        let (child, parent) = (
            &layout.groups[link.child.group],
            &layout.groups[link.parent.group],
        );
        let mut removed = self.by_key(&self.parent.present, false);
        for key in self.by_key(&self.parent.later, false).keys() {
            removed.remove(key);
        }
        let rows = Vec::from_iter(removed.values().copied());
        let keys = Vec::from_iter(rows.iter().map(|row| project(row, &link.parent.columns)));
        let found = find(database, (child, &link.child.columns), &keys, false)?;
        let others = (found.iter())
            .filter(|(_, row)| !self.child.present.contains(row) && layout.has_link(link, row))
            .map(|(position, row)| (row, rows[*position]));
        let own = self
            .child
            .later
            .iter()
            .filter(|_| link.is_constraint && !may_dangle && !removed.is_empty());
        let own =
            own.filter_map(|row| Some((*row, *removed.get(&layout.link_key(link, row, true)?)?)));
        let describe = |(row, target): (&Record, &Record)| {
            let (row, target) = (layout.name_of(child, row), layout.name_of(parent, target));
            format!("{row} refers to {target} ({})", link.label)
        };
        let mut cases = Vec::from_iter(others.chain(own).map(describe));
        cases.sort();
        Ok(cases)
    }

    /// Describes the new references that would lead to no row.
    fn missing_parents(
        &self,
        database: &mut dyn Writer,
        keeps: bool,
    ) -> Result<Vec<String>, PrivacyError> {
        let (layout, link) = (self.layout, self.link);
        let (child, parent) = (
            &layout.groups[link.child.group],
            &layout.groups[link.parent.group],
        );
        let new = (self.child.later.iter()).filter(|row| !self.child.present.contains(**row));
        let mut needed = self.by_key(new, true);
        for key in self.by_key(&self.parent.later, false).keys() {
            needed.remove(key);
        }
        let rows = Vec::from_iter(needed.into_values());
        let keys = Vec::from_iter(rows.iter().map(|row| layout.parent_fields(link, row)));
        let found = find(database, (parent, &link.parent.columns), &keys, keeps)?;
        let found = HashSet::<usize>::from_iter(found.into_iter().map(|(position, _)| position));
        let missing = (0..rows.len()).filter(|position| !found.contains(position));
        let describe = |at: usize| {
            format!(
                "{} has no parent in {}",
                layout.name_of(child, rows[at]),
                link.label
            )
        };
        let mut cases = Vec::from_iter(missing.map(describe));
        cases.sort();
        Ok(cases)
    }
}
