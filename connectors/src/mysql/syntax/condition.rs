//! Evaluates the usual conditions of MySQL in memory, and refuses all others.

use rusqlite::Connection;
use tables::{
    rows::{Evaluator, Input, Value},
    sql::{Cursor, Token, TokenKind},
    values::{Type, TypeKind},
};

use crate::{
    evaluator::{
        InMemory,
        arithmetic::computable,
        check_operator,
        functions::{self, FLAGS, text},
        verbatim,
    },
    mysql::{lexer, literal},
};

/// Operators and functions, longest first, with their replacements.
const TRANSLATIONS: [(&str, &str); 23] = [
    ("< = >", "IS"),
    ("| |", "OR"),
    ("& &", "AND"),
    ("! (", "NOT ("),
    ("/", "*1.0/"),
    ("length (", "octet_length("),
    ("char_length (", "length("),
    ("character_length (", "length("),
    ("TRIM ( BOTH FROM", "trim("),
    ("now ( )", "current_timestamp"),
    ("ILIKE", "MATCH"),
    ("lcase (", "lower("),
    ("ucase (", "upper("),
    ("if (", "iif("),
    ("greatest (", "max("),
    ("least (", "min("),
    ("curdate ( )", "current_date"),
    ("current_date ( )", "current_date"),
    ("current_timestamp ( )", "current_timestamp"),
    ("utc_timestamp ( )", "current_timestamp"),
    ("dayofmonth (", "day("),
    ("mod (", "mod("),
    ("MOD", "%"),
];
/// Functions that have the same results in memory, and keywords that can come before a parenthesis.
const KNOWN_CALLS: &str = "abs coalesce concat date day ifnull json_valid left lower ltrim month now nullif octet_length replace right round rtrim substr substring trim upper year and between case else in not or then when";

pub(super) fn evaluator() -> Box<dyn Evaluator> {
    let evaluator = InMemory {
        translate,
        ..InMemory::new()
    };
    define(&evaluator.connection).expect("only a lack of memory prevents this");
    Box::new(Conditions(evaluator))
}

struct Conditions(InMemory);

impl Evaluator for Conditions {
    fn compile(
        &self,
        table: &str,
        expression: &[Token],
        inputs: &[Input<'_>],
    ) -> Result<String, String> {
        self.0.compile(table, expression, inputs)
    }

    fn evaluate<'v>(
        &self,
        query: &str,
        values: &mut dyn Iterator<Item = (Option<&'v Value<'v>>, &Type)>,
    ) -> Result<Option<bool>, String> {
        let values = Vec::from_iter(values.map(|(value, kind)| {
            let value = value.map(|value| match kind.kind {
                TypeKind::Date | TypeKind::Timestamp | TypeKind::TimestampTz => {
                    Value::text(shortest_time(&value.text))
                }
                _ => Value::new(value.kind, &*value.text),
            });
            (value, kind)
        }));
        let mut values = values.iter().map(|(value, kind)| (value.as_ref(), *kind));
        self.0.evaluate(query, &mut values)
    }
}

/// Removes a midnight and the zeros that end a fraction, so that equal times are equal texts.
fn shortest_time(text: &str) -> &str {
    let text = match text.get(19..20) {
        Some(".") if text.get(16..17) == Some(":") => {
            text.trim_end_matches('0').trim_end_matches('.')
        }
        _ => text,
    };
    text.trim_end_matches(" 00:00:00")
}

fn translate(expression: &[Token], inputs: &[Input<'_>]) -> Result<String, String> {
    let (mut cursor, mut sql) = (Cursor(expression), String::new());
    let has_date = inputs.iter().any(|input| input.domain.is_date());
    while let [token, rest @ ..] = cursor.0 {
        let before = expression[..expression.len() - cursor.0.len()]
            .iter()
            .rfind(|token| !token.is("NOT"));
        if let Some((_, new)) = TRANSLATIONS.iter().find(|(words, _)| cursor.take(words)) {
            sql.extend([" ", new, " "]);
        } else if let Some(new) = search(&mut cursor, before, inputs)? {
            sql.extend([" ", &new, " "]);
        } else if let [count, unit, after @ ..] = rest
            && token.is("interval")
        {
            let span = format!("{} {}", count.text, unit.text.to_lowercase());
            sql.extend([" interval ", &literal::string(&span), " "]);
            cursor.0 = after;
        } else {
            cursor.next();
            sql += &plain(token, rest.first(), has_date)?;
        }
    }
    let tokens =
        computable(&lexer::tokens(&sql), inputs).ok_or("it computes with a type of MySQL")?;
    tokens.iter().try_for_each(check_operator)?;
    Ok(verbatim(&tokens))
}

/// Returns the text of a token that needs no translation, with the space after it.
fn plain(token: &Token, next: Option<&Token>, has_date: bool) -> Result<String, String> {
    let text = match (token.kind, next) {
        (TokenKind::Literal, _) if has_date => literal::string(shortest_time(&token.text)),
        (TokenKind::Literal, _) => literal::string(&token.text),
        (TokenKind::QuotedName, _) => literal::quote(&token.text),
        (TokenKind::Comment, _) => " ".to_owned(),
        // The name of a character set.
        (TokenKind::Word, Some(next))
            if token.text.starts_with('_')
                && next.kind == TokenKind::Literal
                && !token.is("_binary") =>
        {
            String::new()
        }
        (TokenKind::Word, Some(next))
            if next.is("(") && !KNOWN_CALLS.split(' ').any(|name| token.is(name)) =>
        {
            return Err(format!("it uses the function {}", token.text));
        }
        _ if token.is("~") || token.is(":") => {
            return Err(format!("it uses the operator {}", token.text));
        }
        _ => token.text.clone(),
    };
    let has_gap = next.is_some_and(|next| next.span.start > token.span.end);
    Ok(text + if has_gap { " " } else { "" })
}

/// Translates an operator or the start of a call that searches a text, if one comes next. The collation decides if case counts.
fn search(
    cursor: &mut Cursor<'_>,
    before: Option<&Token>,
    inputs: &[Input<'_>],
) -> Result<Option<String>, String> {
    let forms = if cursor.take("LIKE") {
        ["LIKE", "MATCH"]
    } else if cursor.take("REGEXP") || cursor.take("RLIKE") {
        ["REGEXP", "GLOB"]
    } else if cursor.take("locate (") {
        return Ok(Some(format!(
            "locate({},",
            u8::from(ignores_case(
                cursor
                    .0
                    .iter()
                    .find(|token| token.kind == TokenKind::QuotedName),
                inputs
            )?)
        )));
    } else if cursor.take("regexp_like") {
        let arguments = Cursor(cursor.group().unwrap_or_default()).items();
        let [[.., name], [.., pattern]] = arguments[..] else {
            return Err("it uses regexp_like with options".to_owned());
        };
        let (is_simple, operator) = (
            arguments[0].len() == 1 && arguments[1].len() <= 2,
            ["REGEXP", "GLOB"][usize::from(ignores_case(Some(name), inputs)?)],
        );
        return match is_simple && pattern.kind == TokenKind::Literal {
            true => Ok(Some(format!(
                "({} {operator} {})",
                plain(name, None, false)?,
                literal::string(&pattern.text)
            ))),
            false => Err("it uses regexp_like on an expression".to_owned()),
        };
    } else {
        return Ok(None);
    };
    Ok(Some(
        forms[usize::from(ignores_case(before, inputs)?)].to_owned(),
    ))
}

/// Returns the property of the column that a token names, or else that of all texts in the condition.
fn ignores_case(operand: Option<&Token>, inputs: &[Input<'_>]) -> Result<bool, String> {
    if let Some(input) =
        operand.and_then(|token| inputs.iter().find(|input| token.names(input.name)))
    {
        return Ok(input.domain.ignores_case);
    }
    let has = |ignores_case| {
        inputs.iter().any(|input| {
            input.domain.is_declared_text() && input.domain.ignores_case == ignores_case
        })
    };
    match has(true) && has(false) {
        true => Err("it searches texts with different collations".to_owned()),
        false => Ok(has(true)),
    }
}

fn define(connection: &Connection) -> rusqlite::Result<()> {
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
