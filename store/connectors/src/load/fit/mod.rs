//! Gives a value the type of an existing column, so that no server has to guess its meaning.

mod durations;
mod json;
mod numbers;
mod texts;
mod times;

use tables::{
    convert::ValueWriter,
    rows::RowSyntax,
    values::{CastBuffer, LossKind, TypeKind, Value},
};

use super::catalog::{Accepts, Special};

/// Knowledge about the column that the values come from.
#[derive(Clone, Debug, Default)]
pub struct Origin {
    /// Declared kind. The values of a source without strict types can have others.
    pub kind: TypeKind,
    /// The engine's own type.
    pub sql: String,
    /// Spaces at the end of a text were added by the engine.
    pub is_padded: bool,
    pub texts: Texts,
    /// The target stores each value exactly as the source does.
    pub is_verbatim: bool,
}

/// Meaning of the texts of a source.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Texts {
    #[default]
    Stored,
    /// All values are texts, as in a CSV file.
    Untyped,
    /// A text is a string of JSON.
    Strings,
}

/// Library through which an application reads the target. It finds a value that is stored as text only in its own spelling.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Framework {
    Django,
    Rails,
    SqlAlchemy,
    #[default]
    Unknown,
}

/// Properties that all columns of a target share.
#[derive(Clone, Copy)]
pub struct Conventions {
    pub writer: &'static dyn ValueWriter,
    pub syntax: RowSyntax,
    pub framework: Framework,
}

/// Value for a column. With a loss, it is the replacement that the user can allow.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Fitted<'a> {
    pub value: Value<'a>,
    pub loss: Option<LossKind>,
}

/// Converter for the values of one column.
pub struct Fitter {
    rule: Rule,
    buffers: Buffers,
    replacement: String,
    element: Option<Box<Fitter>>,
}

struct Rule {
    origin: Origin,
    accepts: Accepts,
    conventions: Conventions,
}

/// Memory that is reused from one value to the next.
#[derive(Default)]
struct Buffers {
    digits: Vec<u8>,
    bytes: Vec<u8>,
    input: String,
    output: String,
    cast: CastBuffer,
    members: json::OpenObjects,
}

impl Origin {
    /// Describes the values that a column of the target itself has.
    #[must_use]
    pub fn of_stored(accepts: &Accepts) -> Self {
        Self {
            kind: accepts.kind.clone(),
            is_padded: accepts.is_padded,
            ..Self::default()
        }
    }

    #[must_use]
    pub fn is_interval(&self) -> bool {
        self.kind == TypeKind::Other && self.sql.starts_with("interval")
    }
}

impl Fitter {
    #[must_use]
    pub fn new(origin: Origin, accepts: &Accepts, conventions: Conventions) -> Self {
        let element = accepts.element.as_deref().map(|element| {
            let origin = Origin {
                is_padded: element.is_padded,
                ..Origin::default()
            };
            Box::new(Self::new(origin, element, conventions))
        });
        Self {
            rule: Rule {
                origin,
                accepts: accepts.clone(),
                conventions,
            },
            buffers: Buffers::default(),
            replacement: String::new(),
            element,
        }
    }

    /// Converts a value. NULL stays NULL, also for a column that refuses it.
    #[inline]
    pub fn fit<'a>(&'a mut self, value: Value<'a>) -> Fitted<'a> {
        let rule = &self.rule;
        let value = match value {
            Value::Null => return Fitted::exact(value),
            _ if rule.origin.is_verbatim => return Fitted::exact(value),
            Value::Text(text) if rule.origin.is_padded => Value::Text(text.trim_end_matches(' ')),
            _ => value,
        };
        let fitted = match &mut self.element {
            Some(element) => json::array(rule, element, value, &mut self.buffers),
            None => rule.convert(value, &mut self.buffers),
        };
        let Some(fitted) = fitted.filter(|fitted| numbers::survives_affinity(rule, fitted.value))
        else {
            return Fitted::lossy(Value::Null, LossKind::WrongType);
        };
        let replaced = rule
            .conventions
            .writer
            .replace(fitted.value, &mut self.replacement);
        replaced.map_or(fitted, |(kind, value)| Fitted::lossy(value, kind))
    }
}

/// Returns true if only the server can tell whether a column keeps a value.
#[must_use]
pub fn is_opaque(accepts: &Accepts) -> bool {
    match (&accepts.element, &accepts.special) {
        (Some(element), _) => is_opaque(element),
        // An interval with fields, such as `interval year`, drops the smaller ones.
        (_, Some(Special::Interval)) => {
            !matches!(accepts.sql.split(['(', '[']).next(), Some("interval"))
        }
        (_, Some(Special::Inet | Special::Set(_))) => false,
        _ => accepts.kind == TypeKind::Other,
    }
}

/// Returns the same value for a fitted value, and for the one that its column returns after [`Fitter::fit`].
pub fn canonical<'a>(accepts: &Accepts, value: Value<'a>, buffer: &'a mut Vec<u8>) -> Value<'a> {
    match value {
        Value::Json(text) => json::canonical(accepts, text, buffer).map_or(value, Value::Json),
        _ => value,
    }
}

impl Rule {
    /// Returns `None` if the column has nothing like the value.
    #[inline]
    fn convert<'a>(&self, value: Value<'a>, buffers: &'a mut Buffers) -> Option<Fitted<'a>> {
        match (&self.accepts.kind, &self.accepts.special) {
            (_, Some(Special::Interval)) => times::interval(self, value, buffers),
            (_, Some(Special::Inet)) => texts::address(value, buffers),
            (_, Some(Special::Set(labels))) => texts::set(labels, value, buffers),
            (TypeKind::Boolean, _) => numbers::boolean(self, value, buffers),
            (TypeKind::Integer { .. }, _) => numbers::integer(self, value, buffers),
            (TypeKind::Decimal { size, .. }, _) => numbers::decimal(self, *size, value, buffers),
            (TypeKind::Float { bytes }, _) => numbers::float(self, *bytes, value, buffers),
            (TypeKind::Text { len_max }, _) => Some(texts::text(self, *len_max, value, buffers)),
            (TypeKind::Binary, _) => Some(texts::binary(self, value, buffers)),
            (TypeKind::Date | TypeKind::Timestamp | TypeKind::TimestampTz, _) => {
                times::moment(self, value, buffers)
            }
            (TypeKind::Time, _) => times::time(self, value, buffers),
            (TypeKind::Uuid, _) => texts::uuid(self, value, buffers),
            (TypeKind::Json | TypeKind::Array(_), _) => json::document(self, value, buffers),
            (TypeKind::Enum { labels, .. }, _) => texts::label(labels, value, buffers),
            (TypeKind::Other, _) => Some(texts::text(self, None, value, buffers)),
            (TypeKind::Mixed, _) => match value {
                Value::Boolean(truth) => Some(Fitted::exact(Value::Integer(truth.into()))),
                Value::Integer(_) | Value::Float(_) | Value::Binary(_) => {
                    Some(Fitted::exact(value))
                }
                Value::Decimal(text) => numbers::integer_or_float(text),
                _ => Some(texts::text(self, None, value, buffers)),
            },
        }
    }

    /// Returns true if the column takes values of any length, and stores times as texts.
    fn is_loose(&self) -> bool {
        self.accepts.affinity.is_some()
    }
}

impl<'a> Fitted<'a> {
    fn exact(value: Value<'a>) -> Self {
        Self { value, loss: None }
    }

    fn lossy(value: Value<'a>, kind: LossKind) -> Self {
        Self {
            value,
            loss: Some(kind),
        }
    }

    fn rounded_if(is_rounded: bool, value: Value<'a>) -> Self {
        Self {
            value,
            loss: is_rounded.then_some(LossKind::Rounded),
        }
    }
}
