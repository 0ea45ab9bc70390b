//! Writes expressions for a target, with the types that the columns have there.
//!
//! An expression is refused unless it means the same as in the source. Otherwise a check could refuse rows that the source
//! accepts, and a generated column could have other values.

mod calls;
mod defaults;
mod dialect;

use std::mem::discriminant;

pub use self::dialect::ExpressionDialect;
use super::layout::PlacedColumn;
use crate::{
    expression::{Constant, Expression, Operator, Wildcard},
    values::{CastBuffer, DecimalSize, TypeKind, Value, cast},
};

/// SQL of an expression with the type of its result.
#[derive(Clone, Debug)]
pub struct Typed {
    pub sql: String,
    pub kind: TypeKind,
}

/// Writer for the expressions of one table.
pub(super) struct Renderer<'a> {
    pub(super) dialect: &'a dyn ExpressionDialect,
    /// Columns that the expression may read.
    pub(super) columns: &'a [Option<PlacedColumn>],
    /// See [`Blueprint::has_ascii_rules`](super::Blueprint::has_ascii_rules).
    pub(super) has_ascii_rules: bool,
    /// See [`Blueprint::has_default_collations`](super::Blueprint::has_default_collations).
    pub(super) has_default_collations: bool,
    /// The result is stored, so that it must also be equal for letters outside of ASCII.
    pub(super) is_stored: bool,
}

impl Renderer<'_> {
    /// Returns the condition of a check.
    pub(super) fn check(&self, expression: &Expression) -> Option<String> {
        (self.has_ascii_rules || !expression.needs_locale()).then_some(())?;
        (self.json_check(expression)).or_else(|| self.condition(expression))
    }

    pub(super) fn condition(&self, expression: &Expression) -> Option<String> {
        let value = self.value(expression)?;
        match value.kind {
            TypeKind::Boolean => Some(value.sql),
            TypeKind::Integer { .. } => Some(format!("({} <> 0)", value.sql)),
            _ => None,
        }
    }

    pub(super) fn value(&self, expression: &Expression) -> Option<Typed> {
        let truth = |sql: String| Some(typed(format!("({sql})"), TypeKind::Boolean));
        match expression {
            Expression::Unknown
            | Expression::Native(..)
            | Expression::Now(_)
            | Expression::Moment { .. }
            | Expression::RandomUuid => None,
            Expression::Constant(constant) => self.constant(constant),
            Expression::Column(at) => {
                let column = self.columns.get(*at)?.as_ref()?;
                let sql = self.dialect.operand(column.quoted(), &column.kind);
                Some(typed(sql, column.kind.clone()))
            }
            Expression::Not(inner) => truth(format!("NOT {}", self.condition(inner)?)),
            Expression::IsNull(inner) => truth(format!("{} IS NULL", self.value(inner)?.sql)),
            Expression::Binary(operator, left, right) => self.binary(*operator, left, right),
            Expression::In(value, list) if !list.is_empty() => {
                let all = self.compared(Vec::from_iter([&**value].into_iter().chain(list)))?;
                truth(format!("{} IN ({})", all[0].sql, join(&all[1..])))
            }
            Expression::In(..) => None,
            Expression::Like {
                text,
                pattern,
                ignores_case,
            } => {
                let is_ascii = |part: &Wildcard| !matches!(part, Wildcard::Exactly('\u{80}'..));
                let is_same = self.has_ascii_rules
                    || !self.is_caseless(text) && (!ignores_case || pattern.iter().all(is_ascii));
                let text = self.text(text).filter(|_| is_same)?;
                truth(self.dialect.like(text, pattern, *ignores_case))
            }
            Expression::Call(function, arguments) => self.call(*function, arguments),
            Expression::Case(branches, otherwise) => self.case(branches, otherwise),
            Expression::Cast(inner, kind) => self.cast(self.value(inner)?, kind),
        }
    }

    /// Returns a constant with a type of its own.
    fn constant(&self, constant: &Constant) -> Option<Typed> {
        let kind = match constant {
            Constant::Integer(integer) if *integer < 0 => {
                return Some(typed(format!("({integer})"), TypeKind::BIGINT));
            }
            Constant::Decimal(text) => {
                let digits = text.split_once('.').map_or(0, |(_, digits)| digits.len());
                let scale = u16::try_from(digits)
                    .ok()
                    .filter(|_| !text.contains(['e', 'E']));
                // The parser and the readers of rows have checked the syntax.
                text.ends_with(|last: char| last.is_ascii_digit())
                    .then_some(())?;
                text.parse::<f64>().ok()?;
                return Some(typed(format!("({text})"), decimal(scale)));
            }
            Constant::Integer(_) => TypeKind::BIGINT,
            Constant::Boolean(_) => TypeKind::Boolean,
            Constant::Float(_) => TypeKind::DOUBLE,
            Constant::Text(_) => TypeKind::TEXT,
            Constant::Binary(_) => TypeKind::Binary,
            _ => return None,
        };
        self.constant_as(constant, &kind)
    }

    fn constant_as(&self, constant: &Constant, kind: &TypeKind) -> Option<Typed> {
        let value = match (constant.value(), kind) {
            (Value::Null, _) => return Some(typed("NULL".to_owned(), kind.clone())),
            (Value::Boolean(truth), kind) if *kind != TypeKind::Boolean => {
                Value::Integer(truth.into())
            }
            (value, _) => value,
        };
        let mut buffer = CastBuffer::default();
        let sql = (self.dialect).constant(cast(value, kind, &mut buffer)?, kind)?;
        Some(typed(sql, kind.clone()))
    }

    /// Returns values of one type, or numbers. Constants get the type of the other values.
    fn alike(&self, expressions: Vec<&Expression>) -> Option<Vec<Typed>> {
        let rank = |at: &usize| match expressions[*at] {
            Expression::Constant(constant) => 1 + usize::from(*constant == Constant::Null),
            _ => 0,
        };
        let leader = (0..expressions.len()).min_by_key(rank)?;
        // A second call for this expression would take exponential time.
        let first = self.value(expressions[leader])?;
        let kind = match &first.kind {
            TypeKind::Text { .. } => TypeKind::TEXT,
            TypeKind::Json | TypeKind::Array(_) | TypeKind::Other | TypeKind::Mixed => return None,
            kind => kind.clone(),
        };
        let value = |(at, expression): (usize, &&Expression)| {
            let value = match expression {
                _ if at == leader => first.clone(),
                Expression::Constant(Constant::Float(float))
                    if kind == (TypeKind::Float { bytes: 4 })
                        && self.dialect.is_size_dependent(*float) =>
                {
                    return None;
                }
                Expression::Constant(
                    Constant::Integer(_) | Constant::Decimal(_) | Constant::Float(_),
                ) if kind != TypeKind::Boolean => self.value(expression)?,
                Expression::Constant(constant) => {
                    let value = self.constant_as(constant, &kind)?;
                    typed(self.dialect.operand(value.sql, &kind), value.kind)
                }
                _ => self.value(expression)?,
            };
            let are_numbers = kind.is_number() && value.kind.is_number();
            (are_numbers || discriminant(&kind) == discriminant(&value.kind)).then_some(value)
        };
        expressions.iter().enumerate().map(value).collect()
    }

    /// Returns values whose comparison does not depend on a collation.
    fn compared(&self, expressions: Vec<&Expression>) -> Option<Vec<Typed>> {
        let is_empty_text = matches!(expressions[..], [_, other] if other.as_text() == Some(""));
        let has_collation = expressions.iter().any(|one| self.is_caseless(one));
        let values = self.alike(expressions)?;
        let is_same = match values[0].kind {
            _ if !self.has_default_collations => is_empty_text || !has_collation,
            // Most of these collations also ignore spaces at the end.
            TypeKind::Text { .. } => !self.is_stored && (is_empty_text || !has_collation),
            _ => true,
        };
        is_same.then_some(values)
    }

    fn is_caseless(&self, expression: &Expression) -> bool {
        match expression {
            Expression::Column(at) => {
                matches!(self.columns.get(*at), Some(Some(c)) if c.ignores_case)
            }
            Expression::Cast(inner, _) => self.is_caseless(inner),
            _ if self.has_default_collations => {
                let mut columns = expression.columns().into_iter();
                columns.any(|at| self.is_caseless(&Expression::Column(at)))
            }
            _ => false,
        }
    }

    fn binary(&self, operator: Operator, left: &Expression, right: &Expression) -> Option<Typed> {
        let symbol = operator.symbol();
        let (sql, kind) = match operator {
            Operator::And | Operator::Or => {
                let (left, right) = (self.condition(left)?, self.condition(right)?);
                (format!("{left} {symbol} {right}"), TypeKind::Boolean)
            }
            Operator::Concatenate => {
                let text = |side| Some(self.cast(self.value(side)?, &TypeKind::TEXT)?.sql);
                (
                    self.dialect.concatenate(&text(left)?, &text(right)?),
                    TypeKind::TEXT,
                )
            }
            Operator::Add
            | Operator::Subtract
            | Operator::Multiply
            | Operator::Divide
            | Operator::Remainder => {
                return self.arithmetic(operator, self.value(left)?, self.value(right)?);
            }
            _ => {
                let [left, right] =
                    <[Typed; 2]>::try_from(self.compared(vec![left, right])?).ok()?;
                let sql = match (operator, &left.kind) {
                    (Operator::Same, _) => self.dialect.same(&left.sql, &right.sql),
                    (Operator::Equal | Operator::NotEqual, _) => {
                        format!("{} {symbol} {}", left.sql, right.sql)
                    }
                    (_, TypeKind::Text { .. }) if self.has_ascii_rules => {
                        format!(
                            "{} {symbol} {}",
                            self.dialect.with_ascii_rules(left.sql),
                            right.sql
                        )
                    }
                    (_, TypeKind::Text { .. } | TypeKind::Enum { .. }) => return None,
                    _ => format!("{} {symbol} {}", left.sql, right.sql),
                };
                (sql, TypeKind::Boolean)
            }
        };
        Some(typed(format!("({sql})"), kind))
    }

    fn arithmetic(&self, operator: Operator, mut left: Typed, mut right: Typed) -> Option<Typed> {
        let kind = match (&left.kind, &right.kind, operator) {
            (TypeKind::Integer { .. }, TypeKind::Integer { .. }, _) => TypeKind::BIGINT,
            (one, other, _) if !one.is_number() || !other.is_number() => return None,
            (TypeKind::Float { bytes: 4 }, ..)
            | (_, TypeKind::Float { bytes: 4 }, _)
            | (.., Operator::Remainder) => return None,
            (TypeKind::Float { .. }, ..) | (_, TypeKind::Float { .. }, _) => TypeKind::DOUBLE,
            // Engines round quotients differently, and some store a whole decimal as an integer.
            (.., Operator::Divide) => return None,
            (one, other, _) => {
                decimal(
                    scale(one)
                        .zip(scale(other))
                        .map(|(one, other)| match operator {
                            Operator::Multiply => one.saturating_add(other),
                            _ => one.max(other),
                        }),
                )
            }
        };
        if matches!(left.kind, TypeKind::Integer { bytes: ..8 }) {
            left.sql = self.dialect.cast(&left.sql, &TypeKind::BIGINT);
        }
        let is_constant = right.sql.parse::<u64>().is_ok_and(|divisor| divisor > 0);
        if matches!(operator, Operator::Divide | Operator::Remainder) && !is_constant {
            // Some engines return NULL for a division by zero, so their rows can have one.
            right.sql = format!("nullif({}, 0)", right.sql);
        }
        let symbol = match operator {
            Operator::Divide if kind == TypeKind::BIGINT => self.dialect.integer_division(),
            _ => operator.symbol(),
        };
        let mut sql = format!("({} {symbol} {})", left.sql, right.sql);
        if matches!(kind, TypeKind::Decimal { .. }) {
            sql = self.dialect.exact(sql, scale(&kind))?;
        }
        Some(typed(sql, kind))
    }

    /// Returns a cast that changes no value.
    fn cast(&self, value: Typed, kind: &TypeKind) -> Option<Typed> {
        match (&value.kind, kind) {
            (TypeKind::Text { .. }, TypeKind::Text { len_max: None })
            | (TypeKind::Integer { .. }, TypeKind::Integer { .. }) => Some(value),
            (TypeKind::Integer { .. }, TypeKind::Decimal { size: None, .. }) => {
                Some(typed(value.sql, decimal(Some(0))))
            }
            (TypeKind::Decimal { .. }, TypeKind::Decimal { size: None, .. }) => Some(value),
            (
                TypeKind::Integer { .. } | TypeKind::Enum { .. },
                TypeKind::Text { len_max: None },
            )
            | (TypeKind::Integer { .. } | TypeKind::Decimal { .. }, TypeKind::Float { bytes: 8 }) => {
                Some(typed(self.dialect.cast(&value.sql, kind), kind.clone()))
            }
            (own, _) => (own == kind && *kind != TypeKind::Other).then_some(value),
        }
    }

    fn text(&self, expression: &Expression) -> Option<String> {
        let value = self.value(expression)?;
        matches!(value.kind, TypeKind::Text { .. }).then_some(value.sql)
    }
}

/// Returns the number of digits after the point of an integer or a decimal, if it is known and the number is short.
pub fn scale(kind: &TypeKind) -> Option<u16> {
    match kind {
        TypeKind::Integer { .. } => Some(0),
        TypeKind::Decimal {
            size,
            is_long: false,
        } => size.map(|size| size.scale),
        _ => None,
    }
}

/// Returns the type of a computed decimal.
fn decimal(scale: Option<u16>) -> TypeKind {
    TypeKind::decimal(
        scale.and_then(|scale| DecimalSize::new(TypeKind::DOUBLE_DIGITS.into(), scale.into())),
    )
}

fn typed(sql: String, kind: TypeKind) -> Typed {
    Typed { sql, kind }
}

fn join(values: &[Typed]) -> String {
    Vec::from_iter(values.iter().map(|value| &*value.sql)).join(", ")
}
