//! Writes the statements and conditions for records. Each field must be a constant, so a record can run no code.

use std::borrow::Cow;

use protocol::manifest::Column;
use tables::database::{Description, Shape, fields};

use super::unchanged;
use crate::mysql::{
    column::Kind,
    failure::Failure,
    literal::{Field, quote, quote_all},
};

/// Maximum number of keys in a query, and of statements that are sent together.
pub(super) const BATCH_LEN_MAX: usize = 200;

/// Fields of a record, as SQL.
pub(super) type Constants<'a> = Vec<&'a str>;

/// Table with the columns of a [`Shape`].
pub(super) struct Rows<'a> {
    pub(super) shape: Shape<'a>,
    /// Name in quotes.
    pub(super) name: String,
    pub(super) columns: Vec<&'a Column>,
    pub(super) operands: Vec<Operand>,
    /// Clause that keeps a query from scanning a small table, where it would wait for the rows of others.
    pub(super) index: &'static str,
    /// An index is known to lead to the rows of a key.
    pub(super) has_index: bool,
}

/// Column in a condition.
#[derive(Clone)]
pub(super) struct Operand {
    pub(super) sql: String,
    pub(super) kind: Kind,
}

impl<'a> Rows<'a> {
    pub(super) fn new(description: &'a Description, shape: Shape<'a>) -> Self {
        let table = &description.tables[shape.table];
        let column = |name: &String| {
            let found = table.columns.iter().find(|column| column.name == *name);
            found.expect("a shape has columns of its table")
        };
        let columns = Vec::from_iter(shape.columns.iter().map(column));
        let operand = |column: &&Column| Operand {
            sql: quote(&column.name),
            kind: Kind::of(&column.native_type),
        };
        let key = shape.key.iter().map(|&at| &shape.columns[at]);
        let is_primary = !shape.key.is_empty() && key.eq(&table.keys.primary);
        let is_in_key = |name: &String| shape.key.iter().any(|&at| shape.columns[at] == *name);
        let mut references = table.keys.foreign.iter();
        Self {
            has_index: shape.is_unique || references.any(|own| own.columns.iter().all(is_in_key)),
            shape,
            name: quote(&table.name),
            operands: columns.iter().map(operand).collect(),
            columns,
            index: if is_primary {
                "FORCE INDEX (PRIMARY)"
            } else {
                ""
            },
        }
    }

    pub(super) fn key(&self) -> Vec<Operand> {
        pick(&self.operands, self.shape.key)
    }

    /// Returns the condition for one row or, in a table without a key, for all rows with exactly its values.
    pub(super) fn same_row(&self, row: &[&str]) -> String {
        let key = self.shape.key.iter();
        let mut tests = Vec::from_iter(key.map(|&at| self.operands[at].equals(row[at])));
        if !self.shape.is_unique {
            let pairs = self.operands.iter().zip(row);
            tests.extend(pairs.map(|(operand, field)| operand.is_exactly(field)));
        }
        tests.join(" AND ")
    }

    pub(super) fn delete(&self, row: &[&str]) -> String {
        format!(
            "DELETE FROM {} WHERE {} LIMIT 1",
            self.name,
            self.same_row(row)
        )
    }

    /// Sets the values that differ, and each time: `ON UPDATE CURRENT_TIMESTAMP` spares only the columns that a statement sets.
    pub(super) fn update(&self, old: &[&str], new: &[&str]) -> String {
        let is_time =
            |at: usize| matches!(self.operands[at].kind, Kind::Timestamp | Kind::DateTime);
        let set = (0..new.len()).filter(|&at| old[at] != new[at] || is_time(at));
        let set = Vec::from_iter(set.map(|at| format!("{}={}", self.operands[at].sql, new[at])));
        format!(
            "UPDATE {} SET {} WHERE {}",
            self.name,
            set.join(","),
            self.same_row(old)
        )
    }

    /// Inserts a row that has the first columns.
    pub(super) fn insert(&self, row: &[&str]) -> String {
        let columns = quote_all(&self.shape.columns[..row.len()]);
        format!(
            "INSERT INTO {} ({columns}) VALUES({})",
            self.name,
            row.join(",")
        )
    }

    /// Returns the positions of the error values of enumerations, which the strict mode refuses.
    pub(super) fn error_values(&self, row: &[&str]) -> impl Iterator<Item = usize> {
        (0..row.len()).filter(|&at| {
            let has_empty_label = || self.columns[at].labels.iter().any(String::is_empty);
            self.operands[at].kind == Kind::Enum
                && (row[at] == "0" || (row[at] == "''" && !has_empty_label()))
        })
    }
}

impl Operand {
    /// Compares as an index does, so by the collation.
    fn equals(&self, field: &str) -> String {
        format!("{}={}", self.sql, self.constant(field))
    }

    fn is_exactly(&self, field: &str) -> String {
        let name = &self.sql;
        match field.as_bytes() {
            b"NULL" => format!("{name}<=>NULL"),
            [b'\'', ..] => format!("CAST(CONVERT({name} USING utf8mb4) AS BINARY)=_binary{field}"),
            [b'X', ..] => format!("CAST({name} AS BINARY)={field}"),
            _ => self.equals(field),
        }
    }

    /// Converts a field, which can be that of a referring column, to the type of this one. The server would compare a text with a
    /// number as two doubles, and so find `'7a'` for 7.
    fn constant<'f>(&self, field: &'f str) -> Cow<'f, str> {
        let is_number =
            |text: &str| matches!(Field::parse(text.as_bytes()), Some(Field::Number(_)));
        match (self.kind, Field::parse(field.as_bytes())) {
            (Kind::Text | Kind::Binary, Some(Field::Number(_))) => format!("'{field}'").into(),
            (Kind::Integer | Kind::Decimal, Some(Field::Text(text))) if is_number(text) => {
                text.into()
            }
            (Kind::Integer | Kind::Decimal, Some(Field::Text(_) | Field::Hex(_))) => "NULL".into(),
            // The server widens the column, and 0.1 is then another number.
            (Kind::Float, Some(Field::Number(_))) => match field.parse::<f64>() {
                Ok(number) => format!("{:e}", f64::from(number as f32)).into(),
                Err(_) => field.into(),
            },
            _ => field.into(),
        }
    }
}

pub(super) fn constants(record: &[u8]) -> Result<Constants<'_>, Failure> {
    let constant = |field| Field::parse(field).and(std::str::from_utf8(field).ok());
    let all: Option<_> = fields(record).map(constant).collect();
    all.ok_or_else(|| unchanged("a row is malformed", "choose another snapshot"))
}

pub(super) fn pick<T: Clone>(all: &[T], positions: &[usize]) -> Vec<T> {
    positions.iter().map(|&at| all[at].clone()).collect()
}

pub(super) fn has_key(operands: &[Operand], key: &[&str]) -> String {
    let tests = operands
        .iter()
        .zip(key)
        .map(|(operand, field)| operand.equals(field));
    Vec::from_iter(tests).join(" AND ")
}

pub(super) fn has_any_key(operands: &[Operand], keys: &[Constants<'_>]) -> String {
    // With a list of tuples, the server may use no index.
    let [only] = operands else {
        return Vec::from_iter(keys.iter().map(|key| has_key(operands, key))).join(" OR ");
    };
    let list = Vec::from_iter(keys.iter().map(|key| only.constant(key[0])));
    format!("{} IN ({})", only.sql, list.join(","))
}
