//! Reads the values of a column as a type that the user has chosen.

mod names;
mod numbers;
mod times;

pub use self::names::UnknownCast;
use data_encoding::{HEXLOWER, HEXLOWER_PERMISSIVE};

use crate::values::{CastBuffer, Decimal, TypeKind, Value, cast, truth};

const UUID_LEN: usize = 16;

/// Type of some values, with the way in which they are written. Its text is a name such as `date-dmy`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cast {
    pub kind: TypeKind,
    pub notation: Notation,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Notation {
    /// Forms that mean the same in all countries.
    Standard,
    /// A count since 1970, of which this many digits are the fraction of a second.
    Unix(u8),
    /// `1.234,5`
    DecimalComma,
    /// `1,234.5`
    DecimalPoint,
    DayFirst,
    MonthFirst,
}

/// Cast of one column.
#[derive(Clone, Debug)]
pub struct ColumnCast {
    pub cast: Cast,
    /// Type with which the fields of the source are decoded.
    pub stored: TypeKind,
    /// The source has only texts. Blanks then mean NULL, and `\x00ff` means bytes.
    pub is_untyped: bool,
}

/// Memory for the results of [`ColumnCast::apply`].
#[derive(Debug, Default)]
pub struct CastMemory {
    bytes: Vec<u8>,
    text: String,
    buffer: CastBuffer,
    /// The last value has lost the digits after its microseconds.
    pub is_cut: bool,
}

impl Notation {
    pub const UNIX: [Self; 4] = [Self::Unix(0), Self::Unix(3), Self::Unix(6), Self::Unix(9)];

    /// Returns the notations other than the standard one that values of a type can have.
    #[must_use]
    pub fn of(kind: &TypeKind) -> Vec<Self> {
        match kind {
            TypeKind::Date | TypeKind::Timestamp | TypeKind::TimestampTz => {
                [&[Self::DayFirst, Self::MonthFirst][..], &Self::UNIX].concat()
            }
            _ if kind.is_number() => vec![Self::DecimalComma, Self::DecimalPoint],
            _ => Vec::new(),
        }
    }
}

impl ColumnCast {
    /// Returns `None` if the value does not fit.
    pub fn apply<'a>(&self, value: Value<'a>, memory: &'a mut CastMemory) -> Option<Value<'a>> {
        let Cast { kind, notation } = &self.cast;
        let CastMemory {
            bytes,
            text,
            buffer,
            is_cut,
        } = memory;
        let is_moment = matches!(
            kind,
            TypeKind::Date | TypeKind::Timestamp | TypeKind::TimestampTz
        );
        let is_standard = *notation == Notation::Standard;
        *is_cut = false;
        text.clear();
        let standard = match (kind, value) {
            (_, Value::Null) => value,
            (TypeKind::Text { .. } | TypeKind::Json, Value::Binary(bytes)) => {
                Value::Text(str::from_utf8(bytes).ok()?)
            }
            (TypeKind::Text { .. }, Value::TimestampTz(time))
                if time.ends_with(char::is_numeric) =>
            {
                text.extend([time, "+00:00"]);
                Value::Text(text)
            }
            (TypeKind::Binary, Value::Uuid(uuid)) => unhex(&uuid.replace('-', ""), bytes)?,
            (TypeKind::Binary, Value::Text(hex)) if self.is_untyped && hex.starts_with("\\x") => {
                unhex(&hex[2..], bytes)?
            }
            (TypeKind::Text { .. } | TypeKind::Binary, _) => value,
            (_, Value::Text(blank)) if self.is_untyped && blank.trim().is_empty() => Value::Null,
            (TypeKind::Uuid, Value::Binary(bytes)) if bytes.len() == UUID_LEN => {
                HEXLOWER.encode_append(bytes, text);
                Value::Text(text)
            }
            (TypeKind::Uuid, Value::Binary(bytes)) => Value::from_utf8(bytes),
            (TypeKind::Uuid, Value::Text(uuid)) => {
                Value::Text(uuid.trim().trim_matches(['{', '}']))
            }
            (TypeKind::Boolean, Value::Binary(&[bit @ (0 | 1)])) => Value::Boolean(bit == 1),
            (TypeKind::Boolean, _) => Value::Boolean(flag(value.text(bytes).trim())?),
            (_, Value::Boolean(truth)) if kind.is_number() => Value::Integer(truth.into()),
            (_, Value::Text(number)) if kind.is_number() => {
                numbers::standardize(number.trim(), *notation, text)?;
                Value::Decimal(text)
            }
            (_, Value::InvalidDate(_)) if is_moment => return Some(value),
            (TypeKind::Timestamp, Value::TimestampTz(time)) if is_standard => {
                return Some(Value::Timestamp(time));
            }
            (TypeKind::Time, _) => {
                *is_cut = times::standardize_time(value.as_str()?.trim(), text)?;
                Value::Text(text)
            }
            _ if is_moment => {
                *is_cut = times::standardize(value.text(bytes).trim(), *notation, text)?;
                return times::moment(text, kind, buffer);
            }
            _ => value,
        };
        match (kind, standard) {
            (TypeKind::Integer { .. }, Value::Decimal(number)) => cast(
                Value::Integer(Decimal::of_text(number)?.to_integer()?),
                kind,
                buffer,
            ),
            _ => cast(standard, kind, buffer),
        }
    }
}

fn unhex<'a>(digits: &str, bytes: &'a mut Vec<u8>) -> Option<Value<'a>> {
    *bytes = HEXLOWER_PERMISSIVE.decode(digits.as_bytes()).ok()?;
    Some(Value::Binary(bytes))
}

fn flag(text: &str) -> Option<bool> {
    truth(text).or_else(|| match &*text.to_ascii_lowercase() {
        "y" | "yes" | "on" | "oui" | "vrai" | "ja" | "wahr" => Some(true),
        "n" | "no" | "off" | "non" | "faux" | "nein" | "falsch" => Some(false),
        number => match Decimal::of_text(number)?.to_integer()? {
            bit @ (0 | 1) => Some(bit == 1),
            _ => None,
        },
    })
}
