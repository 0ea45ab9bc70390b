//! Strings of valid JSON. Unlike `serde_json`, these functions need at most one copy of a long string.

use std::borrow::Cow;

/// Returns the text of a string with its quotes, or `None` if it is malformed.
pub fn decode(string: &str) -> Option<Cow<'_, str>> {
    let inner = string.strip_prefix('"')?.strip_suffix('"')?;
    if memchr::memchr(b'\\', inner.as_bytes()).is_none() {
        return Some(inner.into());
    }
    let mut bytes = inner.as_bytes().to_vec();
    let len = unescape(&mut bytes)?;
    bytes.truncate(len);
    String::from_utf8(bytes).ok().map(Cow::Owned)
}

/// Replaces the escapes in the part between the quotes, in place. Returns the new length.
pub fn unescape(bytes: &mut [u8]) -> Option<usize> {
    let (mut read, mut len) = (0, 0);
    while let Some(&byte) = bytes.get(read) {
        if byte == b'\\' {
            let (character, escape_len) = escape(&bytes[read..])?;
            len += character.encode_utf8(&mut bytes[len..]).len();
            read += escape_len;
        } else {
            let plain = memchr::memchr(b'\\', &bytes[read..]).unwrap_or(bytes.len() - read);
            bytes.copy_within(read..read + plain, len);
            (read, len) = (read + plain, len + plain);
        }
    }
    Some(len)
}

/// Returns the length with its quotes of the string at the start of `bytes`. The error is the offset of half a surrogate pair.
pub fn len(bytes: &[u8]) -> Result<usize, usize> {
    let mut at = 1;
    loop {
        match bytes.get(at) {
            Some(b'"') => return Ok(at + 1),
            Some(b'\\') => at += escape(&bytes[at..]).ok_or(at)?.1,
            _ => at += memchr::memchr2(b'"', b'\\', &bytes[at..]).ok_or(at)?,
        }
    }
}

/// Returns the character of the escape at the start of `bytes`, and the length of the escape.
fn escape(bytes: &[u8]) -> Option<(char, usize)> {
    let unit = |at: usize| {
        let mut digits = bytes.get(at..at + 6)?.strip_prefix(b"\\u")?.iter();
        let unit = digits.try_fold(0, |unit, digit| {
            Some(unit * 16 + char::from(*digit).to_digit(16)?)
        });
        u16::try_from(unit?).ok()
    };
    let character = match *bytes.get(1)? {
        b'u' => {
            let first = unit(0)?;
            return match char::from_u32(first.into()) {
                Some(character) => Some((character, 6)),
                None => Some((char::decode_utf16([first, unit(6)?]).next()?.ok()?, 12)),
            };
        }
        b'b' => '\u{8}',
        b'f' => '\u{c}',
        b'n' => '\n',
        b'r' => '\r',
        b't' => '\t',
        byte @ (b'"' | b'\\' | b'/') => byte.into(),
        _ => return None,
    };
    Some((character, 2))
}

#[cfg(test)]
mod tests {
    use super::*;

    proptest::proptest! {
        #[test]
        fn agrees_with_serde(inner in r#"([aé/]|\\["\\/bfnrt]|\\u(0001|00E9|20ac|d83d|DE00)|\\ud83d\\ude00){0,6}"#) {
            let string = format!("\"{inner}\"");
            let expected = serde_json::from_str::<String>(&string).ok();
            assert_eq!(decode(&string).as_deref(), expected.as_deref());
            assert_eq!(len(format!("{string},\"\"").as_bytes()).ok(), expected.map(|_| string.len()));
        }
    }
}
