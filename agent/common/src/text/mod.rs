//! Formats values for people.

mod quoting;
mod source_labels;
mod time;

use std::{collections::BTreeSet, fmt};

use cid::Cid;
use serde::Serializer;

pub use quoting::{shell_quoted, unit_quoted};
pub use source_labels::SourceLabels;
pub use time::{day, file_time, in_seconds, iso_time, local_time};

/// Shows untrusted text with its control characters escaped, so that it cannot control the terminal.
pub struct Printable<'a>(pub &'a str);

impl fmt::Display for Printable<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for c in self.0.chars() {
            if c.is_control() || is_bidi_control(c) {
                write!(f, "{}", c.escape_unicode())?;
            } else {
                write!(f, "{c}")?;
            }
        }
        Ok(())
    }
}

/// Returns a text like [`Printable`], but keeps its newlines and tabs.
pub fn printable_lines(text: &str) -> String {
    let escape = |part: &str| {
        let content = part.trim_end_matches(['\n', '\t']);
        format!("{}{}", Printable(content), &part[content.len()..])
    };
    text.split_inclusive(['\n', '\t']).map(escape).collect()
}

fn is_bidi_control(c: char) -> bool {
    matches!(c, '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Returns the tags of a snapshot, such as `tags: a, b`, or `None` if it has none.
pub fn tag_list(tags: &[String]) -> Option<String> {
    match tags.is_empty() {
        true => None,
        false => Some(format!("tags: {}", Printable(&tags.join(", ")))),
    }
}

/// Formats a size in bytes with a unit, such as `4.84 KiB`.
pub struct Size(pub u64);

impl fmt::Display for Size {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", indicatif::BinaryBytes(self.0))
    }
}

/// Number of characters of an abbreviated CID. Commands accept such a CID, and the first 8 characters say little, because
/// all roots begin with `bafybei`.
const SHORT_CID_LEN: usize = 16;
/// Number of snapshots that a sentence names.
const NAMED_MAX: usize = 3;

/// Returns the start of a CID.
pub fn short_cid(root: &Cid) -> String {
    let mut name = root.to_string();
    name.truncate(SHORT_CID_LEN);
    name
}

/// Names a few snapshots by the start of their CIDs, and counts the others.
pub fn short_cids(roots: &BTreeSet<Cid>) -> String {
    first_few(roots.iter().map(short_cid))
}

/// Joins a few names, and counts the others.
pub fn first_few(all: impl ExactSizeIterator<Item = String>) -> String {
    let count = all.len();
    let names = Vec::from_iter(all.take(NAMED_MAX)).join(", ");
    match count.saturating_sub(NAMED_MAX) {
        0 => names,
        more => format!("{names} and {more} more"),
    }
}

/// Returns a number of snapshots, such as `2 snapshots`.
pub fn snapshots(count: usize) -> String {
    match count {
        1 => "1 snapshot".to_owned(),
        _ => format!("{count} snapshots"),
    }
}

/// Returns a number of tenants, such as `2 tenants`.
pub fn tenants(count: usize) -> String {
    match count {
        1 => "1 tenant".to_owned(),
        _ => format!("{count} tenants"),
    }
}

/// Serialises a field of a report, such as a CID, as its text.
pub fn as_text<S: Serializer>(value: &impl fmt::Display, to: S) -> Result<S::Ok, S::Error> {
    to.collect_str(value)
}

pub(crate) fn as_texts<S: Serializer>(
    values: impl IntoIterator<Item = impl fmt::Display>,
    to: S,
) -> Result<S::Ok, S::Error> {
    to.collect_seq(values.into_iter().map(|value| value.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escapes_control_characters() {
        let hostile = "a\x1b[2Jb\n\u{202e}c é";
        assert_eq!(
            Printable(hostile).to_string(),
            "a\\u{1b}[2Jb\\u{a}\\u{202e}c é"
        );
    }
}
