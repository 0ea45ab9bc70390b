//! Reads dates and times of ISO 8601 in the years 1 to 9999, with at most microseconds.

const MICROSECONDS_PER_DAY: i64 = 86_400_000_000;
/// Number of days from 1 March of the year 0 to 1 January 1970.
const DAYS_BEFORE_1970: i64 = 719_468;
const DATE_LEN: usize = "2000-01-01".len();
const FRACTION_LEN: usize = 6;

/// Returns the days since 1970.
pub(super) fn date(text: &[u8]) -> Option<i64> {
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
pub(super) fn time(text: &[u8]) -> Option<i64> {
    let [h0, h1, b':', m0, m1, b':', s0, s1, ref rest @ ..] = *text else {
        return None;
    };
    let mut fraction = [b'0'; FRACTION_LEN];
    match rest {
        [] => {}
        [b'.', digits @ ..] if (1..=FRACTION_LEN).contains(&digits.len()) => {
            fraction[..digits.len()].copy_from_slice(digits);
        }
        _ => return None,
    }
    let (hour, minute, second) = (number(&[h0, h1])?, number(&[m0, m1])?, number(&[s0, s1])?);
    let microseconds = ((hour * 60 + minute) * 60 + second) * 1_000_000 + number(&fraction)?;
    (hour < 24 && minute < 60 && second < 60).then_some(microseconds)
}

/// Returns the microseconds since 1970 of a timestamp without a time zone.
pub(super) fn timestamp(text: &str) -> Option<i64> {
    let (day, [b' ' | b'T', rest @ ..]) = text.as_bytes().split_at_checked(DATE_LEN)? else {
        return None;
    };
    Some(date(day)? * MICROSECONDS_PER_DAY + time(rest)?)
}

/// Returns the microseconds since 1970 of a timestamp in UTC. Another offset would be lost.
pub(super) fn instant(text: &str) -> Option<i64> {
    let mut offsets = ["+00:00", "Z", "+00"].into_iter();
    timestamp(offsets.find_map(|offset| text.strip_suffix(offset))?)
}

fn number(digits: &[u8]) -> Option<i64> {
    let add = |sum, digit: &u8| {
        digit
            .is_ascii_digit()
            .then(|| sum * 10 + i64::from(digit - b'0'))
    };
    digits.iter().try_fold(0, add)
}
