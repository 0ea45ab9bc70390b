//! Checks the rules of a table against its types and constraints, without reading a row.

use std::borrow::Cow;

use tables::{
    rows::Value,
    schema::{Condition, Constraint, ConstraintKind, Fragment, Schema, Table, Usage},
    values::{Type, TypeKind},
};

use super::{
    check::{Check, Test, conflict},
    columns::ColumnRules,
    unique::Unique,
};
use crate::transform::{Context, Keys, Transformer};
use owners::Problem;

/// Number of invented values with which a CHECK is tried.
const TRIALS: u32 = 64;

/// Object that a constraint belongs to.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Owner {
    Table,
    /// A materialised view that reads the table.
    View,
    /// The domain of a column.
    Type(usize),
    /// The domain of the elements of an array.
    ElementType(usize),
}

/// A table with the rules of its columns.
#[derive(Clone, Copy)]
pub(crate) struct RuledTable<'a> {
    pub(crate) schema: &'a Schema,
    pub(crate) table: &'a Table,
    pub(crate) columns: &'a [ColumnRules],
}

impl RuledTable<'_> {
    /// Returns the checks that depend on the values. `is_dropped` is true for the constraints that the copy does not have.
    pub(super) fn check_without(
        self,
        is_dropped: &dyn Fn(&Constraint) -> bool,
        problems: &mut Vec<Problem>,
    ) -> Vec<Check> {
        let (schema, table) = (self.schema, self.table);
        let own = schema.constraints(table).map(|one| (one, Owner::Table));
        let of_views = schema.indexes_of_views(table).map(|one| (one, Owner::View));
        let mut constraints: Vec<(&Constraint, Owner)> = own.chain(of_views).collect();
        let mut results = Vec::new();
        for (position, (column, rules)) in table.columns.iter().zip(self.columns).enumerate() {
            for transformer in rules.transformers() {
                let checked = transformer
                    .check_type(&column.domain)
                    .and_then(|()| self.check_person(transformer))
                    .map_err(|problem| problem.in_column(table, position));
                problems.extend(checked.err());
            }
            let by_element = |transformer| matches!(transformer, &Transformer::Elements(_));
            let element = column.domain.element.as_deref();
            let element = element.filter(|_| rules.transformers().any(by_element));
            let whole = Some(&column.domain).filter(|_| !rules.is_dropped());
            for (domain, owner) in [
                (whole, Owner::Type(position)),
                (element, Owner::ElementType(position)),
            ] {
                let names = domain.into_iter().flat_map(|domain| &domain.named);
                let of_type = names.filter_map(|name| schema.constraints.get(name));
                constraints.extend(of_type.flatten().map(|constraint| (constraint, owner)));
            }
        }
        let keys = &table.description.keys;
        for names in keys.unique.iter().chain([&keys.primary]) {
            results.push(self.check_unique(Unique {
                name: &format!("({})", names.join(", ")),
                expression: &Fragment::of_columns(schema.syntax, names),
                condition: &Fragment::default(),
                is_own: true,
            }));
        }
        results.extend(self.prefix_checks().map(|check| Ok(Some(check))));
        constraints
            .retain(|(constraint, _)| constraint.removal.is_none() || !is_dropped(constraint));
        let constraints = constraints.into_iter();
        results.extend(constraints.map(|(one, owner)| self.check_constraint(one, owner)));
        let results = results.into_iter();
        results
            .filter_map(|result| result.map_err(|problem| problems.push(problem)).ok()?)
            .collect()
    }

    fn check_person(self, transformer: &Transformer) -> Result<(), Problem> {
        transformer
            .with_inner()
            .into_iter()
            .try_for_each(|transformer| match transformer {
                Transformer::ShiftDate(shift) => shift
                    .person
                    .iter()
                    .try_for_each(|name| self.table.column(name).map(drop).map_err(Problem::from)),
                _ => Ok(()),
            })
    }

    pub(super) fn changed(self, expression: &Fragment) -> Vec<usize> {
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
        owner: Owner,
    ) -> Result<Option<Check>, Problem> {
        let cannot_tell = |column: usize| {
            conflict(format!("cannot tell if new values suit {name}"), name)
                .in_column(self.table, column)
        };
        let refused = match kind {
            ConstraintKind::Check => return self.compile(name, expression, owner),
            ConstraintKind::Unique { condition } => {
                let unique = Unique {
                    name,
                    expression,
                    condition,
                    is_own: owner == Owner::Table,
                };
                return self.check_unique(unique).map_err(|mut problem| {
                    if problem.origin.constraint.replace(name.clone()).is_none() {
                        problem.hint += &format!("; `drop-constraints` can remove {name} if it is an index on expressions, or a partial one");
                    }
                    problem
                });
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
                let is_partly_null = |column: &&usize| {
                    (self.columns[**column].transformers()).any(Transformer::removes_values)
                };
                let null = nulls.first().or(others.iter().find(is_partly_null));
                others.first().and(null).copied()
            }
            ConstraintKind::Exclusion => {
                let mut changed = self.changed(expression).into_iter();
                self.unsafe_column(expression, Usage::Equality, Transformer::is_unique)
                    .or(changed.find(|&column| self.columns[column].has_branches()))
            }
            ConstraintKind::Partitioning => match self.changed(expression).first() {
                Some(&column) => {
                    return Err(Problem::new(
                        "new values may belong to no partition",
                        "keep the columns by which a table is partitioned",
                    )
                    .in_column(self.table, column));
                }
                None => None,
            },
        };
        refused.map_or(Ok(None), |column| Err(cannot_tell(column)))
    }

    /// Returns a changed column that the expression uses in another way, or whose rule is not accepted.
    pub(super) fn unsafe_column(
        self,
        expression: &Fragment,
        usage: Usage,
        accepts: fn(&Transformer) -> bool,
    ) -> Option<usize> {
        self.changed(expression).into_iter().find(|&column| {
            let name = &self.table.columns[column].name;
            let is_simple = expression.uses_only(name, usage);
            !(is_simple && self.columns[column].transformers().all(accepts))
        })
    }

    fn breaks_computation(
        self,
        column: usize,
        expression: &Fragment,
        is_required: bool,
        has_length: bool,
    ) -> bool {
        let domain = &self.table.columns[column].domain;
        self.columns[column].transformers().any(|transformer| {
            let is_json =
                domain.kind == TypeKind::Json || matches!(transformer, Transformer::Json(_));
            let keeps_length = matches!(
                transformer,
                Transformer::Permute { .. }
                    | Transformer::Partial { .. }
                    | Transformer::Redact { .. }
            );
            match transformer.removes_values() {
                true => is_required,
                false => {
                    (has_length && !keeps_length)
                        || (is_required && is_json)
                        || expression.can_fail(domain.is_text(), is_json)
                }
            }
        })
    }

    fn compile(
        self,
        name: &str,
        expression: &Fragment,
        owner: Owner,
    ) -> Result<Option<Check>, Problem> {
        let value = match owner {
            Owner::Table | Owner::View => None,
            Owner::Type(column) | Owner::ElementType(column) => Some(column),
        };
        let changed = value.map_or_else(
            || self.changed(expression).pop(),
            |column| Some(column).filter(|_| !self.columns[column].is_kept()),
        );
        let Some(changed) = changed else {
            return Ok(None);
        };
        let mut table = Cow::Borrowed(self.table);
        if let Owner::ElementType(column) = owner
            && let Some(element) = &self.table.columns[column].domain.element
        {
            table.to_mut().columns[column].domain = Type::clone(element);
        }
        let condition =
            Condition::constraint(self.schema, &table, self.schema.text(expression), value);
        let condition = condition.map_err(|reason| {
            conflict(
                format!("cannot evaluate the CHECK constraint {name}: {reason}"),
                name,
            )
            .in_column(self.table, changed)
        })?;
        let columns = condition.columns.clone();
        let check = Check {
            name: name.to_owned(),
            test: match owner {
                Owner::ElementType(_) => Test::Elements(condition),
                _ => Test::Row(condition),
            },
        };
        self.try_invented_values(&check, &columns)
            .map_err(|problem| problem.in_column(self.table, changed))?;
        Ok(Some(check))
    }

    fn try_invented_values(self, check: &Check, columns: &[usize]) -> Result<(), Problem> {
        let tried = columns.iter().map(|&column| {
            // A column with `keep-empty` may have only empty texts.
            let rules = &self.columns[column];
            let transformer = rules.only().filter(|transformer| {
                transformer.has_own_form() && !rules.rules().any(|rule| rule.keeps_empty)
            })?;
            // Checks of several columns often depend on which of them are NULL.
            let domain = &self.table.columns[column].domain;
            (domain.is_required || columns.len() == 1).then_some((column, transformer, domain))
        });
        let Some(tried) = tried.collect::<Option<Vec<_>>>() else {
            return Ok(());
        };
        let keys = &Keys::derive(&[0; 32]);
        let mut row = vec![None; self.columns.len()];
        for trial in 0..TRIALS {
            for (position, &(column, transformer, domain)) in tried.iter().enumerate() {
                let text = if domain.kind == TypeKind::Uuid {
                    format!("{trial:08}-0000-0000-0000-{position:012}")
                } else {
                    format!("{trial} {position}")
                };
                let context = Context {
                    keys,
                    domain,
                    row: None,
                    identifiers: None,
                };
                row[column] = transformer.apply(Some(Value::text(text)), context)?;
            }
            check.test(&row)?;
        }
        Ok(())
    }
}
