//! Values of rows as JSON that keeps each value exact, also after a program with doubles has reformatted it.

mod cursor;
mod nested;

use data_encoding::{HEXLOWER, HEXLOWER_PERMISSIVE};

pub use self::{
    cursor::{Cursor, Stop},
    nested::{Rewriter, Style},
};

/// Error for a value that its column cannot have. It names the values that the column takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Unfit(pub &'static str);

/// Error for a value that no plain file gives.
pub const NOT_PLAIN: Unfit = Unfit("a text, digits, a truth value or bytes");

/// Kind of the plain file that a value comes from. Not all of them tell all types apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin<'a> {
    /// Each value is a text or NULL.
    Csv,
    /// JSON, with the text of the value in the file.
    Json(&'a str),
    /// The type of the value is known.
    Exact,
}

/// Tag of text that is not valid in its encoding.
pub const BYTES: &str = "$bytes";

/// Largest integer up to which a double has all integers.
pub(crate) const SAFE_INTEGER_MAX: u64 = (1 << 53) - 1;

/// Returns true if text has a quote, a backslash or a control character.
#[inline]
pub fn needs_escapes(text: &[u8]) -> bool {
    text.iter().fold(false, |found, &byte| {
        found | (byte < b' ') | (byte == b'"') | (byte == b'\\')
    })
}

/// Appends text as a string of JSON.
#[inline]
pub fn put_string(text: &str, out: &mut Vec<u8>) {
    match needs_escapes(text.as_bytes()) {
        true => serde_json::to_writer(out, text).expect("a vector takes all text"),
        false => put_quoted(text.as_bytes(), out),
    }
}

/// Appends UTF-8 that needs no escapes as a string of JSON.
#[inline]
pub fn put_quoted(text: &[u8], out: &mut Vec<u8>) {
    out.reserve(text.len() + 2);
    out.push(b'"');
    out.extend_from_slice(text);
    out.push(b'"');
}

pub fn put_tagged(tag: &str, text: &str, out: &mut Vec<u8>) {
    out.push(b'{');
    put_quoted(tag.as_bytes(), out);
    out.push(b':');
    put_string(text, out);
    out.push(b'}');
}

pub fn put_tagged_hex(tag: &str, bytes: &[u8], out: &mut Vec<u8>) {
    out.push(b'{');
    put_quoted(tag.as_bytes(), out);
    out.extend_from_slice(b":\"");
    let start = out.len();
    out.resize(start + 2 * bytes.len(), 0);
    HEXLOWER.encode_mut(bytes, &mut out[start..]);
    out.extend_from_slice(b"\"}");
}

/// Appends bytes as a string if they are UTF-8, and otherwise with the tag [`BYTES`].
#[inline]
pub fn put_bytes(bytes: &[u8], out: &mut Vec<u8>) {
    match std::str::from_utf8(bytes) {
        Ok(text) => put_string(text, out),
        Err(_) => put_tagged_hex(BYTES, bytes, out),
    }
}

/// Replaces the content of `bytes` by the bytes of hexadecimal digits.
pub fn decode_hex(digits: &[u8], bytes: &mut Vec<u8>) -> Result<(), Unfit> {
    const PAIRS: Unfit = Unfit("pairs of hexadecimal digits");
    bytes.clear();
    let len = HEXLOWER_PERMISSIVE.decode_len(digits.len());
    bytes.resize(len.map_err(|_| PAIRS)?, 0);
    let decoded = HEXLOWER_PERMISSIVE.decode_mut(digits, bytes);
    decoded.map(drop).map_err(|_| PAIRS)
}

/// Returns true for an integer in the syntax of JSON that a double keeps. Zero has no sign.
#[inline]
pub fn is_safe_integer(text: &[u8]) -> bool {
    let digits = text.strip_prefix(b"-").unwrap_or(text);
    let value = || (digits.iter()).fold(0, |value, digit| 10 * value + u64::from(digit - b'0'));
    digits.iter().all(u8::is_ascii_digit)
        && match digits {
            [] => false,
            [b'0', ..] => text.len() == 1,
            _ => digits.len() < 16 || (digits.len() == 16 && value() <= SAFE_INTEGER_MAX),
        }
}
