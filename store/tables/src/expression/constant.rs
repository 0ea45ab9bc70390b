//! Constants in expressions.

use crate::values::Value;

/// [`Value`] that owns its content.
#[derive(Clone, Debug, PartialEq)]
pub enum Constant {
    Null,
    Boolean(bool),
    Integer(i64),
    Decimal(String),
    Float(f64),
    Text(String),
    Binary(Vec<u8>),
    Date(String),
    Time(String),
    Timestamp(String),
    TimestampTz(String),
    Uuid(String),
    Json(String),
}

impl Constant {
    /// Returns `None` for malformed text and for an invalid date.
    #[must_use]
    pub fn new(value: Value<'_>) -> Option<Self> {
        Some(match value {
            Value::Null => Self::Null,
            Value::Boolean(value) => Self::Boolean(value),
            Value::Integer(value) => Self::Integer(value),
            Value::Decimal(text) => Self::Decimal(text.to_owned()),
            Value::Float(value) => Self::Float(value),
            Value::Text(text) => Self::Text(text.to_owned()),
            Value::MalformedText(_) | Value::InvalidDate(_) => return None,
            Value::Binary(bytes) => Self::Binary(bytes.to_owned()),
            Value::Date(text) => Self::Date(text.to_owned()),
            Value::Time(text) => Self::Time(text.to_owned()),
            Value::Timestamp(text) => Self::Timestamp(text.to_owned()),
            Value::TimestampTz(text) => Self::TimestampTz(text.to_owned()),
            Value::Uuid(text) => Self::Uuid(text.to_owned()),
            Value::Json(text) => Self::Json(text.to_owned()),
        })
    }

    #[must_use]
    pub fn value(&self) -> Value<'_> {
        match self {
            Self::Null => Value::Null,
            Self::Boolean(value) => Value::Boolean(*value),
            Self::Integer(value) => Value::Integer(*value),
            Self::Decimal(text) => Value::Decimal(text),
            Self::Float(value) => Value::Float(*value),
            Self::Text(text) => Value::Text(text),
            Self::Binary(bytes) => Value::Binary(bytes),
            Self::Date(text) => Value::Date(text),
            Self::Time(text) => Value::Time(text),
            Self::Timestamp(text) => Value::Timestamp(text),
            Self::TimestampTz(text) => Value::TimestampTz(text),
            Self::Uuid(text) => Value::Uuid(text),
            Self::Json(text) => Value::Json(text),
        }
    }
}
