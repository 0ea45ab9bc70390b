//! Values of columns.

use data_encoding::HEXLOWER;

use super::{
    Decimal,
    number::{write_float, write_integer},
};

/// Value of one column of a row. It borrows from the row, or from a buffer of its reader.
///
/// Dates and timestamps can also be `infinity` and `-infinity`, have a year of more than four digits, or end with ` BC`.
/// Fractions of seconds have at most six digits, and no zero at their end.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Value<'a> {
    Null,
    Boolean(bool),
    Integer(i64),
    /// A number in the syntax of JSON, or `NaN`, `Infinity` or `-Infinity`.
    Decimal(&'a str),
    Float(f64),
    /// Text, which can contain NUL.
    Text(&'a str),
    /// Bytes that the source stores as text, but that are not valid in its encoding.
    MalformedText(&'a [u8]),
    Binary(&'a [u8]),
    /// `2024-02-29`.
    Date(&'a str),
    /// A date or a timestamp that the calendar lacks, such as `0000-00-00`.
    InvalidDate(&'a str),
    /// `23:59:59.5`.
    Time(&'a str),
    /// `2024-02-29 23:59:59.5`.
    Timestamp(&'a str),
    /// A timestamp in UTC, without an offset.
    TimestampTz(&'a str),
    /// Lower-case digits with hyphens.
    Uuid(&'a str),
    /// Valid JSON.
    Json(&'a str),
}

impl<'a> Value<'a> {
    /// Appends the value as UTF-8. Bytes become `\x` and hexadecimal digits, and NULL becomes nothing.
    pub fn write_text(self, out: &mut Vec<u8>) {
        match self {
            Self::Boolean(truth) => out.extend_from_slice(if truth { b"true" } else { b"false" }),
            Self::Integer(integer) => write_integer(integer, out),
            Self::Float(f64::INFINITY) => out.extend_from_slice(b"Infinity"),
            Self::Float(f64::NEG_INFINITY) => out.extend_from_slice(b"-Infinity"),
            Self::Float(float) => write_float(float, out),
            Self::MalformedText(bytes) | Self::Binary(bytes) => {
                out.extend_from_slice(b"\\x");
                let start = out.len();
                out.resize(start + 2 * bytes.len(), 0);
                HEXLOWER.encode_mut(bytes, &mut out[start..]);
            }
            _ => out.extend_from_slice(self.as_str().unwrap_or_default().as_bytes()),
        }
    }

    /// Appends the same text for all values of a type that are equal, and for equal integers and decimals.
    pub fn write_canonical(self, out: &mut Vec<u8>) {
        match self {
            Self::Decimal(text) => match Decimal::of_text(text) {
                Some(number) => number.write_canonical(out),
                None => self.write_text(out),
            },
            // The sum of both zeros has no sign.
            Self::Float(float) => Self::Float(float + 0.0).write_text(out),
            _ => self.write_text(out),
        }
    }

    /// Returns the text of [`Value::write_text`].
    #[inline]
    pub fn text(self, buffer: &'a mut Vec<u8>) -> &'a str {
        self.as_str().unwrap_or_else(|| {
            buffer.clear();
            self.write_text(buffer);
            str::from_utf8(buffer).expect("numbers and digits are ASCII")
        })
    }

    /// Returns the text of a value that is held as text.
    #[must_use]
    #[inline]
    pub fn as_str(self) -> Option<&'a str> {
        match self {
            Self::Decimal(text)
            | Self::Text(text)
            | Self::Date(text)
            | Self::InvalidDate(text)
            | Self::Time(text)
            | Self::Timestamp(text)
            | Self::TimestampTz(text)
            | Self::Uuid(text)
            | Self::Json(text) => Some(text),
            _ => None,
        }
    }

    /// Returns text, or malformed text if the bytes are not UTF-8.
    #[inline]
    pub fn from_utf8(bytes: &'a [u8]) -> Self {
        str::from_utf8(bytes).map_or(Self::MalformedText(bytes), Self::Text)
    }
}

/// Reads a truth value as the engines and the frameworks write it.
pub fn truth(text: &str) -> Option<bool> {
    let is_one_of = |words: [&str; 3]| words.iter().any(|word| word.eq_ignore_ascii_case(text));
    let is_true = is_one_of(["t", "true", "1"]);
    (is_true || is_one_of(["f", "false", "0"])).then_some(is_true)
}
