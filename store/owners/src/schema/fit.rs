//! Checks whether a column takes a new value.

use tables::{
    rows::{Value, ValueKind},
    values::{Type, TypeKind, is_uuid},
};

use crate::json::Json;

/// Returns the reason why the column refuses a value, without the value.
pub fn refusal(domain: &Type, value: Option<&Value<'_>>) -> Option<String> {
    let Some(Value { text, kind }) = value else {
        return domain
            .is_required
            .then(|| "the column refuses NULL".to_owned());
    };
    if let Some(max) = domain
        .len_max()
        .filter(|max| text.len() > *max && text.chars().count() > *max)
    {
        return Some(format!(
            "the new value has {} characters, but the column takes {max}",
            text.chars().count()
        ));
    }
    let fits = match &domain.kind {
        _ if domain.scale.is_some_and(|scale| {
            text.split_once('.').is_some_and(|(_, decimals)| {
                decimals.trim_end_matches('0').len() as i64 > scale.into()
            })
        }) =>
        {
            false
        }
        _ if domain.exceeds_limits(text) => false,
        TypeKind::Integer { .. } | TypeKind::Boolean if domain.range().is_some() => {
            text.parse::<i128>().is_ok()
        }
        TypeKind::Date | TypeKind::Timestamp | TypeKind::TimestampTz
            if domain.details.is_some() && text.starts_with("0000-00-00") =>
        {
            true
        }
        TypeKind::Enum { labels, .. } if domain.is_set() => text
            .split_terminator(',')
            .all(|part| labels.iter().any(|label| label == part)),
        TypeKind::Mixed => true,
        TypeKind::Text { .. } => !text.contains('\0'),
        TypeKind::Integer { .. } => {
            let max = domain.integer_max();
            text.parse::<i64>()
                .is_ok_and(|number| (-max - 1..=max).contains(&number))
        }
        TypeKind::Decimal { .. } | TypeKind::Float { .. } => {
            text.parse::<f64>().is_ok_and(|number| {
                number.is_nan()
                    || domain
                        .whole_digits
                        .is_none_or(|digits| number.abs() < 10_f64.powi(digits))
            })
        }
        TypeKind::Date | TypeKind::Timestamp | TypeKind::TimestampTz => {
            *kind == ValueKind::Number
                || text
                    .parse::<jiff::civil::DateTime>()
                    .is_ok_and(|time| time.year() > 0)
                || text.parse::<jiff::Timestamp>().is_ok()
                || ["infinity", "-infinity"].contains(&&**text)
        }
        TypeKind::Boolean => ["t", "f", "true", "false", "0", "1"].contains(&&**text),
        TypeKind::Uuid => is_uuid(text),
        TypeKind::Json => Json::parse(text).is_some(),
        TypeKind::Binary => text
            .strip_prefix("\\x")
            .map_or(!text.contains(['\\', '\0']), |digits| {
                digits.len() % 2 == 0 && digits.bytes().all(|byte| byte.is_ascii_hexdigit())
            }),
        TypeKind::Other if domain.is_ip_address() => text.parse::<std::net::IpAddr>().is_ok(),
        TypeKind::Array(_) => text == "{}",
        TypeKind::Enum { labels, .. } => labels.iter().any(|label| label == text),
        TypeKind::Other | TypeKind::Time => domain.neutral_value() == Some(text),
    };
    (!fits).then(|| format!("the new value does not fit the type {}", domain.sql))
}

/// Returns the kind that the rows of an engine with [`Type::details`] need for a new value.
pub fn kind_of(domain: &Type, text: &str) -> ValueKind {
    match domain.kind {
        TypeKind::Binary | TypeKind::Other if text.starts_with("\\x") => ValueKind::Binary,
        _ if domain.is_number() || domain.kind == TypeKind::Boolean => ValueKind::Number,
        _ => ValueKind::Text,
    }
}

/// Returns true if a text begins like `2026-01-31`.
pub fn starts_with_date(text: &str) -> bool {
    let fits = |(byte, pattern): (u8, u8)| {
        if pattern == b'0' {
            byte.is_ascii_digit()
        } else {
            byte == pattern
        }
    };
    text.len() >= 10 && text.bytes().zip(*b"0000-00-00").all(fits)
}
