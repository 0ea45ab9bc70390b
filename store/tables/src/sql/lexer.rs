//! Splits standard SQL, whose texts have no escapes. Names can also be in brackets or backquotes.

use std::borrow::Cow;

use super::{FirstToken, TokenKind};

/// Kind of a token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Space,
    /// `-- …`, without the newline.
    LineComment,
    /// `/* … */`. Contains false if the end is missing.
    BlockComment(bool),
    /// String or quoted name.
    Quoted,
    /// Word or number.
    Word,
    /// Any other single character.
    Symbol,
}

/// Splits SQL into tokens. Together they contain the whole text.
pub fn tokens(sql: &str) -> impl Iterator<Item = (Kind, &str)> {
    let mut rest = sql;
    std::iter::from_fn(move || {
        let (kind, len) = first_token(rest)?;
        let (token, later) = rest.split_at(len);
        rest = later;
        Some((kind, token))
    })
}

pub fn unquoted(token: &str) -> Option<Cow<'_, str>> {
    let quote = *token.as_bytes().first()?;
    let end = match quote {
        b'\'' | b'"' | b'`' => char::from(quote),
        b'[' => ']',
        _ => return Some(Cow::Borrowed(token)),
    };
    let inner = token[1..].strip_suffix(end)?;
    Some(match end {
        ']' => Cow::Borrowed(inner),
        _ => Cow::Owned(inner.replace(&format!("{end}{end}"), &end.to_string())),
    })
}

/// Reads the token at the start of a text that is not empty.
pub fn common_token(sql: &str) -> FirstToken {
    let (kind, token) = tokens(sql).next().expect("the text is not empty");
    let kind = match kind {
        Kind::Space => None,
        Kind::LineComment | Kind::BlockComment(_) => Some(TokenKind::Comment),
        Kind::Quoted if token.starts_with('\'') => Some(TokenKind::Literal),
        Kind::Quoted => Some(TokenKind::QuotedName),
        Kind::Word => Some(TokenKind::Word),
        Kind::Symbol => Some(TokenKind::Symbol),
    };
    (
        kind,
        unquoted(token).unwrap_or(token.into()).into_owned(),
        token.len(),
    )
}

fn first_token(sql: &str) -> Option<(Kind, usize)> {
    let run = |test: fn(u8) -> bool| sql.bytes().position(|b| !test(b)).unwrap_or(sql.len());
    let first = *sql.as_bytes().first()?;
    Some(match first {
        _ if is_space(first) => (Kind::Space, run(is_space)),
        b'-' if sql.starts_with("--") => (Kind::LineComment, run(|b| b != b'\n')),
        b'/' if sql.starts_with("/*") => match sql[2..].find("*/") {
            Some(end) => (Kind::BlockComment(true), end + 4),
            None => (Kind::BlockComment(false), sql.len()),
        },
        b'\'' | b'"' | b'`' => (Kind::Quoted, quoted_len(sql.as_bytes(), first)),
        b'[' => {
            let len = sql.find(']').map_or(sql.len(), |end| end + 1);
            (Kind::Quoted, len)
        }
        _ if is_word(first) => (Kind::Word, run(is_word)),
        _ => (Kind::Symbol, 1),
    })
}

fn quoted_len(sql: &[u8], quote: u8) -> usize {
    let mut at = 1;
    while let Some(found) = memchr::memchr(quote, &sql[at..]) {
        at += found + 1;
        if sql.get(at) != Some(&quote) {
            return at;
        }
        at += 1;
    }
    sql.len()
}

pub fn is_space(byte: u8) -> bool {
    matches!(byte, b' ' | b'\t' | b'\n' | b'\x0c' | b'\r')
}

pub fn is_word(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'$') || !byte.is_ascii()
}
