//! Writes and reads integers and floating-point numbers.

use std::io::Write;

/// Length of nine digits, a point and six digits.
const SHORT_LEN_MAX: usize = 16;
const INTEGER_LEN_MAX: usize = 20;

#[inline]
pub fn write_integer(integer: i64, out: &mut Vec<u8>) {
    if integer < 0 {
        out.push(b'-');
    }
    write_unsigned(integer.unsigned_abs(), out);
}

#[inline]
pub fn write_unsigned(mut integer: u64, out: &mut Vec<u8>) {
    let start = out.len();
    let len = integer.checked_ilog10().unwrap_or(0) as usize + 1;
    // A copy of a constant length needs no call.
    out.extend_from_slice(&[0; INTEGER_LEN_MAX]);
    out.truncate(start + len);
    for digit in out[start..].iter_mut().rev() {
        *digit = b'0' + (integer % 10) as u8;
        integer /= 10;
    }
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
pub fn write_float(float: f64, out: &mut Vec<u8>) {
    match short_decimal(float.abs(), &mut Default::default()) {
        Some(text) => {
            out.extend((float < 0.0).then_some(b'-'));
            out.extend_from_slice(text);
        }
        None => write!(out, "{float:?}").expect("a vector accepts all writes"),
    }
}

/// Parses an integer that is written in the only way in which it would be written again: not `007`, `+7` or `-0`.
#[inline]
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
