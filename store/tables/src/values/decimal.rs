//! Numbers of JSON as decimal digits. `1.50`, `1.5` and `15e-1` are the same number.

use std::io::Write;

use super::{DecimalSize, TypeKind, number::write_integer};

/// Number of digits that tell all doubles apart.
const DOUBLE_DIGITS_MAX: usize = 17;
/// Exponent up to which a double has its full precision.
const DOUBLE_EXPONENT_MAX: i64 = 300;
/// Maximum number of zeros that are written in place of an exponent.
const ZEROS_MAX: i64 = 400;
/// Maximum numbers of digits before and after the decimal point in a column without a size.
const WHOLE_DIGITS_MAX: i64 = 131_072;
const SCALE_MAX: i64 = 16_383;

/// Number without leading and trailing zeros.
#[derive(Clone, Copy, Debug)]
pub struct Decimal<'a> {
    text: &'a [u8],
    is_negative: bool,
    /// Digits before and after the point of the text. Zero has none.
    digits: [&'a [u8]; 2],
    /// Number of digits before the decimal point. It is negative for 0.01.
    point: i64,
    /// Number of digits after the decimal point, with the zeros at the end.
    written_scale: i64,
}

impl<'a> Decimal<'a> {
    /// Returns `None` unless the text is a number of JSON.
    #[inline]
    pub fn parse(text: &'a [u8]) -> Option<Self> {
        let rest = text.strip_prefix(b"-").unwrap_or(text);
        let is_negative = rest.len() < text.len();
        let (mut whole, rest) = split_digits(rest)?;
        let (mut fraction, rest) = match rest {
            [b'.', rest @ ..] => split_digits(rest)?,
            _ => (&[][..], rest),
        };
        let mut point = match rest {
            [] => 0,
            [b'e' | b'E', rest @ ..] => exponent(rest)?,
            _ => return None,
        };
        let written_scale = fraction.len() as i64 - point;
        match whole {
            [b'0'] => {
                let zeros = fraction.iter().take_while(|digit| **digit == b'0').count();
                (whole, fraction) = (&[], &fraction[zeros..]);
                point -= zeros as i64;
            }
            [b'0', ..] => return None,
            _ => point += whole.len() as i64,
        }
        fraction = without_last_zeros(fraction);
        if fraction.is_empty() {
            whole = without_last_zeros(whole);
        }
        let is_zero = whole.is_empty() && fraction.is_empty();
        Some(Self {
            text,
            written_scale,
            is_negative,
            digits: [whole, fraction],
            point: if is_zero { 1 } else { point },
        })
    }

    /// Returns true if the text is a number of JSON, faster than [`Decimal::parse`].
    #[inline]
    pub fn is_valid(text: &[u8]) -> bool {
        match split_digits(text.strip_prefix(b"-").unwrap_or(text)) {
            None | Some(([b'0', _, ..], _)) => false,
            Some((_, [])) => true,
            Some((_, [b'.', rest @ ..])) if matches!(split_digits(rest), Some((_, []))) => true,
            Some(_) => Decimal::parse(text).is_some(),
        }
    }

    /// Parses a text that may be a number. With an exponent beyond 32 bits, it is rather a code.
    #[inline]
    pub fn of_text(text: &'a str) -> Option<Self> {
        Self::parse(text.as_bytes()).filter(|number| i32::try_from(-number.written_scale).is_ok())
    }

    /// Returns true also for `-0`.
    #[inline]
    pub fn is_negative(&self) -> bool {
        self.is_negative
    }

    /// Returns the numbers of digits before the point, after it, and after it with the zeros at the end. They can be negative.
    #[inline]
    pub fn places(&self) -> [i64; 3] {
        let len = self.len() as i64;
        let whole = if len == 0 { 0 } else { self.point };
        [whole, len - whole, self.written_scale]
    }

    /// Returns true if a column of this size keeps the number exactly.
    pub fn fits(&self, size: Option<DecimalSize>) -> bool {
        let [whole, scale, written_scale] = self.places();
        match size {
            Some(size) => {
                whole <= i64::from(size.precision - size.scale) && scale <= i64::from(size.scale)
            }
            None => {
                whole <= WHOLE_DIGITS_MAX
                    && (-WHOLE_DIGITS_MAX..=SCALE_MAX).contains(&written_scale)
            }
        }
    }

    /// Returns the digits without the point and the zeros at the end, or `None` if there are too many.
    #[inline]
    pub fn unscaled(&self) -> Option<i128> {
        let push = |sum: i128, digit: u8| 10 * sum + i128::from(digit - b'0');
        let size =
            (self.len() <= i128::MAX.ilog10() as usize).then(|| self.iter().fold(0, push))?;
        Some(if self.is_negative { -size } else { size })
    }

    /// Returns the number if it is whole, and has 64 bits at most.
    pub fn to_integer(self) -> Option<i64> {
        let [_, scale, _] = self.places();
        let factor = 10_i128.checked_pow(u32::try_from(-scale).ok()?)?;
        self.unscaled()?.checked_mul(factor)?.try_into().ok()
    }

    pub fn to_double(self) -> f64 {
        let parsed = str::from_utf8(self.text)
            .ok()
            .and_then(|text| text.parse().ok());
        parsed.expect("the syntax was checked")
    }

    /// Appends the same text for all equal numbers: `-15e-1` for `-1.50`.
    pub fn write_canonical(&self, out: &mut Vec<u8>) {
        if let Some(integer) = self.to_integer() {
            return write_integer(integer, out);
        }
        let [_, scale, _] = self.places();
        out.extend(self.is_negative.then_some(b'-'));
        out.extend(self.iter());
        write!(out, "e{}", -scale).expect("a vector takes all text");
    }

    /// Returns the power of ten of the first digit.
    pub fn exponent(&self) -> i64 {
        self.point - 1
    }

    pub fn is_integer(&self) -> bool {
        self.point >= self.len() as i64
    }

    /// Returns true if a program that reads the number as a double writes the same number.
    pub fn fits_double(&self) -> bool {
        if self.len() <= TypeKind::DOUBLE_DIGITS.into() && self.point.abs() <= DOUBLE_EXPONENT_MAX {
            return true;
        }
        let parsed =
            (std::str::from_utf8(self.text).ok()).filter(|_| self.len() <= DOUBLE_DIGITS_MAX);
        let Some(double) = parsed.and_then(|text| text.parse::<f64>().ok()) else {
            return false;
        };
        let mut buffer = [0; 32];
        let mut free = &mut buffer[..];
        write!(free, "{double:e}").expect("no double is longer");
        let len = 32 - free.len();
        Decimal::parse(&buffer[..len])
            .is_some_and(|shortest| shortest.point == self.point && shortest.iter().eq(self.iter()))
    }

    /// Appends the number with at least `scale` digits after the point. Only an extreme number gets an exponent.
    pub fn put_plain(&self, scale: usize, out: &mut Vec<u8>) {
        if self.point.abs() > ZEROS_MAX {
            return self.put_scientific(out);
        }
        out.extend(self.is_negative.then_some(b'-'));
        let mut digits = self.iter().chain(std::iter::repeat(b'0'));
        match usize::try_from(self.point) {
            Ok(whole @ 1..) => out.extend(digits.by_ref().take(whole)),
            _ => out.push(b'0'),
        }
        let places = usize::try_from(self.len() as i64 - self.point).unwrap_or(0);
        let places = places.max(scale);
        if places > 0 {
            let zeros = std::iter::repeat_n(b'0', usize::try_from(-self.point).unwrap_or(0));
            out.push(b'.');
            out.extend(zeros.chain(digits).take(places));
        }
    }

    /// Appends the number as C does: `1.5e+07`.
    pub fn put_scientific(&self, out: &mut Vec<u8>) {
        out.extend(self.is_negative.then_some(b'-'));
        let mut digits = self.iter();
        out.push(digits.next().unwrap_or(b'0'));
        out.extend((self.len() > 1).then_some(b'.'));
        out.extend(digits);
        write!(out, "e{:+03}", self.exponent()).expect("a vector takes all text");
    }

    #[inline]
    fn len(&self) -> usize {
        self.digits[0].len() + self.digits[1].len()
    }

    #[inline]
    fn iter(&self) -> impl Iterator<Item = u8> + use<'a> {
        self.digits[0].iter().chain(self.digits[1]).copied()
    }
}

/// Splits a text after its first digits. Returns `None` if it begins with none.
#[inline]
fn split_digits(text: &[u8]) -> Option<(&[u8], &[u8])> {
    let len = text.iter().take_while(|byte| byte.is_ascii_digit()).count();
    (len > 0).then(|| text.split_at(len))
}

#[inline]
fn without_last_zeros(digits: &[u8]) -> &[u8] {
    let last = digits.iter().rposition(|digit| *digit != b'0');
    &digits[..last.map_or(0, |last| last + 1)]
}

/// Parses an exponent. One that no database takes is cut to a smaller one of that kind.
fn exponent(text: &[u8]) -> Option<i64> {
    let (sign, text) = match text {
        [b'-', rest @ ..] => (-1, rest),
        [b'+', rest @ ..] => (1, rest),
        _ => (1, text),
    };
    let (digits, []) = split_digits(text)? else {
        return None;
    };
    let add = |value: i64, digit: &u8| (10 * value + i64::from(digit - b'0')).min(1 << 56);
    Some(sign * digits.iter().fold(0, add))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_places_and_writes_equal_numbers_alike() {
        for (text, places, canonical) in [
            ("-1.50", [1, 1, 2], "-15e-1"),
            ("0.010", [-1, 2, 3], "1e-2"),
            ("12e2", [4, -2, -2], "1200"),
            ("-0.00", [0, 0, 2], "0"),
            ("9223372036854775808", [19, 0, 0], "9223372036854775808e0"),
        ] {
            let number = Decimal::of_text(text).unwrap();
            let mut out = Vec::new();
            number.write_canonical(&mut out);
            assert_eq!((number.places(), &out[..]), (places, canonical.as_bytes()));
        }
        assert!(Decimal::of_text("12e34567890123").is_none());
    }

    #[test]
    fn writes_each_spelling_of_a_number_alike() {
        for (text, scale, plain, survives) in [
            ("1.50", 0, "1.5", true),
            ("15E-1", 3, "1.500", true),
            ("-0", 0, "-0", true),
            ("0.000", 2, "0.00", true),
            ("1e-05", 0, "0.00001", true),
            ("1200", 0, "1200", true),
            ("10.01e+3", 0, "10010", true),
            ("0.30000000000000004", 0, "0.30000000000000004", true),
            ("0.30000000000000005", 0, "0.30000000000000005", false),
            ("9007199254740993", 0, "9007199254740993", false),
            ("1e999", 0, "1e+999", false),
        ] {
            let (number, mut out) = (Decimal::parse(text.as_bytes()).unwrap(), Vec::new());
            number.put_plain(scale, &mut out);
            assert_eq!(String::from_utf8(out).unwrap(), plain);
            assert_eq!(number.fits_double(), survives, "{text}");
            assert!(Decimal::is_valid(text.as_bytes()), "{text}");
        }
        for text in ["", "-", "01", "1.", ".5", "1e", "1e+", "+1", "1 ", "NaN"] {
            assert!(Decimal::parse(text.as_bytes()).is_none(), "{text}");
            assert!(!Decimal::is_valid(text.as_bytes()), "{text}");
        }
    }
}
