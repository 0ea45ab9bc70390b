//! Changes the labels and the indexes that are part of the statement of their table.

use tables::sql::{Token, TokenKind, literal};

use super::{Layout, numbered_value};
use crate::{
    Problem,
    schema::{Constraint, Cursor, Edit, Statement},
};

impl Layout<'_> {
    /// Numbers the labels of the column `TABLE.COLUMN`.
    pub(super) fn number_column_labels(&mut self, name: &str, dropped: &[&Constraint]) {
        match self.label_edits(name, dropped) {
            Some(edits) => self.edits.extend(edits),
            None => self.problems.push(
                Problem::new(
                    format!(
                        "cannot rename the labels of {name}: an expression or a view uses them"
                    ),
                    "keep these labels",
                )
                .about(|origin| origin.enumeration = Some(name.to_owned())),
            ),
        }
    }

    /// Returns `None` if other SQL needs the labels. A constant has no type that would show whether it is one.
    fn label_edits(&self, name: &str, dropped: &[&Constraint]) -> Option<Vec<Edit>> {
        let schema = self.schema;
        let (table, position) = schema.columns_named(name).pop()?;
        let column = &table.columns[position];
        let uses_label = |tokens: &[Token]| {
            let is_label = |token: &Token| {
                token.kind == TokenKind::Literal && column.domain.labels().contains(&token.text)
            };
            tokens.iter().any(|token| token.names(&column.name)) && tokens.iter().any(is_label)
        };
        let stays = |one: &&Constraint| !dropped.iter().any(|other| std::ptr::eq(*one, *other));
        let mut statements = schema.script.mentioning(table.own_name());
        if schema
            .constraints(table)
            .filter(stays)
            .any(|one| uses_label(&one.expression))
            || statements.any(|one| !one.starts_with("CREATE TABLE") && uses_label(&one.tokens))
        {
            return None;
        }
        let mut definition = Cursor(
            &schema
                .declarations
                .column(table.own_name(), &column.name)?
                .tokens,
        );
        definition.find("DEFAULT");
        let default = definition
            .skip()
            .iter()
            .filter(|token| token.kind == TokenKind::Literal);
        let tokens = schema.declarations.enums[name].iter().chain(default);
        tokens
            .map(|token| {
                let new = numbered_value(&token.text, &column.domain)?;
                Some(Edit::new(token.span.clone(), literal(&new)))
            })
            .collect()
    }

    /// Removes the indexes of a column from the statement of its table. Returns false if anything else in it needs the column.
    pub(super) fn remove_indexes(
        &mut self,
        statement: &Statement,
        table: &str,
        column: &str,
    ) -> bool {
        let declarations = &self.schema.declarations;
        let indexes = declarations
            .indexes
            .get(table)
            .map_or(&[][..], Vec::as_slice);
        let own = indexes
            .iter()
            .filter(|index| index.parts.iter().any(|token| token.names(column)));
        self.edits
            .extend(own.map(|index| Edit::remove(index.span.clone())));
        let partitions = declarations.partitions.get(table);
        let mut body = statement.tokens.iter().skip_while(|token| !token.is("("));
        !body.any(|token| {
            let at = token.span.start;
            // Only the key of partitions can have a name without quotes.
            let is_name = token.kind == TokenKind::QuotedName
                || partitions.is_some_and(|all| all.span.contains(&at));
            is_name
                && token.names(column)
                && !indexes.iter().any(|index| index.span.contains(&at))
                && !self.is_edited(&statement.span, at)
        })
    }
}
