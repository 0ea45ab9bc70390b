//! Finds the materialised views that can still show the old rows of a table.

use std::collections::BTreeSet;

use super::{Schema, Statement};
use crate::sql::{Cursor, Token, TokenKind};

/// Materialised view.
#[derive(Clone, Debug)]
pub struct View {
    pub name: String,
    /// Name of its schema, and its own.
    pub path: [String; 2],
}

/// View or function.
struct Reader<'a> {
    name: String,
    /// Names with a schema in its definition. `pg_dump` writes all tables, views and functions so.
    reads: BTreeSet<String>,
    /// Text of a function, in lower case.
    body: String,
    /// The statement after its first keywords, if it creates a materialised view.
    materialized: Option<&'a [Token]>,
}

impl Schema {
    /// Returns the filled views that read some tables or views, also through other views and functions, and those that are named
    /// themselves. Each comes after those that it reads.
    pub fn stale_views(&self, changed: BTreeSet<String>) -> Vec<View> {
        let statements = self.statements();
        let filled = statements.iter().filter_map(|statement| {
            let mut cursor = statement.body.cursor();
            cursor
                .take("REFRESH MATERIALIZED VIEW")
                .then(|| cursor.name())?
        });
        let filled: BTreeSet<String> = filled.collect();
        if filled.is_empty() {
            return Vec::new();
        }
        let mut clean: Vec<Reader<'_>> = statements.iter().filter_map(Reader::of).collect();
        let (mut pending, mut stale) = (Vec::from_iter(changed), Vec::new());
        while let Some(name) = pending.pop() {
            for reader in clean.extract_if(.., |reader| reader.name == name || reader.uses(&name)) {
                pending.push(reader.name.clone());
                stale.push(reader);
            }
        }
        let mut views = Vec::new();
        while !stale.is_empty() {
            let is_ready = |reader: &Reader<'_>| {
                stale
                    .iter()
                    .all(|other| other.name == reader.name || !reader.uses(&other.name))
            };
            // Functions can form a cycle.
            let reader = stale.remove(stale.iter().position(is_ready).unwrap_or(0));
            if let Some([space, _, name, ..]) = reader
                .materialized
                .filter(|_| filled.contains(&reader.name))
            {
                views.push(View {
                    name: reader.name,
                    path: [space.text.clone(), name.text.clone()],
                });
            }
        }
        views
    }
}

impl<'a> Reader<'a> {
    fn of(statement: &'a Statement) -> Option<Self> {
        let mut cursor = statement.body.cursor();
        cursor.take("CREATE").then_some(())?;
        cursor.take("OR REPLACE");
        let materialized = cursor.take("MATERIALIZED VIEW").then_some(cursor.0);
        let is_function = cursor.take("FUNCTION");
        (materialized.is_some() || is_function || cursor.take("VIEW")).then_some(())?;
        let name = cursor.name()?;
        let qualified = cursor.0.windows(3).filter(|tokens| tokens[1].is("."));
        let texts = cursor
            .0
            .iter()
            .filter(|token| is_function && token.kind == TokenKind::Literal);
        Some(Self {
            name,
            reads: qualified
                .filter_map(|tokens| Cursor(tokens).name())
                .collect(),
            body: texts.map(|token| token.text.to_lowercase() + " ").collect(),
            materialized,
        })
    }

    fn uses(&self, name: &str) -> bool {
        let short = name.rsplit('.').next().unwrap_or(name).to_lowercase();
        let is_letter = |c: char| c.is_alphanumeric() || c == '_';
        let is_word = |(at, _): (usize, &str)| {
            !self.body[..at].ends_with(is_letter)
                && !self.body[at + short.len()..].starts_with(is_letter)
        };
        self.reads.contains(name) || self.body.match_indices(&short).any(is_word)
    }
}
