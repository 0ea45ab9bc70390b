//! Finds a type for each column that holds all its values exactly, for Parquet files and for `datapackage.json`.

mod cell;
mod digits;
mod examiner;

use protocol::manifest::{Column, StreamMeta};
use tables::values::{DecimalSize, TypeKind, Value};

pub(super) use self::{
    cell::Cell,
    examiner::{Examiner, NoRows},
};
use crate::connector::Connector;

/// Maximum number of digits of a decimal. Common readers round longer ones.
const PRECISION_MAX: i32 = 38;

/// Type of a column in a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Boolean,
    Integer {
        bytes: u8,
    },
    Decimal,
    Float {
        bytes: u8,
    },
    Date,
    Time,
    Timestamp,
    Instant,
    Uuid,
    Json,
    Text,
    Binary,
    /// Text for values that no other type holds together.
    Mixed,
}

const BIGINT: Kind = Kind::Integer { bytes: 8 };
const DOUBLE: Kind = Kind::Float { bytes: 8 };

/// Way in which a source gives types to its values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Typing {
    /// Each value has the type of its column.
    Strict,
    /// Columns can declare a type, but take values of any other.
    Loose,
    /// The values are those of JSON.
    Json,
    /// All values are text, which can be written like a number or a date.
    Text,
}

/// A column, with the types that hold the values that it has examined.
#[derive(Clone, Debug)]
pub(super) struct Field {
    pub(super) typing: Typing,
    pub(super) declared: Option<Kind>,
    /// Remaining types, the best one first.
    candidates: Vec<Kind>,
    size: Option<DecimalSize>,
    /// Most digits of a value before its point, after it, and after it with the zeros at the end.
    whole: i32,
    scale: i32,
    written_scale: i32,
    pub(super) is_required: bool,
    has_values: bool,
    pub(super) has_empty_text: bool,
    /// See [`Converter::has_odd_texts`](tables::convert::Converter::has_odd_texts).
    pub(super) has_odd_texts: bool,
    /// Empty text is a label, and also shows a value without one.
    pub(super) has_empty_label: bool,
}

impl Field {
    /// Returns a field for each column that has a value in the rows.
    pub(super) fn all(connector: &dyn Connector, table: &StreamMeta) -> Vec<Self> {
        let features = connector.syntax().map(|syntax| syntax.features());
        let typing = match features.filter(|features| features.has_sql) {
            Some(features) if features.is_strict => Typing::Strict,
            Some(_) => Typing::Loose,
            None if connector.about().has_types => Typing::Json,
            None => Typing::Text,
        };
        let field = |column: &Column| {
            let converter = connector.converter();
            let converter = converter.filter(|_| matches!(typing, Typing::Strict | Typing::Loose));
            let declared = converter.map_or(TypeKind::Mixed, |known| known.declared_type(column));
            Self {
                has_odd_texts: converter.is_some_and(|known| known.has_odd_texts()),
                ..Self::new(typing, &declared, column.required)
            }
        };
        table.row_columns().map(field).collect()
    }

    fn new(typing: Typing, declared: &TypeKind, is_required: bool) -> Self {
        let kind = declared_kind(declared, typing == Typing::Strict);
        let others: &[Kind] = match (typing, kind) {
            (Typing::Strict, _) => &[],
            (Typing::Loose, Some(Kind::Date | Kind::Timestamp | Kind::Instant)) => &[
                Kind::Timestamp,
                Kind::Instant,
                Kind::Date,
                BIGINT,
                DOUBLE,
                Kind::Text,
            ],
            (Typing::Loose, _) => &[BIGINT, DOUBLE, Kind::Decimal, Kind::Text, Kind::Binary],
            (Typing::Json, _) => &[
                Kind::Boolean,
                BIGINT,
                Kind::Decimal,
                DOUBLE,
                Kind::Text,
                Kind::Json,
            ],
            (Typing::Text, _) => &[
                Kind::Boolean,
                BIGINT,
                Kind::Decimal,
                Kind::Date,
                Kind::Timestamp,
                Kind::Instant,
                Kind::Text,
            ],
        };
        let others = others.iter().copied().filter(|other| Some(*other) != kind);
        let size = match declared {
            TypeKind::Decimal { size, .. } => *size,
            _ => None,
        };
        Self {
            typing,
            declared: kind,
            candidates: kind.into_iter().chain(others).collect(),
            size: size.filter(|size| i32::from(size.precision) <= PRECISION_MAX),
            whole: 0,
            scale: 0,
            written_scale: 0,
            is_required,
            has_values: false,
            has_empty_text: false,
            has_odd_texts: false,
            has_empty_label: matches!(declared, TypeKind::Enum { labels, .. } if labels.contains(&String::new())),
        }
    }

    /// Returns true if the declaration tells the type, unless a value is as rare as an infinite date.
    pub(super) fn is_predictable(&self) -> bool {
        self.typing == Typing::Strict && (self.kind() != Kind::Decimal || self.size.is_some())
    }

    /// Removes the types that cannot hold a value.
    pub(super) fn examine(&mut self, value: Value<'_>) {
        match value {
            Value::Null => return self.is_required = false,
            Value::Text("") => self.has_empty_text = true,
            _ => {}
        }
        self.has_values = true;
        self.candidates.retain(|kind| {
            let cell = Cell::read(*kind, self.typing, value);
            let Some(Cell::Decimal(digits)) = cell else {
                return cell.is_some();
            };
            self.whole = self.whole.max(digits.whole());
            self.scale = self.scale.max(digits.scale);
            self.written_scale = self.written_scale.max(digits.written_scale);
            self.whole + self.scale <= PRECISION_MAX
        });
    }

    /// Returns the best type for the examined values.
    pub(super) fn kind(&self) -> Kind {
        match self.has_values {
            true => self.candidates.first().copied().unwrap_or(Kind::Mixed),
            false => self.declared.unwrap_or(Kind::Text),
        }
    }

    /// Returns true if values that are not all text, or are not declared as text, must be written as text.
    pub(super) fn falls_back_to_text(&self) -> bool {
        let kind = self.kind();
        kind == Kind::Mixed || kind == Kind::Text && self.declared.is_some_and(|own| own != kind)
    }

    /// Returns the precision and the scale of a decimal: the declared ones, unless a value needs more.
    pub(super) fn decimal_size(&self) -> (i32, i32) {
        let (whole, scale) = match self.size {
            Some(size) => ((size.precision - size.scale).into(), size.scale.into()),
            None => (0, self.written_scale),
        };
        let (whole, scale) = (self.whole.max(whole), self.scale.max(scale));
        match whole + scale <= PRECISION_MAX {
            true => ((whole + scale).max(1), scale),
            false => (PRECISION_MAX, self.scale),
        }
    }
}

fn declared_kind(declared: &TypeKind, is_strict: bool) -> Option<Kind> {
    Some(match *declared {
        TypeKind::Boolean => Kind::Boolean,
        TypeKind::Integer { bytes } if is_strict => Kind::Integer { bytes },
        TypeKind::Integer { .. } => BIGINT,
        TypeKind::Decimal { .. } => Kind::Decimal,
        TypeKind::Float { bytes } if is_strict => Kind::Float { bytes },
        TypeKind::Float { .. } => DOUBLE,
        TypeKind::Binary => Kind::Binary,
        TypeKind::Date => Kind::Date,
        TypeKind::Time => Kind::Time,
        TypeKind::Timestamp => Kind::Timestamp,
        TypeKind::TimestampTz => Kind::Instant,
        TypeKind::Uuid => Kind::Uuid,
        TypeKind::Json => Kind::Json,
        TypeKind::Mixed | TypeKind::Other if !is_strict => return None,
        TypeKind::Text { .. }
        | TypeKind::Enum { .. }
        | TypeKind::Array(_)
        | TypeKind::Other
        | TypeKind::Mixed => Kind::Text,
    })
}
