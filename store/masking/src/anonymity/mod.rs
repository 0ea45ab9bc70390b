//! k-anonymity and l-diversity of a table, and its risks before and after masking.
//!
//! A *class* consists of the rows that have the same values in all quasi-identifiers.

mod lattice;
mod partition;
mod risk;
mod tuples;

use std::{
    collections::{BTreeMap, BTreeSet},
    num::NonZeroU64,
};

use serde::{Deserialize, Serialize};
use tables::{
    rows::Value,
    schema::{Schema, Table},
};

pub use self::risk::{ExposedClass, Inference, Risk};
use self::{risk::Tally, tuples::Tuples};
use crate::transform::{Level, Transformer};
use owners::{
    PrivacyError, Problem,
    input::{Input, Row},
    spelling::Style,
    subset::{RowSet, Subset},
};

/// An `[anonymity.TABLE]` table of the rules.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case", default)]
pub(crate) struct Goal {
    quasi_identifiers: Vec<String>,
    sensitive: Vec<String>,
    k: Option<NonZeroU64>,
    l: Option<NonZeroU64>,
    /// Share of the rows that may be left out, from 0 to 1.
    suppression: f64,
    loss: Loss,
}

/// Measure of the information that a generalisation destroys.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Loss {
    /// Mean share of the other values that a label also stands for. A suppressed row counts 1.
    #[default]
    Mean,
    /// Sum of the squared sizes of the classes. A suppressed row costs the number of all rows.
    Discernibility,
}

/// Result of the search.
#[derive(Clone, Debug, Serialize)]
pub struct Generalisation {
    /// Level of each quasi-identifier.
    pub levels: Vec<usize>,
    pub measure: Loss,
    pub loss: f64,
    pub suppressed_rows: u64,
    /// False if there were too many quasi-identifiers to try all combinations.
    pub is_optimal: bool,
}

#[derive(Clone, Debug, Default, Serialize)]
pub struct TableRisk {
    pub table: String,
    pub quasi_identifiers: Vec<String>,
    pub generalisation: Option<Generalisation>,
    pub before: Risk,
    pub after: Risk,
}

/// Rules of one column, as far as the search needs them.
pub(crate) trait Transformers {
    /// Returns the transformer of all rows, if they have the same.
    fn only(&self) -> Option<&Transformer>;

    /// Returns true if `when` or `unless` selects rows.
    fn has_branches(&self) -> bool;

    /// Returns the transformer of the rows that no condition selects.
    fn main_mut(&mut self) -> Option<&mut Transformer>;
}

/// Work on one goal.
pub(crate) struct Study {
    goal: Goal,
    /// Partitions of the table, each with the positions of the quasi-identifiers and then of the sensitive columns.
    tables: Vec<(usize, Vec<usize>)>,
    /// Rows of the copy so far.
    copied: Option<Tally>,
    result: TableRisk,
}

impl Goal {
    pub(crate) fn columns(&self) -> impl Iterator<Item = &String> {
        self.quasi_identifiers.iter().chain(&self.sensitive)
    }

    /// Returns the goal for a table that lacks some of the columns, or `None` if it lacks all quasi-identifiers.
    pub(crate) fn limited_to(&self, has_column: impl Fn(&String) -> bool) -> Option<Self> {
        let mut goal = self.clone();
        goal.quasi_identifiers.retain(&has_column);
        goal.sensitive.retain(&has_column);
        (goal.l).take_if(|_| goal.sensitive.is_empty() && !self.sensitive.is_empty());
        (!goal.quasi_identifiers.is_empty() || self.quasi_identifiers.is_empty()).then_some(goal)
    }

    fn needs_search(&self) -> bool {
        self.k.or(self.l).is_some()
    }

    fn k(&self) -> u64 {
        self.k.map_or(1, NonZeroU64::get)
    }

    fn l(&self) -> u64 {
        self.l.map_or(1, NonZeroU64::get)
    }
}

impl Study {
    /// Checks all goals, and that a search chooses each level that the rules leave open.
    pub(crate) fn all(
        schema: &Schema,
        goals: &BTreeMap<String, Goal>,
        rules: &[Vec<impl Transformers>],
        problems: &mut Vec<Problem>,
    ) -> Vec<Self> {
        let studies = goals.iter().map(|(name, goal)| {
            Self::new(schema, name, goal, rules)
                .map_err(|problem| problem.at(format_args!("[anonymity.{name}]")))
        });
        let studies = match studies.collect::<Result<Vec<Self>, _>>() {
            Ok(studies) => studies,
            Err(problem) => {
                problems.push(problem);
                return Vec::new();
            }
        };
        let searched: BTreeSet<(usize, usize)> = studies
            .iter()
            .filter(|study| study.goal.needs_search())
            .flat_map(|study| &study.tables)
            .flat_map(|(table, columns)| columns.iter().map(|column| (*table, *column)))
            .collect();
        for (table, rules) in schema.tables.iter().zip(rules) {
            for (column, rules) in rules.iter().enumerate() {
                let is_open = rules.only().is_some_and(Transformer::lacks_level);
                if is_open && !searched.contains(&(table.index, column)) {
                    problems.push(Problem::new(format!("{} has no level", table.label(column)), "add `level`, or name the column as a quasi-identifier in an [anonymity.TABLE] with `k`"));
                }
            }
        }
        studies
    }

    fn new(
        schema: &Schema,
        name: &str,
        goal: &Goal,
        rules: &[Vec<impl Transformers>],
    ) -> Result<Self, Problem> {
        if goal.quasi_identifiers.is_empty() || (goal.l.is_some() && goal.sensitive.is_empty()) {
            return Err(Problem::new(
                "columns are missing",
                "list `quasi-identifiers`, and for `l` also `sensitive`",
            ));
        }
        if !(0.0..1.0).contains(&goal.suppression) {
            return Err(Problem::new(
                "`suppression` must be at least 0 and below 1",
                "write 0.04 for 4 %",
            ));
        }
        let mut tables = Vec::new();
        for table in schema.find(name)? {
            let columns = goal
                .columns()
                .map(|name| table.column(name))
                .collect::<Result<Vec<_>, _>>()?;
            for (position, &column) in columns.iter().enumerate() {
                if columns[..position].contains(&column) {
                    return Err(Problem::new(
                        format!("{} appears twice", table.label(column)),
                        "name each column once",
                    ));
                }
                let fits = |transformer: &Transformer| {
                    transformer.removes_values()
                        || (transformer.is_deterministic() && transformer.is_unique())
                        || (matches!(transformer, Transformer::Generalize(_))
                            && position < goal.quasi_identifiers.len())
                };
                let own = &rules[table.index][column];
                if goal.needs_search() && (own.has_branches() || !own.only().is_none_or(fits)) {
                    return Err(Problem::new(
                        format!(
                            "the search cannot predict the new values of {}",
                            table.label(column)
                        ),
                        "use `generalize` or `keep` for quasi-identifiers, and `keep` for sensitive columns",
                    ));
                }
            }
            tables.push((table.index, columns));
        }
        let result = TableRisk {
            table: name.to_owned(),
            quasi_identifiers: goal.quasi_identifiers.clone(),
            ..TableRisk::default()
        };
        Ok(Self {
            goal: goal.clone(),
            tables,
            copied: None,
            result,
        })
    }

    /// Measures the original. With `k` or `l`, also sets the open levels in `rules`, and removes suppressed rows from `subset`.
    pub(crate) fn prepare(
        &mut self,
        input: &mut Input<'_>,
        schema: &Schema,
        subset: &mut Subset,
        rules: &mut [Vec<impl Transformers>],
    ) -> Result<(), PrivacyError> {
        let (first, columns) = &self.tables[0];
        let mut tuples = Tuples::new(
            columns
                .iter()
                .map(|&column| open_levels(&rules[*first][column]))
                .collect(),
        );
        let mut original = Tally::new(&self.goal)?;
        self.read(input, schema, subset, |row, columns, values| {
            original.add(values)?;
            if self.goal.needs_search() {
                tuples.add(row, columns, values)
            } else {
                Ok(())
            }
        })?;
        self.result.before = original.finish()?;
        if !self.goal.needs_search() {
            return Ok(());
        }
        let at_table =
            |problem: Problem| problem.at(format_args!("[anonymity.{}]", self.result.table));
        let data = tuples.data(&self.goal).map_err(at_table)?;
        let unreachable = || {
            at_table(Problem::new(
                "no generalisation reaches this `k` and `l`",
                "add coarser levels, or allow more `suppression`",
            ))
        };
        let (mut best, is_kept) =
            lattice::search(&data, &self.goal, &input.progress)?.ok_or_else(unreachable)?;
        for (table, columns) in &self.tables {
            for (&column, level) in columns.iter().zip(&mut best.levels) {
                if let Some(Transformer::Generalize(generalize)) = rules[*table][column].main_mut()
                {
                    *level = *generalize.level.get_or_insert(*level);
                }
            }
        }
        if best.suppressed_rows > 0 {
            let mut suppressed = BTreeMap::<usize, RowSet>::new();
            self.read(input, schema, subset, |row, columns, values| {
                if !is_kept[tuples.number(row, columns, values)?] {
                    suppressed
                        .entry(row.table.index)
                        .or_default()
                        .insert(row.number);
                }
                Ok(())
            })?;
            drop((tuples, data));
            subset.remove(input, schema, &suppressed)?;
        }
        self.result.generalisation = Some(best);
        Ok(())
    }

    fn read(
        &self,
        input: &mut Input<'_>,
        schema: &Schema,
        subset: &Subset,
        mut visit: impl FnMut(Row<'_>, &[usize], &[Option<Value<'_>>]) -> Result<(), PrivacyError>,
    ) -> Result<(), PrivacyError> {
        self.tables.iter().try_for_each(|(table, columns)| {
            subset.rows(input, &schema.tables[*table], columns, |row| {
                let mut values = Vec::with_capacity(columns.len());
                for &column in columns {
                    let domain = &row.table.columns[column].domain;
                    let trim = |value: Value<'_>| {
                        Value::new(value.kind, domain.without_padding(&value.text).to_owned())
                    };
                    values.push(row.value(column)?.map(|value| {
                        if domain.ignores_padding {
                            trim(value)
                        } else {
                            value
                        }
                    }));
                }
                visit(row, columns, &values)
            })
        })
    }

    /// Returns the positions of the table, or of its partitions.
    pub(crate) fn tables(&self) -> impl Iterator<Item = usize> {
        self.tables.iter().map(|(table, _)| *table)
    }

    /// Counts lines that are written to one of its tables in the copy.
    pub(crate) fn add_copied_rows(
        &mut self,
        copy: &Table,
        lines: &[u8],
    ) -> Result<(), PrivacyError> {
        let tally = match &mut self.copied {
            Some(tally) => tally,
            none => none.insert(Tally::new(&self.goal)?),
        };
        let (columns, mut fields): (Vec<_>, _) = (
            self.goal
                .columns()
                .map(|name| copy.column(name).ok())
                .collect(),
            Vec::new(),
        );
        for line in lines.split_inclusive(|&byte| byte == b'\n') {
            let row = Row::split(copy, 0, line, &mut fields)?;
            tally.add(
                &columns
                    .iter()
                    .map(|column| column.map_or(Ok(None), |column| row.value(column)))
                    .collect::<Result<Vec<_>, _>>()?,
            )?;
        }
        Ok(())
    }

    /// Frees the memory of the count after the last partition.
    pub(crate) fn end_table(&mut self, table: &Table) -> Result<(), PrivacyError> {
        match self.tables.last() {
            Some((last, _)) if *last == table.index => self.measure_copy(),
            _ => Ok(()),
        }
    }

    fn measure_copy(&mut self) -> Result<(), PrivacyError> {
        if let Some(tally) = self.copied.take() {
            self.result.after = tally.finish()?;
        }
        Ok(())
    }

    /// Returns the result, after checking that the written rows reach the goal.
    pub(crate) fn finish(mut self) -> Result<TableRisk, PrivacyError> {
        self.measure_copy()?;
        let after = &self.result.after;
        if after.rows > 0
            && (after.k_anonymity < self.goal.k()
                || after
                    .inference
                    .iter()
                    .any(|inference| inference.l_diversity < self.goal.l()))
        {
            let what = format!(
                "the copy of {} misses its `k` or `l`, because rows depend on suppressed rows",
                self.result.table
            );
            return Err(Problem::new(what, "set `suppression = 0`").into());
        }
        Ok(self.result)
    }
}

/// Returns the levels among which the search can choose, and the spelling of their values.
fn open_levels(rules: &impl Transformers) -> (Vec<Level>, Style) {
    let levels = match rules.only() {
        Some(Transformer::Generalize(generalize)) => generalize.level.map_or_else(
            || generalize.levels.clone(),
            |level| vec![generalize.levels[level].clone()],
        ),
        Some(transformer) if transformer.removes_values() => vec![Level::Top(String::new())],
        _ => vec![Level::Original],
    };
    (
        levels,
        rules.only().map(Transformer::style).unwrap_or_default(),
    )
}
