//! Undoes encodings that hide text: escapes of JSON, URLs and HTML, UTF-16, Windows-1252, hexadecimal digits and Base64.

use std::borrow::Cow;

use data_encoding::HEXLOWER_PERMISSIVE;
use unicode_normalization::char::compose;

use super::ascii::{ALPHANUMERIC, ESCAPE, GAP, HEX, SIGN, UPPER, is};
use owners::spelling::letters::composed;

/// Minimum number of hexadecimal or Base64 digits to decode. Fewer cannot hold an identifier.
const DIGITS_MIN: usize = 8;
/// Maximum length in bytes of an escape of HTML.
const ENTITY_LEN_MAX: usize = 10;

/// Passes each text to `visit` that results from decoding a part of `text` once.
pub(super) fn variants(text: &str, visit: &mut dyn FnMut(&str)) {
    let bytes = text.as_bytes();
    if let Cow::Owned(composed) = composed(text) {
        visit(&composed);
    }
    let (mut has_escape, mut has_digits, mut hex_run, mut previous) = (false, false, 0, b' ');
    for &byte in bytes {
        hex_run = (hex_run + 1) * usize::from(is(byte, HEX));
        has_escape |= is(byte, ESCAPE);
        has_digits |=
            (hex_run >= DIGITS_MIN) | (is(byte, UPPER) & is(previous, ALPHANUMERIC | SIGN));
        previous = byte;
    }
    if has_escape {
        let plain = unescape(text);
        if plain != bytes {
            texts(&plain, visit);
        }
    }
    if !has_digits {
        return;
    }
    for run in bytes
        .split(|byte| !is(*byte, ALPHANUMERIC | SIGN))
        .filter(|run| run.len() >= DIGITS_MIN)
    {
        base64(run, visit);
        // In a path, these characters are not digits.
        for part in run
            .split(|byte| !byte.is_ascii_alphanumeric())
            .filter(|part| part.len() >= DIGITS_MIN)
        {
            let digits = part
                .strip_prefix(b"x")
                .or_else(|| part.strip_prefix(b"0x"))
                .unwrap_or(part);
            if digits.iter().all(u8::is_ascii_hexdigit) {
                texts(
                    &HEXLOWER_PERMISSIVE.decode(digits).unwrap_or_default(),
                    visit,
                );
            } else if part.len() < run.len() {
                base64(part, visit);
            }
        }
    }
}

/// Passes bytes to `visit` as UTF-8. If they seem to be text in Windows-1252 or UTF-16, also passes them with its letters.
pub(super) fn texts(bytes: &[u8], visit: &mut dyn FnMut(&str)) {
    super::windows::pieces(bytes, |piece| texts_of_piece(piece, visit));
}

fn texts_of_piece(bytes: &[u8], visit: &mut dyn FnMut(&str)) {
    let text = String::from_utf8_lossy(bytes);
    visit(&text);
    // A third of all bytes pass this test, so random data hardly ever does.
    let is_usual = |byte: &&u8| is(**byte, ALPHANUMERIC | SIGN | GAP);
    if matches!(text, Cow::Borrowed(_))
        || bytes.iter().filter(is_usual).count() * 5 < bytes.len() * 3
    {
        return;
    }
    let mut latin = String::with_capacity(text.len());
    for chunk in bytes.utf8_chunks() {
        latin.push_str(chunk.valid());
        latin.extend(chunk.invalid().iter().map(|&byte| match byte {
            0x8a => 'Š',
            0x8c => 'Œ',
            0x8e => 'Ž',
            0x9a => 'š',
            0x9c => 'œ',
            0x9e => 'ž',
            0x80..=0x9f => ' ',
            _ => char::from(byte),
        }));
    }
    visit(&latin);
}

/// Accepts both alphabets of RFC 4648.
fn base64_digit(byte: u8) -> Option<u8> {
    Some(match byte {
        b'a'..=b'z' => byte - b'a' + 26,
        b'A'..=b'Z' => byte - b'A',
        b'0'..=b'9' => byte - b'0' + 52,
        b'+' | b'-' => 62,
        b'/' | b'_' => 63,
        _ => return None,
    })
}

fn base64(digits: &[u8], visit: &mut dyn FnMut(&str)) {
    // Ordinary words have no capital after their first letter.
    if !digits[1..].iter().any(u8::is_ascii_uppercase) {
        return;
    }
    let (mut bytes, mut pending, mut bits) = (Vec::with_capacity(digits.len()), 0_u32, 0);
    for digit in digits.iter().filter_map(|byte| base64_digit(*byte)) {
        (pending, bits) = (pending << 6 | u32::from(digit), bits + 6);
        if bits >= 8 {
            bits -= 8;
            bytes.push((pending >> bits) as u8);
        }
    }
    texts(&bytes, visit);
}

fn unescape(text: &str) -> Vec<u8> {
    let (mut out, mut rest) = (Vec::with_capacity(text.len()), text);
    while let Some(at) = rest.find(['\\', '%', '&', '\0']) {
        out.extend_from_slice(&rest.as_bytes()[..at]);
        rest = &rest[at..];
        let len = if let Some(byte) = rest
            .strip_prefix('%')
            .and_then(|digits| u8::from_str_radix(digits.get(..2)?, 16).ok())
        {
            out.push(byte);
            3
        } else if let Some((c, len)) = escaped_character(rest) {
            out.extend_from_slice(c.encode_utf8(&mut [0; 4]).as_bytes());
            len
        } else {
            // Latin text in UTF-16 has a zero byte after each letter.
            out.extend(rest.bytes().next().filter(|byte| *byte != 0));
            1
        };
        rest = &rest[len..];
    }
    out.extend_from_slice(rest.as_bytes());
    out
}

/// Returns the character that an escape of JSON or HTML stands for, and the length of the escape.
fn escaped_character(text: &str) -> Option<(char, usize)> {
    let code = |digits: &str, radix| char::from_u32(u32::from_str_radix(digits, radix).ok()?);
    match text.as_bytes() {
        [b'\\', b'u', ..] => Some((code(text.get(2..6)?, 16)?, 6)),
        [b'\\', b'\\', ..] => Some(('\\', 2)),
        [b'\\', b'n' | b'r' | b't' | b'f' | b'b', ..] => Some((' ', 2)),
        [b'&', ..] => {
            let end = text
                .bytes()
                .take(ENTITY_LEN_MAX)
                .position(|byte| byte == b';')?;
            let c = match text[1..end].strip_prefix('#') {
                Some(number) => number
                    .strip_prefix(['x', 'X'])
                    .map_or_else(|| code(number, 10), |digits| code(digits, 16))?,
                None => named_letter(&text[1..end]).unwrap_or(' '),
            };
            Some((c, end + 1))
        }
        _ => None,
    }
}

/// Returns the letter of an entity of HTML, such as `eacute`.
fn named_letter(name: &str) -> Option<char> {
    let (base, rest) = name.split_at_checked(1)?;
    let accent = match rest {
        "grave" => '\u{300}',
        "acute" => '\u{301}',
        "circ" => '\u{302}',
        "tilde" => '\u{303}',
        "uml" => '\u{308}',
        "ring" => '\u{30a}',
        "cedil" => '\u{327}',
        _ => {
            let others = [
                ("szlig", 'ß'),
                ("oelig", 'œ'),
                ("OElig", 'Œ'),
                ("aelig", 'æ'),
                ("AElig", 'Æ'),
                ("oslash", 'ø'),
                ("Oslash", 'Ø'),
            ];
            return others
                .iter()
                .find(|(known, _)| *known == name)
                .map(|(_, letter)| *letter);
        }
    };
    compose(base.chars().next()?, accent)
}
