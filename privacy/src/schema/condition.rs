//! Evaluates conditions on single rows without their database: CHECK constraints, and `--where` for snapshots.

use tables::{
    rows::{Input, RowSyntax, Value},
    schema::{Fragment, Schema, Table},
    values::Type,
};

/// Condition on the values of one row.
#[derive(Clone, Debug)]
pub(crate) struct Condition {
    query: String,
    /// Positions of the columns that the condition reads.
    pub(crate) columns: Vec<usize>,
    types: Vec<Type>,
}

impl Condition {
    /// Compiles an expression. In the check of a domain, `VALUE` is the column `value`.
    ///
    /// # Errors
    /// Returns the reason why only the database can evaluate the expression.
    pub(crate) fn new(
        schema: &Schema,
        table: &Table,
        sql: &str,
        value: Option<usize>,
    ) -> Result<Self, String> {
        let columns = value.map_or_else(
            || schema.mentioned(table, &Fragment::parse(schema.syntax, sql)),
            |column| vec![column],
        );
        let types: Vec<Type> = columns
            .iter()
            .map(|&column| table.columns[column].domain.clone())
            .collect();
        let input = |&column: &usize| {
            let tables::schema::Column { name, domain, .. } = &table.columns[column];
            Input {
                name: value.map_or(name.as_str(), |_| "VALUE"),
                domain,
            }
        };
        let query = schema.compile(
            table.name().rsplit('.').next().unwrap_or_default(),
            sql,
            &Vec::from_iter(columns.iter().map(input)),
        )?;
        Ok(Self {
            query,
            columns,
            types,
        })
    }
}

pub(crate) struct Evaluator(Box<dyn tables::rows::Evaluator>);

impl Evaluator {
    pub(crate) fn new(syntax: RowSyntax) -> Self {
        Self(syntax.evaluator())
    }

    /// Returns the result for the values of [`Condition::columns`], or `None` for NULL.
    pub(crate) fn evaluate<'v>(
        &self,
        condition: &Condition,
        values: impl Iterator<Item = Option<&'v Value<'v>>>,
    ) -> Result<Option<bool>, String> {
        self.0
            .evaluate(&condition.query, &mut values.zip(&condition.types))
    }
}
