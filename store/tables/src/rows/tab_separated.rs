//! Fields with tabs between them, backslashes before special characters, and `\N` for NULL: the text format of COPY.

use std::ops::Range;

use data_encoding::HEXLOWER_PERMISSIVE as HEX;

use super::{MalformedRow, Value, stand_ins};

/// Characters that COPY escapes, each with the letter after the backslash.
const COPY_ESCAPES: [(u8, u8); 7] = [
    (b'\\', b'\\'),
    (b'\n', b'n'),
    (b'\t', b't'),
    (b'\r', b'r'),
    (8, b'b'),
    (11, b'v'),
    (12, b'f'),
];

/// Tests eight bytes at a time. Fields are so short that a call of `memchr` for each would take longer.
#[inline]
pub fn split_at_tabs(row: &[u8], fields: &mut Vec<Range<usize>>) {
    const LOW_BITS: u64 = u64::from_ne_bytes([0x7f; 8]);
    let (words, rest) = row.as_chunks::<8>();
    let (mut last, mut start) = ([0; 8], 0);
    last[..rest.len()].copy_from_slice(rest);
    for (index, word) in words.iter().chain([&last]).enumerate() {
        let word = u64::from_le_bytes(*word) ^ u64::from_ne_bytes([b'\t'; 8]);
        let mut tabs = !(((word & LOW_BITS) + LOW_BITS) | word | LOW_BITS);
        while tabs != 0 {
            let end = 8 * index + tabs.trailing_zeros() as usize / 8;
            fields.push(start..end);
            (start, tabs) = (end + 1, tabs & (tabs - 1));
        }
    }
    fields.push(start..row.len());
}

/// Returns the value of a field, or `None` for NULL.
#[inline]
pub fn decode(field: &[u8]) -> Result<Option<Value<'_>>, MalformedRow> {
    match field {
        b"\\N" => Ok(None),
        _ => decode_copy(field).map(Some),
    }
}

#[inline]
fn decode_copy(field: &[u8]) -> Result<Value<'_>, MalformedRow> {
    if memchr::memchr(b'\\', field).is_none() {
        return Ok(std::str::from_utf8(field).map_or_else(|_| Value::binary(field), Value::text));
    }
    let mut text = Vec::with_capacity(field.len());
    unescape(field, &mut text, |byte, text| {
        (!byte.is_ascii())
            .then(|| text.extend(stand_ins::stand_in(byte).encode_utf8(&mut [0; 4]).bytes()))
    })
    .ok_or(MalformedRow)?;
    Ok(String::from_utf8(text).map_or_else(|error| Value::binary(error.as_bytes()), Value::text))
}

/// Replaces the content of `text` by the bytes of a field. `put_byte` gets those for which the encoding of the database has no character.
#[inline]
pub fn unescape(
    mut field: &[u8],
    text: &mut Vec<u8>,
    mut put_byte: impl FnMut(u8, &mut Vec<u8>) -> Option<()>,
) -> Option<()> {
    text.clear();
    while let Some(at) = memchr::memchr(b'\\', field) {
        text.extend_from_slice(&field[..at]);
        let letter = *field.get(at + 1)?;
        field = &field[at + 2..];
        if letter == b'x' {
            put_byte(HEX.decode(field.split_off(..2)?).ok()?[0], text)?;
        } else {
            text.push(escaped(letter)?);
        }
    }
    text.extend_from_slice(field);
    Some(())
}

/// Returns the character that a letter after a backslash stands for.
#[inline]
pub fn escaped(letter: u8) -> Option<u8> {
    COPY_ESCAPES
        .iter()
        .find(|escape| escape.1 == letter)
        .map(|escape| escape.0)
}

#[inline]
pub fn encode_copy_text(text: &str, out: &mut Vec<u8>) {
    if !stand_ins::has_stand_ins(text) {
        return encode_copy(text.as_bytes(), out);
    }
    for c in text.chars() {
        match stand_ins::byte_of(c) {
            Some(byte) => out.extend(format!("\\x{byte:02x}").bytes()),
            None => encode_copy(c.encode_utf8(&mut [0; 4]).as_bytes(), out),
        }
    }
}

#[inline]
pub fn encode_copy(text: &[u8], out: &mut Vec<u8>) {
    if !text.iter().fold(false, |found, &byte| {
        found | (byte < b' ') | (byte == b'\\')
    }) {
        return out.extend_from_slice(text);
    }
    for &byte in text {
        match COPY_ESCAPES.iter().find(|(escaped, _)| *escaped == byte) {
            Some(&(_, letter)) => out.extend_from_slice(&[b'\\', letter]),
            None => out.push(byte),
        }
    }
}
