//! Evaluates conditions on single rows without their database: CHECK constraints, and `--where` for snapshots.

use tables::{
    rows::{Input, RowSyntax, Value},
    sql::{Token, TokenKind},
};

use super::{ColumnType, Schema, Table, truth};

/// Condition on the values of one row.
#[derive(Clone, Debug)]
pub(crate) struct Condition {
    query: String,
    /// Positions of the columns that the condition reads.
    pub(crate) columns: Vec<usize>,
    types: Vec<ColumnType>,
}

impl Condition {
    /// Compiles an expression. In the check of a domain, `VALUE` is the column `value`.
    ///
    /// # Errors
    /// Returns the reason why only the database can evaluate the expression.
    pub(crate) fn new(
        schema: &Schema,
        table: &Table,
        expression: &[Token],
        value: Option<usize>,
    ) -> Result<Self, String> {
        let columns = value.map_or_else(
            || schema.mentioned(table, expression),
            |column| vec![column],
        );
        let types: Vec<ColumnType> = columns
            .iter()
            .map(|&column| table.columns[column].domain.kind.clone())
            .collect();
        if expression
            .iter()
            .any(|token| token.is("select") || token.is("values"))
        {
            return Err("it contains a query".to_owned());
        }
        let input = |&column: &usize| {
            let super::Column { name, domain, .. } = &table.columns[column];
            Input {
                name: value.map_or(name.as_str(), |_| "VALUE"),
                kind: &domain.kind,
                ignores_case: domain.ignores_case,
                ignores_padding: domain.ignores_padding,
            }
        };
        let query = schema.syntax.evaluator().compile(
            table.name().rsplit('.').next().unwrap_or_default(),
            &with_numeric_truths(table, expression),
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

/// Replaces the literal in comparisons such as `is_staff = 't'`. The evaluator passes truth values as numbers.
fn with_numeric_truths(table: &Table, expression: &[Token]) -> Vec<Token> {
    let is_boolean = |token: &Token| {
        let mut columns = table.columns.iter();
        columns.any(|column| column.domain.kind == ColumnType::Boolean && token.names(&column.name))
    };
    let is_operand = |token: &&Token| !["=", "<", ">", "!"].iter().any(|sign| token.is(sign));
    let mut tokens = expression.to_vec();
    for (at, token) in tokens.iter_mut().enumerate() {
        if token.kind == TokenKind::Literal
            && let Some(value) = truth(&token.text)
            && let before = expression[..at].iter().rfind(is_operand)
            && let after = expression[at + 1..].iter().find(is_operand)
            && before.into_iter().chain(after).any(is_boolean)
        {
            (token.kind, token.text) = (TokenKind::Word, u8::from(value).to_string());
        }
    }
    tokens
}
