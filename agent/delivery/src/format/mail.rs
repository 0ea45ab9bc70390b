//! Undoes the encoding, wrapping and quoting that mail and chat programs apply to a ticket. The caller picks
//! the right result by its checksum.

use data_encoding::{BASE64, HEXUPPER_PERMISSIVE};
use zeroize::Zeroizing;

/// Minimum length of the first line of a Base64 part.
const BASE64_LINE_MIN: usize = 40;
/// Maximum length of an HTML entity, between `&` and `;`.
const ENTITY_LEN_MAX: usize = 8;

/// Passes each possible reading of a mail to `read`. Headers are not needed, because people paste mails without them.
pub(super) fn readings(mail: &str, read: &mut dyn FnMut(&str)) {
    for decode in [str::to_owned, quoted_printable, base64_parts] {
        let body = Zeroizing::new(decode(mail));
        for clean in [str::to_owned, without_quoting, without_html] {
            read(&Zeroizing::new(clean(&body)));
        }
    }
}

/// Decodes the letters of ASCII, and drops other bytes.
fn quoted_printable(text: &str) -> String {
    let mut parts = text.split('=');
    let mut plain = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let digits = part.as_bytes().get(..2);
        match digits.and_then(|digits| HEXUPPER_PERMISSIVE.decode(digits).ok()) {
            Some(bytes) => {
                plain.extend(bytes.into_iter().filter(u8::is_ascii).map(char::from));
                plain.push_str(&part[2..]);
            }
            None => plain.push_str(part.trim_start_matches(['\r', '\n'])),
        }
    }
    plain
}

/// Returns the decoded lines of all parts in Base64.
fn base64_parts(text: &str) -> String {
    let mut plain = String::new();
    let mut is_inside = false;
    for line in text.lines() {
        let line = line.trim_matches(['>', ' ', '\t']);
        let may_be_part = is_inside || line.len() >= BASE64_LINE_MIN;
        let bytes = may_be_part.then(|| BASE64.decode(line.as_bytes()).ok());
        let bytes = Zeroizing::new(bytes.flatten().unwrap_or_default());
        is_inside = !bytes.is_empty();
        plain.push_str(&String::from_utf8_lossy(&bytes));
    }
    plain
}

/// Joins the lines, without quote prefixes such as `Ann> ` and without JSON's escaped line breaks.
fn without_quoting(text: &str) -> String {
    let lines = text.lines().flat_map(|line| line.split("\\n"));
    lines
        .filter_map(|line| line.trim_end_matches("\\r").rsplit('>').next())
        .collect()
}

fn without_html(text: &str) -> String {
    let mut plain = String::with_capacity(text.len());
    for piece in text.split('<') {
        let content = piece.split_once('>').map_or(piece, |(_tag, rest)| rest);
        let mut parts = content.split('&');
        plain.push_str(parts.next().unwrap_or_default());
        for part in parts {
            match part.split_once(';') {
                Some((entity, rest)) if entity.len() <= ENTITY_LEN_MAX => {
                    plain.extend(numbered_letter(entity));
                    plain.push_str(rest);
                }
                _ => plain.push_str(part),
            }
        }
    }
    plain
}

fn numbered_letter(entity: &str) -> Option<char> {
    let number = entity.strip_prefix('#')?;
    let code = match number.strip_prefix(['x', 'X']) {
        Some(digits) => u32::from_str_radix(digits, 16),
        None => number.parse(),
    };
    char::from_u32(code.ok()?)
}
