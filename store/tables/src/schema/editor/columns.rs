//! Drops columns, or turns them into text.

use super::Editor;
use crate::{
    schema::{ColumnDefinition, Edit, Statement},
    sql::{Cursor, TokenKind},
};

impl<'a> Editor<'a> {
    /// Removes a column with its indexes. [`Editor::end_table`] must follow.
    ///
    /// # Errors
    /// Returns the reason why the schema needs the column.
    pub fn drop_column(&mut self, table: &str, column: &str) -> Result<(), String> {
        let definition = self.definition(table, column)?;
        self.edits.push(Edit::remove(definition.span.clone()));
        self.apply(definition.comma.clone().map(Edit::remove));
        self.remove_uses(table, column)
    }

    /// Makes a column plain text, and removes its indexes.
    ///
    /// # Errors
    /// Returns the reason why the schema needs the column unchanged.
    pub fn make_text(&mut self, table: &str, column: &str) -> Result<(), String> {
        let span = self.definition(table, column)?.span.clone();
        let name = self.schema.syntax.quote_name(column);
        self.edits.push(Edit::new(span, format!("{name} text")));
        self.remove_uses(table, column)
    }

    /// Removes the comma after the last column that is left.
    pub fn end_table(&mut self, table: &str, is_dropped: impl Fn(&String) -> bool) {
        if let Some(columns) = self.schema.columns.get(table)
            && columns.last().is_some_and(|last| last.comma.is_none())
            && let Some(last) = columns.iter().rfind(|column| !is_dropped(&column.name))
        {
            self.apply(last.comma.clone().map(Edit::remove));
        }
    }

    fn definition(&self, table: &str, column: &str) -> Result<&'a ColumnDefinition, &'static str> {
        self.schema
            .column(table, column)
            .ok_or("the table does not declare it")
    }

    fn remove_uses(&mut self, table: &str, column: &str) -> Result<(), String> {
        for statement in self.schema.script.mentioning(table) {
            let mut uses = statement
                .tokens()
                .iter()
                .filter(|token| token.names(column));
            if uses.any(|token| !self.is_edited(&statement.span, token.span.start)) {
                self.remove_use(statement, table, column)?;
            }
        }
        Ok(())
    }

    /// Removes a statement that mentions a column and its table, if the copy can do without it.
    fn remove_use(
        &mut self,
        statement: &Statement,
        table: &str,
        column: &str,
    ) -> Result<(), String> {
        let mut cursor = statement.body.cursor();
        let is_own = |cursor: &mut Cursor<'_>| {
            cursor.take("ONLY");
            cursor
                .name()
                .is_some_and(|name| name.eq_ignore_ascii_case(table))
        };
        let beside = |name: String| match table.split_once('.') {
            Some((schema, _)) => format!("{schema}.{name}"),
            None => name,
        };
        if cursor.take("CREATE TABLE") {
            let is_inline = self.schema.syntax.features().has_inline_definitions;
            return if is_own(&mut cursor)
                && !(is_inline && self.remove_indexes(statement, table, column))
            {
                Err("a constraint or a generated column uses it".to_owned())
            } else {
                Ok(())
            };
        } else if cursor.take("CREATE INDEX") || cursor.take("CREATE UNIQUE INDEX") {
            let Some(index) = cursor
                .name()
                .filter(|_| cursor.take("ON") && is_own(&mut cursor))
            else {
                return Ok(());
            };
            self.remove_statements_about(&beside(index));
        } else if cursor.take("ALTER TABLE") {
            if !is_own(&mut cursor)
                || !cursor
                    .0
                    .iter()
                    .take_while(|token| !token.is("REFERENCES"))
                    .any(|token| token.names(column))
            {
                return Ok(());
            }
            if cursor.take("ADD CONSTRAINT") {
                self.remove_statements_about(&beside(cursor.name().unwrap_or_default()));
            } else if cursor.find("IDENTITY") {
                return Err("it is an identity column".to_owned());
            }
        } else if !cursor.take("COMMENT") {
            let start: Vec<&str> = statement
                .tokens()
                .iter()
                .take_while(|token| !["AS", "(", "ON"].iter().any(|word| token.is(word)))
                .take(6)
                .map(|token| token.text.as_str())
                .collect();
            return Err(format!("{} uses it", start.join(" ").replace(" . ", ".")));
        }
        self.edits.push(Edit::remove(statement.span.clone()));
        Ok(())
    }

    /// Removes the indexes of a column from the statement of its table. Returns false if anything else in it needs the column.
    fn remove_indexes(&mut self, statement: &Statement, table: &str, column: &str) -> bool {
        let schema = self.schema;
        let indexes = schema.indexes.get(table).map_or(&[][..], Vec::as_slice);
        let own = indexes.iter().filter(|index| index.parts.mentions(column));
        self.edits
            .extend(own.map(|index| Edit::remove(index.span.clone())));
        let partitions = schema.partitions.get(table);
        let mut body = statement.tokens().iter().skip_while(|token| !token.is("("));
        !body.any(|token| {
            let at = token.span.start;
            // Only the key of partitions can have a name without quotes.
            let is_name = token.kind == TokenKind::QuotedName
                || partitions.is_some_and(|all| all.removal.span.contains(&at));
            is_name
                && token.names(column)
                && !indexes.iter().any(|index| index.span.contains(&at))
                && !self.is_edited(&statement.span, at)
        })
    }
}
