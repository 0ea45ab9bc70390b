//! Receivers of decoded rows, and the one for formats that are text.

use std::io::{self, Write};

use protocol::manifest::StreamMeta;
use snapshot::target::TableFormat;

pub(crate) use tables::rows::decode::Values;

use super::{
    encode::{RowEncoder, Value},
    formula, long_value,
    tally::Tally,
};

/// Number of encoded bytes to collect before writing.
const FLUSH_LEN: usize = 64 << 10;
/// Number of encoded bytes from which a row is written before its end.
const ROW_PART_LEN: usize = 1 << 20;

/// Writer of the rows of one table.
pub(crate) trait RowWriter: Values {
    /// Begins a row, in which each column must then get a value.
    fn begin_row(&mut self);

    /// Promises that the row will not be removed, so that a long one can be written before its end.
    fn keep_row(&mut self) {}

    /// Removes a row that has begun and not ended.
    fn undo_row(&mut self);

    fn end_row(&mut self) -> io::Result<()>;

    fn end_table(&mut self) -> io::Result<()>;
}

/// Writer of a table as CSV, JSON Lines or JSON.
pub(crate) struct TextRows<'a> {
    table: &'a StreamMeta,
    encoder: RowEncoder,
    out: &'a mut dyn Write,
    is_csv: bool,
    column: usize,
    is_row_kept: bool,
    /// Result of writing the parts of a long row.
    written: io::Result<()>,
    /// Columns in which the current row has a formula.
    row_formulas: Vec<usize>,
    /// Number of formulas in each column.
    counts: Vec<u64>,
    formulas: &'a mut Tally,
}

impl<'a> TextRows<'a> {
    /// Creates a writer, which adds to `formulas` the cells of CSV that a spreadsheet would run.
    pub(crate) fn new(
        table: &'a StreamMeta,
        format: TableFormat,
        out: &'a mut dyn Write,
        formulas: &'a mut Tally,
    ) -> Self {
        let names = || table.row_columns().map(|column| column.name.as_str());
        let is_csv = format == TableFormat::Csv;
        let count = |name| u64::from(is_csv && formula::would_run(name));
        Self {
            table,
            encoder: RowEncoder::new(format, names()),
            out,
            is_csv,
            column: 0,
            is_row_kept: false,
            written: Ok(()),
            row_formulas: Vec::new(),
            counts: names().map(count).collect(),
            formulas,
        }
    }

    /// Writes the encoded part of the row, and then calls `more`. The end of the row reports an error.
    fn write_early(&mut self, more: impl FnOnce(&mut dyn Write) -> io::Result<()>) {
        let encoded = self.encoder.output();
        if self.written.is_ok() {
            self.written = self.out.write_all(encoded).and_then(|()| more(self.out));
        }
        encoded.clear();
    }
}

impl Values for TextRows<'_> {
    fn value(&mut self, value: Value<'_>) {
        if let Value::Text(text) | Value::Json(text) = value
            && self.is_csv
            && formula::would_run(text)
        {
            self.row_formulas.push(self.column);
        }
        self.column += 1;
        if self.is_row_kept && long_value::is_long(value) {
            let is_csv = self.is_csv;
            self.encoder.begin_value();
            return self.write_early(|out| long_value::write(value, is_csv, out));
        }
        self.encoder.value(value);
        if self.is_row_kept && self.encoder.output().len() >= ROW_PART_LEN {
            self.write_early(|_| Ok(()));
        }
    }

    fn object(&mut self, object: &str) -> bool {
        if self.is_csv {
            return false;
        }
        let mut rest = object;
        if self.is_row_kept && object.len() >= ROW_PART_LEN {
            rest = "}";
            let members = object.strip_suffix(rest).unwrap_or(object);
            self.write_early(|out| out.write_all(members.as_bytes()));
        }
        self.encoder.object(rest);
        true
    }
}

impl RowWriter for TextRows<'_> {
    fn begin_row(&mut self) {
        self.column = 0;
        self.is_row_kept = false;
        self.row_formulas.clear();
        self.encoder.begin_row();
    }

    fn keep_row(&mut self) {
        self.is_row_kept = true;
    }

    fn undo_row(&mut self) {
        self.encoder.undo_row();
    }

    fn end_row(&mut self) -> io::Result<()> {
        std::mem::replace(&mut self.written, Ok(()))?;
        for column in &self.row_formulas {
            self.counts[*column] += 1;
        }
        self.encoder.end_row();
        let encoded = self.encoder.output();
        if encoded.len() >= FLUSH_LEN {
            self.out.write_all(encoded)?;
            encoded.clear();
        }
        Ok(())
    }

    fn end_table(&mut self) -> io::Result<()> {
        for (column, count) in self.table.row_columns().zip(&self.counts) {
            self.formulas.add(&self.table.name, &column.name, *count);
        }
        self.encoder.finish();
        self.out.write_all(self.encoder.output())
    }
}
