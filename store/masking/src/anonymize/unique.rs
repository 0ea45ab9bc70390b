//! Decides if unique keys stay unique: by the properties of the rules, or else by a test of the new rows.

use tables::schema::{Condition, Fragment, Usage};

use super::{
    check::{Check, Test, UniqueKey, conflict},
    constraints::RuledTable,
};
use crate::transform::{Rule, Transformer};
use owners::Problem;

/// A unique constraint or index.
#[derive(Clone, Copy)]
pub(super) struct Unique<'a> {
    pub(super) name: &'a str,
    pub(super) expression: &'a Fragment,
    /// Condition of a partial index, or nothing.
    pub(super) condition: &'a Fragment,
    /// False for the index of a materialised view, whose rows are not those of the table.
    pub(super) is_own: bool,
}

impl RuledTable<'_> {
    /// Returns a check if only the new rows can show that the key is unique.
    pub(super) fn check_unique(self, unique: Unique<'_>) -> Result<Option<Check>, Problem> {
        let (table, expression) = (self.table, unique.expression);
        let key = self.schema.mentioned(table, expression);
        let has_primary = !table.primary.is_empty()
            && table.primary.len() < key.len()
            && table.primary.iter().all(|column| key.contains(column));
        if has_primary || key.iter().any(|&column| self.is_gone(column, expression)) {
            return Ok(None);
        }
        let generated = self.schema.generated(table);
        let generated = generated.filter(|column| expression.mentions(&column.name));
        let mut parts = expression.parts();
        parts.extend(generated.filter_map(|column| column.expression.clone()));
        let blurring = || parts.iter().filter(|part| !part.keeps_differences());
        let blurred: Vec<usize> = blurring().flat_map(|part| self.changed(part)).collect();
        let can_test = unique.is_own && blurring().next().is_none();
        let is_unsafe = |column: &&usize| {
            blurred.contains(column) || !self.stays_unique(**column, &key, expression, can_test)
        };
        if let Some(&column) = key.iter().find(is_unsafe) {
            let hint = "for a UNIQUE column, use `permute`, `hash` with at least 20 digits, or `fake` with `unique = true`";
            return Err(Problem::new("the column is in a unique key, but its rule can give different values the same result", hint).in_column(table, column));
        }
        // Other rows can meet the condition now.
        let moving = self.unsafe_column(unique.condition, Usage::NullTest, Transformer::keeps_null);
        // A new value can equal one that stays.
        let mixed = (key.iter().copied()).find(|&column| self.columns[column].has_branches());
        let Some(column) = moving.or(mixed.filter(|_| can_test)) else {
            return Ok(None);
        };
        let is_emptied = |column: &usize| {
            key.contains(column) && self.columns[*column].only() == Some(&Transformer::Null {})
        };
        match self.key_test(unique, &key, &parts).filter(|_| can_test) {
            Some(key) => Ok(Some(Check {
                name: unique.name.to_owned(),
                test: Test::Unique(key),
            })),
            None if mixed.is_none() && self.changed(unique.condition).iter().all(is_emptied) => {
                Ok(None)
            }
            None => {
                let what = format!("cannot tell if new values suit {}", unique.name);
                Err(conflict(what, unique.name).in_column(table, column))
            }
        }
    }

    /// Returns the checks for the changed keys in which only the start of a value counts. No rule keeps that start unique.
    pub(super) fn prefix_checks(self) -> impl Iterator<Item = Check> {
        let indexes = self.schema.indexes.get(self.table.own_name());
        let unique = indexes
            .into_iter()
            .flatten()
            .filter(|index| index.is_unique);
        unique.filter_map(move |index| {
            let mut key = UniqueKey::default();
            for (name, len) in index.columns.as_ref()? {
                let column = self.table.column(name).ok()?;
                key.columns.push((column, false));
                key.prefixes.extend(len.map(|len| (column, len)));
            }
            let is_changed = key
                .prefixes
                .keys()
                .any(|&column| !self.columns[column].is_kept());
            is_changed.then(|| Check {
                name: index.name.clone(),
                test: Test::Unique(key),
            })
        })
    }

    /// Returns `None` if only the database can evaluate the condition of the index.
    fn key_test(self, unique: Unique<'_>, key: &[usize], parts: &[Fragment]) -> Option<UniqueKey> {
        let (schema, table) = (self.schema, self.table);
        let condition = (!unique.condition.is_empty())
            .then(|| Condition::constraint(schema, table, schema.text(unique.condition), None));
        let folding = parts.iter().filter(|part| part.ignores_case());
        let folded: Vec<usize> = folding
            .flat_map(|part| schema.mentioned(table, part))
            .collect();
        Some(UniqueKey {
            columns: (key.iter().map(|column| (*column, folded.contains(column)))).collect(),
            condition: condition.transpose().ok()?,
            has_equal_nulls: (key.iter())
                .any(|&column| self.has_equal_nulls(column, unique.expression)),
            ..UniqueKey::default()
        })
    }

    /// Returns true if the rules of a column keep different keys different, except where `when` mixes their results.
    fn stays_unique(
        self,
        column: usize,
        key: &[usize],
        expression: &Fragment,
        can_test: bool,
    ) -> bool {
        let rules = &self.columns[column];
        let is_unique = |rule: &Rule| match &rule.transformer {
            Transformer::Shuffle {} => key.len() == 1,
            Transformer::Null {} => !self.has_equal_nulls(column, expression),
            // `when` may select a single row.
            Transformer::Replace { .. } => can_test && rules.has_branches(),
            Transformer::ShiftDate(shift) => shift.person.as_ref().is_none_or(|person| {
                (self.table.column(person))
                    .is_ok_and(|person| person != column && key.contains(&person))
            }),
            transformer => transformer.is_unique(),
        };
        rules.is_kept()
            || (rules.type_columns().all(|other| key.contains(&other))
                && rules.rules().all(is_unique))
    }

    /// Returns true if the key counts no row of the copy, because of this column.
    fn is_gone(self, column: usize, expression: &Fragment) -> bool {
        let rules = &self.columns[column];
        let is_null = |rule: &Rule| rule.transformer == Transformer::Null {} && !rule.keeps_empty;
        rules.is_dropped()
            || (rules.only().is_some()
                && rules.rules().all(is_null)
                && !self.has_equal_nulls(column, expression))
    }

    fn has_equal_nulls(self, column: usize, expression: &Fragment) -> bool {
        expression.replaces_null()
            || (self.schema).may_have_equal_nulls(&self.table.columns[column].name)
    }
}
