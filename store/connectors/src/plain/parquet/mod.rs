//! Writes tables as Parquet files, and reads them.
//!
//! A file declares its types before its first value. So a table is read twice, unless its declaration tells the types and all
//! values fit them.

mod column;
mod encoder;
mod reader;

use std::io::{self, Write};

use protocol::manifest::StreamMeta;
use tables::schema::GeneratedColumn;
use tables::values::Value;

pub use self::reader::ParquetReader;
use self::{column::Column, encoder::Encoder};
use super::{
    fields::Field,
    rows::{RowWriter, Values},
};

/// Limits of a row group. Two are in memory: one is filled while the other is compressed.
const GROUP_ROWS_MAX: usize = 122_880;
const GROUP_SIZE_MAX: usize = 12 << 20;

/// Writer of a table as a Parquet file.
///
/// From the first value that does not fit its type, it only examines the values, and leaves the file incomplete.
pub(super) struct ParquetRows<'a> {
    fields: &'a mut Vec<Field>,
    out: &'a mut dyn Write,
    /// `None` once the file is given up.
    encoder: Option<Encoder>,
    group: Vec<Column>,
    rows: usize,
    size: usize,
    column: usize,
    is_row_kept: bool,
    /// The fields before the current row, if that has changed them and can be damaged.
    saved: Option<Vec<Field>>,
    has_misfit: bool,
}

impl<'a> ParquetRows<'a> {
    pub(super) fn new(
        table: &StreamMeta,
        generated: &[GeneratedColumn],
        fields: &'a mut Vec<Field>,
        out: &'a mut dyn Write,
    ) -> io::Result<Self> {
        let group: Vec<_> = fields.iter().map(Column::new).collect();
        let names = table.row_columns().map(|column| column.name.as_str());
        Ok(Self {
            encoder: Some(Encoder::start(names, &group, generated)?),
            fields,
            out,
            group,
            rows: 0,
            size: 0,
            column: 0,
            is_row_kept: false,
            saved: None,
            has_misfit: false,
        })
    }

    /// Returns true if all values so far have fitted their types.
    pub(super) fn is_exact(&self) -> bool {
        self.encoder.is_some()
    }

    fn end_group(&mut self) -> io::Result<()> {
        if let Some(encoder) = &mut self.encoder
            && self.rows > 0
        {
            let next = self.group.iter().map(Column::successor).collect();
            encoder.write(std::mem::replace(&mut self.group, next), self.out)?;
        }
        (self.rows, self.size) = (0, 0);
        Ok(())
    }
}

impl Values for ParquetRows<'_> {
    fn value(&mut self, value: Value<'_>) {
        let column = self.column;
        self.column += 1;
        if self.encoder.is_some()
            && let Some(size) = self.group[column].push(value)
        {
            self.size += size;
            return;
        }
        if !self.is_row_kept && self.saved.is_none() {
            self.saved = Some(self.fields.clone());
        }
        self.has_misfit = true;
        self.fields[column].examine(value);
    }

    fn infinity(&mut self, text: &str) {
        self.value(Value::Decimal(text));
    }
}

impl RowWriter for ParquetRows<'_> {
    fn begin_row(&mut self) {
        (self.column, self.saved) = (0, None);
        (self.is_row_kept, self.has_misfit) = (false, false);
    }

    fn keep_row(&mut self) {
        self.is_row_kept = true;
    }

    fn undo_row(&mut self) {
        if let Some(saved) = self.saved.take() {
            *self.fields = saved;
        }
        for column in &mut self.group {
            column.truncate(self.rows);
        }
    }

    fn end_row(&mut self) -> io::Result<()> {
        if self.has_misfit {
            self.encoder = None;
            return Ok(());
        }
        self.rows += 1;
        match self.rows >= GROUP_ROWS_MAX || self.size >= GROUP_SIZE_MAX {
            true => self.end_group(),
            false => Ok(()),
        }
    }

    fn end_table(&mut self) -> io::Result<()> {
        self.end_group()?;
        match &mut self.encoder {
            Some(encoder) => encoder.finish(self.out),
            None => Ok(()),
        }
    }
}

/// Returns the remark about the columns of a table that are text, although their values are not.
pub(super) fn caution(table: &StreamMeta, fields: &[Field]) -> Option<String> {
    let name = &table.name;
    if fields.is_empty() && table.rows != Some(0) {
        return Some(format!(
            "table {name:.130} has no columns, so its Parquet file has no rows"
        ));
    }
    let columns = table.row_columns().zip(fields);
    let columns = columns.filter(|(_, field)| field.falls_back_to_text());
    let names: Vec<_> = columns
        .map(|(column, _)| format!("\"{:.80}\"", column.name))
        .collect();
    let (noun, verb, own) = match names.len() {
        0 => return None,
        1 => ("column", "is", "its"),
        _ => ("columns", "are", "their"),
    };
    Some(format!(
        "{noun} {} of {name:.130} {verb} written as text, as in a CSV file: no other type of Parquet holds all {own} values",
        names.join(", ")
    ))
}
