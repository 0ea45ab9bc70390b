//! Finds the values of a CSV file that a spreadsheet would run as formulas.

use super::tally::Tally;

/// Returns true if a spreadsheet would take a value, or a part of it, for a formula.
///
/// A spreadsheet whose separator is a semicolon or a tab ignores our commas and the quotes after them. A cell then
/// begins after each such separator or line break in the value.
pub(super) fn would_run(text: &str) -> bool {
    let bytes = text.as_bytes();
    if matches!(bytes.first(), Some(b'\t' | b'\r')) {
        return true;
    }
    // Without an early exit, this loop compares many bytes at once.
    let may_split = bytes.iter().fold(false, |found, byte| {
        found | (*byte == b';') | (*byte <= b'\r')
    });
    is_formula(text)
        || may_split
            && text
                .split([';', '\t', '\n', '\r'])
                .skip(1)
                .any(|part| is_formula(part.trim_start_matches('"')))
}

/// Returns the warning about the formulas of a source, if it has any.
pub(super) fn warning(formulas: &Tally) -> Option<String> {
    (!formulas.is_empty()).then(|| {
        format!(
            "a spreadsheet would run cells of this CSV as formulas: {formulas}; with `--format xlsx`, \
             `dump` and `import` write them as text"
        )
    })
}

fn is_formula(cell: &str) -> bool {
    match cell.as_bytes().first() {
        Some(b'=' | b'+' | b'@') => true,
        // A dash alone is text.
        Some(b'-') => cell.len() > 1 && !is_number(&cell[1..]),
        _ => false,
    }
}

/// Returns true for a number without a sign, with a decimal point or a decimal comma, and with or without groups.
fn is_number(text: &str) -> bool {
    let is_digit = |c: char| c.is_ascii_digit();
    let is_mark = |c: char| matches!(c, '.' | ',' | ' ' | '\u{a0}' | '\u{202f}');
    let (mantissa, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
    let exponent = exponent.strip_prefix(['+', '-']).unwrap_or(exponent);
    mantissa.ends_with(is_digit)
        && mantissa.chars().all(|c| is_digit(c) || is_mark(c))
        && !exponent.is_empty()
        && exponent.chars().all(is_digit)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tells_formulas_from_text_and_negative_numbers() {
        let formulas = "=1+1|+33 6 39 98 00 01|-1+A1|@SUM(A1)|\tx|\rx|-Infinity|-1e|a;=1|a\t@b|a\r\n=1|a;\"=1\"|-1;-b";
        for text in formulas.split('|') {
            assert!(would_run(text), "{text:?}");
        }
        for text in "|-|-1|-1.5|-1 250,50|-1e-7|a=1|a;b|a;-1;|a@b.test|2024-01-02|é".split('|') {
            assert!(!would_run(text), "{text:?}");
        }
    }
}
