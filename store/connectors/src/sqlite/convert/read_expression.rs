//! Types and functions in the SQL of SQLite.

use tables::{
    convert::neutral::{PatternSyntax, SourceDialect},
    expression::{Clock, Expression, Function, Operator},
    rows::RowSyntax,
    values::TypeKind,
};

use crate::sqlite::types;

pub(super) fn unquoted(type_sql: &str) -> &str {
    type_sql.trim_matches(['"', '[', ']', '`', '\''])
}

pub(super) struct Dialect(pub(super) RowSyntax);

impl SourceDialect for Dialect {
    fn syntax(&self) -> RowSyntax {
        self.0
    }

    fn kind(&self, sql: &str) -> TypeKind {
        types::declared(unquoted(sql))
    }

    fn typed_literal(&self, _: &str, _: &str) -> Option<Expression> {
        None
    }

    fn call(&self, name: &str, arguments: Vec<Expression>) -> Option<Expression> {
        let function = match name {
            "length" => Function::Length,
            "ifnull" => Function::Coalesce,
            "instr" => Function::Position,
            "json_valid" => Function::IsJson,
            "randomblob" => Function::RandomBytes,
            "hex" => Function::Hex,
            "min" => return Expression::extreme(Operator::LessOrEqual, &arguments, false),
            "max" => return Expression::extreme(Operator::GreaterOrEqual, &arguments, false),
            "iif" => {
                let [condition, result, otherwise] = <[Expression; 3]>::try_from(arguments).ok()?;
                return Some(Expression::Case(
                    vec![(condition, result)],
                    otherwise.into(),
                ));
            }
            _ => return moment(name, &arguments),
        };
        Some(Expression::Call(function, arguments))
    }

    fn pattern_operator(&self, operator: &str) -> Option<PatternSyntax> {
        let is_like = operator == "LIKE";
        (is_like || operator == "GLOB").then_some(PatternSyntax {
            any_character: if is_like { '_' } else { '?' },
            any_text: if is_like { '%' } else { '*' },
            escape: None,
            set: (!is_like).then_some('['),
            ignores_case: is_like,
        })
    }

    fn has_bare_texts(&self) -> bool {
        true
    }

    fn orders_bytes(&self, collation: &str) -> bool {
        collation.eq_ignore_ascii_case("BINARY")
    }
}

/// Returns the meaning of a function for dates and times, if it is called for the present moment.
fn moment(name: &str, arguments: &[Expression]) -> Option<Expression> {
    let texts = arguments
        .iter()
        .map(Expression::as_text)
        .collect::<Option<Vec<_>>>()?;
    let (format, rest) = match (name, &texts[..]) {
        ("datetime", rest) => ("%Y-%m-%d %H:%M:%S", rest),
        ("date", rest) => ("%Y-%m-%d", rest),
        ("time", rest) => ("%H:%M:%S", rest),
        ("unixepoch", rest) => ("%s", rest),
        ("strftime", [format, rest @ ..]) => (*format, rest),
        _ => return None,
    };
    let shift_s = match rest {
        [] => 0,
        [now] if now.eq_ignore_ascii_case("now") => 0,
        [now, span] if now.eq_ignore_ascii_case("now") => seconds(span)?,
        _ => return None,
    };
    Some(match (format, shift_s) {
        ("%Y-%m-%d %H:%M:%S", 0) => Expression::Now(Clock::Timestamp),
        ("%H:%M:%S", 0) => Expression::Now(Clock::Time),
        ("%s", 0) => Expression::Now(Clock::Seconds),
        _ => Expression::Moment {
            shift_s,
            format: Some(format.to_owned()),
        },
    })
}

/// Parses a modifier such as `+3 days`. Months and years have no fixed length.
fn seconds(span: &str) -> Option<i64> {
    let (count, unit) = span.split_once(' ')?;
    let unit_s = match unit.strip_suffix('s').unwrap_or(unit) {
        "second" => 1,
        "minute" => 60,
        "hour" => 60 * 60,
        "day" => 24 * 60 * 60,
        _ => return None,
    };
    Some(i64::from(count.parse::<i32>().ok()?) * unit_s)
}
