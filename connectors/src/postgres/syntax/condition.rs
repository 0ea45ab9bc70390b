//! Translates the usual conditions of PostgreSQL for the evaluator in memory, and refuses all others.

use jiff::Span;
use tables::{
    rows::{ColumnType, Input},
    sql::{Cursor, Token, TokenKind},
};

use crate::sqlite::syntax::evaluator::{push_token, verbatim};

/// Operators and functions of PostgreSQL, longest first, with their replacements. [`super::functions`] defines the operators.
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

/// Translates a condition of PostgreSQL. `inputs` are the names and the types of the values that it reads.
pub(crate) fn translate_condition(
    expression: &[Token],
    inputs: &[Input<'_>],
) -> Result<String, String> {
    let expression = &with_interval_calls(expression);
    // As text, these values have another order, and no arithmetic.
    let is_ordered = |token: &Token| {
        inputs.iter().any(|Input { name, kind, .. }| {
            token.names(name)
                && matches!(
                    kind,
                    ColumnType::Enum { .. }
                        | ColumnType::IpAddress
                        | ColumnType::Other
                        | ColumnType::Array
                )
        })
    };
    let has_date = inputs.iter().any(|input| *input.kind == ColumnType::Date);
    let computes = expression
        .iter()
        .any(|token| token.is("+") || token.is("-"));
    match (has_date && computes) || compares_order(expression, is_ordered) {
        true => Err("it computes with a type of PostgreSQL".to_owned()),
        false => translate(expression),
    }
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
            if token.kind == TokenKind::Symbol && !"()<>=!+-*/%|,.".contains(&token.text) {
                return Err(format!("it uses the operator {}", token.text));
            }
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

/// Words that can come before a parenthesis, but name no function.
const KEYWORDS: [&str; 7] = ["and", "or", "not", "when", "then", "else", "between"];

/// Replaces each sum such as `now() - '18 years'::interval` by a call of `add_interval`.
fn with_interval_calls(expression: &[Token]) -> Vec<Token> {
    let (mut cursor, mut tokens) = (Cursor(expression), Vec::new());
    while let Some(token) = cursor.next() {
        let mut after = cursor;
        if (token.is("+") || token.is("-"))
            && let Some(span) = interval(&mut after)
            && let Some(start) = last_operand(&tokens)
        {
            let word = |text| Token {
                kind: TokenKind::Word,
                text,
                span: token.span.clone(),
            };
            let span = if token.is("-") { -span } else { span };
            tokens.insert(start, word(" add_interval(".to_owned()));
            tokens.push(word(format!(", '{span}') ")));
            cursor = after;
        } else {
            tokens.push(token.clone());
        }
    }
    tokens
}

/// Reads `'1 day'::interval` or `interval '1 day'`.
fn interval(cursor: &mut Cursor<'_>) -> Option<Span> {
    let is_named = cursor.take("interval");
    let literal = cursor.next()?;
    (literal.kind == TokenKind::Literal && (is_named || cursor.take(": : interval")))
        .then_some(())?;
    let text = literal.text.replace("month", "mon").replace("mon", "month");
    text.parse().ok()
}

/// Returns the start of the name, the call or the parentheses with which the tokens end.
fn last_operand(tokens: &[Token]) -> Option<usize> {
    let mut depth = 0;
    let mut start = tokens.iter().rposition(|token| {
        depth += i32::from(token.is(")")) - i32::from(token.is("("));
        depth <= 0
    })?;
    let before = |at: usize| tokens[..at].last();
    let is_function = |token: &Token| {
        token.kind == TokenKind::Word && !KEYWORDS.iter().any(|word| token.is(word))
    };
    start -= usize::from(tokens[start].is("(") && before(start).is_some_and(is_function));
    let is_part = before(start).is_some_and(|token| token.is(":") || token.is("."));
    (!is_part).then_some(start)
}

/// Returns true if `<` or `>` is in the same parentheses as a value that has another order as text.
fn compares_order(expression: &[Token], is_ordered: impl Fn(&Token) -> bool) -> bool {
    let has = |at: usize, words: &[&str]| {
        (expression.get(at)).is_some_and(|token| words.iter().any(|word| token.is(word)))
    };
    // For each open parenthesis: it has a comparison, and it has such a value.
    let (mut outer, mut compares, mut has_value) = (Vec::new(), false, false);
    for (at, token) in expression.iter().enumerate() {
        let (previous, second) = (at.wrapping_sub(1), at.wrapping_sub(2));
        if token.is("(") {
            outer.push((compares, has_value));
            (compares, has_value) = (false, false);
        } else if token.is(")") {
            let (compared, had_value) = outer.pop().unwrap_or_default();
            (compares, has_value) = (compared, has_value || had_value);
        } else if token.is("<") {
            compares |= !has(at + 1, &[">"]);
        } else if token.is(">") {
            let is_arrow = has(previous, &[">"]) && has(second, &["-"]);
            compares |= !has(previous, &["<", "-"]) && !is_arrow;
        } else {
            has_value |= is_ordered(token) && !has(second, &["cardinality", "array_length"]);
        }
        if compares && has_value {
            return true;
        }
    }
    false
}
