//! Makes the new values in a restore satisfy CHECK constraints. No operator is there to choose others, as in a live erasure.

use std::collections::{BTreeMap, BTreeSet};

use tables::{
    rows::Value,
    schema::{Condition, ConstraintKind, Schema, Table},
};

use super::plan::Plan;
use crate::finding::{
    map::TableRule,
    search::{Search, all_columns},
};
use owners::{PrivacyError, detect::column::Category, input::Row, model::names::category};

type Values = BTreeMap<usize, Option<Value<'static>>>;

struct Check {
    columns: Vec<usize>,
    /// `None` if only the database can evaluate the constraint.
    condition: Option<Condition>,
}

/// Replaces each refused value with a random text of the old form. If that is refused too, the column keeps its value. Returns
/// the number of such rows for each `TABLE.COLUMN`.
pub(super) fn satisfy(
    search: &mut Search<'_>,
    plan: &mut Plan,
) -> Result<BTreeMap<String, u64>, PrivacyError> {
    let mut kept = BTreeMap::new();
    for (index, edits) in &mut plan.edits {
        let table = &search.schema.tables[*index];
        let checks = checks(&search.schema, table);
        let Some(rule) = search.map.rules[*index]
            .as_ref()
            .filter(|_| !checks.is_empty())
        else {
            continue;
        };
        search.input.rows(table, &all_columns(table), |row| {
            let Some(Some(values)) = edits.get_mut(&row.number) else {
                return Ok(());
            };
            let mut tried = BTreeSet::new();
            while let Some(refused) = first_refused(&checks, rule, row, values)? {
                for column in refused {
                    let is_new = table.columns[column].domain.is_text() && tried.insert(column);
                    if let Some(old) = row.value(column)?.filter(|_| is_new) {
                        values.insert(column, Some(Value::text(same_form(&old.text, row.number))));
                    } else {
                        values.remove(&column);
                        *kept.entry(table.label(column)).or_default() += 1;
                    }
                }
            }
            Ok(())
        })?;
    }
    Ok(kept)
}

/// Keeps the values of columns such as `week_start` in a live erasure, if a CHECK refuses the new ones. They identify nobody.
pub(super) fn keep_choices(search: &mut Search<'_>, plan: &mut Plan) -> Result<(), PrivacyError> {
    for (index, edits) in &mut plan.edits {
        let table = &search.schema.tables[*index];
        let Some(rule) = &search.map.rules[*index] else {
            continue;
        };
        let is_choice = |column: usize| {
            !matches!(category(table, column), kind if kind.is_identifier() || kind == Category::Sensitive)
                && !rule.identifiers.contains(&column)
                && !rule.overwrite.contains(&column)
                && !rule.replacements.contains_key(&column)
        };
        let mut checks = checks(&search.schema, table);
        checks.retain(|check| {
            check.condition.is_some() && matches!(check.columns[..], [column] if is_choice(column))
        });
        if checks.is_empty() || edits.values().all(Option::is_none) {
            continue;
        }
        search.input.rows(table, &all_columns(table), |row| {
let Some(Some(values)) = edits.get_mut(&row.number) else { return Ok(()); };
while let Some(refused) = first_refused(&checks, rule, row, values)? {
values.remove(&refused[0]);
plan.warnings.insert(format!("{} keeps its value, because of a CHECK constraint: give it one in `replacements`", table.label(refused[0])));
}
Ok(())
})?;
    }
    Ok(())
}

fn checks(schema: &Schema, table: &Table) -> Vec<Check> {
    let of_types = table
        .columns
        .iter()
        .enumerate()
        .flat_map(|(position, column)| {
            let constraints = column
                .domain
                .named
                .iter()
                .filter_map(|name| schema.constraints.get(name));
            constraints
                .flatten()
                .map(move |constraint| (constraint, Some(position)))
        });
    let all = schema
        .constraints(table)
        .map(|constraint| (constraint, None))
        .chain(of_types);
    all.filter(|(constraint, _)| matches!(constraint.kind, ConstraintKind::Check))
        .map(|(constraint, value)| Check {
            columns: value.map_or_else(
                || schema.mentioned(table, &constraint.expression),
                |column| vec![column],
            ),
            condition: Condition::constraint(
                schema,
                table,
                schema.text(&constraint.expression),
                value,
            )
            .ok(),
        })
        .collect()
}

/// Returns the changed columns of the first constraint that the changed row may violate.
fn first_refused(
    checks: &[Check],
    rule: &TableRule,
    row: Row<'_>,
    values: &Values,
) -> Result<Option<Vec<usize>>, PrivacyError> {
    for check in checks {
        let changed: Vec<usize> = check
            .columns
            .iter()
            .copied()
            .filter(|column| values.contains_key(column))
            .collect();
        let is_satisfied = match &check.condition {
            _ if changed.is_empty() => true,
            Some(condition) => {
                let value = |column: &usize| {
                    values
                        .get(column)
                        .map_or_else(|| row.value(*column), |new| Ok(new.clone()))
                };
                let new = condition
                    .columns
                    .iter()
                    .map(value)
                    .collect::<Result<Vec<_>, _>>()?;
                condition
                    .evaluate(new.iter().map(Option::as_ref))
                    .is_ok_and(|result| result != Some(false))
            }
            // The operator chose the value, or it is NULL, which a check of one column accepts.
            None => changed.iter().all(|column| {
                rule.replacements.contains_key(column)
                    || (values[column].is_none() && check.columns.len() == 1)
            }),
        };
        if !is_satisfied {
            return Ok(Some(changed));
        }
    }
    Ok(None)
}

/// Replaces each digit and each letter with a random one, which depends only on the seed.
fn same_form(text: &str, seed: u64) -> String {
    let mut random = fastrand::Rng::with_seed(seed);
    let replace = |c: char| match c {
        _ if c.is_numeric() => random.char('1'..='9'),
        _ if c.is_uppercase() => random.uppercase(),
        _ if c.is_alphabetic() => random.lowercase(),
        _ => c,
    };
    text.chars().map(replace).collect()
}
