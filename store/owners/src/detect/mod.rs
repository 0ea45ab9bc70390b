//! Recognises structured identifiers by their form and their check digits.

mod checksum;
pub mod column;
pub mod column_name;
pub mod form;
pub mod header;
mod personal_names;
pub(crate) mod secret_names;
mod vocabulary;

pub use header::names_a_person;
pub use personal_names::is_first_name;

use std::{fmt, net::IpAddr, ops::Range};

use crate::{
    schema::starts_with_date,
    spelling::{
        Order, WrittenDate,
        letters::{ascii_punctuation, is_accent},
    },
};

/// Maximum number of letters and digits in a code. IBANs are the longest.
const CODE_LEN_MAX: usize = 34;
/// Maximum length of an IP address.
const ADDRESS_LEN_MAX: usize = 45;
/// Characters between the groups of a code or a phone number.
const SEPARATORS: &[u8] = b" .-/()";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    Email,
    Phone,
    Iban,
    Card,
    IpAddress,
    Nir,
    Siren,
    Siret,
    GermanTaxId,
    GermanIdCard,
    SpanishId,
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Email => "e-mail address",
            Self::Phone => "phone number",
            Self::Iban => "IBAN",
            Self::Card => "card number",
            Self::IpAddress => "IP address",
            Self::Nir => "French NIR",
            Self::Siren => "SIREN",
            Self::Siret => "SIRET",
            Self::GermanTaxId => "German tax id",
            Self::GermanIdCard => "German identity card number",
            Self::SpanishId => "Spanish DNI or NIE",
        })
    }
}

/// Returns the structured identifiers in a text, each with its position in bytes. They can overlap.
#[must_use]
pub fn find(text: &str) -> Vec<(Range<usize>, Kind)> {
    let mut found = find_as_written(text);
    if text.is_ascii() || !text.contains(|c| ascii_punctuation(c).is_some()) {
        return found;
    }
    // Word processors put no-break spaces into phone numbers. After each one, this has the position in both texts.
    let (mut typed, mut positions) = (String::with_capacity(text.len()), vec![(0, 0)]);
    for (at, c) in text.char_indices() {
        let plain = ascii_punctuation(c);
        typed.push(plain.unwrap_or(c));
        positions.extend(plain.map(|_| (typed.len(), at + c.len_utf8())));
    }
    let original = |at: usize| {
        let (typed, original) = positions[positions.partition_point(|(typed, _)| *typed <= at) - 1];
        original + (at - typed)
    };
    let more = find_as_written(&typed).into_iter();
    found.extend(more.map(|(span, kind)| (original(span.start)..original(span.end), kind)));
    found.sort_by_key(|(span, kind)| (span.start, span.end, *kind));
    found.dedup();
    found
}

fn find_as_written(text: &str) -> Vec<(Range<usize>, Kind)> {
    let bytes = text.as_bytes();
    let mut found: Vec<_> = emails(text).map(|span| (span, Kind::Email)).collect();
    let mut at = 0;
    while at < bytes.len() {
        let word = bytes[at..]
            .iter()
            .take_while(|byte| byte.is_ascii_alphanumeric())
            .count();
        let may_begin =
            matches!(bytes[at], b'+' | b'(') || bytes[at..at + word].iter().any(u8::is_ascii_digit);
        at += if !may_begin {
            word.max(1)
        } else if starts_with_date(&text[at..])
            && !bytes.get(at + 10).is_some_and(u8::is_ascii_digit)
        {
            10
        } else if let Some((len, kind)) =
            address_at(&text[at..]).or_else(|| code_at(&text[at..], &bytes[..at]))
        {
            found.push((at..at + len, kind));
            len
        } else {
            word.max(1)
        };
    }
    found
}

pub fn emails(text: &str) -> impl Iterator<Item = Range<usize>> {
    memchr::memchr_iter(b'@', text.as_bytes()).filter_map(|at| email_around(text, at))
}

fn email_around(text: &str, at: usize) -> Option<Range<usize>> {
    let start = text[..at]
        .trim_end_matches(|c: char| c.is_alphanumeric() || is_accent(c) || "._%+-'".contains(c))
        .len();
    let start = at - text[start..at].trim_start_matches(['\'', '.']).len();
    let domain = text[at + 1..]
        .split(|c: char| !c.is_alphanumeric() && !is_accent(c) && c != '.' && c != '-')
        .next()?
        .trim_end_matches(['.', '-']);
    let (name, ending) = domain.rsplit_once('.')?;
    (start < at && !name.is_empty() && ending.len() >= 2 && ending.starts_with(char::is_alphabetic))
        .then_some(start..at + 1 + domain.len())
}

fn address_at(text: &str) -> Option<(usize, Kind)> {
    let len = text
        .bytes()
        .take(ADDRESS_LEN_MAX + 1)
        .take_while(|byte| byte.is_ascii_hexdigit() || b".:".contains(byte))
        .count();
    let whole = Some(text[..len].trim_end_matches(['.', ':'])).filter(|whole| whole.len() >= 7)?;
    let without_port = whole.split(':').next()?;
    [whole, without_port]
        .into_iter()
        .find(|address| address.parse::<IpAddr>().is_ok())
        .map(|address| (address.len(), Kind::IpAddress))
}

/// Returns the length of the longest code at the start of a text, or else that of the longest phone number.
fn code_at(text: &str, before: &[u8]) -> Option<(usize, Kind)> {
    let bytes = text.as_bytes();
    let (mut compact, mut len, mut gap) = ([0; CODE_LEN_MAX], 0, 0);
    let (mut code, mut phone, mut is_spaced) = (None, None, false);
    for (at, &byte) in bytes.iter().enumerate().skip(usize::from(bytes[0] == b'+')) {
        if SEPARATORS.contains(&byte) && gap < 2 {
            gap += 1;
            continue;
        }
        if gap == 2 && matches!(&bytes[at - 2..=at], b" / " | b" - ") {
            let next = &bytes[at + 1..];
            let next = &next[..next.iter().take_while(|byte| byte.is_ascii_digit()).count()];
            let is_extension = is_spaced && next.len() <= 4 && !next.starts_with(b"0");
            if is_extension || is_area_code(before, &bytes[..at - 2], next) {
                (gap, is_spaced) = (3, true);
                continue;
            }
        }
        if !byte.is_ascii_alphanumeric() || len == CODE_LEN_MAX {
            break;
        }
        compact[len] = byte.to_ascii_uppercase();
        (len, gap) = (len + 1, 0);
        if len >= 8 && !bytes.get(at + 1).is_some_and(u8::is_ascii_alphanumeric) {
            if bytes[0].is_ascii_alphanumeric() && !is_spaced {
                code = checksum::kind_of(&compact[..len])
                    .map(|kind| (at + 1, kind))
                    .or(code);
            }
            let is_marked = b"+(0".contains(&bytes[0]) || at > len;
            if is_marked && len >= 9 && has_phone_form(&text[..=at]) {
                phone = Some((at + 1, Kind::Phone));
            }
        }
    }
    // Of equal lengths, this returns the last one.
    [phone, code]
        .into_iter()
        .flatten()
        .max_by_key(|(len, _)| *len)
}

/// Returns true for the `030` of `030 / 123 456 78`, but not for the start of a range. `next` has the digits after the gap.
fn is_area_code(before: &[u8], code: &[u8], next: &[u8]) -> bool {
    let digits = code.iter().filter(|byte| byte.is_ascii_digit()).count();
    let has_prefix = match code {
        [b'+', b'1'..=b'9', ..] | [b'0', b'0', b'1'..=b'9', ..] => (2..=9).contains(&digits),
        [b'0', b'1'..=b'9', ..] => (3..=6).contains(&code.len()) && digits == code.len(),
        _ => false,
    };
    // `1 050 - 100 000`, and `01067 - 01328`.
    let ends_amount = code.len() == 3 && matches!(before, [.., b'0'..=b'9', b' ' | b'.' | b',']);
    let is_range = next.len() == code.len() && next.starts_with(b"0");
    has_prefix && !ends_amount && !is_range && !code.iter().any(|byte| b"./-".contains(byte))
}

/// Returns true for 6 to 15 digits with the usual separators, unless they are a date or a fraction.
fn has_phone_form(text: &str) -> bool {
    let number = text.strip_prefix('+').unwrap_or(text);
    let is_fraction = || text.contains('.') && text.parse::<f64>().is_ok();
    (6..=15).contains(&number.bytes().filter(u8::is_ascii_digit).count())
        && number
            .bytes()
            .all(|byte| byte.is_ascii_digit() || SEPARATORS.contains(&byte))
        && year_of(text).is_none()
        && !is_fraction()
}

/// Returns the year of a date such as `1982-03-29`, `3/29/1982` or `29.03.1982`.
fn year_of(text: &str) -> Option<u32> {
    let mut parts = text
        .split([' ', 'T'])
        .next()?
        .split(['-', '/', '.'])
        .map(|part| part.parse::<u32>().ok());
    match [parts.next()??, parts.next()??, parts.next()??] {
        [year @ 1800..=2200, 1..=12, 1..=31] | [1..=31, 1..=31, year @ 1800..=2200] => {
            parts.next().is_none().then_some(year)
        }
        _ => None,
    }
}

/// Returns the year of a date in any spelling. One with two digits is at most five years after `this_year`.
fn written_year(text: &str, this_year: u32) -> Option<u32> {
    year_of(text).or_else(|| {
        let written = WrittenDate::parse(text)?;
        let date = [Order::Dmy, Order::Mdy, Order::Ymd]
            .into_iter()
            .find_map(|order| written.date(order))?;
        let (year, latest) = (u32::from(date.year().unsigned_abs()), this_year + 5);
        match written.has_century() {
            true => Some(year).filter(|year| (1800..=2200).contains(year)),
            // `1.2.10` is a version.
            false if text.contains('.') && text.len() < 8 => None,
            false => Some(latest - (latest - year % 100) % 100),
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_each_kind_inside_a_sentence() {
        for (value, kind) in [
            ("o'neil+x@mail.example.fr", Kind::Email),
            ("+33 6 12 34 56 78", Kind::Phone),
            ("he\u{301}le\u{300}ne@mail.example.fr", Kind::Email),
            ("06\u{a0}39\u{202f}98\u{2011}00\u{a0}01", Kind::Phone),
            ("(030) 1234-5678", Kind::Phone),
            ("030 / 123 456 78", Kind::Phone),
            ("0171 / 8327841", Kind::Phone),
            ("0221 - 490841", Kind::Phone),
            ("+49 (0)221 / 490841 - 12", Kind::Phone),
            ("FR14 2004 1010 0505 0001 3M02 606", Kind::Iban),
            ("4111-1111-1111-1111", Kind::Card),
            ("203.0.113.9", Kind::IpAddress),
            ("2001:db8::1", Kind::IpAddress),
            ("2 55 08 14 168 025 38", Kind::Nir),
            ("732 829 320", Kind::Siren),
            ("73282932000074", Kind::Siret),
            ("86095742719", Kind::GermanTaxId),
            ("T220001293", Kind::GermanIdCard),
            ("12345678Z", Kind::SpanishId),
            ("X1234567L", Kind::SpanishId),
        ] {
            assert_eq!(
                find(&format!("é is {value}. Thanks")),
                [(6..6 + value.len(), kind)],
                "{value}"
            );
        }
    }

    #[test]
    fn ignores_wrong_check_digits_dates_and_amounts() {
        for text in [
            "4111111111111112",
            "12345678A",
            "86095742718",
            "DE89370400440532013001",
            "2026-01-31 10:15:30",
            "on 31.01.2026 10 parts",
            "a@b",
            "12.50",
            "10000 - 250000",
            "1 050 - 100 000",
            "01.01.26 - 31.12.26",
            "01/2024 - 12/2024",
            "01067 - 01328",
        ] {
            assert_eq!(find(text), [], "{text}");
        }
    }
}
