//! Rows that wait to be written to a sheet.

use data_encoding::HEXLOWER;

use crate::plain::encode::Value;

/// Maximum number of rows. The first batch of a table decides the widths of its columns, and the types for a CSV file.
const ROWS_MAX: usize = 1000;
/// Size in bytes from which a batch takes no further row.
const LEN_MAX: usize = 4 << 20;

/// Value in a batch. JSON and binary data are text.
#[derive(Clone, Copy, Debug)]
pub(super) enum Stored<'a> {
    Null,
    Boolean(bool),
    Number(&'a str),
    Text(&'a str),
}

#[derive(Clone, Copy, Debug)]
enum Tag {
    Null,
    Boolean(bool),
    Number,
    Text,
}

#[derive(Debug, Default)]
pub(super) struct Batch {
    columns: usize,
    rows: usize,
    /// Texts of all values.
    text: String,
    /// Values, row by row, each with the end of its text.
    values: Vec<(Tag, usize)>,
}

impl Batch {
    pub(super) fn new(columns: usize) -> Self {
        Self {
            columns,
            ..Self::default()
        }
    }

    pub(super) fn push(&mut self, value: Value<'_>) {
        let (tag, text, bytes): (_, _, &[u8]) = match value {
            Value::Null => (Tag::Null, "", &[]),
            Value::Boolean(value) => (Tag::Boolean(value), "", &[]),
            Value::Decimal(text) => (Tag::Number, text, &[]),
            Value::Text(text) | Value::Json(text) => (Tag::Text, text, &[]),
            Value::Binary(bytes) => (Tag::Text, "\\x", bytes),
            Value::Integer(_) | Value::Float(_) => {
                return self.push(Value::Decimal(value.text(&mut Vec::new())));
            }
            _ => return self.push(Value::Text(value.text(&mut Vec::new()))),
        };
        let len = text.len() + 2 * bytes.len();
        // Doubling the capacity would take twice the memory of a long row.
        if self.text.len() + len > self.text.capacity().max(LEN_MAX) {
            self.text.reserve_exact(len + LEN_MAX);
        }
        self.text.push_str(text);
        if !bytes.is_empty() {
            HEXLOWER.encode_append(bytes, &mut self.text);
        }
        self.values.push((tag, self.text.len()));
    }

    /// Ends a row, which must have a value for each column.
    pub(super) fn end_row(&mut self) {
        self.rows += 1;
    }

    /// Removes the values after the last whole row.
    pub(super) fn undo_row(&mut self) {
        self.values.truncate(self.rows * self.columns);
        self.text.truncate(self.start(self.values.len()));
    }

    pub(super) fn is_full(&self) -> bool {
        self.rows >= ROWS_MAX || self.text.len() + size_of_val(&self.values[..]) >= LEN_MAX
    }

    pub(super) fn rows(&self) -> usize {
        self.rows
    }

    pub(super) fn value(&self, row: usize, column: usize) -> Stored<'_> {
        let index = row * self.columns + column;
        let (tag, end) = self.values[index];
        let text = &self.text[self.start(index)..end];
        match tag {
            Tag::Null => Stored::Null,
            Tag::Boolean(value) => Stored::Boolean(value),
            Tag::Number => Stored::Number(text),
            Tag::Text => Stored::Text(text),
        }
    }

    pub(super) fn clear(&mut self) {
        self.rows = 0;
        self.values.clear();
        self.text.clear();
        self.text.shrink_to(2 * LEN_MAX);
    }

    fn start(&self, index: usize) -> usize {
        index
            .checked_sub(1)
            .map_or(0, |before| self.values[before].1)
    }
}
