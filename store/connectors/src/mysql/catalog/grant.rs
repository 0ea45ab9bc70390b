//! Parses a line of `SHOW GRANTS`, and matches its pattern as the servers do.

use tables::sql::Cursor;

use crate::mysql::lexer::tokens;

pub(crate) struct Grant {
    /// The line takes global privileges away in one database.
    pub(super) is_revoke: bool,
    pub(super) privileges: Vec<String>,
    /// Pattern for the names of databases, or `None` for the whole server.
    pub(super) databases: Option<String>,
    /// Name of a single table or routine.
    pub(super) object: Option<String>,
    pub(super) grantee: Grantee,
}

/// MySQL prints the grants of roles as those of the account.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Grantee {
    Account,
    Role,
    Public,
}

impl Grant {
    pub(crate) fn parse(line: &str) -> Option<Self> {
        let tokens = tokens(line);
        let on = tokens.iter().position(|token| token.is("ON"))?;
        let mut list = Cursor(&tokens[..on]);
        let is_revoke = list.take("REVOKE");
        (is_revoke || list.take("GRANT")).then_some(())?;
        let dot = on + tokens[on..].iter().position(|token| token.is("."))?;
        let [database, _, object, rest @ ..] = &tokens[dot - 1..] else {
            return None;
        };
        let privileges = list.items().into_iter();
        Some(Self {
            is_revoke,
            privileges: privileges
                .map(|words| Vec::from_iter(words.iter().map(|w| &*w.text)).join(" "))
                .collect(),
            databases: (!database.is("*")).then(|| database.text.clone()),
            object: (!object.is("*")).then(|| object.text.clone()),
            grantee: match rest {
                [_, _, at, ..] if at.is("@") => Grantee::Account,
                [_, name, ..] if name.is("PUBLIC") => Grantee::Public,
                _ => Grantee::Role,
            },
        })
    }

    pub(super) fn names(&self, privilege: &str) -> bool {
        self.privileges
            .iter()
            .any(|own| own == privilege || own == "ALL PRIVILEGES")
    }

    /// Returns the position of the first wildcard, or the largest number if there is none. MySQL prefers higher numbers.
    pub(super) fn precision(&self) -> usize {
        let pattern = self.databases.as_deref().unwrap_or_default();
        let mut bytes = pattern.bytes().enumerate();
        while let Some((at, byte)) = bytes.next() {
            match byte {
                b'%' if pattern.len() == 1 => return 0,
                b'%' | b'_' => return at + 1,
                b'\\' => _ = bytes.next(),
                _ => {}
            }
        }
        usize::MAX
    }
}

/// Compares as `LIKE` does for bytes.
pub(super) fn matches(pattern: &str, database: &str) -> bool {
    let mut letters = pattern.chars();
    let mut expression = "^".to_owned();
    while let Some(letter) = letters.next() {
        match letter {
            '%' => expression += "(?s-u:.)*",
            '_' => expression += "(?s-u:.)",
            '\\' => expression += &regex::escape(&letters.next().unwrap_or('\\').to_string()),
            _ => expression += &regex::escape(&letter.to_string()),
        }
    }
    regex::bytes::Regex::new(&(expression + "$"))
        .is_ok_and(|found| found.is_match(database.as_bytes()))
}
