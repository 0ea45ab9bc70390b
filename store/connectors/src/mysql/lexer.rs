//! Splits the SQL of MySQL into tokens, as a server does in its default mode.

use tables::sql::{Cursor, FirstToken, Token, TokenKind, span};

use super::literal::{put_unescaped, quoted_len};

/// Reads the token at the start of a text that is not empty. `x'00'` and `_utf8mb4'a'` are a word and a literal.
pub(crate) fn first_token(sql: &str) -> FirstToken {
    let (kind, len) = measure(sql);
    let inner = || &sql[1..len - 1];
    let text = match kind {
        Some(TokenKind::QuotedName) => inner().replace("``", "`"),
        Some(TokenKind::Literal) => {
            let mut text = Vec::new();
            put_unescaped(inner().as_bytes(), sql.as_bytes()[0], &mut text);
            String::from_utf8(text).expect("only ASCII changes")
        }
        Some(_) => sql[..len].to_owned(),
        None => String::new(),
    };
    (kind, text, len)
}

/// Returns the kind and the length of the first token. A quote or a comment without an end is a comment up to the end.
pub(crate) fn measure(sql: &str) -> (Option<TokenKind>, usize) {
    let bytes = sql.as_bytes();
    let is_word = |byte: &u8| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'$' | 0x80..);
    let comment = |len: Option<usize>| (Some(TokenKind::Comment), len.unwrap_or(sql.len()));
    let quoted = |kind| quoted_len(bytes).map_or(comment(None), |len| (Some(kind), len));
    match bytes {
        [b'\'' | b'"', ..] => quoted(TokenKind::Literal),
        [b'`', ..] => quoted(TokenKind::QuotedName),
        [b'#', ..] | [b'-', b'-'] | [b'-', b'-', ..=b' ' | 0x7f, ..] => comment(sql.find('\n')),
        [b'/', b'*', ..] => comment(sql[2..].find("*/").map(|len| len + 4)),
        [first, ..] if first.is_ascii_whitespace() => (None, 1),
        [first, ..] if is_word(first) => {
            let len = bytes.iter().take_while(|byte| is_word(byte)).count();
            (Some(TokenKind::Word), len)
        }
        _ => (Some(TokenKind::Symbol), 1),
    }
}

/// Iterates over the tokens of a text, with its comments.
pub(crate) fn with_comments(sql: &str) -> impl Iterator<Item = Token> {
    let mut at = 0;
    let next = move || {
        let (kind, text, len) = (at < sql.len()).then(|| first_token(&sql[at..]))?;
        let span = at..at + len;
        at += len;
        Some(kind.map(|kind| Token { kind, text, span }))
    };
    std::iter::from_fn(next).flatten()
}

/// Returns the tokens of a text, without its comments.
pub(crate) fn tokens(sql: &str) -> Vec<Token> {
    Vec::from_iter(with_comments(sql).filter(|token| token.kind != TokenKind::Comment))
}

/// Replaces parts of a text. At each token, `edit` gets the earlier tokens and the rest, and can return a number of tokens with
/// the text that replaces them.
pub(crate) fn rewrite(
    sql: &str,
    mut edit: impl FnMut(&[Token], &[Token]) -> Option<(usize, String)>,
) -> String {
    let tokens = tokens(sql);
    let (mut out, mut copied, mut at) = (String::new(), 0, 0);
    while at < tokens.len() {
        let Some((count, text)) = edit(&tokens[..at], &tokens[at..]) else {
            at += 1;
            continue;
        };
        let replaced = span(&tokens[at..at + count]);
        out.extend([&sql[copied..replaced.start], &text]);
        if text.is_empty() && out.ends_with(' ') && sql[replaced.end..].starts_with(' ') {
            out.pop();
        }
        (copied, at) = (replaced.end, at + count);
    }
    out + &sql[copied..]
}

/// Replaces the constants and operators of an expression that the common parser would not know, or would misread.
pub(crate) fn standard_form(sql: &str) -> String {
    rewrite(sql, |_, rest| standard_tokens(rest))
}

/// Returns the number of tokens to replace, and the SQL that has their meaning for the common parser.
pub(super) fn standard_tokens(rest: &[Token]) -> Option<(usize, String)> {
    let is_next = |words| Cursor(rest).take(words);
    let word = match rest[0].kind {
        TokenKind::Word => &*rest[0].text,
        _ => "",
    };
    let text = rest
        .get(1)
        .filter(|next| next.kind == TokenKind::Literal)
        .map(|next| &next.text);
    let (count, sql) = match (word, text) {
        ("b", Some(bits)) => return Some((2, u64::from_str_radix(bits, 2).ok()?.to_string())),
        _ if is_next("| |") => (2, " OR "),
        _ if is_next("& &") => (2, " AND "),
        _ if is_next("< = >") => (3, " IS NOT DISTINCT FROM "),
        _ if is_next("! (") => (1, " negation"),
        // The quotient of two integers is a decimal.
        _ if is_next("/") => (1, "* 1.0 /"),
        // These hold for any number but 0, and the parser would compare with 1.
        _ if is_next("IS TRUE") || is_next("IS NOT TRUE") => (1, "<> 0 IS"),
        _ => return None,
    };
    Some((count, sql.to_owned()))
}
