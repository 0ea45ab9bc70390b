//! Constants, operators and functions in the SQL that MySQL and MariaDB print.

use tables::{
    convert::neutral::{PatternSyntax, SourceDialect},
    expression::{Clock, Constant, Expression, Function, Operator},
    rows::RowSyntax,
    values::TypeKind,
};

use super::types;
use crate::mysql::{lexer::standard_form, literal, syntax::SYNTAX};

/// Maximum number of arguments of `concat`. Each is a level of the expression.
const PARTS_MAX: usize = 16;
const UNITS_S: [(&str, i64); 5] = [
    ("second", 1),
    ("minute", 60),
    ("hour", 3600),
    ("day", 86_400),
    ("week", 604_800),
];

pub(super) struct Dialect;

impl SourceDialect for Dialect {
    fn syntax(&self) -> RowSyntax {
        SYNTAX
    }

    fn kind(&self, sql: &str) -> TypeKind {
        types::declared(sql)
    }

    fn standard_form(&self, sql: &str) -> String {
        standard_form(sql)
    }

    fn typed_literal(&self, text: &str, type_sql: &str) -> Option<Expression> {
        let text = match type_sql {
            "0x" => {
                return literal::unhex(text.as_bytes())
                    .map(|bytes| Expression::Constant(Constant::Binary(bytes)));
            }
            "interval" => {
                let (count, unit) = text.split_once(' ')?;
                let (_, unit_s) = UNITS_S.iter().find(|(name, _)| unit == *name)?;
                format!("{} s", i64::from(count.parse::<i32>().ok()?) * unit_s)
            }
            "_latin1" | "_ascii" if text.is_ascii() => text.to_owned(),
            _ if type_sql.starts_with("_utf8") => text.to_owned(),
            _ => return None,
        };
        Some(Expression::Constant(Constant::Text(text)))
    }

    fn call(&self, name: &str, mut arguments: Vec<Expression>) -> Option<Expression> {
        let json = |text: &str| Expression::Constant(Constant::Json(text.to_owned()));
        Some(match (name, &arguments[..]) {
            ("now" | "utc_timestamp" | "sysdate", _) => Expression::Now(Clock::Timestamp),
            ("curdate" | "utc_date", _) => Expression::Now(Clock::Date),
            ("curtime" | "utc_time", _) => Expression::Now(Clock::Time),
            ("unix_timestamp", []) => Expression::Now(Clock::Seconds),
            ("+" | "-", [_, span]) => {
                let seconds = i64::from(span.as_text()?.strip_suffix(" s")?.parse::<u32>().ok()?);
                Expression::Moment {
                    shift_s: if name == "+" { seconds } else { -seconds },
                    format: None,
                }
            }
            ("uuid" | "uuid_v4" | "uuid_v7", []) => Expression::RandomUuid,
            ("json_object", []) => json("{}"),
            ("json_array", []) => json("[]"),
            ("least", values) => Expression::extreme(Operator::LessOrEqual, values, false)?,
            ("greatest", values) => Expression::extreme(Operator::GreaterOrEqual, values, false)?,
            ("negation", [_]) => Expression::Not(arguments.pop()?.into()),
            ("if", _) => {
                let [condition, result, otherwise] = <[Expression; 3]>::try_from(arguments).ok()?;
                Expression::Case(vec![(condition, result)], otherwise.into())
            }
            ("concat", parts) if (2..=PARTS_MAX).contains(&parts.len()) => {
                let join = |left: Expression, right: Expression| {
                    Expression::Binary(Operator::Concatenate, left.into(), right.into())
                };
                arguments.into_iter().reduce(join)?
            }
            ("left", [_, _]) => {
                arguments.insert(1, Expression::Constant(Constant::Integer(1)));
                Expression::Call(Function::Substring, arguments)
            }
            ("ifnull", _) => Expression::Call(Function::Coalesce, arguments),
            ("lcase", _) => Expression::Call(Function::Lower, arguments),
            ("ucase", _) => Expression::Call(Function::Upper, arguments),
            ("json_valid", _) => Expression::Call(Function::IsJson, arguments),
            _ => return None,
        })
    }

    fn pattern_operator(&self, operator: &str) -> Option<PatternSyntax> {
        (operator == "LIKE").then_some(PatternSyntax {
            any_character: '_',
            any_text: '%',
            escape: Some('\\'),
            set: None,
            ignores_case: false,
        })
    }

    fn has_bare_texts(&self) -> bool {
        false
    }

    fn orders_bytes(&self, collation: &str) -> bool {
        collation.ends_with("_bin") || collation == "binary"
    }
}
