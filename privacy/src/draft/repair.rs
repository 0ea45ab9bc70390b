//! Tries a draft, and replaces each rule that fails.

use std::collections::{BTreeMap, BTreeSet};

use super::{Draft, Drafter, SchemaRule, profile::same_column};
use crate::{
    PrivacyError, Problem,
    anonymize::{
        columns::ColumnId,
        trial::{Failure, Trial},
    },
    input::{Input, stop_if_asked},
    model::TableKind,
    rules::Rules,
    schema::{Constraint, ConstraintKind, Table},
};

/// Maximum number of trials. Each changes all rules that failed, but finds only one failing row in each table.
const TRIALS_MAX: usize = 2000;

impl<'a> Drafter<'a> {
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
        for (table, problem) in failures {
            let Some(column) = self.culprit(*table, problem) else {
                has_changed |= self.keep_labels(problem);
                continue;
            };
            // The message does not say which partition has the constraint.
            let first = &self.schema.tables[column.0];
            let partitions = self.units[self.own_slot(column).0]
                .tables
                .iter()
                .filter(|table| table.name() == first.name());
            let constraints = partitions.flat_map(|table| {
                self.constraints((table.index, same_column(first, column.1, table)))
            });
            let named = constraints.filter(|constraint| is_named(constraint, problem));
            let names: Vec<String> = named.map(|constraint| constraint.name.clone()).collect();
            let (obstacles, is_hopeless) = blamed.entry(self.slot(column)).or_default();
            *is_hopeless |= names.is_empty();
            obstacles.extend(names);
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

    /// Returns the changed column that a problem is about. Messages begin with its name, or name one of its constraints.
    fn culprit(&self, table: Option<usize>, problem: &Problem) -> Option<ColumnId> {
        let table = table.map(|table| &self.schema.tables[table]);
        let is_changed = |column: &ColumnId| {
            !self.is_excluded(&self.schema.tables[column.0]) && !self.choice(*column).is_kept()
        };
        let mut starts = problem
            .what
            .match_indices(": ")
            .map(|(end, _)| &problem.what[..end]);
        let named = starts.find_map(|start| {
            let in_row = table.zip(start.strip_prefix("column "));
            let labels = start.match_indices('.').filter_map(|(dot, _)| {
                let mut tables = self.schema.named(&start[..dot]).into_iter();
                Some((
                    tables.find(|table| !self.is_excluded(table))?,
                    &start[dot + 1..],
                ))
            });
            in_row.into_iter().chain(labels).find_map(|(table, name)| {
                Some((
                    table.index,
                    table
                        .columns
                        .iter()
                        .position(|column| column.name == name)?,
                ))
            })
        });
        // A polymorphic reference fails by the rules of its keys.
        named
            .map(|column| self.changed_key(column).unwrap_or(column))
            .filter(is_changed)
            .or_else(|| {
                let table = table?;
                let columns = (0..table.columns.len())
                    .map(|column| (table.index, column))
                    .filter(is_changed);
                // A unique key of the table has no other name than its columns.
                let mut key = problem
                    .what
                    .split_once("unique key (")
                    .into_iter()
                    .flat_map(|(_, key)| key.split([',', ')']));
                (columns.clone().find(|column| {
                    self.constraints(*column)
                        .any(|constraint| is_named(constraint, problem))
                }))
                .or_else(|| {
                    key.find_map(|name| {
                        columns
                            .clone()
                            .find(|(_, column)| table.columns[*column].name == name.trim())
                    })
                })
            })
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

    /// Returns the removable constraints that read a column.
    fn constraints(
        &self,
        (table, column): ColumnId,
    ) -> impl Iterator<Item = &'a Constraint> + use<'a> {
        let schema = self.schema;
        let table: &'a Table = &schema.tables[table];
        let own = schema
            .constraints(table)
            .chain(schema.indexes_of_views(table))
            .filter(move |constraint| {
                let condition = match &constraint.kind {
                    ConstraintKind::Unique { condition } => &condition[..],
                    _ => &[],
                };
                [&constraint.expression[..], condition]
                    .iter()
                    .any(|part| schema.mentioned(table, part).contains(&column))
            });
        let domain = &table.columns[column].domain;
        let types = domain
            .named
            .iter()
            .chain(domain.element.iter().flat_map(|element| &element.named));
        let of_type = types
            .filter_map(move |name| schema.declarations.constraints.get(name))
            .flatten();
        own.chain(of_type)
            .filter(|constraint| constraint.removal.is_some())
    }

    fn keep_labels(&mut self, problem: &Problem) -> bool {
        let refused = |(name, (rule, _)): &(&String, &mut SchemaRule)| {
            *rule == "number" && problem.what.contains(&format!("labels of {name}:"))
        };
        let Some((_, rule)) = self.enums.iter_mut().find(refused) else {
            return false;
        };
        *rule = (
            "keep",
            "REVIEW: they look like identifiers, but the schema needs them".to_owned(),
        );
        true
    }
}

/// Returns true if a problem proposes to remove a constraint.
fn is_named(constraint: &Constraint, problem: &Problem) -> bool {
    problem
        .hint
        .contains(&format!("remove {} ", constraint.name))
        || problem
            .what
            .ends_with(&format!("unique key {}", constraint.name))
}
