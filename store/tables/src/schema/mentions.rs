//! Names that a statement defines and uses.

use std::collections::BTreeSet;

use super::{Object, Schema, Statement, sequence_calls::sequence_of_call};
use crate::sql::{Cursor, Token, TokenKind};

/// Keywords before the name of an object that has no schema of its own.
const LOCAL_KINDS: [&str; 5] = ["TRIGGER", "POLICY", "RULE", "CONSTRAINT", "EXTENSION"];

#[derive(Debug, Default)]
pub struct Mentions {
    /// Schema of the object that the statement is about.
    pub home: Option<String>,
    /// The first name with a schema: the object, or the table that it belongs to.
    pub subject: Option<String>,
    pub defines: Vec<String>,
    /// Objects without which the statement fails.
    pub needs: Vec<String>,
}

impl Schema {
    #[must_use]
    pub fn mentions(&self, statement: &Statement) -> Mentions {
        if self.syntax.features().has_schemas {
            Mentions::of(statement)
        } else {
            let mut found = Mentions::without_schemas(statement);
            if !self.syntax.features().is_strict
                && statement.is_creation()
                && !statement.defines_columns()
            {
                // SQLite also takes a text for the name of a table.
                let quoted = statement
                    .tokens()
                    .windows(2)
                    .filter(|pair| pair[1].is_literal() && !pair[0].is("="));
                found
                    .needs
                    .extend(quoted.map(|pair| pair[1].text.to_ascii_lowercase()));
            }
            found
        }
    }

    /// Iterates over the functions of triggers. Each has its namespace, and the names that come before a dot in it.
    pub fn trigger_functions(&self) -> impl Iterator<Item = (&str, Vec<&str>)> {
        self.statements().iter().filter_map(|statement| {
            let mut rest = statement.after(Object::Function)?;
            let home = rest.next().filter(|_| rest.find("RETURNS trigger"))?;
            let starts = self.script.text[statement.span.clone()].rsplit('.').skip(1);
            let is_gap = |letter: char| !letter.is_alphanumeric() && letter != '_';
            Some((
                home.text.as_str(),
                starts
                    .filter_map(|start| start.rsplit(is_gap).next())
                    .collect(),
            ))
        })
    }
}

impl Statement {
    /// Iterates over the names in texts that may be SQL, such as the body of a function.
    pub fn names_in_texts(&self) -> impl Iterator<Item = Word> {
        self.body.texts().flat_map(words)
    }

    /// Returns those of some schemas that the statement names before a dot, also in a string, or has in its search path.
    pub fn used_schemas(&self, schemas: &BTreeSet<&str>) -> Vec<String> {
        let tokens = self.tokens();
        let mut found = Vec::new();
        let has_path = tokens.iter().any(|token| token.is("search_path"));
        for (at, token) in tokens.iter().enumerate() {
            if has_path || tokens.get(at + 1).is_some_and(|next| next.is(".")) {
                found.push(token.text.clone());
            }
            if token.kind == TokenKind::Literal {
                let words = words(&token.text);
                let pairs = words.iter().zip(words.iter().skip(1));
                found.extend(
                    pairs
                        .filter(|(_, next)| next.qualified.is_some())
                        .map(|(word, _)| word.text.clone()),
                );
            }
        }
        found.retain(|name| schemas.contains(name.as_str()));
        found
    }
}

impl Mentions {
    /// Returns the name of the object of a statement, for messages.
    pub fn title(&self) -> String {
        let name = self.defines.first().or(self.subject.as_ref());
        match name.map_or("", String::as_str).split_once('\0') {
            Some(("", name)) => name.to_owned(),
            Some((table, name)) => format!("{name} on {table}"),
            None => name.cloned().unwrap_or_default(),
        }
    }

    fn of(statement: &Statement) -> Self {
        let (tokens, mut found) = (statement.tokens(), Self::default());
        for (at, token) in tokens.iter().enumerate() {
            match &tokens[at + 1..] {
                [dot, name, ..] if token.is_name() && dot.is(".") => {
                    let name = plain(&token.text, &name.text);
                    found.home.get_or_insert_with(|| token.text.clone());
                    found.subject.get_or_insert_with(|| name.clone());
                    found.needs.extend([name, any_in(&token.text)]);
                }
                [_, _, cast, ..] if token.kind == TokenKind::Literal && cast.is("regclass") => {
                    let names = words(&token.text).into_iter();
                    found.needs.extend(names.filter_map(|word| word.qualified));
                }
                _ => {}
            }
        }
        let mut cursor = Cursor(tokens);
        if found.home.is_none() && cursor.find("SCHEMA") {
            found.home = cursor.next().map(|name| name.text.clone());
        }
        found.add_definitions(statement);
        found
    }

    /// Reads a statement of an engine without schemas, in which any name in a view or in code can be that of an object.
    fn without_schemas(statement: &Statement) -> Self {
        let mut cursor = statement.body.cursor();
        let is_definition =
            cursor.take_any(&["CREATE UNIQUE", "CREATE"]) && cursor.next().is_some();
        let subject = cursor
            .name()
            .filter(|_| is_definition)
            .map(|name| name.to_ascii_lowercase());
        let needs = match statement.starts_with("CREATE TABLE") {
            true => (0..cursor.0.len())
                .filter_map(|at| sequence_of_call(&cursor.0[at..]))
                .map(|name| name.text.to_ascii_lowercase())
                .collect(),
            false if statement.starts_with("SET") => Vec::new(),
            false => Vec::from_iter(statement.names()),
        };
        Self {
            home: None,
            defines: Vec::from_iter(subject.clone()),
            subject,
            needs,
        }
    }

    fn add_definitions(&mut self, statement: &Statement) -> Option<()> {
        let home = self.home.as_deref().unwrap_or("public");
        let local =
            |name: &Token| format!("{}\0{}", self.subject.as_deref().unwrap_or(""), name.text);
        let mut cursor = statement.body.cursor();
        if cursor.take("CREATE") {
            for words in ["OR REPLACE", "UNIQUE", "CONSTRAINT", "EVENT"] {
                cursor.take(words);
            }
            if cursor.take("INDEX") {
                self.defines.push(plain(home, &cursor.next()?.text));
            } else if cursor.take("EXTENSION IF NOT EXISTS") {
                self.defines = vec![local(cursor.next()?), any_in(home)];
            } else if LOCAL_KINDS.iter().any(|kind| cursor.take(kind)) {
                self.defines.push(local(cursor.next()?));
            } else if !cursor.take("CAST") && !cursor.take("TRANSFORM") {
                self.defines.extend(self.subject.clone());
            }
        } else if cursor.find("ADD CONSTRAINT") {
            let name = cursor.next()?;
            self.defines = vec![local(name), plain(home, &name.text)];
        } else {
            for (at, token) in statement.tokens().iter().enumerate() {
                let mut rest = Cursor(&statement.tokens()[at..]);
                if rest.take("SEQUENCE NAME") {
                    self.defines.push(rest.name()?);
                } else if rest.take("CLUSTER ON") || rest.take("USING INDEX") {
                    self.needs.push(plain(home, &rest.next()?.text));
                } else if LOCAL_KINDS.iter().any(|kind| token.is(kind)) {
                    self.needs.push(local(statement.tokens().get(at + 1)?));
                }
            }
        }
        Some(())
    }
}

pub(super) fn plain(schema: &str, name: &str) -> String {
    match schema {
        "public" => name.to_owned(),
        _ => format!("{schema}.{name}"),
    }
}

/// Returns the name that stands for the objects of the extensions in a schema, which no statement lists.
fn any_in(schema: &str) -> String {
    format!("{schema}\0\0")
}

/// Name in a string, such as the body of a function or a comment.
pub struct Word {
    pub text: String,
    /// The name together with the schema before it.
    pub qualified: Option<String>,
}

/// Returns the names in a text that may be SQL. Those without quotes are in lower case.
fn words(text: &str) -> Vec<Word> {
    let is_part = |letter: char| letter.is_alphanumeric() || matches!(letter, '_' | '$');
    let (mut found, mut rest, mut follows_dot) = (Vec::<Word>::new(), text, false);
    while let Some(first) = rest.chars().next() {
        let quoted = rest.strip_prefix('"').and_then(|rest| rest.split_once('"'));
        let (name, after) = match quoted.filter(|(name, _)| name.len() < 64) {
            Some((name, after)) => (name.to_owned(), after),
            None if is_part(first) => {
                let (name, after) = rest.split_at(rest.find(|c| !is_part(c)).unwrap_or(rest.len()));
                (name.to_ascii_lowercase(), after)
            }
            None => {
                rest = &rest[first.len_utf8()..];
                follows_dot = first == '.';
                continue;
            }
        };
        let schema = found.last().filter(|_| follows_dot);
        let qualified = schema.map(|schema| plain(&schema.text, &name));
        found.push(Word {
            text: name,
            qualified,
        });
        (rest, follows_dot) = (after, false);
    }
    found
}
