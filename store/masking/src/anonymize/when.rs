//! Evaluates the options `when` and `unless` on the original rows.

use std::collections::BTreeMap;

use tables::{
    rows::Value,
    schema::{Condition, Schema, Table},
    values::{Type, TypeKind, truth},
};

use super::columns::ColumnRules;
use crate::transform::{Criterion, Rule};
use owners::{
    PrivacyError, Problem,
    input::{Input, Row},
    map::Role,
    model::names::short_name,
    schema::refusal,
    toml_file::Scalar,
};

/// Rule for some rows of a table.
#[derive(Clone, Debug)]
pub(super) struct Branch {
    /// Tests of a row, each with the result that it must have.
    tests: Vec<(Test, bool)>,
    pub(super) rule: Rule,
}

#[derive(Clone, Debug)]
enum Test {
    Sql(Condition),
    Values(Vec<(usize, Vec<Wanted>)>),
}

#[derive(Clone, Debug)]
enum Wanted {
    Truth(bool),
    /// A text in its canonical form.
    Text(String),
}

/// Returns the branches of a rule in their order, and the rule for the remaining rows.
pub(super) fn split(
    mut rule: Rule,
    schema: &Schema,
    table: &Table,
) -> Result<(Vec<Branch>, Rule), Problem> {
    let mut branches = Vec::new();
    while let Some(selection) = rule.selection.take() {
        let mut tests = Vec::new();
        for (criterion, result) in [(selection.when, true), (selection.unless, false)] {
            if let Some(criterion) = criterion {
                tests.push((Test::new(&criterion, schema, table)?, result));
            }
        }
        let rule = std::mem::replace(&mut rule, selection.otherwise);
        branches.push(Branch { tests, rule });
    }
    Ok((branches, rule))
}

/// Returns a warning for each text in a `when` that no row has. If it is misspelt, the rows that it means stay unmasked.
pub(super) fn unmatched(
    input: &mut Input<'_>,
    schema: &Schema,
    roles: &[Role],
    rules: &[Vec<ColumnRules>],
) -> Result<Vec<String>, PrivacyError> {
    // A pattern covers the tables of many schemas, and one of them is enough.
    let mut is_seen = BTreeMap::<(&str, &str, &str), bool>::new();
    for table in schema
        .user_tables()
        .filter(|table| roles[table.index] != Role::Excluded)
    {
        let branches = rules[table.index].iter().flat_map(|rules| &rules.branches);
        let mut wanted = BTreeMap::<usize, BTreeMap<&str, bool>>::new();
        for (column, text) in branches.flat_map(Branch::wanted_texts) {
            wanted.entry(column).or_default().insert(text, false);
        }
        let columns: Vec<usize> = wanted.keys().copied().collect();
        if columns.is_empty() {
            continue;
        }
        let count = input.rows(table, &columns, |row| {
            for (&column, texts) in &mut wanted {
                let Some(value) = row.value(column)? else {
                    continue;
                };
                let text = table.columns[column].domain.canonical(&value.text);
                texts
                    .get_mut(&*text)
                    .into_iter()
                    .for_each(|is_seen| *is_seen = true);
            }
            Ok(())
        })?;
        for (column, texts) in wanted.into_iter().filter(|_| count > 0) {
            for (text, is_here) in texts {
                *is_seen
                    .entry((short_name(table), &table.columns[column].name, text))
                    .or_default() |= is_here;
            }
        }
    }
    let missing = is_seen.into_iter().filter(|(_, is_seen)| !is_seen);
    let warn = |((table, column, text), _)| {
        format!("no row has {text:?} in {table}.{column}; check the spelling in `when`")
    };
    Ok(missing.map(warn).collect())
}

impl Branch {
    /// Returns the texts that `when` lists, each with its column.
    fn wanted_texts(&self) -> impl Iterator<Item = (usize, &str)> {
        let columns = self.tests.iter().flat_map(|test| match test {
            (Test::Values(columns), true) => &columns[..],
            _ => &[],
        });
        columns.flat_map(|(column, values)| {
            values.iter().filter_map(|wanted| match wanted {
                Wanted::Text(text) => Some((*column, text.as_str())),
                Wanted::Truth(_) => None,
            })
        })
    }

    /// A row for which NULL leaves a test undecided goes the way that masks it.
    pub(super) fn selects(&self, row: Row<'_>) -> Result<bool, PrivacyError> {
        let masks = !self.rule.transformer.is_keep();
        for (test, result) in &self.tests {
            if !test.holds(row)?.map_or(masks, |holds| holds == *result) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Returns the columns that [`Branch::selects`] reads.
    pub(super) fn columns(&self) -> impl Iterator<Item = usize> {
        self.tests.iter().flat_map(|(test, _)| match test {
            Test::Sql(condition) => condition.columns.clone(),
            Test::Values(columns) => columns.iter().map(|(column, _)| *column).collect(),
        })
    }
}

impl Test {
    fn new(criterion: &Criterion, schema: &Schema, table: &Table) -> Result<Self, Problem> {
        let named = match criterion {
            Criterion::Values(named) => named,
            Criterion::Sql(sql) => {
                let condition = Condition::selection(schema, table, sql);
                return Ok(Self::Sql(condition.map_err(unusable)?));
            }
        };
        let mut columns = Vec::new();
        for (name, values) in named {
            let column = table.column(name)?;
            let domain = &table.columns[column].domain;
            let values = values.as_slice().iter();
            let wanted: Option<_> = values.map(|value| Wanted::new(value, domain)).collect();
            let misfit = || {
                Problem::new(
                    format!("a value for {name} does not fit its type {}", domain.sql),
                    "correct the value in `when` or `unless`",
                )
            };
            columns.push((column, wanted.ok_or_else(misfit)?));
        }
        Ok(Self::Values(columns))
    }

    /// Returns `None` for NULL.
    fn holds(&self, row: Row<'_>) -> Result<Option<bool>, PrivacyError> {
        let columns = match self {
            Self::Sql(condition) => return evaluate(condition, row),
            Self::Values(columns) => columns,
        };
        let mut result = Some(true);
        for (column, wanted) in columns {
            let Some(value) = row.value(*column)? else {
                result = None;
                continue;
            };
            let text = row.table.columns[*column].domain.canonical(&value.text);
            if !wanted.iter().any(|wanted| match wanted {
                Wanted::Truth(wanted) => truth(&text) == Some(*wanted),
                Wanted::Text(wanted) => *wanted == text,
            }) {
                return Ok(Some(false));
            }
        }
        Ok(result)
    }
}

impl Wanted {
    /// Returns `None` if no row can have the value. Such a mistake would leave rows unmasked.
    fn new(value: &Scalar, domain: &Type) -> Option<Self> {
        let text = value.to_string();
        if matches!(value, Scalar::Boolean(_)) || domain.kind == TypeKind::Boolean {
            return truth(&text).map(Self::Truth);
        }
        let is_checked = domain.is_strict
            && (domain.is_number()
                || matches!(
                    domain.kind,
                    TypeKind::Enum { .. }
                        | TypeKind::Uuid
                        | TypeKind::Date
                        | TypeKind::Timestamp
                        | TypeKind::TimestampTz
                ));
        (!is_checked || refusal(domain, Some(&Value::text(&text))).is_none())
            .then(|| Self::Text(domain.canonical(&text).into_owned()))
    }
}

fn evaluate(condition: &Condition, row: Row<'_>) -> Result<Option<bool>, PrivacyError> {
    let values = condition.columns.iter().map(|&column| row.value(column));
    let values = values.collect::<Result<Vec<_>, _>>()?;
    let result = condition.evaluate(values.iter().map(Option::as_ref));
    let failed = |reason: &str| {
        let names = Vec::from_iter(
            condition
                .columns
                .iter()
                .map(|&column| &*row.table.columns[column].name),
        );
        row.error(unusable(format!(
            "{reason} (the condition on {})",
            names.join(", ")
        )))
    };
    result.map_err(failed)
}

fn unusable(reason: String) -> Problem {
    Problem::new(
        format!("cannot evaluate `when` or `unless`: {reason}"),
        "docs/conditions.md lists what a condition can use",
    )
}
