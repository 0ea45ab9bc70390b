//! Evaluates conditions on single rows in an empty database in memory. It is one of SQLite, and imitates other engines.

pub(crate) mod functions;
#[cfg(test)]
mod tests;
pub(crate) mod translate;

use rusqlite::{
    Connection,
    limits::Limit,
    types::{ToSqlOutput, Value as SqlValue},
};
use tables::{
    rows::{Evaluator, Input, RowSyntax, Value, ValueKind},
    sql::{Token, TokenKind},
    values::{Type, TypeKind},
};

use self::translate::{Dialect, Translator};

/// Maximum size in bytes of a value that a condition reads or computes.
const VALUE_SIZE_MAX: i32 = 64 << 20;

pub(crate) struct InMemory {
    connection: Connection,
    syntax: RowSyntax,
    /// `None` if conditions are in the SQL of SQLite.
    dialect: Option<&'static dyn Dialect>,
    /// A text that is a number counts as one.
    has_untyped_values: bool,
}

impl InMemory {
    pub(crate) fn imitating(syntax: RowSyntax, dialect: &'static dyn Dialect) -> Self {
        let evaluator = Self {
            dialect: Some(dialect),
            ..Self::new(syntax)
        };
        dialect
            .define(&evaluator.connection)
            .expect("only a lack of memory prevents this");
        evaluator
    }

    pub(crate) fn new(syntax: RowSyntax) -> Self {
        let open = || {
            let connection = Connection::open_in_memory()?;
            connection.set_limit(Limit::SQLITE_LIMIT_LENGTH, VALUE_SIZE_MAX)?;
            let fold = |text: &str| text.trim_end_matches(' ').to_lowercase();
            connection.create_collation("NOCASE_RTRIM", move |a, b| fold(a).cmp(&fold(b)))?;
            Ok::<_, rusqlite::Error>(connection)
        };
        Self {
            connection: open().expect("only a lack of memory prevents this"),
            syntax,
            dialect: None,
            has_untyped_values: !syntax.features().has_sql,
        }
    }

    fn parameter<'v>(&self, value: &'v Value<'v>, domain: &Type) -> ToSqlOutput<'v> {
        let text = match self.dialect {
            Some(dialect) if domain.is_date() => dialect.time(&value.text),
            _ => &value.text,
        };
        // A truth value with a range is a small integer.
        let converted = if domain.kind == TypeKind::Boolean && domain.range().is_none() {
            Some(SqlValue::from(["t", "true", "1"].contains(&text)))
        } else if value.kind == ValueKind::Binary || domain.kind == TypeKind::Binary {
            text.strip_prefix("\\x")
                .and_then(|digits| {
                    data_encoding::HEXLOWER_PERMISSIVE
                        .decode(digits.as_bytes())
                        .ok()
                })
                .map(SqlValue::Blob)
        } else if value.kind == ValueKind::Number || self.has_untyped_values {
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

impl Evaluator for InMemory {
    fn compile(
        &self,
        table: &str,
        condition: &str,
        inputs: &[Input<'_>],
    ) -> Result<String, String> {
        let sql = match self.dialect {
            Some(dialect) => Translator { dialect, inputs }.condition(self.syntax, condition)?,
            None => verbatim(&self.syntax.significant(condition)),
        };
        let mut columns = vec!["0".to_owned()];
        columns.extend(inputs.iter().map(input));
        let query = format!(
            "SELECT NOT NOT ({sql}) FROM (SELECT {}) AS {}",
            columns.join(", "),
            quote(table)
        );
        self.connection
            .prepare(&query)
            .map_err(|error| match error {
                rusqlite::Error::SqlInputError { msg, .. } => msg,
                error => error.to_string(),
            })?;
        Ok(query)
    }

    fn evaluate<'v>(
        &self,
        query: &str,
        values: &mut dyn Iterator<Item = (Option<&'v Value<'v>>, &Type)>,
    ) -> Result<Option<bool>, String> {
        let parameters = values.map(|(value, kind)| {
            value.map_or(ToSqlOutput::Owned(SqlValue::Null), |value| {
                self.parameter(value, kind)
            })
        });
        let parameters = rusqlite::params_from_iter(parameters);
        (self.connection.prepare_cached(query))
            .and_then(|mut query| query.query_row(parameters, |row| row.get(0)))
            .map_err(|error| error.to_string())
    }
}

fn quote(name: &str) -> String {
    // SQLite would take an unknown name in double quotes for a text.
    format!("`{}`", name.replace('`', "``"))
}

/// Returns the SQL that gives a parameter the name, the type and the collation of a column.
fn input(column: &Input<'_>) -> String {
    let parameter = match column.domain.kind {
        TypeKind::Integer { .. } => "CAST(? AS NUMERIC)",
        TypeKind::Decimal { .. } | TypeKind::Float { .. } => "CAST(? AS REAL)",
        // In MySQL, only comparisons ignore these spaces.
        TypeKind::Text { .. }
            if column.domain.ignores_padding && column.domain.details.is_none() =>
        {
            "CAST(rtrim(?) AS TEXT)"
        }
        TypeKind::Text { .. } => "CAST(? AS TEXT)",
        _ => "?",
    };
    let collation = collation(column.domain);
    format!("{parameter} COLLATE {collation} AS {}", quote(column.name))
}

pub(crate) fn collation(domain: &Type) -> &'static str {
    match (domain.ignores_case, domain.ignores_padding) {
        (true, true) => "NOCASE_RTRIM",
        (true, false) => "NOCASE",
        (false, true) => "RTRIM",
        (false, false) => "BINARY",
    }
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
