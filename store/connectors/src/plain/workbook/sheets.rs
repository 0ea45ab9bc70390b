//! Writes the rows of one table to as many sheets as they need.

use std::io::{self, Write};

use rust_xlsxwriter::{XlsxError, utility::column_number_to_name};

use super::{
    Sheet, Workbook,
    batch::Batch,
    cell::Cell,
    column::Column,
    style::Style,
    text::{runs, split_at_units, xml_len_max},
};
use crate::plain::{
    encode::Value,
    rows::{RowWriter, Values},
};

/// Maximum number of rows of a sheet, with its header.
const ROWS_MAX: u32 = 1 << 20;
const COLUMNS_MAX: usize = 1 << 14;
/// Maximum length of a text, in units of UTF-16.
const TEXT_LEN_MAX: usize = 32_767;
/// Size in bytes from which a sheet takes no further row. Not all spreadsheets read larger files in a ZIP archive.
const SHEET_LEN_MAX: u64 = 2_000_000_000;
/// Number of bytes that the XML of a cell does not exceed, without its text.
const CELL_LEN_MAX: u64 = 100;

/// Writer of the sheets of one table.
pub(in crate::plain) struct Sheets<'a> {
    workbook: &'a mut Workbook,
    out: &'a mut dyn Write,
    table: &'a str,
    columns: Vec<Column>,
    batch: Batch,
    /// Number of bytes that the XML of the current sheet does not exceed.
    len: u64,
    /// Number of the last row of the current sheet, where the header is 1. Zero before the first sheet.
    row: u32,
    /// Number of rows of the table in all its sheets so far.
    rows: u64,
}

impl<'a> Sheets<'a> {
    /// Adds a table to a workbook. Fails if it has too many columns.
    pub(in crate::plain) fn new(
        workbook: &'a mut Workbook,
        table: &'a str,
        columns: Vec<Column>,
        out: &'a mut dyn Write,
    ) -> io::Result<Self> {
        if columns.len() > COLUMNS_MAX {
            let count = columns.len();
            return Err(too_wide(&format!("table {table} has {count} columns")));
        }
        Ok(Self {
            workbook,
            out,
            table,
            batch: Batch::new(columns.len()),
            columns,
            len: 0,
            row: 0,
            rows: 0,
        })
    }

    fn write_batch(&mut self) -> io::Result<()> {
        let mut batch = std::mem::take(&mut self.batch);
        if self.row == 0 {
            for (index, column) in self.columns.iter_mut().enumerate() {
                let values = (0..batch.rows()).map(|row| batch.value(row, index));
                column.fit(&values.collect::<Vec<_>>());
            }
            self.begin_sheet()?;
        }
        let mut cells = Vec::with_capacity(self.columns.len());
        for row in 0..batch.rows() {
            if self.row == ROWS_MAX || self.len >= SHEET_LEN_MAX {
                self.begin_sheet()?;
            }
            let columns = self.columns.iter().enumerate();
            cells.clear();
            cells.extend(columns.map(|(index, column)| column.cell(batch.value(row, index))));
            self.rows += 1;
            self.workbook.sheets.last_mut().expect("it has begun").rows += 1;
            self.write_row(&cells, Style::TEXT)?;
        }
        batch.clear();
        self.batch = batch;
        self.workbook.book.drain(self.out)
    }

    fn begin_sheet(&mut self) -> io::Result<()> {
        let name = self.workbook.names.take(self.table);
        let sheet = self
            .workbook
            .book
            .begin_sheet(&name)
            .map_err(io::Error::other)?;
        sheet.set_freeze_panes(1, 0).map_err(io::Error::other)?;
        for (column, number) in self.columns.iter().zip(0..) {
            sheet
                .set_column_width(number, column.width as f64 + 2.0)
                .map_err(io::Error::other)?;
        }
        self.workbook.sheets.push(Sheet {
            name,
            table: self.table.to_owned(),
            rows_before: self.rows,
            rows: 0,
        });
        (self.row, self.len) = (0, 0);
        let names: Vec<String> = self
            .columns
            .iter()
            .map(|column| column.name.clone())
            .collect();
        let header: Vec<Cell<'_>> = names.iter().map(|name| Cell::Text(name)).collect();
        self.write_row(&header, Style::HEADER)
    }

    fn write_row(&mut self, cells: &[Cell<'_>], text_style: Style) -> io::Result<()> {
        self.row += 1;
        let mut rests = Vec::new();
        for (column, cell) in cells.iter().enumerate() {
            let Cell::Text(text) = cell else {
                self.write_cell(column, *cell, text_style)?;
                continue;
            };
            let (first, rest) = split_at_units(text, TEXT_LEN_MAX);
            let style = if rest.is_empty() {
                text_style
            } else {
                Style::CONTINUED
            };
            self.write_cell(column, Cell::Text(first), style)?;
            rests.extend((!rest.is_empty()).then_some((column, rest)));
        }
        self.write_rests(&rests)
    }

    /// Writes the rests of long values after the last column, each behind a cell that names its column.
    ///
    /// The parts stay in their row, so that sorting keeps them with it, and no value has to wait in memory.
    fn write_rests(&mut self, rests: &[(usize, &str)]) -> io::Result<()> {
        let mut next = self.columns.len();
        for &(column, mut rest) in rests {
            self.columns[column].long_values += 1;
            let label = format!(
                "column {}, continued:",
                column_number_to_name(column as u16)
            );
            self.write_cell(next, Cell::Text(&label), Style::HEADER)?;
            next += 1;
            while !rest.is_empty() {
                let part;
                (part, rest) = split_at_units(rest, TEXT_LEN_MAX);
                self.write_cell(next, Cell::Text(part), Style::CONTINUED)?;
                next += 1;
            }
        }
        Ok(())
    }

    fn write_cell(&mut self, column: usize, cell: Cell<'_>, text_style: Style) -> io::Result<()> {
        if column >= COLUMNS_MAX {
            let (row, table) = (self.rows, self.table);
            let problem = format!("the long values in row {row} of table {table} need more cells");
            return Err(too_wide(&problem));
        }
        self.put(column as u16, cell, text_style)
            .map_err(io::Error::other)
    }

    fn put(&mut self, column: u16, cell: Cell<'_>, text_style: Style) -> Result<(), XlsxError> {
        let (sheet, row) = (self.workbook.book.sheet(), self.row - 1);
        match cell {
            Cell::Empty => return Ok(()),
            Cell::Text(text) => {
                self.len += xml_len_max(text);
                let runs = Vec::from_iter(
                    runs(text)
                        .into_iter()
                        .map(|run| (Style::GENERAL.format(), run)),
                );
                match runs.is_empty() {
                    true => sheet.write_string_with_format(row, column, text, text_style.format()),
                    false => {
                        sheet.write_rich_string_with_format(row, column, &runs, text_style.format())
                    }
                }
            }
            Cell::Boolean(value) => sheet.write_boolean(row, column, value),
            Cell::Number(number, style) => {
                sheet.write_number_with_format(row, column, number, style.format())
            }
            Cell::Time(days, style) => {
                sheet.write_number_with_format(row, column, days, style.format())
            }
        }?;
        self.len += CELL_LEN_MAX;
        Ok(())
    }
}

impl Values for Sheets<'_> {
    fn value(&mut self, value: Value<'_>) {
        self.batch.push(value);
    }
}

impl RowWriter for Sheets<'_> {
    fn begin_row(&mut self) {}

    fn undo_row(&mut self) {
        self.batch.undo_row();
    }

    fn end_row(&mut self) -> io::Result<()> {
        self.batch.end_row();
        match self.batch.is_full() {
            true => self.write_batch(),
            false => Ok(()),
        }
    }

    fn end_table(&mut self) -> io::Result<()> {
        self.write_batch()?;
        for column in &self.columns {
            let long_values = &mut self.workbook.long_values;
            long_values.add(self.table, &column.name, column.long_values);
        }
        Ok(())
    }
}

fn too_wide(problem: &str) -> io::Error {
    io::Error::other(format!(
        "a sheet has at most {COLUMNS_MAX} columns, but {problem}; `--format csv` has no such limit"
    ))
}
