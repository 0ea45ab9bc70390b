//! Statements that find and replace rows of SQLite, and their parameters.

use rusqlite::{
    Connection,
    types::{ToSqlOutput, ValueRef},
};
use tables::database::{Shape, fields};

use crate::sqlite::{
    Encoding,
    literal::{self, Value},
    quoted,
    table::rowid_name,
};

/// Number of keys in one query. A column without an index is scanned once for each query.
pub(super) const KEYS_MAX: usize = 1000;

/// Values of a record.
pub(super) struct Parameters {
    bytes: Vec<u8>,
    values: Vec<Value>,
}

impl Parameters {
    pub(super) fn parse(record: &[u8], encoding: Encoding) -> rusqlite::Result<Self> {
        let malformed = || rusqlite::Error::ToSqlConversionFailure("a value is malformed".into());
        let (mut bytes, mut values) = (Vec::from_iter(fields(record)).join(&b','), Vec::new());
        bytes.push(b')');
        let count = fields(record).count();
        let parsed = literal::parse(&mut bytes, 0, encoding, count, &mut values);
        if parsed.is_err() || values.len() != count {
            return Err(malformed());
        }
        for value in values.iter_mut().filter(|_| encoding != Encoding::Utf8) {
            if let Value::StoredText(range) = value {
                let text = encoding
                    .decode(&bytes[range.clone()])
                    .ok_or_else(malformed)?;
                *value = Value::Text(bytes.len()..bytes.len() + text.len());
                bytes.extend_from_slice(text.as_bytes());
            }
        }
        Ok(Self { bytes, values })
    }

    pub(super) fn values(&self) -> impl Iterator<Item = ToSqlOutput<'_>> {
        self.values.iter().map(|value| {
            ToSqlOutput::Borrowed(match value {
                Value::Null => ValueRef::Null,
                Value::Integer(integer) => ValueRef::Integer(*integer),
                Value::Real(real) => ValueRef::Real(*real),
                Value::Text(range) | Value::StoredText(range) => {
                    ValueRef::Text(&self.bytes[range.clone()])
                }
                Value::Blob(range) => ValueRef::Blob(&self.bytes[range.clone()]),
            })
        })
    }
}

/// Returns a `COLLATE` clause for each column of a key that its unique index compares without case or padding. Others are empty.
pub(super) fn collations(
    connection: &Connection,
    table: &str,
    shape: Shape<'_>,
) -> rusqlite::Result<Vec<String>> {
    let mut clauses = vec![String::new(); shape.key.len()];
    let mut list = connection.prepare(&format!("PRAGMA main.index_list({})", quoted(table)))?;
    let mut indexes = list.query([])?;
    while let Some(index) = indexes.next()? {
        if !index.get::<_, bool>("unique")? || index.get::<_, bool>("partial")? {
            continue;
        }
        let name: String = index.get("name")?;
        let mut info =
            connection.prepare(&format!("PRAGMA main.index_xinfo({})", quoted(&name)))?;
        let parts = info.query_map([], |row| {
            Ok((row.get("key")?, row.get("name")?, row.get("coll")?))
        })?;
        let mut parts: Vec<(bool, Option<String>, String)> =
            parts.collect::<rusqlite::Result<_>>()?;
        parts.retain(|(is_key, ..)| *is_key);
        let names = parts.iter().map(|(_, name, _)| name.as_ref());
        if names.eq(shape.key.iter().map(|&at| shape.columns.get(at))) {
            for (clause, (.., collation)) in clauses.iter_mut().zip(&parts) {
                if ["NOCASE", "RTRIM"]
                    .iter()
                    .any(|own| own.eq_ignore_ascii_case(collation))
                {
                    *clause = format!(" COLLATE {collation}");
                }
            }
        }
    }
    Ok(clauses)
}

/// Returns the query for the rows with one of `count` keys. Its first column is the position of the key.
pub(super) fn find(table: &str, shape: Shape<'_>, collations: &[String], count: usize) -> String {
    let own = |name: &String| format!("t.{}", quoted(name));
    let parameters = ",?".repeat(shape.key.len());
    let equal = |(part, at): (usize, &usize)| {
        format!(
            "{} = k.column{}{}",
            own(&shape.columns[*at]),
            part + 2,
            collations[part]
        )
    };
    format!(
        "SELECT k.column1, {} FROM (VALUES {}) k JOIN main.{} t ON {}",
        join(shape.columns.iter().map(own), ","),
        join((0..count).map(|at| format!("({at}{parameters})")), ","),
        quoted(table),
        join(shape.key.iter().enumerate().map(equal), " AND ")
    )
}

/// `OR ABORT` overrides `ON CONFLICT REPLACE`, which would delete the rows of others.
pub(super) fn insert(table: &str, columns: &[String]) -> String {
    format!(
        "INSERT OR ABORT INTO main.{}({}) VALUES({})",
        quoted(table),
        join(columns.iter().map(|name| quoted(name)), ","),
        join(columns.iter().map(|_| "?".to_owned()), ",")
    )
}

/// The new key finds the row. With its [`collations`], it can have another spelling than the old one.
pub(super) fn update(
    table: &str,
    shape: Shape<'_>,
    collations: &[String],
    changed: &[usize],
) -> String {
    let test = |(part, &at): (usize, &usize)| {
        equal(shape, at) + collations.get(part).map_or("", String::as_str)
    };
    format!(
        "UPDATE OR ABORT main.{} SET {} WHERE {}",
        quoted(table),
        join(changed.iter().map(|&at| equal(shape, at)), ","),
        join(shape.key.iter().enumerate().map(test), " AND ")
    )
}

/// Returns the statement that deletes one row, even if another one has the same values.
pub(super) fn delete(
    connection: &Connection,
    table: &str,
    shape: Shape<'_>,
) -> rusqlite::Result<String> {
    let mut tests = Vec::from_iter(shape.key.iter().map(|&at| equal(shape, at)));
    let name = format!("main.{}", quoted(table));
    if shape.is_unique {
        return Ok(format!("DELETE FROM {name} WHERE {}", tests.join(" AND ")));
    }
    tests.extend((1..).zip(shape.columns).map(|(number, column)| {
        let column = quoted(column);
        format!("({column} COLLATE BINARY IS ?{number} AND typeof({column}) = typeof(?{number}))")
    }));
    let tests = tests.join(" AND ");
    Ok(match rowid_name(connection, table)? {
        Some(rowid) => format!(
            "DELETE FROM {name} WHERE {rowid} = (SELECT {rowid} FROM {name} WHERE {tests} LIMIT 1)"
        ),
        None => format!("DELETE FROM {name} WHERE {tests}"),
    })
}

fn equal(shape: Shape<'_>, column: usize) -> String {
    format!("{} = ?{}", quoted(&shape.columns[column]), column + 1)
}

fn join(items: impl Iterator<Item = String>, separator: &str) -> String {
    Vec::from_iter(items).join(separator)
}
