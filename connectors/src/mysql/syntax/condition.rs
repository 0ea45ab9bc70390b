//! Functions and operators of MySQL that the evaluator imitates.

use rusqlite::Connection;
use tables::expression::{Expression, Native};

use crate::{
    evaluator::{
        collation,
        functions::{self, FLAGS, text},
        translate::{Dialect, Translation, Translator},
    },
    mysql::lexer,
};

pub(super) struct Conditions;

impl Dialect for Conditions {
    fn title(&self) -> &'static str {
        "MySQL"
    }

    fn define(&self, connection: &Connection) -> rusqlite::Result<()> {
        functions::define(connection)?;
        connection.create_collation("NOCASE", |a, b| a.to_lowercase().cmp(&b.to_lowercase()))?;
        for (name, digits) in [("year", 0..4), ("month", 5..7), ("day", 8..10)] {
            connection.create_scalar_function(name, 1, FLAGS, move |context| {
                Ok(text(context, 0).and_then(|date| date.get(digits.clone())?.parse::<i64>().ok()))
            })?;
        }
        connection.create_scalar_function("locate", 3, FLAGS, |context| {
            let ignores_case: bool = context.get(0)?;
            let [part, whole] = [1, 2].map(|at| {
                text(context, at).map(|text| {
                    if ignores_case {
                        text.to_lowercase()
                    } else {
                        text
                    }
                })
            });
            Ok(part.zip(whole).map(|(part, whole)| {
                whole
                    .find(&part)
                    .map_or(0, |at| whole[..at].chars().count() + 1)
            }))
        })?;
        connection.create_scalar_function("concat", -1, FLAGS, |context| {
            Ok((0..context.len())
                .map(|at| text(context, at))
                .collect::<Option<String>>())
        })
    }

    fn standard_form(&self, sql: &str) -> String {
        lexer::standard_form(sql)
    }

    /// Removes a midnight and the zeros that end a fraction, so that equal times are equal texts.
    fn time<'a>(&self, text: &'a str) -> &'a str {
        let text = match text.get(19..20) {
            Some(".") if text.get(16..17) == Some(":") => {
                text.trim_end_matches('0').trim_end_matches('.')
            }
            _ => text,
        };
        text.trim_end_matches(" 00:00:00")
    }

    fn native(
        &self,
        translator: Translator<'_>,
        native: &Native,
        operands: &[Expression],
    ) -> Translation {
        match (native, operands) {
            (Native::Call(name), _) => call(translator, name, operands),
            (Native::Cast(_), _) => Err("it uses the function CAST".to_owned()),
            (Native::Typed(charset), [text])
                if charset.starts_with('_') && charset != "_binary" =>
            {
                translator.sql(text)
            }
            (Native::Pattern(operator), _) => search(translator, operator, operands),
            _ => Err(translator.refusal()),
        }
    }
}

fn call(translator: Translator<'_>, name: &str, arguments: &[Expression]) -> Translation {
    let function = match (&*name.to_ascii_lowercase(), arguments) {
        ("negation", [value]) => return Ok(format!("(NOT {})", translator.sql(value)?)),
        ("regexp_like", [_, _]) => return search(translator, "REGEXP", arguments),
        ("regexp_like", _) => return Err("it uses regexp_like with options".to_owned()),
        ("locate", [part, text]) => {
            return Ok(format!(
                "locate({}, {}, {})",
                u8::from(ignores_case(translator, arguments)?),
                translator.sql(part)?,
                translator.sql(text)?
            ));
        }
        ("length", _) => "octet_length",
        ("char_length" | "character_length", _) => "length",
        ("now" | "utc_timestamp", _) => "current_timestamp",
        ("curdate", _) => "current_date",
        ("lcase", _) => "lower",
        ("ucase", _) => "upper",
        ("if", _) => "iif",
        ("greatest", _) => "max",
        ("least", _) => "min",
        ("dayofmonth", _) => "day",
        (
            "abs" | "coalesce" | "concat" | "date" | "day" | "ifnull" | "json_valid" | "left"
            | "lower" | "ltrim" | "mod" | "month" | "nullif" | "octet_length" | "replace" | "right"
            | "round" | "rtrim" | "substr" | "substring" | "trim" | "upper" | "year",
            _,
        ) => name,
        _ => return Err(format!("it uses the function {name}")),
    };
    let call = translator.call(function, arguments)?;
    // The result of a function keeps the collation of its text. In SQLite, it would lose it.
    let mut collations = translator
        .inputs
        .iter()
        .filter(|input| input.domain.is_declared_text())
        .map(|input| collation(input.domain));
    Ok(match collations.next() {
        Some(first) if collations.all(|other| other == first) => {
            format!("({call} COLLATE {first})")
        }
        _ => call,
    })
}

/// Compares a text with a pattern. The collation decides if case counts.
fn search(translator: Translator<'_>, operator: &str, operands: &[Expression]) -> Translation {
    let operator = match operator {
        "ILIKE" => "MATCH",
        "LIKE" if ignores_case(translator, &operands[..1])? => "MATCH",
        "REGEXP" if ignores_case(translator, &operands[..1])? => "GLOB",
        "~" | "~*" => return Err("it uses the operator ~".to_owned()),
        same => same,
    };
    translator.pattern(operator, operands)
}

/// Returns the property of the first operand that is a column, or else that of all texts in the condition.
fn ignores_case(translator: Translator<'_>, operands: &[Expression]) -> Result<bool, String> {
    if let Some(input) = operands
        .iter()
        .find_map(|operand| translator.input(operand))
    {
        return Ok(input.domain.ignores_case);
    }
    let has = |ignores_case| {
        translator.inputs.iter().any(|input| {
            input.domain.is_declared_text() && input.domain.ignores_case == ignores_case
        })
    };
    if has(true) && has(false) {
        return Err("it searches texts with different collations".to_owned());
    }
    Ok(has(true))
}
