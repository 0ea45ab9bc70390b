//! Check digits of account numbers and national identifiers.

use super::Kind;

/// Returns the kind of a code that consists of digits and capital letters.
pub(super) fn kind_of(code: &[u8]) -> Option<Kind> {
    let is_number = code.iter().all(u8::is_ascii_digit);
    Some(match (code.len(), code.first()?) {
        (15, b'1'..=b'4' | b'7' | b'8') if is_nir(code) == Some(true) => Kind::Nir,
        (9, _) if is_number && is_luhn(code) => Kind::Siren,
        (14, _) if is_number && is_luhn(code) => Kind::Siret,
        (13..=19, b'2'..=b'6') if is_number && is_luhn(code) => Kind::Card,
        (11, b'1'..) if is_number && is_german_tax_id(code) => Kind::GermanTaxId,
        (9, _) if is_spanish_id(code) == Some(true) => Kind::SpanishId,
        (10, b'C'..) if is_german_id_card(code) => Kind::GermanIdCard,
        (15.., b'A'..)
            if std::str::from_utf8(code)
                .ok()?
                .parse::<iban::Iban>()
                .is_ok() =>
        {
            Kind::Iban
        }
        _ => return None,
    })
}

fn number(digits: &[u8]) -> Option<u64> {
    std::str::from_utf8(digits).ok()?.parse().ok()
}

fn is_luhn(digits: &[u8]) -> bool {
    let weighted = digits
        .iter()
        .rev()
        .zip([1, 2].into_iter().cycle())
        .map(|(digit, weight)| u32::from(digit - b'0') * weight);
    weighted
        .map(|product| product / 10 + product % 10)
        .sum::<u32>()
        % 10
        == 0
}

fn is_nir(code: &[u8]) -> Option<bool> {
    // The departments of Corsica have letters.
    let department = match &code[5..7] {
        b"2A" => b"19",
        b"2B" => b"18",
        digits => digits,
    };
    Some(
        97 - number(&[&code[..5], department, &code[7..13]].concat())? % 97 == number(&code[13..])?,
    )
}

/// Checks ISO 7064 MOD 11,10, and that only one of the first ten digits is repeated.
fn is_german_tax_id(digits: &[u8]) -> bool {
    let product = digits[..10].iter().fold(10, |product, digit| {
        ((digit - b'0' + product + 9) % 10 + 1) * 2 % 11
    });
    let different = digits[..10]
        .iter()
        .fold(0_u16, |seen, digit| seen | 1 << (digit - b'0'))
        .count_ones();
    (11 - product) % 10 == digits[10] - b'0' && matches!(different, 8 | 9)
}

fn is_german_id_card(code: &[u8]) -> bool {
    let values = code[..9]
        .iter()
        .filter_map(|byte| char::from(*byte).to_digit(36));
    let sum: u32 = values
        .zip([7, 3, 1].into_iter().cycle())
        .map(|(value, weight)| value * weight)
        .sum();
    code.iter()
        .all(|byte| b"0123456789CFGHJKLMNPRTVWXYZ".contains(byte))
        && char::from(code[9]).to_digit(10) == Some(sum % 10)
}

fn is_spanish_id(code: &[u8]) -> Option<bool> {
    let first = match code[0] {
        letter @ b'X'..=b'Z' => u64::from(letter - b'X'),
        _ => number(&code[..1])?,
    };
    Some(
        b"TRWAGMYFPDXBNJZSQVHLCKE"[((first * 10_000_000 + number(&code[1..8])?) % 23) as usize]
            == code[8],
    )
}
