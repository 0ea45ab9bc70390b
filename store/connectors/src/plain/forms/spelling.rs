//! Finds the spelling of numbers and times, and applies it again.

use std::{fmt, iter};

const ZONES: [&str; 4] = ["+00:00", "Z", "+00", ""];
const DATE_LEN: usize = "2000-01-01".len();
const FRACTION_LEN_MAX: u8 = 6;

/// Spelling of a time or a timestamp of ISO 8601.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct TimeStyle {
    has_t: bool,
    /// Least number of digits in a fraction.
    digits: u8,
    /// Whole seconds have a fraction too.
    pads_whole: bool,
    zone: &'static str,
}

/// Returns the least number of digits after the point that gives the spelling of a number. Prefers `last`.
pub(super) fn scale(number: &str, last: u8) -> u8 {
    if number.contains(['e', 'E']) {
        // The point keeps a real from becoming an integer.
        return 1;
    }
    let (_, fraction) = number.split_once('.').unwrap_or_default();
    let needed = fraction.trim_end_matches('0').len();
    match fraction.len() {
        written if needed.max(last.into()) == written => last,
        written if written == needed => 0,
        written => written.try_into().unwrap_or(u8::MAX),
    }
}

/// Appends a number or a time, with at least `scale` digits after its point, and no other zeros at its end.
pub(super) fn put_scaled(text: &str, scale: u8, out: &mut String) {
    if text.contains(['e', 'I', 'N']) {
        return out.push_str(text);
    }
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let fraction = fraction.trim_end_matches('0');
    out.push_str(whole);
    if scale > 0 || !fraction.is_empty() {
        out.push('.');
        out.push_str(fraction);
        let zeros = usize::from(scale).saturating_sub(fraction.len());
        out.extend(iter::repeat_n('0', zeros));
    }
}

impl TimeStyle {
    /// Returns a style that gives the spelling of a time. Prefers `last`.
    pub(super) fn of(text: &str, last: Self) -> Self {
        let (time, zone) = split_zone(text);
        let (digits, pads_whole) = match time.split_once('.') {
            Some(_) if is_whole(time) => (scale(time, last.digits), true),
            Some(_) => (scale(time, last.digits), last.pads_whole),
            None => (last.digits, false),
        };
        Self {
            has_t: time.contains('T'),
            digits: digits.min(FRACTION_LEN_MAX),
            pads_whole,
            zone,
        }
    }

    /// Appends a time that has a space after its date in this style.
    pub(super) fn put(self, text: &str, out: &mut String) {
        let (mut time, zone) = split_zone(text);
        if let Some((date, rest)) = time
            .split_once(' ')
            .filter(|parts| parts.0.len() == DATE_LEN)
        {
            out.push_str(date);
            out.push(if self.has_t { 'T' } else { ' ' });
            time = rest;
        }
        let has_fraction = self.pads_whole || !is_whole(time);
        put_scaled(time, if has_fraction { self.digits } else { 0 }, out);
        out.push_str(if zone.is_empty() { "" } else { self.zone });
    }

    pub(super) fn parse(text: &str) -> Option<Self> {
        let [
            separator @ (b'T' | b'_'),
            digits @ b'0'..=b'6',
            pads @ (b'!' | b'?'),
            zone @ ..,
        ] = text.as_bytes()
        else {
            return None;
        };
        Some(Self {
            has_t: *separator == b'T',
            digits: digits - b'0',
            pads_whole: *pads == b'!',
            zone: ZONES.into_iter().find(|known| known.as_bytes() == zone)?,
        })
    }
}

impl fmt::Display for TimeStyle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let separator = if self.has_t { 'T' } else { '_' };
        let pads = if self.pads_whole { '!' } else { '?' };
        write!(f, "{separator}{}{pads}{}", self.digits, self.zone)
    }
}

fn split_zone(text: &str) -> (&str, &'static str) {
    let split = |zone| Some((text.strip_suffix(zone)?, zone));
    ZONES.into_iter().find_map(split).unwrap_or((text, ""))
}

fn is_whole(time: &str) -> bool {
    (time.split_once('.')).is_none_or(|(_, fraction)| fraction.bytes().all(|digit| digit == b'0'))
}
