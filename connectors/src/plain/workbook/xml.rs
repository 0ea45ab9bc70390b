//! Text in the XML of a workbook.

pub(super) const DECLARATION: &str =
    "<?xml version=\"1.0\" encoding=\"UTF-8\" standalone=\"yes\"?>\n";
/// Namespace of workbooks, sheets and styles.
pub(super) const MAIN: &str = "http://schemas.openxmlformats.org/spreadsheetml/2006/main";

/// Appends formatted text to a string.
macro_rules! put {
    ($xml:expr, $($format:tt)+) => {
        std::fmt::Write::write_fmt(&mut $xml, format_args!($($format)+)).expect("a string takes all text")
    };
}
pub(super) use put;

/// Appends the elements with the text of a cell.
///
/// LibreOffice also takes the `_x2_` of `icon_x2_dark` for an escape, and openpyxl would show an escaped underscore. Both
/// read it right from two runs of text.
pub(super) fn put_cell_text(xml: &mut String, text: &str) {
    let cuts = memchr::memchr_iter(b'_', text.as_bytes());
    let mut cuts = cuts
        .filter(|at| (1..4).contains(&escape_digits(&text[*at..])))
        .peekable();
    let (open, close) = match cuts.peek() {
        Some(_) => (r#"<r><t xml:space="preserve">"#, "</t></r>"),
        None => (r#"<t xml:space="preserve">"#, "</t>"),
    };
    let mut start = 0;
    for end in cuts.map(|at| at + 1).chain([text.len()]) {
        xml.push_str(open);
        put_text(xml, &text[start..end]);
        xml.push_str(close);
        start = end;
    }
}

/// Appends text to an element or an attribute. Characters that XML cannot have become `_xHHHH_`.
pub(super) fn put_text(xml: &mut String, text: &str) {
    let mut done = 0;
    for (at, c) in text.char_indices() {
        let entity = match c {
            '<' => Some("&lt;"),
            '>' => Some("&gt;"),
            '&' => Some("&amp;"),
            '"' => Some("&quot;"),
            // A parser would make it a line feed.
            '\r' => Some("&#13;"),
            '_' if escape_digits(&text[at..]) > 0 => None,
            _ if is_forbidden(c) => None,
            _ => continue,
        };
        xml.push_str(&text[done..at]);
        done = at + c.len_utf8();
        match entity {
            Some(entity) => xml.push_str(entity),
            None => put!(*xml, "_x{:04X}_", u32::from(c)),
        }
    }
    xml.push_str(&text[done..]);
}

/// Returns true for characters that XML 1.0 does not allow.
pub(super) fn is_forbidden(c: char) -> bool {
    matches!(c, '\0'..='\u{8}' | '\u{b}' | '\u{c}' | '\u{e}'..='\u{1f}' | '\u{fffe}' | '\u{ffff}')
}

/// Returns the number of digits of the escape that a reader could see at the start of a text, or else 0.
fn escape_digits(text: &str) -> usize {
    let Some(rest) = text.strip_prefix("_x") else {
        return 0;
    };
    let digits = rest
        .bytes()
        .take(4)
        .take_while(u8::is_ascii_hexdigit)
        .count();
    // The escape of a forbidden character begins with an underscore too.
    match rest[digits..].starts_with(|c| c == '_' || is_forbidden(c)) {
        true => digits,
        false => 0,
    }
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
    fn escapes_markup_controls_and_texts_that_look_escaped() {
        for (text, expected) in [
            ("<a b=\"&\">é", "&lt;a b=&quot;&amp;&quot;&gt;é"),
            ("\0\t\r\n\u{ffff}", "_x0000_\t&#13;\n_xFFFF_"),
            ("_x000D_x0041_", "_x005F_x000D_x005F_x0041_"),
            ("_x0041\u{1}", "_x005F_x0041_x0001_"),
            ("a_x_b_x00411_", "a_x_b_x00411_"),
        ] {
            let mut xml = String::new();
            put_text(&mut xml, text);
            assert_eq!(xml, expected);
        }
    }

    #[test]
    fn splits_between_characters() {
        assert_eq!(split_at_units("é😀b", 2), ("é", "😀b"));
        assert_eq!(split_at_units("é😀b", 4), ("é😀b", ""));
    }
}
