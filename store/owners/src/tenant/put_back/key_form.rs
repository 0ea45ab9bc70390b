//! Makes new keys in the form of the old ones.

use data_encoding::HEXLOWER as HEX;
use tables::{
    rows::{Value, ValueKind},
    values::{Type, TypeKind, is_uuid},
};

use super::refusal;
use crate::{PrivacyError, sort::random_key};

/// Number of hexadecimal digits that make a text key unique.
const SUFFIX_LEN: usize = 8;
/// Minimum number of bytes in a new binary key.
const BYTES_MIN: usize = 8;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum KeyForm {
    Integer,
    /// A UUID, or any other text.
    Text,
    Bytes,
}

impl KeyForm {
    /// Returns the form of all keys of a column. The values decide where the type does not, as in a lax engine.
    pub(super) fn of<'v>(domain: &Type, values: impl Iterator<Item = Value<'v>>) -> Option<Self> {
        let of_value = |value: Value<'_>| {
            let integer = domain
                .canonical(&value.text)
                .parse::<i64>()
                .ok()
                .map(|_| Self::Integer);
            match (value.kind, &domain.kind) {
                (ValueKind::Number, _) => integer,
                (_, TypeKind::Decimal { .. } | TypeKind::Float { .. }) if domain.is_strict => {
                    integer
                }
                (ValueKind::Binary, _) => Some(Self::Bytes),
                (_, TypeKind::Binary) if domain.is_strict => Some(Self::Bytes),
                (_, TypeKind::Uuid | TypeKind::Text { .. }) => Some(Self::Text),
                _ => (!domain.is_strict).then_some(Self::Text),
            }
        };
        if matches!(domain.kind, TypeKind::Integer { .. }) {
            return Some(Self::Integer);
        }
        let mut forms = values.map(of_value);
        let first = forms.next()??;
        forms.all(|form| form == Some(first)).then_some(first)
    }

    /// Returns a random key in place of a text or bytes. The database counts the integers.
    pub(super) fn fresh(self, domain: &Type, old: &str) -> Result<String, PrivacyError> {
        if self != Self::Bytes {
            return fresh_text(domain, old);
        }
        let bytes = random_bytes()?;
        let len = (old.trim_start_matches("\\x").len() / 2).clamp(BYTES_MIN, bytes.len());
        Ok(format!("\\x{}", HEX.encode(&bytes[..len])))
    }
}

/// Fails if the column with this label cannot hold some new keys.
pub(super) fn check_range(domain: &Type, label: &str, keys: &[i64]) -> Result<(), PrivacyError> {
    let max = match (&domain.kind, domain.whole_digits) {
        (TypeKind::Integer { .. }, _) => domain.integer_max(),
        (_, Some(digits @ 0..=18)) => 10_i64.pow(digits.unsigned_abs()) - 1,
        _ => i64::MAX,
    };
    // The counting stops at the highest of all numbers.
    match keys.iter().all(|&key| key <= max && key < i64::MAX) {
        true => Ok(()),
        false => Err(refusal(
            format!(
                "the type {} of {label} has no room for new keys",
                domain.sql
            ),
            "the database is unchanged; give the column, and those that refer to it, a wider type",
        )),
    }
}

/// Returns random bytes, of which the first 16 are a UUID.
fn random_bytes() -> Result<[u8; 32], PrivacyError> {
    let mut bytes = *random_key()?;
    (bytes[6], bytes[8]) = (bytes[6] & 0x0f | 0x40, bytes[8] & 0x3f | 0x80);
    Ok(bytes)
}

/// Returns a random key in the form of an old one: a UUID, or the old text with a suffix.
fn fresh_text(domain: &Type, old: &str) -> Result<String, PrivacyError> {
    let digits = HEX.encode(&random_bytes()?[..16]);
    if old.len() == digits.len() && old.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return Ok(digits);
    }
    if is_uuid(old) {
        return Ok([0..8, 8..12, 12..16, 16..20, 20..32]
            .map(|part| &digits[part])
            .join("-"));
    }
    let len_max = domain.len_max().unwrap_or(usize::MAX);
    let start = old.chars().take(len_max.saturating_sub(SUFFIX_LEN + 1));
    let text = format!("{}-{}", String::from_iter(start), &digits[..SUFFIX_LEN]);
    Ok(match len_max > SUFFIX_LEN + 1 {
        true => text,
        false => digits[..len_max].to_owned(),
    })
}
