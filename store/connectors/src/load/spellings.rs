//! Unusual spellings of numbers and times that still have only one meaning.

use std::borrow::Cow;

use tables::values::Decimal;

/// Completes `.5` and `5.`.
pub(crate) fn with_zeros(number: &str) -> Cow<'_, str> {
    match number.split_once('.') {
        Some((whole, "")) => whole.into(),
        Some((sign @ ("" | "-"), fraction)) => format!("{sign}0.{fraction}").into(),
        _ => number.into(),
    }
}

/// Spells `20200102030405` or `2020/1/2 3:04` as databases do. With a shorter year, the century is unknown.
pub(crate) fn usual_instant(text: &str) -> Option<String> {
    let text = if text == "0" { "00000000" } else { text };
    let ([year, month, day], time) = if text.get(..8).is_some_and(is_digits) {
        let time = text[8..].trim_start_matches(['T', ' ']);
        ([&text[..4], &text[4..6], &text[6..8]], time)
    } else {
        let (date, time) = text.split_once(['T', ' ']).unwrap_or((text, ""));
        (
            <[&str; 3]>::try_from(Vec::from_iter(date.split(['-', '/', '.']))).ok()?,
            time,
        )
    };
    let is_midnight = time.trim_matches(['.', '0']).is_empty();
    let time = usual_time(if is_midnight { "0:0" } else { time })?;
    (year.len() == 4 && [year, month, day].into_iter().all(is_digits))
        .then(|| format!("{year}-{month:0>2}-{day:0>2} {time}"))
}

/// Spells `030405` or `3:04` as databases do. Fewer digits without a colon can mean seconds or hours.
pub(crate) fn usual_time(text: &str) -> Option<String> {
    let (sign, text) = text.split_at(usize::from(text.starts_with('-')));
    let (whole, fraction) = text.split_at(text.find('.').unwrap_or(text.len()));
    let parts = match Vec::from_iter(whole.split(':'))[..] {
        [all] if all.len() == 6 && is_digits(all) => [&all[..2], &all[2..4], &all[4..]],
        [hour, minute] if fraction.is_empty() => [hour, minute, "0"],
        [hour, minute, second] => [hour, minute, second],
        _ => return None,
    };
    let [hour, minute, second] = parts;
    parts
        .into_iter()
        .all(is_digits)
        .then(|| format!("{sign}{hour:0>2}:{minute:0>2}:{second:0>2}{fraction}"))
}

fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Returns the shortest digits of a double that is printed with more, such as `0.10000000000000001`. An integer is no double.
pub(crate) fn shortest_double(text: &str) -> Option<String> {
    /// Number of digits of the longest double.
    const DIGITS_MAX: i64 = 767;
    let number = Decimal::of_text(text)
        .filter(|number| text.contains(['.', 'e', 'E']) && !number.fits_double())?;
    let ([whole, scale, _], double) = (number.places(), number.to_double());
    let places = usize::try_from((whole + scale).min(DIGITS_MAX) - 1).ok()?;
    let (mut given, mut printed) = (Vec::new(), Vec::new());
    number.write_canonical(&mut given);
    Decimal::of_text(&format!("{double:.places$e}"))?.write_canonical(&mut printed);
    (given == printed).then(|| format!("{double:e}"))
}
