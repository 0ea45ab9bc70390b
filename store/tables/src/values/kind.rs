//! Kinds of types that all engines have.

use std::fmt;

/// Kind of a type. Each names the variant of [`Value`](super::Value) that its values have.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum TypeKind {
    Boolean,
    /// A signed integer of 2, 4 or 8 bytes.
    Integer {
        bytes: u8,
    },
    Decimal {
        size: Option<DecimalSize>,
        /// A floating-point number of 8 bytes may not keep the digits of each value.
        is_long: bool,
    },
    /// A floating-point number of 4 or 8 bytes.
    Float {
        bytes: u8,
    },
    Text {
        /// Maximum number of characters.
        len_max: Option<u32>,
    },
    Binary,
    Date,
    /// A time of day without a time zone.
    Time,
    /// A date and a time without a time zone.
    Timestamp,
    /// An instant.
    TimestampTz,
    Uuid,
    Json,
    /// Enumeration of labels. The values are text.
    Enum {
        /// Name of the type in the source, in the SQL of its engine.
        name: String,
        labels: Vec<String>,
    },
    /// An array of any dimension. The values are JSON.
    Array(Box<TypeKind>),
    /// A type that only its engine knows. The values are the text that the engine writes for them.
    Other,
    /// No declared type: the values can be of any kind, until a survey has found their type.
    #[default]
    Mixed,
}

/// Limits of a decimal number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DecimalSize {
    /// Number of all digits.
    pub precision: u16,
    /// Number of digits after the decimal point. At most `precision`.
    pub scale: u16,
}

impl TypeKind {
    pub const BIGINT: Self = Self::Integer { bytes: 8 };
    pub const DOUBLE: Self = Self::Float { bytes: 8 };
    pub const TEXT: Self = Self::Text { len_max: None };

    /// Number of decimal digits that a floating-point number of 8 bytes always keeps.
    pub const DOUBLE_DIGITS: u16 = 15;
    /// Number of digits of the largest integer of 8 bytes.
    pub const BIGINT_DIGITS: u16 = 19;

    /// Returns the type of decimal numbers whose values are unknown.
    #[must_use]
    pub fn decimal(size: Option<DecimalSize>) -> Self {
        Self::Decimal {
            size,
            is_long: size.is_none_or(|size| size.precision > Self::DOUBLE_DIGITS),
        }
    }

    #[must_use]
    #[inline]
    pub fn is_number(&self) -> bool {
        matches!(
            self,
            Self::Integer { .. } | Self::Decimal { .. } | Self::Float { .. }
        )
    }
}

impl DecimalSize {
    /// Maximum precision that a column can declare.
    const PRECISION_MAX: u16 = 1000;

    #[must_use]
    pub fn is_within(self, limit: Self) -> bool {
        self.precision <= limit.precision && self.scale <= limit.scale
    }

    /// Returns `None` unless the scale is between 0 and the precision.
    #[must_use]
    pub fn new(precision: i64, scale: i64) -> Option<Self> {
        let (precision, scale) = (u16::try_from(precision).ok()?, u16::try_from(scale).ok()?);
        ((1..=Self::PRECISION_MAX).contains(&precision) && scale <= precision)
            .then_some(Self { precision, scale })
    }
}

impl fmt::Display for TypeKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Boolean => "boolean",
            Self::Integer { .. } => "integer",
            Self::Decimal {
                size: Some(size), ..
            } => return write!(f, "decimal({},{})", size.precision, size.scale),
            Self::Decimal { .. } => "decimal",
            Self::Float { .. } => "float",
            Self::Text { len_max: Some(max) } => return write!(f, "text({max})"),
            Self::Text { .. } | Self::Other | Self::Mixed => "text",
            Self::Binary => "binary",
            Self::Date => "date",
            Self::Time => "time",
            Self::Timestamp => "timestamp",
            Self::TimestampTz => "timestamp with time zone",
            Self::Uuid => "uuid",
            Self::Json => "json",
            Self::Enum { .. } => "enum",
            Self::Array(_) => "array",
        })
    }
}
