//! Rows of a tenant on their way to another database. Carries the new value of a key into all references to it.

use std::{
    collections::{BTreeSet, HashMap},
    ops::Range,
};

use tables::{database::Record, rows::Value};

use super::{
    key_form::KeyForm,
    layout::{Layout, Link, Row, Rows, with_field},
    refusal,
    wanted::{Class, Wanted},
};
use crate::{PrivacyError, subset::keys::PART_END};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fate {
    /// The row is the tenant's, and is inserted.
    Own,
    /// The row belongs to no tenant, and no inserted row refers to it.
    Unneeded,
    /// The row belongs to no tenant, and becomes [`Fate::Matched`] or [`Fate::Added`].
    Needed,
    /// A row of the target stands for it.
    Matched,
    Added,
}

#[derive(Clone, Debug)]
pub(super) struct Moving {
    pub(super) old: Record,
    pub(super) new: Row,
    pub(super) fate: Fate,
}

pub(super) struct Relocation<'a> {
    layout: &'a Layout,
    /// Rows of each group. The own ones come first.
    pub(super) rows: Vec<Vec<Moving>>,
    /// For each link, the positions of the parents with each old key: one, or all its versions.
    parents: Vec<HashMap<Vec<u8>, Vec<usize>>>,
    /// For each link, the inserted rows whose parent the snapshot lacks, with its key.
    pub(super) dangling: Vec<Vec<(usize, Record)>>,
}

/// Key that a row refers to.
pub(super) struct Target {
    /// See [`Layout::link_key`].
    pub(super) key: Vec<u8>,
    pub(super) fields: Record,
    /// Position in a JSON text, unless the key has escapes.
    span: Option<Range<usize>>,
}

impl Moving {
    pub(super) fn is_inserted(&self) -> bool {
        matches!(self.fate, Fate::Own | Fate::Added)
    }

    pub(super) fn with_fate(rows: &[Vec<Self>], fate: Fate) -> Rows {
        let of_group = |rows: &Vec<Self>| {
            Vec::from_iter(
                rows.iter()
                    .filter(|row| row.fate == fate)
                    .map(|row| row.new.clone()),
            )
        };
        rows.iter().map(of_group).collect()
    }
}

impl<'a> Relocation<'a> {
    pub(super) fn new(layout: &'a Layout, wanted: &Wanted) -> Result<Self, PrivacyError> {
        let moving = |rows: Vec<Row>, fate| {
            (rows.into_iter()).map(move |new| Moving {
                old: new.record.clone(),
                new,
                fate,
            })
        };
        let (own, others) = (
            layout.stored(wanted, Class::Own)?,
            layout.stored(wanted, Class::Other)?,
        );
        let rows = own.into_iter().zip(others).map(|(own, others)| {
            Vec::from_iter(moving(own, Fate::Own).chain(moving(others, Fate::Unneeded)))
        });
        let rows = Vec::from_iter(rows);
        let parents = layout.links.iter().map(|link| {
            let mut by_key = HashMap::<_, Vec<_>>::new();
            for (at, row) in rows[link.parent.group].iter().enumerate() {
                if let Some(key) = layout.link_key(link, &row.old, false) {
                    by_key.entry(key).or_default().push(at);
                }
            }
            by_key
        });
        let mut relocation = Self {
            layout,
            parents: parents.collect(),
            rows,
            dangling: vec![Vec::new(); layout.links.len()],
        };
        relocation.find_needed();
        Ok(relocation)
    }

    pub(super) fn has(&self, group: usize, fate: Fate) -> bool {
        self.rows[group].iter().any(|row| row.fate == fate)
    }

    /// Returns the form of the keys in a column, or `None` if no new ones can be made.
    pub(super) fn key_form(&self, group: usize, column: usize) -> Option<KeyForm> {
        let values =
            (self.rows[group].iter()).filter_map(|row| self.layout.value(&row.old, column));
        KeyForm::of(&self.layout.groups[group].domains[column], values)
    }

    /// Returns the new value of the tenant column of a group, if any own row has one.
    pub(super) fn tenant_in(&self, group: usize) -> Option<String> {
        let column = self.layout.groups[group].tenant_column?;
        let mut own = self.rows[group].iter().filter(|row| row.fate == Fate::Own);
        own.find_map(|row| {
            let value = self.layout.named_tenant(group, &row.new.record)?;
            Some(
                self.layout.groups[group].domains[column]
                    .without_padding(&value.text)
                    .to_owned(),
            )
        })
    }

    /// Sets the tenant columns, also those that no reference links to a table of tenants.
    pub(super) fn set_tenant(&mut self, value: &str) -> Result<(), PrivacyError> {
        for (at, group) in self.layout.groups.iter().enumerate() {
            let Some(column) = group.tenant_column else {
                continue;
            };
            for row in 0..self.rows[at].len() {
                let Moving { fate, new, .. } = &self.rows[at][row];
                if *fate == Fate::Own && self.layout.named_tenant(at, &new.record).is_some() {
                    self.set((at, row, column), value);
                }
            }
            self.propagate(at)?;
        }
        Ok(())
    }

    /// Replaces a value other than NULL, and keeps its kind. Returns true if it differs.
    pub(super) fn set(&mut self, (group, row, column): (usize, usize, usize), text: &str) -> bool {
        let record = &mut self.rows[group][row].new.record;
        let domain = &self.layout.groups[group].domains[column];
        // The database returns a text of a fixed length with its padding.
        let is_padded = domain.is_strict && domain.ignores_padding && domain.details.is_none();
        let text = &*format!(
            "{text:<0$}",
            domain.len_max().filter(|_| is_padded).unwrap_or(0)
        );
        let Some(old) = self
            .layout
            .value(record, column)
            .filter(|old| old.text != text)
        else {
            return false;
        };
        let mut field = Vec::new();
        (self.layout.schema.syntax).encode(Some(&Value::new(old.kind, text)), &mut field);
        *record = with_field(record, column, &field);
        true
    }

    /// Carries the new keys of a group into its children, and on from these.
    pub(super) fn propagate(&mut self, group: usize) -> Result<(), PrivacyError> {
        let (layout, mut pending) = (self.layout, BTreeSet::from([group]));
        while let Some(group) = pending.pop_first() {
            let links = layout.links.iter().enumerate();
            for (index, link) in links.filter(|(_, link)| link.parent.group == group) {
                for row in 0..self.rows[link.child.group].len() {
                    if [Fate::Unneeded, Fate::Matched]
                        .contains(&self.rows[link.child.group][row].fate)
                    {
                        continue;
                    }
                    let is_changed = match link.path {
                        None => self.follow(index, row),
                        Some(_) => {
                            self.follow_in_json(link.child.group, row, link.child.columns[0])?
                        }
                    };
                    pending.extend(is_changed.then_some(link.child.group));
                }
            }
        }
        Ok(())
    }

    /// Returns the new value in a column of a parent, if it is not the old one.
    fn new_value(&self, link: usize, key: &[u8], column: usize) -> Option<String> {
        let parent = &self.rows[self.layout.links[link].parent.group]
            [*self.parents[link].get(key)?.last()?];
        let new = self.layout.value(&parent.new.record, column)?;
        (self.layout.value(&parent.old, column)? != new).then(|| {
            let domain = &self.layout.groups[self.layout.links[link].parent.group].domains[column];
            domain.without_padding(&new.text).to_owned()
        })
    }

    fn follow(&mut self, index: usize, row: usize) -> bool {
        let link = &self.layout.links[index];
        let Some(key) = self
            .layout
            .link_key(link, &self.rows[link.child.group][row].old, true)
        else {
            return false;
        };
        let mut is_changed = false;
        for (&own, &parent) in link.child.columns.iter().zip(&link.parent.columns) {
            if let Some(new) = self.new_value(index, &key, parent) {
                is_changed |= self.set((link.child.group, row, own), &new);
            }
        }
        is_changed
    }

    /// Replaces the keys of all links into one JSON text, and keeps its other bytes.
    fn follow_in_json(
        &mut self,
        group: usize,
        row: usize,
        column: usize,
    ) -> Result<bool, PrivacyError> {
        let (layout, old, mut edits) = (self.layout, &self.rows[group][row].old, Vec::new());
        for (index, link) in layout.links.iter().enumerate() {
            if link.path.is_none() || (link.child.group, link.child.columns[0]) != (group, column) {
                continue;
            }
            for Target { key, span, .. } in targets(layout, link, old) {
                if let Some(new) = self.new_value(index, &key, link.parent.columns[0]) {
                    let what = || format!("cannot replace a key with escapes in {}", link.label);
                    let hint = "the database is unchanged; exclude the table in the map";
                    edits.push((span.ok_or_else(|| refusal(what(), hint))?, new));
                }
            }
        }
        let Some(value) = layout.value(old, column).filter(|_| !edits.is_empty()) else {
            return Ok(false);
        };
        edits.sort_by_key(|(span, _)| std::cmp::Reverse(span.start));
        edits.dedup_by_key(|(span, _)| span.start);
        let mut text = value.text.into_owned();
        for (span, new) in edits {
            text.replace_range(span, &new);
        }
        Ok(self.set((group, row, column), &text))
    }

    /// Follows the references of the own rows, and those of their parents in tables that are not shared.
    fn find_needed(&mut self) {
        let layout = self.layout;
        for group in 0..self.rows.len() {
            let own =
                (0..self.rows[group].len()).filter(|&row| self.rows[group][row].fate == Fate::Own);
            let mut pending = Vec::from_iter(own.map(|row| (group, row)));
            while let Some((group, row)) = pending.pop() {
                let links = layout.links.iter().enumerate();
                for (index, link) in links.filter(|(_, link)| link.child.group == group) {
                    for target in targets(layout, link, &self.rows[group][row].old) {
                        let Some(parents) = self.parents[index].get(&target.key) else {
                            self.dangling[index].push((row, target.fields));
                            continue;
                        };
                        for &parent in parents {
                            let fate = &mut self.rows[link.parent.group][parent].fate;
                            if *fate == Fate::Unneeded {
                                *fate = Fate::Needed;
                                let is_shared = layout.groups[link.parent.group].is_common;
                                pending.extend((!is_shared).then_some((link.parent.group, parent)));
                            }
                        }
                    }
                }
            }
        }
    }
}

/// Returns the keys that a row refers to through a link.
pub(super) fn targets(layout: &Layout, link: &Link, record: &[u8]) -> Vec<Target> {
    let Some(path) = &link.path else {
        return Vec::from_iter(layout.link_key(link, record, true).map(|key| Target {
            key,
            fields: layout.parent_fields(link, record),
            span: None,
        }));
    };
    let value = layout.value(record, link.child.columns[0]);
    let text =
        (value.as_ref().filter(|_| layout.has_link(link, record))).map_or("", |own| &own.text);
    let domain = &layout.groups[link.parent.group].domains[link.parent.columns[0]];
    let is_array = layout.groups[link.child.group].domains[link.child.columns[0]].is_array();
    let mut found = Vec::new();
    path.keys(text, is_array, |key| {
        // A value without escapes is a part of the text.
        let start = key.text.as_ptr().addr().checked_sub(text.as_ptr().addr());
        let mut fields = Vec::new();
        layout.schema.syntax.encode(Some(key), &mut fields);
        found.push(Target {
            key: [domain.canonical(&key.text).as_bytes(), &[PART_END]].concat(),
            fields,
            span: (start.filter(|start| *start < text.len()))
                .map(|start| start..start + key.text.len()),
        });
    });
    found
}
