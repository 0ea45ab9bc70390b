//! Edits that take all objects of a kind out of a schema.

use std::{collections::BTreeSet, ops::Range};

use super::{Edit, Object, Schema, Statement};
use crate::sql::{Cursor, Token, TokenKind};

impl Schema {
    /// Returns the edits that remove what no changed copy may contain.
    pub fn common_edits(&self) -> Vec<Edit> {
        let shadows = self.tables.iter().filter(|table| table.is_shadow);
        let mut edits = self.drop_tables(&shadows.flat_map(|table| &table.names).collect());
        edits.extend(self.drop_accounts());
        edits.extend(self.drop_second_texts());
        edits
    }

    /// Returns the edits that remove all comments.
    #[must_use]
    pub fn drop_comments(&self) -> Vec<Edit> {
        let mut edits = Vec::new();
        for statement in self.statements() {
            if statement.is_comment() && !statement.starts_with("COMMENT ON EXTENSION") {
                edits.push(statement.removal());
            }
            if self.syntax.features().has_inline_definitions {
                edits.extend(comment_clauses(statement).into_iter().map(Edit::remove));
            }
            edits.extend(
                statement
                    .comments
                    .iter()
                    .map(|comment| Edit::new(comment.span.clone(), "/**/")),
            );
        }
        edits
    }

    /// Returns the edits that remove definers, and the passwords for other servers.
    #[must_use]
    fn drop_accounts(&self) -> Vec<Edit> {
        let mut edits = self.drop_statements(|one| one.starts_with("CREATE USER MAPPING"));
        edits.extend(
            self.statements()
                .iter()
                .filter_map(|one| one.definer.clone().map(Edit::remove)),
        );
        edits
    }

    /// Returns the edits that remove the exact texts with which an export repeats some statements. Other edits miss these.
    #[must_use]
    fn drop_second_texts(&self) -> Vec<Edit> {
        self.drop_statements(|one| one.starts_with("UPDATE"))
    }

    /// Returns the edits that remove tables, also virtual ones, with the triggers and views that name them.
    #[must_use]
    fn drop_tables(&self, names: &BTreeSet<&String>) -> Vec<Edit> {
        let lower_case = BTreeSet::from_iter(names.iter().map(|name| name.to_ascii_lowercase()));
        let mut edits = self.drop_statements(|one| match one.created(Object::Table) {
            Some(name) => names.contains(&name),
            None => {
                (one.creates(Object::Trigger) || one.creates(Object::View))
                    && !one.names().is_disjoint(&lower_case)
            }
        });
        let declared = names
            .iter()
            .filter_map(|name| self.virtual_tables.get(*name));
        edits.extend(declared.cloned().map(Edit::remove));
        edits
    }

    /// Returns all names in the triggers that name a table, in lower case.
    #[must_use]
    pub fn names_in_triggers_with(&self, table: &str) -> BTreeSet<String> {
        let triggers = (self.statements().iter()).filter(|one| one.creates(Object::Trigger));
        let names = triggers.map(Statement::names);
        let table = table.to_ascii_lowercase();
        names.filter(|all| all.contains(&table)).flatten().collect()
    }

    pub fn drop_statements(&self, is_dropped: impl Fn(&Statement) -> bool) -> Vec<Edit> {
        self.statements()
            .iter()
            .filter(|one| is_dropped(one))
            .map(Statement::removal)
            .collect()
    }
}

/// Returns the positions of the clauses `COMMENT 'text'` in a table, or before the body of a routine or an event.
pub(super) fn comment_clauses(statement: &Statement) -> Vec<Range<usize>> {
    let is_table =
        statement.starts_with("CREATE TABLE") || statement.starts_with("CREATE SEQUENCE");
    let begins_body = |token: &Token| {
        !is_table
            && ["BEGIN", "DO", "SELECT", "RETURN"]
                .iter()
                .any(|word| token.is(word))
    };
    let head = statement
        .tokens()
        .split(begins_body)
        .next()
        .unwrap_or_default();
    let clause = |at: usize| {
        let mut cursor = Cursor(&head[at..]);
        cursor.take("COMMENT").then_some(())?;
        // In code, this would be an assignment to a column.
        if is_table {
            cursor.take("=");
        }
        let text = cursor
            .next()
            .filter(|text| text.kind == TokenKind::Literal)?;
        Some(head[at].span.start..text.span.end)
    };
    (0..head.len()).filter_map(clause).collect()
}
