//! Decides which rows the tenant must have, and compares them with those that it has.

use std::collections::{HashMap, HashSet};

use tables::database::{Database, Intent, Record, fields};

use super::{
    Plan,
    checks::find,
    layout::{Group, Row, Rows, with_field},
    wanted::{Class, Origin, Wanted},
};
use crate::{PrivacyError, subset::paths::Path};

/// Differences in one group.
#[derive(Debug, Default)]
pub(super) struct Diff {
    /// Positions of present rows.
    pub(super) deleted: Vec<usize>,
    /// Positions of present rows, each with its new values.
    pub(super) updated: Vec<(usize, Record)>,
    /// Positions of expected rows.
    pub(super) inserted: Vec<usize>,
}

impl Diff {
    pub(super) fn new(group: &Group, expected: &[Row], present: &[Row]) -> Self {
        let (mut diff, mut unmatched) = (Self::default(), HashMap::<&[u8], Vec<usize>>::new());
        for (at, row) in present.iter().enumerate() {
            (unmatched.entry(group.known_part(&row.record)).or_default()).push(at);
        }
        let mut is_missing =
            |row: &Row| unmatched.get_mut(&*row.record).and_then(Vec::pop).is_none();
        let missing = Vec::from_iter((0..expected.len()).filter(|&at| is_missing(&expected[at])));
        let mut by_key = HashMap::new();
        for at in unmatched.into_values().flatten() {
            let key = (present[at].table, group.identity(&present[at].record));
            diff.deleted.extend(by_key.insert(key, at));
        }
        for at in missing {
            let Row { table, record } = &expected[at];
            match by_key.remove(&(*table, group.identity(record))) {
                Some(old) => {
                    let kept = &present[old].record[group.known_part(&present[old].record).len()..];
                    diff.updated.push((old, [record, kept].concat()));
                }
                None => diff.inserted.push(at),
            }
        }
        diff.deleted.extend(by_key.into_values());
        diff.deleted.sort_unstable();
        diff
    }

    pub(super) fn all(groups: &[Group], expected: &Rows, present: &Rows) -> Vec<Self> {
        let rows = groups.iter().zip(expected).zip(present);
        (rows.map(|((group, expected), present)| Self::new(group, expected, present))).collect()
    }

    pub(super) fn len(&self) -> usize {
        self.deleted.len() + self.updated.len() + self.inserted.len()
    }
}

impl Plan<'_> {
    /// Reads and locks the rows of the tenant, finds the differences, and checks them.
    pub(super) fn compare(
        &mut self,
        wanted: &Wanted,
        snapshot: &mut dyn Database,
        intent: Intent,
    ) -> Result<(), PrivacyError> {
        let stored = |class| self.layout().stored(wanted, class);
        let (own, mut loose, joint) = (
            stored(Class::Own)?,
            stored(Class::Loose)?,
            stored(Class::Joint)?,
        );
        self.forget_null_keys(&own);
        self.claim(&own, wanted);
        // Lookups miss the rows whose parent is gone.
        self.reader.request.reads_all = loose.iter().any(|rows| !rows.is_empty());
        loop {
            let present = self.reader.read(self.database, false)?;
            if self.forget_null_keys(&present.own) {
                self.claim(&own, wanted);
                continue;
            }
            if self.claim_unnamed(&own, &present.own)? {
                continue;
            }
            self.present = match intent {
                Intent::Write | Intent::Erase => self.reader.lock(self.database, present)?,
                Intent::DryRun => present,
            };
            self.expected = own.clone();
            let has_all = self.reader.request.reads_all;
            self.spare_new_members(wanted, &own, &mut loose);
            if self.reader.request.reads_all != has_all {
                continue;
            }
            self.release(&loose);
            let left = self.leave_joint_rows(&joint);
            if has_all {
                self.leave_rows_of_others(wanted)?;
            }
            let mut secrets = Vec::new();
            if wanted.origin == Origin::Delivery {
                self.keep_unlinked_references();
                secrets.extend(self.keep_secrets(&loose));
            }
            let omitted = self.leave_omitted(wanted, &loose);
            self.diffs = Diff::all(&self.layout().groups, &self.expected, &self.present.own);
            let mut conflicts = self.conflicts(None)?;
            if self.respell(std::mem::take(&mut conflicts.spellings)) {
                continue;
            }
            if !self.reader.request.reads_all && (conflicts.may_be_orphans || self.has_orphans()?) {
                self.reader.request.reads_all = true;
                continue;
            }
            conflicts.refuse()?;
            let Some(gained) = self.find_gained(wanted, snapshot)? else {
                continue;
            };
            if gained.iter().any(|rows| !rows.is_empty()) {
                loose
                    .iter_mut()
                    .zip(gained)
                    .for_each(|(rows, more)| rows.extend(more));
                self.reader.request.reads_all = true;
                continue;
            }
            if wanted.origin == Origin::Delivery {
                self.refuse_unknown_children(&loose)?;
                self.refuse_blanks(wanted)?;
            }
            self.withheld.extend(omitted);
            // This comes late, because its placeholders would pass for the blanks of a delivery.
            if let Some(warning) = self.leave_credentials(wanted)? {
                self.withheld.push(warning);
                self.diffs = Diff::all(&self.layout().groups, &self.expected, &self.present.own);
            }
            if !secrets.is_empty() {
                self.withheld.push(format!(
                    "values that the export of the tenant can have blanked differ, and stay as they are: {}",
                    secrets.join(", ")
                ));
            }
            if !left.is_empty() && wanted.origin != Origin::Undo {
                self.warnings.push(format!(
                    "rows that also belong to another tenant stay as they are: {}",
                    left.join(", ")
                ));
            }
            self.check_references(wanted, intent)?;
            return self.check_parents(wanted);
        }
    }

    /// Notes the keys of the wanted children. An undo also claims the rows whose tenant column its put-back has emptied.
    fn claim(&mut self, own: &Rows, wanted: &Wanted) {
        for (at, group) in self.reader.layout.groups.iter().enumerate() {
            let is_optional = group
                .tenant_column
                .is_some_and(|column| !group.domains[column].is_required);
            if matches!(group.path, Path::Child(_))
                || (is_optional && wanted.origin == Origin::Undo)
            {
                self.reader.claimed[at] = identities(group, &own[at]);
            }
        }
    }

    /// Notes the keys of the wanted rows that have lost only references when the row of their tenant was deleted. While the
    /// tenant exists, a row without one may be meant for all. Returns true if there are new keys.
    fn claim_unnamed(&mut self, own: &Rows, present: &Rows) -> Result<bool, PrivacyError> {
        let (layout, mut has_new) = (&self.reader.layout, false);
        if layout.tenants.is_none_or(|at| !present[at].is_empty()) {
            return Ok(false);
        }
        for (at, group) in layout.groups.iter().enumerate() {
            let is_optional = |column: &usize| !group.domains[*column].is_required;
            let Some(tenant) = group
                .tenant_column
                .filter(is_optional)
                .filter(|_| !group.key.is_empty())
            else {
                continue;
            };
            let keys = Vec::from_iter(own[at].iter().map(|row| group.identity(&row.record)));
            for (position, now) in find(self.database, (group, &group.key), &keys, false)? {
                let is_null = |column| layout.value(&now, column).is_none();
                let mut pairs = fields(&own[at][position].record)
                    .zip(fields(&now))
                    .enumerate();
                if is_null(tenant)
                    && pairs.all(|(column, (old, new))| old == new || is_null(column))
                {
                    has_new |= self.reader.claimed[at].insert(keys[position].clone());
                }
            }
        }
        Ok(has_new)
    }

    /// Lets all values identify the rows of the tables whose key has a NULL, which a lax engine allows. Returns true if there
    /// is such a table.
    fn forget_null_keys(&mut self, rows: &Rows) -> bool {
        let (layout, mut has_any) = (&mut self.reader.layout, false);
        if layout.schema.syntax.features().is_strict {
            return false;
        }
        for (at, rows) in rows.iter().enumerate() {
            let has_null = |row: &Row| {
                (layout.groups[at].key.iter())
                    .any(|&column| layout.value(&row.record, column).is_none())
            };
            if rows.iter().any(has_null) {
                layout.groups[at].key.clear();
                has_any = true;
            }
        }
        has_any
    }

    /// Expects the rows that belong to no tenant in the snapshot, and to this one now.
    fn release(&mut self, loose: &Rows) {
        for (at, group) in self.reader.layout.groups.iter().enumerate() {
            if loose[at].is_empty() {
                continue;
            }
            let present = identities(group, &self.present.own[at]);
            for row in &loose[at] {
                let key = group.identity(&row.record);
                if present.contains(&key) {
                    self.reader.claimed[at].insert(key);
                    self.expected[at].push(row.clone());
                }
            }
        }
    }

    /// Expects no change of a row that belongs, or belonged, to another tenant too. Counts those that differ, by table.
    fn leave_joint_rows(&mut self, stored: &Rows) -> Vec<String> {
        let mut counts = Vec::new();
        for (at, group) in self.reader.layout.groups.iter().enumerate() {
            let (mut then, mut now) = (stored[at].clone(), self.present.joint[at].clone());
            if then.is_empty() && now.is_empty() {
                continue;
            }
            let (was_joint, is_joint) = (identities(group, &then), identities(group, &now));
            let is_now_joint = |row: &mut Row| is_joint.contains(&group.identity(&row.record));
            then.extend(self.expected[at].extract_if(.., is_now_joint));
            for row in &self.present.own[at] {
                if was_joint.contains(&group.identity(&row.record)) {
                    let record = group.known_part(&row.record).to_vec();
                    self.expected[at].push(Row { record, ..*row });
                    now.push(row.clone());
                }
            }
            let count = Diff::new(group, &then, &now).len();
            counts.extend((count > 0).then(|| format!("{count} in {}", group.name)));
        }
        counts
    }

    /// Expects the present values where a delivery can have unlinked a reference.
    fn keep_unlinked_references(&mut self) {
        let layout = &self.reader.layout;
        for (at, group) in layout.groups.iter().enumerate() {
            let mut positions = HashMap::<Record, Vec<usize>>::new();
            for (position, row) in self.expected[at].iter().enumerate() {
                (positions.entry(group.identity(&row.record)).or_default()).push(position);
            }
            for (position, row) in self.present.own[at].iter().enumerate() {
                let unlinked = self.present.unlinked.get(&(at, position));
                let unlinked = unlinked.map_or(&[][..], Vec::as_slice);
                if unlinked.is_empty() {
                    continue;
                }
                let mut null = Vec::new();
                layout.schema.syntax.encode(None, &mut null);
                let delivered = (unlinked.iter()).fold(row.record.clone(), |record, &column| {
                    with_field(&record, column, &null)
                });
                let Some(found) = positions
                    .get_mut(&group.identity(&delivered))
                    .and_then(Vec::pop)
                else {
                    continue;
                };
                let record = &mut self.expected[at][found].record;
                for (column, field) in fields(&row.record).enumerate().take(group.known) {
                    if unlinked.contains(&column) && layout.value(record, column).is_none() {
                        *record = with_field(record, column, field);
                    }
                }
            }
        }
    }
}

pub(super) fn identities(group: &Group, rows: &[Row]) -> HashSet<Record> {
    rows.iter().map(|row| group.identity(&row.record)).collect()
}
