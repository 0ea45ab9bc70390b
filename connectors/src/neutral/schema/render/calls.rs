//! Writes calls of functions, and `CASE`.

use super::{Renderer, Typed, decimal, join, scale, typed};
use crate::neutral::{
    Type,
    schema::{Constant, Expression, Function},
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
                let all = self.compared(arguments.iter().collect())?;
                (join(&all), common_type(&all))
            }
            (Function::Length, [value]) => {
                let has_length =
                    |value: &Typed| matches!(value.kind, Type::Text { .. } | Type::Binary);
                (self.value(value).filter(has_length)?.sql, Type::BIGINT)
            }
            (Function::Lower | Function::Upper, [text])
                if self.has_ascii_rules || !self.is_stored =>
            {
                (self.dialect.with_ascii_rules(self.text(text)?), Type::TEXT)
            }
            (Function::Trim | Function::TrimEnd, [_]) | (Function::Replace, [_, _, _]) => {
                (texts()?.join(", "), Type::TEXT)
            }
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
                (inner, Type::TEXT)
            }
            (Function::IsJson, [value])
                if self.value(value)?.kind == Type::Json && !self.is_stored =>
            {
                return self.constant(&Constant::Boolean(true));
            }
            _ => return None,
        };
        Some(typed(format!("{}({inner})", function.name()?), kind))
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

/// Returns the type of a result that is one of some values of [`Renderer::alike`].
fn common_type(values: &[Typed]) -> Type {
    let kinds = || values.iter().map(|value| &value.kind);
    if kinds().any(|kind| matches!(kind, Type::Float { .. })) {
        Type::DOUBLE
    } else if kinds().any(|kind| matches!(kind, Type::Decimal { .. })) {
        decimal(kinds().try_fold(0, |most, kind| Some(scale(kind)?.max(most))))
    } else {
        values[0].kind.clone()
    }
}
