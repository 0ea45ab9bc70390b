//! Checks the rules of a table against its types and constraints, without reading a row.

use connectors::database::{Value, sql::Token};

use super::{
    columns::ColumnRules,
    expression::{can_fail, keeps_differences},
};
use crate::{
    Problem,
    schema::{ColumnType, Condition, Constraint, ConstraintKind, Cursor, Evaluator, Schema, Table},
    transform::{Context, Keys, Transformer},
};

/// Number of invented values with which a CHECK is tried.
const TRIALS: u32 = 64;

/// CHECK constraint that reads a changed column, so that each new row must be tested.
#[derive(Clone, Debug)]
pub(crate) struct Check {
    name: String,
    pub(super) condition: Condition,
}

impl Check {
    pub(super) fn test<'v>(
        &self,
        evaluator: &Evaluator,
        values: impl Iterator<Item = Option<&'v Value<'v>>>,
    ) -> Result<(), Problem> {
        match evaluator.evaluate(&self.condition, values) {
            Ok(Some(true) | None) => Ok(()),
            Ok(Some(false)) => Err(conflict(
                format!("a new value violates the CHECK constraint {}", self.name),
                &self.name,
            )),
            // The message of SQLite can contain the value.
            Err(_) => Err(conflict(
                format!("cannot evaluate the CHECK constraint {}", self.name),
                &self.name,
            )),
        }
    }
}

fn conflict(what: String, constraint: &str) -> Problem {
    Problem::new(
        what,
        format!(
            "choose another rule, or remove {constraint} from the copy with `drop-constraints = [{constraint:?}]`"
        ),
    )
}

/// A table with the rules of its columns.
#[derive(Clone, Copy)]
pub(crate) struct RuledTable<'a> {
    pub(crate) schema: &'a Schema,
    pub(crate) table: &'a Table,
    pub(crate) columns: &'a [ColumnRules],
}

impl RuledTable<'_> {
    /// Returns the checks that depend on the values. `dropped` are the names of constraints that the copy does not have.
    pub(crate) fn check(self, dropped: &[String], problems: &mut Vec<Problem>) -> Vec<Check> {
        let (table, mut checks) = (self.table, Vec::new());
        let mut constraints: Vec<(&Constraint, Option<usize>)> = self
            .schema
            .constraints(table)
            .chain(self.schema.indexes_of_views(table))
            .map(|constraint| (constraint, None))
            .collect();
        for (position, (column, rules)) in table.columns.iter().zip(self.columns).enumerate() {
            for transformer in rules.transformers() {
                let checked = transformer
                    .check_type(&column.domain)
                    .and_then(|()| self.check_person(transformer));
                problems.extend(
                    checked
                        .err()
                        .map(|problem| problem.at(table.label(position))),
                );
            }
            let of_type = column
                .domain
                .named
                .iter()
                .filter_map(|name| self.schema.declarations.constraints.get(name))
                .flatten();
            constraints.extend(
                of_type
                    .filter(|_| !rules.is_dropped())
                    .map(|constraint| (constraint, Some(position))),
            );
        }
        let keys = &table.description.keys;
        for names in keys.unique.iter().chain([&keys.primary]) {
            let quoted: Vec<String> = names
                .iter()
                .map(|name| format!("\"{}\"", name.replace('"', "\"\"")))
                .collect();
            problems.extend(
                self.check_unique(&self.schema.tokens(&quoted.join(",")))
                    .err(),
            );
        }
        for (constraint, value) in constraints.into_iter().filter(|(constraint, _)| {
            constraint.removal.is_none() || !dropped.contains(&constraint.name)
        }) {
            match self.check_constraint(constraint, value) {
                Ok(check) => checks.extend(check),
                Err(problem) => problems.push(problem),
            }
        }
        checks
    }

    fn check_person(self, transformer: &Transformer) -> Result<(), Problem> {
        transformer
            .with_inner()
            .into_iter()
            .try_for_each(|transformer| match transformer {
                Transformer::ShiftDate(shift) => shift
                    .person
                    .iter()
                    .try_for_each(|name| self.table.column(name).map(drop)),
                _ => Ok(()),
            })
    }

    fn changed(self, expression: &[Token]) -> Vec<usize> {
        let mut columns = self.schema.mentioned(self.table, expression);
        columns.retain(|&column| !self.columns[column].is_kept());
        columns
    }

    fn check_constraint(
        self,
        Constraint {
            name,
            kind,
            expression,
            ..
        }: &Constraint,
        value: Option<usize>,
    ) -> Result<Option<Check>, Problem> {
        let cannot_tell = |column: usize| {
            conflict(format!("cannot tell if new values suit {name}"), name)
                .at(self.table.label(column))
        };
        let refused = match kind {
            ConstraintKind::Check => return self.compile(name, expression, value),
            ConstraintKind::Unique { condition } => {
                let removal = format!(
                    "`drop-constraints` can remove {name} if it is an index on expressions, or a partial one"
                );
                self.check_unique(expression)
                    .map_err(|Problem { what, hint }| {
                        Problem::new(what, format!("{hint}; {removal}"))
                    })?;
                let keeps_null =
                    |transformer: &Transformer| transformer.is_keep() || transformer.is_keyed();
                let removed = |column: &usize| {
                    self.columns[*column]
                        .transformers()
                        .all(Transformer::removes_values)
                        && self.changed(expression).contains(column)
                };
                self.unsafe_column(condition, &["IS NULL", "IS NOT NULL"], keeps_null)
                    .filter(|column| !removed(column))
            }
            ConstraintKind::Computed {
                is_required,
                has_length,
            } => self.changed(expression).into_iter().find(|&column| {
                self.breaks_computation(column, expression, *is_required, *has_length)
            }),
            ConstraintKind::FullMatch => {
                let (nulls, others): (Vec<usize>, Vec<usize>) = self
                    .schema
                    .mentioned(self.table, expression)
                    .into_iter()
                    .partition(|&column| {
                        self.columns[column].only() == Some(&Transformer::Null {})
                    });
                others.first().and(nulls.first()).copied()
            }
            ConstraintKind::Exclusion => {
                self.unsafe_column(expression, &["WITH ="], Transformer::is_unique)
            }
            ConstraintKind::Partitioning => match self.changed(expression).first() {
                Some(&column) => {
                    return Err(Problem::new(
                        "new values may belong to no partition",
                        "keep the columns by which a table is partitioned",
                    )
                    .at(self.table.label(column)));
                }
                None => None,
            },
        };
        refused.map_or(Ok(None), |column| Err(cannot_tell(column)))
    }

    /// Returns a changed column that the expression uses in another way than before these words, or whose rule is not accepted.
    fn unsafe_column(
        self,
        expression: &[Token],
        words: &[&str],
        accepts: fn(&Transformer) -> bool,
    ) -> Option<usize> {
        let is_followed = |at: usize| {
            words
                .iter()
                .any(|words| Cursor(&expression[at + 1..]).take(words))
        };
        self.changed(expression).into_iter().find(|&column| {
            let name = &self.table.columns[column].name;
            let mut uses = (0..expression.len())
                .filter(|&at| expression[at].names(name))
                .peekable();
            let is_simple = uses.peek().is_some() && uses.all(is_followed);
            !(is_simple && self.columns[column].transformers().all(accepts))
        })
    }

    fn breaks_computation(
        self,
        column: usize,
        expression: &[Token],
        is_required: bool,
        has_length: bool,
    ) -> bool {
        let domain = &self.table.columns[column].domain;
        self.columns[column].transformers().any(|transformer| {
            let is_json =
                domain.kind == ColumnType::Json || matches!(transformer, Transformer::Json(_));
            let keeps_length = matches!(
                transformer,
                Transformer::Permute { .. } | Transformer::Partial { .. } | Transformer::Redact {}
            );
            match transformer.removes_values() {
                true => is_required,
                false => {
                    (has_length && !keeps_length)
                        || (is_required && is_json)
                        || can_fail(expression, domain.is_text(), is_json)
                }
            }
        })
    }

    fn check_unique(self, expression: &[Token]) -> Result<(), Problem> {
        let (table, key) = (self.table, self.schema.mentioned(self.table, expression));
        let generated = self
            .schema
            .generated(table)
            .filter(|column| expression.iter().any(|token| token.names(&column.name)));
        let parts = Cursor(expression)
            .items()
            .into_iter()
            .chain(generated.filter_map(|column| column.expression()));
        let blurred: Vec<usize> = parts
            .filter(|part| !keeps_differences(part))
            .flat_map(|part| self.changed(part))
            .collect();
        let stays_unique = |column: &usize| {
            let rules = &self.columns[*column];
            rules.is_kept()
                || (rules.deciding_columns().all(|other| key.contains(&other))
                    && rules.transformers().all(|transformer| match transformer {
                        Transformer::Shuffle {} => key.len() == 1,
                        Transformer::ShiftDate(shift) => {
                            shift.person.as_ref().is_none_or(|person| {
                                table
                                    .column(person)
                                    .is_ok_and(|person| person != *column && key.contains(&person))
                            })
                        }
                        _ => transformer.is_unique(),
                    }))
        };
        let is_gone = |column: &usize| {
            let name = &table.columns[*column].name;
            let nulls_are_equal = || {
                expression
                    .iter()
                    .any(|token| token.is("coalesce") || token.is("ifnull"))
                    || self.schema.may_have_equal_nulls(name)
            };
            self.columns[*column].is_dropped()
                || (self.columns[*column].only() == Some(&Transformer::Null {})
                    && !nulls_are_equal())
        };
        let has_primary = !table.primary.is_empty()
            && table.primary.len() < key.len()
            && table.primary.iter().all(|column| key.contains(column));
        match key
            .iter()
            .find(|column| !stays_unique(column) || blurred.contains(column))
        {
            Some(&column) if !has_primary && !key.iter().any(is_gone) => {
                let hint = "for a UNIQUE column, use `permute`, `hash` with at least 20 digits, or `fake` with `unique = true`";
                Err(Problem::new("the column is in a unique key, but its rule can give different values the same result", hint).at(table.label(column)))
            }
            _ => Ok(()),
        }
    }

    fn compile(
        self,
        name: &str,
        expression: &[Token],
        value: Option<usize>,
    ) -> Result<Option<Check>, Problem> {
        let changed = value.map_or_else(
            || self.changed(expression).pop(),
            |column| Some(column).filter(|_| !self.columns[column].is_kept()),
        );
        let Some(label) = changed.map(|column| self.table.label(column)) else {
            return Ok(None);
        };
        let condition = Condition::new(self.schema, self.table, expression, value);
        let condition = condition.map_err(|reason| {
            conflict(
                format!("cannot evaluate the CHECK constraint {name}: {reason}"),
                name,
            )
            .at(&label)
        })?;
        let check = Check {
            name: name.to_owned(),
            condition,
        };
        self.try_invented_values(&check)
            .map_err(|problem| problem.at(label))?;
        Ok(Some(check))
    }

    fn try_invented_values(self, check: &Check) -> Result<(), Problem> {
        let columns = check.condition.columns.iter().map(|&column| {
            let transformer = self.columns[column]
                .only()
                .filter(|transformer| transformer.has_own_form())?;
            // Checks of several columns often depend on which of them are NULL.
            let domain = &self.table.columns[column].domain;
            (domain.is_required || check.condition.columns.len() == 1)
                .then_some((transformer, domain))
        });
        let Some(columns) = columns.collect::<Option<Vec<_>>>() else {
            return Ok(());
        };
        let (keys, evaluator) = (&Keys::derive(&[0; 32]), Evaluator::new(self.schema.syntax));
        for trial in 0..TRIALS {
            let values = columns
                .iter()
                .enumerate()
                .map(|(position, (transformer, domain))| {
                    let text = if domain.kind == ColumnType::Uuid {
                        format!("{trial:08}-0000-0000-0000-{position:012}")
                    } else {
                        format!("{trial} {position}")
                    };
                    transformer.apply(
                        Some(Value::text(text)),
                        Context {
                            keys,
                            domain,
                            row: None,
                            identifiers: None,
                        },
                    )
                });
            check.test(
                &evaluator,
                values
                    .collect::<Result<Vec<_>, _>>()?
                    .iter()
                    .map(Option::as_ref),
            )?;
        }
        Ok(())
    }
}
