//! Recognises the statements of a snapshot that an import must treat in a way of their own.

use crate::postgres::{
    name::TableName,
    script::{self, Token},
    session::CLEAR_SEARCH_PATH,
};

/// Maximum number of characters of a statement in a message.
const TITLE_LEN_MAX: usize = 160;
/// Start of the statements with which an export creates the roles of policies.
const CREATE_ROLE: &str = "DO 'BEGIN IF NOT EXISTS (SELECT FROM pg_catalog.pg_roles ";

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// `SET name = value`. The value is empty unless it is a string.
    Setting {
        name: String,
        value: String,
    },
    ClearSearchPath,
    CreateRole,
    CreateSchema,
    CreateExtension(String),
    Comment,
    Refresh,
    /// Creates or changes an event trigger.
    EventTrigger,
    SequenceValue {
        value: i64,
        is_called: bool,
    },
    /// Enables or forces row-level security.
    RowSecurity,
    /// Creates a policy that takes rows away, with its name.
    RestrictivePolicy(String),
    Owner,
    Grant,
    Other,
}

#[derive(Clone, Debug)]
pub(crate) struct Statement {
    pub(super) sql: String,
    pub(super) kind: Kind,
    /// First name with a schema: that of the object, or of the table that the object belongs to.
    pub(super) object: Option<TableName>,
    /// Schema that the statement is about, if its object is a schema.
    pub(super) schema: Option<String>,
    /// Key words at the start, in lower case.
    start: String,
}

impl Statement {
    pub(crate) fn parse(sql: String) -> Self {
        let tokens: Vec<(Token, &str)> = script::tokens(&sql).collect();
        let name_at = |position: usize| name(tokens.get(position)?);
        // Everything but a key word is its own text, so that no name or string can pass for one.
        let words: Vec<&str> = tokens.iter().map(word).collect();
        let qualified = |position: usize| {
            (words.get(position + 1) == Some(&".")).then_some(())?;
            // An operator has no name.
            let (schema, table) = (
                name_at(position)?,
                name_at(position + 2).unwrap_or_default(),
            );
            Some(TableName { schema, table })
        };
        let mut object = (0..tokens.len()).find_map(qualified);
        let schema = match words[..] {
            ["create" | "alter", "schema", ..] => name_at(2),
            ["comment" | "grant" | "revoke", ..] if object.is_none() => {
                let on = words.windows(2).position(|pair| pair == ["on", "schema"]);
                on.and_then(|on| name_at(on + 2))
            }
            _ => None,
        };
        let kind = match words[..] {
            _ if sql == CLEAR_SEARCH_PATH => Kind::ClearSearchPath,
            _ if sql.starts_with(CREATE_ROLE) => Kind::CreateRole,
            ["set", ref name @ .., "=", value, ";"] => Kind::Setting {
                name: name.concat(),
                value: unquoted(value, '\'').unwrap_or_default(),
            },
            ["create" | "alter", "event", "trigger", ..]
            | ["comment", "on", "event", "trigger", ..] => Kind::EventTrigger,
            ["create", "schema", ..] => Kind::CreateSchema,
            ["create", "extension", "if", "not", "exists", ..] => {
                Kind::CreateExtension(name_at(5).unwrap_or_default())
            }
            ["comment", ..] => Kind::Comment,
            ["refresh", ..] => Kind::Refresh,
            ["select", "pg_catalog", ".", "setval", "(", sequence, ..] => {
                let parsed = sequence_value(&sql, sequence);
                object = parsed.as_ref().map(|(name, _)| name.clone());
                parsed.map_or(Kind::Other, |(_, kind)| kind)
            }
            [
                "alter",
                ..,
                "enable" | "force",
                "row",
                "level",
                "security",
                ";",
            ] => Kind::RowSecurity,
            [
                "create",
                "policy",
                _,
                "on",
                _,
                ".",
                _,
                "as",
                "restrictive",
                ..,
            ] => Kind::RestrictivePolicy(name_at(2).unwrap_or_default()),
            ["alter", .., "owner", "to", _, ";"] => Kind::Owner,
            ["grant", ..] => Kind::Grant,
            _ => Kind::Other,
        };
        let start = words[..words.len().min(5)].join(" ");
        Self {
            sql,
            kind,
            object,
            schema,
            start,
        }
    }

    /// Returns true if the statement begins with these words, which are in lower case.
    pub(super) fn starts_with(&self, words: &str) -> bool {
        let rest = self.start.strip_prefix(words);
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(' '))
    }

    /// Returns the start of the statement, which names its object. It ends before any value, which can be a secret.
    pub(crate) fn title(&self) -> String {
        match (&self.kind, &self.object) {
            (Kind::SequenceValue { .. }, Some(name)) => {
                return format!("setval of sequence {name}");
            }
            (Kind::CreateRole, _) => {
                let role = self
                    .sql
                    .split_once("THEN ")
                    .and_then(|(_, rest)| rest.rsplit_once("; END IF"));
                return role
                    .map_or("CREATE ROLE", |(create, _)| create)
                    .replace("''", "'");
            }
            _ => {}
        }
        let is_end = |(token, text): &(Token, &str)| match token {
            Token::Symbol(symbol) => matches!(symbol, b'(' | b';'),
            Token::Word(word) => word == "is" || word == "as" && !self.starts_with("create cast"),
            Token::Quoted => !text.starts_with('"'),
        };
        let mut tokens = script::tokens(&self.sql).skip(if self.starts_with("create cast") {
            3
        } else {
            0
        });
        let end = tokens
            .find(is_end)
            .map(|(_, text)| text.as_ptr().addr() - self.sql.as_ptr().addr());
        let words: Vec<&str> = self.sql[..end.unwrap_or(self.sql.len())]
            .split_whitespace()
            .collect();
        words.join(" ").chars().take(TITLE_LEN_MAX).collect()
    }
}

/// Returns a key word in lower case, and any other token as it is.
pub(super) fn word<'a>((token, text): &'a (Token, &'a str)) -> &'a str {
    match token {
        Token::Word(word) => word,
        _ => text,
    }
}

/// Returns the name that a token is, with or without quotes.
pub(super) fn name((token, text): &(Token, &str)) -> Option<String> {
    match token {
        Token::Word(word) => Some(word.clone()),
        Token::Quoted => unquoted(text, '"'),
        Token::Symbol(_) => None,
    }
}

pub(super) fn unquoted(text: &str, quote: char) -> Option<String> {
    let inner = text.strip_prefix(quote)?.strip_suffix(quote)?;
    Some(inner.replace(&format!("{quote}{quote}"), &quote.to_string()))
}

/// Parses exactly the `setval` that an export writes.
fn sequence_value(sql: &str, sequence: &str) -> Option<(TableName, Kind)> {
    let rest = sql.strip_prefix("SELECT pg_catalog.setval(")?;
    let rest = rest.strip_prefix(sequence)?.strip_prefix(", ")?;
    let (value, is_called) = rest.strip_suffix(");")?.split_once(", ")?;
    let kind = Kind::SequenceValue {
        value: value.parse().ok()?,
        is_called: is_called.parse().ok()?,
    };
    Some((TableName::parse(&unquoted(sequence, '\'')?)?, kind))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tells_kinds_by_key_words_and_not_by_names() {
        let value = Kind::SequenceValue {
            value: -3,
            is_called: true,
        };
        for (sql, kind, title) in [
            (
                "ALTER TABLE ONLY a.b FORCE ROW LEVEL SECURITY;",
                Kind::RowSecurity,
                "ALTER TABLE ONLY a.b FORCE ROW LEVEL SECURITY",
            ),
            (
                "ALTER TABLE a.b ALTER c\n SET DEFAULT 'OWNER TO x';",
                Kind::Other,
                "ALTER TABLE a.b ALTER c SET DEFAULT",
            ),
            (
                "CREATE POLICY \"P\" ON a.b AS RESTRICTIVE USING (true);",
                Kind::RestrictivePolicy("P".into()),
                "CREATE POLICY \"P\" ON a.b",
            ),
            (
                "ALTER EVENT TRIGGER e OWNER TO x;",
                Kind::EventTrigger,
                "ALTER EVENT TRIGGER e OWNER TO x",
            ),
            (
                "CREATE USER MAPPING FOR a SERVER b OPTIONS (password 'x');",
                Kind::Other,
                "CREATE USER MAPPING FOR a SERVER b OPTIONS",
            ),
            (
                "SELECT pg_catalog.setval('\"a\".\"b''c\"', -3, true);",
                value,
                "setval of sequence a.\"b'c\"",
            ),
            (
                "SELECT pg_catalog.setval('a.b', f(), true);",
                Kind::Other,
                "SELECT pg_catalog.setval",
            ),
        ] {
            let statement = Statement::parse(sql.to_owned());
            assert_eq!((&statement.kind, &*statement.title()), (&kind, title));
        }
        let grant = Statement::parse("GRANT USAGE ON SCHEMA \"A\" TO b;".to_owned());
        assert_eq!(grant.schema.as_deref(), Some("A"));
    }
}
