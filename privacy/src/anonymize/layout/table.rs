//! Drops columns of a table, or turns them into text.

use super::{
    Layout,
    copy::{becomes_text, is_dropped},
};
use crate::{
    Problem,
    anonymize::columns::ColumnRules,
    schema::{Cursor, Edit, Statement, Table},
};

impl Layout<'_> {
    /// Changes the SQL of a table.
    pub(crate) fn table(&mut self, table: &Table, rules: &[ColumnRules]) {
        for (position, (column, rules)) in table.columns.iter().zip(rules).enumerate() {
            let becomes_text = becomes_text(column, rules);
            if (becomes_text || rules.is_dropped())
                && self.schema.syntax.features().has_sql
                && let Err(reason) = self.redefine(table, position, becomes_text)
            {
                let (verb, hint) = if becomes_text {
                    (
                        "turn the column into text",
                        "use labels of the column's type",
                    )
                } else {
                    ("drop the column", "use the rule `null` or `replace`")
                };
                self.problems.push(Problem::new(
                    format!("cannot {verb}: {reason}"),
                    format!("{hint}; `drop-constraints` removes only checks, indexes and generated values"),
                ).in_column(table, position));
            }
        }
        self.end_columns(table, rules);
    }

    /// Checks that a column is left, and removes the comma after the last one.
    fn end_columns(&mut self, table: &Table, rules: &[ColumnRules]) {
        let is_dropped = |name: &String| is_dropped(table, rules, name);
        let mut kept = table
            .columns
            .iter()
            .filter(|column| !is_dropped(&column.name));
        if rules.iter().any(ColumnRules::is_dropped) && kept.all(|column| column.is_rowid) {
            self.problems.push(Problem::new(
                format!("the rules drop all columns of {}", table.name()),
                "add the table to `exclude`",
            ));
        }
        for definitions in table
            .names
            .iter()
            .filter_map(|name| self.schema.declarations.columns.get(name))
        {
            let last_kept = definitions
                .iter()
                .rfind(|definition| !is_dropped(&definition.name));
            let is_last = definitions.last().is_some_and(|last| last.comma.is_none());
            self.edits.extend(
                last_kept
                    .filter(|_| is_last)
                    .and_then(|definition| definition.comma.clone())
                    .map(Edit::remove),
            );
        }
    }

    /// Removes a column or makes it text, and removes its indexes. Fails with the reason why the schema needs it unchanged.
    fn redefine(&mut self, table: &Table, column: usize, becomes_text: bool) -> Result<(), String> {
        let (name, declarations) = (&table.columns[column].name, &self.schema.declarations);
        if table.primary.contains(&column)
            || declarations.inherits.iter().any(|(child, parents)| {
                parents
                    .iter()
                    .chain([child])
                    .any(|name| name == table.own_name())
            })
        {
            return Err("it is in the primary key, or its table uses inheritance".to_owned());
        }
        for owner in &table.names {
            let definition = declarations
                .column(owner, name)
                .ok_or("the table does not declare it")?;
            self.edits.push(Edit::new(
                definition.span.clone(),
                if becomes_text {
                    format!("{} text", self.schema.syntax.quote_name(name))
                } else {
                    String::new()
                },
            ));
            self.edits.extend(
                definition
                    .comma
                    .clone()
                    .filter(|_| !becomes_text)
                    .map(Edit::remove),
            );
            for statement in self.schema.script.mentioning(owner) {
                let mut uses = statement.tokens.iter().filter(|token| token.names(name));
                if uses.any(|token| !self.is_edited(&statement.span, token.span.start)) {
                    self.remove_use(statement, owner, name)?;
                }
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
        let mut cursor = Cursor(&statement.tokens);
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
                .tokens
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
}
