//! Conditions on single rows: CHECK constraints, `when`, and `--where` for snapshots.

use std::{fmt, sync::Arc};

use super::{Fragment, Schema, Table};
use crate::{
    rows::{Failure, Input, Predicate, Query, Role, Value},
    values::Type,
};

#[derive(Clone)]
pub struct Condition {
    /// Positions of the columns that the condition reads.
    pub columns: Vec<usize>,
    predicate: Arc<dyn Predicate>,
}

impl Condition {
    /// Compiles a user's choice of rows, or returns the reason why only the database can evaluate it.
    pub fn selection(schema: &Schema, table: &Table, sql: &str) -> Result<Self, String> {
        Self::new(schema, table, sql, None, Role::Selection, None)
    }

    /// Compiles the formula of a generated column with the type `result`.
    pub(super) fn formula(
        schema: &Schema,
        table: &Table,
        sql: &str,
        result: &Type,
    ) -> Result<Self, String> {
        Self::new(schema, table, sql, None, Role::Selection, Some(result))
    }

    /// Compiles a condition of the schema. In the check of a domain, `VALUE` is the column `value`.
    pub fn constraint(
        schema: &Schema,
        table: &Table,
        sql: &str,
        value: Option<usize>,
    ) -> Result<Self, String> {
        Self::new(schema, table, sql, value, Role::Constraint, None)
    }

    /// Returns the result for the values of [`Condition::columns`], or `None` for NULL.
    pub fn evaluate<'v>(
        &self,
        values: impl Iterator<Item = Option<&'v Value<'v>>>,
    ) -> Result<Option<bool>, Failure> {
        self.predicate.test(&Vec::from_iter(values))
    }

    /// Returns the value of a formula for a row.
    pub(super) fn compute(
        &self,
        row: &[Option<Value<'_>>],
    ) -> Result<Option<Value<'static>>, Failure> {
        let values: Vec<_> = self
            .columns
            .iter()
            .map(|column| row[*column].as_ref())
            .collect();
        self.predicate.compute(&values)
    }

    fn new(
        schema: &Schema,
        table: &Table,
        sql: &str,
        value: Option<usize>,
        role: Role,
        result: Option<&Type>,
    ) -> Result<Self, String> {
        let fragment = Fragment::parse(schema.syntax, sql);
        if fragment.has_any(&["select", "values"]) {
            return Err("it contains a query".to_owned());
        }
        if !schema
            .syntax
            .significant(&format!("{sql}\n;"))
            .last()
            .is_some_and(|last| last.is(";"))
        {
            return Err("it is incomplete: a quote or a comment has no end".to_owned());
        }
        let columns =
            value.map_or_else(|| schema.mentioned(table, &fragment), |column| vec![column]);
        let input = |&position: &usize| {
            let column = &table.columns[position];
            let own = table
                .description
                .row_columns()
                .nth(position)
                .and_then(|column| column.collation.as_deref());
            let inherited = || {
                column
                    .domain
                    .named
                    .iter()
                    .find_map(|name| schema.domains.get(name)?.collation.as_deref())
            };
            Input {
                name: value.map_or(column.name.as_str(), |_| "VALUE"),
                domain: &column.domain,
                collation: own.or_else(inherited),
            }
        };
        let predicate = schema.syntax.compile(&Query {
            table: table.name().rsplit('.').next().unwrap_or_default(),
            condition: sql,
            inputs: &Vec::from_iter(columns.iter().map(input)),
            collation: schema.collation.as_deref(),
            role,
            result,
        })?;
        Ok(Self { columns, predicate })
    }
}

impl fmt::Debug for Condition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Condition")
            .field("columns", &self.columns)
            .finish_non_exhaustive()
    }
}
