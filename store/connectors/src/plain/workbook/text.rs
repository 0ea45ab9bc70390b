//! Text in the cells and names of sheets.

/// Returns true for characters that a workbook has only as an escape, `_xHHHH_`.
pub(super) fn is_escaped(c: char) -> bool {
    matches!(c, '\0'..='\u{8}' | '\u{b}'..='\u{1f}' | '\u{fffe}' | '\u{ffff}')
}

/// Splits a text wherever a spreadsheet would see an escape that the library does not. Returns nothing if there is no such place.
///
/// LibreOffice also takes the `_x2_` of `icon_x2_dark` for an escape, but reads it right from two runs of text.
pub(super) fn runs(text: &str) -> Vec<&str> {
    let cuts = memchr::memchr_iter(b'_', text.as_bytes()).filter(|at| looks_escaped(&text[*at..]));
    let (mut runs, mut start) = (Vec::new(), 0);
    for at in cuts {
        runs.push(&text[start..=at]);
        start = at + 1;
    }
    runs.extend((start > 0).then(|| &text[start..]));
    runs
}

fn looks_escaped(text: &str) -> bool {
    let Some(rest) = text.strip_prefix("_x") else {
        return false;
    };
    let digits = rest
        .bytes()
        .take(4)
        .take_while(u8::is_ascii_hexdigit)
        .count();
    // The escape of the next character begins with an underscore too.
    digits > 0 && rest[digits..].starts_with(|c| (c == '_' && digits < 4) || is_escaped(c))
}

/// Returns a number of bytes that the XML of a text does not exceed.
pub(super) fn xml_len_max(text: &str) -> u64 {
    let is_special = |byte: &u8| matches!(byte, ..b' ' | b'&' | b'<' | b'>' | b'_' | 0xef);
    (text.len() + 16 * text.bytes().filter(is_special).count()) as u64
}

/// Splits a text after at most `len` units of UTF-16, in which spreadsheets count characters.
pub(super) fn split_at_units(text: &str, len: usize) -> (&str, &str) {
    if text.len() <= len {
        return (text, "");
    }
    let mut units = 0;
    let end = text.find(|c: char| {
        units += c.len_utf16();
        units > len
    });
    text.split_at(end.unwrap_or(text.len()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cuts_texts_that_look_escaped() {
        assert_eq!(runs("icon_x2_dark"), ["icon_", "x2_dark"]);
        assert_eq!(runs("_x0041\u{1}"), ["_", "x0041\u{1}"]);
        for text in ["", "a_x_b_x00411_", "_x000D_"] {
            assert!(runs(text).is_empty(), "{text}");
        }
    }

    #[test]
    fn splits_between_characters() {
        assert_eq!(split_at_units("é😀b", 2), ("é", "😀b"));
        assert_eq!(split_at_units("é😀b", 4), ("é😀b", ""));
    }
}
