//! Evaluates the conditions of SQLite and of plain files in a database in memory.

mod rewrite;

use std::sync::Arc;

use rusqlite::{
    Connection,
    limits::Limit,
    params_from_iter,
    types::{FromSql, ToSqlOutput, Value as SqlValue},
};
use tables::{
    expression::Constant,
    rows::{Failure, Input, Predicate, Query, RowSyntax, Value, ValueKind},
    values::{Type, TypeKind},
};

use self::rewrite::Use;
use super::{
    VALUE_SIZE_MAX, numbers,
    term::{Kind, Term},
};

/// The message of SQLite can contain a value.
const FAILED: Failure = "it fails for the values of the row";
/// Collation of [`Use::Ordered`].
const NUMBERS: &str = "souverain_numbers";
/// Generated column that has the value of a formula.
const RESULT: &str = "souverain_result";
/// Maximum number of prepared statements of a thread.
const STATEMENTS_MAX: usize = 256;

thread_local! {
    /// Opening a database takes longer than testing a hundred rows, and threads cannot share one.
    static DATABASE: Connection = open().expect("only a lack of memory prevents this");
}

struct Embedded {
    /// Position of the input of each parameter, and the type in which the query wants it.
    parameters: Vec<(usize, TypeKind)>,
    has_untyped_values: bool,
    /// Query that casts each parameter to the type of its column.
    direct: String,
    /// Statements that create a table, store the row, and query it. A cast would change a value of another type.
    stored: [String; 3],
}

pub(crate) fn compile(syntax: RowSyntax, query: &Query<'_>) -> Result<Arc<dyn Predicate>, String> {
    let mut tokens = syntax.significant(query.condition);
    let has_untyped_values = !syntax.features().has_sql;
    let uses = if has_untyped_values {
        rewrite::type_names(&mut tokens, query.inputs)
    } else {
        Default::default()
    };
    let types = [
        Type::loose(TypeKind::BIGINT, "numeric"),
        Type::loose(TypeKind::TEXT, "text"),
    ];
    let (positions, inputs): (Vec<usize>, Vec<Input<'_>>) = if has_untyped_values {
        uses.iter()
            .map(|(name, &(position, usage))| {
                (
                    position,
                    Input {
                        name,
                        domain: &types[usize::from(usage != Use::Number)],
                        collation: (usage == Use::Ordered).then_some(NUMBERS),
                    },
                )
            })
            .unzip()
    } else {
        query.inputs.iter().copied().enumerate().unzip()
    };
    let sql = rewrite::write(&tokens, &inputs);
    let select = |from: &str| {
        format!(
            "SELECT NOT NOT ({sql}) FROM {from} AS {}",
            quote(query.table)
        )
    };
    let list = |item: fn(&Input<'_>) -> String| {
        String::from_iter(inputs.iter().map(|input| format!(", {}", item(input))))
    };
    let direct = select(&format!("(SELECT 0{})", list(parameter_sql)));
    DATABASE
        .with(|database| database.prepare(&direct).map(drop))
        .map_err(|error| match error {
            rusqlite::Error::SqlInputError { msg, .. } => msg,
            error => error.to_string(),
        })?;
    let mut columns = list(|input| {
        format!(
            "{} {} COLLATE {}",
            quote(input.name),
            affinity(input.domain),
            collation(input)
        )
    });
    if let Some(result) = query.result {
        columns += &format!(", {RESULT} {} AS ({sql})", affinity(result));
    }
    let table = format!("t{}", blake3::hash(columns.as_bytes()));
    let read = match query.result {
        Some(_) => format!("SELECT {RESULT} FROM {table}"),
        None => select(&table),
    };
    Ok(Arc::new(Embedded {
        parameters: positions
            .into_iter()
            .zip(inputs.iter().map(|input| input.domain.kind.clone()))
            .collect(),
        has_untyped_values,
        direct,
        stored: [
            format!("CREATE TABLE IF NOT EXISTS {table} ({table} INTEGER PRIMARY KEY{columns})"),
            format!(
                "REPLACE INTO {table} VALUES (0{})",
                list(|_| "?".to_owned())
            ),
            read,
        ],
    }))
}

/// Calls a function of SQLite in the condition of a server.
pub(crate) fn call(name: &str, kind: Kind, arguments: Vec<Term>) -> Term {
    let result = if kind.is_number() { "REAL" } else { "TEXT" };
    let sql = format!(
        "SELECT CAST({name}({}) AS {result})",
        vec!["?"; arguments.len()].join(", ")
    );
    Term::lazy(kind, arguments, move |arguments, row| {
        let mut values = Vec::new();
        for argument in arguments {
            values.push(match argument.value(row)?.into_owned() {
                Constant::Null => SqlValue::Null,
                Constant::Text(text) => text.into(),
                Constant::Integer(integer) => integer.into(),
                number => numbers::float(&number).into(),
            });
        }
        let result = DATABASE.with(|database| {
            database
                .prepare_cached(&sql)?
                .query_row(params_from_iter(values), |row| row.get(0))
        });
        Ok(match result.map_err(|_| FAILED)? {
            SqlValue::Real(number) => Constant::Float(number),
            SqlValue::Text(text) => Constant::Text(text),
            _ => Constant::Null,
        })
    })
}

impl Predicate for Embedded {
    fn test(&self, values: &[Option<&Value<'_>>]) -> Result<Option<bool>, Failure> {
        let parameters = self.parameters(values);
        let mut with_kinds = parameters.iter().zip(&self.parameters);
        if !with_kinds.all(|(value, (_, kind))| survives_cast(value, kind)) {
            return self.store_and_query(parameters);
        }

        let result = DATABASE.with(|database| {
            database
                .prepare_cached(&self.direct)?
                .query_row(params_from_iter(parameters), |row| row.get(0))
        });
        result.map_err(|_| FAILED)
    }

    fn compute(&self, values: &[Option<&Value<'_>>]) -> Result<Option<Value<'static>>, Failure> {
        Ok(Some(
            match self.store_and_query(self.parameters(values))? {
                SqlValue::Null => return Ok(None),
                SqlValue::Integer(integer) => Value::new(ValueKind::Number, integer.to_string()),
                SqlValue::Real(real) if real.is_finite() => {
                    Value::new(ValueKind::Number, format!("{real:?}"))
                }
                SqlValue::Real(_) => return Err(FAILED),
                SqlValue::Text(text) => Value::text(text),
                SqlValue::Blob(bytes) => {
                    let digits = data_encoding::HEXLOWER.encode(&bytes);
                    Value::new(ValueKind::Binary, format!("\\x{digits}"))
                }
            },
        ))
    }
}

impl Embedded {
    fn store_and_query<T: FromSql>(&self, parameters: Vec<ToSqlOutput<'_>>) -> Result<T, Failure> {
        let [create, store, select] = &self.stored;
        let result = DATABASE.with(|database| {
            database.prepare_cached(create)?.execute([])?;
            database
                .prepare_cached(store)?
                .execute(params_from_iter(parameters))?;
            database
                .prepare_cached(select)?
                .query_row([], |row| row.get(0))
        });
        result.map_err(|_| FAILED)
    }

    fn parameters<'v>(&self, values: &[Option<&'v Value<'v>>]) -> Vec<ToSqlOutput<'v>> {
        let parameter = |(position, kind): &(usize, TypeKind)| match values[*position] {
            Some(value) => self.parameter(value, kind),
            None => ToSqlOutput::Owned(SqlValue::Null),
        };
        self.parameters.iter().map(parameter).collect()
    }

    fn parameter<'v>(&self, value: &'v Value<'v>, kind: &TypeKind) -> ToSqlOutput<'v> {
        let text = &*value.text;
        let converted = if self.has_untyped_values && !kind.is_number() {
            None
        } else if self.has_untyped_values
            && let Some(holds) = tables::values::truth(text)
        {
            Some(holds.into())
        } else if value.kind == ValueKind::Number || self.has_untyped_values {
            let real = || {
                text.parse()
                    .ok()
                    .filter(|real: &f64| real.is_finite() || !self.has_untyped_values)
            };
            text.parse()
                .map(SqlValue::Integer)
                .ok()
                .or_else(|| real().map(SqlValue::Real))
        } else if value.kind == ValueKind::Binary || *kind == TypeKind::Binary {
            text.strip_prefix("\\x")
                .and_then(|digits| {
                    data_encoding::HEXLOWER_PERMISSIVE
                        .decode(digits.as_bytes())
                        .ok()
                })
                .map(SqlValue::Blob)
        } else {
            None
        };
        converted.map_or(text.into(), ToSqlOutput::Owned)
    }
}

fn open() -> rusqlite::Result<Connection> {
    let database = Connection::open_in_memory()?;
    database.set_limit(Limit::SQLITE_LIMIT_LENGTH, VALUE_SIZE_MAX as i32)?;
    database.set_prepared_statement_cache_capacity(STATEMENTS_MAX);
    database.create_collation(NUMBERS, |left, right| {
        let number = |text: &str| {
            numbers::parse(&Kind::Decimal, text)
                .ok()
                .filter(|value| numbers::float(value).is_finite())
        };
        number(left).zip(number(right)).map_or_else(
            || left.cmp(right),
            |(left, right)| numbers::order([&left, &right]),
        )
    })?;
    Ok(database)
}

fn quote(name: &str) -> String {
    // SQLite would take an unknown name in double quotes for a text.
    format!("`{}`", name.replace('`', "``"))
}

/// Returns the type to which a column converts its values if it loses nothing.
fn affinity(domain: &Type) -> &'static str {
    match domain.kind {
        TypeKind::Text { .. } => "TEXT",
        TypeKind::Float { .. } => "REAL",
        TypeKind::Binary => "BLOB",
        _ if domain.sql.is_empty() || domain.sql.eq_ignore_ascii_case("any") => "BLOB",
        _ => "NUMERIC",
    }
}

fn collation(input: &Input<'_>) -> &'static str {
    match (input.domain.ignores_case, input.domain.ignores_padding) {
        _ if input.collation == Some(NUMBERS) => NUMBERS,
        (true, _) => "NOCASE",
        (_, true) => "RTRIM",
        _ => "BINARY",
    }
}

/// Returns the SQL that gives a parameter the name, the type and the collation of a column.
fn parameter_sql(input: &Input<'_>) -> String {
    let domain = input.domain;
    let is_cast =
        domain.is_number() || domain.is_declared_text() || domain.kind == TypeKind::Boolean;
    let value = if is_cast {
        &format!("CAST(? AS {})", affinity(domain))
    } else {
        "?"
    };
    format!(
        "{value} COLLATE {} AS {}",
        collation(input),
        quote(input.name)
    )
}

fn survives_cast(value: &ToSqlOutput<'_>, kind: &TypeKind) -> bool {
    let wants_number = kind.is_number() || *kind == TypeKind::Boolean;
    match value {
        ToSqlOutput::Owned(SqlValue::Null) => true,
        ToSqlOutput::Owned(SqlValue::Blob(_)) => *kind == TypeKind::Binary,
        ToSqlOutput::Owned(_) => wants_number,
        _ => !wants_number,
    }
}
