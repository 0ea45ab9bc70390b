//! Translates the usual conditions of PostgreSQL for the evaluator in memory, and refuses all others.

use tables::{
    rows::Input,
    sql::{Cursor, Token},
};

use crate::evaluator::{arithmetic::computable, check_operator, push_token, verbatim};

/// Operators and functions of PostgreSQL, longest first, with their replacements. [`crate::evaluator::functions`] defines the operators.
const TRANSLATIONS: [(&str, &str); 20] = [
    ("! ~ ~ *", "NOT MATCH"),
    ("! ~ ~", "NOT LIKE"),
    ("! ~ *", "NOT GLOB"),
    ("! ~", "NOT REGEXP"),
    ("~ ~ *", "MATCH"),
    ("~ ~", "LIKE"),
    ("~ *", "GLOB"),
    ("~", "REGEXP"),
    ("ILIKE", "MATCH"),
    ("char_length (", "length("),
    ("character_length (", "length("),
    ("btrim (", "trim("),
    ("TRIM ( BOTH FROM", "trim("),
    ("strpos (", "instr("),
    ("now ( )", "current_timestamp"),
    ("= ANY", "IN"),
    ("< > ALL", "NOT IN"),
    ("jsonb_typeof (", "json_typeof("),
    ("jsonb_array_length (", "json_array_length("),
    ("- >", "->"),
];

/// Translates a condition. `inputs` are the names and the types of the values that it reads.
pub(super) fn translate_condition(
    expression: &[Token],
    inputs: &[Input<'_>],
) -> Result<String, String> {
    translate(&computable(expression, inputs).ok_or("it computes with a type of PostgreSQL")?)
}

fn translate(expression: &[Token]) -> Result<String, String> {
    let (mut cursor, mut sql) = (Cursor(expression), String::new());
    let mut in_position = false;
    while !cursor.0.is_empty() {
        if let Some((_, replacement)) = TRANSLATIONS.iter().find(|(words, _)| cursor.take(words)) {
            sql.extend([
                " ",
                replacement,
                if *replacement == "->" { "" } else { " " },
            ]);
            if replacement.ends_with("IN") {
                sql.push_str(&constants(cursor.skip())?);
            }
        } else if cursor.take("OPERATOR") {
            // `pg_dump` names the operators of extensions with their schema. Those of `citext` ignore case.
            let operator = verbatim(
                cursor
                    .group()
                    .and_then(|name| name.get(2..))
                    .unwrap_or_default(),
            );
            sql.push_str(match operator.trim_end_matches('*') {
                "~~" => " MATCH ",
                "!~~" => " NOT MATCH ",
                "~" => " GLOB ",
                "!~" => " NOT GLOB ",
                "=" => " = ",
                "<>" => " <> ",
                _ => return Err(format!("it uses the operator {operator}")),
            });
        } else if cursor.take("POSITION (") {
            sql.push_str(" position(");
            in_position = true;
        } else if in_position && cursor.take("IN") {
            sql.push(',');
            in_position = false;
        } else if cursor.take(": :") {
            sql.push_str(cast(&mut cursor, sql.ends_with('\''))?);
        } else if let Some(token) = cursor.next() {
            check_operator(token)?;
            push_token(&mut sql, token, cursor.0.first());
        }
    }
    Ok(sql)
}

/// Translates an array of constants to a list.
fn constants(array: &[Token]) -> Result<String, String> {
    let refused = || "it uses an array".to_owned();
    let start = array
        .iter()
        .position(|token| token.is("ARRAY"))
        .ok_or_else(refused)?;
    let brackets = Cursor(&array[start + 1..]).skip();
    let inside = brackets
        .get(1..brackets.len().saturating_sub(1))
        .filter(|inside| !inside.iter().any(|token| token.is("ARRAY")));
    Ok(format!("({}) ", translate(inside.ok_or_else(refused)?)?))
}

/// Skips the type of a cast, and returns SQL with the same effect.
fn cast(cursor: &mut Cursor<'_>, is_literal: bool) -> Result<&'static str, String> {
    let name = cursor.name().unwrap_or_default().to_ascii_lowercase();
    let _ = [
        "varying",
        "precision",
        "with time zone",
        "without time zone",
    ]
    .iter()
    .any(|words| cursor.take(words));
    match name.as_str() {
        // These operators bind more tightly than any comparison.
        "numeric" | "double" | "real" => Ok("*1.0 "),
        "smallint" | "integer" | "bigint" => Ok("*1 "),
        "text" | "character" | "bpchar" | "citext" => Ok(" "),
        _ if is_literal && name != "interval" => Ok(" "),
        _ => Err(format!("it converts a value to {name}")),
    }
}
