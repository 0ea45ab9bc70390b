//! Expressions of defaults, checks, indexes, generated columns and users' conditions.
//!
//! The parser leaves as [`Native`] all that engines can understand differently. A conversion replaces these parts by
//! neutral ones, and a [`Predicate`](crate::rows::Predicate) imitates them.

mod constant;
mod operand;
mod parse;

pub use self::{constant::Constant, parse::SyntaxError};

use crate::values::TypeKind;

#[derive(Clone, Debug, PartialEq)]
pub enum Expression {
    /// SQL that has no neutral form. No target can write it.
    Unknown,
    Constant(Constant),
    /// Index in [`Table::columns`](crate::convert::Table::columns).
    Column(usize),
    /// The present moment in UTC.
    Now(Clock),
    /// The present moment in UTC, plus some seconds.
    Moment {
        shift_s: i64,
        /// Form of the moment as text, with the fields `%Y`, `%m`, `%d`, `%H`, `%M`, `%S`, and `%f` for `SS.SSS`.
        format: Option<String>,
    },
    RandomUuid,
    Not(Box<Self>),
    IsNull(Box<Self>),
    Binary(Operator, Box<Self>, Box<Self>),
    In(Box<Self>, Vec<Self>),
    Like {
        text: Box<Self>,
        pattern: Vec<Wildcard>,
        ignores_case: bool,
    },
    Call(Function, Vec<Self>),
    /// Pairs of a condition and a result, and the result if no condition holds.
    Case(Vec<(Self, Self)>, Box<Self>),
    Cast(Box<Self>, TypeKind),
    /// A part as the source writes it, with its operands.
    Native(Native, Vec<Self>),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Native {
    Name {
        table: Option<String>,
        name: String,
        is_quoted: bool,
    },
    /// A number in another form than decimal digits.
    Number(String),
    /// A function, whose name can have a namespace.
    Call(String),
    /// An operator between two operands.
    Infix(&'static str),
    /// `OPERATOR(namespace.symbol)`, without the namespace.
    Extension(String),
    /// An operator with a text, a pattern, and perhaps an escape.
    Pattern(&'static str),
    /// `AND` or `OR` between any number of operands. As a tree, a long list would be too deep.
    Chain(Operator),
    Minus,
    Between,
    /// `= ANY (ARRAY[…])`, with the value and the items.
    Member {
        /// Type to which a cast of the array converts the items.
        element: Option<String>,
    },
    /// `CASE` with a subject, pairs of a value and a result, and the result for other values.
    Switch,
    /// `value::type`, or a type before a constant.
    Typed(String),
    /// `CAST(value AS type)`.
    Cast(String),
    Collate(String),
    Array,
    Row,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Clock {
    Date,
    Time,
    Timestamp,
    /// Whole seconds since 1970.
    Seconds,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operator {
    Or,
    And,
    Equal,
    NotEqual,
    /// Equality for which two NULLs are equal.
    Same,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
    Add,
    Subtract,
    Multiply,
    Divide,
    Remainder,
    Concatenate,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Function {
    Abs,
    Coalesce,
    NullIf,
    /// Number of characters of a text, or of bytes.
    Length,
    Lower,
    Upper,
    /// Removes spaces at both ends.
    Trim,
    TrimStart,
    TrimEnd,
    Replace,
    Substring,
    /// Position of the second text in the first, from 1. It is 0 if the first does not contain it.
    Position,
    Round,
    IsJson,
    RandomBytes,
    /// Bytes as hexadecimal digits in upper case.
    Hex,
}

/// Part of a pattern.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wildcard {
    Exactly(char),
    AnyCharacter,
    AnyText,
}

impl Expression {
    pub fn as_text(&self) -> Option<&str> {
        match self {
            Self::Constant(Constant::Text(text)) => Some(text),
            _ => None,
        }
    }

    pub(crate) fn text(text: impl Into<String>) -> Self {
        Self::Constant(Constant::Text(text.into()))
    }

    pub(crate) fn binary(operator: Operator, left: Self, right: Self) -> Self {
        Self::Binary(operator, left.into(), right.into())
    }

    /// Calls `visit` with each column that the expression reads.
    pub fn visit_columns(&mut self, visit: &mut dyn FnMut(&mut usize)) {
        match self {
            Self::Unknown
            | Self::Constant(_)
            | Self::Now(_)
            | Self::Moment { .. }
            | Self::RandomUuid => {}
            Self::Column(column) => visit(column),
            Self::Not(inner)
            | Self::IsNull(inner)
            | Self::Cast(inner, _)
            | Self::Like { text: inner, .. } => inner.visit_columns(visit),
            Self::Binary(_, left, right) => {
                left.visit_columns(visit);
                right.visit_columns(visit);
            }
            Self::In(value, list) => {
                value.visit_columns(visit);
                list.iter_mut().for_each(|item| item.visit_columns(visit));
            }
            Self::Call(_, list) | Self::Native(_, list) => {
                list.iter_mut().for_each(|item| item.visit_columns(visit))
            }
            Self::Case(branches, otherwise) => {
                for (condition, result) in branches {
                    condition.visit_columns(visit);
                    result.visit_columns(visit);
                }
                otherwise.visit_columns(visit);
            }
        }
    }

    /// Returns the columns that the expression reads, in their order.
    #[must_use]
    pub fn columns(&self) -> Vec<usize> {
        let mut columns = Vec::new();
        (self.clone()).visit_columns(&mut |column| columns.push(*column));
        columns.sort_unstable();
        columns.dedup();
        columns
    }

    /// Returns the first of two values if `operator` holds between them, and otherwise the second. With NULL as one of them,
    /// the result is the other if `skips_null`, and otherwise NULL.
    pub fn extreme(operator: Operator, values: &[Self], skips_null: bool) -> Option<Self> {
        // The values are copied, so that nested calls would grow exponentially.
        let is_small = |value: &Self| matches!(value, Self::Column(_) | Self::Constant(_));
        let [first, second] = <&[Self; 2]>::try_from(values).ok()?;
        values.iter().all(is_small).then_some(())?;
        let decides = if skips_null { second } else { first };
        let holds = Self::Binary(operator, first.clone().into(), second.clone().into());
        let mut branches = vec![(holds, first.clone())];
        if matches!(decides, Self::Column(_) | Self::Constant(Constant::Null)) {
            branches.push((Self::IsNull(decides.clone().into()), first.clone()));
        }
        Some(Self::Case(branches, second.clone().into()))
    }

    /// Returns true if a condition can refuse other rows where only the letters of ASCII have a case.
    pub(crate) fn needs_locale(&self) -> bool {
        let is_ascii = |value: &Self| value.as_text().is_some_and(str::is_ascii);
        match self {
            Self::Binary(operator @ (Operator::Equal | Operator::NotEqual), left, right) => {
                let is_safe = |one: &Self, other: &Self| {
                    one.recased().is_some_and(|text| {
                        is_ascii(other) || *operator == Operator::Equal && text == other
                    })
                };
                !is_safe(left, right)
                    && !is_safe(right, left)
                    && (left.needs_locale() || right.needs_locale())
            }
            Self::In(value, list) if value.recased().is_some() => !list.iter().all(is_ascii),
            Self::Like { text, pattern, .. } if text.recased().is_some() => {
                !Wildcard::like(pattern).is_ascii()
            }
            Self::Call(Function::Lower | Function::Upper, _) => true,
            _ => self.operands().into_iter().any(Self::needs_locale),
        }
    }

    fn operands(&self) -> Vec<&Self> {
        match self {
            Self::Not(inner)
            | Self::IsNull(inner)
            | Self::Cast(inner, _)
            | Self::Like { text: inner, .. } => vec![inner],
            Self::Binary(_, left, right) => vec![left, right],
            Self::In(value, list) => list.iter().chain([&**value]).collect(),
            Self::Call(_, list) | Self::Native(_, list) => list.iter().collect(),
            Self::Case(branches, otherwise) => branches
                .iter()
                .flat_map(|(when, then)| [when, then])
                .chain([&**otherwise])
                .collect(),
            _ => Vec::new(),
        }
    }

    /// Returns the text whose case this expression changes.
    fn recased(&self) -> Option<&Self> {
        match self {
            Self::Call(Function::Lower | Function::Upper, arguments) => arguments.first(),
            _ => None,
        }
    }
}

impl Operator {
    /// Returns the operator in standard SQL.
    pub fn symbol(self) -> &'static str {
        match self {
            Self::Or => "OR",
            Self::And => "AND",
            Self::Equal => "=",
            Self::NotEqual => "<>",
            Self::Same => "IS NOT DISTINCT FROM",
            Self::Less => "<",
            Self::LessOrEqual => "<=",
            Self::Greater => ">",
            Self::GreaterOrEqual => ">=",
            Self::Add => "+",
            Self::Subtract => "-",
            Self::Multiply => "*",
            Self::Divide => "/",
            Self::Remainder => "%",
            Self::Concatenate => "||",
        }
    }
}

impl Function {
    /// Returns the name that engines usually give the function.
    pub(crate) fn name(self) -> Option<&'static str> {
        Some(match self {
            Self::Abs => "abs",
            Self::Coalesce => "coalesce",
            Self::NullIf => "nullif",
            Self::Length => "length",
            Self::Lower => "lower",
            Self::Upper => "upper",
            Self::Trim => "trim",
            Self::TrimStart => "ltrim",
            Self::TrimEnd => "rtrim",
            Self::Replace => "replace",
            Self::Substring => "substr",
            Self::Position | Self::Round | Self::IsJson | Self::RandomBytes | Self::Hex => {
                return None;
            }
        })
    }
}

impl Wildcard {
    /// Returns a pattern for `LIKE`, with a backslash as its escape.
    pub fn like(pattern: &[Self]) -> String {
        let part = |part: &Self| match part {
            Self::AnyCharacter => "_".to_owned(),
            Self::AnyText => "%".to_owned(),
            Self::Exactly(special @ ('_' | '%' | '\\')) => format!("\\{special}"),
            Self::Exactly(character) => character.to_string(),
        };
        pattern.iter().map(part).collect()
    }
}
