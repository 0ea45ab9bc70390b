//! Writes calls of functions, and `CASE`.

use super::{Renderer, Typed, decimal, join, scale, typed};
use crate::{
    expression::{Constant, Expression, Function, Operator},
    values::TypeKind,
};

impl Renderer<'_> {
    pub(super) fn call(&self, function: Function, arguments: &[Expression]) -> Option<Typed> {
        let texts = || {
            arguments
                .iter()
                .map(|text| self.text(text))
                .collect::<Option<Vec<_>>>()
        };
        let (inner, kind) = match (function, arguments) {
            (Function::Abs, [number]) => {
                let number = self.value(number).filter(|value| value.kind.is_number())?;
                (number.sql, number.kind)
            }
            (Function::Coalesce, [_, _, ..]) | (Function::NullIf, [_, _]) => {
                let all = match function {
                    Function::Coalesce if self.has_default_collations => {
                        self.alike(arguments.iter().collect())?
                    }
                    _ => self.compared(arguments.iter().collect())?,
                };
                (join(&all), common_type(&all))
            }
            (Function::Length, [value]) => {
                let has_length =
                    |value: &Typed| matches!(value.kind, TypeKind::Text { .. } | TypeKind::Binary);
                (self.value(value).filter(has_length)?.sql, TypeKind::BIGINT)
            }
            (Function::Lower | Function::Upper, [text])
                if self.has_ascii_rules || !self.is_stored =>
            {
                (
                    self.dialect.with_ascii_rules(self.text(text)?),
                    TypeKind::TEXT,
                )
            }
            (Function::Trim | Function::TrimStart | Function::TrimEnd, [_])
            | (Function::Replace, [_, _, _]) => (texts()?.join(", "), TypeKind::TEXT),
            (Function::Substring, [text, limits @ ..]) if matches!(limits.len(), 1 | 2) => {
                let mut inner = self.text(text)?;
                for limit in limits {
                    // Engines differ for other numbers.
                    let Expression::Constant(Constant::Integer(limit @ 1..=0x7fff_ffff)) = limit
                    else {
                        return None;
                    };
                    inner = format!("{inner}, {limit}");
                }
                (inner, TypeKind::TEXT)
            }
            (Function::IsJson, [value])
                if self.value(value)?.kind == TypeKind::Json && !self.is_stored =>
            {
                return self.constant(&Constant::Boolean(true));
            }
            (Function::Position, [_, _]) => {
                let sql = format!(
                    "{}({})",
                    self.dialect.position_function(),
                    texts()?.join(", ")
                );
                return Some(typed(sql, TypeKind::Integer { bytes: 4 }));
            }
            (Function::Round, [number, digits @ ..]) => return self.round(number, digits),
            (Function::Hex, [Expression::Call(Function::RandomBytes, len)]) => {
                let sql = self.dialect.random_digits(small_number(len)?)?;
                return Some(typed(sql, TypeKind::TEXT));
            }
            _ => return None,
        };
        let usual = format!("{}({inner})", function.name()?);
        let own = self
            .dialect
            .own_call(function, &inner, self.has_ascii_rules);
        Some(typed(own.unwrap_or(usual), kind))
    }

    /// Returns a number that rounding does not change. Engines round a half differently.
    fn round(&self, number: &Expression, digits: &[Expression]) -> Option<Typed> {
        let digits = if digits.is_empty() {
            0
        } else {
            small_number(digits)?
        };
        let number = self.value(number)?;
        let own = scale(&number.kind).filter(|own| *own <= digits.into())?;
        Some(typed(number.sql, decimal(Some(own))))
    }

    /// Returns the check that a text is JSON. Some engines can only test that by a failure, so it is no part of other conditions.
    pub(super) fn json_check(&self, check: &Expression) -> Option<String> {
        let parts = match check {
            Expression::Binary(Operator::Or, one, other) => vec![&**one, &**other],
            other => vec![other],
        };
        let tested = parts.iter().find_map(|part| match part {
            Expression::Call(Function::IsJson, arguments) if arguments.len() == 1 => {
                arguments.first()
            }
            _ => None,
        })?;
        let allows_null =
            |part: &&Expression| matches!(part, Expression::IsNull(text) if **text == *tested);
        (parts.len() == 1 || parts.iter().any(allows_null)).then_some(())?;
        Some(self.dialect.json_check(&self.text(tested)?))
    }

    pub(super) fn case(
        &self,
        branches: &[(Expression, Expression)],
        otherwise: &Expression,
    ) -> Option<Typed> {
        let results = branches.iter().map(|(_, result)| result).chain([otherwise]);
        let (results, mut sql) = (self.alike(results.collect())?, String::from("CASE"));
        for ((condition, _), result) in branches.iter().zip(&results) {
            sql += &format!(" WHEN {} THEN {}", self.condition(condition)?, result.sql);
        }
        let sql = format!("({sql} ELSE {} END)", results.last()?.sql);
        Some(typed(sql, common_type(&results)))
    }
}

/// Returns the only argument, if it is a constant.
fn small_number(arguments: &[Expression]) -> Option<u8> {
    match arguments {
        [Expression::Constant(Constant::Integer(number))] => u8::try_from(*number).ok(),
        _ => None,
    }
}

/// Returns the type of a result that is one of some values of [`Renderer::alike`].
fn common_type(values: &[Typed]) -> TypeKind {
    let kinds = || values.iter().map(|value| &value.kind);
    if kinds().any(|kind| matches!(kind, TypeKind::Float { .. })) {
        TypeKind::DOUBLE
    } else if kinds().any(|kind| matches!(kind, TypeKind::Decimal { .. })) {
        decimal(kinds().try_fold(0, |most, kind| Some(scale(kind)?.max(most))))
    } else {
        values[0].kind.clone()
    }
}
