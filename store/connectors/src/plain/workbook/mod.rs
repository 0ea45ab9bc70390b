//! Writes tables as a workbook for spreadsheets (xlsx, ECMA-376).
//!
//! The rows are compressed and written as they come, so a workbook needs little memory and no temporary file. No cell is
//! a formula or a link. See `docs/plain-files.md` for the form of each value.

mod batch;
mod book;
mod cell;
mod column;
mod names;
mod sheets;
mod style;
mod text;

use std::io::{self, Write};

use book::Book;
pub(super) use column::Column;
use names::SheetNames;
pub(super) use sheets::Sheets;
use tables::{
    rows::{self, ValueKind},
    schema::GeneratedColumn,
};

use super::{
    encode::Value,
    rows::{RowWriter, Values},
    tally::Tally,
};

/// Name of the sheet that says which table each sheet has.
const INDEX: &str = "Tables";

/// Workbook that is being written. Pass the same output to all its methods.
///
/// Without [`Workbook::finish`], the output is no ZIP archive, so that nobody takes a part for the whole.
#[derive(Debug, Default)]
pub struct Workbook {
    book: Book,
    names: SheetNames,
    sheets: Vec<Sheet>,
    /// Values that need several cells.
    long_values: Tally,
    /// Rows of the sheet that lists the generated columns.
    generated: Vec<Vec<Option<rows::Value<'static>>>>,
}

#[derive(Debug)]
struct Sheet {
    name: String,
    table: String,
    /// Number of rows of the table in earlier sheets.
    rows_before: u64,
    /// Number of rows below the header.
    rows: u64,
}

impl Workbook {
    /// Adds a table, and returns the name of its first sheet. `columns` has the name and the SQL type of each column.
    ///
    /// # Errors
    /// A row does not fit into a sheet, or `out` fails.
    pub fn add_table<'a>(
        &mut self,
        name: &str,
        columns: impl Iterator<Item = (&'a str, &'a str)>,
        rows: &[Vec<Option<rows::Value<'_>>>],
        out: &mut dyn Write,
    ) -> io::Result<String> {
        let first = self.sheets.len();
        let columns = columns.map(|(name, sql_type)| Column::declared(name, sql_type));
        let mut sheets = Sheets::new(self, name, columns.collect(), out)?;
        for row in rows {
            sheets.begin_row();
            for value in row {
                sheets.value(value.as_ref().map_or(Value::Null, plain_value));
            }
            sheets.end_row()?;
        }
        sheets.end_table()?;
        Ok(self.sheets[first].name.clone())
    }

    pub(super) fn note_generated(&mut self, table: &str, columns: &[GeneratedColumn]) {
        self.generated
            .extend(columns.iter().map(|column| column.sheet_row(table)));
    }

    /// Completes the workbook. Returns remarks for the user about tables and values that did not fit as they are.
    ///
    /// # Errors
    /// `out` fails.
    pub fn finish(mut self, out: &mut dyn Write) -> io::Result<Vec<String>> {
        let mut remarks = Vec::new();
        if !self.long_values.is_empty() {
            remarks.push(format!(
                "values of more than 32,767 characters continue in their row, after the last column: {}",
                self.long_values
            ));
        }
        let is_continued = |sheet: &&Sheet| sheet.rows_before > 0;
        let is_renamed = |sheet: &&Sheet| sheet.rows_before == 0 && sheet.name != sheet.table;
        let continued = self.sheets.iter().find(is_continued).map(|sheet| {
            let Sheet { table, name, .. } = sheet;
            format!("table {table} is too long for one sheet, and continues in \"{name}\"")
        });
        let renamed = self.sheets.iter().find(is_renamed).map(|sheet| {
            let Sheet { table, name, .. } = sheet;
            format!("table {table} is in the sheet \"{name}\", because no sheet can have its name")
        });
        let changes: Vec<String> = continued.into_iter().chain(renamed).collect();
        // A workbook must have a sheet.
        if !changes.is_empty() || self.sheets.is_empty() {
            let index = self.add_index(out)?;
            let remark = |change| format!("{change}; the sheet \"{index}\" lists all sheets");
            remarks.extend(changes.iter().map(remark));
        }
        let generated = std::mem::take(&mut self.generated);
        if !generated.is_empty() {
            self.add_table(
                GeneratedColumn::SHEET,
                GeneratedColumn::SHEET_COLUMNS.into_iter(),
                &generated,
                out,
            )?;
        }
        self.book.finish(out)?;
        Ok(remarks)
    }

    /// Adds the sheet that lists the others, and returns its name.
    fn add_index(&mut self, out: &mut dyn Write) -> io::Result<String> {
        let text = |text: &String| Some(rows::Value::text(text.clone()));
        let number = |number: u64| Some(rows::Value::new(ValueKind::Number, number.to_string()));
        let row = |sheet: &Sheet| {
            let first_row = number(sheet.rows_before + 1);
            vec![
                text(&sheet.name),
                text(&sheet.table),
                first_row,
                number(sheet.rows),
            ]
        };
        let rows: Vec<_> = self.sheets.iter().map(row).collect();
        let columns = ["sheet", "table", "first row", "rows"].map(|name| (name, ""));
        self.add_table(INDEX, columns.into_iter(), &rows, out)
    }
}

fn plain_value<'a>(value: &'a rows::Value<'_>) -> Value<'a> {
    match (value.kind, &*value.text) {
        (ValueKind::Number, number) => Value::Decimal(number),
        (ValueKind::Json, "true") => Value::Boolean(true),
        (ValueKind::Json, "false") => Value::Boolean(false),
        (_, text) => Value::Text(text),
    }
}
