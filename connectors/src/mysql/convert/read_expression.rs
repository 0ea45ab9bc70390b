//! Constants, operators and functions in the SQL that MySQL and MariaDB print.

use tables::{
    convert::neutral::{PatternSyntax, SourceDialect},
    expression::{Clock, Constant, Expression, Function, Operator},
    rows::RowSyntax,
    sql::{Cursor, Token, TokenKind},
    values::TypeKind,
};

use super::types;
use crate::mysql::{lexer::rewrite, syntax::SYNTAX};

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
        rewrite(sql, |_, rest| standard_tokens(rest))
    }

    fn typed_literal(&self, _: &str, _: &str) -> Option<Expression> {
        None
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

    fn pattern_operator(&self, cursor: &mut Cursor<'_>) -> Option<PatternSyntax> {
        cursor.take("LIKE").then_some(PatternSyntax {
            any_character: '_',
            any_text: '%',
            escape: Some('\\'),
            set: None,
            ignores_case: false,
            is_negated: false,
        })
    }

    fn has_bare_texts(&self) -> bool {
        false
    }

    fn orders_bytes(&self, collation: &str) -> bool {
        collation.ends_with("_bin") || collation == "binary"
    }
}

/// Returns the number of tokens to replace, and the SQL that has their meaning for the common parser.
fn standard_tokens(rest: &[Token]) -> Option<(usize, String)> {
    let is_next = |words| Cursor(rest).take(words);
    let word = match rest[0].kind {
        TokenKind::Word => &*rest[0].text,
        _ => "",
    };
    let text = rest
        .get(1)
        .filter(|next| next.kind == TokenKind::Literal)
        .map(|next| &next.text);
    let (count, sql) = match (word, text) {
        ("b", Some(bits)) => return Some((2, u64::from_str_radix(bits, 2).ok()?.to_string())),
        (_, Some(text))
            if word.starts_with("_utf8")
                || matches!(word, "_latin1" | "_ascii") && text.is_ascii() =>
        {
            (1, "")
        }
        _ if word.starts_with("0x") => return Some((1, format!("X'{}'", &word[2..]))),
        _ if is_next("interval") => {
            let (count, unit) = (rest.get(1)?.text.parse::<i32>().ok()?, rest.get(2)?);
            let (_, unit_s) = UNITS_S.iter().find(|(name, _)| unit.is(name))?;
            return Some((3, format!("'{} s'", i64::from(count) * unit_s)));
        }
        _ if is_next("< = >") => (3, " IS NOT DISTINCT FROM "),
        _ if is_next("! (") => (1, " negation"),
        _ if is_next("MOD") => (1, "%"),
        // The quotient of two integers is a decimal.
        _ if is_next("/") => (1, "* 1.0 /"),
        // These hold for any number but 0, and the parser would compare with 1.
        _ if is_next("IS TRUE") || is_next("IS NOT TRUE") => (1, "<> 0 IS"),
        _ => return None,
    };
    Some((count, sql.to_owned()))
}
