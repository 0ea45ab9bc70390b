//! Examines the values of rows on their way to a writer.

use std::io;

use tables::values::Value;

use super::{Field, Typing};
use crate::plain::rows::{RowWriter, Values};

/// Writer that shows each value to its field, and passes it on.
pub(in crate::plain) struct Examiner<'a, W> {
    fields: &'a mut Vec<Field>,
    writer: W,
    /// The fields before the current row, if it can be damaged.
    saved: Option<Vec<Field>>,
    column: usize,
    is_row_kept: bool,
    /// The writer took the current row as a whole.
    is_row_written: bool,
    /// Skips numbers in columns that can have nothing else.
    skips_numbers: bool,
}

impl<'a, W: RowWriter> Examiner<'a, W> {
    pub(in crate::plain) fn new(fields: &'a mut Vec<Field>, writer: W) -> Self {
        Self {
            fields,
            writer,
            saved: None,
            column: 0,
            is_row_kept: false,
            is_row_written: false,
            skips_numbers: false,
        }
    }

    /// Saves time for a format in which numbers can have any size.
    pub(in crate::plain) fn for_text(self) -> Self {
        let skips_numbers = self
            .fields
            .iter()
            .all(|field| field.typing == Typing::Strict);
        Self {
            skips_numbers,
            ..self
        }
    }

    fn examine(&mut self, value: Value<'_>) {
        if !self.is_row_kept && self.saved.is_none() {
            self.saved = Some(self.fields.clone());
        }
        if !(self.skips_numbers && matches!(value, Value::Decimal(_))) {
            self.fields[self.column].examine(value);
        }
        self.column += 1;
    }
}

impl<W: RowWriter> Values for Examiner<'_, W> {
    fn value(&mut self, value: Value<'_>) {
        self.examine(value);
        if !self.is_row_written {
            self.writer.value(value);
        }
    }

    fn infinity(&mut self, text: &str) {
        self.examine(Value::Decimal(text));
        self.writer.infinity(text);
    }

    fn object(&mut self, object: &str) -> bool {
        self.is_row_written = self.writer.object(object);
        false
    }
}

impl<W: RowWriter> RowWriter for Examiner<'_, W> {
    fn begin_row(&mut self) {
        (self.column, self.saved) = (0, None);
        (self.is_row_kept, self.is_row_written) = (false, false);
        self.writer.begin_row();
    }

    fn keep_row(&mut self) {
        self.is_row_kept = true;
        self.writer.keep_row();
    }

    fn undo_row(&mut self) {
        if let Some(saved) = self.saved.take() {
            *self.fields = saved;
        }
        self.writer.undo_row();
    }

    fn end_row(&mut self) -> io::Result<()> {
        self.writer.end_row()
    }

    fn end_table(&mut self) -> io::Result<()> {
        self.writer.end_table()
    }
}

/// Writer that discards all rows.
pub(in crate::plain) struct NoRows;

impl Values for NoRows {
    fn value(&mut self, _: Value<'_>) {}
}

impl RowWriter for NoRows {
    fn begin_row(&mut self) {}

    fn undo_row(&mut self) {}

    fn end_row(&mut self) -> io::Result<()> {
        Ok(())
    }

    fn end_table(&mut self) -> io::Result<()> {
        Ok(())
    }
}
