//! Decimal numbers of any length.

use std::io::Write;

use super::{DecimalSize, Type};

/// Maximum numbers of digits before and after the decimal point in a column without a size.
const WHOLE_DIGITS_MAX: i64 = 131_072;
const SCALE_MAX: i64 = 16_383;
/// Powers of ten between which a floating-point number has its full precision.
const DOUBLE_MAGNITUDES: std::ops::Range<i64> = -300..300;
/// Length of nine digits, a point and six digits.
const SHORT_LEN_MAX: usize = 16;

/// Finite number in the syntax of JSON.
#[derive(Clone, Copy, Debug)]
pub struct Number<'a> {
    text: &'a str,
    /// Digits from the first to the last that is not zero. They can include the decimal point.
    digits: &'a [u8],
    /// Power of ten by which `0.DIGITS` is multiplied.
    magnitude: i64,
    /// Number of digits after the decimal point, with the zeros at the end.
    written_scale: i64,
}

impl<'a> Number<'a> {
    pub fn parse(text: &'a str) -> Option<Self> {
        let bytes = text.strip_prefix('-').unwrap_or(text).as_bytes();
        let digits_at = |at: usize| {
            bytes[at..]
                .iter()
                .take_while(|b| b.is_ascii_digit())
                .count()
        };
        let whole = digits_at(0);
        let has_point = bytes.get(whole) == Some(&b'.');
        let scale = if has_point { digits_at(whole + 1) } else { 0 };
        if whole == 0 || (whole > 1 && bytes[0] == b'0') || (has_point && scale == 0) {
            return None;
        }
        let (mantissa, rest) = bytes.split_at(whole + usize::from(has_point) + scale);
        let exponent = match rest {
            [] => 0,
            [b'e' | b'E', exponent @ ..] => str::from_utf8(exponent).ok()?.parse::<i32>().ok()?,
            _ => return None,
        };
        let is_significant = |byte: &u8| (b'1'..=b'9').contains(byte);
        let first = mantissa.iter().position(is_significant);
        let last = mantissa.iter().rposition(is_significant);
        let (digits, magnitude) = first.zip(last).map_or((&[][..], 0), |(first, last)| {
            let zeros = first - usize::from(first > whole);
            let magnitude = whole as i64 - zeros as i64 + i64::from(exponent);
            (&mantissa[first..=last], magnitude)
        });
        Some(Self {
            text,
            digits,
            magnitude,
            written_scale: scale as i64 - i64::from(exponent),
        })
    }

    /// Returns true if a column of this size keeps the number exactly.
    pub fn fits(&self, size: Option<DecimalSize>) -> bool {
        let Some(DecimalSize { precision, scale }) = size else {
            let scales = -WHOLE_DIGITS_MAX..=SCALE_MAX;
            return self.magnitude <= WHOLE_DIGITS_MAX && scales.contains(&self.written_scale);
        };
        self.magnitude <= i64::from(precision - scale) && self.scale() <= i64::from(scale)
    }

    /// Returns the numbers of digits before the point, after it, and after it with the zeros at the end.
    pub fn places(&self) -> [i64; 3] {
        [self.magnitude, self.scale(), self.written_scale]
    }

    /// Returns the number if it is whole, and has 64 bits at most.
    pub fn to_integer(self) -> Option<i64> {
        let zeros = u32::try_from(-self.scale()).ok()?;
        let push = |sum: i128, digit: u8| sum.checked_mul(10)?.checked_add((digit - b'0').into());
        let size = self.significant().try_fold(0, push)?;
        let size = size.checked_mul(10_i128.checked_pow(zeros)?)?;
        i64::try_from(if self.is_negative() { -size } else { size }).ok()
    }

    /// Returns true if the shortest text of the nearest floating-point number is this number again.
    pub fn fits_double(&self) -> bool {
        let count = self.significant().count();
        if count <= Type::DOUBLE_DIGITS.into() && DOUBLE_MAGNITUDES.contains(&self.magnitude) {
            return true;
        }
        let shortest = format!("{:e}", self.to_double());
        Number::parse(&shortest).is_some_and(|other| {
            other.magnitude == self.magnitude && other.significant().eq(self.significant())
        })
    }

    pub fn to_double(self) -> f64 {
        self.text.parse().expect("the syntax was checked")
    }

    /// Appends the same text for all equal numbers: `-15e-1` for `-1.50`.
    pub fn write_canonical(&self, out: &mut Vec<u8>) {
        if let Some(integer) = self.to_integer() {
            return write_integer(integer, out);
        }
        out.extend(self.is_negative().then_some(b'-'));
        out.extend(self.significant());
        write!(out, "e{}", -self.scale()).expect("a vector accepts all writes");
    }

    fn is_negative(&self) -> bool {
        self.text.starts_with('-')
    }

    fn significant(&self) -> impl Iterator<Item = u8> {
        self.digits.iter().copied().filter(|byte| *byte != b'.')
    }

    /// Returns the position of the last digit that is not zero, counted from the decimal point.
    fn scale(&self) -> i64 {
        self.significant().count() as i64 - self.magnitude
    }
}

pub fn write_integer(integer: i64, out: &mut Vec<u8>) {
    let (mut digits, mut start, mut rest) = ([0; 20], 20, integer.unsigned_abs());
    while rest > 0 || start == digits.len() {
        start -= 1;
        digits[start] = b'0' + (rest % 10) as u8;
        rest /= 10;
    }
    out.extend((integer < 0).then_some(b'-'));
    out.extend_from_slice(&digits[start..]);
}

/// Returns the shortest decimal of a positive number such as a price, much faster than the formatter. It has a decimal point.
///
/// No two decimals of up to 15 digits have the same nearest floating-point number, so the first that fits is the shortest.
#[inline]
pub fn short_decimal(size: f64, buffer: &mut [u8; SHORT_LEN_MAX]) -> Option<&[u8]> {
    const POINT: usize = SHORT_LEN_MAX - 7;
    let mut rest = (size * 1e6 + 0.5) as i64;
    if !(1e-3..1e9).contains(&size) || rest as f64 / 1e6 != size {
        return None;
    }
    let (mut start, mut end) = (SHORT_LEN_MAX, SHORT_LEN_MAX);
    while rest > 0 || start >= POINT {
        start -= 1;
        if start != POINT {
            buffer[start] = b'0' + (rest % 10) as u8;
            rest /= 10;
        }
    }
    buffer[POINT] = b'.';
    while end > POINT + 2 && buffer[end - 1] == b'0' {
        end -= 1;
    }
    Some(&buffer[start..end])
}

/// Appends the shortest decimal that means a finite number.
pub(crate) fn write_float(float: f64, out: &mut Vec<u8>) {
    match short_decimal(float.abs(), &mut Default::default()) {
        Some(text) => {
            out.extend((float < 0.0).then_some(b'-'));
            out.extend_from_slice(text);
        }
        None => write!(out, "{float:?}").expect("a vector accepts all writes"),
    }
}

/// Parses an integer that is written in the only way in which it would be written again: not `007`, `+7` or `-0`.
pub fn parse_integer(text: &str) -> Option<i64> {
    match text.as_bytes() {
        [b'0'] | [b'1'..=b'9', ..] | [b'-', b'1'..=b'9', ..] => text.parse().ok(),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(20_000))]
        #[test]
        fn floats_are_written_as_the_formatter_writes_them(digits: i64, len in 1..17_u32, places in 0..9_i32, bits: u64) {
            let short = (digits % 10_i64.pow(len)) as f64 / 10_f64.powi(places);
            for float in [short, short.next_up(), short.next_down(), f64::from_bits(bits)] {
                let mut out = Vec::new();
                write_float(float, &mut out);
                prop_assert_eq!(String::from_utf8_lossy(&out), format!("{float:?}"));
            }
        }
    }
}
