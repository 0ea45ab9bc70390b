//! Writes the differences, checks that nothing else has changed, and reads the tenant back.

use std::collections::{BTreeSet, HashSet};

use tables::database::{Record, SideEffect, TableChange, Triggers, fields};

use super::{
    Plan, Written,
    diff::{Diff, identities},
    layout::{Converter, Row, Rows},
    present::BUSY_HINT,
    refuse_any,
};
use crate::PrivacyError;

/// Maximum number of writes. The later ones take back what triggers and cascades have done to the tenant's own rows.
const WRITES_MAX: usize = 3;

pub(super) const PRIVILEGE_HINT: &str =
    "connect as a role that may set session_replication_role: docs/put-back.md";
const SKIP_HINT: &str = "`--without-triggers` writes only the rows of the tenant; values that the triggers maintain elsewhere then \
    stay as they are";

/// Result of one write in a group.
#[derive(Clone, Default)]
struct Effect {
    written: HashSet<Record>,
    /// `None` if only the planned rows were written.
    growth: Option<i64>,
}

impl Plan<'_> {
    /// Writes the rows, and verifies the result. Does not commit. With `keeps_trigger_values`, it accepts the values that
    /// triggers set in the tenant's rows.
    pub fn write(mut self, keeps_trigger_values: bool) -> Result<Written, PrivacyError> {
        self.present.saved = None;
        self.advance_sequences()?;
        for _ in 0..WRITES_MAX {
            let effects = self.write_once()?;
            let after = self.reader.read(self.database, false)?.own;
            if let Err(error) = self.refuse_new_rows(&effects, &after) {
                return Ok(Written::Overtaken(error));
            }
            self.refuse_other_changes(&effects, &after)?;
            self.refuse_lost_values(&after)?;
            self.present.own = after;
            self.added = self.layout().no_rows();
            self.diffs = Diff::all(&self.layout().groups, &self.expected, &self.present.own);
            let is_accepted = |diff: &Diff| match keeps_trigger_values {
                true => diff.len() == diff.updated.len(),
                false => diff.len() == 0,
            };
            if self.diffs.iter().all(is_accepted) {
                let trigger_columns = self.differences();
                return Ok(Written::Verified { trigger_columns });
            }
            if self.database.can_skip_triggers()? {
                self.triggers = Triggers::Skip;
            }
        }
        let hint = match self.triggers {
            Triggers::Run => format!(
                "if triggers set these values, pass `--keep-trigger-values`, or {}",
                self.database
                    .instead_of_skipping()
                    .unwrap_or(PRIVILEGE_HINT)
            ),
            Triggers::Skip => "check the types and the triggers of these columns".to_owned(),
        };
        let what = "the rows that were read back differ from the snapshot";
        Err(refuse_any(what, &self.differences(), &hint).expect_err("some rows differ"))
    }

    pub(super) fn check_reversible(&mut self) -> Result<(), PrivacyError> {
        let groups = self.layout().groups.iter().enumerate();
        let changed = groups.filter(|(at, _)| self.diffs[*at].len() + self.added[*at].len() > 0);
        let tables = Vec::from_iter(changed.flat_map(|(_, group)| &group.tables).copied());
        Ok(self.database.check_reversible(&tables)?)
    }

    /// Moves each sequence behind the inserted values first, so that no other session draws one of them meanwhile.
    fn advance_sequences(&mut self) -> Result<(), PrivacyError> {
        let layout = &self.reader.layout;
        for (at, group) in layout.groups.iter().enumerate() {
            let inserted = self.diffs[at]
                .inserted
                .iter()
                .map(|&row| &self.expected[at][row]);
            let rows = inserted.chain(&self.added[at]);
            for column in &layout.schema.tables[group.tables[0]].description.columns {
                let is_counted = |position: &usize| {
                    group.domains[*position].is_number()
                        && (column.default.is_some() || column.identity.is_some())
                };
                let Some(position) = group.position(&column.name).filter(is_counted) else {
                    continue;
                };
                let number = |row: &Row| {
                    layout
                        .value(&row.record, position)?
                        .text
                        .parse::<i64>()
                        .ok()
                };
                if let Some(highest) = rows.clone().filter_map(number).max() {
                    (self.database).reserve_keys(group.tables[0], &column.name, highest, 0)?;
                }
            }
        }
        Ok(())
    }

    fn write_once(&mut self) -> Result<Vec<Effect>, PrivacyError> {
        let (layout, own) = (&self.reader.layout, &self.present.own);
        let keys = Vec::from_iter((0..own.len()).map(|at| self.reader.lookup_key(at, &own[at])));
        let mut changes = Vec::new();
        for at in layout.parents_first(|_| true) {
            let (group, diff) = (&layout.groups[at], &self.diffs[at]);
            for &table in &group.tables {
                let deleted = diff.deleted.iter().map(|&row| &own[at][row]);
                let inserted = diff.inserted.iter().map(|&row| &self.expected[at][row]);
                let updated = diff
                    .updated
                    .iter()
                    .filter(|(old, _)| own[at][*old].table == table);
                let change = TableChange {
                    shape: group.shape(table, &keys[at]),
                    deleted: records_in(table, deleted),
                    updated: (updated.map(|(old, new)| [&own[at][*old].record[..], new])).collect(),
                    inserted: records_in(table, inserted.chain(&self.added[at])),
                    inserted_columns: group.known,
                };
                if change.deleted.len() + change.updated.len() + change.inserted.len() > 0 {
                    changes.push(change);
                }
            }
        }
        let mut effects = vec![Effect::default(); layout.groups.len()];
        for SideEffect {
            table,
            written,
            growth,
        } in self.database.write(&changes, self.triggers)?
        {
            let Some(at) = layout.group_of[table] else {
                continue;
            };
            let mut converter =
                Converter::new(&layout.schema.tables[table], &layout.groups[at].columns)?;
            for line in written {
                effects[at].written.insert(converter.record(&line)?);
            }
            *effects[at].growth.get_or_insert(0) += growth;
        }
        Ok(effects)
    }

    /// Fails if the tenant has rows that it did not have before, and that this transaction has not written.
    fn refuse_new_rows(&self, effects: &[Effect], after: &Rows) -> Result<(), PrivacyError> {
        let (layout, mut cases) = (self.layout(), Vec::new());
        for (at, group) in layout.groups.iter().enumerate() {
            let mut known = identities(group, &self.present.own[at]);
            known.extend(identities(group, &self.expected[at]));
            let is_new = |row: &&Row| {
                !known.contains(&group.identity(&row.record))
                    && !effects[at].written.contains(&row.record)
            };
            let new = after[at].iter().filter(is_new);
            cases.extend(new.map(|row| layout.name_of(group, &row.record)));
        }
        refuse_any(
            "the tenant has got rows that its undo snapshot lacks",
            &cases,
            &format!(
                "if another session has added them, {BUSY_HINT}; if they had no parent, delete them first"
            ),
        )
    }

    /// Fails unless each written row is the tenant's, and each table has grown as much as the tenant's part of it.
    fn refuse_other_changes(&self, effects: &[Effect], after: &Rows) -> Result<(), PrivacyError> {
        let (layout, mut cases) = (self.layout(), Vec::new());
        for (at, group) in layout.groups.iter().enumerate() {
            let (diff, effect, added) = (&self.diffs[at], &effects[at], &self.added[at]);
            let mut own = identities(group, &after[at]);
            own.extend(identities(group, added));
            let others = effect
                .written
                .iter()
                .filter(|row| !own.contains(&group.identity(row)));
            let mut others = Vec::from_iter(others.map(|row| layout.name_of(group, row)));
            let planned = (diff.inserted.len() + added.len()) as i64 - diff.deleted.len() as i64;
            let own_growth =
                (after[at].len() + added.len()) as i64 - self.present.own[at].len() as i64;
            if others.is_empty() && effect.growth.unwrap_or(planned) != own_growth {
                others.push(format!("rows of {}", group.name));
            }
            others.sort();
            cases.append(&mut others);
        }
        refuse_any(
            "triggers or cascades would change rows that are not the tenant's alone",
            &cases,
            self.database.instead_of_skipping().unwrap_or(SKIP_HINT),
        )
    }

    /// Fails if a cascade or a trigger has deleted a wanted row that has columns which the snapshot lacks. The next write
    /// would bring the row back without their values.
    fn refuse_lost_values(&self, after: &Rows) -> Result<(), PrivacyError> {
        let (layout, mut cases) = (self.layout(), Vec::new());
        let groups = layout.groups.iter().enumerate();
        for (at, group) in groups.filter(|(_, group)| group.known < group.columns.len()) {
            let gone = &identities(group, &self.expected[at]) - &identities(group, &after[at]);
            let lost = (self.present.own[at].iter())
                .filter(|row| gone.contains(&group.identity(&row.record)));
            cases.extend(lost.map(|row| layout.name_of(group, &row.record)));
        }
        refuse_any(
            "triggers or cascades would delete the values of columns that are newer than the snapshot",
            &cases,
            (self.database.instead_of_skipping())
                .unwrap_or("`--without-triggers` runs no triggers and no cascades"),
        )
    }

    /// Names the columns that differ, and the tables with missing or surplus rows.
    fn differences(&self) -> Vec<String> {
        let mut names = BTreeSet::new();
        for (at, (group, diff)) in self.layout().groups.iter().zip(&self.diffs).enumerate() {
            if diff.len() > diff.updated.len() {
                names.insert(format!("rows of {}", group.name));
            }
            let pairs = diff.updated.iter().flat_map(|(old, new)| {
                (fields(&self.present.own[at][*old].record).zip(fields(new))).enumerate()
            });
            let columns =
                BTreeSet::from_iter(pairs.filter(|(_, (old, new))| old != new).map(|(at, _)| at));
            names.extend(
                columns
                    .iter()
                    .map(|&at| format!("{}.{}", group.name, group.columns[at])),
            );
        }
        Vec::from_iter(names)
    }
}

fn records_in<'r>(table: usize, rows: impl Iterator<Item = &'r Row>) -> Vec<&'r [u8]> {
    Vec::from_iter((rows.filter(|row| row.table == table)).map(|row| &row.record[..]))
}
