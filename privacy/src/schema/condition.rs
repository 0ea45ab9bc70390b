//! Evaluates conditions on single rows without their database: CHECK constraints, and `--where` for snapshots.
//!
//! SQLite evaluates them in memory. The usual expressions of PostgreSQL are translated, and all others are refused.

use connectors::database::{
    RowSyntax, Value, ValueKind,
    sql::{Token, TokenKind},
};
use rusqlite::{
    Connection,
    limits::Limit,
    types::{ToSqlOutput, Value as SqlValue},
};

use super::{Column, ColumnType, Cursor, Schema, Table, dialect};

/// Maximum size in bytes of a value that a condition reads or computes.
const VALUE_SIZE_MAX: i32 = 64 << 20;
/// Operators and functions of PostgreSQL, longest first, with their replacements. [`Evaluator::new`] defines the operators.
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

/// Condition on the values of one row.
#[derive(Clone, Debug)]
pub(crate) struct Condition {
    query: String,
    /// Positions of the columns that the condition reads.
    pub(crate) columns: Vec<usize>,
    types: Vec<ColumnType>,
}

impl Condition {
    /// Compiles an expression. In the check of a domain, `VALUE` is the column `value`.
    ///
    /// # Errors
    /// Returns the reason why only the database can evaluate the expression.
    pub(crate) fn new(
        schema: &Schema,
        table: &Table,
        expression: &[Token],
        value: Option<usize>,
    ) -> Result<Self, String> {
        let columns = value.map_or_else(
            || schema.mentioned(table, expression),
            |column| vec![column],
        );
        let types: Vec<ColumnType> = columns
            .iter()
            .map(|&column| table.columns[column].domain.kind.clone())
            .collect();
        if expression
            .iter()
            .any(|token| token.is("select") || token.is("values"))
        {
            return Err("it contains a query".to_owned());
        }
        let expression = &dialect::with_numeric_truths(table, expression);
        let name = |column: &usize| match value {
            Some(_) => "VALUE",
            None => &table.columns[*column].name,
        };
        let named: Vec<_> = columns.iter().map(name).zip(&types).collect();
        let sql = match schema.syntax {
            RowSyntax::Copy => translate_condition(expression, &named)?,
            _ => verbatim(expression),
        };
        let mut inputs = vec!["0".to_owned()];
        inputs.extend(
            columns
                .iter()
                .map(|&column| input(&table.columns[column], value.is_some())),
        );
        let name = quote(table.name().rsplit('.').next().unwrap_or_default());
        let query = format!(
            "SELECT NOT NOT ({sql}) FROM (SELECT {}) AS {name}",
            inputs.join(", ")
        );
        let prepared = Evaluator::new(schema.syntax)
            .connection
            .prepare(&query)
            .map(drop);
        prepared.map_err(|error| match error {
            rusqlite::Error::SqlInputError { msg, .. } => msg,
            error => error.to_string(),
        })?;
        Ok(Self {
            query,
            columns,
            types,
        })
    }
}

/// Empty database in memory that evaluates conditions.
pub(crate) struct Evaluator {
    connection: Connection,
    syntax: RowSyntax,
}

impl Evaluator {
    pub(crate) fn new(syntax: RowSyntax) -> Self {
        let open = || {
            let connection = Connection::open_in_memory()?;
            connection.set_limit(Limit::SQLITE_LIMIT_LENGTH, VALUE_SIZE_MAX)?;
            if syntax == RowSyntax::Copy {
                super::postgres_functions::define(&connection)?;
            }
            Ok::<_, rusqlite::Error>(connection)
        };
        Self {
            connection: open().expect("only a lack of memory prevents this"),
            syntax,
        }
    }

    /// Returns the result for the values of [`Condition::columns`], or `None` for NULL.
    pub(crate) fn evaluate<'v>(
        &self,
        condition: &Condition,
        values: impl Iterator<Item = Option<&'v Value<'v>>>,
    ) -> rusqlite::Result<Option<bool>> {
        let parameters = values.zip(&condition.types).map(|(value, kind)| {
            value.map_or(ToSqlOutput::Owned(SqlValue::Null), |value| {
                self.parameter(value, kind)
            })
        });
        self.connection
            .prepare_cached(&condition.query)?
            .query_row(rusqlite::params_from_iter(parameters), |row| row.get(0))
    }

    fn parameter<'v>(&self, value: &'v Value<'v>, kind: &ColumnType) -> ToSqlOutput<'v> {
        let text = &*value.text;
        let converted = if *kind == ColumnType::Boolean {
            Some(SqlValue::from(["t", "true", "1"].contains(&text)))
        } else if value.kind == ValueKind::Binary || *kind == ColumnType::Binary {
            text.strip_prefix("\\x")
                .and_then(|digits| {
                    data_encoding::HEXLOWER_PERMISSIVE
                        .decode(digits.as_bytes())
                        .ok()
                })
                .map(SqlValue::Blob)
        } else if value.kind == ValueKind::Number || self.syntax == RowSyntax::Object {
            text.parse().map(SqlValue::Integer).ok().or_else(|| {
                text.parse()
                    .ok()
                    .filter(|real: &f64| real.is_finite())
                    .map(SqlValue::Real)
            })
        } else {
            None
        };
        converted.map_or(text.into(), ToSqlOutput::Owned)
    }
}

fn quote(name: &str) -> String {
    // SQLite would take an unknown name in double quotes for a text.
    format!("`{}`", name.replace('`', "``"))
}

/// Returns the SQL that gives a parameter the name, the type and the collation of a column.
fn input(column: &Column, is_value: bool) -> String {
    let parameter = match column.domain.kind {
        ColumnType::Integer { .. } => "CAST(? AS NUMERIC)",
        ColumnType::Decimal { .. } => "CAST(? AS REAL)",
        ColumnType::Text if column.domain.ignores_padding => "CAST(rtrim(?) AS TEXT)",
        ColumnType::Text => "CAST(? AS TEXT)",
        _ => "?",
    };
    let collation = if column.domain.ignores_case {
        "NOCASE"
    } else {
        "BINARY"
    };
    format!(
        "{parameter} COLLATE {collation} AS {}",
        quote(if is_value { "VALUE" } else { &column.name })
    )
}

fn push_token(sql: &mut String, token: &Token, next: Option<&Token>) {
    match token.kind {
        TokenKind::Literal => sql.extend(["'", &token.text.replace('\'', "''"), "'"]),
        TokenKind::QuotedName => sql.push_str(&quote(&token.text)),
        TokenKind::Word | TokenKind::Symbol => sql.push_str(&token.text),
        TokenKind::Comment => sql.push(' '),
    }
    if next.is_some_and(|next| next.span.start > token.span.end) {
        sql.push(' ');
    }
}

fn verbatim(expression: &[Token]) -> String {
    let mut sql = String::new();
    for (position, token) in expression.iter().enumerate() {
        push_token(&mut sql, token, expression.get(position + 1));
    }
    sql
}

/// Translates a condition of PostgreSQL. `inputs` are the names and the types of the values that it reads.
fn translate_condition(
    expression: &[Token],
    inputs: &[(&str, &ColumnType)],
) -> Result<String, String> {
    let expression = &dialect::with_interval_calls(expression);
    // As text, these values have another order, and no arithmetic.
    let is_ordered = |token: &Token| {
        inputs.iter().any(|(name, kind)| {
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
    let has_date = inputs.iter().any(|(_, kind)| **kind == ColumnType::Date);
    let computes = expression
        .iter()
        .any(|token| token.is("+") || token.is("-"));
    match (has_date && computes) || dialect::compares_order(expression, is_ordered) {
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
