//! Tries a draft, and replaces each rule that fails.

use std::collections::{BTreeMap, BTreeSet};

use super::{Draft, Drafter};
use crate::{
    anonymize::{
        columns::ColumnId,
        trial::{Failure, Trial},
    },
    rules::Rules,
};
use owners::{
    PrivacyError, Problem,
    input::{Input, stop_if_asked},
    model::TableKind,
};

/// Maximum number of trials. Each changes all rules that failed, but finds only one failing row in each table.
const TRIALS_MAX: usize = 2000;

impl Drafter<'_> {
    /// Changes the draft until it passes a trial, or until no rule is left to change.
    pub(super) fn settle(mut self, input: &mut Input<'_>) -> Result<Draft, PrivacyError> {
        let (mut suspects, mut warnings) = (BTreeSet::new(), Vec::new());
        for _ in 0..TRIALS_MAX {
            stop_if_asked(&input.progress)?;
            self.link()?;
            let rules = Rules::parse(&self.render(), |_| Ok(String::new()))?;
            let (failures, leaks) = match Trial::new(input, self.schema, rules) {
                Err(PrivacyError::Rules(problems)) => (
                    problems
                        .into_iter()
                        .map(|problem| (None, problem))
                        .collect(),
                    None,
                ),
                // Tables that have failed come first, so that few trials read the whole database.
                trial => {
                    let trial = trial?;
                    let result = match trial.mask(input, &suspects)? {
                        failures if failures.is_empty() => trial.run(input)?,
                        failures => (failures, None),
                    };
                    suspects = result.0.iter().filter_map(|(table, _)| *table).collect();
                    result
                }
            };
            warnings = failures
                .iter()
                .map(|(_, problem)| problem.what.clone())
                .collect();
            warnings.extend(leaks.iter().flat_map(|leaks| leaks.places.iter().cloned()));
            let has_changed = match leaks {
                Some(leaks) if failures.is_empty() => self.stop_leaks(input, &leaks)?,
                _ => self.repair(&failures),
            };
            if !has_changed {
                break;
            }
        }
        let rules = self.render();
        Ok(Draft { rules, warnings })
    }

    /// Moves each column that has failed on to its next rule. Returns true if a rule has changed.
    fn repair(&mut self, failures: &[Failure]) -> bool {
        let (mut blamed, mut has_changed) = (BTreeMap::<_, (Vec<String>, bool)>::new(), false);
        let constraints = self.schema.constraints.values().flatten();
        let removable: BTreeSet<&String> = (constraints
            .filter(|constraint| constraint.removal.is_some()))
        .map(|constraint| &constraint.name)
        .collect();
        for (table, Problem { origin, .. }) in failures {
            let Some(column) = origin
                .table
                .or(*table)
                .and_then(|table| self.culprit(table, &origin.columns))
            else {
                has_changed |= origin
                    .enumeration
                    .as_ref()
                    .is_some_and(|name| self.keep_labels(name));
                continue;
            };
            let obstacle = origin
                .constraint
                .clone()
                .filter(|name| removable.contains(name));
            let (obstacles, is_hopeless) = blamed.entry(self.slot(column)).or_default();
            *is_hopeless |= obstacle.is_none();
            obstacles.extend(obstacle);
        }
        for (&(unit, column), (obstacles, is_hopeless)) in &mut blamed {
            let obstacles = std::mem::take(obstacles)
                .into_iter()
                .filter(|_| !*is_hopeless);
            if !self.units[unit].choices[column].fall_back(obstacles.collect(), &mut self.dropped) {
                self.give_up(unit, column);
            }
        }
        has_changed || !blamed.is_empty()
    }

    /// Gives up on a column that no rule fits.
    pub(super) fn give_up(&mut self, unit: usize, column: usize) {
        let tables = self.units[unit].tables.clone();
        // Most other tables would lose their rows with these.
        let is_central = [TableKind::Persons, TableKind::Tenants]
            .into_iter()
            .any(|kind| self.model.is(tables[0], kind));
        if is_central && self.units[unit].choices[column].drop_column() {
            return;
        }
        let reason = format!(
            "REVIEW: no rule can hide its column {}",
            tables[0].columns[column].name
        );
        tables
            .iter()
            .for_each(|table| self.exclude(table, reason.clone()));
    }

    /// Returns the first of some columns that the rules change. A polymorphic reference changes by the rules of its keys.
    fn culprit(&self, table: usize, columns: &[usize]) -> Option<ColumnId> {
        let is_copied = !self.is_excluded(&self.schema.tables[table]);
        let columns = columns
            .iter()
            .filter(|_| is_copied)
            .map(|&column| (table, column));
        columns
            .map(|column| self.changed_key(column).unwrap_or(column))
            .find(|column| !self.choice(*column).is_kept())
    }

    /// Returns a changed key that a kept column refers to in some of its rows.
    fn changed_key(&self, column: ColumnId) -> Option<ColumnId> {
        let keys = self
            .keys
            .targets
            .get(&column)
            .filter(|_| self.choice(column).is_kept())?;
        let mut keys = keys.iter().copied();
        keys.find(|key| {
            !self.is_excluded(&self.schema.tables[key.0]) && !self.choice(*key).is_kept()
        })
    }

    /// Returns true if the rule of an enumerated type has changed.
    fn keep_labels(&mut self, name: &str) -> bool {
        let reason = "REVIEW: they look like identifiers, but the schema needs them";
        let old = self
            .enums
            .insert(name.to_owned(), ("keep", reason.to_owned()));
        old.is_some_and(|(rule, _)| rule != "keep")
    }
}
