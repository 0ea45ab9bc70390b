//! Permutes the values of each format: integers of one size, UUIDs, or texts with letters and digits in the same places.
//!
//! The result does not depend on the type of the column, so a key has the same pseudonym as an `integer`, as a `bigint`, as a
//! text and in JSON.

use std::ops::RangeInclusive;

use tables::values::is_uuid;

use super::ff1::Ff1;
use owners::Problem;

/// Limits of the integer types, which no pseudonym crosses. Each is a range of its own, because only its negative fits the type.
const LIMITS: [u128; 6] = [
    1 << 15,
    (1 << 15) + 1,
    1 << 31,
    (1 << 31) + 1,
    1 << 63,
    (1 << 63) + 1,
];
/// Maximum number of digits of an integer. Longer ones count as text.
const DIGITS_MAX: usize = 38;
/// Maximum number of letters and digits that are encrypted together: 26^27 < 2^128.
const BLOCK_LEN: usize = 27;
/// Maximum length of a value in bytes. The time grows with its square.
const LEN_MAX: usize = 4096;
/// Number of permuted letters and digits below which values stay the same too often to call it chance.
const HIDING_LEN_MIN: usize = 3;
/// Positions of the version and the variant in a UUID.
const UUID_FIXED: [usize; 2] = [14, 19];

/// Permutes all but the first characters. An integer inside a range stays inside, and any other outside.
pub(super) fn within(
    text: &str,
    first: usize,
    range: Option<&RangeInclusive<i128>>,
    cipher: &Ff1,
) -> Result<String, Problem> {
    let kept = offset(text, first);
    let step = |text: &str| {
        let mut new = apply(&text[kept..], cipher)?;
        new.insert_str(0, &text[..kept]);
        Ok::<_, Problem>(new)
    };
    let is_inside = |text: &str| {
        range.is_some_and(|range| text.parse().is_ok_and(|number| range.contains(&number)))
    };
    let mut new = step(text)?;
    // The cycle of a permutation leads back to the original at the latest.
    while is_inside(&new) != is_inside(text) {
        new = step(&new)?;
    }
    Ok(new)
}

/// Returns the length in bytes of the start of a result of [`within`] that shows the original. The key has chosen the rest.
pub(super) fn exposed_len(
    new: &str,
    first: usize,
    range: Option<&RangeInclusive<i128>>,
    cipher: &Ff1,
) -> usize {
    let kept = offset(new, first);
    let rest = &new[kept..];
    let is_short = rest.bytes().filter(u8::is_ascii_alphanumeric).count() < HIDING_LEN_MIN;
    let number = rest.parse().map(i128::unsigned_abs);
    let can_be_fixed = number.is_ok_and(|number| number == 0 || LIMITS.contains(&number));
    // A result equals its original exactly if the permutation leaves it as it is.
    let has_stayed = || within(new, first, range, cipher).is_ok_and(|next| next == new);
    if (is_short || can_be_fixed) && has_stayed() {
        new.len()
    } else {
        kept
    }
}

fn offset(text: &str, characters: usize) -> usize {
    let next = text.char_indices().nth(characters);
    next.map_or(text.len(), |(at, _)| at)
}

pub(super) fn apply(text: &str, cipher: &Ff1) -> Result<String, Problem> {
    let digits = text.strip_prefix('-').unwrap_or(text);
    if digits.len() <= DIGITS_MAX
        && !digits.starts_with('+')
        && let Ok(number) = digits.parse()
    {
        return Ok(integer(text, number, cipher));
    }
    if is_canonical_uuid(text) {
        return Ok(uuid(text, cipher));
    }
    if text.len() > LEN_MAX || text.contains(|c: char| !c.is_ascii() && c.is_alphanumeric()) {
        return Err(Problem::new(
            format!(
                "`permute` cannot hide letters other than A to Z, or more than {LEN_MAX} bytes"
            ),
            "use the rule `hash` or `fake`",
        ));
    }
    let mut permuted = characters(text, cipher);
    while is_canonical_uuid(&permuted) {
        permuted = characters(&permuted, cipher);
    }
    Ok(permuted)
}

fn is_canonical_uuid(text: &str) -> bool {
    is_uuid(text) && !text.contains(char::is_uppercase)
}

/// Keeps the sign, leading zeros and the number of digits.
fn integer(text: &str, number: u128, cipher: &Ff1) -> String {
    let Some(exponent) = number.checked_ilog10() else {
        return text.to_owned();
    };
    let power = 10_u128.pow(exponent);
    let start = LIMITS
        .into_iter()
        .filter(|limit| *limit <= number)
        .fold(power, u128::max);
    let end = LIMITS
        .into_iter()
        .filter(|limit| *limit > number)
        .fold(power * 10, u128::min);
    let mut out = text[..text.len() - exponent as usize - 1].to_owned();
    out.push_str(&(start + cipher.permute(number - start, end - start, start)).to_string());
    out
}

fn uuid(text: &str, cipher: &Ff1) -> String {
    let mut bytes = text.as_bytes().to_vec();
    let free = || {
        text.char_indices()
            .filter(|(at, _)| !UUID_FIXED.contains(at))
            .filter_map(|(at, c)| Some((at, c.to_digit(16)?)))
    };
    let number = free().fold(0, |number, (_, digit)| number << 4 | u128::from(digit));
    let mut number = cipher.permute(number, 1 << 120, 0);
    for (at, _) in free().rev() {
        bytes[at] = b"0123456789abcdef"[(number & 15) as usize];
        number >>= 4;
    }
    String::from_utf8(bytes).expect("only ASCII characters changed")
}

/// Encrypts one block after the other, with the rest of the text as the tweak. The case of letters has no effect, so that a
/// column that ignores case stays unique.
fn characters(text: &str, cipher: &Ff1) -> String {
    let mut bytes = text.to_ascii_lowercase().into_bytes();
    let alphabet = |byte: u8| {
        if byte.is_ascii_digit() {
            (b'0', 10)
        } else {
            (b'a', 26)
        }
    };
    let positions: Vec<usize> = (0..bytes.len())
        .filter(|&at| bytes[at].is_ascii_alphanumeric())
        .collect();
    for block in positions.chunks(BLOCK_LEN) {
        let (mut number, mut count) = (0, 1);
        for &at in block {
            let (zero, radix) = alphabet(bytes[at]);
            number = number * radix + u128::from(std::mem::replace(&mut bytes[at], zero) - zero);
            count *= radix;
        }
        let tweak = blake3::hash(&bytes).as_bytes().as_chunks().0[0];
        number = cipher.permute(number, count, u128::from_be_bytes(tweak));
        for &at in block.iter().rev() {
            let radix = alphabet(bytes[at]).1;
            bytes[at] += (number % radix) as u8;
            number /= radix;
        }
    }
    for (byte, _) in bytes
        .iter_mut()
        .zip(text.bytes())
        .filter(|(_, original)| original.is_ascii_uppercase())
    {
        byte.make_ascii_uppercase();
    }
    String::from_utf8(bytes).expect("only ASCII characters changed")
}
