//! Reads UUIDs, and dates and times of ISO 8601 in the years 1 to 9999, with at most microseconds.

use data_encoding::HEXLOWER;

pub(crate) const MICROSECONDS_PER_DAY: i64 = 86_400_000_000;
/// Number of days from 1 March of the year 0 to 1 January 1970.
const DAYS_BEFORE_1970: i64 = 719_468;
const DATE_LEN: usize = "2000-01-01".len();
const FRACTION_LEN: usize = 6;

/// Returns the days since 1970.
pub(crate) fn date(text: &[u8]) -> Option<i64> {
    let [y0, y1, y2, y3, b'-', m0, m1, b'-', d0, d1] = *text else {
        return None;
    };
    let (year, month, day) = (
        number(&[y0, y1, y2, y3])?,
        number(&[m0, m1])?,
        number(&[d0, d1])?,
    );
    let valid = jiff::civil::Date::new(
        year.try_into().ok()?,
        month.try_into().ok()?,
        day.try_into().ok()?,
    );
    valid.ok().filter(|_| year > 0)?;
    // In a year that begins in March, the leap day is the last one.
    let (year, month) = if month > 2 {
        (year, month - 3)
    } else {
        (year - 1, month + 9)
    };
    let days = year * 365 + year / 4 - year / 100 + year / 400 + (153 * month + 2) / 5 + day - 1;
    Some(days - DAYS_BEFORE_1970)
}

/// Returns the microseconds since midnight.
pub(crate) fn time(text: &[u8]) -> Option<i64> {
    let [h0, h1, b':', m0, m1, b':', s0, s1, ref rest @ ..] = *text else {
        return None;
    };
    let fraction = match rest {
        [] => 0,
        [b'.', digits @ ..] if (1..=FRACTION_LEN).contains(&digits.len()) => {
            number(digits)? * 10_i64.pow((FRACTION_LEN - digits.len()) as u32)
        }
        _ => return None,
    };
    let (hour, minute, second) = (number(&[h0, h1])?, number(&[m0, m1])?, number(&[s0, s1])?);
    let microseconds = ((hour * 60 + minute) * 60 + second) * 1_000_000 + fraction;
    (hour < 24 && minute < 60 && second < 60).then_some(microseconds)
}

/// Returns the microseconds since 1970 of a timestamp without a time zone.
pub(crate) fn timestamp(text: &str) -> Option<i64> {
    let (day, [b' ' | b'T', rest @ ..]) = text.as_bytes().split_at_checked(DATE_LEN)? else {
        return None;
    };
    Some(date(day)? * MICROSECONDS_PER_DAY + time(rest)?)
}

/// Returns the microseconds since 1970 of a timestamp in UTC. Another offset would be lost.
pub(crate) fn instant(text: &str) -> Option<i64> {
    let mut offsets = ["+00:00", "Z", "+00"].into_iter();
    timestamp(offsets.find_map(|offset| text.strip_suffix(offset))?)
}

/// Reads a UUID in lowercase and with hyphens, the form in which readers print it.
pub(crate) fn uuid(text: &[u8]) -> Option<[u8; 16]> {
    if text.len() != 36 || [8, 13, 18, 23].iter().any(|&at| text[at] != b'-') {
        return None;
    }
    let mut digits = [0; 32];
    let mut len = 0;
    for group in [0..8, 9..13, 14..18, 19..23, 24..36] {
        let group = &text[group];
        digits[len..len + group.len()].copy_from_slice(group);
        len += group.len();
    }
    let mut uuid = [0; 16];
    HEXLOWER.decode_mut(&digits, &mut uuid).ok()?;
    Some(uuid)
}

fn number(digits: &[u8]) -> Option<i64> {
    let add = |sum, digit: &u8| {
        digit
            .is_ascii_digit()
            .then(|| sum * 10 + i64::from(digit - b'0'))
    };
    digits.iter().try_fold(0, add)
}
