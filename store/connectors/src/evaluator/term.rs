//! Compiled parts of a condition, with their types.

use std::{borrow::Cow, sync::Arc};

use tables::{
    expression::Constant,
    rows::{Failure, Role, Value},
    values::{Type, TypeKind},
};

use super::{collation::Collation, row::Row};

pub(crate) type Outcome = Result<Constant, Failure>;
/// A term, or the reason why only the server can evaluate it.
pub(crate) type Compiled = Result<Term, String>;

pub(crate) const OUT_OF_RANGE: Failure = "a value is out of range";

/// Type of a term. Truth values and times are held as integers, and all else but numbers as text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// NULL, or a constant in quotes. Its place decides its type.
    Literal,
    Truth,
    Integer,
    Decimal,
    Single,
    Double,
    Text,
    /// A text that takes the rules of a padded one beside it.
    Varying,
    /// A text with spaces at its end, which any conversion removes.
    Padded,
    /// A text whose type ignores case, whatever its collation is.
    Caseless,
    /// Each byte is one character, so that the functions of texts apply.
    Bytes,
    Date,
    Timestamp,
    Instant,
    Time,
    Interval,
    Uuid,
    Json,
    Enum(Arc<[String]>),
    Array(Box<Self>),
    Other(String),
}

#[derive(Clone)]
pub(crate) struct Term {
    pub(crate) kind: Kind,
    pub(crate) collation: Collation,
    /// Position of the input that the term consists of.
    pub(crate) column: Option<usize>,
    /// Maximum number of operations for one row. A term can be an operand several times.
    pub(super) steps: usize,
    source: Source,
}

#[derive(Clone)]
enum Source {
    Constant(Constant),
    Computed(Arc<dyn Fn(&Row<'_>) -> Outcome + Send + Sync>),
}

impl Kind {
    pub(crate) fn of(domain: &Type) -> Self {
        match &domain.kind {
            TypeKind::Boolean => Self::Truth,
            TypeKind::Integer { .. } => Self::Integer,
            TypeKind::Decimal { .. } => Self::Decimal,
            TypeKind::Float { bytes: 4 } => Self::Single,
            TypeKind::Float { .. } => Self::Double,
            TypeKind::Text { .. } => Self::Text,
            TypeKind::Binary => Self::Bytes,
            TypeKind::Date => Self::Date,
            TypeKind::Time => Self::Time,
            TypeKind::Timestamp => Self::Timestamp,
            TypeKind::TimestampTz => Self::Instant,
            TypeKind::Uuid => Self::Uuid,
            TypeKind::Json => Self::Json,
            TypeKind::Enum { labels, .. } => Self::Enum(labels[..].into()),
            TypeKind::Array(_) | TypeKind::Other | TypeKind::Mixed => {
                Self::Other(domain.sql.clone())
            }
        }
    }

    pub(crate) fn is_text(&self) -> bool {
        matches!(
            self,
            Self::Literal | Self::Text | Self::Varying | Self::Padded | Self::Caseless
        )
    }

    pub(crate) fn is_number(&self) -> bool {
        matches!(self, Self::Truth | Self::Integer | Self::Decimal) || self.is_float()
    }

    pub(crate) fn is_float(&self) -> bool {
        matches!(self, Self::Single | Self::Double)
    }

    pub(crate) fn is_date(&self) -> bool {
        matches!(self, Self::Date | Self::Timestamp | Self::Instant)
    }

    /// Returns the kind that holds the values of both, if they are equal, two numbers or two dates.
    pub(crate) fn wider(&self, other: &Self) -> Option<Self> {
        let numbers = [
            Self::Truth,
            Self::Integer,
            Self::Decimal,
            Self::Single,
            Self::Double,
        ];
        let dates = [Self::Date, Self::Timestamp, Self::Instant];
        let ladders = [std::slice::from_ref(self), &numbers, &dates];
        let ladder = ladders
            .iter()
            .find(|kinds| kinds.contains(self) && kinds.contains(other))?;
        ladder
            .iter()
            .rfind(|kind| [self, other].contains(kind))
            .cloned()
    }
}

impl Term {
    pub(crate) fn fixed(kind: Kind, constant: Constant) -> Self {
        Self {
            kind,
            collation: Collation::default(),
            column: None,
            steps: 1,
            source: Source::Constant(constant),
        }
    }

    pub(crate) fn integer(value: i64) -> Self {
        Self::fixed(Kind::Integer, Constant::Integer(value))
    }

    pub(crate) fn literal(text: &str) -> Self {
        Self::fixed(Kind::Literal, Constant::Text(text.to_owned()))
    }

    pub(crate) fn null() -> Self {
        Self::fixed(Kind::Literal, Constant::Null)
    }

    pub(crate) fn input(
        kind: Kind,
        position: usize,
        read: impl Fn(&Value<'_>) -> Outcome + Send + Sync + 'static,
    ) -> Self {
        let compute = move |row: &Row<'_>| row.value(position).map_or(Ok(Constant::Null), &read);
        Self {
            column: Some(position),
            source: Source::Computed(Arc::new(compute)),
            ..Self::fixed(kind, Constant::Null)
        }
    }

    /// Returns a term that evaluates its operands as it needs them. A text takes the strongest of their collations.
    pub(crate) fn lazy(
        kind: Kind,
        operands: Vec<Self>,
        compute: impl Fn(&[Self], &Row<'_>) -> Outcome + Send + Sync + 'static,
    ) -> Self {
        let collation = Collation::strongest(if kind.is_text() { &operands } else { &[] });
        let no_row = Row::new(&[], Role::Selection);
        if operands.iter().all(|operand| operand.constant().is_some())
            && let Ok(constant) = compute(&operands, &no_row)
            && no_row.doubt().is_none()
        {
            return Self::fixed(kind, constant).collated(collation);
        }
        Self {
            kind,
            collation,
            column: None,
            steps: operands
                .iter()
                .map(|operand| operand.steps)
                .fold(1, usize::saturating_add),
            source: Source::Computed(Arc::new(move |row| compute(&operands, row))),
        }
    }

    /// Returns a term that is NULL if any operand is.
    pub(crate) fn strict<const N: usize>(
        kind: Kind,
        operands: [Self; N],
        compute: impl Fn([&Constant; N], &Row<'_>) -> Outcome + Send + Sync + 'static,
    ) -> Self {
        Self::lazy(kind, operands.into(), move |operands, row| {
            let mut values = [const { Cow::Borrowed(&Constant::Null) }; N];
            for (value, operand) in values.iter_mut().zip(operands) {
                *value = operand.value(row)?;
                if **value == Constant::Null {
                    return Ok(Constant::Null);
                }
            }
            compute(values.each_ref().map(|value| &**value), row)
        })
    }

    pub(crate) fn map(
        self,
        kind: Kind,
        compute: impl Fn(&Constant) -> Outcome + Send + Sync + 'static,
    ) -> Self {
        Self::strict(kind, [self], move |[value], _| compute(value))
    }

    pub(crate) fn map_text(
        self,
        kind: Kind,
        compute: impl Fn(&str) -> String + Send + Sync + 'static,
    ) -> Self {
        self.map(kind, move |value| Ok(Constant::Text(compute(text(value)))))
    }

    /// Gives the same values another type.
    pub(crate) fn retyped(self, kind: Kind) -> Self {
        Self {
            kind,
            column: None,
            ..self
        }
    }

    pub(crate) fn collated(self, collation: Collation) -> Self {
        Self { collation, ..self }
    }

    pub(crate) fn negated(self) -> Self {
        self.map(Kind::Truth, |value| Ok(truth(*value == truth(false))))
    }

    pub(crate) fn constant(&self) -> Option<&Constant> {
        match &self.source {
            Source::Constant(constant) => Some(constant),
            Source::Computed(_) => None,
        }
    }

    pub(crate) fn constant_text(&self) -> Option<&str> {
        self.constant()
            .filter(|_| self.kind.is_text())?
            .value()
            .as_str()
    }

    pub(crate) fn is_null(&self) -> bool {
        self.kind == Kind::Literal && self.constant() == Some(&Constant::Null)
    }

    pub(crate) fn value(&self, row: &Row<'_>) -> Result<Cow<'_, Constant>, Failure> {
        match &self.source {
            Source::Constant(constant) => Ok(Cow::Borrowed(constant)),
            Source::Computed(compute) => compute(row).map(Cow::Owned),
        }
    }

    /// Returns true for NULL. A column need not have a value that its type can read.
    pub(crate) fn is_missing(&self, row: &Row<'_>) -> Result<bool, Failure> {
        Ok(match self.column {
            Some(position) => row.value(position).is_none(),
            None => *self.value(row)? == Constant::Null,
        })
    }

    pub(super) fn truth(&self, row: &Row<'_>) -> Result<Option<bool>, Failure> {
        let value = self.value(row)?;
        Ok((*value != Constant::Null).then(|| *value != truth(false)))
    }
}

pub(crate) fn truth(holds: bool) -> Constant {
    Constant::Integer(holds.into())
}

pub(crate) fn count(count: usize) -> Outcome {
    count
        .try_into()
        .map(Constant::Integer)
        .map_err(|_| OUT_OF_RANGE)
}

pub(crate) fn text(value: &Constant) -> &str {
    value.value().as_str().unwrap_or_default()
}

/// Fails for a whole number beyond 64 bits, which is held as a decimal.
pub(crate) fn integer(value: &Constant) -> Result<i64, Failure> {
    match value {
        Constant::Integer(integer) => Ok(*integer),
        _ => Err(OUT_OF_RANGE),
    }
}
