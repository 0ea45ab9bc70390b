//! Drops columns together with all that uses them.

use std::collections::{BTreeMap, BTreeSet};

use super::Editor;
use crate::{
    schema::{Edit, Object, Statement},
    sql::{Change, ClauseKind, Definition, Element, Token, span},
};

/// Names of columns, by the name of their table.
type ColumnNames = BTreeMap<String, BTreeSet<String>>;

impl Editor<'_> {
    /// Removes columns, and the constraints, indexes and code that use them.
    ///
    /// The caller adds the generated columns that need them, and names no identity column and no part of a primary key.
    pub fn drop_with_uses(&mut self, dropped: &ColumnNames) {
        let schema = self.schema;
        let dropped = Dropped(dropped);
        let mut removed = BTreeSet::new();

        // Objects come after those that they need.
        for statement in schema.statements() {
            let definition = schema.syntax.parse(statement.tokens());
            if let Definition::Table(table) = definition {
                let elements = table.elements().unwrap_or_default();
                self.drop_elements(&dropped, &table.name.plain(), &elements);
                continue;
            }

            let mentions = schema.mentions(statement);
            if dropped.is_used_by(statement, definition)
                || mentions.needs.iter().any(|name| removed.contains(name))
            {
                self.edits.push(statement.removal());
                removed.extend(mentions.defines);
            }
        }
    }

    fn drop_elements(&mut self, dropped: &Dropped<'_>, table: &str, elements: &[Element<'_>]) {
        let is_gone = |element: &Element<'_>| match element.name {
            Some(name) if element.column().is_some() => dropped.is_in(table, [name]),
            _ => dropped.is_in_constraint(table, *element),
        };
        let last_kept = elements.iter().rposition(|element| !is_gone(element));

        for (position, element) in elements.iter().enumerate() {
            if is_gone(element) || Some(position) == last_kept {
                self.apply(element.comma.map(|comma| Edit::remove(comma.span.clone())));
            }
            if is_gone(element) {
                self.edits.push(Edit::remove(span(element.tokens)));
                continue;
            }

            for clause in element.clauses() {
                if dropped.is_in_clause(table, &clause.kind) {
                    // The name of the constraint can stand before the clause, so it needs a successor.
                    self.edits
                        .push(Edit::new(span(clause.tokens), "CHECK (1 = 1)"));
                }
            }
        }
    }
}

struct Dropped<'a>(&'a ColumnNames);

impl Dropped<'_> {
    /// Returns true if one of the tokens names a dropped column of a table.
    fn is_in<'t>(&self, table: &str, tokens: impl IntoIterator<Item = &'t Token>) -> bool {
        let mut tables = self.0.iter();
        let own = self.0.get(table).or_else(|| {
            let found = tables.find(|(name, _)| name.eq_ignore_ascii_case(table));
            found.map(|(_, columns)| columns)
        });
        own.is_some_and(|columns| {
            let mut tokens = tokens.into_iter();
            tokens.any(|token| columns.iter().any(|column| token.names(column)))
        })
    }

    fn is_in_constraint(&self, table: &str, constraint: Element<'_>) -> bool {
        let own = constraint.body.iter();
        self.is_in(table, own.take_while(|token| !token.is("REFERENCES")))
            || constraint
                .clauses()
                .any(|clause| self.is_in_clause(table, &clause.kind))
    }

    fn is_in_clause(&self, table: &str, clause: &ClauseKind<'_>) -> bool {
        match clause {
            ClauseKind::Check(condition) => self.is_in(table, *condition),
            ClauseKind::Foreign(reference) => {
                let target = reference.target.iter().flat_map(|key| key.tokens);
                self.is_in(&reference.table.plain(), target)
            }
            _ => false,
        }
    }

    fn is_used_by(&self, statement: &Statement, definition: Definition<'_>) -> bool {
        match definition {
            Definition::Change { table, change } => match change {
                Change::Add(constraint) => self.is_in_constraint(&table.plain(), constraint),
                Change::Attach { .. } => false,
                Change::SetDefault { column, .. }
                | Change::SetNotNull { column }
                | Change::AddIdentity { column, .. } => {
                    let columns = self.0.get(&table.plain());
                    columns.is_some_and(|columns| columns.contains(column))
                }
            },
            Definition::Index(index) => {
                let definition = statement.tokens().iter();
                self.is_in(
                    &index.table.plain(),
                    definition.skip_while(|token| !token.is("(")),
                )
            }
            Definition::SequenceOwner { table, column, .. } => self.is_in(&table.plain(), [column]),
            // Only the engine knows whose column a name in code is, so naming the table and the column is enough.
            Definition::Opaque if !statement.creates(Object::Table) => self.0.keys().any(|table| {
                let short = table.rsplit('.').next().unwrap_or(table);
                statement.body.mentions(short) && self.is_in(table, statement.tokens())
            }),
            _ => false,
        }
    }
}
