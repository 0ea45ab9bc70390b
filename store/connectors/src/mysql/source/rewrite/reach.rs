//! Reads from the code of triggers and routines where they can write. Triggers cannot run dynamic SQL, so the code names each table.

use std::collections::BTreeSet;

use tables::sql::{Cursor, Token};

use crate::mysql::{
    lexer::tokens,
    object::{Object, ObjectKind},
    source::Transaction,
};

const MODIFIERS: [&str; 5] = ["LOW_PRIORITY", "HIGH_PRIORITY", "DELAYED", "IGNORE", "INTO"];
/// Words after which the name of a statement begins none: `AFTER UPDATE`, `ON DUPLICATE KEY UPDATE`, `NEW.update`.
const LEADS: [&str; 6] = ["BEFORE", "AFTER", "OR", "FOR", "KEY", "."];
const JOINS: [&str; 3] = [",", "JOIN", "STRAIGHT_JOIN"];
/// Words that end a list of tables.
const ENDS: [&str; 5] = [";", "SET", "WHERE", "ORDER", "LIMIT"];

#[derive(Default)]
pub(super) struct Reach {
    pub(super) has_code: bool,
    pub(super) tables: BTreeSet<usize>,
    /// Names of views, of objects in other databases, and of code that the import cannot read.
    pub(super) unknown: BTreeSet<String>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Use {
    Write,
    Call,
    /// Any other name, which can be that of a function, or of a view that calls one.
    Mention,
}

impl Reach {
    pub(super) fn of(schema: &Transaction, changed: &[usize]) -> Self {
        let (mut reach, mut waiting) = (Self::default(), Vec::from_iter(&schema.objects));
        let mut mentioned = BTreeSet::new();
        loop {
            let can_run = |object: &mut &Object| match &object.table {
                Some(name) => tables_named(schema, name)
                    .any(|at| changed.contains(&at) || reach.tables.contains(&at)),
                None => {
                    object.kind != ObjectKind::Event
                        && mentioned.contains(&object.name.to_lowercase())
                }
            };
            let Some(object) = waiting.extract_if(.., can_run).next() else {
                return reach;
            };
            reach.has_code = true;
            reach
                .unknown
                .extend(is_obscure(object).then(|| object.to_string()));
            let own = format!("{}.", schema.description.source.name);
            for (usage, name) in uses(&tokens(&object.sql)) {
                let name = name.strip_prefix(&own).unwrap_or(&name).to_lowercase();
                let is_known = match usage {
                    Use::Write => {
                        reach.tables.extend(tables_named(schema, &name));
                        tables_named(schema, &name).next().is_some()
                    }
                    Use::Call => schema.objects.iter().any(|o| o.name.to_lowercase() == name),
                    Use::Mention => !schema
                        .unreadable
                        .iter()
                        .any(|title| title.to_lowercase().ends_with(&format!(" {name}"))),
                };
                reach.unknown.extend((!is_known).then(|| name.clone()));
                mentioned.insert(name);
            }
        }
    }
}

/// Ignores case, as some servers do.
fn tables_named(schema: &Transaction, name: &str) -> impl Iterator<Item = usize> {
    let (tables, name) = (&schema.description.tables, name.to_lowercase());
    (0..tables.len()).filter(move |&at| tables[at].name.to_lowercase() == name)
}

/// Returns true if the server may read other tokens than the lexer does.
fn is_obscure(Object { sql, context, .. }: &Object) -> bool {
    sql.contains("/*!")
        || sql.contains("/*M!")
        || (context.sql_mode.contains("NO_BACKSLASH_ESCAPES") && sql.contains('\\'))
}

fn uses(tokens: &[Token]) -> Vec<(Use, String)> {
    let (mut found, is_among) = (Vec::new(), |token: &Token, words: &[&str]| {
        words.iter().any(|word| token.is(word))
    });
    for at in 1..tokens.len() {
        let (token, mut rest) = (&tokens[at], Cursor(&tokens[at + 1..]));
        found.push((Use::Mention, token.text.clone()));
        match &tokens[at + 1..] {
            [dot, _, open, ..]
                if dot.is(".") && open.is("(") && !is_among(&tokens[at - 1], &MODIFIERS) =>
            {
                found.extend(name(&mut Cursor(&tokens[at..])).map(|name| (Use::Call, name)));
            }
            _ if is_among(&tokens[at - 1], &LEADS) => {}
            _ if token.is("CALL") => found.extend(name(&mut rest).map(|name| (Use::Call, name))),
            // Both words are also functions.
            [next, ..] if is_among(token, &["INSERT", "REPLACE"]) && !next.is("(") => {
                found.extend(name(&mut rest).map(|name| (Use::Write, name)));
            }
            _ if token.is("UPDATE") || (token.is("DELETE") && rest.find("FROM")) => {
                found.extend(joined(rest).into_iter().map(|name| (Use::Write, name)));
            }
            _ => {}
        }
    }
    found
}

/// Reads the tables of an `UPDATE` or a `DELETE`.
fn joined(mut cursor: Cursor<'_>) -> Vec<String> {
    let (mut names, mut is_table_next) = (Vec::new(), true);
    while !cursor.0.is_empty() && !ENDS.iter().any(|word| cursor.take(word)) {
        if std::mem::take(&mut is_table_next) {
            match cursor.group() {
                Some([first, ..]) if first.is("SELECT") || first.is("WITH") => {}
                Some(inner) => names.extend(joined(Cursor(inner))),
                None => names.extend(name(&mut cursor)),
            }
        } else if cursor.take("USING") {
            is_table_next = cursor.group().is_none();
        } else {
            let word = &cursor.skip()[0];
            is_table_next = JOINS.iter().any(|join| word.is(join));
        }
    }
    names
}

/// Reads a name that can have a database.
fn name(cursor: &mut Cursor<'_>) -> Option<String> {
    while MODIFIERS.iter().any(|word| cursor.take(word)) {}
    let first = &cursor.next()?.text;
    match cursor.take(".") {
        true => Some(format!("{first}.{}", cursor.next()?.text)),
        false => Some(first.clone()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_written_tables_and_called_routines() {
        for (body, expected) in [
            (
                "SET NEW.a = REPLACE(NEW.update, 'INSERT x', ''); SELECT 1 FROM a FOR UPDATE",
                "",
            ),
            (
                "INSERT IGNORE INTO d.a (x) SELECT 1 FROM b ON DUPLICATE KEY UPDATE x = 1",
                "d.a",
            ),
            (
                "UPDATE (a, `b` x) JOIN (SELECT 1 FROM c) y USING (k) SET p = 1, q = 2",
                "a b",
            ),
            (
                "DELETE x, y FROM a x JOIN b y ON x.k = y.k; DELETE FROM c ORDER BY p, q",
                "a b c",
            ),
            (
                "REPLACE a VALUES (d.f(1)); CALL p; DELETE FROM b USING c, b",
                "a d.f p b c b",
            ),
        ] {
            let all = uses(&tokens(&format!(
                "CREATE TRIGGER t AFTER UPDATE ON z FOR EACH ROW {body}"
            )));
            let names = all.iter().filter(|(usage, _)| *usage != Use::Mention);
            assert_eq!(
                Vec::from_iter(names.map(|(_, name)| &**name)).join(" "),
                expected
            );
        }
    }
}
