//! Inserts several short rows with one statement. SQLite then opens the table and finds its end once for all of them.
//!
//! After many exports, a snapshot has the rows in the order of their segments. SQLite would split a page for every few of them, so
//! such rows are sorted first, as many as fit into a limit.

use protocol::manifest::TableKeys;
use rusqlite::{
    Connection, Statement,
    types::{ToSqlOutput, ValueRef},
};

use crate::sqlite::{
    Encoding,
    literal::Value,
    table::{ROWID_NAMES, Table},
};

/// Number of rows of a table from which a second statement saves time.
pub(super) const TABLE_ROWS_MIN: u64 = 1000;
/// Maximum number of values in a statement, unless one row has more.
const VALUES_MAX: usize = 512;
/// Maximum length of a line in a batch, in bytes.
const LINE_LEN_MAX: usize = 4096;
/// Bytes of rows that wait while all have come in order. They span more than a segment, so that disorder shows in time.
const ORDERED_SIZE_MAX: usize = 1 << 20;
/// Bytes of rows that are sorted together.
const SORTED_SIZE_MAX: usize = 24 << 20;

const NULL: u8 = 0;
const INTEGER: u8 = 1;
const REAL: u8 = 2;
const TEXT: u8 = 3;
const BLOB: u8 = 4;

/// Rows that wait for their insertion into a database in UTF-8.
pub(super) struct Batch<'a> {
    insert: Statement<'a>,
    rows_max: usize,
    width: usize,
    /// Column by which SQLite stores the rows, if it has integers.
    key_column: Option<usize>,
    is_ordered: bool,
    /// Values of all rows: a type, and then 8 bytes, or a length in 2 bytes and as many bytes.
    bytes: Vec<u8>,
    /// Key of each row, and its start in `bytes`.
    rows: Vec<(i64, usize)>,
}

impl<'a> Batch<'a> {
    pub(super) fn new(
        connection: &'a Connection,
        table: &Table,
        keys: &TableKeys,
    ) -> rusqlite::Result<Self> {
        let width = table.columns.len();
        let rows_max = (VALUES_MAX / width).max(1);
        let row = format!(",({})", vec!["?"; width].join(","));
        let sql = table.insert(Encoding::Utf8) + &row.repeat(rows_max - 1);
        Ok(Self {
            insert: connection.prepare(&sql)?,
            rows_max,
            width,
            key_column: key_column(table, keys),
            is_ordered: true,
            bytes: Vec::new(),
            rows: Vec::new(),
        })
    }

    /// Returns false for a long row, and for one whose key depends on the rows before it.
    pub(super) fn takes(&self, line: &[u8], values: &[Value]) -> bool {
        let has_key = |column: usize| matches!(values[column], Value::Integer(_));
        line.len() <= LINE_LEN_MAX && self.key_column.is_none_or(has_key)
    }

    /// Adds a row that the batch [takes](Self::takes), and inserts all if it is full. `single` is the statement for one row.
    pub(super) fn push(
        &mut self,
        line: &[u8],
        values: &[Value],
        single: &mut Statement<'_>,
    ) -> rusqlite::Result<()> {
        let key = match self.key_column.map(|column| &values[column]) {
            Some(Value::Integer(key)) => *key,
            _ => 0,
        };
        self.is_ordered &= self.rows.last().is_none_or(|(last, _)| *last <= key);
        self.rows.push((key, self.bytes.len()));
        for value in values {
            put(value, line, &mut self.bytes);
        }
        let size_max = match self.is_ordered {
            true => ORDERED_SIZE_MAX,
            false => SORTED_SIZE_MAX,
        };
        match self.bytes.len() + size_of_val(&self.rows[..]) < size_max {
            true => Ok(()),
            false => self.flush(single),
        }
    }

    /// Inserts the waiting rows.
    pub(super) fn flush(&mut self, single: &mut Statement<'_>) -> rusqlite::Result<()> {
        if !self.is_ordered {
            self.rows.sort_unstable();
        }
        let full = self.rows.chunks_exact(self.rows_max);
        let rest = full.remainder();
        for rows in full {
            execute(&mut self.insert, rows, &self.bytes, self.width)?;
        }
        for row in rest.chunks(1) {
            execute(single, row, &self.bytes, self.width)?;
        }
        self.rows.clear();
        self.bytes.clear();
        Ok(())
    }
}

/// Returns the column with the rowid or the integer key. Each row has its own place then, whatever the order of insertion.
fn key_column(table: &Table, keys: &TableKeys) -> Option<usize> {
    let first = &table.columns.first()?.name;
    let name = match &keys.primary[..] {
        _ if ROWID_NAMES.contains(&first.as_str()) => first,
        [only] => only,
        _ => return None,
    };
    let mut columns = table.columns.iter();
    columns.position(|column| {
        column.name == *name && column.native_type.eq_ignore_ascii_case("INTEGER")
    })
}

fn put(value: &Value, line: &[u8], out: &mut Vec<u8>) {
    let (kind, range) = match value {
        Value::Null => return out.push(NULL),
        Value::Integer(integer) => return put_number(INTEGER, integer.to_ne_bytes(), out),
        Value::Real(real) => return put_number(REAL, real.to_ne_bytes(), out),
        Value::Text(range) | Value::StoredText(range) => (TEXT, range),
        Value::Blob(range) => (BLOB, range),
    };
    let [low, high] = u16::try_from(range.len())
        .expect("the line is short")
        .to_le_bytes();
    out.extend_from_slice(&[kind, low, high]);
    out.extend_from_slice(&line[range.clone()]);
}

fn put_number(kind: u8, bytes: [u8; 8], out: &mut Vec<u8>) {
    out.push(kind);
    out.extend_from_slice(&bytes);
}

/// Returns the value that [`put`] has written at the start of some bytes, and its length there.
fn take(bytes: &[u8]) -> (ValueRef<'_>, usize) {
    let number = || *bytes[1..].first_chunk().expect("a number has 8 bytes");
    match bytes[0] {
        NULL => (ValueRef::Null, 1),
        INTEGER => (ValueRef::Integer(i64::from_ne_bytes(number())), 9),
        REAL => (ValueRef::Real(f64::from_ne_bytes(number())), 9),
        kind => {
            let end = 3 + usize::from(u16::from_le_bytes([bytes[1], bytes[2]]));
            let value = if kind == TEXT {
                ValueRef::Text
            } else {
                ValueRef::Blob
            };
            (value(&bytes[3..end]), end)
        }
    }
}

fn execute(
    insert: &mut Statement<'_>,
    rows: &[(i64, usize)],
    bytes: &[u8],
    width: usize,
) -> rusqlite::Result<()> {
    for (number, &(_, mut start)) in rows.iter().enumerate() {
        for column in 1..=width {
            let (value, len) = take(&bytes[start..]);
            insert.raw_bind_parameter(number * width + column, ToSqlOutput::Borrowed(value))?;
            start += len;
        }
    }
    insert.raw_execute().map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Inserts rows with these keys. Returns the rows of the table, and the number of its pages.
    fn load(keys: impl Iterator<Item = i64>) -> (Vec<String>, u32) {
        let connection = Connection::open_in_memory().expect("opens");
        connection
            .execute_batch("CREATE TABLE t (a, id INTEGER PRIMARY KEY, b, c, d)")
            .expect("creates");
        let table = Table::read(&connection, "t").expect("reads");
        let keys_of_table = TableKeys {
            primary: vec!["id".to_owned()],
            ..TableKeys::default()
        };
        let mut single = connection
            .prepare(&table.insert(Encoding::Utf8))
            .expect("prepares");
        let mut batch = Batch::new(&connection, &table, &keys_of_table).expect("prepares");
        for key in keys {
            let line = format!("{key:0300}");
            let values = [
                Value::Text(0..300),
                Value::Integer(key),
                Value::Real(0.5),
                Value::Null,
                Value::Blob(298..300),
            ];
            assert!(batch.takes(line.as_bytes(), &values));
            batch
                .push(line.as_bytes(), &values, &mut single)
                .expect("inserts");
        }
        batch.flush(&mut single).expect("inserts");
        assert!(!batch.takes(b"", &[Value::Null, Value::Null]));
        let sql = "SELECT concat_ws(' ', id, a = printf('%0300d', id), quote(b), quote(c), quote(d)) FROM t";
        let mut select = connection.prepare(sql).expect("prepares");
        let rows = select.query_map([], |row| row.get(0)).expect("selects");
        let pages = connection.query_row("PRAGMA page_count", [], |row| row.get(0));
        (
            rows.collect::<Result<_, _>>().expect("reads"),
            pages.expect("counts"),
        )
    }

    #[test]
    fn rows_out_of_order_fill_their_pages_as_ordered_ones_do() {
        let ordered = load(0..10_007);
        assert_eq!(
            (ordered.0.len(), &*ordered.0[42]),
            (10_007, "42 1 0.5 NULL X'3432'")
        );
        assert!(load((0..10_007).map(|number| number * 61 % 10_007)) == ordered);
    }
}
