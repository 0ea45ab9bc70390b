//! Receives the values of rows for plain files.

use crate::values::Value;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RowError {
    Malformed,
    /// The database has the encoding `SQL_ASCII`, which allows any bytes.
    NotUtf8,
}

/// Receiver of the values of a row. Numbers come as decimals with the digits of their source, and times as texts.
pub trait Values {
    /// Adds the value of the next column.
    fn value(&mut self, value: Value<'_>);

    /// Adds an infinite number, `Infinity` or `-Infinity`, to a column that can also have such a text.
    fn infinity(&mut self, text: &str) {
        self.value(Value::Text(text));
    }

    /// Adds a text that is not valid in its encoding.
    fn malformed_text(&mut self, bytes: &[u8]) {
        self.value(Value::Binary(bytes));
    }

    /// Adds a value of an enumeration that is none of its labels. Its server shows empty text.
    fn missing_label(&mut self) {
        self.value(Value::Text(""));
    }

    /// Adds all values of the row as an object in JSON. Returns false if the format needs single values.
    fn object(&mut self, _object: &str) -> bool {
        false
    }
}

/// Returns the size of a table in bytes, without its head and without `dropped` bytes of each row.
pub fn size_without(table: &protocol::manifest::StreamMeta, dropped: usize) -> u64 {
    let dropped = table
        .rows
        .unwrap_or_default()
        .saturating_mul(dropped as u64);
    table
        .bytes
        .saturating_sub(dropped.saturating_add(table.head.into()))
}
