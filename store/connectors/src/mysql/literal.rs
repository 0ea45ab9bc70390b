//! Names and constants in the SQL of MySQL. Each field of a row is a constant.

use std::{borrow::Cow, io::Write, ops::Range};

use data_encoding::{HEXUPPER, HEXUPPER_PERMISSIVE};
use tables::values::number::write_float;

/// Well-formed field of a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Field<'a> {
    Null,
    Number(&'a str),
    /// Text between the quotes, with its escapes: see [`unescape`].
    Text(&'a str),
    /// Pairs of hexadecimal digits: see [`unhex`].
    Hex(&'a [u8]),
}

impl<'a> Field<'a> {
    #[inline]
    pub(crate) fn parse(field: &'a [u8]) -> Option<Self> {
        (field_len(field)? == field.len()).then_some(())?;
        Some(match field {
            b"NULL" => Self::Null,
            [b'\'', text @ .., _] => Self::Text(std::str::from_utf8(text).ok()?),
            [b'X', _, digits @ .., _] => Self::Hex(digits),
            _ => Self::Number(std::str::from_utf8(field).ok()?),
        })
    }
}

/// Adds the position of each field of a line to `fields`. Returns `None` unless all of them are constants, so a row that passes
/// can run no code. Does not check that texts are UTF-8.
pub(crate) fn split(prefix: &[u8], line: &[u8], fields: &mut Vec<Range<usize>>) -> Option<()> {
    split_fields(prefix, line.strip_suffix(SUFFIX)?, fields)
}

/// Splits a row that lacks its [`SUFFIX`], as [`split`] does.
pub(crate) fn split_fields(
    prefix: &[u8],
    row: &[u8],
    fields: &mut Vec<Range<usize>>,
) -> Option<()> {
    if row.strip_prefix(prefix)?.is_empty() {
        return Some(());
    }
    let mut start = prefix.len();
    loop {
        let end = start + field_len(&row[start..])?;
        fields.push(start..end);
        match row.get(end) {
            None => return Some(()),
            Some(b',') => start = end + 1,
            Some(_) => return None,
        }
    }
}

/// End of each row.
pub(crate) const SUFFIX: &[u8] = b");\n";

/// Returns a name in backticks.
pub(crate) fn quote(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

/// Returns names in backticks, with commas between them.
pub(crate) fn quote_all(names: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    Vec::from_iter(names.into_iter().map(|name| quote(name.as_ref()))).join(",")
}

/// Returns a text as a constant.
pub(crate) fn string(text: &str) -> String {
    bytes(text.as_bytes())
}

/// Returns bytes as a text if they are UTF-8, and otherwise as a binary constant.
pub(crate) fn bytes(bytes: &[u8]) -> String {
    let mut out = Vec::new();
    put_bytes(bytes, &mut out);
    String::from_utf8(out).expect("both forms are UTF-8")
}

#[inline]
pub(crate) fn put_text(text: &str, out: &mut Vec<u8>) {
    put_bytes(text.as_bytes(), out);
}

/// Appends bytes as a text if they are UTF-8, and otherwise as a binary constant.
#[inline]
pub(crate) fn put_bytes(text: &[u8], out: &mut Vec<u8>) {
    if is_plain(text) {
        return put_quoted(text, out);
    }
    if std::str::from_utf8(text).is_err() {
        return put_binary(text, out);
    }
    out.push(b'\'');
    let mut start = 0;
    for (at, byte) in text.iter().enumerate() {
        let escape = match byte {
            b'\'' => b"''",
            b'\\' => b"\\\\",
            b'\n' => b"\\n",
            b'\r' => b"\\r",
            0 => b"\\0",
            0x1a => b"\\Z",
            _ => continue,
        };
        out.extend_from_slice(&text[start..at]);
        out.extend_from_slice(escape);
        start = at + 1;
    }
    out.extend_from_slice(&text[start..]);
    out.push(b'\'');
}

/// Returns true for ASCII that needs no escapes.
#[inline]
fn is_plain(text: &[u8]) -> bool {
    const BLOCK_LEN: usize = 16;
    let is_special = |byte: u8| (byte.cast_signed() < 0x20) | (byte == b'\'') | (byte == b'\\');
    // Without an early exit, the compiler tests a whole block at once.
    let passes = |bytes: &[u8]| {
        !bytes
            .iter()
            .fold(false, |any, &byte| any | is_special(byte))
    };
    match text.last_chunk::<BLOCK_LEN>() {
        Some(last) => {
            passes(last)
                && text
                    .as_chunks::<BLOCK_LEN>()
                    .0
                    .iter()
                    .all(|block| passes(block))
        }
        None => passes(text),
    }
}

#[inline]
fn put_quoted(text: &[u8], out: &mut Vec<u8>) {
    out.reserve(text.len() + 2);
    out.push(b'\'');
    out.extend_from_slice(text);
    out.push(b'\'');
}

pub(crate) fn put_binary(bytes: &[u8], out: &mut Vec<u8>) {
    out.reserve(2 * bytes.len() + 3);
    out.extend_from_slice(b"X'");
    let start = out.len();
    out.resize(start + 2 * bytes.len(), 0);
    HEXUPPER.encode_mut(bytes, &mut out[start..]);
    out.push(b'\'');
}

/// Appends a finite number.
pub(crate) fn put_double(number: f64, out: &mut Vec<u8>) {
    // Without an exponent, the server reads a decimal, which has no negative zero.
    match number == 0.0 && number.is_sign_negative() {
        true => out.extend_from_slice(b"-0e0"),
        false => write_float(number, out),
    }
}

/// Appends a finite number with the fewest digits from which the server gets it back.
pub(crate) fn put_float(number: f32, out: &mut Vec<u8>) {
    let start = out.len();
    write!(out, "{number:?}").expect("a vector takes all text");
    // The server reads a double, checks its range, and rounds it a second time.
    let read = String::from_utf8_lossy(&out[start..]).parse::<f64>();
    let is_exact = |read: f64| read as f32 == number && read.abs() <= f32::MAX.into();
    if number == 0.0 || !read.is_ok_and(is_exact) {
        out.truncate(start);
        put_double(number.into(), out);
    }
}

/// Returns the value of the text between two `'`.
#[inline]
pub(crate) fn unescape(text: &str) -> Cow<'_, str> {
    if memchr::memchr2(b'\'', b'\\', text.as_bytes()).is_none() {
        return text.into();
    }
    let mut out = Vec::with_capacity(text.len());
    put_unescaped(text.as_bytes(), b'\'', &mut out);
    String::from_utf8(out).expect("only ASCII changes").into()
}

/// Appends the value of the text between two `quote`.
pub(crate) fn put_unescaped(mut text: &[u8], quote: u8, out: &mut Vec<u8>) {
    while let Some(at) = memchr::memchr2(quote, b'\\', text).filter(|at| at + 1 < text.len()) {
        out.extend_from_slice(&text[..at]);
        match text[at + 1] {
            b'n' => out.push(b'\n'),
            b'r' => out.push(b'\r'),
            b't' => out.push(b'\t'),
            b'b' => out.push(8),
            b'0' => out.push(0),
            b'Z' => out.push(0x1a),
            wildcard @ (b'%' | b'_') => out.extend([b'\\', wildcard]),
            other => out.push(other),
        }
        text = &text[at + 2..];
    }
    out.extend_from_slice(text);
}

pub(crate) fn unhex(digits: &[u8]) -> Option<Vec<u8>> {
    HEXUPPER_PERMISSIVE.decode(digits).ok()
}

/// Returns the length of the text or name in quotes at the start of `sql`, or `None` if it does not end.
#[inline]
pub(crate) fn quoted_len(sql: &[u8]) -> Option<usize> {
    let (quote, mut at) = (*sql.first()?, 1);
    let escape = if quote == b'`' { quote } else { b'\\' };
    loop {
        at += memchr::memchr2(quote, escape, sql.get(at..)?)?;
        if sql[at] == quote && sql.get(at + 1) != Some(&quote) {
            return Some(at + 1);
        }
        at += 2;
    }
}

/// Returns the length of the constant at the start of `row`.
#[inline]
fn field_len(row: &[u8]) -> Option<usize> {
    match row {
        [b'\'', ..] => quoted_len(row),
        [b'N', b'U', b'L', b'L', ..] => Some(4),
        [b'X', b'\'', rest @ ..] => {
            let digits = &rest[..memchr::memchr(b'\'', rest)?];
            let is_hex = (digits.iter()).fold(true, |all, byte| all & byte.is_ascii_hexdigit());
            (is_hex && digits.len().is_multiple_of(2)).then_some(digits.len() + 3)
        }
        _ => number_len(row),
    }
}

#[inline]
fn number_len(row: &[u8]) -> Option<usize> {
    let after_digits = |start: usize| {
        let digits = row[start..].iter().take_while(|b| b.is_ascii_digit());
        Some(start + digits.count()).filter(|end| *end > start)
    };
    let mut end = after_digits(usize::from(row.first() == Some(&b'-')))?;
    if row.get(end) == Some(&b'.') {
        end = after_digits(end + 1)?;
    }
    match row[end..] {
        [b'e' | b'E', b'+' | b'-', ..] => after_digits(end + 2),
        [b'e' | b'E', ..] => after_digits(end + 1),
        _ => Some(end),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_have_only_constants() {
        let count = |row: &str| {
            let mut fields = Vec::new();
            split(b"(", format!("({row});\n").as_bytes(), &mut fields).map(|()| fields.len())
        };
        assert_eq!(count(r"-1.5e-7,NULL,X'','a'',\\',''"), Some(5));
        assert_eq!(count(""), Some(0));
        for code in [
            "1,",
            "1e",
            "f()",
            "1),(2",
            r"'a\'",
            "'a' 'b'",
            "X'0'",
            "1-1",
            "NULLIF(1,2)",
        ] {
            assert_eq!(count(code), None, "{code}");
        }
    }

    #[test]
    fn floats_survive_the_double_that_the_server_reads() {
        for (number, expected) in [
            (0.1, "0.1"),
            (-0.0, "-0e0"),
            (f32::MAX, "3.4028234663852886e38"),
        ] {
            let mut out = Vec::new();
            put_float(number, &mut out);
            assert_eq!(out, expected.as_bytes());
        }
    }
}
