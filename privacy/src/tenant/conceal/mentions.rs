//! Names that a statement of `pg_dump` defines and uses. As in the rest of the crate, they lack the schema `public`.

use tables::sql::{Token, TokenKind};

use crate::schema::{Cursor, Statement};

/// Keywords before the name of an object that has no schema of its own.
const LOCAL_KINDS: [&str; 5] = ["TRIGGER", "POLICY", "RULE", "CONSTRAINT", "EXTENSION"];

#[derive(Debug, Default)]
pub(super) struct Mentions {
    /// Schema of the object that the statement is about.
    pub(super) home: Option<String>,
    /// The first name with a schema: the object, or the table that it belongs to.
    pub(super) subject: Option<String>,
    pub(super) defines: Vec<String>,
    /// Objects without which the statement fails.
    pub(super) needs: Vec<String>,
}

impl Mentions {
    pub(super) fn of(statement: &Statement) -> Self {
        let (tokens, mut found) = (&statement.tokens[..], Self::default());
        for (at, token) in tokens.iter().enumerate() {
            match &tokens[at + 1..] {
                [dot, name, ..] if is_name(token) && dot.is(".") => {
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
    pub(super) fn without_schemas(statement: &Statement) -> Self {
        let mut cursor = Cursor(&statement.tokens);
        let is_definition = cursor.take("CREATE") && cursor.next().is_some();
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
        let mut cursor = Cursor(&statement.tokens);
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
            for (at, token) in statement.tokens.iter().enumerate() {
                let mut rest = Cursor(&statement.tokens[at..]);
                if rest.take("SEQUENCE NAME") {
                    self.defines.push(rest.name()?);
                } else if rest.take("CLUSTER ON") || rest.take("USING INDEX") {
                    self.needs.push(plain(home, &rest.next()?.text));
                } else if LOCAL_KINDS.iter().any(|kind| token.is(kind)) {
                    self.needs.push(local(statement.tokens.get(at + 1)?));
                }
            }
        }
        Some(())
    }
}

/// Returns the token that names the sequence, if some tokens begin with a call of `nextval`.
pub(super) fn sequence_of_call(tokens: &[Token]) -> Option<&Token> {
    let mut cursor = Cursor(tokens);
    let arguments = cursor.take("nextval").then(|| cursor.group())??;
    let literal = arguments
        .iter()
        .find(|token| token.kind == TokenKind::Literal);
    literal.or(arguments.last())
}

pub(super) fn is_name(token: &Token) -> bool {
    matches!(token.kind, TokenKind::Word | TokenKind::QuotedName)
}

fn plain(schema: &str, name: &str) -> String {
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
pub(super) struct Word {
    pub(super) text: String,
    /// The name together with the schema before it.
    pub(super) qualified: Option<String>,
}

/// Returns the names in a text that may be SQL. Those without quotes are in lower case.
pub(super) fn words(text: &str) -> Vec<Word> {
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
