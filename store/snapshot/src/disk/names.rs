//! Names of files as text. A name can have any bytes, and commands accept what they print.

use std::borrow::Cow;

/// Returns a name as text, with an escape such as `\xe9` for each byte that is not part of UTF-8.
#[must_use]
pub fn name_text(name: &[u8]) -> Cow<'_, str> {
    map_invalid(name, |byte, text| text.push_str(&format!("\\x{byte:02x}")))
}

/// Returns a name as text, with a character for private use in the place of each byte that is not part of UTF-8.
#[must_use]
pub fn glob_text(name: &[u8]) -> Cow<'_, str> {
    const LAST_PRIVATE_BLOCK: u32 = 0x10_ff00;
    map_invalid(name, |byte, text| {
        text.extend(char::from_u32(LAST_PRIVATE_BLOCK + u32::from(byte)));
    })
}

fn map_invalid(name: &[u8], push: impl Fn(u8, &mut String)) -> Cow<'_, str> {
    if let Ok(text) = str::from_utf8(name) {
        return text.into();
    }
    let mut text = String::new();
    for chunk in name.utf8_chunks() {
        text.push_str(chunk.valid());
        for &byte in chunk.invalid() {
            push(byte, &mut text);
        }
    }
    text.into()
}

/// Decodes the escapes in a printed name: `\x80` to `\xff` for bytes, and `\u{a}` for control characters. Other
/// backslashes stay.
#[must_use]
pub(crate) fn unescape(text: &[u8]) -> Vec<u8> {
    let (mut name, mut rest) = (Vec::new(), text);
    while let Some((&first, after)) = rest.split_first() {
        if let Some((byte, after)) = byte_escape(rest) {
            name.push(byte);
            rest = after;
        } else if let Some((character, after)) = character_escape(rest) {
            name.extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes());
            rest = after;
        } else {
            name.push(first);
            rest = after;
        }
    }
    name
}

fn byte_escape(text: &[u8]) -> Option<(u8, &[u8])> {
    let (digits, rest) = text.strip_prefix(b"\\x")?.split_at_checked(2)?;
    let byte = u8::try_from(hexadecimal(digits)?).ok()?;
    (!byte.is_ascii()).then_some((byte, rest))
}

fn character_escape(text: &[u8]) -> Option<(char, &[u8])> {
    let text = text.strip_prefix(b"\\u{")?;
    let end = text.iter().take(7).position(|&byte| byte == b'}')?;
    let character = char::from_u32(hexadecimal(&text[..end])?)?;
    Some((character, &text[end + 1..]))
}

fn hexadecimal(digits: &[u8]) -> Option<u32> {
    u32::from_str_radix(str::from_utf8(digits).ok()?, 16).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn printed_names_decode_to_their_bytes() {
        for (name, text) in [
            (&b"caf\xe9.txt"[..], r"caf\xe9.txt"),
            (b"\xc3\xa9\xc3", r"é\xc3"),
            (br"dev-a\x2db.mount", r"dev-a\x2db.mount"),
            (br"\x\u{\u{d800}\xe", r"\x\u{\u{d800}\xe"),
        ] {
            assert_eq!(name_text(name), text);
            assert_eq!(unescape(text.as_bytes()), name);
        }
        assert_eq!(unescape(br"a\u{a}b\u{202e}"), "a\nb\u{202e}".as_bytes());
    }
}
