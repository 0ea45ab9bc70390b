//! Numbers as spreadsheets write them.

use super::Notation;

/// Separators of thousands that are never a decimal mark.
const SEPARATORS: [char; 6] = [' ', '\u{a0}', '\u{202f}', '\u{2009}', '\'', '\u{2019}'];

/// Appends a number in the syntax of JSON. The caller checks its exponent.
pub(super) fn standardize(text: &str, notation: Notation, out: &mut String) -> Option<()> {
    let (mark, separator) = match notation {
        Notation::DecimalComma => (',', Some('.')),
        Notation::DecimalPoint => ('.', Some(',')),
        _ => ('.', None),
    };
    let negative = text.strip_prefix(['-', '\u{2212}']);
    let text = negative.or_else(|| text.strip_prefix('+')).unwrap_or(text);
    let (text, exponent) = text.split_at(text.find(['e', 'E']).unwrap_or(text.len()));
    let (whole, fraction) = text.split_once(mark).unwrap_or((text, ""));
    let mut groups = whole.split(|c| Some(c) == separator || SEPARATORS.contains(&c));
    let first = groups.next()?;
    let is_empty = whole.is_empty() && fraction.is_empty();
    (are_digits(first) && are_digits(fraction) && !is_empty).then_some(())?;

    let significant = first.trim_start_matches('0');
    out.extend(negative.map(|_| '-'));
    out.push_str(if significant.is_empty() {
        "0"
    } else {
        significant
    });
    // `12.5` must not become 125, nor `0.125`.
    let can_lead = significant == first && (1..=3).contains(&first.len());
    for group in groups {
        (can_lead && group.len() == 3 && are_digits(group)).then(|| out.push_str(group))?;
    }
    if !fraction.is_empty() {
        out.extend([".", fraction]);
    }
    out.push_str(exponent);
    Some(())
}

fn are_digits(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_digit())
}
