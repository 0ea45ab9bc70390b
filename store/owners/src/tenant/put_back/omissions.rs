//! Leaves as it is what the map withholds, and what a delivery says that it lacks.

use std::collections::{BTreeSet, HashMap};

use protocol::manifest::{Omission, OmissionKind};
use tables::database::fields;

use super::{
    Plan,
    diff::identities,
    layout::{Group, Row, Rows, with_field},
    refuse_any,
    wanted::{Origin, Wanted},
};
use crate::{PrivacyError, subset::placeholders};

impl Wanted {
    pub(super) fn columns_with_placeholders(&self, group: &Group) -> Vec<usize> {
        [
            OmissionKind::Columns,
            OmissionKind::ColumnsOfOthers,
            OmissionKind::Links,
        ]
        .map(|kind| columns(&self.omissions, kind, group))
        .concat()
    }
}

/// Returns the columns of a group that the omissions of a kind name.
pub(super) fn columns(omissions: &[Omission], kind: OmissionKind, group: &Group) -> Vec<usize> {
    let own = omissions
        .iter()
        .filter(|one| one.kind == kind && one.name == group.name);
    own.flat_map(|one| &one.items)
        .filter_map(|name| group.position(name))
        .collect()
}

impl Plan<'_> {
    /// Expects the present values in withheld columns, and the present rows where a delivery lacks some. Returns warnings.
    pub(super) fn leave_omitted(&mut self, wanted: &Wanted, loose: &Rows) -> Vec<String> {
        let omissions = &wanted.omissions;
        let layout = &self.reader.layout;
        let scope = &self.reader.settled.scope;
        let mut differing = BTreeSet::new();
        let mut spared = Vec::new();
        for (at, group) in layout
            .groups
            .iter()
            .enumerate()
            .filter(|_| wanted.origin != Origin::Undo)
        {
            let table = &layout.schema.tables[group.tables[0]];
            let in_map = scope
                .column_rules
                .iter()
                .flat_map(|rules| rules.withheld.range((table.index, 0)..(table.index + 1, 0)));
            let mut withheld = Vec::from_iter(
                in_map.filter_map(|&(_, column)| group.position(&table.columns[column].name)),
            );
            let recorded = columns(omissions, OmissionKind::Columns, group);
            let unlinked = columns(omissions, OmissionKind::Links, group);
            let of_others = columns(omissions, OmissionKind::ColumnsOfOthers, group);
            withheld.extend(&recorded);
            let lacks_rows = self.lacks_rows(omissions, at);
            if withheld.is_empty() && unlinked.is_empty() && of_others.is_empty() && !lacks_rows {
                continue;
            }
            let loose = identities(group, &loose[at]);
            let may_be_lent =
                lacks_rows || scope.has_persons(table.index) || scope.rule(table.index).is_part;
            let stored = wanted.schema.named(&group.name).first().copied();
            let listed = scope.rule(table.index).listed.iter().flatten();
            let listed: Vec<&String> = listed.map(|&own| &table.columns[own].name).collect();
            // Without a key, the other columns identify a row.
            let identity = |record: &[u8]| {
                group.identity(&withheld.iter().fold(record.to_vec(), |record, &column| {
                    with_field(&record, column, b"")
                }))
            };
            let mut present = HashMap::<_, Vec<&Row>>::new();
            for row in self.present.own[at].iter().rev() {
                present.entry(identity(&row.record)).or_default().push(row);
            }
            for row in &mut self.expected[at] {
                let Some(now) = present.get_mut(&identity(&row.record)).and_then(Vec::pop) else {
                    continue;
                };
                let is_real = |&column: &usize| {
                    let found = stored.zip(layout.value(&row.record, column));
                    let name = &group.columns[column];
                    found.is_some_and(|(table, value)| {
                        table.column(name).is_ok_and(|own| {
                            !listed.contains(&name)
                                && placeholders::is_real(&wanted.schema, table, own, &value.text)
                        })
                    })
                };
                let is_lent = (may_be_lent || loose.contains(&group.identity(&row.record)))
                    && !of_others.iter().any(is_real);
                let then = row.record.clone();
                for (column, (old, new)) in fields(&then).zip(fields(&now.record)).enumerate() {
                    let is_unknown = (is_lent && of_others.contains(&column))
                        || (unlinked.contains(&column) && layout.value(&then, column).is_none());
                    if old != new && (is_unknown || withheld.contains(&column)) {
                        row.record = with_field(&row.record, column, new);
                        if !recorded.contains(&column) {
                            differing.insert(format!("{}.{}", group.name, group.columns[column]));
                        }
                    }
                }
            }
            let rest = Vec::from_iter(present.into_values().flatten().filter(|_| lacks_rows));
            spared.extend((!rest.is_empty()).then(|| format!("{} in {}", rest.len(), group.name)));
            self.expected[at].extend(rest.into_iter().map(|row| Row {
                record: group.known_part(&row.record).to_vec(),
                ..*row
            }));
        }
        let warnings = [
            (
                "withheld values differ from the snapshot, and stay as they are",
                Vec::from_iter(differing),
            ),
            (
                "rows that the delivery may have withheld stay as they are",
                spared,
            ),
        ];
        let warnings = warnings.into_iter().filter(|(_, names)| !names.is_empty());
        warnings
            .map(|(what, names)| format!("{what}: {}", names.join(", ")))
            .collect()
    }

    /// Returns true if a delivery has left out rows of the tenant in a group, or in one that owns it.
    fn lacks_rows(&self, omissions: &[Omission], at: usize) -> bool {
        let group = &self.layout().groups[at];
        let has = |kind, name: &str| {
            omissions.iter().any(|one| {
                one.kind == kind
                    && (one.name == name
                        || one.name.is_empty() && one.items.iter().any(|item| item == name))
            })
        };
        if has(OmissionKind::Rows, &group.name) || has(OmissionKind::Tables, &group.name) {
            return true;
        }
        if omissions
            .iter()
            .all(|one| one.kind != OmissionKind::Undecided)
        {
            return false;
        }
        let settled = &self.reader.settled;
        let mut seen = BTreeSet::new();
        let mut pending = group.tables.clone();
        while let Some(table) = pending.pop() {
            let owning = settled
                .map
                .references
                .iter()
                .filter(|one| one.child.table == table && settled.owns(one));
            if seen.insert(table) {
                pending.extend(owning.map(|one| one.parents[0].table));
            }
        }
        seen.into_iter().any(|table| {
            has(
                OmissionKind::Undecided,
                self.layout().schema.tables[table].name(),
            )
        })
    }

    /// Fails if rows would return without a column that still waited for a decision when the delivery was made.
    pub(super) fn refuse_waiting(&self, wanted: &Wanted) -> Result<(), PrivacyError> {
        let mut needed = Vec::new();
        for omission in wanted
            .omissions
            .iter()
            .filter(|one| one.kind == OmissionKind::Undecided)
        {
            let mut groups = self.layout().groups.iter().enumerate();
            let is_needed = groups.any(|(at, group)| {
                let table = &self.layout().schema.tables[group.tables[0]];
                self.diffs[at].inserted.len() + self.added[at].len() > 0
                    && (0..table.columns.len()).any(|column| table.label(column) == omission.name)
            });
            needed.extend(is_needed.then(|| omission.name.clone()));
        }
        refuse_any(
            "rows would return without these columns, which the delivery lacks",
            &needed,
            "choose a snapshot of the whole database, or a delivery from after `souverain plan accept`",
        )
    }

    /// Names the columns in which inserted rows can have placeholders, and what a tenant that moves leaves behind.
    pub(super) fn warn_of_omissions(&mut self, wanted: &Wanted) {
        let mut omissions = wanted.omissions.clone();
        if wanted.mode == super::Mode::NewIds {
            omissions.extend(wanted.subset.omissions(&wanted.schema));
        }
        let mut names = BTreeSet::new();
        for (at, group) in self.layout().groups.iter().enumerate() {
            if self.diffs[at].inserted.len() + self.added[at].len() > 0 {
                let kinds = [
                    OmissionKind::Columns,
                    OmissionKind::ColumnsOfOthers,
                    OmissionKind::Links,
                ];
                let all = kinds
                    .into_iter()
                    .flat_map(|kind| columns(&omissions, kind, group));
                names.extend(all.map(|column| format!("{}.{}", group.name, group.columns[column])));
            }
        }
        if !names.is_empty() {
            self.withheld.push(format!(
                "inserted rows can have NULL or a placeholder for withheld values: {}",
                Vec::from_iter(names).join(", ")
            ));
        }
        let rows = omissions
            .iter()
            .filter(|one| one.kind == OmissionKind::Rows);
        let rows = Vec::from_iter(rows.map(|one| format!("{} in {}", one.count, one.name)));
        if !rows.is_empty() {
            self.warnings.push(format!(
                "rows that concern other tenants are not imported: {}",
                rows.join(", ")
            ));
        }
    }
}
