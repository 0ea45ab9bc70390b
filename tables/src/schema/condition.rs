//! Prepares conditions for the evaluator of their engine.

use super::Schema;
use crate::{
    rows::Input,
    sql::Token,
    values::{TypeKind, truth},
};

impl Schema {
    /// Returns the query with which [`crate::rows::Evaluator`] tests a condition on a row of `table`.
    ///
    /// # Errors
    /// Returns the reason why only the database can evaluate the condition.
    pub fn compile(
        &self,
        table: &str,
        condition: &str,
        inputs: &[Input<'_>],
    ) -> Result<String, String> {
        let tokens = self.syntax.significant(condition);
        if tokens
            .iter()
            .any(|token| token.is_any(&["select", "values"]))
        {
            return Err("it contains a query".to_owned());
        }
        self.syntax.evaluator().compile(
            table,
            &with_numeric_truths(condition, &tokens, inputs),
            inputs,
        )
    }
}

/// Replaces the literal in comparisons such as `is_staff = 't'`. The evaluator passes truth values as numbers.
fn with_numeric_truths(condition: &str, tokens: &[Token], inputs: &[Input<'_>]) -> String {
    let is_boolean = |token: &Token| {
        inputs
            .iter()
            .any(|column| column.domain.kind == TypeKind::Boolean && token.names(column.name))
    };
    let is_operand = |token: &&Token| !token.is_any(&["=", "<", ">", "!"]);
    let mut sql = String::new();
    let mut copied = 0;
    for (at, token) in tokens.iter().enumerate() {
        if token.is_literal()
            && let Some(value) = truth(&token.text)
            && let before = tokens[..at].iter().rfind(is_operand)
            && let after = tokens[at + 1..].iter().find(is_operand)
            && before.into_iter().chain(after).any(is_boolean)
        {
            sql.extend([
                &condition[copied..token.span.start],
                if value { " 1 " } else { " 0 " },
            ]);
            copied = token.span.end;
        }
    }
    sql + &condition[copied..]
}
